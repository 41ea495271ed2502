"""Find what admins did about the faults of an incident."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from pathfleet.core.doctor.actions import AdminAction
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.features.history.core.document import Outage
from pathfleet.features.history.core.incidents.document import SKEW_SECONDS
from pathfleet.features.history.core.incidents.grouping import end_of, is_failed_io, may_have_lun


def actions_about(faults: Iterable[Outage], actions: Sequence[AdminAction]) -> tuple[AdminAction, ...]:
    """Return the actions about some faults, the oldest first."""
    found: set[AdminAction] = set()
    for fault in faults:
        own = [action for action in actions if _has_problem(fault, action)]
        found.update(action for action in own if _is_at_its_time(fault, action))
        if fault.muted:
            mutes = (action for action in own if action.action == "muted")
            active_at_start = [mute for mute in mutes if mute.time < fault.start <= (mute.until or 0)]
            found.update(active_at_start[-1:])
    return tuple(sorted(found, key=lambda action: action.time))


def is_declared_over(node: str, series: FailedIo, action: AdminAction) -> bool:
    """Return whether an action has acknowledged failed I/O after its last error. A withdrawal adds no error."""
    if action.action != "acknowledged" or action.since is None:
        return False
    has_node = not action.nodes or node in action.nodes
    has_lun = not action.luns or not series.luns.isdisjoint(action.luns)
    return has_node and has_lun and action.since <= series.latest <= action.time


def _has_problem(fault: Outage, action: AdminAction) -> bool:
    code, _, subject = fault.id.partition(":")
    if action.action in ("muted", "unmuted"):
        if fault.id == action.subject:  # the subject is a cause
            return True
        if code != action.problem:
            return False
        if action.subject is None or action.subject == subject or fault.nodes == (action.subject,):
            return True
        is_of_several_luns = not subject or subject.startswith("muted:")
        return is_of_several_luns and (action.subject in fault.nodes or may_have_lun(fault, action.subject))
    # an acknowledgment changes the id of a problem about LUNs, and that of failed I/O changes with its incidents
    has_id = fault.id.partition(":muted:")[0] == action.problem.partition(":muted:")[0]
    if not has_id and not code == action.problem.partition(":")[0] == IO_FAILED:
        return False
    has_node = not (action.nodes and fault.nodes) or not set(action.nodes).isdisjoint(fault.nodes)
    return has_node and (not action.luns or any(may_have_lun(fault, wwid) for wwid in action.luns))


def _is_at_its_time(fault: Outage, action: AdminAction) -> bool:
    """Return whether a fault was a problem at the time of an action. Failed I/O stays one after its end."""
    first = action.since if is_failed_io(fault) and action.since else action.time
    return fault.start - SKEW_SECONDS <= action.time and first <= end_of(fault) + SKEW_SECONDS
