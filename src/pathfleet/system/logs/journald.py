"""Find out why messages cannot arrive: journald drops them, or it or its reader hangs."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Final

#: A file replaces those with its name in earlier directories: journald.conf(5).
_DIRECTORIES: Final = "usr/lib/systemd", "usr/local/lib/systemd", "run/systemd", "etc/systemd"
_SETTING: Final = re.compile(r"^[ \t]*(\w+)[ \t]*=[ \t]*(\S*)", re.MULTILINE)
#: The values with which messages are dropped. Failed requests have the level `err`.
_DROPPING: Final = {
    "Storage": "none",
    "ReadKMsg": "0|no?|f|false|off",
    "MaxLevelStore": "[0-2]|emerg|alert|crit",
}
#: On the kernel's command line, it outranks the files.
_LEVEL_AT_BOOT: Final = re.compile(r"(?<!\S)systemd\.journald\.max[_-]level[_-]store=(\S+)")
_PROCESSES: Final = "sys/fs/cgroup/system.slice/systemd-journald.service/cgroup.procs"
#: In /proc/PID/status: it waits for a disk or is stopped. The number grows whenever it has run and waits again.
_BLOCKED: Final = re.compile(r"^State:\s+[DT].*^voluntary_ctxt_switches:\s+(\d+)", re.MULTILINE | re.DOTALL)


def hangs(name: str) -> str:
    """Return the reason for a program that makes no progress."""
    return f"{name} hangs; check the disk of /var/log/journal"


class Watch:
    """Looks at the host below `root` again and again. It blocks, so call it in a thread."""

    def __init__(self, root: Path) -> None:
        self.checked_at = 0.0
        self._root = root
        self._blocked = set[tuple[str, str, str]]()

    def obstacle(self, reader: int | None, now: float) -> str | None:
        """Return why messages do not reach the journalctl with this process id, None if nothing is in the way."""
        self.checked_at = now
        return self._hanging(reader) or self._dropping()

    def _hanging(self, reader: int | None) -> str | None:
        names = dict.fromkeys(_text(self._root / _PROCESSES).split(), "systemd-journald")
        if reader:
            names[str(reader)] = "journalctl"
        before, self._blocked = self._blocked, set()
        for pid, name in names.items():
            if waits := _BLOCKED.search(_text(self._root / f"proc/{pid}/status")):
                self._blocked.add((name, pid, waits[1]))
        return max((hangs(name) for name, _, _ in before & self._blocked), default=None)

    def _dropping(self) -> str | None:
        settings = dict[str, str]()
        for file in self._files():
            settings.update(_SETTING.findall(_text(file)))
        if levels := _LEVEL_AT_BOOT.findall(_text(self._root / "proc/cmdline")):
            settings["MaxLevelStore"] = levels[-1]
        for name, values in _DROPPING.items():
            if re.fullmatch(values, settings.get(name, "").lower()):
                source = "the kernel's command line" if levels and name == "MaxLevelStore" else "journald.conf"
                return f"journald drops them, because {source} has {name}={settings[name]}"
        return None

    def _files(self) -> list[Path]:
        """Return the files of journald's configuration, of which the last one wins."""
        main, drop_ins = list[Path](), dict[str, Path]()
        for directory in _DIRECTORIES:
            if (file := self._root / directory / "journald.conf").exists():
                main = [file]
            drop_ins |= {drop_in.name: drop_in for drop_in in Path(f"{file}.d").glob("*.conf")}
        return main + [drop_ins[name] for name in sorted(drop_ins)]


def _text(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""
