"""The messages that wait in the record: which one a route gets next, and when a refused one is tried again."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import is_of_paths, overlap
from pathfleet.core.alerts.record import FAILING_TRIES, Item, Message, Record, Refusal, RouteState, still_waiting
from pathfleet.core.alerts.state import CLOSING, State, state_of
from pathfleet.core.alerts.text.length import shortened_to
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.core.wire.wire import STALE

#: A route that fails is tried again for this time.
RETRY_SECONDS: Final = 86_400
#: The delay after the first failure. It doubles up to the last one.
_FIRST_RETRY_SECONDS: Final = 30
_LAST_RETRY_SECONDS: Final = 1800
#: The longest delay for a page about an error that goes on. The sender needs the rest of the minute.
_PAGE_RETRY_SECONDS: Final = 45
#: The length of a message that a route keeps refusing, although it accepts others.
_BRIEF: Final = 500
#: How HTTP and SMTP say that a message is too long. The second is the enhanced status code of RFC 3463.
_TOO_LONG: Final = re.compile(r"(^|error=|status: |status code |HTTP status )413\b|\b552\b.*\b5\.3\.4\b")
#: Many services say it this way. It can have other reasons, so it counts from the second try on.
_INVALID: Final = re.compile(r"(^|error=|status: |status code |HTTP status )(400|422)\b")


def due(record: Record, now: int) -> dict[str, Message]:
    """Return by route the message to try now, if the route has one. Each message has its own times for that."""
    messages = {}
    for route in dict.fromkeys(route for message in record.messages for route in message.to):
        waiting = [message for message in record.messages if route in message.to]
        refusals = record.routes.get(route, RouteState()).refused
        if message := _next_to_try(waiting, refusals, now):
            refusal = refusals.get(message.id)
            messages[route] = _for_retry(message, refusal, waiting, record) if refusal else message
    return messages


def _for_retry(message: Message, refusal: Refusal, waiting: Sequence[Message], record: Record) -> Message:
    """Return a refused message adapted for its next try. `waiting` has all messages of its route.

    It gets a note if its outage is over, a brief text if its length may be the obstacle, and the receivers to skip.
    """
    if _is_outage_over(message, record):
        message = _marked_as_late(message, waiting[waiting.index(message) + 1 :], record)
    # the route has accepted another message, and has refused this one several times since
    tries_since = refusal.tries - refusal.tries_when_overtaken
    is_only_one_refused = refusal.tries_when_overtaken > 0 and tries_since >= FAILING_TRIES
    if refusal.is_too_long or is_only_one_refused:
        message = _brief(message)
    return replace(message, reached=refusal.reached)


def _is_outage_over(message: Message, record: Record) -> bool:
    """Return whether a waiting page has become untrue: it has only outages, and its nodes no longer have any error.

    Failed I/O does not count, because it is about the past.
    """
    errors = [item for item in message.alerts if item.severity == "error"]
    if message.event != "begin" or not errors or not all(map(is_of_paths, errors)):
        return False
    nodes = {node for item in errors for node in item.nodes}
    rows = (row for row in record.alerts.values() if row.severity == "error" and row.kind != IO_FAILED)
    lasting = (row for row in rows if state_of(row) not in (State.EASING, *CLOSING))
    return all(nodes and row.nodes and nodes.isdisjoint(row.nodes) for row in lasting)  # no nodes can mean any


def _marked_as_late(message: Message, later: Sequence[Message], record: Record) -> Message:
    """Return an undelivered page with a note that its outage is over, so that it does not alarm the admin.

    It keeps its alerts, because no one may have been paged. It is called outdated only if their ends are among the
    `later` messages, because an outage that returns before its end is due gets no other page.
    """
    keys = {item.key for item in message.alerts if item.severity == "error"}
    later_items = ((other.event, item) for other in later for item in other.alerts)
    ended = {item.key for event, item in later_items if event == "end" or item.severity != "error"}
    # an error that is now a warning has ended too, even if this route has no message about its downgrade
    ended |= {item.key for row in record.alerts.values() if row.severity != "error" for item in row.items}
    not_ended_yet = {item.key for row in record.alerts.values() if row.severity == "error" for item in row.items}
    if keys <= ended and keys.isdisjoint(not_ended_yet):  # all its errors have ended
        return _outdated(message)
    if keys <= ended | not_ended_yet:  # the end of some is not due yet
        notice = "This message is late. The outage seems to be over, but only a further message confirms that."
        return replace(message, text=f"{notice}\n{message.text}")
    return message


def _brief(message: Message) -> Message:
    """Return a message with a very short text, for a route that seems to refuse it because of its length."""
    text = shortened_to(message.text, lambda text: len(text) <= _BRIEF, message.outline)
    if message.outline is None:
        return replace(message, text=text)
    places = _renumbered(message.outline.places, message.text, text)
    # shortening has added the `checks` to the text, and must not add them again
    return replace(message, text=text, outline=replace(message.outline, checks=(), places=places))


def _renumbered(places: Mapping[str, int], whole_text: str, short_text: str) -> dict[str, int]:
    """Return by key where the paragraph of each alert is in a shortened text. One that was dropped has no entry."""
    whole = dict(enumerate(whole_text.split("\n\n")))
    kept = short_text.split("\n\n")
    return {key: kept.index(whole[number]) for key, number in places.items() if whole.get(number) in kept}


def _next_to_try(waiting: Sequence[Message], refusals: Mapping[str, Refusal], now: int) -> Message | None:
    """Return which of its `waiting` messages a route gets now, None if all are in the pause after a refusal.

    That is the first one without a pause, unless an earlier one must arrive before it.
    """
    for place, message in enumerate(waiting):
        refusal = refusals.get(message.id)
        # a longer pause would have been written by a clock that is ahead
        is_pausing = refusal is not None and 0 < refusal.next_try - now <= _LAST_RETRY_SECONDS + STALE
        if is_pausing:
            continue
        due_since = min(refusal.next_try if refusal else message.time, now)
        # related earlier messages get one more try, so that a route that works again gets them in order
        not_tried_since = (earlier for earlier in waiting[:place] if refusals[earlier.id].last < due_since)
        return next((earlier for earlier in not_tried_since if _must_precede(earlier, message)), message)
    return None


def _must_precede(earlier: Message, later: Message) -> bool:
    """Return whether two messages mislead in the wrong order, as the end of a port's flapping after its failure."""
    return _share_an_alert(earlier, later) or overlap(_subjects(earlier), _subjects(later))


