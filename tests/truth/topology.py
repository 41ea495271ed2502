"""The SAN of the tests, and the truth about it: which node can use which LUN, from the topology and the faults alone.

This module does not use pathfleet's rules for health, and implements the effects of faults independently of the lab.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator

from msgspec import Struct

from pathfleet.lab.fabric.topology import Applied, Lun, Topology

#: The maps of `open` are open, so they remain without paths. Those of `closed` disappear with their last path. `both`
#: has maps of both kinds.
_SAN = """
name = "truth"
defaults = { no_path_retry = 6, dev_loss_tmo = DEV_LOSS }
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1", transport = "TRANSPORT" }]
hosts = [
  { name = "open", version = "VERSION" },
  { name = "closed", version = "VERSION" },
  { name = "both", version = "VERSION" },
]
luns = [
  { name = "db", size = "10G", hosts = ["open", "both"], alias = "db" },
  { name = "vm", size = "10G", hosts = ["open", "both"] },
  { name = "spare", size = "10G", hosts = ["closed", "both"], in-use = false, alias = "spare" },
  { name = "backup", size = "10G", hosts = ["closed", "both"], in-use = false },
]
"""


def san(version: str = "0.11.1", transport: str = "fc", *, dev_loss_seconds: int = 600) -> str:
    """Return the file of the SAN with this release of multipathd."""
    text = _SAN.replace("VERSION", version).replace("TRANSPORT", transport)
    return text.replace("DEV_LOSS", str(dev_loss_seconds))


#: Host faults after which the agent cannot read the maps.
BLINDING = frozenset(("dead", "hung", "deaf", "busy", "cuts", "closes", "agent"))


class Connection(Struct, frozen=True):
    """The connection of two ports, which has one path of each LUN."""

    initiator: str
    target: str
    parts: frozenset[str]


class Truth(Struct, frozen=True):
    """A LUN on a node. `wired` is the number of its paths, and `usable` that of the paths that carry I/O.

    `blind`: the node cannot read its maps. `unheard`: it cannot publish them. `blocked`: the map is suspended.
    `mixed`: the map also has the paths of another LUN.
    """

    usable: int
    wired: int
    blind: bool = False
    unheard: bool = False
    blocked: bool = False
    mixed: bool = False

    @property
    def works(self) -> bool:
        return self.usable > 0 and not self.blocked and not self.mixed

    @property
    def is_healthy(self) -> bool:
        return self.works and self.usable == self.wired and not self.blind and not self.unheard


def truth(topology: Topology, faults: Iterable[Applied]) -> dict[tuple[str, str], Truth]:
    """Return the truth about each LUN (by WWID) on each node that sees it."""
    native = {lun.name for lun in topology.luns for each in topology.arrays if each.name == lun.array and each.native}
    faults = tuple(_without_standby(each) if each.component in native else each for each in faults)  # NVMe has none
    return {
        (host.name, lun.wwid): _of(lun, host.name, tuple(_ways(topology, host.name, lun.array)), faults)
        for host in topology.hosts
        for lun in topology.luns
        if not lun.hosts or host.name in lun.hosts
    }


def serving(topology: Topology, faults: Iterable[Applied], host: str) -> set[tuple[str, str]]:
    """Return the connection and the LUN's name of each path of a host on which a read succeeds."""
    refusing = [_without_standby(each) for each in faults]
    return {
        (f"{way.initiator}>{way.target}", lun.name)
        for lun in topology.luns
        for way in _ways(topology, host, lun.array)
        if not any(_stops(each, lun, host, way) for each in refusing)
    }


def _without_standby(fault: Applied) -> Applied:
    return Applied(fault.fault, fault.component, fault.value.replace("=standby", "=unavailable"))


def _of(lun: Lun, host: str, ways: tuple[Connection, ...], faults: tuple[Applied, ...]) -> Truth:
    down = any((each.fault, each.component) == ("break", host) for each in faults)
    usable = [] if down else [way for way in ways if not any(_stops(each, lun, host, way) for each in faults)]
    is_in_use = lun.in_use and Applied("unused", lun.name) not in faults
    if is_in_use and all(any(_stops(_without_standby(each), lun, host, way) for each in faults) for way in usable):
        usable = []  # I/O fails the standby paths if it has no others
    blind = down or any(each.fault in BLINDING and each.component == host for each in faults)
    unheard = any(each.fault == "store" for each in faults)
    blocked = any((each.fault, each.component, each.value) == ("suspend", lun.name, host) for each in faults)
    # a map with the paths of two LUNs has no meaningful number of paths
    is_mixed = any((each.fault, each.value) == ("clone", lun.name) for each in faults)
    return Truth(len(usable), len(usable) if is_mixed else len(ways), blind, unheard, blocked, is_mixed)


def _stops(fault: Applied, lun: Lun, host: str, way: Connection) -> bool:
    match fault.fault:
        case "break" | "logout" | "drop":
            return fault.component in way.parts
        case "offline":  # the kernel chooses device names, so this uses `HOST:INITIATOR>TARGET:LUN`
            return fault.component == f"{host}:{way.initiator}>{way.target}:{lun.name}"
        case "unmap":
            return fault.component == lun.name and fault.value in ("", host)
        case "clone":
            return fault.component == lun.name
        case "alua":
            port, _, state = fault.value.partition("=")
            return fault.component == lun.name and port in way.parts and state == "unavailable"
    return False


def _ways(topology: Topology, host: str, array: str) -> Iterator[Connection]:
    fabrics = {switch.name: switch.fabric for switch in topology.switches}
    (initiators,) = [each.ports for each in topology.hosts if each.name == host]
    (controllers,) = [each.controllers for each in topology.arrays if each.name == array]
    for initiator in initiators:
        for controller in controllers:
            for target in controller.ports:
                if fabrics[initiator.switch] == fabrics[target.switch]:
                    ends = (initiator.name, target.name)
                    parts = {*ends, *(f"cable:{end}" for end in ends), ">".join(ends)}
                    parts |= {controller.name, array, initiator.switch, target.switch}
                    yield Connection(*ends, frozenset(parts))
