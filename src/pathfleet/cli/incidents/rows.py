"""The row of an incident, and its details."""

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator
from typing import Final

from pathfleet.agent.history.tables import duration
from pathfleet.api.client.ask import Asker
from pathfleet.cli.history import faults as history_outages
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.core.doctor.rules.failed_io import IO_FAILED
from pathfleet.core.history.faults import Outage, Outages
from pathfleet.core.history.incidents.document import Incident, IncidentHarm
from pathfleet.core.history.incidents.grouping import SKEW_SECONDS, TOGETHER_SECONDS
from pathfleet.core.text.words import and_more, count, listed

#: A row continues beside the times.
INDENT: Final = 21
SHORT_INDENT: Final = 2
_NAMED: Final = 3
_INCOMPLETE: Final = "not all of its impact was recorded"
#: A shorter harm is given to the second.
_EXACT_SECONDS: Final = 600
#: The agent may have to read its whole history.
_SEARCH_SECONDS: Final = 10.0


def timestamp(seconds: int) -> str:
    """Return a local time to the second."""
    return time.strftime("%Y-%m-%d %H:%M:%S", time.localtime(seconds))


def row(incident: Incident, past: Outages | None = None) -> Iterator[Line]:
    """Yield an incident with its harm, and with its alerts if `past` is given."""
    faults = _members(incident, past) if past else []
    notes = [*_notes(incident, is_in_list=past is not None), *_action_notes(incident)]
    if past and faults:
        notes.append((history_outages.alerts_text(faults[0], faults, past), "dim"))
    return with_notes(_head(incident, faults), notes)


def short_row(incident: Incident, past: Outages) -> Iterator[Line]:
    """Yield an incident, one line with its impact, and what admins did about it."""
    impact = [_harm_text(worst, incident, 1) + _luns_text(worst, 1) for worst in incident.harm[:1]]
    # a guest in an unknown state needs a check too
    grave = [harm for harm in incident.harm[1:] if harm.severity == "error" or harm.kind == "unknown"]
    impact += (f"also {_lasted(harm)}" for harm in grave)
    if incident.remaining_title:
        impact.append(f"ongoing: {incident.remaining_title}")
    if len(incident.other_titles) == 1:
        impact.append(f"also: {incident.other_titles[0]}")
    elif incident.other_titles:
        impact.append(count(len(incident.other_titles), "more fault"))
    if incident.is_incomplete:
        impact.append(_INCOMPLETE)
    style = STYLES["failed"] if incident.severity == "error" else ""
    notes = [("; ".join(impact), style)] if impact else []
    return with_notes(_head(incident, _members(incident, past)), [*notes, *_action_notes(incident)], SHORT_INDENT)


def _members(incident: Incident, past: Outages) -> list[Outage]:
    return [past.outages[place] for place in (*incident.faults, *incident.drops)]


def _head(incident: Incident, faults: Iterable[Outage]) -> Line:
    return [(f"{timestamp(incident.start)}  ", ""), (f"{incident.short_id}  ", "bold"), (_title(incident, faults), "")]


def _action_notes(incident: Incident) -> Iterator[tuple[str, str]]:
    for action in incident.actions:
        yield f"{history_outages.clock(action.time, incident.start)} {action.text}", ""


def with_notes(head: Line, notes: Iterable[tuple[str, str]], indent: int = INDENT) -> Iterator[Line]:
    """Yield a row with its notes below it. In a pipe they are on its line, so that a filter keeps all of it."""
    if render.terminal_width() is None:
        yield [*head, *((f"; {note}", style) for note, style in notes)]
        return
    yield head
    for note, style in notes:
        yield [(" " * indent + note, style)]


def details(incident: Incident, past: Outages) -> Iterator[Line]:
    """Yield an incident, and then each of its faults with all its harm, its log and its alerts."""
    faults = sorted((past.outages[place] for place in incident.faults), key=lambda fault: fault.start)
    yield from row(incident)
    for fault in faults:
        yield [(f"  {timestamp(fault.start)}  ", "dim"), (history_outages.title(fault), "")]
        notes = history_outages.notes([fault], past, is_whole=True)
        yield from ([(" " * (INDENT + 2) + note, style)] for note, style in notes)
    if drops := [past.outages[place] for place in incident.drops]:
        yield [(f"  {timestamp(drops[0].start)}  ", "dim"), (_drops_text(drops), "")]


