"""The SAN as all nodes report it: connections, the parts that they run through, and what depends on them.

Connections are numbered. A set of them is an int whose bit N stands for connection N, so that a question about
thousands of connections is one operation.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from functools import cached_property, reduce
from operator import or_

from msgspec import Struct

from pathfleet.core.fabric.model.ids import PartId, node_id
from pathfleet.core.fabric.model.parts import DIRECT_CABLES, ConnectionSet
from pathfleet.core.fabric.model.parts import Connection as Connection  # noqa: PLC0414 - users of a graph need it
from pathfleet.core.fabric.model.parts import Part as Part  # noqa: PLC0414 - the same
from pathfleet.core.facts.boot.left_out import NotLoggedIn
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.fabric import DOWN, GONE, UNTOLD, UP, FabricReport, Impaired, Initiator, Target
from pathfleet.core.report.notes import NO_NOTES, Notes


class ReportedSan(Struct, frozen=True):
    """The SAN as one node reports it: its connections, and the WWIDs of its report.

    `wwids` is None if they do not belong to `report`. A node that is not `current` only shapes the graph.
    `lacks`: why `report` does not have all LUNs of the node. `left_out`: the logins that its boot left out.
    `stalled`: the WWIDs whose I/O stands still. `rejecting` and `empty`: the target ports at which LUNs reject
    requests or have size 0, as traits of its examination.
    """

    node: str
    report: FabricReport
    wwids: tuple[str, ...] | None
    current: bool = True
    lacks: str | None = None
    left_out: NotLoggedIn | None = None
    stalled: frozenset[str] = frozenset()
    rejecting: str = ""
    empty: str = ""


class LunGroup(Struct, frozen=True):
    """LUNs of a node with the same connections, of which some are usable, marginal, or returning after a repair.

    `standby`: usable only once the array fails over. `refused`: failed paths by their ALUA state.
    `untried`: paths that are gone because the node has not logged in since its boot.
    """

    node: str
    luns: tuple[str, ...]
    paths: ConnectionSet
    usable: ConnectionSet
    marginal: ConnectionSet
    returning: ConnectionSet
    standby: ConnectionSet = 0
    refused: tuple[tuple[str, ConnectionSet], ...] = ()
    untried: ConnectionSet = 0
    #: The paths that the kernel no longer lists.
    gone: ConnectionSet = 0
    #: The paths to target ports at which one rejects requests, although it passes its check.
    rejecting: ConnectionSet = 0
    #: The paths that are known to have size 0. They pass their check, but the kernel rejects all I/O on them.
    empty: ConnectionSet = 0


class Gap(Struct, frozen=True):
    """Storage of a node that the graph does not hold. It uses the connections `over`, or unknown ones if 0."""

    node: str
    reason: str
    over: ConnectionSet = 0


class ConnectionOutage(Struct, frozen=True):
    """Connections of a node that were down. `unlinked`: all of their ports' connections, if these lost their link.

    `found`: they failed at an unknown time before `start`, as planned, or by an act of the host,
    so the loss does not count.
    """

    node: str
    #: The connections that were down.
    over: ConnectionSet
    start: int
    end: float
    unlinked: ConnectionSet
    found: bool
    #: The number of the maintenance window that explains it.
    window: int | None = None


class Weakness(Struct, frozen=True):
    """LUNs to which a node has only this number of `paths`, or all of them through one `part`, unlike its peers.

    `best`: the paths of the best peer. `is_usual`: most nodes with these LUNs have no more paths.
    `own_part`: the `part` for a sentence that has named the node. `missing`: the pairs of ports that it lacks.
    """

    node: str
    luns: frozenset[str]
    paths: int
    best: int
    part: str | None = None
    is_usual: bool = False
    own_part: str | None = None
    missing: tuple[str, ...] = ()


class Reusable:
    """Intermediate results that `build` leaves for its next call. All are equal, so they never tell graphs apart."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Reusable)

    def __hash__(self) -> int:
        return 0

    def __repr__(self) -> str:
        return "Reusable()"


