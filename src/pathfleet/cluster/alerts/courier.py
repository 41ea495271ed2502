"""The one loop that delivers the due messages of a record, and has each result noted.

Three deciders use it, because each survives another failure: `sender` decides for the cluster, `node_sender` for a
node without the store, and `store_failure` about the store itself. Each keeps its record in its own place.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable, Iterable, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.alerts import deliveries, outbox
from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.record import Message, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import PathfleetError
from pathfleet.system.alerts.deliver import Deliver, PartlyDelivered

log = logging.getLogger(__name__)

#: While a route hangs, the others get their new messages with this interval.
_STEP_SECONDS: Final = 2.0


class Attempt(Struct, frozen=True):
    """One try to deliver a message to the route with this `name`."""

    name: str
    route: Route
    message: Message
    #: It comes before the next regular try, because another node has failed.
    is_early: bool = False
    #: Whichever node tries next will know the receivers that this try has reached.
    can_resume: bool = True


class Result(Struct, frozen=True):
    """The end of an attempt: a finished `delivery`, or the `error` for which it needs another try.

    `reached`: the receivers that have the message despite the error.
    """

    attempt: Attempt
    time: int
    delivery: Delivery | None = None
    error: str = ""
    reached: tuple[str, ...] = ()

    def noted_in(self, record: Record) -> Record:
        """Return a record with this result, unless its message no longer waits there."""
        name = self.attempt.name
        message_id = self.attempt.message.id
        if not outbox.is_waiting(record, name, message_id):
            return record
        if self.delivery:
            return outbox.accepted(record, name, message_id, self.time)
        return outbox.refused(record, name, self.error, self.time, message_id, reached=self.reached)


def due_attempts(record: Record, routes: Mapping[str, Route], now: int) -> list[Attempt]:
    """Return the next attempt of each route that has one, and has not been removed."""
    due = outbox.due(record, now)
    return [Attempt(name, routes[name], message) for name, message in due.items() if name in routes]


async def deliver_due(
    due: Callable[[], Iterable[Attempt]],
    deliver: Deliver,
    note: Callable[[Result], Awaitable[None]],
    *,
    while_waiting: Callable[[], Awaitable[None]] | None = None,
    step_seconds: float = _STEP_SECONDS,
    wall_clock: Callable[[], float] = time.time,
) -> None:
    """Deliver until nothing is `due`. Each route has one attempt at a time, so one that hangs delays no other.

    `while_waiting` runs after each step in which no attempt has ended. Its calls and those of `note` never overlap.
    Raises what these two raise.
    """
    running: dict[str, asyncio.Task[None]] = {}
    writing = asyncio.Lock()

    async def deliver_and_note(attempt: Attempt) -> None:
        result = await deliver_once(attempt, deliver, wall_clock)
        async with writing:
            await note(result)

    try:
        while True:
            for attempt in due():
                if attempt.name not in running:
                    running[attempt.name] = asyncio.create_task(deliver_and_note(attempt))
            if not running:
                return
            await asyncio.wait(running.values(), timeout=step_seconds, return_when=asyncio.FIRST_COMPLETED)
            ended = [name for name, task in running.items() if task.done()]
            for name in ended:
                running.pop(name).result()
            if while_waiting and not ended:
                async with writing:
                    await while_waiting()
    except asyncio.CancelledError:
        for task in running.values():
            task.cancel()
        raise
    finally:  # after an error the others run to their end, because a cancelled delivery could have been accepted
        await asyncio.gather(*running.values(), return_exceptions=True)


async def deliver_once(attempt: Attempt, deliver: Deliver, wall_clock: Callable[[], float]) -> Result:
    """Make an attempt, log it, and return its result."""
    message = attempt.message
    try:
        targets = await deliver(attempt.route, message)
    except PathfleetError as error:
        log.warning("alert-not-delivered route=%s message=%s error=%s", attempt.route.target, message.id, error)
        return _after_refusal(attempt, error, int(wall_clock()))
    event = "alert-unconfirmed" if targets == () else "alert-delivered"  # Proxmox VE can name no target
    log.info("%s route=%s message=%s title=%r", event, attempt.route.target, message.id, message.title)
    now = int(wall_clock())
    return Result(attempt, now, deliveries.of_message(message, attempt.name, "sent", now, targets=targets))


def _after_refusal(attempt: Attempt, error: PathfleetError, now: int) -> Result:
    """Return the result of a refused attempt. It is final if another try would send some receivers a copy."""
    if not isinstance(error, PartlyDelivered):
        return Result(attempt, now, error=str(error), reached=attempt.message.reached)
    can_retry_the_rest = error.reached and (attempt.can_resume or error.may_repeat)
    if can_retry_the_rest:
        return Result(attempt, now, error=str(error), reached=error.reached)
    partly = deliveries.of_message(attempt.message, attempt.name, "partly", now, str(error), targets=error.targets)
    return Result(attempt, now, partly)
