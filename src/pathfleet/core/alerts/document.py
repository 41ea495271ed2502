"""Current alerts and the state of all routes, as the API returns them."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

from pathfleet.core.wire.wire import Severity

AlertState = Literal["waiting", "reported", "ending", "muted"]
AlertDelivery = Literal["sent", "handed-over", "unconfirmed", "no-target"]


class AlertEntry(Struct, frozen=True, rename="kebab"):
    """An alert. `since`: epoch seconds, null if unknown.

    `waiting`: not reported yet, because it may end soon. `ending`: its end is not reported yet, or not confirmed.
    `reported`: its message was due for the notification targets `to`. `delivery` says what became of it.
    It is null in the other states. `handed-over` means that Proxmox VE has taken the message.
    """

    id: str
    state: AlertState
    severity: Severity
    title: str
    effect: str = ""
    remedy: str = ""
    since: int | None = None
    nodes: tuple[str, ...] = ()
    to: tuple[str, ...] = ()
    delivery: AlertDelivery | None = None


class RouteEntry(Struct, frozen=True, rename="kebab"):
    """A notification target. `target`: its URL without secrets. Times are epoch seconds, null if there is none.

    `accepted`: the last success. `failing`: since when it refuses a message, with the last `error`. `waiting`:
    messages that it has not accepted yet. `lost`: messages that it did not accept within a day, since its last test.
    `remind_hours`: the interval of reminders, 0 without.
    """

    name: str
    target: str
    only_errors: bool
    accepted: int | None = None
    failing: int | None = None
    error: str | None = None
    waiting: int = 0
    lost: int = 0
    remind_hours: int = 0


class Overview(Struct, frozen=True):
    """All alerts, the worst first, and all notification targets. `trouble`: why alerts are not sent as usual.

    `rollout`: how many nodes have applied a new configuration, while others wait for their turn.
    `unread`: the notification targets are unknown or old.
    `suggested`: the URL of a further notification target that needs no set-up in this cluster.
    """

    alerts: tuple[AlertEntry, ...]
    routes: tuple[RouteEntry, ...]
    trouble: str | None = None
    rollout: str | None = None
    unread: bool = False
    suggested: str | None = None


class Sent(Struct, frozen=True):
    """The id of a test message that a server accepted.

    `targets`: those that Proxmox VE named as notified, null for other notification targets.
    """

    message: str
    targets: tuple[str, ...] | None = None
