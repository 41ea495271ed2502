"""When outages began, and since when their nodes have been watched.

The start of a cause is not that of its outage: a port can be down for days before a LUN loses its other path.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.fabric import STALL_SECONDS

#: A change that shows within this time after a watch begins can be older. A longer pause ends a watch.
CATCH_UP_SECONDS: Final = 15
#: Stands for the disks without a map among the LUNs of a node.
_DISKS: Final = frozenset([""])


class Onsets:
    """Finds the start of each outage, so that its end can say how long I/O was interrupted.

    With `is_own`, it sees only its node, and looks as soon as that has an outage.
    """

    def __init__(self, *, is_own: bool = False) -> None:
        #: By node, since when a change would have been seen at once.
        self.watched: dict[str, int] = {}
        self._is_own = is_own
        self._last_look: int | None = None
        self._agent_starts: dict[str, int] = {}
        #: By node, the LUNs in use that have been without I/O since each time.
        self._lost_since: dict[str, dict[int, frozenset[str]]] = {}

    def dated(self, conditions: Sequence[Condition], columns: Mapping[str, Column], now: int) -> tuple[Condition, ...]:
        """Return all current conditions, each outage with its `onset`."""
        self._update_watched(conditions, columns, now)
        before = self._lost_since
        self._lost_since = {}
        dated = tuple(self._note_onset(condition, before, now) for condition in conditions)
        self._last_look = now
        return dated

    def _update_watched(self, conditions: Sequence[Condition], columns: Mapping[str, Column], now: int) -> None:
        """Note since when each node has been watched without a break. An outage from before may have begun earlier.

        The watch of a node begins again if it does not report, its agent restarts, or routine work hides its problems.
        """
        postponed = {node for condition in conditions if condition.is_postponed for node in condition.nodes}
        agent_starts = {}
        for node, column in columns.items():
            if not column.doubt and node not in postponed:
                agent_starts[node] = column.published.info.start if column.published.info else 0
        if self._last_look is None:  # only its own agent has watched a node before the first look
            unbroken = agent_starts if self._is_own else {}
        elif abs(now - self._last_look) > CATCH_UP_SECONDS:  # this node has paused
            unbroken = {}
        else:
            with_same_agent = (node for node, _ in agent_starts.items() & self._agent_starts.items())
            unbroken = {node: self.watched[node] for node in with_same_agent}
        self.watched = dict.fromkeys(columns, now) | unbroken
        self._agent_starts = agent_starts

    def _note_onset(
        self, condition: Condition, before: Mapping[str, Mapping[int, frozenset[str]]], now: int
    ) -> Condition:
        """Note since when each LUN of an outage is lost, and return the outage with the earliest time as its `onset`.

        `before` has these times from the last look. A LUN keeps its time, even if the cause of its outage changes.
        """
        impact = condition.impact
        if impact is None or not impact.nodes_without_io or condition.kind == LAST_REPORT_FAILED:
            return condition  # no user is known to wait now
        onsets = set[int]()
        for node in impact.nodes_without_io:
            lost_in_use = impact.luns.intersection(impact.lost.get(node, ()))
            if node in impact.without_map:
                lost_in_use |= _DISKS
            lost_since = self._lost_since.setdefault(node, {})
            for onset, luns in _by_onset(lost_in_use, before.get(node, {}), self._onset_of_new(condition, now)):
                lost_since[onset] = luns.union(lost_since.get(onset, ()))
                onsets.add(onset)
        return replace(condition, impact=replace(impact, onset=min(onsets, default=now)))

    def _onset_of_new(self, condition: Condition, now: int) -> int:
        """Return when LUNs were lost that had I/O at the last look."""
        if mode_of(condition.id) is Mode.STALLED:  # a stall is older than its report
            return condition.since or now - STALL_SECONDS
        is_new_cause = self._last_look is not None and (condition.since or 0) >= self._last_look
        return (condition.since or now) if is_new_cause else now  # an older cause had left them a path so far


def _by_onset(
    lost: frozenset[str], before: Mapping[int, frozenset[str]], onset_of_new: int
) -> list[tuple[int, frozenset[str]]]:
    """Group the lost LUNs of a node by the time of their loss. Those that were lost `before` keep their time."""
    groups = [(onset, lost & luns) for onset, luns in before.items()]
    groups.append((onset_of_new, lost.difference(*before.values())))
    return [(onset, luns) for onset, luns in groups if luns]
