"""The part of multipath.conf that a simulated multipathd obeys, and the wwids file.

A host's directory is its /etc/multipath. Its `multipath.conf` and `conf.d/*.conf` extend the topology's settings.
This reader shares no code with `core.config`, so that tests can compare the two.
"""

from __future__ import annotations

import math
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from enum import StrEnum
from functools import lru_cache
from pathlib import Path

from msgspec import Struct

from pathfleet.core.config.wwids import entries
from pathfleet.errors import SettingsError
from pathfleet.lab.maps.dialect import Dialect

#: From multipath.conf(5), except the first four: the lab's own arrays have no entry in the hardware table.
DEFAULTS: Mapping[str, str] = {
    "path_grouping_policy": "group_by_prio",
    "failback": "immediate",
    "find_multipaths": "strict",
    "prio": "alua",
    "polling_interval": "5",
    "user_friendly_names": "no",
    "path_selector": "service-time 0",
    "path_checker": "tur",
    "detect_checker": "yes",
    "uxsock_timeout": "4000",
    "fast_io_fail_tmo": "5",
    "alias_prefix": "mpath",
    "marginal_pathgroups": "off",
}
_LIO = "(LIO-ORG|SUSE)", ".*", ""
#: Some entries of the hardware table of multipath-tools 0.9.4, with the keywords that the lab obeys.
_BUILT_IN: Mapping[tuple[str, str, str], Mapping[str, str]] = {
    ("NETAPP", "LUN", ""): {
        "path_grouping_policy": "group_by_prio",
        "failback": "immediate",
        "no_path_retry": "queue",
        "user_friendly_names": "no",
    },
    _LIO: {
        "path_grouping_policy": "group_by_prio",
        "failback": "immediate",
        "no_path_retry": "12",
    },
}
_LINE_LIMIT = 1 << 16
#: multipathd's default (DEFAULT_DEV_LOSS_TMO).
_DEV_LOSS_SECONDS = 600
#: Older releases read an invalid polling_interval as this.
_NONSENSE_INTERVAL = "4294967294"


class Fate(StrEnum):
    """The effect of a configuration on the daemon that reads it."""

    LIVES = "lives"
    DIES = "dies"
    HANGS = "hangs"


class Configuration(Struct):
    """The settings of a daemon. `multipaths`: by WWID. `blacklist`: patterns of WWIDs. `wwids`: None without a file.

    `devices` has entries by their patterns of vendor, product and revision, and `models` these three by WWID. The
    order of precedence is `multipaths`, `overrides`, the last of `devices`, `defaults` (multipath.conf(5)).
    """

    defaults: dict[str, str]
    multipaths: dict[str, dict[str, str]]
    blacklist: list[str] = []
    blacklisted_devices: list[str] = []
    wwids: frozenset[str] | None = None
    fate: Fate = Fate.LIVES
    overrides: dict[str, str] = {}
    devices: dict[tuple[str, str, str], dict[str, str]] = {}
    models: Mapping[str, tuple[str, str, str]] = {}

    def of(self, wwid: str, keyword: str) -> str | None:
        """Return a keyword's value for a LUN."""
        entries = [self.devices[each] for each in self.entries_for(self.models[wwid])] if wwid in self.models else []
        sections = self.multipaths.get(wwid, {}), self.overrides, *reversed(entries), self.defaults
        return next((section[keyword] for section in sections if keyword in section), None)

    def entries_for(self, model: tuple[str, str, str]) -> tuple[tuple[str, str, str], ...]:
        """Return the patterns of the `devices` that match a vendor, product and revision."""
        return _matching(tuple(self.devices), model)

    def seconds(self, keyword: str, otherwise: int) -> int:
        """Return the value of a keyword if it is a positive whole number, else `otherwise`."""
        value = self.defaults.get(keyword, "")
        return int(value) if value.isdigit() and int(value) else otherwise

    @property
    def polling_interval(self) -> int:
        """Seconds between the checks of a failed path."""
        return self.seconds("polling_interval", 5)

    @property
    def max_polling_interval(self) -> int:
        """Seconds between the checks of a healthy path."""
        return max(self.seconds("max_polling_interval", 4 * self.polling_interval), self.polling_interval)

    @property
    def dev_loss_seconds(self) -> float:
        """The time after which the kernel removes the devices of an absent port; never if I/O queues indefinitely."""
        if self.defaults.get("no_path_retry") == "queue" or self.defaults.get("dev_loss_tmo") == "infinity":
            return math.inf
        return self.seconds("dev_loss_tmo", _DEV_LOSS_SECONDS)

    def may_have_map(self, wwid: str, devices: Iterable[str]) -> bool:
        """Whether the LUN with these devices gets a map."""
        if self.is_blacklisted(wwid, devices):
            return False
        strict = self.defaults.get("find_multipaths") == "strict"
        return not strict or self.wwids is None or wwid in self.wwids

    def is_blacklisted(self, wwid: str, devices: Iterable[str]) -> bool:
        """Whether the blacklist matches a LUN or all these devices."""
        return any(re.search(pattern, wwid) for pattern in self.blacklist) or {*map(self.hides, devices)} == {True}

    def hides(self, device: str) -> bool:
        """Whether the blacklist matches the name of a device."""
        return bool(self.blacklisted_devices) and any(re.search(line, device) for line in self.blacklisted_devices)


