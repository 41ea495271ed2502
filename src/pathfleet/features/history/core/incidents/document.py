"""Incidents as the API returns them."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.doctor.actions import AdminAction
from pathfleet.core.text.words import count

#: Faults that begin or recur within this time can be one incident.
TOGETHER_SECONDS: Final = 120
#: The records of one moment differ by up to this time.
SKEW_SECONDS: Final = 10


class IncidentHarm(Struct, frozen=True, rename="kebab"):
    """One `kind` of impact of an incident. `text` is the kind in words.

    It first occurred at `start`. Each guest, and each other node, has had it for `shortest-seconds` to `seconds`.
    `guests` are the first of those counted, each with its time in `guest-seconds`. So are `lun-names`, which has the
    label of each LUN, or else its WWID. `is-upper-bound`: only its first start and last end were recorded.
    """

    kind: str
    text: str
    severity: Literal["error", "warning", "info"]
    start: int
    seconds: int
    is_ongoing: bool
    nodes: tuple[str, ...]
    guests: tuple[str, ...]
    guest_count: int
    lun_names: tuple[str, ...] = ()
    lun_count: int = 0
    shortest_seconds: int = 0
    guest_seconds: tuple[int, ...] = ()
    is_upper_bound: bool = False


class GuestOutage(Struct, frozen=True, rename="kebab"):
    """A time in which a guest had no I/O, whatever the number of its faults. `kinds` and `texts`: its impact."""

    guest: str
    nodes: tuple[str, ...]
    start: int
    end: int | None
    kinds: tuple[str, ...]
    texts: tuple[str, ...]


class Incident(Struct, frozen=True, rename="kebab"):
    """Faults that belong together, from `start` to `end`, which is null while one lasts. Times are epoch seconds.

    `incident-id` leads only to this incident, on each node. `id`, `short-id` and `title` are those of its main fault,
    which began `at` that time, and ended after `fault-seconds`. `other-titles` are those of the other faults.
    `harm` has the worst kind, that of the main fault, all that interrupted I/O or goes on, and unknown state.
    `guest-outages`: those of the first guests, the oldest first.
    `other-guests` counts the guests with a lesser impact. `is-incomplete`: some impact or guests were not recorded.
    `remaining-title`: that of a fault which lasts although the main one has ended. `skipped`: as for a fault.
    `actions`: who acknowledged, muted or decommissioned one of its faults and why, and who withdrew that.

    `faults`, the main one first, are places in the `outages` of the same answer. So are the single `drops` of a
    flapping component. They lack what a filter leaves out of that list.
    """

    id: str
    short_id: str
    at: int
    title: str
    other_titles: tuple[str, ...]
    start: int
    end: int | None
    severity: Literal["error", "warning", "info"] | None
    harm: tuple[IncidentHarm, ...]
    other_guests: int
    is_incomplete: bool
    remaining_title: str | None
    faults: tuple[int, ...] = ()
    drops: tuple[int, ...] = ()
    actions: tuple[AdminAction, ...] = ()
    skipped: int = 0
    incident_id: str = ""
    fault_seconds: int | None = None
    guest_outages: tuple[GuestOutage, ...] = ()


def by_severity(incidents: Sequence[Incident]) -> str:
    """Return a text such as `1 error, 2 warnings, 1 ongoing`."""
    severities = [incident.severity for incident in incidents]
    words = [count(severities.count(word), word) for word in ("error", "warning") if word in severities]
    others = {
        "planned": severities.count("info"),
        "of unknown impact": severities.count(None),
        "ongoing": sum(incident.end is None for incident in incidents),
    }
    return ", ".join((*words, *(f"{number} {word}" for word, number in others.items() if number)))