class Graph(Struct, frozen=True, dict=True):
    """The SAN at one moment. `current`: connections of nodes whose values are of the present."""

    connections: tuple[Connection, ...]
    parts: Mapping[str, Part]
    luns: tuple[LunGroup, ...]
    current: ConnectionSet
    initiators: Mapping[tuple[str, str], Initiator]
    targets: Mapping[str, Target]
    #: The letter of each port's fabric; the name of each target port's array.
    fabric_of: Mapping[str, str]
    array_of: Mapping[str, str]
    #: Each disk with its connection.
    disks: tuple[tuple[UsedDisk, ConnectionSet], ...] = ()
    gaps: tuple[Gap, ...] = ()
    #: The oldest first. By node, the time in which it missed none.
    outages: tuple[ConnectionOutage, ...] = ()
    watched: Mapping[str, tuple[float, float]] = {}
    #: Other names of arrays, and the notes that keep all ids as they are.
    aliases: Mapping[str, str] = {}
    notes: Notes = NO_NOTES
    #: The parts in maintenance, each with the number of its window.
    held: tuple[tuple[int, Part], ...] = ()
    #: The verdicts of nodes on connections that are slow or count errors.
    impaired: tuple[Impaired, ...] = ()
    #: The connections that are measured as fast as their siblings.
    even: ConnectionSet = 0
    #: By the number of a connection, the seconds that its I/O waits when it drops.
    pauses: Mapping[int, int | None] = {}
    #: The LUNs of nodes that are not current, as last reported.
    last_luns: tuple[LunGroup, ...] = ()
    #: By node, the logins that its boot left out.
    left_out: Mapping[str, NotLoggedIn] = {}
    #: The connections that were slow when they were last measured, and whose paths are unknown now.
    last_slow: ConnectionSet = 0
    #: The connections on which I/O stands still.
    stalled: ConnectionSet = 0
    #: By node, the LUNs whose I/O stands still.
    waiting: Mapping[str, frozenset[str]] = {}
    #: The connections that answer no command.
    silent: ConnectionSet = 0
    #: The seconds by which the clocks of some nodes seem to be ahead.
    clock_offsets: Mapping[str, int] = {}
    #: A field, so that it survives `replace`.
    reusable: Reusable = Reusable()
    #: The LUNs that a node finds standing still over working connections, each with these connections.
    stuck: tuple[tuple[str, ConnectionSet], ...] = ()
    #: The disks without a map whose I/O stands still, each as its node and its name.
    waiting_disks: frozenset[tuple[str, str]] = frozenset()
    #: By the number of a connection, the age of its stall in seconds when its agent restarted.
    resumed: Mapping[int, int] = {}
    #: The connections whose failed or gone paths have all been replaced by newer ones.
    replaced: ConnectionSet = 0
    #: By node, the `stall_age` of its report.
    stall_ages: Mapping[str, int] = {}
    #: In a graph of the last reports of silent nodes, the connections that flapped or were slow. No cause shows them.
    unsteady: ConnectionSet = 0

    def of_node(self, node: str) -> ConnectionSet:
        """Return the connections of a node."""
        part = self.parts.get(node_id(node))
        return part.through if part else 0

    def first_of(self, connections: ConnectionSet) -> Connection:
        """Return the first of some connections."""
        return self.connections[next(members(connections))]

    def groups_near(self, connections: ConnectionSet) -> Iterator[LunGroup]:
        """Yield the LUNs of the nodes that have any of these connections."""
        for node in dict.fromkeys(self.connections[number].node for number in members(connections)):
            yield from self._groups_by_node.get(node, ())

    def is_replaced(self, connections: ConnectionSet) -> bool:
        """Return whether some paths over these connections do not work, and newer ones have replaced them all."""
        if not connections & self.replaced or any(connections & over for _, over in self.disks):
            return False
        unusable = union(group.paths & ~group.usable for group in self.groups_near(connections))
        return not connections & unusable & ~self.replaced

    @cached_property
    def of_controllers(self) -> tuple[ConnectionSet, ...]:
        """The connections of each controller."""
        return tuple(part.through for part in self.parts.values() if part.kind == "controller")

    @cached_property
    def _groups_by_node(self) -> Mapping[str, list[LunGroup]]:
        by_node: dict[str, list[LunGroup]] = {}
        for group in self.luns:
            by_node.setdefault(group.node, []).append(group)
        return by_node

    @cached_property
    def linked(self) -> ConnectionSet:
        """The connections whose initiator port has link."""
        return set_of(number for number, connection in enumerate(self.connections) if connection.link == UP)

    @cached_property
    def unlinked(self) -> ConnectionSet:
        """The connections whose initiator port has no link."""
        return set_of(number for number, connection in enumerate(self.connections) if connection.link == DOWN)

    def _with_session(self, *states: str) -> ConnectionSet:
        """Return the connections whose session has one of these states."""
        return set_of(number for number, connection in enumerate(self.connections) if connection.session in states)

    @cached_property
    def cabled(self) -> ConnectionSet:
        """The connections that may be one cable from node to array, with no switch between.

        They are those known to be direct, and the only connection of a fabric that shows no switch.
        """
        switched_fabrics = {part.of for part in self.parts.values() if part.kind == "switch"}
        cabled = 0
        for part in self.parts.values():
            if part.kind != "fabric" or part.name in switched_fabrics:
                continue
            if part.id == DIRECT_CABLES or part.through.bit_count() == 1:
                cabled |= part.through
        return cabled

    @cached_property
    def down(self) -> ConnectionSet:
        """The connections of reporting nodes that carry nothing now.

        A session or a link that is down counts whatever multipathd reports: path checkers need seconds to find out.
        """
        return self._down_with(self.luns) & self.current

    @cached_property
    def last_down(self) -> ConnectionSet:
        """The connections of silent nodes that had failed by their last report. A missing login is no failure."""
        if self.current.bit_count() == len(self.connections):
            return 0
        untried = union(group.untried for group in self.last_luns) & ~self.unlinked
        return self._down_with(self.last_luns) & ~self.current & ~untried

    def _down_with(self, luns: tuple[LunGroup, ...]) -> ConnectionSet:
        down = self._with_session(DOWN, GONE) | self.unlinked
        without_session_state = self._with_session(UNTOLD)
        if without_session_state:  # only their paths show a failure
            with_paths = union(group.paths for group in luns)
            with_usable_paths = union(group.usable for group in luns)
            down |= without_session_state & with_paths & ~with_usable_paths
        return down

    @cached_property
    def hanging(self) -> ConnectionSet:
        """The connections on which I/O stands still, or that are up and do not answer."""
        return self.stalled | (self.silent & ~self.down)

    @cached_property
    def held_up(self) -> ConnectionSet:
        """The connections that stop with their initiator, unless the one there that does not answer is taken out."""
        return self.held_up_by(self.hanging & self.silent)

    def held_up_by(self, hanging: ConnectionSet) -> ConnectionSet:
        """Return the hanging connections, and all others that share a SCSI host with one of them.

        The kernel stops the whole SCSI host while it recovers one connection.
        """
        held_up = hanging
        for number in members(hanging):
            connection = self.connections[number]
            port = self.initiators[connection.node, connection.initiator]
            if port.host:  # an adapter port has one SCSI host, but software iSCSI has one for each session
                held_up |= self.parts[f"host-port:{connection.node}/{connection.initiator}"].through
        return held_up

    @cached_property
    def idle(self) -> ConnectionSet:
        """The connections that are down only because their node has not logged in since its boot.

        For example, a node boots and skips an iSCSI portal. Its session is missing, but the hardware may be fine.
        """
        untried = union(group.untried for group in self.luns)
        if not untried:
            return 0
        # another LUN that has tried the connection and lost its path does show a fault
        tried = union(group.paths & ~group.untried for group in self.luns)
        gone_despite_link = self.down & self._with_session(GONE) & ~self.unlinked
        return gone_despite_link & untried & ~tried


def members(connections: ConnectionSet) -> Iterator[int]:
    """Yield the numbers in a set of connections."""
    while connections:
        lowest = connections & -connections
        yield lowest.bit_length() - 1
        connections ^= lowest


def union(sets: Iterable[ConnectionSet]) -> ConnectionSet:
    """Return the connections that are in any of these sets."""
    return reduce(or_, sets, 0)


def set_of(numbers: Iterable[int]) -> ConnectionSet:
    """Return the set of the connections with these numbers."""
    connections = 0
    for number in numbers:
        connections |= 1 << number
    return connections


def controller_id(former: str, aliases: Mapping[str, str]) -> str:
    """Return the id of a controller with the name that its array has now."""
    array, _, group = PartId.parse(former).name.rpartition("/")
    return f"controller:{aliases.get(array, array)}/{group}"
