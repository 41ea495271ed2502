"""What a node keeps on its disk to send alerts after a restart without the store."""

from __future__ import annotations

import time
from pathlib import Path
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.routes import Route
from pathfleet.migrations.alerts import migrated
from pathfleet.migrations.store_files import migrated as migrated_file
from pathfleet.system.process.state_file import KeptFile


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
    version: Literal[1] = 1
    #: By the id of the impact. They are valid only in this `boot`.
    unsent: dict[str, Unsent] = {}
    boot: str | None = None
    #: The nodes that take turns to report a failure of the store, and how many of these the cluster has had.
    senders: tuple[str, ...] = ()
    store_failures: int = 0

    def restarted(self, boot: str | None) -> OwnState:
        """Return the stored state as a new agent needs it: in the current format, and with this restart counted.

        The monotonic times of `unsent` are valid only within one boot, so a reboot drops them.
        """
        unsent = {}
        if boot is not None and boot == self.boot:
            unsent = {name: Unsent(impact.since, impact.restarts + 1) for name, impact in self.unsent.items()}
        files = {name: migrated_file(name, content) for name, content in self.files.items()}
        return replace(self, files=files, record=migrated(self.record, time.time()), unsent=unsent, boot=boot)


class OwnStateFile(KeptFile[OwnState]):
    """The file. Only its owner can read it, because routes have secrets."""

    def __init__(self, directory: Path) -> None:
        super().__init__(directory, "own-alerts", OwnState(), if_damaged="replace", is_secret=True)

    async def keep(self, content: OwnState) -> None:
        """Write the state if it changed. Without routes, there is nothing to keep."""
        await super().keep(content if content.routes else OwnState())
