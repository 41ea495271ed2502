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
from msgspec import Struct, field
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
    """The time for which the users of an outage on some nodes were without I/O."""

    start: Time
    nodes: tuple[str, ...]
    guests: tuple[str, ...] = ()  # only the first few
    luns: tuple[str, ...] = ()  # only the first few
    end: Time | None = None
    was_queued: bool = False  # the nodes were known to hold that I/O, and kept reporting
    queued_until: Time | None = None  # when the first node can stop holding it
    is_background: bool = False  # its cause shares the outage with a more urgent one
    #: The nodes without a report that it probably included, each with its first few last known guests.
    silent: dict[str, tuple[str, ...]] = {}
    #: It is not known yet whether the nodes hold that I/O.
    is_queue_unknown: bool = field(default=False, name="awaits_queue")
    #: The further LUNs of its cause. With `LUNS_KEPT` in both lists together, it can have more.
    other_luns: tuple[str, ...] = ()
    is_intermittent: bool = False  # I/O ran again in between
    is_start_unseen: bool = False  # no node was watched just before its start, so the true one can be earlier
    is_end_unseen: bool = False  # the same for its end


class Alert(Struct, frozen=True, omit_defaults=True):
    """A row of the record: a problem, and how it was announced. Times are epoch seconds.

    `state.py` makes one state of `message`, `absent_since`, `milder_since` and `muted`.
    """

    title: str
    kind: str
    severity: Severity
    since: Time
    nodes: tuple[str, ...] = ()
    message: str | None = None  # the id of the message that announced it
    to: tuple[str, ...] = ()  # the routes of its messages
    absent_since: Time | None = field(default=None, name="over")  # since when its problem is no longer found
    items: tuple[Item, ...] = ()  # how it was announced
    muted: Time | None = None  # when it was muted after its announcement
    #: When it last changed in a way that needs a new message id, such as by further nodes or a better cause.
    revised_at: Time | None = field(default=None, name="spread")
    marks: tuple[str, ...] = ()  # its failures or guests that were announced
    marks_sent_at: Time | None = field(default=None, name="marked")  # when the `marks` were last announced
    #: Since when further failures or guests wait for a message.
    unsent_since: Time | None = field(default=None, name="waits")
    #: Since when an error is milder, although its problem goes on.
    milder_since: Time | None = field(default=None, name="eased")
    expected: Expected = ()  # what its nodes expected of its LUNs when it was announced
    #: The part that its title calls down. Always set, even if empty, or a reader would migrate the row.
    down: str | None = None
    is_slow: bool = False  # it is about latency
    silenced: Time | None = None  # only stored rows have it; `migrations.alerts` moves it to `muted`
    impact: str = ""  # the marks of the outage that it has announced
    provisional: Time | None = None  # when it announced that outage, if its cause had not settled
    outlasted: Time | None = None  # when a wider alert ended without it, until it is sent again
    is_narrowed: bool = False  # it closes because only a smaller part is still blamed
    part_of: str | None = None  # the wider alert that includes it
    interruption: Interruption | None = None  # that of its outage, until its outcome is sent
    is_mistimed: bool = False  # a clock was set since its start, so its duration is unknown
    other_lun: str = ""  # the LUN to which a path of its LUN has led
    #: It is from before an upgrade, and no problem has had its id since. So its problem may go on under another id.
    is_inherited: bool = False
    guests: tuple[Guest, ...] = ()  # those that have been without I/O, until a message has their outcome

    @property
    def is_announced(self) -> bool:
        """Whether a message has named it."""
        return bool(self.message)

    @property
    def is_named_only_in_update(self) -> bool:
        """Whether it has had no message of its own, because it is a further cause of an announced outage."""
        return self.message == _NO_OWN_MESSAGE

    def named_in_update(self) -> Alert:
        """Return it as announced by an update. It keeps a message of its own, if it has one."""
        return replace(self, message=self.message or _NO_OWN_MESSAGE)

    def with_unsent_users(self, now: int) -> Alert:
        """Return it with further users that need a page, which no pause after an earlier message may delay."""
        return replace(self, unsent_since=now, marks_sent_at=None)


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
    """A message was refused `tries` times, `since` until `last`.

    `tries_when_overtaken`: its tries before the route first accepted another message, 0 until then.
    `is_too_long`: the reason that the server gave can mean that. `reached`: marks of the receivers that have it.
    """

    since: Time
    last: Time
    tries: Count = 0
    next_try: Time = 0
    tries_when_overtaken: Count = field(default=0, name="passed")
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
    """Return the routes that have lost a message or keep refusing one, each with the reason for an admin."""
    failing = []
    for name, state in sorted(record.routes.items()):
        reasons = []
        if state.lost:
            reasons.append(f"it lost {state.lost} {'messages' if state.lost > 1 else 'message'}")
        refuses_for_long = any(refusal.last - refusal.since >= _FAILING_SECONDS for refusal in state.refused.values())
        # without a waiting message that it has refused, only its count of tries shows a lasting failure
        if refuses_for_long or (not state.refused and state.tries >= FAILING_TRIES):
            reasons.append(f"its last refusal: {state.error}")
        if reasons:
            failing.append((name, "; ".join(reasons)))
    return tuple(failing)