@lru_cache(maxsize=256)
def _matching(
    entries: tuple[tuple[str, str, str], ...], model: tuple[str, str, str]
) -> tuple[tuple[str, str, str], ...]:
    return tuple(patterns for patterns in entries if all(map(re.search, patterns, model)))


def read(directory: Path | None, dialect: Dialect, base: Configuration) -> Configuration:
    """Return the settings that a daemon of this release reads from a host's files."""
    found = Configuration(dict(base.defaults), {wwid: dict(each) for wwid, each in base.multipaths.items()})
    found.blacklist += base.blacklist
    found.devices, found.models = {patterns: dict(values) for patterns, values in _BUILT_IN.items()}, base.models
    if not dialect.knows("0.8.9"):
        del found.devices[_LIO]  # the entry was only for the product RBD
    for file in _files(directory):
        try:
            _take(found, _sections(_text(file)))
        except re.error:
            # In the main file this stops the daemon. In a drop-in it discards the rest of the file (config.c)
            found.fate = Fate.DIES if file.name == "multipath.conf" else found.fate
    interval = found.defaults["polling_interval"]
    if dialect.fails_on_polling_interval and found.fate is Fate.LIVES:
        found.fate = Fate.DIES if interval == "0" else Fate.LIVES if interval.isdigit() else Fate.HANGS
    elif not interval.isdigit():
        found.defaults["polling_interval"] = _NONSENSE_INTERVAL
    found.wwids = base.wwids if directory is None else _wwids(directory / "wwids")
    return found


def write_wwids(file: Path, wwids: Iterable[str]) -> None:
    """Write a wwids file as `multipath -a` does. Raises SettingsError."""
    head = "# Multipath wwids, Version : 1.0\n# Valid WWIDs:\n"
    try:
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(head + "".join(f"/{wwid}/\n" for wwid in wwids), "utf-8")
    except OSError as error:
        raise SettingsError(f"cannot write {file}: {error.strerror}") from error


def main_file(defaults: Mapping[str, str], base: Configuration) -> str:
    """Return a multipath.conf with these defaults, and the aliases and the blacklist of `base`."""
    sections = {
        "defaults": [f'\t{keyword} "{value}"\n' for keyword, value in defaults.items()],
        "blacklist": [f'\twwid "{pattern}"\n' for pattern in base.blacklist],
        "multipaths": [
            f'\tmultipath {{\n\t\twwid "{wwid}"\n\t\talias "{values["alias"]}"\n\t}}\n'
            for wwid, values in base.multipaths.items()
            if '"' not in values["alias"] and values["alias"].isprintable()
        ],
    }
    return "".join(f"{name} {{\n{''.join(lines)}}}\n" for name, lines in sections.items() if lines)


def _files(directory: Path | None) -> list[Path]:
    if directory is None:
        return []
    main = directory / "multipath.conf"
    return [*([main] if main.exists() else []), *sorted((directory / "conf.d").glob("*.conf"))]


def _text(file: Path) -> str:
    try:
        return file.read_text("utf-8", errors="replace")
    except OSError:
        return ""  # multipathd logs a warning and continues


def _wwids(file: Path) -> frozenset[str] | None:
    if not file.exists():
        return None
    return entries(_text(file).encode(errors="surrogateescape"))


_WORD = re.compile(r'"((?:[^"]|"")*)"?|([^\s"#!{}]+)|([{}])|[#!].*')

Statement = tuple[tuple[str, ...], str, str]


def _sections(text: str) -> Iterator[Statement]:
    """Yield the sections around each statement, its keyword and its value. The end of a section has no keyword."""
    around: list[str] = []
    for line in text.split("\n"):
        words = [
            match[1].replace('""', '"') if match[1] is not None else match[2] or match[3]
            for match in _WORD.finditer(line[:_LINE_LIMIT])
            if match[1] is not None or match[2] or match[3]
        ]
        if not words:
            continue
        if words[0] == "}":
            yield tuple(around), "", ""
            del around[-1:]
        elif words[-1] == "{":
            around.append(words[0])
        elif len(words) > 1:
            yield tuple(around), words[0], words[1]


def _take(found: Configuration, statements: Iterator[Statement]) -> None:
    entry: dict[str, str] = {}
    for around, keyword, value in statements:
        match around:
            case ("defaults",) if keyword:
                found.defaults[keyword] = value
            case ("overrides",) if keyword:
                found.overrides[keyword] = value
            case ("blacklist",) if keyword in ("wwid", "devnode"):
                re.compile(value)
                (found.blacklist if keyword == "wwid" else found.blacklisted_devices).append(value)
            case ("multipaths", "multipath") | ("devices", "device") if keyword:
                entry[keyword] = value
            case ("multipaths", "multipath"):
                # multipathd ignores a section without a wwid
                found.multipaths.setdefault(entry.pop("wwid", ""), {}).update(entry)
                found.multipaths.pop("", None)
                entry = {}
            case ("devices", "device"):
                _take_device(found, entry)
                entry = {}
            case _:
                pass


def _take_device(found: Configuration, entry: dict[str, str]) -> None:
    """Add an entry as the last one, merged with an earlier one of the same patterns."""
    patterns = entry.pop("vendor", ""), entry.pop("product", ""), entry.pop("revision", "")
    with suppress(re.error):  # such an entry matches nothing
        if all(map(re.compile, patterns)) and all(patterns[:2]):
            found.devices[patterns] = found.devices.pop(patterns, {}) | entry
