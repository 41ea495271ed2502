"""Decide whether a shutdown or a boot of this node is routine. Times are uptimes, because a boot sets the clock."""

from __future__ import annotations

import math
import time
from collections.abc import Callable
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.boot import BOOT_SECONDS
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import GUEST, Users
from pathfleet.core.use.ended import unusable_luns
from pathfleet.system.process.state_file import KeptFile

#: The unit of the agent writes the output of `systemctl is-system-running` to this file before each stop.
SYSTEM_STATE: Final = Path("/run/pathfleet-system-state")
#: An update can need two reboots in a row. More are a loop, which ends when the node stays up for _STEADY_SECONDS.
_ROUTINE_BOOTS: Final = 2
_STEADY_SECONDS: Final = 600
#: A shutdown can log out, or stop multipathd, this long before it stops the agent.
_LOGOUT_SECONDS: Final = 15


class _Record(Struct, frozen=True, rename="kebab"):
    """What the next agent needs of the boot with this id. `has_outage`: some user cannot use its LUN.

    `has_shut_down`: it has ended in a clean shutdown. `is_unannounced`: the boot before it has not.
    """

    boot: str
    boots_in_a_row: int = 0
    is_routine: bool = False
    has_outage: bool = False
    version: int = 1
    has_shut_down: bool = False
    is_unannounced: bool = False


def is_system_stopping(state_file: Path = SYSTEM_STATE) -> bool:
    """Return whether systemd stops the agent because the host shuts down."""
    try:
        return state_file.read_bytes().strip() == b"stopping"
    except OSError:
        return False


class Reboots:
    """The present boot of the node. Without a record of the previous one in `directory`, it is not routine."""

    def __init__(
        self,
        directory: Path | None,
        boot_id: str,
        *,
        uptime: Callable[[], float] = lambda: time.clock_gettime(time.CLOCK_BOOTTIME),
        is_shutting_down: Callable[[], bool] = is_system_stopping,
    ) -> None:
        self.is_shutting_down = is_shutting_down
        self._uptime = uptime
        self._file = KeptFile(directory, "boot", _Record(""), if_damaged="replace")
        self._record = _continued(self._file.content, boot_id) if self._file.was_read else _Record(boot_id)
        self._snapshot: NodeReading | None = None
        self._users: Users | None = None
        #: The uptime at which the outage began, None without one. One at the first reading can have any age.
        self._outage_start: float | None = -math.inf

    @property
    def is_booting(self) -> bool:
        """Whether the storage of the node may still be coming up."""
        return self._record.is_routine and self._uptime() < BOOT_SECONDS

    @property
    def is_booting_unannounced(self) -> bool:
        """Whether the node is booting after a crash, or after a shutdown that was not clean."""
        return self.is_booting and self._record.is_unannounced

    def see(self, snapshot: NodeReading, users: Users) -> None:
        """Take a reading of the maps, with the last one of their users."""
        if self._record.boots_in_a_row and self._uptime() >= _STEADY_SECONDS:
            self._record = replace(self._record, boots_in_a_row=0)
        if snapshot is self._snapshot and users is self._users:
            return
        self._snapshot, self._users = snapshot, users
        has_stall = bool(snapshot.connections and snapshot.connections.get("waiting"))
        if has_stall:  # no logout explains that
            self._outage_start = -math.inf
        elif not _may_have_user(unusable_luns(snapshot).union(snapshot.gone), users):
            self._outage_start = None
        elif self._outage_start is None:
            self._outage_start = self._uptime()
        self._record = replace(self._record, has_outage=self._outage_start is not None)

    def is_clean_shutdown(self, last_users: Users) -> bool:
        """Return whether a shutdown that leaves these users is routine."""
        may_have_guests = last_users.unseen or any(user.kind == GUEST for user in last_users.users)
        follows_outage = self._outage_start is not None and self._uptime() - self._outage_start > _LOGOUT_SECONDS
        is_loop = self._record.boots_in_a_row >= _ROUTINE_BOOTS
        return not (may_have_guests or follows_outage or is_loop)

    async def note_clean_shutdown(self) -> None:
        """Record that the LUNs which the shutdown has taken are no outage."""
        self._record = replace(self._record, has_outage=False, has_shut_down=True)
        await self.keep()

    async def keep(self) -> None:
        """Write the file if something changed."""
        await self._file.keep(self._record)


def _may_have_user(luns: frozenset[str], users: Users) -> bool:
    """Return whether any of these LUNs has a user, has lost one, or may have one that the agent cannot see."""
    if not users.by_open_devices:
        return bool(luns)
    return any(user.luns & luns for user in (*users.active, *users.ended))


def _continued(stored: _Record, boot_id: str) -> _Record:
    """Return the record with which an agent starts."""
    if stored.boot == boot_id:
        return stored
    boots = stored.boots_in_a_row + 1
    is_routine = boots <= _ROUTINE_BOOTS and not stored.has_outage
    return _Record(boot_id, boots, is_routine=is_routine, is_unannounced=not stored.has_shut_down)
