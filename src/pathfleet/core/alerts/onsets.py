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
    """Finds the start of each outage. With `is_own`, it sees only its node, and looks as soon as that has one."""

    def __init__(self, *, is_own: bool = False) -> None:
        #: By node, since when a change would have been seen at once.
        self.watched: dict[str, int] = {}
        self._is_own = is_own
        self._last_look: int | None = None
        self._agent_starts: dict[str, int] = {}
        #: By node, the LUNs in use that have been without I/O since each time.
        self._lost: dict[str, dict[int, frozenset[str]]] = {}

    def dated(self, conditions: Sequence[Condition], columns: Mapping[str, Column], now: int) -> tuple[Condition, ...]:
        """Return all current conditions, each outage with its `onset`."""
        self._update_watched(conditions, columns, now)
        before = self._lost
        self._lost = {}
        dated = tuple(self._with_onset(condition, before, now) for condition in conditions)
        self._last_look = now
        return dated

    def _update_watched(self, conditions: Sequence[Condition], columns: Mapping[str, Column], now: int) -> None:
        """Update `watched`. A node stays watched while the same agent reports, and this one looks without a pause."""
        postponed = {node for condition in conditions if condition.is_postponed for node in condition.nodes}
        starts = {}
        for node, column in columns.items():
            if not column.doubt and node not in postponed:
                starts[node] = column.published.info.start if column.published.info else 0
        if self._last_look is None:
            lasting = starts if self._is_own else {}
        elif abs(now - self._last_look) > CATCH_UP_SECONDS:
            lasting = {}
        else:
            lasting = {node: self.watched[node] for node, _ in starts.items() & self._agent_starts.items()}
        self.watched = dict.fromkeys(columns, now) | lasting
        self._agent_starts = starts

    def _with_onset(
        self, condition: Condition, before: Mapping[str, Mapping[int, frozenset[str]]], now: int
    ) -> Condition:
        """Return an outage with the earliest time at which one of its LUNs was lost, and note these times."""
        impact = condition.impact
        if impact is None or not impact.nodes_without_io or condition.kind == LAST_REPORT_FAILED:
            return condition
        onsets = set[int]()
        for node in impact.nodes_without_io:
            luns = impact.luns.intersection(impact.lost.get(node, ()))
            if node in impact.without_map:
                luns |= _DISKS
            known = before.get(node, {})
            shares = [(onset, luns & earlier) for onset, earlier in known.items()]  # LUNs lost before keep their time
            shares.append((self._onset_of_new(condition, now), luns.difference(*known.values())))
            lost = self._lost.setdefault(node, {})
            for onset, share in shares:
                if share:
                    lost[onset] = share.union(lost.get(onset, ()))
                    onsets.add(onset)
        return replace(condition, impact=replace(impact, onset=min(onsets, default=now)))

    def _onset_of_new(self, condition: Condition, now: int) -> int:
        """Return when LUNs were lost that had I/O at the last look."""
        if mode_of(condition.id) is Mode.STALLED:  # a stall is older than its report
            return condition.since or now - STALL_SECONDS
        is_new_cause = self._last_look is not None and (condition.since or 0) >= self._last_look
        return (condition.since or now) if is_new_cause else now  # an older cause had left them a path so far