def _subjects(message: Message) -> set[str]:
    return {CauseId.parse(item.id).subject for item in message.alerts}


def is_waiting(record: Record, route: str, message: str) -> bool:
    """Return whether a route has yet to accept the message with this id."""
    return any(waiting.id == message and route in waiting.to for waiting in record.messages)


def refusal_of(record: Record, route: str, message: str) -> Refusal | None:
    """Return how a route has refused a waiting message, None if it has not."""
    return record.routes.get(route, RouteState()).refused.get(message)


def tries(record: Record, now: int) -> int:
    """Return the highest number of refusals among the messages that are due."""
    refusals = (refusal_of(record, route, message.id) for route, message in due(record, now).items())
    return max((refusal.tries for refusal in refusals if refusal), default=0)


def accepted(record: Record, route: str, message: str, now: int) -> Record:
    """Return the record after a route accepted the message with this id, so that it no longer counts as failing."""
    before = record.routes.get(route, RouteState())
    messages = _without(_after_overtaking(record.messages, route, message), route, {message})
    refusals = still_waiting(before.refused, messages, route)
    for name, refusal in refusals.items():
        if not refusal.tries_when_overtaken:  # the route works again, so each refused message gets one early try
            refusals[name] = replace(refusal, next_try=now, tries_when_overtaken=refusal.tries)
    state = RouteState(accepted=now, error=before.error if refusals else None, lost=before.lost, refused=refusals)
    return replace(record, messages=messages, routes={**record.routes, route: state})


def refused(
    record: Record, route: str, error: str, now: int, message: str | None = None, *, reached: Iterable[str] = ()
) -> Record:
    """Return the record after a route refused a message, by default its first, with the time of the next try.

    The pause doubles with each refusal. After a day, the route loses the message. `reached` has the receivers that got
    it despite the error.
    """
    before = record.routes.get(route, RouteState())
    tried = next((other for other in record.messages if route in other.to and message in (None, other.id)), None)
    refusal = _refusal_so_far(before, tried, now)
    longest_pause = _PAGE_RETRY_SECONDS if tried and _is_open_page(tried, record) else _LAST_RETRY_SECONDS
    next_try = now + min(_FIRST_RETRY_SECONDS * 2 ** min(refusal.tries, 16), longest_pause)

    refusals = dict(before.refused)
    expired = set[str]()
    if tried:
        all_reached = tuple(sorted({*refusal.reached, *reached}))
        refusal = replace(refusal, last=now, tries=refusal.tries + 1, next_try=next_try, reached=all_reached)
        refusals[tried.id] = _with_length_noted(refusal, tried, error)
        if now - tried.time >= RETRY_SECONDS:
            expired.add(tried.id)
    messages = _without(record.messages, route, expired)
    state = replace(before, failing=before.failing or now, tries=before.tries + 1, next_try=next_try, error=error)
    state = replace(state, lost=before.lost + len(expired), refused=still_waiting(refusals, messages, route))
    return replace(record, messages=messages, routes={**record.routes, route: state})


def _refusal_so_far(state: RouteState, tried: Message | None, now: int) -> Refusal:
    """Return the earlier refusals of a message by a route, from which its next pause is counted."""
    if tried and tried.id in state.refused:
        return state.refused[tried.id]
    if state.failing and not state.refused:  # it fails for no waiting message, as after a test; continue that count
        return Refusal(since=state.failing, last=now, tries=state.tries)
    return Refusal(since=now, last=now)


