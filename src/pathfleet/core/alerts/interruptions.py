"""Follow the time for which the users of an outage are without I/O.

The row of the outage stores this *interruption*, so that its end can say how long I/O waited, and whether a queue held
it all the time. `text/outcome.py` has those words.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.onsets import CATCH_UP_SECONDS
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Interruption
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.state import CLOSING, State, entered, state_of
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.text.typed_names import in_order

#: With more guests, the outcome names their nodes instead.
GUESTS_NAMED: Final = 3
#: Nodes see the same change within this time.
_APART_SECONDS: Final = 10


def interruption_of(condition: Condition, row: Alert, now: Now) -> Interruption | None:
    """Return the interruption that a row stores when its problem is announced, so that its end can describe it.

    If no user waits for I/O, the row keeps the one that it has, or None.
    """
    impact = condition.impact
    if impact is None or not _interrupts(condition, impact):
        return row.interruption
    start = min(now.time, impact.onset or condition.since or row.since)
    # an outage that shows just after the watch of its nodes began can be older, so its end says "at least"
    is_start_unseen = start - CATCH_UP_SECONDS < _watched_since(impact.nodes_without_io, now)
    current = replace(_at_present(condition, impact, start, now), is_start_unseen=is_start_unseen)
    return _updated(row.interruption or current, current)


def _watched_since(nodes: Iterable[str], now: Now) -> int:
    """Return since when one of some nodes has been watched. That is enough to time their outage."""
    return min((now.watched[node] for node in nodes if node in now.watched), default=0)


def _interrupts(condition: Condition, impact: Impact) -> bool:
    """Return whether users wait for I/O now. The last report of a node shows only the past."""
    return bool(impact.nodes_without_io or impact.silent) and condition.kind != LAST_REPORT_FAILED


def _at_present(condition: Condition, impact: Impact, start: int, now: Now) -> Interruption:
    """Return an interruption as the nodes report it now: whose I/O waits, and whether that is queued or fails."""
    queue = now.queue([condition])
    is_held = queue.queued_indefinitely or queue.queued_until is not None or mode_of(condition.id) is Mode.STALLED
    is_failing = queue.io_fails or bool(impact.without_map)
    return Interruption(
        start=start,
        nodes=tuple(impact.nodes_without_io),
        guests=tuple(impact.guests),
        luns=tuple(impact.luns),
        was_queued=is_held and not is_failing,
        queued_until=queue.queued_until,
        is_background=condition.is_background,
        silent=dict(impact.silent),
        is_queue_unknown=not (is_held or is_failing),
        other_luns=condition.luns,
    )


def _updated(earlier: Interruption, current: Interruption) -> Interruption:
    """Return a stored interruption extended by its `current` state, so that its end has all that was affected.

    If only one of the two knows whether I/O is queued, that one decides. A queue that is seen late has held I/O from
    the start, because only a path that returns turns it on again.
    """
    whole = replace(joined([earlier, current]), is_intermittent=earlier.is_intermittent)
    if earlier.is_queue_unknown:
        return replace(whole, was_queued=current.was_queued, is_queue_unknown=current.is_queue_unknown)
    if current.is_queue_unknown:
        return replace(whole, was_queued=earlier.was_queued)
    return whole


def joined(parts: Collection[Interruption]) -> Interruption:
    """Return one interruption that spans several, with all their nodes, and the first of their guests and LUNs.

    It has an end only if all have one, and counts as queued only if all were.
    """
    first = min(parts, key=lambda part: part.start)
    last = max(parts, key=lambda part: part.end or 0)
    end = last.end if all(part.end is not None for part in parts) else None
    nodes = in_order({node for part in parts for node in part.nodes})
    guests = in_order({guest for part in parts for guest in part.guests})
    luns = sorted({wwid for part in parts for wwid in part.luns})[:LUNS_KEPT]
    other_luns = sorted({wwid for part in parts for wwid in part.other_luns}.difference(luns))
    deadlines = [part.queued_until for part in parts if part.queued_until]
    return Interruption(
        start=first.start,
        nodes=tuple(nodes),
        guests=tuple(guests[: GUESTS_NAMED + 1]),  # the additional one shows that they are too many to name
        luns=tuple(luns),
        end=end,
        was_queued=all(part.was_queued for part in parts),
        queued_until=min(deadlines, default=None),
        is_background=all(part.is_background for part in parts),
        silent=_joined_silent(parts),
        other_luns=tuple(other_luns[: LUNS_KEPT - len(luns)]),
        is_intermittent=_has_pause(parts),
        is_start_unseen=first.is_start_unseen,
        is_end_unseen=last.is_end_unseen,
    )


def _has_pause(parts: Collection[Interruption]) -> bool:
    """Return whether I/O has run between some interruptions, so that their end must say "on and off".

    The unbroken ones must cover the whole time without a gap. An intermittent one covers no time for certain.
    """
    unbroken = sorted((part for part in parts if not part.is_intermittent), key=lambda part: part.start)
    covered_until: float = min(part.start for part in parts)
    for part in unbroken:
        if part.start - covered_until >= _APART_SECONDS:
            return True
        covered_until = max(covered_until, part.end or math.inf)
    if covered_until == math.inf:  # an unbroken part still goes on
        return False
    # an intermittent part may go on after the last unbroken one
    return any((part.end or math.inf) >= covered_until + _APART_SECONDS for part in parts)


def _joined_silent(parts: Iterable[Interruption]) -> dict[str, tuple[str, ...]]:
    """Return the silent nodes of all parts, each with its first few guests."""
    guests: dict[str, set[str]] = {}
    for part in parts:
        for node, names in part.silent.items():
            guests.setdefault(node, set()).update(names)
    return {node: tuple(in_order(names)[:GUESTS_NAMED]) for node, names in guests.items()}


def followed(rows: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the rows with their interruptions brought up to date: ended, resumed, or grown by what nodes report."""
    after = {name: _with_current_interruption(row, now) for name, row in rows.items()}
    ended = [row.interruption for row in after.values() if row.interruption and row.interruption.end]
    for condition in now.conditions:
        row = after.get(condition.id)
        if row and not row.is_announced:  # before its page, it has an interruption only if it continues an earlier one
            after[condition.id] = replace(row, interruption=_continued(condition, row, ended))
        elif row and row.interruption and condition.impact and _interrupts(condition, condition.impact):
            # after the page, paths fail, a countdown begins, and nodes turn out to be affected or silent
            current = _at_present(condition, condition.impact, row.interruption.start, now)
            current = replace(current, is_background=row.interruption.is_background)
            updated = replace(_updated(row.interruption, current), end=row.interruption.end)
            after[condition.id] = replace(row, interruption=updated)
    return after


