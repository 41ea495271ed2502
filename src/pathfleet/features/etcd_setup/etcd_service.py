"""The distribution's etcd service on this node: its environment file, its data and its systemd unit."""

from __future__ import annotations

import os
import re
import shutil
import time
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct, field

from pathfleet.atomic_files import replace_file
from pathfleet.errors import StoreError
from pathfleet.system.facts.packages import install_hint
from pathfleet.system.process import program
from pathfleet.system.process.program import Command

CLIENT_PORT: Final = 2379
PEER_PORT: Final = 2380

#: Longer than systemd's own limit of 90 s (systemd-system.conf(5), DefaultTimeoutStartSec=).
_DEADLINE_SECONDS: Final = 120.0
_UNITS: Final = tuple(Path(base, "systemd/system/etcd.service") for base in ("/etc", "/usr/lib", "/lib"))
#: The first words are the same in all releases, because they identify pathfleet's own file.
_OURS: Final = "# Written by `pathfleet cluster`"
_HEAD: Final = f"{_OURS}; `pathfleet cluster leave` restores the previous file.\n"
_LIMITS: Final = {
    # Otherwise old values fill the database of 2 GiB. Each node rewrites its values every minute.
    "AUTO_COMPACTION_MODE": "periodic",
    "AUTO_COMPACTION_RETENTION": "5m",
    # etcd keeps all writes since its last snapshot in memory, by default up to 100,000.
    "SNAPSHOT_COUNT": "1000",
}
_DROP_IN: Final = f"""{_OURS}; `pathfleet cluster leave` removes it.
# etcd exits if this node does not have its address yet, and the distribution's unit does not start it again.
[Unit]
Wants=network-online.target
After=network-online.target
StartLimitIntervalSec=0

[Service]
Restart=always
RestartSec=5
"""
#: The active lines in the file of the RPMs for RHEL and SLES, without quotes. Debian's file has only comments.
_PACKAGE_DEFAULTS: Final = {
    "ETCD_NAME=default",
    "ETCD_DATA_DIR=/var/lib/etcd/default.etcd",
    "ETCD_LISTEN_CLIENT_URLS=http://localhost:2379",
    "ETCD_ADVERTISE_CLIENT_URLS=http://localhost:2379",
    "ETCD_ENABLE_V2=true",
}
_FORMER_RETENTION: Final = 'ETCD_AUTO_COMPACTION_RETENTION="1h"'


class Files(Struct, frozen=True):
    """The certificates of a member, and its key, which etcd's user can read."""

    authority: Path
    certificate: Path
    key: Path


async def run(name: str, *arguments: str) -> None:
    """Run a program. Raises StoreError with its output."""
    try:
        await program.run(name, *arguments, deadline_seconds=_DEADLINE_SECONDS)
    except StoreError as error:
        raise StoreError(f"{error}; see journalctl -u etcd") from error


def environment_file(units: tuple[Path, ...] = _UNITS) -> Path:
    """Return the file that the unit of etcd reads, which differs between distributions. Without a unit, Debian's."""
    unit = next((each.read_text(errors="replace") for each in units if os.access(each, os.R_OK)), "")
    files: list[str] = re.findall(r"^EnvironmentFile=-?(/\S+)", unit, re.MULTILINE)
    return Path(re.sub("%[pN]", "etcd", files[-1]) if files else "/etc/default/etcd")


