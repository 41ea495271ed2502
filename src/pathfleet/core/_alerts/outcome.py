"""What an outage has meant for its users: how long their I/O waited, and which of them need a check."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, makes_luns_unusable
from pathfleet.core.alerts.now import Now
from pathfleet.core.alerts.record import Alert, Interruption
from pathfleet.core.alerts.state import State, entered, state_of
from pathfleet.core.doctor._silent_guests import LAST_REPORT_FAILED
from pathfleet.core.doctor.rules.failed_io import to_check
from pathfleet.core.fabric._model.ids import Mode, mode_of
from pathfleet.core.quantities import duration_text
from pathfleet.core.typed import in_order
from pathfleet.core.words import listed

#: With more guests, the outcome names their nodes instead.
_GUESTS_NAMED: Final = 3
#: Up to this time, a duration is in seconds, because timeouts are too.
_EXACT_SECONDS: Final = 300


class Outcome(NamedTuple):
    """The first lines of an end. `headline`: what its subject must add, because the admin is not done."""

    sentences: tuple[str, ...] = ()
    headline: str = ""


def interruption_of(condition: Condition, row: Alert, now: Now) -> Interruption | None:
    """Return the interruption of a row after a message about its problem, None if no user waits."""
    impact = condition.impact
    if impact is None or not impact.nodes or condition.kind == LAST_REPORT_FAILED:
        return row.interruption
    queue = now.queue([condition])
    is_queued = not queue.io_fails and (queue.queued_indefinitely or queue.queued_until is not None)
    current = Interruption(
        start=_start_of_outage(condition, row, now),
        nodes=tuple(impact.nodes),
        guests=tuple(impact.guests),
        was_queued=is_queued or (mode_of(condition.id) is Mode.STALLED and not queue.io_fails),
        is_background=condition.is_background,
    )
    return _joined([current, row.interruption or current])


def _start_of_outage(condition: Condition, row: Alert, now: Now) -> int:
    """Return when the users of a problem lost their last path. With two causes, the later one took it."""
    users = condition.impact.users if condition.impact else frozenset()
    partners = (other for other in now.conditions if other.impact and other.impact.users == users)
    return min(now.time, max((other.since or row.since for other in partners), default=row.since))


def _joined(parts: Collection[Interruption]) -> Interruption:
    """Return several interruptions as one. It has an end only if all have one."""
    ends = [part.end for part in parts if part.end is not None]
    return Interruption(
        start=min(part.start for part in parts),
        nodes=tuple(in_order({node for part in parts for node in part.nodes})),
        guests=tuple(in_order({guest for part in parts for guest in part.guests})[: _GUESTS_NAMED + 1]),
        end=max(ends) if len(ends) == len(parts) else None,
        was_queued=all(part.was_queued for part in parts),
        is_background=all(part.is_background for part in parts),
    )


def followed(row: Alert, now: Now) -> Alert:
    """Return a row with the current state of its interruption, which lasts while the row is an open error."""
    interruption = row.interruption
    if interruption is None:
        return row
    if state_of(row) not in (State.OPEN, State.MUTED):
        return replace(row, interruption=replace(interruption, end=interruption.end or entered(row)))
    was_queued = interruption.was_queued and now.unknown.isdisjoint(interruption.nodes)
    return replace(row, interruption=replace(interruption, end=None, was_queued=was_queued))


def of(rows: Iterable[Alert], now: Now) -> Outcome:
    """Return the outcome of the outage of some rows, which is empty if they had none."""
    parts = [row.interruption for row in rows if row.interruption]
    if not parts:
        return Outcome()
    whole = _joined(parts)
    outages = filter(makes_luns_unusable, now.conditions)
    still_lost = set(whole.nodes).intersection(node for outage in outages for node in _nodes_without_io(outage))
    if still_lost:
        headline = f"There is still an outage on {listed(in_order(still_lost))}"
        return Outcome((f"{headline}. See `pathfleet status`.",), headline)

    users = _users(whole)
    duration = _duration((whole.end or now.time) - whole.start)
    aftermath = now.aftermath(whole)
    without_io = f"I/O {users} was interrupted for up to {duration}."
    if aftermath.failed:
        sentences = without_io, f"Some of it failed. {to_check(aftermath.failed)}"
        return Outcome((*sentences, *_doubt(aftermath.unwatched)), "I/O failed: check the guests and mounts")
    if aftermath.unwatched or not whole.was_queued:
        return Outcome((without_io, *_doubt(aftermath.unwatched or whole.nodes)))
    hosts = "hosts" if len(whole.nodes) > 1 else "host"  # a guest's own timeout can still have run out
    return Outcome((f"I/O {users} waited for up to {duration}. None failed on the {hosts}.",))


def _nodes_without_io(outage: Condition) -> Collection[str]:
    return outage.impact.nodes if outage.impact else outage.nodes


def _users(interruption: Interruption) -> str:
    if 0 < len(interruption.guests) <= _GUESTS_NAMED:
        return f"of {listed(interruption.guests)}"
    return f"on {listed(interruption.nodes)}"


def _duration(seconds: int) -> str:
    if seconds <= _EXACT_SECONDS:
        return f"{max(seconds, 1)} s"
    return f"about {duration_text(seconds)}"


def _doubt(nodes: Collection[str]) -> tuple[str, ...]:
    if not nodes:
        return ()
    return (f"It is unknown whether I/O failed on {listed(nodes)}. Check the guests and mounts there.",)