def still_waiting(refusals: Mapping[str, Refusal], messages: Iterable[Message], route: str) -> dict[str, Refusal]:
    """Return the refusals of those messages that a route has yet to accept."""
    waiting = (message.id for message in messages if route in message.to)
    return {name: refusals[name] for name in waiting if name in refusals}


FORM: Final = Form(FILE, msgspec.json.Decoder(Record).decode, "it is unknown which alerts were sent", "alerts")


def decode(content: bytes | None) -> Record:
    """Return the record. One that cannot be read is empty, so all current problems are reported again."""
    with suppress(Malformed):
        return FORM.read(content) or Record()
    return Record()


def encode(record: Record) -> bytes:
    """Return the content of the file. A record that is too large loses details first, and its oldest messages last."""
    if len(msgspec.json.encode(record)) > _SIZE_LIMIT:
        record = _without_long_lists(record)
    if len(msgspec.json.encode(record.alerts)) > _SIZE_LIMIT * 0.8:
        record = _without_repetitions(record)
    while len(content := msgspec.json.encode(record, order="sorted")) > _SIZE_LIMIT and record.messages:
        record = _without_oldest(record, len(record.messages) // 10 + 1)
    return content


def _without_long_lists(record: Record) -> Record:
    """Return a smaller record, without the lists of nodes, LUNs and users that only add detail to its alerts."""
    alerts = {
        name: replace(
            alert, items=_without_nodes_and_luns(alert.items), expected=(), impact="", interruption=None, guests=()
        )
        for name, alert in record.alerts.items()
    }
    messages = tuple(
        replace(message, alerts=_without_nodes_and_luns(message.alerts[:_ITEMS_KEPT])) for message in record.messages
    )
    return replace(record, alerts=alerts, messages=messages)


def _without_repetitions(record: Record) -> Record:
    """Return a smaller record, so that the alerts about 1,000 silent nodes fit into the store.

    It drops a single item, which `item_of` can make again from its alert, and `down`, which the title has too.
    """
    repeating = (name for name, alert in record.alerts.items() if len(alert.items) == 1)
    alerts = record.alerts | {name: replace(record.alerts[name], items=()) for name in repeating}
    alerts |= {name: replace(alert, down="") for name, alert in alerts.items() if alert.is_announced}
    return replace(record, alerts=alerts)


def _without_oldest(record: Record, count: int) -> Record:
    """Return the record without its oldest messages, which count as lost for their routes."""
    messages = record.messages[count:]
    states = dict(record.routes)
    for route, lost in Counter(route for message in record.messages[:count] for route in message.to).items():
        state = states.get(route, RouteState())
        states[route] = replace(state, lost=state.lost + lost, refused=still_waiting(state.refused, messages, route))
    return replace(record, messages=messages, routes=states)


def _without_nodes_and_luns(items: Iterable[Item]) -> tuple[Item, ...]:
    return tuple(replace(item, nodes=(), luns=()) for item in items)


def tested(record: Record, route: str, now: int) -> Record:
    """Return the record after a route accepted a test. Its losses are cleared, and its refused messages are due."""
    before = record.routes.get(route, RouteState())
    refusals = {name: replace(refusal, next_try=now) for name, refusal in before.refused.items()}
    state = RouteState(accepted=now, error=before.error if refusals else None, refused=refusals)
    return replace(record, routes={**record.routes, route: state})


def message_id(event: str, *about: str) -> str:
    """Return the Message-ID of an event. It is always the same, so that mail clients show a repetition once."""
    digest = hashlib.sha256("\n".join((event, *about)).encode()).hexdigest()
    return f"<{digest[:40]}@alerts.pathfleet>"


#: The stored `message` of an alert that only an update has named.
_NO_OWN_MESSAGE: Final = message_id("unpaged")