def print_lines(lines: Iterable[Line], indent: int = INDENT) -> None:
    """Print rows or details."""
    width = render.terminal_width()
    render.print_lines(part for line in lines for part in render.hanging(line, width, indent + 2))


def find(asker: Asker, text: str) -> Outages | None:
    """Return the incidents that an id means, None unless the agent has one."""
    past = asker.of_agent("history/incidents", Outages, {"id": text}, more_seconds=_SEARCH_SECONDS)
    return past if past and past.incidents else None


def print_details(past: Outages) -> None:
    """Print incidents with their faults, the latest last."""
    print_lines(line for incident in reversed(past.incidents) for line in details(incident, past))
    if any(incident.end is None for incident in past.incidents):
        render.say("The incident is ongoing. `pathfleet status` shows what to do now.")


def _title(incident: Incident, faults: Iterable[Outage]) -> str:
    title, length = incident.title, "for"
    if incident.at - incident.start > TOGETHER_SECONDS:  # the time of the row is that of an earlier fault
        title, length = f"{title} at {history_outages.clock(incident.at, incident.start)}", "in an incident of"
    if incident.end is None:
        return f"{title}, {'ended' if incident.remaining_title else 'ongoing'}"
    text = f"{title}, {length} {duration(incident.end - incident.start - incident.skipped)}"
    last = next((fault for fault in faults if fault.end == incident.end), None)
    return text + history_outages.ending(last) if last else text


def _notes(incident: Incident, *, is_in_list: bool) -> Iterator[tuple[str, str]]:
    if incident.remaining_title:
        yield f"ongoing: {incident.remaining_title}", ""
    yield from ((f"also: {title}", "") for title in incident.other_titles[:2])
    if more := len(incident.other_titles[2:]):
        yield f"also: {count(more, 'more fault')}", ""
    for harm in incident.harm:
        # in a list, several names for each harm would not leave a night on one screen
        luns = "" if is_in_list and harm.lun_count > 1 else _luns_text(harm, _NAMED)
        yield _harm_text(harm, incident, _NAMED) + luns, STYLES["failed"] if harm.severity == "error" else ""
    if incident.is_incomplete:
        yield _INCOMPLETE, "dim"


def _length(seconds: int) -> str:
    return f"{seconds} s" if seconds < _EXACT_SECONDS else duration(seconds)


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


def _harm_text(harm: IncidentHarm, incident: Incident, most: int) -> str:
    """Return a text such as `no path for 61 s on pve2: VM 102 (mail)`, with up to `most` nodes and guests."""
    text = _lasted(harm)
    if harm.start - incident.start > TOGETHER_SECONDS:
        text += f" from {history_outages.clock(harm.start, incident.start)}"
    text += f" on {count(len(harm.nodes), 'node') if len(harm.nodes) > most else listed(harm.nodes)}"
    guests = [*harm.guests[:most]]
    if _is_uneven(harm):
        times = map(_length, harm.guest_seconds)
        guests = [f"{guest} for {length}" for guest, length in zip(guests, times, strict=False)]
    return f"{text}: {', '.join(guests)}{and_more(harm.guest_count - len(guests))}" if guests else text


def _luns_text(harm: IncidentHarm, most: int) -> str:
    """Return the end of the text of a harm, such as `; LUNs vm1 and 2 more`."""
    if not (luns := harm.lun_names[:most]):
        return ""
    return f"; {'LUN' if harm.lun_count == 1 else 'LUNs'} {', '.join(luns)}{and_more(harm.lun_count - len(luns))}"


def _drops_text(drops: list[Outage]) -> str:
    return f"{count(len(drops), 'single drop')}, the last at {history_outages.clock(drops[-1].start, drops[0].start)}"
