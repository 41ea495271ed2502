"""The record of alerts, which the store has in `pathfleet-alerts.json`.

It has what was announced, the messages that some routes have not accepted yet, and the state of each route. It has no
secrets. A message is in the record before it is sent, so a restart or a failover loses none.
"""

from __future__ import annotations

import hashlib
from collections import Counter
from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.text.length import Outline
from pathfleet.core.wire.wire import Count, Severity, Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-alerts.json"
#: A route is a problem if it has refused a message for this time, which takes this many tries.
_FAILING_SECONDS: Final = 180
FAILING_TRIES: Final = 4

#: Below the limit of the store.
_SIZE_LIMIT: Final = 400 * 1024
_ITEMS_KEPT: Final = 100
#: An item lists this number of LUNs.
LUNS_KEPT: Final = 50

#: A guest as its node and its name.
Guest = tuple[str, str]
Event = Literal["begin", "end", "reminder", "test"]
#: For each LUN of an item: how many of its nodes expect it, how many have it, and the paths that these expect in all.
#: Empty if that is unknown.
Expected = tuple[tuple[Count, Count, Count], ...]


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


class Interruption(Struct, frozen=True, omit_defaults=True):
    """The time for which the users of an outage on some `nodes` were without I/O.

    `guests` and `luns` are the first few of them. `was_queued`: the nodes were known to hold that I/O, and kept
    reporting. `queued_until`: when the first of them can stop holding it. `is_background`: that of its cause.
    `silent`: the nodes without a report that it probably included, each with its first few last known guests.
    `awaits_queue`: it is not known yet whether the nodes hold that I/O. `other_luns`: the further LUNs of its cause.
    With `LUNS_KEPT` in both lists together, it can have more. `is_intermittent`: I/O ran again in between.
    `is_start_unseen`, `is_end_unseen`: no node was watched just before that time, so the true one can be earlier.
    """

    start: Time
    nodes: tuple[str, ...]
    guests: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    end: Time | None = None
    was_queued: bool = False
    queued_until: Time | None = None
    is_background: bool = False
    silent: dict[str, tuple[str, ...]] = {}
    awaits_queue: bool = False
    other_luns: tuple[str, ...] = ()
    is_intermittent: bool = False
    is_start_unseen: bool = False
    is_end_unseen: bool = False


class Alert(Struct, frozen=True, omit_defaults=True):
    """A problem. `since`: epoch seconds. `message`: the id of the message that announced it, to the routes `to`.

    `over`: when it was first absent. `items`: how it was announced. `muted`: when
    it was muted after that. `spread`: when further nodes were last announced. `marks`: its failures or
    guests that were announced, last at `marked`. `waits`: since when further ones are not. `eased`: since when an
    error is none, although its problem goes on. `expected`: what its nodes expected of its LUNs when it was announced.

    `state.py` makes one state of `message`, `over`, `eased` and `muted`. `down` and `is_slow` are as in `Condition`.

    `impact`: the marks of the outage that it has announced. `provisional`: when that was, if its cause had not
    settled. `outlasted`: when a wider alert ended without it, until it is sent again. `is_narrowed`: it closes
    because only a smaller part is still blamed.

    `part_of`: the wider alert that includes it. `interruption`: that of its outage, until its outcome is sent.
    `is_mistimed`: a clock was set since its start, so its duration is unknown.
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
    marks: tuple[str, ...] = ()
    marked: Time | None = None
    waits: Time | None = None
    eased: Time | None = None
    expected: Expected = ()
    #: Always set, even if empty, because a reader takes a row without it for one that needs a migration.
    down: str | None = None
    is_slow: bool = False
    #: Only stored rows have it. `migrations.alerts` moves it to `muted`.
    silenced: Time | None = None
    impact: str = ""
    provisional: Time | None = None
    outlasted: Time | None = None
    is_narrowed: bool = False
    part_of: str | None = None
    interruption: Interruption | None = None
    is_mistimed: bool = False
    #: The LUN to which a path of its LUN has led.
    other_lun: str = ""
    #: It is from before an upgrade, and no problem has had its id since. So its problem may go on under another id.
    is_inherited: bool = False
    #: Those that have been without I/O, until a message has their outcome.
    guests: tuple[Guest, ...] = ()


class Failover(Struct, frozen=True):
    """A failure of a shared `part`, with its `name` in words, that was too short for an alert."""

    part: str
    name: str
    start: Time
    end: Time


class Message(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A message that the routes `to` have not accepted yet. `about`: the message that it continues.

    `alerts` has the worst first, and `key` is that of the first. `topic`: the title without the cluster, the severity
    and the word for `is_resolved`. `reached`: that of its `Refusal`, while it is tried again.
    `is_quiet`: it changes the state of alerts for programs, but has no news for a person.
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
    is_quiet: bool = False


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
    each message that waits.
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

    `outages`: how often the store itself was reported, which names the next message about it.
    `failovers` wait for their summary, which was last sent at `summarized`.
    """

    alerts: dict[str, Alert] = {}
    messages: tuple[Message, ...] = ()
    routes: dict[str, RouteState] = {}
    reminded: dict[str, Time] = {}
    outages: Count = 0
    failovers: tuple[Failover, ...] = ()
    summarized: Time = 0


