"""The problems that a routine reboot explains. They are only shown, and their alerts wait.

| the node is | for                              | and that explains                                              |
|-------------|----------------------------------|----------------------------------------------------------------|
| away        | 15 minutes from a clean shutdown | its silence, its stopped services and its logouts              |
| booting     | 3 minutes from a routine boot    | services and paths that are not up, unless a LUN is waited for |

The agent of the node decides what is clean and routine, in `agent.boot.reboots`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import PATHS, REBOOT, REDUNDANCY, Examined
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import rule_of
from pathfleet.core.doctor.rules.current.last_report import LAST_REPORT_FAILED, lost_by_last_report
from pathfleet.core.report.boot import AWAY_SECONDS, BOOT_SECONDS
from pathfleet.core.report.users import CRASHED
from pathfleet.core.use import fstab, libvirt
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.states import use_of

_GROUPS: Final = frozenset((REBOOT, PATHS, REDUNDANCY))
#: The other codes that absent links, logins and maps have.
_CODES: Final = (
    *("part-down", "lun-not-served", "not-logged-in", "login-without-session", "nvme-controller-gone"),
    *("storage-not-mapped", "luns-unknown", LAST_REPORT_FAILED),
)
_AWAY: Final = f"The node has shut down cleanly. An alert follows if it stays away for {AWAY_SECONDS // 60} minutes."
_BOOTING: Final = f"The node has just booted. Alerts wait until it has been up for {BOOT_SECONDS // 60} minutes."


def is_explained(problem: Problem, examined: Examined, luns: Collection[str] = ()) -> bool:
    """Return whether reboots explain all of a problem, or its share in these `luns`."""
    if not examined.rebooting.issuperset(_nodes(problem)):
        return False
    if problem.code not in _CODES and _GROUPS.isdisjoint(rule_of(problem.code).groups):
        return False
    has_lost_disks = any(cause.disks for cause in examined.causes if cause.id == problem.cause)
    lost: dict[str, set[str]] = {}
    for node, wwid in _lost_cells(problem, examined):
        if wwid in luns or not luns:
            lost.setdefault(node, set()).add(wwid)
    return not has_lost_disks and not any(_waits_for_any(node, wwids, examined) for node, wwids in lost.items())


def as_shown(problem: Problem, examined: Examined) -> Problem:
    """Return a problem that reboots explain as information."""
    is_away = any(examined.columns[node].is_away for node in _nodes(problem))
    return replace(
        problem,
        severity="info",
        plugin="OK",
        title=f"{'Shut down' if is_away else 'Booting'}: {problem.title}",
        action="wait for the node" if is_away else problem.action,
        detail=f"{problem.detail.removesuffix('.')}. {_AWAY if is_away else _BOOTING}",
        silent=False,
    )


def _nodes(problem: Problem) -> tuple[str, ...]:
    return problem.nodes or (problem.subject,)  # a member of etcd has the name of its node


def _lost_cells(problem: Problem, examined: Examined) -> Iterator[tuple[str, str]]:
    """Yield the node and the WWID of each LUN that a problem makes unusable."""
    if problem.severity != "error":
        return
    for node in problem.nodes:
        if problem.code == LAST_REPORT_FAILED:
            yield from ((node, wwid) for wwid in lost_by_last_report(examined.columns[node]))
        for cells in problem.cells:
            if node in cells.nodes and cells.reason != "fewer-paths":
                yield from ((node, wwid) for wwid in cells.luns)


def _waits_for_any(node: str, luns: Collection[str], examined: Examined) -> bool:
    if examined.columns[node].is_away:
        return False
    return _may_start_guest(node, luns, examined) or any(_is_waited_for(wwid, node, examined) for wwid in luns)


def _may_start_guest(node: str, luns: Collection[str], examined: Examined) -> bool:
    """Return whether the boot may start a guest on these LUNs. It tries only once, so late storage leaves it down."""
    if libvirt.needs_at_boot(luns, examined.columns[node]):
        return True
    guests, boot = examined.guests, examined.columns[node].published.boot
    # the agent starts at about the same time as pve-guests.service
    seconds_up = examined.now - boot.start if boot else BOOT_SECONDS
    if guests and guests.needs_at_boot(node, luns, examined.columns, seconds_up):
        return True
    if guests and guests.knows_guests(node):
        return False
    ended = last_reported(examined.columns[node]).ended
    return any(user.kind == CRASHED and not user.luns.isdisjoint(luns) for user in ended)


def _is_waited_for(wwid: str, node: str, examined: Examined) -> bool:
    """Return whether I/O or a mount may wait for a LUN, or a user has ended without it."""
    column = examined.columns[node]
    if wwid in column.maps:  # it has come up, and a guest may have started since the last report of users
        return True
    if fstab.has_unseen_device(column):
        return True
    use = use_of(wwid, node, replace(examined.evidence_of_use, columns={node: column}, blocking=None))
    may_be_open = use.state == "in-use" or (use.state == "unknown" and column.misses_users)
    return may_be_open or any(need.kind in ("fstab", "ended-user") for need in use.needs)
