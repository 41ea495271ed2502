"""The parts that connections run through: ports, adapters, switches, fabrics, controllers, arrays."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.report.fabric import DOWN, Detour, FabricReport, Initiator, PhysicalPort, Target

#: A set of connections: bit N stands for the connection with the number N in the graph.
ConnectionSet = int

#: From the likeliest to break to the least likely.
KINDS: Final = (
    "host-port",
    "array-port",
    "interface",
    "adapter",
    "connection",
    "controller",
    "switch",
    "fabric",
    "access",
    "switch-link",
    "array",
    "node",
)
AT_ARRAY: Final = ("array-port", "controller", "array")
AT_NODE: Final = ("host-port", "interface", "adapter", "node")
#: Stands for the letter of ports with a cable from a node straight to an array.
DIRECT: Final = "direct"
#: All cables from a node straight to an array. They are listed like a fabric, but share nothing.
DIRECT_CABLES: Final = f"fabric:{DIRECT}"

#: A node, and the name of one of its ports or network interfaces.
OfNode = tuple[str, str]


class Connection(Struct, frozen=True, gc=False):
    """An initiator port and a target port that see each other. Several sessions between them count as one."""

    node: str
    initiator: str
    target: str
    session: str
    link: str | None

    @property
    def id(self) -> str:
        """The id of the part that is this connection alone."""
        return f"connection:{self.node}/{self.initiator}>{self.target}"


class Part(Struct, frozen=True):
    """A part and the connections `through` it. It is the first hop from the node for those in `first`.

    `of`: the node, fabric or array that the part belongs to. `maybe`: further connections of which hosts cannot tell
    whether they use it. `interfaces`: the network interfaces that lose their link without it.
    """

    id: str
    kind: str
    name: str
    of: str | None
    through: ConnectionSet
    first: ConnectionSet
    maybe: ConnectionSet = 0
    interfaces: frozenset[OfNode] = frozenset()

    @property
    def node(self) -> str | None:
        """The only node that can use the part, None if others can too."""
        if self.kind in AT_NODE or self.kind in ("connection", "access"):
            return self.of or self.name  # a whole node has no owner
        return None


def carriers(port: Initiator | Detour) -> Sequence[PhysicalPort]:
    """Return the network interfaces that can carry the traffic of an address now, or all if each is down."""
    interfaces = port.physical or ()
    with_link = [interface for interface in interfaces if interface.link != DOWN]
    return with_link or interfaces


def is_bond(port: Initiator | Detour) -> bool:
    """Return whether an address has several network interfaces below it."""
    return len(port.physical or ()) > 1


def nexus_ports(report: FabricReport) -> Iterator[tuple[Initiator, Target]]:
    """Yield the two ports of each connection in a report."""
    for initiator, target, _ in report.nexuses:
        yield report.initiators[initiator], report.targets[target]
