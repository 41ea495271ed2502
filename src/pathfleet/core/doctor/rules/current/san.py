"""Rules about failures in the SAN whose cause is known. Each cause is one finding."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import product
from typing import Unpack

from pathfleet.core.doctor.acknowledged_guests import covers_guests
from pathfleet.core.doctor.findings import (
    ON_DEMAND,
    RESCAN,
    WITHOUT_USER,
    Examined,
    Match,
    Rule,
    RuleOptions,
    Severity,
    Wording,
)
from pathfleet.core.doctor.leaving_steps import RETIRE, if_gone, may_be_deleted
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.examined import subject_of
from pathfleet.core.doctor.rules.disks import if_outside
from pathfleet.core.doctor.rules.logins import if_without_iscsid
from pathfleet.core.doctor.rules.nvme import if_active_standby
from pathfleet.core.fabric.causes.actions import is_planned_work
from pathfleet.core.fabric.maintenance.window_status import STOP_ACTION, STOP_REMEDY
from pathfleet.core.matrix.causes import CauseEntry, without_io
from pathfleet.core.text.remedy import Steps, verbatim
from pathfleet.core.text.words import shortened


def _cause_rule(
    code: str, severity: Severity, meaning: str, remedy: str, *, may_retire: bool = False, **more: Unpack[RuleOptions]
) -> Rule:
    """Return the rule that makes a finding of each cause with this code."""

    def find(examined: Examined) -> Iterator[Match]:
        for cause in examined.causes_of(code):
            match = Match(
                "cause",
                subject_of(cause),
                _evidence(cause),
                cause.nodes,
                mute=_mute_for(cause, code, examined),
                severity=cause.severity,
                is_advice=bool(cause.losses) and cause.severity == "info",  # only a flapping component has `losses`
                cause=cause,
                wording=Wording(steps=_remedy(cause, examined, may_retire=may_retire)),
            )
            if severity == "error" and cause.severity == "warning":  # nothing uses its LUNs
                match = match.with_wording(meaning=WITHOUT_USER)
            if is_planned_work(cause) and cause.maintenance in dict(examined.planned.unsafe):
                match = match.with_wording(action=STOP_ACTION, steps=(verbatim(STOP_REMEDY),))
            yield match

    return Rule(code, severity, meaning, f"{remedy} {RETIRE}" if may_retire else remedy, find, **more)


def _evidence(cause: CauseEntry) -> str:
    evidence = f"{shortened(cause.title, 300)}. {cause.effect}"
    return evidence if cause.settled else f"{evidence} Not settled yet."


def _mute_for(cause: CauseEntry, code: str, examined: Examined) -> Mute | None:
    """Return the first mute that names a cause, and that covers all the harm which the cause does now."""
    subject = subject_of(cause)
    for mute in examined.mutes:
        if (
            mute.covers_cause(code, subject, cause.luns, cause.nodes)
            and mute.covers_outage(without_io(cause.cells))
            and mute.accepts(cause.severity, cause.nodes, cause.luns)
            and covers_guests(mute, without_io(cause.cells), examined.columns)
        ):
            return mute
    return None


def _remedy(cause: CauseEntry, examined: Examined, *, may_retire: bool) -> Steps:
    """Return the repair of a cause. If its LUNs may be gone for good, the steps to retire them follow."""
    repair = verbatim(cause.remedy)
    if cause.reason:  # a logged event explains the cause, so the LUNs still exist
        return (repair,)
    if may_retire or may_be_deleted(cause, examined):
        return (repair, *if_gone(_cells_without_path(cause), examined), *if_active_standby(cause, examined))
    return (repair,)


def _cells_without_path(cause: CauseEntry) -> Iterator[tuple[str, str]]:
    """Yield the WWID and the node of each LUN that a cause leaves without a path."""
    for affected in cause.cells:
        if affected.effect == "no-path":
            yield from product(affected.luns, affected.nodes)


io_stalled = _cause_rule(
    "io-stalled",
    "error",
    "Requests to this LUN or through this component do not complete. Guests hang, even if all paths count as usable.",
    "Check the array and the switch. If a port does not answer and other paths work, disable it at the switch.",
    delay=60,
    error_if="outage",
    adjust=if_without_iscsid,
)

part_down = _cause_rule(
    "part-down",
    "warning",
    "A SAN component is down or cannot be reached. Every path through it fails.",
    "Repair the component that the problem names. `pathfleet impact` shows what depends on it.",
    error_if="outage",
    groups=(ON_DEMAND,),
    adjust=if_without_iscsid,
)

lun_not_served = _cause_rule(
    "lun-not-served",
    "warning",
    "Paths to the LUN fail, although their connections work. The LUN, its mapping or a disk on the node is the cause.",
    "On the array, check whether the LUN is online and mapped to the nodes, and whether its pool has space.",
    may_retire=True,
    error_if="outage",
    groups=(ON_DEMAND, RESCAN),
    adjust=if_outside,
    may_leave=True,
)

not_logged_in = _cause_rule(
    "not-logged-in",
    "warning",
    "The node lacks paths that it had before its restart, because nothing there logs in to their targets at boot.",
    "On the node, change the record, file or unit that the problem names, and log in.",
    error_if="outage",
    groups=(ON_DEMAND,),
    may_leave=True,
)

part_unsteady = _cause_rule(
    "part-unsteady",
    "warning",
    "Connections through this SAN component are flapping: they fail again and again. I/O is delayed each time.",
    "Check the cable, the SFP and the CRC error counters of the port.",
    delay=600,
)

part_slow = _cause_rule(
    "part-slow",
    "warning",
    "I/O through this SAN component is much slower than on other paths, "
    "or its CRC or other error counters keep growing.",
    "Check the cable, the SFP and the switch port. `pathfleet top` shows latency and errors.",
    delay=300,
)
