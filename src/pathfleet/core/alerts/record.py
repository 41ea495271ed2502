"""The record of alerts, which the store has in `pathfleet-alerts.json`.

It has what was announced, the messages that some routes have not accepted yet, and the state of each route. It has no
secrets. A message is in the record before it is sent, so a restart or a failover loses none.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts import older
from pathfleet.core.alerts.length import Outline, shortened_to
from pathfleet.core.wire import STALE, Count, Severity, Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-alerts.json"
#: A route that fails is tried again for this time.
RETRY_SECONDS: Final = 86_400
#: The delay after the first failure. It doubles up to the last one.
_FIRST_RETRY_SECONDS: Final = 30
_LAST_RETRY_SECONDS: Final = 1800
#: A route is a problem if it has refused a message for this time, which takes this many tries.
_FAILING_SECONDS: Final = 180
_FAILING_TRIES: Final = 4
#: The length of a message that a route keeps refusing, although it accepts others.
_BRIEF: Final = 500
#: How HTTP and SMTP say that a message is too long. The second is the enhanced status code of RFC 3463.
_TOO_LONG: Final = re.compile(r"(^|error=|status: |status code )413\b|\b552\b.*\b5\.3\.4\b")
#: Many services say it this way. It can have other reasons, so it counts from the second try on.
_INVALID: Final = re.compile(r"(^|error=|status: |status code )(400|422)\b")

#: Below the limit of the store.
_SIZE_LIMIT: Final = 400 * 1024
_ITEMS_KEPT: Final = 100
#: An item lists this number of LUNs.
LUNS_KEPT: Final = 50

Event = Literal["begin", "end", "reminder", "test"]
#: For each LUN of an item: how many of its nodes expect it, how many have it, and the paths that these expect in all.
#: Empty if that is unknown.
Expected = tuple[tuple[Count, Count, Count], ...]
#: Nodes by the marks of their LUNs.
Cells = dict[str, tuple[str, ...]]


class Item(Struct, frozen=True):
    """An alert in a message. Its `key` is the same in all messages about it. Long lists of LUNs are cut."""

    key: str
    id: str
    kind: str
    severity: Severity
    title: str
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    cause: str | None = None


class Alert(Struct, frozen=True, omit_defaults=True):
    """A problem. `since`: epoch seconds. `message`: the id of the message that announced it, to the routes `to`.

    `over`: when it was first absent. `items`: how it was announced, then the alerts that it replaced. `muted`: when
    it was muted after that. `spread`: when further nodes were last announced. `is_left`: its last announcement was
    left to the notifications of Proxmox VE. `unshown`: since when these do not cover it. `marks`: its failures or
    guests that were announced, last at `marked`. `waits`: since when further ones are not. `eased`: since when an
    error is none, although its problem goes on. `expected`: what its nodes expected of its LUNs when it was announced.

    `state.py` makes one state of `message`, `over`, `eased` and `muted`. `down` and `is_slow` are as in `Condition`,
    and `down` is None if an older release shared the alert. `silenced`: `muted` as this release sees it.

    `impact`: the marks of the outage that it has announced. `provisional`: when that was, if its cause had not
    settled. `outlasted`: when a wider alert ended without it, until it is sent again. `repaired`: while it closes,
    the ids of the replaced alerts that were seen to be over. `is_narrowed`: it closes because only a smaller part
    is still blamed. Releases up to 0.5 drop these five.
    """

    title: str
    kind: str
    severity: Severity
    since: Time
    nodes: tuple[str, ...] = ()
    message: str | None = None
    to: tuple[str, ...] = ()
    over: Time | None = None
    items: tuple[Item, ...] = ()
    muted: Time | None = None
    spread: Time | None = None
    is_left: bool = False
    unshown: Time | None = None
    marks: tuple[str, ...] = ()
    marked: Time | None = None
    waits: Time | None = None
    eased: Time | None = None
    expected: Expected = ()
    down: str | None = None
    is_slow: bool = False
    silenced: Time | None = None
    impact: str = ""
    provisional: Time | None = None
    outlasted: Time | None = None
    repaired: tuple[str, ...] = ()
    is_narrowed: bool = False

    @property
    def part_down(self) -> str:
        """The part that the title calls down, empty if it calls none."""
        return older.part_down(self.title) if self.down is None else self.down

    @property
    def is_about_latency(self) -> bool:
        """Whether its part is slow. Without `down`, `is_slow` was not set either."""
        return older.is_about_latency(self.title) if self.down is None else self.is_slow


class Failover(Struct, frozen=True):
    """A failure of a shared `part`, with its `name` in words, that was too short for an alert."""

    part: str
    name: str
    start: Time
    end: Time


class Message(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A message that the routes `to` have not accepted yet. `about`: the message that it continues.

    `alerts` has the worst first, and `key` is that of the first. `topic`: the title without the cluster, the severity
    and the word for `is_resolved`. Older releases drop these two and `outline`. `reached`: that of its `Refusal`,
    while it is tried again.
    """

    id: str
    event: Event
    severity: Severity
    time: Time
    title: str
    text: str
    to: tuple[str, ...]
    about: str | None = None
    key: str = ""
    cluster: str = ""
    alerts: tuple[Item, ...] = ()
    topic: str = ""
    is_resolved: bool = False
    outline: Outline | None = None
    reached: tuple[str, ...] = ()

    @property
    def paragraph_numbers(self) -> dict[str, int]:
        """The number of the paragraph about each alert, by its key."""
        if self.outline:
            return self.outline.places
        return older.paragraph_numbers(self.text, [(item.key, item.title) for item in self.alerts])

    def with_topic(self) -> Message:
        """Return the message with `topic` and `is_resolved`, even if an older release has dropped them."""
        if self.topic:
            return self
        topic = older.topic(self.title, self.cluster, self.event, self.severity)
        return replace(self, topic=topic, is_resolved=older.is_resolved(self.title, self.cluster))


