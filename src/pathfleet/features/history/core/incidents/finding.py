"""Make the id of an incident, and find the faults that it or the id of a problem or an alert means."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.node_impact import failed_io_id, paths_id
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.doctor.problems.short_ids import dated_id, short_id_of, stands_for
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.features.history.core.document import Outage
from pathfleet.features.history.core.episodes import STORE
from pathfleet.features.history.core.incidents.document import SKEW_SECONDS, TOGETHER_SECONDS
from pathfleet.features.history.core.incidents.grouping import (
    end_of,
    interruptions,
    is_failed_io,
    is_stuck,
    may_have_lun,
    nodes_of,
)

#: The time in the link of an alert is at most this far from its fault.
LINK_SECONDS: Final = 900

_SHORT_ID: Final = re.compile(r"[a-z][2-9][a-z][a-z2-9]{0,9}", re.IGNORECASE)
_FULL_ID: Final = re.compile(r"[a-z-]+:\S.*")
_INCIDENT_ID: Final = re.compile(rf"({_SHORT_ID.pattern})-([0-9a-f]{{8}})", re.IGNORECASE)


def short_id(fault: Outage) -> str:
    """Return the short id that a fault had in `status`."""
    return short_id_of(min(fault.problem_ids, default=fault.id))


def incident_id(fault: Outage) -> str:
    """Return an id that leads only to the incident of a fault, even after that has got another main fault."""
    return dated_id(short_id(fault), fault.start)


def time_in(text: str) -> int | None:
    """Return the time in the id of an incident, None for any other text."""
    match = _INCIDENT_ID.fullmatch(text.strip())
    return int(match[2], 16) if match else None


def can_be_id(text: str) -> bool:
    """Return whether a text has the form of an id, so that the history is worth searching."""
    return (
        text == STORE or text in BY_CODE or any(form.fullmatch(text) for form in (_SHORT_ID, _FULL_ID, _INCIDENT_ID))
    )


def with_id(text: str, faults: Sequence[Outage], deliveries: Iterable[Delivery], at: int | None) -> list[Outage]:
    """Return the faults that an id means, the latest first. With a time, return only the nearest."""
    if match := _INCIDENT_ID.fullmatch(text.strip()):
        return _of_incident(match[1], int(match[2], 16), faults)
    if at is not None:
        faults = [fault for fault in faults if _distance(fault, at) <= LINK_SECONDS]
    found = [fault for fault in faults if _has_id(fault, text)]
    if at is not None or not found:  # in the time of a link, the same alert can have had another fault
        found += [fault for fault in faults if _has_alert(fault, text)]
    found = found or _announced_as(text, faults, deliveries)
    if at is None:
        return sorted(found, key=lambda fault: -fault.start)
    return sorted(found, key=lambda fault: (_distance(fault, at), abs(fault.start - at)))[:1]


def _of_incident(name: str, start: int, faults: Sequence[Outage]) -> list[Outage]:
    """Return the one fault in the id of an incident. Another node can have dated it a little differently."""
    found = [fault for fault in faults if _has_id(fault, name) and _distance(fault, start) <= TOGETHER_SECONDS]
    if not found:  # the diagnosis has changed, or this node has made another
        found = [fault for fault in faults if abs(fault.start - start) <= SKEW_SECONDS]
    return sorted(found, key=lambda fault: (_distance(fault, start) > SKEW_SECONDS, abs(fault.start - start)))[:1]


def _has_id(fault: Outage, text: str) -> bool:
    return any(stands_for(text, name) for name in (fault.id, *fault.problem_ids))


def _distance(fault: Outage, time: int) -> float:
    return max(fault.start - time, time - end_of(fault), 0)


def _has_alert(fault: Outage, alert_id: str) -> bool:
    """Return whether a fault is the subject of an alert whose id no problem has."""
    if is_stuck(fault):  # one problem has all such guests
        return stands_for(alert_id, fault.alert)
    code, _, subject = alert_id.partition(":")
    if alert_id == failed_io_id(subject):
        return is_failed_io(fault) and subject in fault.nodes
    if alert_id == paths_id(subject):
        return any(subject in harm.nodes for harm in interruptions(fault))
    if code == IO_FAILED:
        return is_failed_io(fault) and not (subject and fault.problem_ids)
    # a problem of several LUNs has an alert for each, or one for the cluster
    return code == fault.alert and (subject in ("", "cluster") or may_have_lun(fault, subject))


def _announced_as(text: str, faults: Sequence[Outage], deliveries: Iterable[Delivery]) -> list[Outage]:
    """Return the faults behind messages with an id that the history lacks, because the diagnosis changed early."""
    found: list[Outage] = []
    for sent in deliveries:
        if sent.event == "end" or not any(stands_for(text, name) for name in (*sent.problems, *sent.causes)):
            continue
        alike = [fault for fault in faults if fault.severity == sent.severity and sent.may_name(nodes_of(fault))]
        at_its_time = [fault for fault in alike if _distance(fault, sent.due) <= TOGETHER_SECONDS]
        found += sorted(at_its_time, key=lambda fault: abs(fault.start - sent.due))[:1]
    return found
