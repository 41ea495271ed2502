"""The collector of this node's maps, and a reading of them for a command."""

from __future__ import annotations

from functools import partial
from pathlib import Path

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.maps.listing import Answer
from pathfleet.errors import CannotTell
from pathfleet.settings import Settings
from pathfleet.system.fabric.connections import Connections
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.traffic.counters import Counters


async def read_for_command(current: Settings) -> Answer:
    """Return the maps as a command would read them now. Raises CannotTell where root could see more or otherwise."""
    snapshot = await collector(current).collect()
    found = snapshot.answer()
    if found.answer not in ("maps", "no-maps"):
        raise CannotTell(found.reason or found.answer)
    if snapshot.facts.kernel or snapshot.unread_state:
        raise CannotTell("only root can ask the kernel for the paths of a map, or read the state directory")
    return found


def collector(current: Settings, *, remembers: bool = False) -> Collector:
    """Return the collector of this node's maps. For the agent, it `remembers` lost maps and connections."""
    state = Path(current.state_directory)
    sysfs = Sysfs(Path(current.sysfs))
    make = partial(Collector, Multipathd(current.multipathd_socket), sysfs=sysfs, baseline=Baseline(state))
    if not remembers:
        return make()
    return make(
        known=KnownMaps(state),
        connections=NodeConnections(Connections(sysfs), state),
        traffic=Traffic(Counters(sysfs)) if current.io_sampling else None,
    )