def _with_current_interruption(row: Alert, now: Now) -> Alert:
    """Return a row whose interruption has ended if the row is no longer an error, and otherwise goes on."""
    if row.interruption is None:
        return row
    if state_of(row) in (State.EASING, *CLOSING):
        return replace(row, interruption=_ended(row.interruption, entered(row), now))
    return replace(row, interruption=_going_on(row.interruption, now))


def _ended(interruption: Interruption, over_since: int, now: Now) -> Interruption:
    """Return an interruption with its end time, and with what its end message may claim about that time and I/O.

    `over_since` is when its row stopped being an error. It counts as queued only if the queue has lasted until then.
    """
    end = interruption.end or over_since
    if interruption.end is None:  # it ends now; a node that was not watched may have recovered earlier
        is_end_unseen = _watched_since(interruption.nodes, now) > max(interruption.start, end - CATCH_UP_SECONDS)
        interruption = replace(interruption, is_end_unseen=is_end_unseen)
    return replace(interruption, end=end, was_queued=_was_queued_at(end, interruption))


def _going_on(interruption: Interruption, now: Now) -> Interruption:
    """Return an interruption that lasts or has resumed, with whether its I/O is still known to be queued."""
    has_resumed_after_pause = interruption.end and now.time - interruption.end >= _APART_SECONDS
    if has_resumed_after_pause:
        # a path that returns ends the countdown of the queue, and the next outage has its own
        interruption = replace(interruption, is_intermittent=True, queued_until=None)
    if now.unknown.intersection(interruption.nodes):  # a node that does not report may fail its I/O
        return replace(interruption, end=None, was_queued=False, is_queue_unknown=False)
    return replace(interruption, end=None, was_queued=_was_queued_at(now.time, interruption))


def _was_queued_at(time: int, interruption: Interruption) -> bool:
    has_run_out = interruption.queued_until is not None and time > interruption.queued_until
    return interruption.was_queued and not has_run_out


def _continued(condition: Condition, row: Alert, ended: Iterable[Interruption]) -> Interruption | None:
    """Return the interruption that an unannounced outage continues, so that its duration counts from the first loss.

    That is an `ended` one of the same nodes and LUNs, as when an array returns without one of its LUNs. None without
    one.
    """
    impact = condition.impact
    if impact is None:
        return None
    if row.interruption:
        return row.interruption
    for earlier in ended:
        is_without_pause = (condition.appeared or row.since) <= (earlier.end or 0) + _APART_SECONDS
        if is_without_pause and impact.nodes.intersection(earlier.nodes) and impact.luns.intersection(earlier.luns):
            nodes = tuple(sorted(impact.nodes))
            # keep its start and what is known of its queue; the page adds the guests and LUNs of the new outage
            return replace(earlier, nodes=nodes, guests=(), luns=(), other_luns=(), end=None, silent={})
    return None
