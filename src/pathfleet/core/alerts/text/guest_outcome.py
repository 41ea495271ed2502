"""What has become of the guests of an alert.

An end is sent a minute after the repair. By then, Proxmox VE has published each pause that the outage has caused.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert, Guest
from pathfleet.core.alerts.situation import Now
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.doctor.rules.guests import CODE_OF_STATE, commands_for
from pathfleet.core.report.cause_users import LISTED
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.guests.run_state import RunState

_ByState = Mapping[RunState, Collection[Guest]]
_NAMED: Final = 6
#: The label of each state, the worst first.
_LABELS: Final[Mapping[RunState, str]] = {
    "paused": "Still paused",
    "dead-disk": "Restart needed for a dead disk",
    "unknown": "Not known to run",
    "absent": "Stopped",
    "runs": "Running",
}


def remembered(row: Alert, condition: Condition) -> tuple[Guest, ...]:
    """Return the guests of a row with the further ones of its problem. Only the end shows which have stopped."""
    return tuple(dict.fromkeys((*row.guests, *condition.victims)))[:LISTED]


def by_state(rows: Iterable[Alert], now: Now) -> _ByState:
    """Return the guests of some ending rows by their current state, the worst first, for the message of their end.

    It leaves out those that only wait for another outage to end.
    """
    guests = {guest for row in rows for guest in row.guests}
    if not guests:
        return {}
    waiting = {guest for condition in now.conditions if condition.kind != IO_FAILED for guest in condition.victims}
    grouped = defaultdict[RunState, list[Guest]](list)
    for guest, state in sorted(now.run_states(guests).items()):
        is_stuck = state in CODE_OF_STATE  # it is paused, or holds a dead disk
        if is_stuck or guest not in waiting:
            grouped[state].append(guest)
    return {state: grouped[state] for state in _LABELS if state in grouped}


def sentences(guests_by_state: _ByState, rows: Iterable[Alert]) -> Iterator[str]:
    """Yield a line for each state, with the commands that its guests need."""
    for state, guests in guests_by_state.items():
        line = f"{_LABELS[state]}: {listed(in_order(name for _, name in guests), _NAMED)}."
        yield f"{line} {commands_for(guests, CODE_OF_STATE[state])}" if state in CODE_OF_STATE else line
    if any(len(row.guests) >= LISTED for row in rows):
        yield "There were more guests. `pathfleet status` shows all that are paused or hold a dead disk."


def lead(guests_by_state: _ByState) -> str:
    """Return the beginning of a subject if guests still do no I/O, else an empty text."""
    names = [name for state in CODE_OF_STATE for _, name in guests_by_state.get(state, ())]
    if not names:
        return ""
    return f"{names[0]} is still down. " if len(names) == 1 else f"{count(len(names), 'guest')} are still down. "
