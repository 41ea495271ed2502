"""What a cause does to each LUN on each node.

A group is the LUNs of one node that have the same paths in the same states. A gap is storage whose paths are unknown.
A part is unsteady if it flaps or is slow. A LUN fails alone if it has a cause of its own, such as "not served".
`cause.through` is the set of connections of a cause, with one bit for each.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Gap, Graph, LunGroup, members
from pathfleet.core.fabric.model.ids import LOGIN
from pathfleet.core.fabric.model.naming import UNPLACED
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.matrix.causes import Cells, Effect
from pathfleet.core.report.cause_users import Fate, Hit, UsedDisk
from pathfleet.core.report.fabric import NAMESPACES
from pathfleet.core.text.typed_names import in_order

#: What a LUN has left on a node, the worst first.
Left = Literal["none", "stalled", "unfit", "standby", "last", "fewer", "marginal"]

_EFFECTS: Final[Mapping[Left, Effect]] = {"none": "no-path", "marginal": "marginal", "stalled": "stalled"}
_FATES: Final[Mapping[Left, Fate]] = {
    "none": "no-path",
    "stalled": "stalled",
    "unfit": "unsteady",
    "standby": "standby",
    "last": "last-path",
}
#: Most nodes, causes and updates concern the same few sets of LUNs, so this number of them is cached.
_CACHED_SETS: Final = 8

_Wwids = tuple[str, ...] | frozenset[str]


class Affected(Struct, frozen=True):
    """The LUNs and nodes that lose paths by a cause.

    `lost`: LUNs without any path left, on the nodes `lost_on`.
    `luns_by_paths_left`: LUNs by what they have left and by node.
    `halved`: each LUN with `fewer` has half of its paths. `disks` and `gaps` use a connection that is down.
    `cut_off`: one of these is known to have no other. `stalls_unknown`: I/O waits on a node, but for no known LUN.
    `is_unused`: LUNs have no path or are stalled, but that harms nothing.
    """

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    lost: tuple[str, ...]
    lost_on: tuple[str, ...]
    halved: bool
    luns_by_paths_left: Mapping[Left, Mapping[str, frozenset[str]]] = {}
    disks: tuple[UsedDisk, ...] = ()
    gaps: tuple[Gap, ...] = ()
    cut_off: bool = False
    is_stalled: bool = False
    stalls_unknown: bool = False
    is_unused: bool = False

    @property
    def lost_by_node(self) -> Mapping[str, frozenset[str]]:
        """The LUNs that have no path left, by node."""
        return self.luns_by_paths_left.get("none", {})

    @property
    def cells(self) -> tuple[Cells, ...]:
        """The cells of the matrix that the cause explains."""
        cells: list[Cells] = []
        for paths_left, luns_by_node in sorted(self.luns_by_paths_left.items()):
            cells += _cells(_EFFECTS.get(paths_left, "fewer-paths"), luns_by_node)
        return tuple(cells)


class _HitGroup(Struct, frozen=True):
    """Those `luns` of a group that a cause affects. `paths_left` is None if they keep all their paths."""

    group: LunGroup
    luns: _Wwids
    paths_left: Left | None


def affected(
    cause: Cause,
    graph: Graph,
    failing: frozenset[str] = frozenset(),
    served: Mapping[str, ConnectionSet] | None = None,
) -> Affected:
    """Return the LUNs, disks without a map, and gaps that a cause affects.

    `failing`: the LUNs that fail alone. `served`: by WWID, the last connections over which these worked.
    """
    if served:
        # For example, a LUN was only served by controller 1, which then failed. The controller explains its outage.
        cut_off_by_cause = {wwid for wwid, connections in served.items() if connections & cause.through}
        failing -= cut_off_by_cause
    hit_groups = [*_hit_groups(cause, graph)]
    by_paths_left = _luns_by_paths_left(hit_groups, cause, graph, failing)
    stalled = _stalled_luns(cause, graph)
    if stalled:
        by_paths_left["stalled"] = stalled
    luns = all_luns([hit.luns for hit in hit_groups] + [*stalled.values()])
    lost_by_node = by_paths_left.get("none", {})

    disks, gaps = _disks_and_gaps(cause, graph, affects_luns=bool(luns))
    nodes = {hit.group.node for hit in hit_groups} | stalled.keys()
    nodes |= {disk.node for disk in disks} | {gap.node for gap in gaps}
    # A node can report a stall without a known LUN: on a disk without a map, or if multipathd never responded.
    standing_still = cause.through & graph.stalled if cause.hangs else 0
    waiting_nodes = {graph.connections[number].node for number in members(standing_still)}
    nodes |= waiting_nodes
    return Affected(
        nodes=tuple(in_order(nodes)),
        luns=_sorted(luns),
        lost=_sorted(all_luns(lost_by_node.values())),
        lost_on=tuple(in_order(lost_by_node)),
        halved=_are_halved(hit_groups, graph),
        luns_by_paths_left=by_paths_left,
        disks=disks,
        gaps=gaps,
        cut_off=cause.state != "unsteady" and _is_any_cut_off(disks, gaps, graph),
        is_stalled=bool(standing_still),
        stalls_unknown=bool(waiting_nodes.difference(stalled, lost_by_node) or (standing_still and disks)),
    )


def _disks_and_gaps(cause: Cause, graph: Graph, *, affects_luns: bool) -> tuple[tuple[UsedDisk, ...], tuple[Gap, ...]]:
    """Return the disks without a map, and the gaps, that may use a connection which a cause interrupts."""
    is_unsteady = cause.state == "unsteady"
    interrupted = cause.through if is_unsteady else cause.through & graph.down
    disks = tuple(disk for disk, connection in graph.disks if connection & interrupted)
    if cause.hangs:  # the disks on connections that are down have another cause
        disks = _stalled_disks(cause, graph)
    gaps = tuple(gap for gap in graph.gaps if _may_use(gap, interrupted, graph))
    if is_unsteady or affects_luns or disks or gaps:
        return disks, gaps
    # The failed part seems unused, but a LUN whose map is missing may need it.
    return (), _gaps_for_missing_maps(interrupted, graph)


def _stalled_disks(cause: Cause, graph: Graph) -> tuple[UsedDisk, ...]:
    """Return the disks without a map whose I/O waits because the part of this cause hangs."""
    behind_part = (disk for disk, connection in graph.disks if connection & cause.through)
    return tuple(disk for disk in behind_part if (disk.node, disk.device) in graph.waiting_disks)


def _hit_groups(cause: Cause, graph: Graph) -> Iterator[_HitGroup]:
    """Yield the groups of LUNs that lack a path because of a cause, or that use its unsteady part.

    A flapping or slow part affects every LUN with a path through it. Any other cause affects only those that lack such
    a path. A cause that names LUNs can affect only some of a group.
    """
    connections = cause.through
    if cause.hangs:
        # That also stops the other connections of the same initiator ports. Those that are down have another cause.
        connections = graph.held_up_by(cause.through) & ~graph.down
    named_luns = frozenset(cause.luns)
    for group in graph.groups_near(connections):
        affected_paths = group.paths if cause.state == "unsteady" else path_states.lacking(group, graph)
        if not affected_paths & connections:
            continue
        luns = group.luns if _hits_whole_group(cause, affected_paths, graph) else named_luns.intersection(group.luns)
        if luns:
            yield _HitGroup(group, luns, _paths_left(cause, group, graph))


def _hits_whole_group(cause: Cause, paths: ConnectionSet, graph: Graph) -> bool:
    """Return True if a cause affects a whole group, and False if it affects only the LUNs in `cause.luns`.

    `paths`: the missing paths of the group, or all of its paths if the cause is unsteady.
    """
    if not cause.luns or cause.hangs:  # for example, a failed switch, or the error recovery of an initiator port
        return True
    if cause.kind == LOGIN:  # `cause.luns` already has every LUN that waits for the login
        return False
    # A cause can combine failures of single LUNs with connections that are down. The latter affect every LUN.
    down_connections = cause.through & graph.down
    return bool(paths & down_connections)


def _paths_left(cause: Cause, group: LunGroup, graph: Graph) -> Left | None:
    """Return the word for the paths that a cause leaves to a group of LUNs, None if it leaves all."""
    if cause.state == "unsteady":
        # A part that flaps removes no path: while it is down, that is another cause.
        return "marginal" if group.marginal & cause.through else None
    if not path_states.working(group, graph):
        return "none"
    fit = path_states.fit(group, graph)
    if not fit:
        return "unfit"
    if not path_states.active(group, graph):
        return "standby"
    if fit.bit_count() == 1 and not _has_half_its_paths(group, graph):  # one of two paths is worded as half
        return "last"
    return "fewer"


def _has_half_its_paths(group: LunGroup, graph: Graph) -> bool:
    return path_states.fit(group, graph).bit_count() * 2 == group.paths.bit_count()


def _are_halved(hit_groups: Iterable[_HitGroup], graph: Graph) -> bool:
    """Return whether the text may say "half their paths" in place of "fewer paths".

    Some LUN must be degraded. Those on standby paths or their last path have their own sentence, so need not be
    halved.
    """
    degraded = [hit for hit in hit_groups if hit.paths_left in ("standby", "last", "fewer")]
    if not degraded:
        return False
    return all(_has_half_its_paths(hit.group, graph) for hit in degraded if hit.paths_left == "fewer")


def _luns_by_paths_left(
    hit_groups: Iterable[_HitGroup], cause: Cause, graph: Graph, failing_alone: frozenset[str]
) -> dict[Left, dict[str, frozenset[str]]]:
    """Return the LUNs whose state a cause explains, by what they have left and then by node."""
    lun_lists: dict[tuple[Left, str], list[_Wwids]] = defaultdict(list)
    for hit in hit_groups:
        luns = _explained_luns(hit, cause, graph, failing_alone)
        if hit.paths_left and luns:
            lun_lists[hit.paths_left, hit.group.node].append(luns)
    by_paths_left: dict[Left, dict[str, frozenset[str]]] = {}
    for (paths_left, node), lists in lun_lists.items():
        by_paths_left.setdefault(paths_left, {})[node] = all_luns(lists)
    return by_paths_left


def _explained_luns(hit: _HitGroup, cause: Cause, graph: Graph, failing_alone: frozenset[str]) -> _Wwids:
    """Return the LUNs of `hit` whose state is blamed on this cause.

    For example, fabric A is down, and the array refuses one LUN over fabric B. That LUN is `failing_alone`. Its outage
    is blamed on its own cause, so the result for fabric A leaves it out.
    """
    has_outage = hit.paths_left == "none"
    is_failed_part = not cause.luns
    if has_outage and is_failed_part and failing_alone:
        connections_up = hit.group.paths & ~graph.down
        if connections_up:
            return frozenset(hit.luns) - failing_alone
    return hit.luns


def _stalled_luns(cause: Cause, graph: Graph) -> dict[str, frozenset[str]]:
    """Return by node the LUNs whose I/O waits because the part of this cause hangs."""
    if not cause.hangs:
        return {}
    hanging = cause.through & graph.stalled
    luns_by_node = {}
    for node, waiting_luns in graph.waiting.items():
        # While the kernel recovers one connection, it blocks all connections of the same SCSI host.
        blocked = graph.held_up_by(hanging & graph.of_node(node))
        if blocked:
            luns_by_node[node] = _drop_unrelated_luns(waiting_luns, blocked, graph)
    return luns_by_node


def _drop_unrelated_luns(waiting_luns: frozenset[str], blocked: ConnectionSet, graph: Graph) -> frozenset[str]:
    """Return the waiting LUNs of a node, minus those whose paths all avoid its `blocked` connections.

    A node reports which LUNs wait for I/O, but not on which path.
    """
    groups_of_node = graph.groups_near(blocked)
    unrelated_luns = [group.luns for group in groups_of_node if not group.paths & blocked]
    return waiting_luns.difference(*unrelated_luns)


def _may_use(gap: Gap, connections: ConnectionSet, graph: Graph) -> bool:
    """Return whether unreported storage may use these connections. If its own are unknown, all of its node count."""
    possible = gap.over or graph.of_node(gap.node)
    return bool(possible & connections)


def _gaps_for_missing_maps(connections: ConnectionSet, graph: Graph) -> tuple[Gap, ...]:
    """Return a gap for each node of these connections that has a LUN without a map, whose paths are thus unknown."""
    nodes = dict.fromkeys(group.node for group in graph.groups_near(connections) if not group.paths)
    return tuple(Gap(node, UNPLACED) for node in nodes)


def _is_any_cut_off(failed_disks: Iterable[UsedDisk], gaps: Iterable[Gap], graph: Graph) -> bool:
    """Return whether a failed disk without a map has users, or unreported NVMe namespaces lost all connections."""
    if any(disk.users for disk in failed_disks):
        return True
    for gap in gaps:
        known_connections = gap.over
        connections_up = known_connections & ~graph.down
        if gap.reason == NAMESPACES and known_connections and not connections_up:
            return True
    return False


def _cells(effect: Effect, luns_by_node: Mapping[str, frozenset[str]]) -> Iterator[Cells]:
    """Yield one block of cells for all nodes that have the same LUNs."""
    nodes_by_luns: dict[frozenset[str], list[str]] = defaultdict(list)
    for node, luns in luns_by_node.items():
        nodes_by_luns[frozenset(luns)].append(node)
    for luns, nodes in nodes_by_luns.items():
        yield Cells(effect, tuple(in_order(nodes)), _sorted(luns))


def all_luns(lun_lists: Iterable[Iterable[str]]) -> frozenset[str]:
    """Return the WWIDs that are in any of these lists. Equal lists are merged only once."""
    distinct_lists = frozenset(luns if isinstance(luns, tuple) else frozenset(luns) for luns in lun_lists)
    return _merged(distinct_lists)


@lru_cache(_CACHED_SETS)
def _merged(lun_lists: frozenset[_Wwids]) -> frozenset[str]:
    return frozenset[str]().union(*lun_lists)


@lru_cache(_CACHED_SETS)
def _sorted(wwids: frozenset[str]) -> tuple[str, ...]:
    return tuple(sorted(wwids))


def lun_fates(affected: Affected, graph: Graph, *, is_unsteady: bool) -> Iterator[Hit]:
    """Yield (fate, node, LUNs) for the affected LUNs. A fate is what happens to the guests and mounts on them.

    An unsteady part gives all the same fate. Otherwise it follows from the paths that a LUN has left. A LUN can be
    yielded twice, and the caller keeps the worse fate.
    """
    if is_unsteady:
        for node in affected.nodes:
            yield "unsteady", node, affected.luns
        return
    for paths_left, luns_by_node in affected.luns_by_paths_left.items():
        for node, luns in luns_by_node.items():
            yield _FATES.get(paths_left, "fewer-paths"), node, luns
    yield from _last_path_fates(affected, graph)


def _last_path_fates(affected: Affected, graph: Graph) -> Iterator[Hit]:
    """Yield ("last-path", node, LUNs) for the LUNs that keep one of two paths.

    `affected` lists them under "fewer", because the text about LUNs says "half their paths".
    """
    fewer_by_node = affected.luns_by_paths_left.get("fewer", {})
    for group in graph.luns:
        if group.node in fewer_by_node and path_states.fit(group, graph).bit_count() == 1:
            on_last_path = fewer_by_node[group.node].intersection(group.luns)
            yield "last-path", group.node, on_last_path
