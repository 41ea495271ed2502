"""The last known users of nodes that do not report, where an outage probably includes them."""

from __future__ import annotations

from typing import Final

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.lost_everywhere import OUTAGES, SHARED_KINDS
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules.current.last_report import lost_by_last_report
from pathfleet.core.doctor.rules.failed_io import IO_FAILED
from pathfleet.core.report.cause_users import LISTED
from pathfleet.core.report.users import GUEST, Users
from pathfleet.core.text.words import listed

#: The kind of this harm.
PROBABLY_HIT: Final = "probably-hit"
LAST_REPORT_FAILED: Final = "last-report-failed"
#: The answers that an array gives to every host of a LUN.
_FOR_ALL_HOSTS: Final = ("pool-full", "back-end-fails")


def probably_hit(problem: Problem, examined: Examined) -> dict[str, frozenset[str]]:
    """Return by silent node its LUNs in use that a problem takes from every reporting node, or took before."""
    if problem.code == LAST_REPORT_FAILED:
        return _lost_in_last_report(problem, examined)
    if problem.code == IO_FAILED:
        return _refused(problem, examined) if problem.events else {}
    lost = {wwid for cells in problem.cells if cells.reason in OUTAGES for wwid in cells.luns}
    is_shared = bool(lost) and any(
        cause.id == problem.cause and cause.kind in SHARED_KINDS for cause in examined.causes
    )
    silent = examined.last_users if is_shared else {}
    if not silent:
        return {}
    lost &= examined.lost_everywhere
    by_node = {}
    for node, last in silent.items():
        if luns := frozenset(wwid for user in last.users for wwid in user.luns & lost):
            by_node[node] = luns
    return by_node


def guests_sentence(problem: Problem, examined: Examined) -> str:
    """Return a sentence with the guests on the LUNs that are `probably_hit`, empty without any."""
    if not (luns := probably_hit(problem, examined)):
        return ""
    last = examined.last_users
    names = [
        f"{user.name} on {node}"
        for node in luns
        for user in last[node].users
        if user.kind == GUEST and user.luns & luns[node]
    ]
    return (
        f"Probably also these last known guests of nodes in an unknown state: {listed(names, LISTED)}."
        if names
        else ""
    )


def _refused(problem: Problem, examined: Examined) -> dict[str, frozenset[str]]:
    """Return by silent node its LUNs in use that the array has refused to all hosts since its last report."""
    failed = [failure for incident in examined.incidents_of(problem) for failure in incident.recent]
    refused_at: dict[str, int] = {}
    for event in (event for _, io in failed for event in io.events if event.kind in _FOR_ALL_HOSTS):
        for wwid in event.luns:
            refused_at[wwid] = max(refused_at.get(wwid, 0), event.last or 0)
    by_node = {}
    for node, last in examined.last_users.items():
        info = examined.columns[node].published.info
        unreported = {wwid for wwid, time in refused_at.items() if info is None or time >= info.time}
        unreported.difference_update(*(io.luns for reporter, io in failed if reporter == node))
        if luns := frozenset(wwid for user in last.users for wwid in user.luns & unreported):
            by_node[node] = luns
    return by_node


def _lost_in_last_report(problem: Problem, examined: Examined) -> dict[str, frozenset[str]]:
    by_node = {}
    for node in problem.nodes:
        lost = lost_by_last_report(examined.columns[node])
        users = examined.last_users.get(node, Users()).users
        if luns := frozenset(wwid for user in users for wwid in user.luns & lost):
            by_node[node] = luns
    return by_node
