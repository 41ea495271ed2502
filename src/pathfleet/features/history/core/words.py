"""The words for times and incidents that `history` and `report` share."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Final

from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.text.words import and_more, count, listed
from pathfleet.core.text.zones import READER_ZONE
from pathfleet.features.history.core.document import STUCK
from pathfleet.features.history.core.incidents.document import SKEW_SECONDS, TOGETHER_SECONDS, Incident, IncidentHarm

INCOMPLETE: Final = "not all of its impact was recorded"
#: A shorter harm is given to the second.
EXACT_SECONDS: Final = 600


def duration(seconds: int) -> str:
    """Return a duration in its largest unit of which it has two or more."""
    for length, unit in ((86400, "d"), (3600, "h"), (60, "min")):
        if seconds >= 2 * length:
            return f"{seconds // length} {unit}"
    return f"{max(seconds, 0)} s"


def moment(seconds: int, form: str = "%Y-%m-%d %H:%M %Z") -> str:
    """Return a time in the zone of the reader, which it names."""
    return datetime.fromtimestamp(seconds, UTC).astimezone(READER_ZONE.get()).strftime(form)


def clock(seconds: int, start: int) -> str:
    """Return a time of day, with its date unless that is the day of `start`."""
    return moment(seconds, "%T" if moment(seconds, "%F") == moment(start, "%F") else "%F %T")


def title(incident: Incident) -> str:
    """Return the main fault of an incident with its own times, and the duration of the whole if that is longer."""
    text = _dated_title(incident)
    if incident.end is None:
        return f"{text}, {'ended' if incident.remaining_title else 'ongoing'}"
    whole = incident.end - incident.start - incident.skipped
    if incident.fault_seconds is not None and whole - incident.fault_seconds > SKEW_SECONDS:
        return f"{text}, for {duration(incident.fault_seconds)} in an incident of {duration(whole)}"
    return f"{text}, for {duration(whole)}"


def _dated_title(incident: Incident) -> str:
    """Return the title of the main fault, with its time if that of the row belongs to an earlier fault."""
    if incident.at - incident.start > SKEW_SECONDS:
        return f"{incident.title} at {clock(incident.at, incident.start)}"
    return incident.title


def short_title(incident: Incident) -> str:
    """Return the main fault of an incident. If it is over, the duration is left to its harm."""
    return _dated_title(incident) if incident.harm and incident.end is not None else title(incident)


def impact(incident: Incident, most: int) -> list[str]:
    """Return what an incident did, with up to `most` names for its worst harm, and its other faults."""
    notes = [harm_text(worst, incident, most) + luns_text(worst, most) for worst in incident.harm[:1]]
    notes += _grave(incident)
    if len(incident.other_titles) == 1:
        notes.append(f"also: {incident.other_titles[0]}")
    elif incident.other_titles:
        notes.append(count(len(incident.other_titles), "more fault"))
    return notes


def short_impact(incident: Incident) -> str:
    """Return what an incident did, usually in one line. Nodes and LUNs are named only if it hit no guest."""
    notes = []
    for worst in incident.harm[:1]:
        if worst.guests:
            notes.append(_with_first_guest(worst))
        else:
            notes.append(harm_text(worst, incident, 1) + luns_text(worst, 1))
    return "; ".join((*notes, *_grave(incident)))


def _grave(incident: Incident) -> list[str]:
    """Return what no summary leaves out beside the worst harm."""
    # a guest in an unknown state needs a check too
    grave = [harm for harm in incident.harm[1:] if harm.severity == "error" or harm.kind == "unknown"]
    notes = []
    for harm in grave:
        has_own_guests = harm.kind in STUCK and harm.guests
        notes.append(f"also {_with_first_guest(harm) if has_own_guests else _lasted(harm)}")
    if incident.remaining_title:
        notes.append(f"ongoing: {incident.remaining_title}")
    if incident.is_incomplete:
        notes.append(INCOMPLETE)
    return notes


def _with_first_guest(harm: IncidentHarm) -> str:
    return f"{_lasted(harm)}: {harm.guests[0]}{and_more(harm.guest_count - 1)}"


def _length(seconds: int) -> str:
    return f"{seconds} s" if seconds < EXACT_SECONDS else duration(seconds)


def _is_uneven(harm: IncidentHarm) -> bool:
    """Return whether a harm lasted clearly longer for some guests or nodes than for others."""
    return harm.kind != IO_FAILED and not harm.is_upper_bound and harm.seconds - harm.shortest_seconds > SKEW_SECONDS


def _lasted(harm: IncidentHarm) -> str:
    """Return a kind of harm with its duration."""
    if harm.kind == IO_FAILED:
        return harm.text
    length = _length(harm.seconds)
    if harm.is_upper_bound:
        length = f"up to {length}"
    elif _is_uneven(harm):
        length = f"{_length(harm.shortest_seconds)} to {length}"
    return f"{harm.text} for {length}{' so far' if harm.is_ongoing else ''}"


def harm_text(harm: IncidentHarm, incident: Incident, most: int) -> str:
    """Return a text such as `no path for 61 s on pve2: VM 102 (mail)`, with up to `most` nodes and guests."""
    text = _lasted(harm)
    place = f"on {count(len(harm.nodes), 'node') if len(harm.nodes) > most else listed(harm.nodes)}"
    if harm.start - incident.start <= TOGETHER_SECONDS:
        text += f" {place}"
    elif harm.kind == IO_FAILED:  # a long incident can have several failures, each with other guests
        text += f" {place} (first at {clock(harm.start, incident.start)})"
    else:
        text += f" from {clock(harm.start, incident.start)} {place}"
    guests = [*harm.guests[:most]]
    if _is_uneven(harm):
        times = map(_length, harm.guest_seconds)
        guests = [f"{guest} for {length}" for guest, length in zip(guests, times, strict=False)]
    return f"{text}: {', '.join(guests)}{and_more(harm.guest_count - len(guests))}" if guests else text


def luns_text(harm: IncidentHarm, most: int) -> str:
    """Return the end of the text of a harm, such as `; LUNs vm1 and 2 more`."""
    if not (luns := harm.lun_names[:most]):
        return ""
    return f"; {'LUN' if harm.lun_count == 1 else 'LUNs'} {', '.join(luns)}{and_more(harm.lun_count - len(luns))}"
