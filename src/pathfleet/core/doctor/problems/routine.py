"""The problems that routine work explains. Their alerts wait.

The removal of unused LUNs explains warnings until their nodes forget these LUNs. A reboot explains this:

| the node is | for                              | and that explains                                              |
|-------------|----------------------------------|----------------------------------------------------------------|
| away        | 15 minutes from a clean shutdown | its silence, its stopped services and its logouts              |
| booting     | 3 minutes from a routine boot    | services and paths that are not up, unless a LUN is waited for |

The agent of the node decides what is clean and routine, in `agent.boot.reboots`.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import PATHS, REBOOT, REDUNDANCY, Examined
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED, Problem
from pathfleet.core.doctor.rules import rule_of
from pathfleet.core.matrix.causes import luns_by_node
from pathfleet.core.report.boot import AWAY_SECONDS, BOOT_SECONDS
from pathfleet.core.report.examination import split
from pathfleet.core.report.users import CRASHED
from pathfleet.core.use import fstab, libvirt
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.states import is_removed, use_of

_GROUPS: Final = frozenset((REBOOT, PATHS, REDUNDANCY))
#: The other codes that absent links, logins and maps have.
_CODES: Final = (
    *("part-down", "lun-not-served", "not-logged-in", "login-without-session", "nvme-controller-gone"),
    *("storage-not-mapped", "luns-unknown", LAST_REPORT_FAILED),
)
_AWAY: Final = f"The node has shut down cleanly. An alert follows if it stays away for {AWAY_SECONDS // 60} minutes."
_BOOTING: Final = f"The node has just booted. Alerts wait until it has been up for {BOOT_SECONDS // 60} minutes."
_FORGETTING: Final = "Nothing uses or needs what was removed, so pathfleet forgets it within about a minute."


def is_explained(problem: Problem, examined: Examined) -> bool:
    """Return whether routine work explains all of a problem."""
    return _is_removal(problem, examined) or is_reboot(problem, examined)


def _is_removal(problem: Problem, examined: Examined) -> bool:
    """Return whether a problem is only about removed LUNs."""
    if problem.severity != "warning" or not problem.nodes or not examined.detaching.issuperset(problem.nodes):
        return False
    if _has_disks(problem, examined):
        return False
    for node in problem.nodes:
        lost = _luns_without_paths(problem, node, examined)
        if not lost or not all(is_removed(wwid, node, examined.evidence_of_use) for wwid in lost):
            return False
    return True


def _luns_without_paths(problem: Problem, node: str, examined: Examined) -> Collection[str]:
    """Return the LUNs from which a problem takes paths on a node."""
    if problem.code == "nvme-controller-gone":
        info = examined.columns[node].published.info
        marks = split(info.nvme.lacking) if info and info.nvme else ()
        luns = examined.luns_of(marks)
        return luns if len(luns) == len(marks) else ()
    if problem.cause or PATHS in rule_of(problem.code).groups:
        return [wwid for cells in problem.cells if node in cells.nodes for wwid in cells.luns]
    return ()


def _has_disks(problem: Problem, examined: Examined) -> bool:
    """Return whether disks without a map use the part of a cause. No routine accounts for these."""
    cause = examined.cause_of(problem)
    return bool(cause and cause.disks)


def is_reboot(problem: Problem, examined: Examined) -> bool:
    """Return whether reboots explain all of a problem."""
    if not examined.rebooting.issuperset(_nodes(problem)) or _has_disks(problem, examined):
        return False
    if problem.code not in _CODES and _GROUPS.isdisjoint(rule_of(problem.code).groups):
        return False
    if problem.severity != "error":
        return True
    if problem.code == LAST_REPORT_FAILED:
        lost = Harmed(problem, examined).cut_off.luns
    else:
        lost = luns_by_node(cells for cells in problem.cells if cells.reason != "fewer-paths")
    return not any(lost.get(node) and _waits_for_any(node, lost[node], examined) for node in problem.nodes)


def as_shown(problem: Problem, examined: Examined) -> Problem:
    """Return a problem with the routine work that explains it. It is only an info if no node misses anything."""
    if _is_removal(problem, examined):
        return _as_info(replace(problem, action="wait a minute"), "Removed", _FORGETTING)
    if any(examined.columns[node].is_away for node in _nodes(problem)):
        return _as_info(replace(problem, action="wait for the node", silent=False), "Shut down", _AWAY)
    # it keeps its severity, because a script must not give guests to this node or go on to the next
    return _labeled(replace(problem, silent=False), "Booting", _BOOTING)


def _as_info(problem: Problem, label: str, explanation: str) -> Problem:
    return replace(_labeled(problem, label, explanation), severity="info", plugin="OK")


def _labeled(problem: Problem, label: str, explanation: str) -> Problem:
    detail = f"{problem.detail.removesuffix('.')}. {explanation}"
    return replace(problem, title=f"{label}: {problem.title}", detail=detail)


def _nodes(problem: Problem) -> tuple[str, ...]:
    return problem.nodes or (problem.subject,)  # a member of etcd has the name of its node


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
