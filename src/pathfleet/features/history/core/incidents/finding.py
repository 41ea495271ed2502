"""Find the faults of the history that the id of a problem or an alert means."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from typing import Final

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.node_impact import failed_io_id, paths_id
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.doctor.problems.short_ids import stands_for
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.features.history.core.document import Outage
from pathfleet.features.history.core.episodes import STORE
from pathfleet.features.history.core.incidents.document import TOGETHER_SECONDS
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


def can_be_id(text: str) -> bool:
    """Return whether a text has the form of an id, so that the history is worth searching."""
    return text == STORE or text in BY_CODE or bool(_SHORT_ID.fullmatch(text) or _FULL_ID.fullmatch(text))


def with_id(text: str, faults: Sequence[Outage], deliveries: Iterable[Delivery], at: int | None) -> list[Outage]:
    """Return the faults that an id means, the latest first. With a time, return only the nearest."""
    if at is not None:
        faults = [fault for fault in faults if _distance(fault, at) <= LINK_SECONDS]
    found = [fault for fault in faults if stands_for(text, fault.id)]
    if at is not None or not found:  # in the time of a link, the same alert can have had another fault
        found += [fault for fault in faults if _has_alert(fault, text)]
    found = found or _announced_as(text, faults, deliveries)
    if at is None:
        return sorted(found, key=lambda fault: -fault.start)
    return sorted(found, key=lambda fault: (_distance(fault, at), abs(fault.start - at)))[:1]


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
        return is_failed_io(fault)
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
