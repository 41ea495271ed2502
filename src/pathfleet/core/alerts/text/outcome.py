"""What an outage has meant for its users: how long their I/O waited, and which of them need a check."""

from __future__ import annotations

import math
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.alerts.aftermath import luns_of
from pathfleet.core.alerts.conditions import Condition, makes_luns_unusable
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.onsets import CATCH_UP_SECONDS
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Interruption
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.state import CLOSING, State, entered, state_of
from pathfleet.core.alerts.text import guest_outcome
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED
from pathfleet.core.doctor.rules.failed_io import to_check
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

#: With more guests, the outcome names their nodes instead.
_GUESTS_NAMED: Final = 3
#: Up to this time, a duration is in seconds, because timeouts are too.
_EXACT_SECONDS: Final = 300
#: Nodes see the same change within this time.
_APART_SECONDS: Final = 10


class Outcome(NamedTuple):
    """The first lines of an end. `headline`: what its subject must add, because the admin is not done.

    `lead`: how its subject must begin, because guests still do no I/O.
    """

    sentences: tuple[str, ...] = ()
    headline: str = ""
    lead: str = ""


def interruption_of(condition: Condition, row: Alert, now: Now) -> Interruption | None:
    """Return the interruption of a row after a message about its problem, None if no user waits."""
    impact = condition.impact
    if impact is None or not _interrupts(condition, impact):
        return row.interruption
    start = min(now.time, impact.onset or condition.since or row.since)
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
    """Return an interruption with only what the nodes report now."""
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
        awaits_queue=not (is_held or is_failing),
        other_luns=condition.luns,
    )


def _updated(earlier: Interruption, current: Interruption) -> Interruption:
    """Return an interruption joined with its current state. Only a state that shows the queue decides about it.

    A queue that is seen late has held I/O from the start, because only a path that returns turns it on again.
    """
    whole = replace(_joined([earlier, current]), is_intermittent=earlier.is_intermittent)
    if earlier.awaits_queue:
        return replace(whole, was_queued=current.was_queued, awaits_queue=current.awaits_queue)
    if current.awaits_queue:
        return replace(whole, was_queued=earlier.was_queued)
    return whole


def _joined(parts: Collection[Interruption]) -> Interruption:
    """Return several interruptions as one, with its lists cut. It has an end only if all have one."""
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
        guests=tuple(guests[: _GUESTS_NAMED + 1]),  # the additional one shows that they are too many to name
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
    """Return whether I/O has run in between, because the unbroken parts do not cover the time of all parts."""
    unbroken = sorted((part for part in parts if not part.is_intermittent), key=lambda part: part.start)
    covered_until: float = min(part.start for part in parts)
    for part in unbroken:
        if part.start - covered_until >= _APART_SECONDS:
            return True
        covered_until = max(covered_until, part.end or math.inf)
    return any((part.end or math.inf) >= covered_until + _APART_SECONDS for part in parts if covered_until < math.inf)


def _joined_silent(parts: Iterable[Interruption]) -> dict[str, tuple[str, ...]]:
    """Return the silent nodes of all parts, each with its first few guests."""
    guests: dict[str, set[str]] = {}
    for part in parts:
        for node, names in part.silent.items():
            guests.setdefault(node, set()).update(names)
    return {node: tuple(in_order(names)[:_GUESTS_NAMED]) for node, names in guests.items()}


