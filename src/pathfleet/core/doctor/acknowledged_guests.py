"""An acknowledged outage gets worse if it affects a further guest.

The `evidence` of its mute has the marks of the guests.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import mark
from pathfleet.core.report.users import CRASHED, GUEST, User, number_of
from pathfleet.core.use.reports import last_reported

#: Begins the evidence. An acknowledgment without it covers any guest.
_FORMAT: Final = "guests-1"

#: WWIDs by node.
_Outage = Mapping[str, Collection[str]]


def evidence(outage: _Outage, columns: Mapping[str, Column]) -> tuple[str, ...]:
    """Return the evidence for the guests of an outage, including those that have ended during it."""
    marks = set[str]()
    for node, luns in outage.items():
        report = last_reported(columns.get(node))
        guests = (user for user in (*report.users, *report.ended) if user.kind in (GUEST, CRASHED))
        marks.update(_mark(guest) for guest in guests if not guest.luns.isdisjoint(luns))
    return (_FORMAT, *sorted(marks))


def luns_of_further_guests(mute: Mute, node: str, columns: Mapping[str, Column]) -> frozenset[str]:
    """Return the LUNs that a node's guests use, except for the guests that an acknowledgment covers."""
    if _FORMAT not in mute.evidence:
        return frozenset()
    known = set(mute.evidence)
    guests = (user for user in last_reported(columns.get(node)).users if user.kind == GUEST)
    return frozenset(wwid for guest in guests if _mark(guest) not in known for wwid in guest.luns)


def covers_guests(mute: Mute, outage: _Outage, columns: Mapping[str, Column]) -> bool:
    """Return False if an outage has a guest that it did not have when it was acknowledged."""
    return all(luns_of_further_guests(mute, node, columns).isdisjoint(luns) for node, luns in outage.items())


def _mark(guest: User) -> str:
    """Return what stays the same if a guest restarts or moves. On Proxmox VE, it can also be renamed."""
    return mark(number_of(guest) or guest.name)
