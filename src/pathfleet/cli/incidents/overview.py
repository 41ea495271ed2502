"""The incidents of a range between its windows and reboots, the latest last."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from pathfleet.cli.history import faults
from pathfleet.cli.incidents import rows
from pathfleet.cli.incidents.rows import timestamp
from pathfleet.cli.terminal.render import Line
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.features.history.core.document import Entry, Outages
from pathfleet.features.history.core.incidents.document import Incident, by_severity
from pathfleet.features.history.core.words import duration

#: A time, and the lines that begin with it.
Row = tuple[int, Sequence[Line]]


def short_lines(past: Outages, events: Iterable[Row], *, is_narrow: bool) -> Iterator[Line]:
    """Yield two lines for each incident, and then the totals. Only a filter shows the warnings that are no news."""
    incidents = outside_windows(past)
    old = [] if is_narrow else [incident for incident in incidents if _is_old_warning(incident, past)]
    shown = [incident for incident in incidents if incident not in old]
    yield from in_order_of_time(
        past, [(incident.start, [*rows.short_row(incident, past)]) for incident in shown], events
    )
    if old:
        ids = listed(incident.incident_id for incident in old)
        yield [(f"{count(len(old), 'older warning')} lasted all this time: {ids}", "dim")]
    yield [(_totals(shown, past), "bold")]


def outside_windows(past: Outages) -> list[Incident]:
    """Return the incidents, the oldest first, without planned ones for which a maintenance window stands."""
    windows = [event for event in past.events if event.kind == "maintenance"]
    incidents = []
    for incident in reversed(past.incidents):
        is_planned = incident.severity == "info" and any(_is_during(incident, window) for window in windows)
        if not is_planned:
            incidents.append(incident)
    return incidents


def in_order_of_time(past: Outages, incidents: Iterable[Row], events: Iterable[Row]) -> Iterator[Line]:
    """Yield rows together with the other alerts and what was not recorded."""
    others: list[Row] = [
        (moment, [[(f"{timestamp(moment)}  {text}", "")]]) for moment, text in faults.others(past, with_gaps=True)
    ]
    for _, lines in sorted((*incidents, *events, *others), key=lambda row: row[0]):
        yield from lines


def _is_during(incident: Incident, window: Entry) -> bool:
    has_ended_before = window.seconds is not None and window.time + window.seconds < incident.start
    return not has_ended_before and (incident.end is None or incident.end >= window.time)


def _is_old_warning(incident: Incident, past: Outages) -> bool:
    """Return whether a warning lasted through a whole range, in which none of its faults began or ended."""
    members = (past.outages[place] for place in (*incident.faults, *incident.drops))
    has_news = any(fault.start >= past.since or (fault.end and fault.end <= past.until) for fault in members)
    return incident.severity == "warning" and not has_news


def _totals(incidents: Sequence[Incident], past: Outages) -> str:
    """Return a text such as `3 incidents since 2027-01-04 15:00:00 UTC: 1 error, 2 warnings; outages hit …`."""
    since = f"since {timestamp(past.since)}"
    if not incidents:
        totals = [f"no incident was recorded {since}"]
    else:
        totals = [f"{count(len(incidents), 'incident')} {since}: {by_severity(incidents)}"]
    harms = (harm for incident in incidents if incident.severity == "error" for harm in incident.harm)
    if guests := in_order({guest for harm in harms if harm.severity == "error" for guest in harm.guests}):
        totals.append(f"outages hit {listed(guests)}")
    if past.gaps:
        totals.append(f"{duration(sum(end - start for start, end in past.gaps))} not recorded")
    return "; ".join(totals)
