"""The messages that wait in the record: which one a route gets next, and when a refused one is tried again."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import is_of_paths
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
_TOO_LONG: Final = re.compile(r"(^|error=|status: |status code )413\b|\b552\b.*\b5\.3\.4\b")
#: Many services say it this way. It can have other reasons, so it counts from the second try on.
_INVALID: Final = re.compile(r"(^|error=|status: |status code )(400|422)\b")


def due(record: Record, now: int) -> dict[str, Message]:
    """Return the next message of each route that has one to try. Each message has its own times for that.

    Earlier messages about the same alerts or parts get one more try first, so that a route that works again gets them
    in order.
    """
    found: dict[str, Message] = {}
    for route in dict.fromkeys(route for message in record.messages for route in message.to):
        waiting = [each for each in record.messages if route in each.to]
        refusals = record.routes.get(route, RouteState()).refused
        if message := _next(waiting, refusals, now):
            refusal = refusals.get(message.id)
            if refusal and _is_outage_over(message, record):
                message = _after_outage(message, waiting[waiting.index(message) + 1 :], record)
            if refusal and (refusal.is_too_long or 0 < refusal.passed <= refusal.tries - FAILING_TRIES):
                message = _brief(message)
            found[route] = replace(message, reached=refusal.reached) if refusal else message
    return found


def _is_outage_over(message: Message, record: Record) -> bool:
    """Return whether a message announces only outages, and their nodes no longer have one, under any cause."""
    errors = [item for item in message.alerts if item.severity == "error"]
    if message.event != "begin" or not errors or not all(map(is_of_paths, errors)):
        return False
    nodes = {node for item in errors for node in item.nodes}
    rows = (row for row in record.alerts.values() if row.severity == "error" and row.kind != IO_FAILED)
    lasting = (row for row in rows if state_of(row) not in (State.EASING, *CLOSING))
    return all(nodes and row.nodes and nodes.isdisjoint(row.nodes) for row in lasting)


def _after_outage(message: Message, later: Sequence[Message], record: Record) -> Message:
    """Return a page that says that it is late. It keeps its alerts, because nobody may have been paged for them.

    It is outdated only if their ends wait behind it. An outage that returns before that gets no other page.
    """
    keys = {item.key for item in message.alerts if item.severity == "error"}
    ended = {item.key for each in later for item in each.alerts if each.event == "end" or item.severity != "error"}
    # a route for people gets no downgrade if the end of another cause has that news
    ended |= {item.key for row in record.alerts.values() if row.severity != "error" for item in row.items}
    ending = {item.key for row in record.alerts.values() if row.severity == "error" for item in row.items}
    if keys <= ended and keys.isdisjoint(ending):
        return _outdated(message)
    if keys <= ended | ending:
        notice = "This message is late. The outage seems to be over, but only a further message confirms that."
        return replace(message, text=f"{notice}\n{message.text}")
    return message


def _brief(message: Message) -> Message:
    """Return a message with a text that any server takes."""
    text = shortened_to(message.text, lambda text: len(text) <= _BRIEF, message.outline)
    if message.outline is None:
        return replace(message, text=text)
    places = _renumbered(message.outline.places, message.text, text)
    # shortening has added the `checks` to the text, and must not add them again
    return replace(message, text=text, outline=replace(message.outline, checks=(), places=places))


def _renumbered(places: Mapping[str, int], whole_text: str, short_text: str) -> dict[str, int]:
    """Return by key the number of each alert's paragraph in a shortened text, if that still has it."""
    whole = dict(enumerate(whole_text.split("\n\n")))
    kept = short_text.split("\n\n")
    return {key: kept.index(whole[number]) for key, number in places.items() if whole.get(number) in kept}


def _next(waiting: Sequence[Message], refusals: Mapping[str, Refusal], now: int) -> Message | None:
    for place, message in enumerate(waiting):
        own = refusals.get(message.id)
        # a longer wait was written by a clock that is ahead
        if own is None or not 0 < own.next_try - now <= _LAST_RETRY_SECONDS + STALE:
            time = min(own.next_try if own else message.time, now)
            earlier = (each for each in waiting[:place] if refusals[each.id].last < time)
            return next((each for each in earlier if _must_precede(each, message)), message)
    return None


def _must_precede(earlier: Message, later: Message) -> bool:
    """Return whether two messages mislead in the wrong order, as the end of a port's flapping after its failure."""
    return _is_continued(earlier, later) or not _subjects(earlier).isdisjoint(_subjects(later))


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
    found = (refusal_of(record, route, each.id) for route, each in due(record, now).items())
    return max((each.tries for each in found if each), default=0)


def accepted(record: Record, route: str, message: str, now: int) -> Record:
    """Return the record after a route accepted a message. Those that it passed are tried at once, the first time."""
    before = record.routes.get(route, RouteState())
    messages = _without(_passed(record.messages, route, message), route, {message})
    refusals = {
        name: each if each.passed else replace(each, next_try=now, passed=each.tries)
        for name, each in still_waiting(before.refused, messages, route).items()
    }
    state = RouteState(accepted=now, error=before.error if refusals else None, lost=before.lost, refused=refusals)
    return replace(record, messages=messages, routes={**record.routes, route: state})