def followed(rows: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the rows with the current state of their interruptions."""
    after = {name: _with_current_interruption(row, now) for name, row in rows.items()}
    ended = [row.interruption for row in after.values() if row.interruption and row.interruption.end]
    for condition in now.conditions:
        row = after.get(condition.id)
        if row and not row.message:  # before its page, it has an interruption only if it continues an earlier one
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
    interruption = row.interruption
    if interruption is None:
        return row
    if state_of(row) in (State.EASING, *CLOSING):
        end = interruption.end or entered(row)
        if interruption.end is None:  # it ends now; a node that was not watched may have recovered earlier
            is_end_unseen = _watched_since(interruption.nodes, now) > max(interruption.start, end - CATCH_UP_SECONDS)
            interruption = replace(interruption, is_end_unseen=is_end_unseen)
        return replace(row, interruption=replace(interruption, end=end, was_queued=_was_queued_at(end, interruption)))
    if interruption.end and now.time - interruption.end >= _APART_SECONDS:
        # a path that returns ends the countdown of the queue, and the next outage has its own
        interruption = replace(interruption, is_intermittent=True, queued_until=None)
    is_in_sight = now.unknown.isdisjoint(interruption.nodes)  # a node that does not report may fail its I/O
    was_queued = is_in_sight and _was_queued_at(now.time, interruption)
    awaits_queue = is_in_sight and interruption.awaits_queue
    return replace(row, interruption=replace(interruption, end=None, was_queued=was_queued, awaits_queue=awaits_queue))


def _was_queued_at(time: int, interruption: Interruption) -> bool:
    has_run_out = interruption.queued_until is not None and time > interruption.queued_until
    return interruption.was_queued and not has_run_out


def _continued(condition: Condition, row: Alert, ended: Iterable[Interruption]) -> Interruption | None:
    """Return the interruption that a new outage continues, as when an array returns without one of its LUNs."""
    impact = condition.impact
    if impact is None:
        return None
    if row.interruption:
        return row.interruption
    for earlier in ended:
        is_without_pause = (condition.appeared or row.since) <= (earlier.end or 0) + _APART_SECONDS
        if is_without_pause and impact.nodes.intersection(earlier.nodes) and impact.luns.intersection(earlier.luns):
            nodes = tuple(sorted(impact.nodes))
            return replace(earlier, nodes=nodes, guests=(), luns=(), other_luns=(), end=None, silent={})
    return None


def of(rows: Collection[Alert], now: Now) -> Outcome:
    """Return the outcome of the outage of some rows, which is empty if they had none."""
    io = _io_outcome(rows, now)
    by_state = guest_outcome.by_state(rows, now)
    sentences = (*io.sentences, *guest_outcome.sentences(by_state, rows))
    return Outcome(sentences, io.headline, guest_outcome.lead(by_state))


def _io_outcome(rows: Iterable[Alert], now: Now) -> Outcome:
    """Return what the interruptions of some rows have meant for I/O, and where an outage still goes on."""
    interrupted = [row for row in rows if row.interruption]
    if not interrupted:
        return Outcome()
    whole = _joined([row.interruption for row in interrupted if row.interruption])
    is_timed = not any(row.is_mistimed for row in interrupted)
    with_any_outage = set[str]()
    with_same_outage = set[str]()
    for outage in filter(makes_luns_unusable, now.conditions):
        nodes = {*whole.nodes, *whole.silent}.intersection(_nodes_without_io(outage))
        with_any_outage.update(nodes)
        with_same_outage.update(node for node in nodes if _may_share_luns(outage, whole, node))
    if with_same_outage:  # only the other nodes have an outcome yet
        headline = f"There is still an outage on {listed(in_order(with_any_outage))}"
        recovered = tuple(node for node in whole.nodes if node not in with_same_outage)
        silent = {node: guests for node, guests in whole.silent.items() if node not in with_same_outage}
        others = replace(whole, nodes=recovered, guests=(), silent=silent)
        outcome = _recovered_outcome(others, now, is_timed=is_timed) if recovered or silent else Outcome()
        return Outcome((f"{headline}. See `pathfleet status`.", *outcome.sentences), headline)
    outcome = _recovered_outcome(whole, now, is_timed=is_timed)
    if with_any_outage:
        headline = f"Other LUNs still have an outage on {listed(in_order(with_any_outage))}"
        return Outcome((*outcome.sentences, f"{headline}. See `pathfleet status`."), outcome.headline or headline)
    return outcome


def _may_share_luns(outage: Condition, interruption: Interruption, node: str) -> bool:
    """Return whether a lasting outage can be the rest of an interruption on a node."""
    own = luns_of(interruption, node)
    has_unnamed_disks = outage.impact is not None and node in outage.impact.without_map
    return own is None or not outage.luns or has_unnamed_disks or not set(own).isdisjoint(outage.luns)


def _recovered_outcome(interruption: Interruption, now: Now, *, is_timed: bool) -> Outcome:
    """Return the outcome for nodes whose outage is over: I/O has failed, that is unknown, or it was only queued."""
    all_nodes = tuple(in_order({*interruption.nodes, *interruption.silent}))
    aftermath = now.aftermath(replace(interruption, nodes=all_nodes))
    silent = {node: guests for node, guests in interruption.silent.items() if node not in aftermath.failed}
    unwatched = [node for node in interruption.nodes if node in aftermath.unwatched]
    interruption = replace(interruption, nodes=tuple(in_order({*interruption.nodes, *aftermath.failed})))
    if not interruption.nodes:
        return Outcome(_unknown_sentences((), silent))
    harmed = {user.name for failure in aftermath.failed.values() for user in failure.users}
    if aftermath.failed and harmed.isdisjoint(interruption.guests):  # "some of it failed" is not true of these
        interruption = replace(interruption, guests=())
    users = _users(interruption)
    duration = _duration(interruption, now) if is_timed else "an unknown time, because a clock was set"
    extent = f"on and off for {duration}" if interruption.is_intermittent else f"for {duration}"
    interrupted = f"I/O {users} was interrupted {extent}."
    if aftermath.failed:
        sentences = (
            interrupted,
            f"Some of it failed. {to_check(aftermath.failed)}",
            *_unknown_sentences(unwatched, silent),
        )
        return Outcome(sentences, "I/O failed: check the guests and mounts")
    if not unwatched and (interruption.is_start_unseen or not interruption.was_queued):
        unwatched = list(interruption.nodes)  # no failure is known, but only a queue from the start proves none
    if unwatched or silent:
        return Outcome((interrupted, *_unknown_sentences(unwatched, silent)))
    hosts = "hosts" if len(interruption.nodes) > 1 else "host"  # a guest's own timeout can still have run out
    return Outcome((f"I/O {users} was queued {extent}. None failed on the {hosts}.",))


def _nodes_without_io(outage: Condition) -> Collection[str]:
    return outage.impact.nodes_without_io if outage.impact else outage.nodes


def _users(interruption: Interruption) -> str:
    if 0 < len(interruption.guests) <= _GUESTS_NAMED:
        return f"of {listed(interruption.guests)}"
    return f"on {listed(interruption.nodes)}"


def _duration(interruption: Interruption, now: Now) -> str:
    """Return a text such as `about 40 s`, which admits if no agent has seen the start or the end."""
    if interruption.is_start_unseen and interruption.is_end_unseen:
        return "an unknown time"
    seconds = (interruption.end or now.time) - interruption.start
    text = f"{max(seconds, 1)} s" if seconds <= _EXACT_SECONDS else duration_text(seconds)
    if interruption.is_start_unseen:
        return f"at least {text}"
    return f"up to about {text}" if interruption.is_end_unseen else f"about {text}"


def _unknown_sentences(unwatched: Collection[str], silent: Mapping[str, Iterable[str]]) -> tuple[str, ...]:
    """Return the sentence about nodes on which I/O may have failed unnoticed, or none without such nodes."""
    nodes = in_order({*unwatched, *silent})
    if not nodes:
        return ()
    guests = [f"{guest} on {node}" for node in nodes for guest in silent.get(node, ())]
    including = f", including {listed(guests[:_GUESTS_NAMED])}" if guests else ""
    return (f"It is unknown whether I/O failed on {listed(nodes)}. Check the guests and mounts there{including}.",)
