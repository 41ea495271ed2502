"""What a feature gets of the agent that runs it."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from pathlib import Path

from pathfleet.agent.maps.collector import Collector
from pathfleet.api.client.forward import Peers
from pathfleet.cluster.view.holders import Holders
from pathfleet.cluster.view.live import Live
from pathfleet.store import Store
from pathfleet.system.process.supervise import Body


@dataclass(frozen=True)
class AgentParts:
    """The parts of an agent, before it runs. A feature adds its tasks to `on_store` and `beside`, by name."""

    node: str
    state_directory: Path
    collector: Collector
    store: Store
    live: Live
    peers: Peers
    #: None with a store on which every node holds the view.
    holders: Holders | None
    #: Returns the start of the agent, which each of its values in the store carries.
    start: Callable[[], int]
    #: The tasks that need the open store.
    on_store: dict[str, Body]
    #: The tasks that go on without it.
    beside: dict[str, Body]
    #: Each gets the values that the store has of this node, so that it can write a lost one again.
    on_own_values: list[Callable[[Mapping[str, bytes]], None]]
