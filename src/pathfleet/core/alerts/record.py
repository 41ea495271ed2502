"""The record of alerts, which the store has in `pathfleet-alerts.json`.

It has what was announced, the messages that some routes have not accepted yet, and the state of each route. It has no
secrets. A message is in the record before it is sent, so a restart or a failover loses none.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Severity
from pathfleet.core.wire import Count, Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-alerts.json"
#: A route that fails is tried again for this time.
RETRY_SECONDS: Final = 86_400
#: The delay after the first failure. It doubles up to the last one.
_FIRST_RETRY_SECONDS: Final = 30
_LAST_RETRY_SECONDS: Final = 1800

#: Below the limit of the store.
_SIZE_LIMIT: Final = 400 * 1024
_ITEMS_KEPT: Final = 100

Event = Literal["begin", "end", "reminder", "test"]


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
    left to the notifications of Proxmox VE. `unshown`: since when these do not cover it.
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


class Message(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A message that the routes `to` have not accepted yet. `about`: the message that it continues.

    `alerts` has the worst first, and `key` is that of the first.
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


class RouteState(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The last results of a route. It has been `failing` since this time, after `tries`, with this `error`.

    `lost`: the number of messages that it did not accept within a day.
    """

    accepted: Time | None = None
    failing: Time | None = None
    tries: Count = 0
    next_try: Time = 0
    error: str | None = None
    lost: Count = 0


class Record(Struct, frozen=True, omit_defaults=True):
    """The file. `reminded`: when each route got its last reminder.

    `outages`: how often the store itself was reported, which names the next message about it.
    """

    alerts: dict[str, Alert] = {}
    messages: tuple[Message, ...] = ()
    routes: dict[str, RouteState] = {}
    reminded: dict[str, Time] = {}
    outages: Count = 0


def due(record: Record, now: int) -> dict[str, Message]:
    """Return the next message of each route that can be tried. Each route gets its messages in order."""
    found: dict[str, Message] = {}
    for message in record.messages:
        for route in message.to:
            if route not in found and record.routes.get(route, RouteState()).next_try <= now:
                found[route] = message
    return found


def accepted(record: Record, route: str, message: str, now: int) -> Record:
    """Return the record after a route accepted a message."""
    lost = record.routes.get(route, RouteState()).lost
    return replace(
        record,
        messages=_without(record.messages, route, {message}),
        routes={**record.routes, route: RouteState(accepted=now, lost=lost)},
    )


def refused(record: Record, route: str, error: str, now: int) -> Record:
    """Return the record after a route failed. After a day, it loses the message, and the next one is tried."""
    before = record.routes.get(route, RouteState())
    old = {each.id for each in record.messages if route in each.to and now - each.time >= RETRY_SECONDS}
    pause = min(_FIRST_RETRY_SECONDS << min(before.tries, 16), _LAST_RETRY_SECONDS)
    state = RouteState(
        before.accepted, before.failing or now, before.tries + 1, now + pause, error, before.lost + len(old)
    )
    return replace(record, messages=_without(record.messages, route, old), routes={**record.routes, route: state})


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
        alerts = {name: replace(each, items=_bare(each.items)) for name, each in record.alerts.items()}
        messages = tuple(replace(each, alerts=_bare(each.alerts[:_ITEMS_KEPT])) for each in record.messages)
        record = replace(record, alerts=alerts, messages=messages)
    if len(msgspec.json.encode(record.alerts)) > _SIZE_LIMIT * 0.8:
        alerts = {name: each if each.items[1:] else replace(each, items=()) for name, each in record.alerts.items()}
        record = replace(record, alerts=alerts)
    while len(content := msgspec.json.encode(record, order="sorted")) > _SIZE_LIMIT and record.messages:
        record = replace(record, messages=record.messages[len(record.messages) // 10 + 1 :])
    return content


def _bare(items: Iterable[Item]) -> tuple[Item, ...]:
    return tuple(replace(each, nodes=(), luns=()) for each in items)