def failing_routes(record: Record) -> tuple[tuple[str, str], ...]:
    """Return the routes that have lost a message or keep refusing one, each with the reason."""
    found = []
    for name, state in sorted(record.routes.items()):
        lasts = any(each.last - each.since >= _FAILING_SECONDS for each in state.refused.values())
        why = [f"it lost {state.lost} message{'s' * (state.lost > 1)}"] if state.lost else []
        if lasts or (not state.refused and state.tries >= FAILING_TRIES):
            why.append(f"its last refusal: {state.error}")
        if why:
            found.append((name, "; ".join(why)))
    return tuple(found)


def still_waiting(refusals: Mapping[str, Refusal], messages: Iterable[Message], route: str) -> dict[str, Refusal]:
    """Return the refusals of those messages that a route has yet to accept."""
    return {each.id: refusals[each.id] for each in messages if route in each.to and each.id in refusals}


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
            name: replace(each, items=_bare(each.items), expected=(), impact="", interruption=None, guests=())
            for name, each in record.alerts.items()
        }
        messages = tuple(replace(each, alerts=_bare(each.alerts[:_ITEMS_KEPT])) for each in record.messages)
        record = replace(record, alerts=alerts, messages=messages)
    if len(msgspec.json.encode(record.alerts)) > _SIZE_LIMIT * 0.8:
        repeating = (name for name, alert in record.alerts.items() if len(alert.items) == 1)
        alerts = record.alerts | {name: replace(record.alerts[name], items=()) for name in repeating}
        alerts |= {name: replace(alert, down="") for name, alert in alerts.items() if alert.message}
        record = replace(record, alerts=alerts)
    while len(content := msgspec.json.encode(record, order="sorted")) > _SIZE_LIMIT and record.messages:
        record = _without_oldest(record, len(record.messages) // 10 + 1)
    return content


def _without_oldest(record: Record, count: int) -> Record:
    messages, states = record.messages[count:], dict(record.routes)
    for route, lost in Counter(route for each in record.messages[:count] for route in each.to).items():
        state = states.get(route, RouteState())
        states[route] = replace(state, lost=state.lost + lost, refused=still_waiting(state.refused, messages, route))
    return replace(record, messages=messages, routes=states)


def _bare(items: Iterable[Item]) -> tuple[Item, ...]:
    return tuple(replace(each, nodes=(), luns=()) for each in items)


def tested(record: Record, route: str, now: int) -> Record:
    """Return the record after a route accepted a test: its losses are known, and all that waits is tried at once."""
    before = record.routes.get(route, RouteState())
    refusals = {name: replace(each, next_try=now) for name, each in before.refused.items()}
    state = RouteState(accepted=now, error=before.error if refusals else None, refused=refusals)
    return replace(record, routes={**record.routes, route: state})


def message_id(event: str, *about: str) -> str:
    """Return the Message-ID of an event. It is always the same, so that mail clients show a repetition once."""
    digest = hashlib.sha256("\n".join((event, *about)).encode()).hexdigest()
    return f"<{digest[:40]}@alerts.pathfleet>"
