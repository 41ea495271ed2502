"""The row of an incident, and its details."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from pathfleet.api.client.ask import Asker
from pathfleet.cli.history import faults as history_outages
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.core.text.words import count
from pathfleet.features.history.core import words
from pathfleet.features.history.core.document import Outage, Outages
from pathfleet.features.history.core.incidents.document import Incident

#: The time and the id take half of a narrow screen, so a row continues below them.
INDENT: Final = 4
SHORT_INDENT: Final = 2
_NAMED: Final = 3
#: The agent may have to read its whole history.
_SEARCH_SECONDS: Final = 10.0


def timestamp(seconds: int) -> str:
    """Return a local time to the second, with its zone."""
    return words.moment(seconds, "%F %T %Z")


def row(incident: Incident, past: Outages | None = None) -> Iterator[Line]:
    """Yield an incident with its harm, and with its alerts if `past` is given."""
    faults = _members(incident, past) if past else []
    notes = [*_notes(incident, is_in_list=past is not None), *_action_notes(incident)]
    if past and faults:
        notes.append((history_outages.alerts_text(faults[0], faults, past), "dim"))
    return with_notes(_head(incident, _title(incident, faults)), notes)


def short_row(incident: Incident, past: Outages) -> Iterator[Line]:
    """Yield an incident, one line with its impact, and what an admin last did about it."""
    faults = _members(incident, past)
    title = _title(incident, faults) if any(fault.unresolved for fault in faults) else words.short_title(incident)
    # a filter on a pipe also looks for nodes and LUNs
    impact = words.short_impact(incident) if render.terminal_width() else "; ".join(words.impact(incident, 1))
    style = STYLES["failed"] if incident.severity == "error" else ""
    notes = [(impact, style)] if impact else []
    return with_notes(_head(incident, title), [*notes, *_action_notes(incident)[-1:]], SHORT_INDENT)


def _members(incident: Incident, past: Outages) -> list[Outage]:
    return [past.outages[place] for place in (*incident.faults, *incident.drops)]


def _head(incident: Incident, title: str) -> Line:
    return [(f"{timestamp(incident.start)}  ", ""), (f"{incident.incident_id}  ", "bold"), (title, "")]


def _action_notes(incident: Incident) -> list[tuple[str, str]]:
    return [(f"{words.clock(action.time, incident.start)} {action.text}", "") for action in incident.actions]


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
    last = next((fault for fault in faults if fault.end == incident.end), None)
    return words.title(incident) + (history_outages.ending(last) if last and incident.end else "")


def _notes(incident: Incident, *, is_in_list: bool) -> Iterator[tuple[str, str]]:
    if incident.remaining_title:
        yield f"ongoing: {incident.remaining_title}", ""
    yield from ((f"also: {title}", "") for title in incident.other_titles[:2])
    if more := len(incident.other_titles[2:]):
        yield f"also: {count(more, 'more fault')}", ""
    for harm in incident.harm:
        # in a list, several names for each harm would not leave a night on one screen
        luns = "" if is_in_list and harm.lun_count > 1 else words.luns_text(harm, _NAMED)
        yield words.harm_text(harm, incident, _NAMED) + luns, STYLES["failed"] if harm.severity == "error" else ""
    if incident.is_incomplete:
        yield words.INCOMPLETE, "dim"


def _drops_text(drops: list[Outage]) -> str:
    return f"{count(len(drops), 'single drop')}, the last at {words.clock(drops[-1].start, drops[0].start)}"
