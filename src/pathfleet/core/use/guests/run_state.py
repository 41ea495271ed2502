"""Whether a guest runs, as its node has observed it. No other module decides that, and none infers it from paths."""

from __future__ import annotations

from typing import Literal

from pathfleet.core.matrix.column import Column
from pathfleet.core.report.users import DEAD_DISK, GUEST, Stuck
from pathfleet.core.use import reports

#: A guest still `runs` in a short pause, and is `unknown` in a long one. One that is `absent` uses no LUN on the node.
RunState = Literal["runs", "paused", "dead-disk", "absent", "unknown"]


def stuck_guests(column: Column | None) -> tuple[Stuck, ...]:
    """Return the guests that were stuck when a node last reported. Only a new report or a shutdown ends that."""
    states = reports.last_reported(column).states
    if states is None or reports.has_shut_down(column):
        return ()
    return states.stuck


def run_state(guest: str, column: Column | None) -> RunState:
    """Return the state of a guest on the node of a column."""
    for stuck in stuck_guests(column):
        if stuck.guest == guest:
            return "dead-disk" if stuck.reason == DEAD_DISK else "paused"
    if reports.has_shut_down(column):
        return "absent"
    if column is None or not reports.is_current(column):
        return "unknown"
    report = column.published.users
    if report is None or not any(user.kind == GUEST and user.name == guest for user in report.users):
        return "absent" if reports.is_complete(column) else "unknown"
    if report.states is None or guest in report.states.unknown:
        return "unknown"
    return "runs"