def refused(
    record: Record, route: str, error: str, now: int, message: str | None = None, *, reached: Iterable[str] = ()
) -> Record:
    """Return the record after a route refused a message, by default its first. After a day, it loses the message."""
    before = record.routes.get(route, RouteState())
    tried = next((each for each in record.messages if route in each.to and message in (None, each.id)), None)
    # a route that was failing already has been failing for this message too
    first = Refusal(before.failing, now, before.tries) if before.failing and not before.refused else Refusal(now, now)
    refusal = before.refused.get(tried.id, first) if tried else first
    longest_pause = _PAGE_RETRY_SECONDS if tried and _is_open_page(tried, record) else _LAST_RETRY_SECONDS
    pause = min(_FIRST_RETRY_SECONDS << min(refusal.tries, 16), longest_pause)
    refusal = replace(refusal, last=now, tries=refusal.tries + 1, next_try=now + pause)
    refusal = replace(refusal, reached=tuple(sorted({*refusal.reached, *reached})))
    is_too_long = _TOO_LONG.search(error) or (refusal.tries > 1 and _INVALID.search(error))
    if tried and is_too_long and not refusal.is_too_long and len(tried.text) > _BRIEF:
        refusal = replace(refusal, is_too_long=True, next_try=now)
    old = {tried.id} if tried and now - tried.time >= RETRY_SECONDS else set()
    messages = _without(record.messages, route, old)
    refusals = still_waiting(before.refused | ({tried.id: refusal} if tried else {}), messages, route)
    failing, lost = before.failing or now, before.lost + len(old)
    state = RouteState(before.accepted, failing, before.tries + 1, now + pause, error, lost, refusals)
    return replace(record, messages=messages, routes={**record.routes, route: state})


def _is_open_page(message: Message, record: Record) -> bool:
    """Return whether a message announces an error that goes on, and that no admin has acknowledged."""
    if message.event != "begin":
        return False
    keys = {item.key for item in message.alerts if item.severity == "error"}
    errors = (alert for alert in record.alerts.values() if alert.severity == "error" and not alert.muted)
    return any(item.key in keys for alert in errors for item in alert.items)


def _is_continued(earlier: Message, later: Message) -> bool:
    """Return whether two messages have an alert in common. For one without alerts, its thread decides."""
    if earlier.alerts and later.alerts:
        return not {each.key for each in earlier.alerts}.isdisjoint(each.key for each in later.alerts)
    return later.about is not None and later.about in (earlier.id, earlier.about)


def _passed(messages: Sequence[Message], route: str, taken: str) -> Iterator[Message]:
    """Yield the messages after a route took one. For this route, earlier ones no longer contradict it."""
    place = next((place for place, each in enumerate(messages) if each.id == taken and route in each.to), 0)
    for each in messages[:place]:
        later = messages[place]
        is_still_true = (each.event, later.event) == ("begin", "reminder")
        if route in each.to and _is_continued(each, later) and not is_still_true:
            yield from _without([each], route, {each.id})
            yield from _remainder_after(replace(each, to=(route,)), later)
        else:
            yield each
    yield from messages[place:]


def _remainder_after(message: Message, later: Message) -> Iterator[Message]:
    """Yield what must still be sent of a waiting message after a `later` one about the same alerts has arrived."""
    superseded = {item.key for item in later.alerts}
    left = tuple(item for item in message.alerts if item.key not in superseded)
    if left:
        yield _partly_superseded(message, left)
    elif message.event != "reminder":  # it is sent although nothing is left, because no other may describe the harm
        yield _wholly_superseded(message)


def _partly_superseded(message: Message, left: tuple[Item, ...]) -> Message:
    """Return a message that now begins, continues or ends only the alerts that are `left`."""
    first = left[0]
    subject = f"{first.title}, and {len(left) - 1} more" if left[1:] else first.title
    ending = "Resolved" if message.is_resolved else "Closed"
    state = {"end": ending, "reminder": "Still open"}.get(message.event, first.severity)
    title = f"{state}: {subject}"
    gone = "; ".join(item.title for item in message.alerts if item not in left)
    outline = message.outline
    if outline:  # the first paragraph now also names other alerts
        outline = replace(outline, places={key: place for key, place in outline.places.items() if place})
    return replace(
        message,
        title=_cluster_tag(message) + title,
        topic=subject if message.event == "begin" or message.is_resolved else title,
        text=f"This message is late. A newer one has replaced what it says about: {gone}.\n{message.text}",
        outline=outline,
        severity=first.severity,
        key=first.key,
        alerts=left,
    )


def _wholly_superseded(message: Message) -> Message:
    """Return a message as an end without alerts, which changes no incident."""
    return replace(_outdated(message), event="end", about=None, key="", alerts=())


def _outdated(message: Message) -> Message:
    topic = f"Outdated: {message.topic}"
    text = f"This message is late. A newer one has replaced it.\n{message.text}"
    return replace(message, title=_cluster_tag(message) + topic, topic=topic, text=text)


def _cluster_tag(message: Message) -> str:
    return f"[{message.cluster}] " if message.cluster else ""


def of_routes(record: Record, routes: Mapping[str, object]) -> Record:
    """Return the record without routes that were removed."""
    gone = {each for message in record.messages for each in message.to} | record.routes.keys()
    gone -= routes.keys()
    if not gone:
        return record
    messages = record.messages
    for route in gone:
        messages = _without(messages, route, {each.id for each in messages})
    alerts = dict(record.alerts)
    for name, alert in record.alerts.items():
        # a new route with the same name must not count as informed
        unreached = {route for route in gone if alert.message and is_waiting(record, route, alert.message)}
        if unreached:
            alerts[name] = replace(alert, to=tuple(route for route in alert.to if route not in unreached))
    states = {name: each for name, each in record.routes.items() if name not in gone}
    return replace(record, alerts=alerts, messages=messages, routes=states)


def _without(messages: Iterable[Message], route: str, ids: set[str]) -> tuple[Message, ...]:
    """Return the messages that routes still have to accept, without `ids` for this route."""
    left = (
        replace(each, to=tuple(name for name in each.to if name != route)) if each.id in ids else each
        for each in messages
    )
    return tuple(each for each in left if each.to)