def _with_length_noted(refusal: Refusal, message: Message, error: str) -> Refusal:
    """Return a refusal that asks for an immediate try with a brief text, if the error can mean "too long".

    That happens only once for a message, and only if its text can become shorter.
    """
    seems_too_long = _TOO_LONG.search(error) or (refusal.tries > 1 and _INVALID.search(error))
    if seems_too_long and not refusal.is_too_long and len(message.text) > _BRIEF:
        return replace(refusal, is_too_long=True, next_try=refusal.last)
    return refusal


def _is_open_page(message: Message, record: Record) -> bool:
    """Return whether a message announces an error that goes on, and that no admin has acknowledged."""
    if message.event != "begin":
        return False
    keys = {item.key for item in message.alerts if item.severity == "error"}
    errors = (alert for alert in record.alerts.values() if alert.severity == "error" and not alert.muted)
    return any(item.key in keys for alert in errors for item in alert.items)


def _share_an_alert(earlier: Message, later: Message) -> bool:
    """Return whether two messages have an alert in common. For one without alerts, its thread decides."""
    if earlier.alerts and later.alerts:
        return overlap((item.key for item in earlier.alerts), (item.key for item in later.alerts))
    return later.about is not None and later.about in (earlier.id, earlier.about)


def _after_overtaking(messages: Sequence[Message], route: str, taken: str) -> Iterator[Message]:
    """Yield the waiting messages after a route has accepted the one with the id `taken`, ahead of earlier ones.

    An earlier message about the same alerts would now contradict it, so this route gets only what is left of that.
    """
    place = next((place for place, message in enumerate(messages) if message.id == taken and route in message.to), 0)
    for earlier in messages[:place]:
        later = messages[place]
        is_still_true = earlier.event == "begin" and later.event == "reminder"
        if route in earlier.to and _share_an_alert(earlier, later) and not is_still_true:
            yield from _without([earlier], route, {earlier.id})  # the other routes get it unchanged
            yield from _remainder_after(replace(earlier, to=(route,)), later)
        else:
            yield earlier
    yield from messages[place:]


def _remainder_after(message: Message, later: Message) -> Iterator[Message]:
    """Yield what must still be sent of a waiting message after a `later` one about the same alerts has arrived."""
    superseded = {item.key for item in later.alerts}
    left = tuple(item for item in message.alerts if item.key not in superseded)
    if left:
        yield _partly_superseded(message, left)
    elif message.event != "reminder":  # it is sent although nothing is left, because no other may describe the harm
        yield replace(_outdated(message), event="end", about=None, key="", alerts=())  # this changes no incident


def _partly_superseded(message: Message, left: tuple[Item, ...]) -> Message:
    """Return a late message with a subject and alerts for only those that no newer message has replaced.

    These are the ones that are `left`. Its text stays whole, after a note about the others.
    """
    first = left[0]
    subject = f"{first.title}, and {len(left) - 1} more" if len(left) > 1 else first.title
    ending = "Resolved" if message.is_resolved else "Closed"
    state = {"end": ending, "reminder": "Still open"}.get(message.event, first.severity)
    title = f"{state}: {subject}"
    replaced = "; ".join(item.title for item in message.alerts if item not in left)
    outline = message.outline
    if outline:  # paragraph 0 gets the note about other alerts, so it no longer belongs to one
        outline = replace(outline, places={key: place for key, place in outline.places.items() if place})
    return replace(
        message,
        title=_cluster_tag(message) + title,
        topic=subject if message.event == "begin" or message.is_resolved else title,
        text=f"This message is late. A newer one has replaced what it says about: {replaced}.\n{message.text}",
        outline=outline,
        severity=first.severity,
        key=first.key,
        alerts=left,
    )


def _outdated(message: Message) -> Message:
    """Return a message whose subject and first line say that a newer one has replaced it."""
    topic = f"Outdated: {message.topic}"
    text = f"This message is late. A newer one has replaced it.\n{message.text}"
    return replace(message, title=_cluster_tag(message) + topic, topic=topic, text=text)


def _cluster_tag(message: Message) -> str:
    return f"[{message.cluster}] " if message.cluster else ""


def without_removed_routes(record: Record, routes: Mapping[str, object]) -> Record:
    """Return the record without the messages and states of routes that were removed."""
    removed = {route for message in record.messages for route in message.to} | record.routes.keys()
    removed -= routes.keys()
    if not removed:
        return record
    messages = record.messages
    for route in removed:
        messages = _without(messages, route, {message.id for message in messages})
    alerts = dict(record.alerts)
    for name, alert in record.alerts.items():
        # a new route with the same name must not count as informed
        unreached = {route for route in removed if alert.message and is_waiting(record, route, alert.message)}
        if unreached:
            alerts[name] = replace(alert, to=tuple(route for route in alert.to if route not in unreached))
    states = {name: state for name, state in record.routes.items() if name not in removed}
    return replace(record, alerts=alerts, messages=messages, routes=states)


def _without(messages: Iterable[Message], route: str, ids: set[str]) -> tuple[Message, ...]:
    """Return the messages after a route is done with those that have these ids. One without a route is dropped."""
    left = []
    for message in messages:
        to = tuple(name for name in message.to if name != route) if message.id in ids else message.to
        if to:
            left.append(message if to is message.to else replace(message, to=to))
    return tuple(left)
