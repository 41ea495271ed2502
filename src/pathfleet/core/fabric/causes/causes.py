"""The causes of failures: the fewest parts of the SAN that explain what the nodes report.

A *suspect* is a part with the failed connections that it would explain, which it `covers`. `explained` picks the
*culprits* among the suspects, each with the *alternatives* that would explain the same.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from itertools import chain
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.cover import explained, suspect
from pathfleet.core.fabric.causes.flapping import Flapping
from pathfleet.core.fabric.causes.last_reports import is_cleared, widened
from pathfleet.core.fabric.causes.lun_failures import LunFailure, alua_states
from pathfleet.core.fabric.causes.slow import slow_parts
from pathfleet.core.fabric.causes.suspects import Symptoms, culprits, suspects
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, Part, members, union
from pathfleet.core.fabric.model.ids import LOGIN, CauseId, Mode, mode_of
from pathfleet.core.fabric.model.parts import AT_ARRAY, DIRECT_CABLES, ConnectionSet
from pathfleet.core.matrix.causes import Slowness

State = Literal["down", "isolated", "unsteady"]

IP_TRANSPORTS: Final = ("iscsi", "nvme-tcp", "nvme-rdma")
#: With more failed single connections than this in one fabric, no part is named.
_MOST_SINGLE_CAUSES: Final = 3


class Cause(Struct, frozen=True):
    """A part of the SAN that failed, or LUNs that fail alone, on all nodes or only at `part`.

    `through`: the failed connections that it explains. `also_possible`: parts that would explain the same.
    `access`: the ALUA states of its failed paths, if all have one that explains the failure.
    """

    id: str
    kind: str
    state: State
    through: ConnectionSet
    part: Part | None = None
    luns: tuple[str, ...] = ()
    also_possible: tuple[Part, ...] = ()
    access: tuple[str, ...] = ()
    flapping: Flapping | None = None
    slowness: Slowness | None = None

    @property
    def mode(self) -> Mode:
        """How its subject fails."""
        return mode_of(self.id)

    @property
    def hangs(self) -> bool:
        """Whether its connections hang instead of being down."""
        return self.mode is Mode.STALLED


def shows_only_sessions(cause: Cause, graph: Graph) -> bool:
    """Return whether sessions over IP fail or flap, while nothing shows a lost link or a part that is down."""
    if cause.luns or cause.hangs or cause.slowness:
        return False
    if not cause.through or cause.through & graph.unlinked:
        return False
    if cause.state == "unsteady":
        if cause.flapping is None:  # marginal paths
            return False
        blame = cause.flapping.blame
        if blame.part.first & graph.linked and not blame.isolated:  # it is blamed for links that are back now
            return False
    connections = (graph.connections[number] for number in members(cause.through))
    ports = (graph.initiators[connection.node, connection.initiator] for connection in connections)
    return all(port.transport in IP_TRANSPORTS for port in ports)


def causes_with(graph: Graph, failed_luns: Iterable[LunFailure], flapping_parts: Sequence[Flapping]) -> list[Cause]:
    """Return the causes of all failures in a graph whose failed LUNs and flapping parts are known already."""
    lun_causes = [_lun_cause(graph, failure) for failure in failed_luns]
    return [
        *_merge_scattered(graph, [*_down_causes(graph), *lun_causes]),
        *_hanging_causes(graph),
        *_login_causes(graph),
        *map(_flapping_cause, flapping_parts),
        *_marginal_causes(graph, flapping_parts),
        *_slow_causes(graph),
    ]


def _part_cause(mode: Mode, state: State, part: Part, through: ConnectionSet, alternatives: tuple[Part, ...]) -> Cause:
    """Return a cause whose id and kind are those of a part."""
    return Cause(str(CauseId(mode, part.id)), part.kind, state, through, part, also_possible=alternatives)


def _down_causes(graph: Graph) -> Iterator[Cause]:
    """Yield the parts that explain the connections that are down."""
    down = graph.down & ~graph.idle  # idle ones only lack a login, which has its own cause
    if not down:
        return
    symptoms = Symptoms(down, works=graph.current & ~graph.down, linked=graph.linked, unlinked=graph.unlinked)
    possible = suspects(graph, graph.parts.values(), symptoms)
    candidates = [candidate for candidate in possible if not is_cleared(graph, candidate)]
    by_current_reports = culprits(graph, down, candidates, symptoms)
    for culprit, alternatives in widened(graph, by_current_reports, candidates, symptoms):
        state: State = "isolated" if culprit.isolated else "down"
        yield _part_cause(Mode.DOWN, state, culprit.part, culprit.covers, alternatives)


def _lun_cause(graph: Graph, failure: LunFailure) -> Cause:
    """Return the cause for LUNs that fail alone. Its id has the first WWID, and the part if there is one."""
    part = failure.part
    kind = "path" if part and part.kind == "connection" else "lun"
    cause_id = f"{kind}:{min(failure.luns)}"
    if part:
        cause_id += f"@{part.id}"
    access = alua_states(graph, failure.luns, failure.through)
    return Cause(cause_id, kind, "down", failure.through, part, failure.luns, access=access)


def _merge_scattered(graph: Graph, failures: Sequence[Cause]) -> list[Cause]:
    """Return the causes. Many single connections of one fabric become one cause, because they share no part."""
    singles_by_fabric = defaultdict[str, list[Cause]](list)
    for cause in failures:
        if cause.kind in ("connection", "path"):
            letter = graph.fabric_of[graph.first_of(cause.through).target]
            singles_by_fabric[letter].append(cause)
    scattered = []
    merged_ids = set[str]()
    for letter, singles in singles_by_fabric.items():
        if len(singles) > _MOST_SINGLE_CAUSES:
            scattered.append(_scattered_cause(graph, letter, singles))
            merged_ids.update(cause.id for cause in singles)
    return [cause for cause in failures if cause.id not in merged_ids] + scattered


def _scattered_cause(graph: Graph, letter: str, singles: Sequence[Cause]) -> Cause:
    """Return one cause for the failed single connections and paths in the fabric with this letter."""
    through = union(cause.through for cause in singles)
    luns = set(chain.from_iterable(cause.luns for cause in singles))
    fabric = graph.parts[f"fabric:{letter}"]
    return Cause(f"scattered:{letter}", "scattered", "down", through, fabric, tuple(sorted(luns)))


def _hanging_causes(graph: Graph) -> Iterator[Cause]:
    """Yield the LUNs that stand still alone, and the hanging parts that stall I/O or make paths fail.

    The failed paths can be elsewhere: the kernel blocks a whole SCSI host while it recovers one of its connections.
    """
    hanging = graph.hanging
    for wwid, through in stuck_luns(graph).items():
        yield Cause(str(CauseId(Mode.STALLED, f"lun:{wwid}")), "lun", "down", through, luns=(wwid,))
        hanging &= ~through
    if not hanging:
        return
    failed_paths = union(path_states.failed_while_connected(group, graph) for group in graph.luns)
    parts = [part for part in graph.parts.values() if part.through & hanging]
    candidates = [suspect(part, part.through & hanging) for part in parts if _may_hang(graph, part)]
    for culprit, alternatives in explained(hanging, candidates):
        io_stands_still = culprit.covers & graph.stalled
        if io_stands_still or graph.held_up_by(culprit.covers) & failed_paths:
            yield _part_cause(Mode.STALLED, "down", culprit.part, culprit.covers, alternatives)


def _may_hang(graph: Graph, part: Part) -> bool:
    """Return whether a part can be the reason why connections through it hang."""
    if part.id == DIRECT_CABLES:
        return False
    unanswered = part.through & graph.silent
    # if all connections answer, the array holds the requests, so initiator ports and switches are not to blame
    if not unanswered and part.kind not in (*AT_ARRAY, "connection", "access"):
        return False
    return not _is_seen_responding(graph, part)


def _is_seen_responding(graph: Graph, part: Part) -> bool:
    """Return whether a reporting node has a connection through a part that neither hangs nor is down.

    A node without I/O notices a hang later. So once several nodes see the part hang, only their connections count.
    """
    hanging = part.through & graph.hanging
    nodes = {graph.connections[number].node for number in members(hanging)}
    witnesses = union(map(graph.of_node, nodes)) if len(nodes) > 1 else graph.current
    responding = part.through & ~hanging & ~graph.down
    return bool(responding & witnesses)


def _login_causes(graph: Graph) -> Iterator[Cause]:
    """Yield a cause for each node that has not logged in. A port without link must be repaired first."""
    nodes_with_missing_logins = graph.left_out.keys()
    for node in nodes_with_missing_logins:
        through = 0
        luns: list[str] = []
        for group in graph.groups_near(graph.of_node(node)):
            awaiting_login = path_states.awaiting_login(group, graph)
            if awaiting_login:
                through |= awaiting_login
                luns += group.luns
        if through:
            yield Cause(f"{LOGIN}:{node}", LOGIN, "down", through, luns=tuple(sorted(luns)))


def _flapping_cause(flaps: Flapping) -> Cause:
    """Return the cause for a part that was lost again and again."""
    cause = _part_cause(Mode.UNSTEADY, "unsteady", flaps.blame.part, flaps.through, flaps.blame.others)
    return replace(cause, flapping=flaps)


def _marginal_causes(graph: Graph, flapping_parts: Sequence[Flapping]) -> Iterator[Cause]:
    """Yield the parts that explain unsteady connections, beyond those that `flapping_parts` explain already."""
    has_marginal_paths = any(group.marginal for group in graph.luns)
    if not has_marginal_paths:
        return
    with_normal_path = union(path_states.passing_normally(group) for group in graph.luns)
    unsteady = _unsteady_connections(graph, with_normal_path)
    steady = with_normal_path & ~unsteady
    unexplained = unsteady & ~union(flaps.through for flaps in flapping_parts)

    excluded_ids = {flaps.blame.part.id for flaps in flapping_parts} | {DIRECT_CABLES}
    candidates = []
    for part in graph.parts.values():
        if not part.through & unexplained or part.id in excluded_ids:
            continue
        if not part.through & steady:  # one steady connection clears a part
            candidates.append(suspect(part, part.through & unsteady))
    for culprit, alternatives in explained(unexplained, candidates):
        yield _part_cause(Mode.UNSTEADY, "unsteady", culprit.part, culprit.covers, alternatives)


def _unsteady_connections(graph: Graph, with_normal_path: ConnectionSet) -> ConnectionSet:
    """Return the connections of reporting nodes on which every path that passes its check is marginal."""
    with_marginal_path = union(group.marginal for group in graph.luns)
    only_marginal = with_marginal_path & ~with_normal_path & ~graph.down
    return only_marginal & graph.current


def _slow_causes(graph: Graph) -> Iterator[Cause]:
    """Yield the parts that are slow or lose frames."""
    for part, alternatives, slowness in slow_parts(graph):
        cause = _part_cause(Mode.SLOW, "unsteady", part, part.through & graph.current, alternatives)
        yield replace(cause, slowness=slowness)


def stuck_luns(graph: Graph) -> dict[str, ConnectionSet]:
    """Return by WWID the connections that wait for a LUN, if it is the only one whose requests its array holds.

    Such a LUN is *stuck*: the array answers other requests, so no part on the way is at fault.
    """
    by_lun = defaultdict[str, ConnectionSet](int)
    for wwid, connections in graph.stuck:
        by_lun[wwid] |= connections
    if not by_lun:
        return {}

    proven = union(by_lun.values())
    held_by_arrays = proven
    for node, waiting_luns in graph.waiting.items():
        stalled = graph.stalled & graph.of_node(node)
        if stalled & proven:  # its further LUNs can wait for the kernel's error recovery
            continue
        held_by_arrays |= stalled & ~graph.silent
        wwid, *further_luns = waiting_luns
        if wwid in by_lun and not further_luns:
            by_lun[wwid] |= stalled
    return {wwid: waiting for wwid, waiting in by_lun.items() if not held_by_arrays & _others_at_array(waiting, graph)}


def _others_at_array(connections: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return all other connections to the arrays of these."""
    arrays = {graph.array_of[graph.connections[number].target] for number in members(connections)}
    return union(graph.parts[f"array:{array}"].through for array in arrays) & ~connections
