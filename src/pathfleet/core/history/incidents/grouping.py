"""Decide which faults of the history are one incident. As in the API, the type of a fault is `Outage`."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from itertools import product
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of
from pathfleet.core.history.faults import Outage, PastHarm

#: Faults that begin or recur within this time can be one incident.
TOGETHER_SECONDS: Final = 120
#: The records of one moment differ by up to this time.
SKEW_SECONDS: Final = 10

#: The id and the start of a fault, which identify it in every answer.
Key = tuple[str, int]


class Group(Struct, frozen=True):
    """The `faults` of one incident, and the single `drops` of its flapping components."""

    faults: tuple[Outage, ...]
    drops: tuple[Outage, ...] = ()

    @property
    def members(self) -> tuple[Outage, ...]:
        """Its faults and drops."""
        return (*self.faults, *self.drops)

    @property
    def start(self) -> int:
        """When its first member began."""
        return min(member.start for member in self.members)

    @property
    def end(self) -> int | None:
        """When its last member ended, None while one lasts."""
        last = max(self.members, key=end_of)
        return last.end


def key_of(fault: Outage) -> Key:
    """Return what identifies a fault."""
    return fault.id, fault.start


def end_of(span: Outage | PastHarm) -> float:
    """Return the end of a fault or its harm, which is infinite while it lasts."""
    return math.inf if span.end is None else span.end


def is_failed_io(fault: Outage) -> bool:
    """Return whether a fault is a failure of I/O."""
    return fault.first_over is not None


def interruptions(fault: Outage) -> list[PastHarm]:
    """Return the harm of a fault that interrupted I/O, or put data at risk."""
    return [harm for harm in fault.harm or () if harm.severity == "error"]


def nodes_of(fault: Outage) -> frozenset[str]:
    """Return the nodes that a fault touched. A failed store names nodes only in its harm."""
    return frozenset(fault.nodes).union(*(harm.nodes for harm in fault.harm or ()))


def grouped(faults: Iterable[Outage]) -> list[Group]:
    """Return the incidents of these faults, the newest first."""
    others, drops = _without_drops(sorted(faults, key=lambda fault: (fault.start, fault.id)))
    groups = []
    for members in _connected(others):
        own_drops = [drop for fault in members for drop in drops.get(key_of(fault), ())]
        groups.append(Group(tuple(members), tuple(own_drops)))
    return sorted(groups, key=lambda group: -group.start)


def _without_drops(faults: Sequence[Outage]) -> tuple[list[Outage], dict[Key, list[Outage]]]:
    """Return the other faults, and by flapping fault its drops. They would join it to every fault of their time."""
    flapping_by_part = defaultdict[str, list[Outage]](list)
    for fault in faults:
        cause = CauseId.parse(fault.id)
        if cause.mode is Mode.UNSTEADY:
            flapping_by_part[cause.subject].append(fault)
    others, drops = [], defaultdict[Key, list[Outage]](list)
    for fault in faults:
        flapping = [other for other in flapping_by_part.get(fault.id, ()) if _gap(fault, other) <= TOGETHER_SECONDS]
        if flapping and fault.severity != "error":
            drops[key_of(flapping[0])].append(fault)
        else:
            others.append(fault)
    return others, drops


def _connected(faults: Sequence[Outage]) -> list[list[Outage]]:
    """Return the sets of faults that belong together, directly or through others. `faults` has the oldest first."""
    nodes = [nodes_of(fault) for fault in faults]
    # all members of a set share one list of their places
    sets = [[place] for place in range(len(faults))]
    recent: list[int] = []
    for place, fault in enumerate(faults):
        recent = [earlier for earlier in recent if end_of(faults[earlier]) >= fault.start - TOGETHER_SECONDS]
        for earlier in recent:
            if sets[earlier] is sets[place] or nodes[earlier].isdisjoint(nodes[place]):
                continue
            if _belong_together(faults[earlier], fault):
                sets[earlier].extend(sets[place])
                for member in sets[place]:
                    sets[member] = sets[earlier]
        recent.append(place)
    distinct = (members for place, members in enumerate(sets) if members[0] == place)
    return [[faults[place] for place in sorted(members)] for members in distinct]


def _belong_together(earlier: Outage, later: Outage) -> bool:
    """Return whether two faults on a node are one incident. At most TOGETHER_SECONDS lie between them."""
    if earlier.id == later.id and not is_failed_io(later):  # failed I/O has one id, whatever its reason
        return True
    if _gap(earlier, later) > SKEW_SECONDS:
        return False
    if _stands_alone(earlier) or _stands_alone(later):
        return False
    if _results_from(earlier, later) or _results_from(later, earlier):
        return True
    # an overlap is not enough, because a port that is down for a week overlaps everything
    return _began_together(earlier, later) or _recovered_together(earlier, later)


def _stands_alone(fault: Outage) -> bool:
    """Return whether a fault is planned, or a warning that could keep an incident open for days without a loss."""
    if fault.severity == "warning":
        return fault.harm == () or mode_of(fault.id) is Mode.UNSTEADY
    return fault.severity == "info"


def _gap(one: Outage, other: Outage) -> float:
    """Return the seconds between two faults, which are negative if they overlap."""
    return max(one.start, other.start) - min(end_of(one), end_of(other))


def _results_from(effect: Outage, cause: Outage) -> bool:
    if effect.part_of == cause.id:
        return True
    if not is_failed_io(effect):
        return False
    # queued I/O can fail long after the last path
    return any(harm.start <= effect.start <= end_of(harm) + SKEW_SECONDS for harm in interruptions(cause))


def _began_together(one: Outage, other: Outage) -> bool:
    """Return whether two faults began, or began to interrupt I/O, at about the same time."""
    return any(abs(first - second) <= TOGETHER_SECONDS for first, second in product(_onsets(one), _onsets(other)))


def _onsets(fault: Outage) -> list[int]:
    return [fault.start, *(harm.start for harm in interruptions(fault))]


def _recovered_together(one: Outage, other: Outage) -> bool:
    """Return whether one repair ended the interruptions of two faults."""
    pairs = product(interruptions(one), interruptions(other))
    return any(first.end and second.end and abs(first.end - second.end) <= SKEW_SECONDS for first, second in pairs)
