"""Find the LUNs that fail over working connections, and the parts at which they do.

A LUN *fails alone* if its path has failed while the connection is up, for example because it was unmapped there.
Its *reach* is two sets of connections: where it fails alone, and where it works.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from pathfleet.core.fabric.causes.cover import Suspect, smallest
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, union
from pathfleet.core.fabric.model.parts import ConnectionSet

#: For one LUN, a single path is more likely than a port that has only this path.
_LUN_WEIGHTS: Final = {"connection": 1.00, "array-port": 1.01, "controller": 1.02, "node": 1.03}
#: Several LUNs point to what they share, and an ALUA state belongs to a port group.
_SHARED_WEIGHTS: Final = {"array-port": 1.00, "controller": 1.01, "connection": 1.02, "node": 1.03}
_ALUA_WEIGHTS: Final = {"controller": 1.00, "array-port": 1.01, "connection": 1.02, "node": 1.03}


class LunReach(NamedTuple):
    """The connections of all nodes over which a LUN fails although they are up, and those over which it works."""

    failing: ConnectionSet
    working: ConnectionSet


class LunFailure(Struct, frozen=True):
    """LUNs that fail `through` some connections of a part. Without a part, they fail everywhere."""

    part: Part | None
    through: ConnectionSet
    luns: tuple[str, ...]


def failing_alone(graph: Graph) -> dict[str, LunReach]:
    """Return by WWID the LUNs that fail over working connections.

    Paths do not count if their initiator hangs, or if they only lack a login. A LUN whose failed paths all wait for a
    failover of the array is left out too.
    """
    at_hanging_ports = graph.held_up_by(graph.stalled | graph.silent)
    failing = defaultdict[str, ConnectionSet](int)
    needing_cause = set[str]()
    for group in graph.luns:
        unexplained = path_states.failed_while_connected(group, graph) & ~at_hanging_ports & ~group.untried
        if not unexplained:
            continue
        for wwid in group.luns:
            failing[wwid] |= unexplained
        if unexplained & ~awaiting_failover(group, graph):
            needing_cause.update(group.luns)
    if not needing_cause:
        return {}
    working = _working_by_lun(graph, needing_cause)
    return {wwid: LunReach(failing[wwid], working[wwid]) for wwid in failing if wwid in needing_cause}


def _working_by_lun(graph: Graph, wwids: set[str]) -> dict[str, ConnectionSet]:
    """Return the working paths of these LUNs on all nodes."""
    by_lun = dict.fromkeys(wwids, 0)
    for group in graph.luns:
        working = path_states.working(group, graph)
        for wwid in wwids.intersection(group.luns):
            by_lun[wwid] |= working
    return by_lun


def awaiting_failover(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the failed paths in the ALUA state standby that only wait for a failover of the array.

    They do if the LUNs have no active path, and lost a connection to another controller, which presumably served them.
    A connection that has just returned still counts as lost.
    """
    failed_by_alua_state = dict(group.refused)
    standby = failed_by_alua_state.get("standby", 0) & ~graph.down
    if not standby or path_states.active(group, graph):
        return 0
    to_standby_controllers = union(controller for controller in graph.of_controllers if controller & standby)
    disconnected = group.paths & (graph.down | group.returning)
    lost_at_other_controllers = disconnected & ~to_standby_controllers
    return standby if lost_at_other_controllers else 0


def lun_failures(
    graph: Graph, reaches: Mapping[str, LunReach], served: Mapping[str, ConnectionSet]
) -> Iterator[LunFailure]:
    """Yield one failure for each part at which LUNs fail alone, such as an array port at which two are unmapped.

    Both mappings are by WWID. `served` has the connections over which a LUN worked until they went down.
    """
    luns_by_reach = defaultdict[LunReach, list[str]](list)
    for wwid, reach in reaches.items():
        known_to_work = reach.working | served.get(wwid, 0)
        luns_by_reach[LunReach(reach.failing, known_to_work)].append(wwid)
    yield from _merged_by_part(_locate_failures(graph, luns_by_reach))


def _merged_by_part(failures: Iterable[LunFailure]) -> Iterator[LunFailure]:
    """Yield one failure for each part, with the LUNs and connections of all its `failures`."""
    luns_at = defaultdict[Part | None, list[str]](list)
    failing_at = defaultdict[Part | None, ConnectionSet](int)
    for failure in failures:
        luns_at[failure.part] += failure.luns
        failing_at[failure.part] |= failure.through
    for part, luns in luns_at.items():
        yield LunFailure(part, failing_at[part], tuple(luns))


def _locate_failures(graph: Graph, luns_by_reach: Mapping[LunReach, list[str]]) -> Iterator[LunFailure]:
    """Yield the fewest parts that explain the failure of each list of LUNs."""
    lun_count_by_failing = Counter[ConnectionSet]()
    for reach, luns in luns_by_reach.items():
        if reach.working:
            lun_count_by_failing[reach.failing] += len(luns)
    for reach, luns in luns_by_reach.items():
        if not reach.working:  # the LUNs fail everywhere, so no part is to blame
            yield LunFailure(None, reach.failing, tuple(luns))
            continue
        has_alua_state = bool(alua_states(graph, luns, reach.failing))
        weights = _tiebreak_weights(lun_count_by_failing[reach.failing], has_alua_state=has_alua_state)
        for culprit in smallest(reach.failing, _lun_suspects(graph, reach, weights)):
            yield LunFailure(culprit.part, culprit.covers, tuple(luns))


def _tiebreak_weights(lun_count: int, *, has_alua_state: bool) -> Mapping[str, float]:
    """Return a weight for each kind of part. Of parts that explain the same failed paths, the lightest is blamed."""
    if has_alua_state:
        return _ALUA_WEIGHTS  # prefers the controller
    if lun_count > 1:
        return _SHARED_WEIGHTS  # prefers the array port
    return _LUN_WEIGHTS  # prefers the single connection


def _lun_suspects(graph: Graph, reach: LunReach, weights: Mapping[str, float]) -> Iterator[Suspect]:
    """Yield the parts of the weighted kinds at which a LUN fails and never works."""
    for part in graph.parts.values():
        if part.kind in weights and part.through & reach.failing and not part.through & reach.working:
            yield Suspect(part, part.through & reach.failing, weights[part.kind])


def alua_states(graph: Graph, luns: Iterable[str], failing: ConnectionSet) -> tuple[str, ...]:
    """Return the ALUA states of failed paths of LUNs, none unless each of the `failing` connections has one."""
    wwids = set(luns)
    states = set()
    without_state = failing
    for group in graph.luns:
        failed_by_alua_state = group.refused
        for state, paths in failed_by_alua_state:
            if paths & failing and not wwids.isdisjoint(group.luns):
                states.add(state)
                without_state &= ~paths
    return () if without_state else tuple(sorted(states))
