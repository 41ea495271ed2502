"""Report a failure of the store itself, when the record of alerts cannot be written.

All nodes prepare the same message. In turn, they send it to the routes that did not accept it from another node. When
the store is back, one of them writes the alert to the record, which sends what is left, and the end. So both arrive,
whichever nodes crash. The message is repeated only if the node that sent it does not respond. A failure that ends
before the first turn has no message.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable, Sequence
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.alerts.courier import Attempt, Result, deliver_due, due_attempts
from pathfleet.cluster.alerts.routes import failing
from pathfleet.core.alerts import outbox
from pathfleet.core.alerts.clock_steps import on_this_clock
from pathfleet.core.alerts.conditions import Condition, only_for_alert
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.alerts.record import Record, RouteState, message_id
from pathfleet.core.alerts.situation import Now
from pathfleet.core.matrix.causes import STORE_TITLE
from pathfleet.migrations.alerts import migrated
from pathfleet.system.alerts.deliver import Deliver
from pathfleet.system.process.state_file import KeptFile

#: A restart of the store takes less time.
OUTAGE_SECONDS: Final = 90
#: Nodes take turns with this interval, which is longer than a delivery. The first turn is one interval later, because
#: nodes do not notice the failure at the same time.
TURN_SECONDS: Final = 30
_ID: Final = "store"
_MEANWHILE: Final = "Until the cluster store works, each node reports only its own lost LUNs, stalls and failed I/O."


class Elsewhere(Struct, frozen=True):
    """Whether the cluster store `works` on other nodes, and the notification targets that `accepted` the message."""

    works: bool = False
    accepted: tuple[str, ...] = ()

    @classmethod
    def of(cls, nodes: Sequence[Elsewhere]) -> Elsewhere:
        """Return the answers of several nodes as one."""
        return cls(any(node.works for node in nodes), tuple({route for node in nodes for route in node.accepted}))


#: Asks the other nodes.
Ask = Callable[[], Awaitable[Elsewhere]]


class StoreFailureAlert:
    """The message about a failure of the store. A file in `directory` keeps it over a restart."""

    def __init__(self, node: str, deliver: Deliver, ask: Ask, directory: Path | None = None) -> None:
        self._node = node
        self._deliver = deliver
        self._ask = ask
        self._file = KeptFile(directory, "outage", Record(), if_damaged="replace")
        self._since: int | None = None  # when this node first noticed the failure
        self._turn = -1  # the last one that it has handled; turn 0 only prepares the message
        self._deliveries: list[Delivery] = []
        #: The report was prepared without the record, so its number of earlier outages may be out of date.
        self._is_count_old = False
        #: The record must not take the message over while this node sends it.
        self._sending = asyncio.Lock()
        #: The alert, its message for the routes that have not accepted it, and the number of earlier outages.
        self._report = migrated(self._file.content, time.time())

    @property
    def accepted(self) -> tuple[str, ...]:
        """The routes that accepted the message about the current failure."""
        waiting = {route for message in self._report.messages for route in message.to}
        return tuple(route for alert in self._report.alerts.values() for route in alert.to if route not in waiting)

    async def step(
        self, why: str, now: Now, nodes: Sequence[str], known: Record, *, is_known_old: bool = False
    ) -> None:
        """Prepare the message if the failure lasts, and send it if it is the turn of this node.

        `is_known_old`: the `known` record is from before the start of the agent.
        """
        async with self._sending:
            self._is_count_old = is_known_old
            await self._step(why, now, nodes, known)

    async def _step(self, why: str, now: Now, nodes: Sequence[str], known: Record) -> None:
        """Act once in each turn: prepare the message, and deliver it if the turn is this node's."""
        self._report, _ = on_this_clock(self._report, now)
        self._since = min(self._since or now.time, now.time)  # the clock may have been set back
        turn = (now.time - self._since - OUTAGE_SECONDS) // TURN_SECONDS
        if turn < 0 or turn == self._turn or not now.routes:
            return
        self._turn = turn
        is_own_turn = turn > 0 and (turn - 1) % len(nodes) == nodes.index(self._node)
        is_prepared = bool(self._report.alerts)
        if is_prepared and not (is_own_turn and self._report.messages):
            return
        others = await self._ask()
        if others.works:
            return  # only this node is cut off, and the cluster reports that
        if not is_prepared:
            await self._keep(self._prepared(why, now, known))
        self._note_accepted(others.accepted, now.time)
        if is_own_turn:
            await deliver_due(partial(self._due, now), self._deliver, partial(self._note, turn_start=now.time))

    def _due(self, now: Now) -> list[Attempt]:
        """Return the attempts of this turn. Other nodes learn which routes have the message, but no receivers."""
        return [replace(attempt, can_resume=False) for attempt in due_attempts(self._report, now.routes, now.time)]

    async def _note(self, result: Result, turn_start: int) -> None:
        """Keep a result. Its time is that of the turn, so that a refused message is due again in the next one."""
        if result.delivery:
            self._deliveries.append(result.delivery)
        await self._keep(replace(result, time=turn_start).noted_in(self._report))

    def take_deliveries(self) -> list[Delivery]:
        """Return the deliveries since the last call, for their list in the store."""
        taken = self._deliveries
        self._deliveries = []
        return taken

    def condition(self, why: str) -> Condition:
        """Return the failure as a problem."""
        effect = f"{self._node} cannot use it: {why}."
        remedy = f"Run `pathfleet store check` there. {_MEANWHILE}"
        problem = only_for_alert(_ID, "error", STORE_TITLE, remedy)
        return Condition(problem=problem, kind=_ID, effect=effect, since=self._since)

    def _prepared(self, why: str, now: Now, known: Record) -> Record:
        """Return the alert and its message. Its id is the same on all nodes, and in no other cluster.

        It has no link, because the web UI needs the store to check a token.
        """
        condition = self.condition(f"{why}. No other node responded with a working cluster store")
        action = f"run `pathfleet store check` on {self._node}"
        condition = replace(condition, problem=replace(condition.problem, action=action, remedy=_MEANWHILE))
        announced = follow(Record(), replace(now, conditions=(condition,), page=None, history_page=None))
        id_parts = sorted(f"{name} {route.added}" for name, route in now.routes.items())
        if self._is_count_old:  # with the id of an earlier failure, a mail program would hide the message
            id_parts.append(str(now.time // 3600))
        name = message_id("begin", _ID, str(known.outages), *id_parts)
        return Record(
            {_ID: replace(announced.alerts[_ID], message=name)},
            tuple(replace(message, id=name) for message in announced.messages),
            outages=known.outages,
        )

    def _note_accepted(self, accepted: Iterable[str], now: int) -> None:
        """Note what other nodes sent. They do not report when, so this uses the time of the message."""
        for message in self._report.messages:
            for route in {*accepted}.intersection(message.to):
                self._report = outbox.accepted(self._report, route, message.id, min(message.time, now))

    async def _keep(self, report: Record) -> None:
        self._report = report
        await self._file.keep(report)

    def added_to(self, known: Record) -> Record:
        """Return the cluster's record with this alert and its waiting message, unless another node has added them."""
        if not self._report.alerts or known.outages != self._report.outages:
            return known
        return replace(
            self.with_results(known),
            alerts={**known.alerts, **self._report.alerts},
            messages=(*known.messages, *self._report.messages),
            outages=known.outages + 1,
        )

    def with_results(self, known: Record) -> Record:
        """Return the record with each route's result for this message, unless the record has a later success."""
        for name, state in self._report.routes.items():
            last = known.routes.get(name, RouteState()).accepted or 0
            if state.accepted and state.accepted > last:
                known = outbox.accepted(known, name, "", state.accepted)
            elif state.failing and state.failing > last:
                known = failing(known, name, state.error, state.failing)
        return known

    async def forget_if_done(self, known: Record) -> None:
        """Forget the failure after the store works again, unless the cluster's record still needs the alert."""
        async with self._sending:
            if self._is_count_old and self._report.alerts and _ID not in known.alerts:
                # with the current count, `added_to` adds the alert, which still needs its end
                await self._keep(replace(self._report, outages=known.outages))
            self._is_count_old = False
            is_in_record = known.outages != self._report.outages
            if self._report.alerts and (is_in_record or await self._was_never_due()):
                await self._keep(Record())
            if not self._report.alerts:
                self._since = None
                self._turn = -1

    async def _was_never_due(self) -> bool:
        """Return whether the failure ended before the first turn, and no other node has sent its message."""
        is_from_before_restart = any(alert.since != self._since for alert in self._report.alerts.values())
        if self._turn > 0 or is_from_before_restart or self.accepted:
            return False
        return not (await self._ask()).accepted

    async def learn_from_others(self, now: int) -> None:
        """Learn what other nodes sent, before the record takes the message over."""
        if self._report.messages:
            self._note_accepted((await self._ask()).accepted, now)
