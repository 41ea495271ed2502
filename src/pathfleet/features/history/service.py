"""The part of an agent that the routes of this feature work with."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from dataclasses import dataclass

from pathfleet.api.server.operation import Call
from pathfleet.api.server.service import Service
from pathfleet.features.history.agent.days import DayKeeper
from pathfleet.features.history.agent.recorder import Recorder

#: Returns the WWID of the only LUN below a device, volume or mount, by its name and node. None if there is none.
FindLun = Callable[[Call, str, str | None], Awaitable[str | None]]


@dataclass(frozen=True)
class HistoryService:
    """The recorded changes of the cluster, and the daily figures of its LUNs and ports."""

    recorder: Recorder
    days: DayKeeper
    find_lun: FindLun


def recorder_of(service: Service) -> Recorder:
    """Return the history as this node has recorded or copied it."""
    return service.feature(HistoryService).recorder
