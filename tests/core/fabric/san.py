"""A simulated SAN, and what its nodes publish of it while parts of it fail."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import Graph, ReportedSan
from pathfleet.core.fabric.observation import Known, Observation, observe
from pathfleet.core.maps.health import health_of
from pathfleet.core.report import node, report
from pathfleet.core.report.fabric import KEY, USABLE, Pair, decode
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire.wire import stamp
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.fabric import Access, Fabric, LiveLun, Nexus
from pathfleet.lab.fabric.topology import Topology
from pathfleet.lab.host import connections
from pathfleet.lab.host.connections import group_of
from pathfleet.store import VALUE_LIMIT
from tests.fakes import Memory, MemoryStore

TOPOLOGIES = {
    **{name: text for name, text in san_file.ready().items() if name != "large"},
    "one-switch": """
name = "one-switch"
switches = [{ name = "switch", fabric = "a" }]
arrays = [{ name = "array", controllers = 2, ports = 2 }]
hosts = [{ name = "node", count = 3 }]
luns = [{ name = "lun", count = 4, size = "1G" }, { name = "own", size = "1G", hosts = ["node1"] }]
""",
    "four-controllers": """
name = "four-controllers"
switches = [
  { name = "a1", fabric = "a" }, { name = "a2", fabric = "a" },
  { name = "b1", fabric = "b" }, { name = "b2", fabric = "b" },
]
arrays = [
  { name = "big", controllers = 4, ports = 2 },
  { name = "small", controllers = 2, ports = 2, alua = false },
]
hosts = [{ name = "node", count = 3 }]
luns = [
  { name = "big", count = 3, size = "1G", array = "big" },
  { name = "small", count = 2, size = "1G", array = "small" },
]
""",
    "nvme": """
name = "nvme"
switches = [{ name = "lan-a", fabric = "a" }, { name = "lan-b", fabric = "b" }]
arrays = [{ name = "flash", transport = "nvme-tcp", controllers = 2, ports = 2 }]
hosts = [{ name = "node", count = 4 }]
luns = [{ name = "namespace", count = 4, size = "1G" }]
""",
}


class Fault(Struct, frozen=True):
    """What fails: a component, or with `lun` only that LUN there (on a host, at a controller, over a connection)."""

    kind: str
    component: str
    lun: str = ""

    def __str__(self) -> str:
        return f"{self.kind} {self.component}" + (f" of {self.lun}" if self.lun else "")


class San:
    """A topology that was healthy and now has faults, seen by its hosts."""

    def __init__(self, topology: Topology, faults: Iterable[Fault] = ()) -> None:
        self.topology = topology
        self.fabric = Fabric(topology)
        self._offline: set[tuple[str, str]] = set()
        self._healthy = {host.name: self._observed(host.name, Known()) for host in topology.hosts}
        for fault in faults:
            self._apply(fault)

    def _apply(self, fault: Fault) -> None:
        match fault.kind:
            case "break":
                self.fabric.set_broken(fault.component, broken=True)
            case "logout":
                self.fabric.set_sessions(fault.component, logged_in=False)
            case "marginal":
                self.fabric.set_marginal(fault.component, marginal=True)
            case "unmap":
                self.fabric.set_hidden(fault.lun, fault.component, hidden=True)
            case "unavailable":
                self.fabric.set_access(fault.lun, fault.component, Access.UNAVAILABLE)
            case "offline":
                self._offline.add((fault.component, fault.lun))

    def graph(self) -> Graph:
        """Return the graph of what all hosts publish."""
        return build(self.reported_connections())

    def reported_connections(self) -> Iterator[ReportedSan]:
        """Yield what each host publishes, as it is read back."""
        for host, healthy in self._healthy.items():
            found = self._observed(host, healthy.known)
            report = decode(stamp(found.content(limit=1 << 20), 1))
            yield ReportedSan(host, report, tuple(sorted(found.luns)))

    def values(self, host: str, now: int) -> dict[str, bytes]:
        """Return all node values that a host publishes."""
        found = self._observed(host, self._healthy[host].known)
        maps = {
            wwid: MapReport(health_of(usable, len(letters)), usable, len(letters), 1 << 30, "fc")
            for wwid, letters in found.luns.items()
            for usable in [sum(letter in USABLE for letter in letters.values())]
        }
        info = {"multipathd": "running", "start": 0, "versions": {}, "arrays": {}}
        return {
            **{key: stamp(content, now) for key, content in report.contents(maps, limit=VALUE_LIMIT).items()},
            node.KEY: stamp(info, now),
            KEY: stamp(found.content(limit=VALUE_LIMIT), now),
        }

    def _observed(self, host: str, before: Known) -> Observation:
        nexuses = {nexus: pair_of(nexus) for nexus in self.fabric.nexuses[host]}
        listed = [nexus for nexus in nexuses if nexus.logged_in]
        sessions = [
            replace(session, target=replace(session.target, group=group_of(nexus)))
            for nexus, session in zip(listed, connections.sessions(self.fabric, listed), strict=True)
        ]
        luns: dict[str, dict[Pair, str]] = {}
        for nexus, pair in nexuses.items():
            for live in self.fabric.luns_over(nexus):
                if live.lun.listed:
                    letters = luns.setdefault(live.wwid, {})
                    if nexus.logged_in:
                        letters[pair] = self._letter(nexus, live)
        expected = {wwid: len(pairs) for wwid, pairs in before.luns.items()}
        idle = [connections.initiator_of(self.fabric, nexus) for nexus in nexuses if not nexus.logged_in]
        return observe(sessions, luns, expected, before, idle)

    def _letter(self, nexus: Nexus, live: LiveLun) -> str:
        access = self.fabric.access(nexus, live)
        offline = (nexus.name, live.lun.name) in self._offline
        if offline or not nexus.connected or not self.fabric.visible(nexus, live) or access is Access.UNAVAILABLE:
            return "d"
        return "m" if self.fabric.is_marginal(nexus) else "s" if access is Access.STANDBY else "u"


def pair_of(nexus: Nexus) -> Pair:
    """Return the names of the ports of a nexus."""
    target = nexus.target.address
    return nexus.initiator.address, f"{nexus.array.node}@{target}" if nexus.transport == "iscsi" else target


async def stored(*faults: Fault, name: str = "demo") -> Memory:
    """Return the store of a cluster in which all hosts published what they see of these faults."""
    return await published(San(topology(name), faults))


async def published(san: San) -> Memory:
    """Return the store after all hosts published their values."""
    memory = Memory(online_seconds=600)
    for host in san.fabric.nexuses:
        async with MemoryStore(host, memory) as store:
            await store.alive()
            for key, value in san.values(host, int(time.time())).items():
                await store.put(key, value)
    return memory


def topology(name: str) -> Topology:
    """Return a topology of TOPOLOGIES."""
    return san_file.load(TOPOLOGIES[name])
