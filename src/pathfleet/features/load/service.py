"""The part of an agent that the routes of this feature work with."""

from __future__ import annotations

from dataclasses import dataclass

from pathfleet.features.load.agent.port_recorder import IoRecorder
from pathfleet.features.load.agent.recorder import LoadRecorder


@dataclass(frozen=True)
class LoadService:
    """The samples of this node's ports, and of its guests and LUNs. Both are None if io-sampling is off."""

    ports: IoRecorder | None = None
    loads: LoadRecorder | None = None