class EtcdService(Struct, frozen=True):
    """The paths of etcd's settings and data, and `run`, which calls systemctl."""

    environment: Path = field(default_factory=environment_file)
    data_root: Path = Path("/var/lib/etcd")
    run: Command = run

    @property
    def drop_in(self) -> Path:
        """The drop-in for the unit. With settings that the unit of this machine does not read, it lies beside them."""
        units = _UNITS[0].parent if self.environment == environment_file() else self.environment.parent
        return units / "etcd.service.d/50-pathfleet.conf"

    def check(self) -> None:
        """Raise StoreError if etcd is not installed, or already configured for another purpose."""
        if shutil.which("etcd") is None:
            raise StoreError(f"the program `etcd` is missing; {install_hint('etcd', debian='etcd-server')}")
        if self._is_foreign():
            raise StoreError(
                f"{self.environment} configures another etcd; set store = etcd://… to use that cluster, or move"
                f" {self.environment} and its data away and try again"
            )

    def configure(self, name: str, address: str, data: Path, files: Files, *, cluster: str, state: str) -> None:
        """Write etcd's settings and keep a previous file. `cluster` is NAME=URL,…, `state` is "new" or "existing".

        https://etcd.io/docs/v3.4/op-guide/configuration/ describes the variables.
        """
        client, peer = url(address, CLIENT_PORT), url(address, PEER_PORT)
        variables = {
            "NAME": name,
            "DATA_DIR": str(data),
            "LISTEN_CLIENT_URLS": client,
            "ADVERTISE_CLIENT_URLS": client,
            "LISTEN_PEER_URLS": peer,
            "INITIAL_ADVERTISE_PEER_URLS": peer,
            "INITIAL_CLUSTER": cluster,
            "INITIAL_CLUSTER_STATE": state,
            "INITIAL_CLUSTER_TOKEN": data.name,
            **_LIMITS,
        }
        for side in ("", "PEER_"):
            variables |= {
                f"{side}CERT_FILE": str(files.certificate),
                f"{side}KEY_FILE": str(files.key),
                f"{side}TRUSTED_CA_FILE": str(files.authority),
                f"{side}CLIENT_CERT_AUTH": "true",
            }
        if self.environment.exists() and not self._is_ours():
            shutil.copy2(self.environment, self._backup)
        lines = [f'ETCD_{variable}="{value}"\n' for variable, value in variables.items()]
        self.environment.parent.mkdir(parents=True, exist_ok=True)
        replace_file(self.environment, (_HEAD + "".join(lines)).encode())
        self.keep_up()

    def joined_data(self) -> Path | None:
        """Return the data directory if pathfleet has configured this etcd to join an existing cluster."""
        text = self.environment.read_text(errors="replace") if self._is_ours() else ""
        found = re.search(r'^ETCD_DATA_DIR="(.*/pathfleet-[0-9a-f]+)"$', text, re.MULTILINE)
        return Path(found[1]) if found and 'ETCD_INITIAL_CLUSTER_STATE="existing"' in text else None

    def stays_down(self) -> bool:
        """Return whether pathfleet set up this etcd, and systemd would not start it again after an error."""
        return os.access(self.environment, os.R_OK) and self._is_ours() and not os.path.lexists(self.drop_in)

    def keep_up(self) -> bool:
        """Write the drop-in if pathfleet's etcd lacks it. Return whether systemd must read its units again."""
        if not self.stays_down():
            return False
        self.drop_in.parent.mkdir(parents=True, exist_ok=True)
        self.drop_in.parent.chmod(0o755)  # independent of the umask, because the agent looks for the file
        replace_file(self.drop_in, _DROP_IN.encode())
        return True

    async def reload(self) -> None:
        """Have systemd read the unit and its drop-in. Raises StoreError."""
        await self.run("systemctl", "daemon-reload")

    def update(self) -> bool:
        """Add the limits that an earlier release did not write. Return whether etcd needs a restart for them."""
        if not self._is_ours():
            return False
        lines = [line for line in self.environment.read_text().splitlines() if line != _FORMER_RETENTION]
        known = {line.partition("=")[0].strip() for line in lines}
        more = [f'ETCD_{name}="{value}"' for name, value in _LIMITS.items() if f"ETCD_{name}" not in known]
        if more:
            replace_file(self.environment, "\n".join((*lines, *more, "")).encode())
        return bool(more)

    async def start(self) -> None:
        """Start etcd with its current settings, now and at every boot. Raises StoreError."""
        await self.run("systemctl", "enable", "etcd")  # it also reads the drop-in
        await self.run("systemctl", "restart", "etcd")

    async def stop(self) -> None:
        """Stop etcd, and disable it at boot. Raises StoreError."""
        await self.run("systemctl", "disable", "--now", "etcd")

    def unconfigure(self) -> None:
        """Restore the previous environment file, and remove the drop-in."""
        self.drop_in.unlink(missing_ok=True)
        with suppress(OSError):  # it has other files
            self.drop_in.parent.rmdir()
        if self._backup.exists():
            self._backup.replace(self.environment)
        elif self._is_ours():
            self.environment.unlink()

    @property
    def _backup(self) -> Path:
        return self.environment.with_name(f"{self.environment.name}.before-pathfleet")

    def _is_ours(self) -> bool:
        return self.environment.exists() and self.environment.read_text(errors="replace").startswith(_OURS)

    def _is_foreign(self) -> bool:
        """Whether the file has settings of another origin. Those of the package count once etcd has run with them."""
        if not self.environment.exists() or self._is_ours():
            return False
        lines = self.environment.read_text(errors="replace").replace('"', "").splitlines()
        settings = {line.strip() for line in lines if line.strip() and not line.lstrip().startswith("#")}
        if settings - _PACKAGE_DEFAULTS:
            return True
        return bool(settings) and (self.data_root / "default.etcd").exists()


def set_aside(path: Path) -> Path | None:
    """Rename a file or directory to `….left-TIME` and return the new path, or None if it does not exist."""
    if not path.exists():
        return None
    aside = path.with_name(f"{path.name}.left-{time.strftime('%Y%m%dT%H%M%S')}-{os.getpid()}")
    path.rename(aside)
    return aside


def url(address: str, port: int) -> str:
    """Return the URL of an IP address and port."""
    return f"https://{endpoint(address, port)}"


def endpoint(address: str, port: int = CLIENT_PORT) -> str:
    """Return HOST:PORT of an IP address."""
    return f"[{address}]:{port}" if ":" in address else f"{address}:{port}"