class Refusal(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A message was refused `tries` times, `since` until `last`. `passed`: the tries before the route took another.

    `is_too_long`: the reason that the server gave can mean that. `reached`: marks of the receivers that have it.
    """

    since: Time
    last: Time
    tries: Count = 0
    next_try: Time = 0
    passed: Count = 0
    is_too_long: bool = False
    reached: tuple[str, ...] = ()


class RouteState(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The last results of a route. It has been `failing` since this time, after `tries`, with this `error`.

    `lost`: the number of messages that it did not accept within a day, since its last test. `refused`: by the id of
    each message that waits. Earlier releases drop that, and wait for `next_try` with all messages.
    """

    accepted: Time | None = None
    failing: Time | None = None
    tries: Count = 0
    next_try: Time = 0
    error: str | None = None
    lost: Count = 0
    refused: dict[str, Refusal] = {}


class Record(Struct, frozen=True, omit_defaults=True):
    """The file. `reminded`: when each route got its last reminder.

    `outages`: how often the store itself was reported, which names the next message about it. `failed`: LUNs in
    their first failure. `recovering`: those that had a path since, but not all. Earlier releases drop both.
    `failovers` wait for their summary, which was last sent at `summarized`. Releases up to 0.5 drop these.
    """

    alerts: dict[str, Alert] = {}
    messages: tuple[Message, ...] = ()
    routes: dict[str, RouteState] = {}
    reminded: dict[str, Time] = {}
    outages: Count = 0
    failed: Cells = {}
    recovering: Cells = {}
    failovers: tuple[Failover, ...] = ()
    summarized: Time = 0


def due(record: Record, now: int) -> dict[str, Message]:
    """Return the next message of each route that has one to try. Each message has its own times for that.

    Earlier messages about the same alerts get one more try first, so that a route that works again gets them in order.
    """
    found: dict[str, Message] = {}
    for route in dict.fromkeys(route for message in record.messages for route in message.to):
        waiting = [each for each in record.messages if route in each.to]
        refusals = record.routes.get(route, RouteState()).refused
        if message := _next(waiting, refusals, now):
            refusal = refusals.get(message.id)
            if refusal and (refusal.is_too_long or 0 < refusal.passed <= refusal.tries - _FAILING_TRIES):
                message = _brief(message)
            found[route] = replace(message, reached=refusal.reached) if refusal else message
    return found


def _brief(message: Message) -> Message:
    text = shortened_to(message.text, lambda text: len(text) <= _BRIEF, message.outline)
    if message.outline is None:
        return replace(message, text=text)
    before, after = dict(enumerate(message.text.split("\n\n"))), text.split("\n\n")
    places = {key: after.index(before[n]) for key, n in message.outline.places.items() if before.get(n) in after}
    # the users to check are now in its summary
    return replace(message, text=text, outline=replace(message.outline, checks=(), places=places))


def _next(waiting: Sequence[Message], refusals: Mapping[str, Refusal], now: int) -> Message | None:
    for place, message in enumerate(waiting):
        own = refusals.get(message.id)
        # a longer wait was written by a clock that is ahead
        if own is None or not 0 < own.next_try - now <= _LAST_RETRY_SECONDS + STALE:
            time = min(own.next_try if own else message.time, now)
            earlier = (each for each in waiting[:place] if refusals[each.id].last < time)
            return next((each for each in earlier if _is_continued(each, message)), message)
    return None


def refusal_of(record: Record, route: str, message: str) -> Refusal | None:
    """Return how a route has refused a waiting message, None if it has not."""
    return record.routes.get(route, RouteState()).refused.get(message)


def tries(record: Record, now: int) -> int:
    """Return how often a message that is due has been refused, at most."""
    found = (refusal_of(record, route, each.id) for route, each in due(record, now).items())
    return max((each.tries for each in found if each), default=0)


def accepted(record: Record, route: str, message: str, now: int) -> Record:
    """Return the record after a route accepted a message. Those that it passed are tried at once, the first time."""
    before = record.routes.get(route, RouteState())
    messages = _without(_passed(record.messages, route, message), route, {message})
    refusals = {
        name: each if each.passed else replace(each, next_try=now, passed=each.tries)
        for name, each in _still_waiting(before.refused, messages, route).items()
    }
    state = RouteState(accepted=now, error=before.error if refusals else None, lost=before.lost, refused=refusals)
    return replace(record, messages=messages, routes={**record.routes, route: state})


def tested(record: Record, route: str, now: int) -> Record:
    """Return the record after a route accepted a test: its losses are known, and all that waits is tried at once."""
    before = record.routes.get(route, RouteState())
    refusals = {name: replace(each, next_try=now) for name, each in before.refused.items()}
    state = RouteState(accepted=now, error=before.error if refusals else None, refused=refusals)
    return replace(record, routes={**record.routes, route: state})


def refused(
    record: Record, route: str, error: str, now: int, message: str | None = None, *, reached: Iterable[str] = ()
) -> Record:
    """Return the record after a route refused a message, by default its first. After a day, it loses the message."""
    before = record.routes.get(route, RouteState())
    tried = next((each for each in record.messages if route in each.to and message in (None, each.id)), None)
    # an earlier release may have tried it
    first = Refusal(before.failing, now, before.tries) if before.failing and not before.refused else Refusal(now, now)
    refusal = before.refused.get(tried.id, first) if tried else first
    pause = min(_FIRST_RETRY_SECONDS << min(refusal.tries, 16), _LAST_RETRY_SECONDS)
    refusal = replace(refusal, last=now, tries=refusal.tries + 1, next_try=now + pause)
    refusal = replace(refusal, reached=tuple(sorted({*refusal.reached, *reached})))
    is_too_long = _TOO_LONG.search(error) or (refusal.tries > 1 and _INVALID.search(error))
    if tried and is_too_long and not refusal.is_too_long and len(tried.text) > _BRIEF:
        refusal = replace(refusal, is_too_long=True, next_try=now)
    old = {tried.id} if tried and now - tried.time >= RETRY_SECONDS else set()
    messages = _without(record.messages, route, old)
    refusals = _still_waiting(before.refused | ({tried.id: refusal} if tried else {}), messages, route)
    failing, lost = before.failing or now, before.lost + len(old)
    state = RouteState(before.accepted, failing, before.tries + 1, now + pause, error, lost, refusals)
    return replace(record, messages=messages, routes={**record.routes, route: state})


def failing_routes(record: Record) -> tuple[tuple[str, str], ...]:
    """Return the routes that have lost a message or keep refusing one, each with the reason."""
    found = []
    for name, state in sorted(record.routes.items()):
        lasts = any(each.last - each.since >= _FAILING_SECONDS for each in state.refused.values())
        why = [f"it lost {state.lost} message{'s' * (state.lost > 1)}"] if state.lost else []
        if lasts or (not state.refused and state.tries >= _FAILING_TRIES):
            why.append(f"its last refusal: {state.error}")
        if why:
            found.append((name, "; ".join(why)))
    return tuple(found)


def _still_waiting(refusals: Mapping[str, Refusal], messages: Iterable[Message], route: str) -> dict[str, Refusal]:
    return {each.id: refusals[each.id] for each in messages if route in each.to and each.id in refusals}


def _is_continued(earlier: Message, later: Message) -> bool:
    """Return whether two messages have an alert in common. Release 0.2 lists none, and names the first message."""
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
            yield from _outdated(replace(each.with_topic(), to=(route,)), later)
        else:
            yield each
    yield from messages[place:]


def _outdated(message: Message, later: Message) -> Iterator[Message]:
    """Yield a message without the alerts of a `later` one. Without any, it is still sent for its harm."""
    keys = {each.key for each in later.alerts}
    left = tuple(each for each in message.alerts if keys and each.key not in keys)
    tag = f"[{message.cluster}] " if message.cluster else ""
    if left:
        gone = "; ".join(each.title for each in message.alerts if each.key in keys)
        first, more = left[0], f", and {len(left) - 1} more" if left[1:] else ""
        ended = "Resolved" if message.is_resolved else "Closed"
        state = {"end": ended, "reminder": "Still open"}.get(message.event, first.severity)
        text = f"This message is late. A newer one has replaced what it says about: {gone}.\n{message.text}"
        title = f"{state}: {first.title}{more}"
        topic = first.title + more if message.event == "begin" or message.is_resolved else title
        if outline := message.outline:  # the first paragraph now also names other alerts
            outline = replace(outline, places={key: place for key, place in outline.places.items() if place})
        message = replace(message, title=tag + title, topic=topic, outline=outline)
        yield replace(message, text=text, severity=first.severity, key=first.key, alerts=left)
    elif message.event != "reminder":
        topic = f"Outdated: {message.topic}"
        text = f"This message is late. A newer one has replaced it.\n{message.text}"
        yield replace(message, event="end", title=tag + topic, topic=topic, text=text, about=None, key="", alerts=())


def of_routes(record: Record, routes: Mapping[str, object]) -> Record:
    """Return the record without routes that were removed."""
    gone = {each for message in record.messages for each in message.to} | record.routes.keys()
    gone -= routes.keys()
    if not gone:
        return record
    messages = record.messages
    for route in gone:
        messages = _without(messages, route, {each.id for each in messages})
    return replace(
        record, messages=messages, routes={name: each for name, each in record.routes.items() if name not in gone}
    )


def _without(messages: Iterable[Message], route: str, ids: set[str]) -> tuple[Message, ...]:
    """Return the messages that routes still have to accept, without `ids` for this route."""
    left = (
        replace(each, to=tuple(name for name in each.to if name != route)) if each.id in ids else each
        for each in messages
    )
    return tuple(each for each in left if each.to)


FORM: Final = Form(FILE, msgspec.json.Decoder(Record).decode, "it is unknown which alerts were sent", "alerts")


def decode(content: bytes | None) -> Record:
    """Return the record. One that cannot be read is empty, so all current problems are reported again."""
    with suppress(Malformed):
        return FORM.read(content) or Record()
    return Record()


def encode(record: Record) -> bytes:
    """Return the file. If it is too large, it lacks the LUNs and nodes of items, and then the oldest messages.

    Before those go the items that only repeat their alert, so that 1,000 silent nodes fit.
    """
    if len(msgspec.json.encode(record)) > _SIZE_LIMIT:
        alerts = {
            name: replace(each, items=_bare(each.items), expected=(), impact="")
            for name, each in record.alerts.items()
        }
        messages = tuple(replace(each, alerts=_bare(each.alerts[:_ITEMS_KEPT])) for each in record.messages)
        record = replace(record, alerts=alerts, messages=messages)
    if len(msgspec.json.encode(record.alerts)) > _SIZE_LIMIT * 0.8:
        alerts = {name: each if each.items[1:] else replace(each, items=()) for name, each in record.alerts.items()}
        alerts |= {name: replace(alert, down=None) for name, alert in alerts.items() if alert.message}
        record = replace(record, alerts=alerts)
    while len(content := msgspec.json.encode(record, order="sorted")) > _SIZE_LIMIT and record.messages:
        record = _without_oldest(record, len(record.messages) // 10 + 1)
    return content


def _without_oldest(record: Record, count: int) -> Record:
    messages, states = record.messages[count:], dict(record.routes)
    for route, lost in Counter(route for each in record.messages[:count] for route in each.to).items():
        state = states.get(route, RouteState())
        states[route] = replace(state, lost=state.lost + lost, refused=_still_waiting(state.refused, messages, route))
    return replace(record, messages=messages, routes=states)


def _bare(items: Iterable[Item]) -> tuple[Item, ...]:
    return tuple(replace(each, nodes=(), luns=()) for each in items)
