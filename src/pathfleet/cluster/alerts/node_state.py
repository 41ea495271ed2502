"""What a node keeps on its disk to send alerts after a restart without the store."""

from __future__ import annotations

import logging
import time
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import PathfleetError
from pathfleet.migrations.alerts import migrated
from pathfleet.system.process.state_file import StateFile, written

log = logging.getLogger(__name__)

_FILE: Final = "own-alerts.json"
_VERSION: Final = 1


class Unsent(Struct, frozen=True):
    """An impact that has had no message: its monotonic start, and how often the agent has restarted since."""

    since: float
    restarts: int = 0


class OwnState(Struct, frozen=True):
    """The last known name, routes and files of the cluster, and the alerts and deliveries that the store lacks."""

    cluster: str = ""
    routes: dict[str, Route] = {}
    files: dict[str, bytes] = {}
    record: Record = Record()
    deliveries: tuple[Delivery, ...] = ()
    version: int = _VERSION
    #: By the id of the impact. They are valid only in this `boot`.
    unsent: dict[str, Unsent] = {}
    boot: str | None = None
    #: The nodes that take turns to report a failure of the store, and how many of these the cluster has had.
    senders: tuple[str, ...] = ()
    store_failures: int = 0

    def restarted(self, boot: str | None) -> OwnState:
        """Return the state with which a new agent begins."""
        if boot is None or boot != self.boot:
            return replace(self, unsent={}, boot=boot)
        unsent = {name: Unsent(impact.since, impact.restarts + 1) for name, impact in self.unsent.items()}
        return replace(self, unsent=unsent)


class OwnStateFile:
    """The file. Only its owner can read it, because routes have secrets. Errors are logged, not raised."""

    def __init__(self, directory: Path) -> None:
        self._file = StateFile(directory, _FILE, OwnState, is_secret=True)
        self._content = OwnState()
        self._has_failed = False

    def read(self) -> OwnState:
        """Return the state, or an empty one if the file cannot be used."""
        try:
            stored = self._file.read()
        except PathfleetError as error:
            log.warning("own-alerts-unknown error=%s", error)
        else:
            if stored and stored.version == _VERSION:
                self._content = replace(stored, record=migrated(stored.record, time.time()))
        return self._content

    async def keep(self, state: OwnState) -> None:
        """Write the state if it changed. Without routes, there is nothing to keep."""
        content = state if state.routes else OwnState()
        if content == self._content:
            return
        try:
            await written(partial(self._file.replace, content))
        except PathfleetError as error:
            if not self._has_failed:
                log.warning("own-alerts-not-kept error=%s", error)
            self._has_failed = True
        else:
            self._content = content
            self._has_failed = False
