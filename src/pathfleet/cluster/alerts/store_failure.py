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
        #: The agent has not read the cluster's record, so the count of `outages` in its own one may be out of date.
        self._is_count_old = False
        #: The record must not take the message over while this node sends it.
        self._sending = asyncio.Lock()
        #: The alert, its message for the routes that have not accepted it, and the number of earlier outages.
        self._own_record = migrated(self._file.content, time.time())

    @property
    def accepted(self) -> tuple[str, ...]:
        """The routes that accepted the message about the current failure."""
        waiting = {route for message in self._own_record.messages for route in message.to}
        return tuple(route for alert in self._own_record.alerts.values() for route in alert.to if route not in waiting)

    async def step(
        self, why: str, now: Now, nodes: Sequence[str], cluster_record: Record, *, is_known_old: bool = False
    ) -> None:
        """Prepare the message if the failure lasts, and send it if it is the turn of this node.

        `is_known_old`: `cluster_record` is from before the start of the agent.
        """
        async with self._sending:
            self._is_count_old = is_known_old
            await self._step(why, now, nodes, cluster_record)

    async def _step(self, why: str, now: Now, nodes: Sequence[str], cluster_record: Record) -> None:
        """Act once in each turn: prepare the message about the failed store, and deliver it in the turns of this node.

        Turn 0 begins after `OUTAGE_SECONDS`, and only prepares. From turn 1 on, the `nodes` send one after the other.
        """
        self._own_record, _ = on_this_clock(self._own_record, now)
        self._since = min(self._since or now.time, now.time)  # the clock may have been set back
        turn = (now.time - self._since - OUTAGE_SECONDS) // TURN_SECONDS
        if turn < 0 or turn == self._turn or not now.routes:
            return
        self._turn = turn
        is_own_turn = turn > 0 and (turn - 1) % len(nodes) == nodes.index(self._node)
        is_prepared = bool(self._own_record.alerts)
        has_message_to_send = is_own_turn and self._own_record.messages
        if is_prepared and not has_message_to_send:
            return
        others = await self._ask()
        if others.works:
            return  # only this node is cut off, and the cluster reports that
        if not is_prepared:
            await self._save(self._new_record(why, now, cluster_record))
        self._note_accepted(others.accepted, now.time)
        if is_own_turn:
            await deliver_due(partial(self._due, now), self._deliver, partial(self._note, turn_start=now.time))

    def _due(self, now: Now) -> list[Attempt]:
        """Return the attempts of this turn. Other nodes learn which routes have the message, but no receivers."""
        return [replace(attempt, can_resume=False) for attempt in due_attempts(self._own_record, now.routes, now.time)]

    async def _note(self, result: Result, turn_start: int) -> None:
        """Keep a result. Its time is that of the turn, so that a refused message is due again in the next one."""
        if result.delivery:
            self._deliveries.append(result.delivery)
        await self._save(replace(result, time=turn_start).noted_in(self._own_record))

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

    def _new_record(self, why: str, now: Now, cluster_record: Record) -> Record:
        """Return a record with only the alert about the store and its message.

        The id of the message is the same on all nodes, so that a copy shows once, and is that of no other cluster or
        failure. It has no link, because the web UI needs the store to check a token.
        """
        condition = self.condition(f"{why}. No other node responded with a working cluster store")
        action = f"run `pathfleet store check` on {self._node}"
        condition = replace(condition, problem=replace(condition.problem, action=action, remedy=_MEANWHILE))
        announced = follow(Record(), replace(now, conditions=(condition,), page=None, history_page=None))
        # the routes and the times of their addition set this cluster apart from others
        id_parts = sorted(f"{name} {route.added}" for name, route in now.routes.items())
        # an old count could repeat the id of an earlier failure, which a mail program would hide; so add the hour
        if self._is_count_old:
            id_parts.append(str(now.time // 3600))
        name = message_id("begin", _ID, str(cluster_record.outages), *id_parts)
        return Record(
            alerts={_ID: replace(announced.alerts[_ID], message=name)},
            messages=tuple(replace(message, id=name) for message in announced.messages),
            outages=cluster_record.outages,
        )

    def _note_accepted(self, accepted: Iterable[str], now: int) -> None:
        """Note what other nodes sent. They do not report when, so this uses the time of the message."""
        for message in self._own_record.messages:
            for route in {*accepted}.intersection(message.to):
                self._own_record = outbox.accepted(self._own_record, route, message.id, min(message.time, now))

    async def _save(self, report: Record) -> None:
        self._own_record = report
        await self._file.keep(report)

    def added_to(self, cluster_record: Record) -> Record:
        """Return the cluster's record with this alert and its waiting message, so that the cluster sends its end.

        The node that adds them raises the count of `outages`. So another count shows that one has done it already.
        """
        if not self._own_record.alerts or cluster_record.outages != self._own_record.outages:
            return cluster_record
        return replace(
            self.with_results(cluster_record),
            alerts={**cluster_record.alerts, **self._own_record.alerts},
            messages=(*cluster_record.messages, *self._own_record.messages),
            outages=cluster_record.outages + 1,
        )

    def with_results(self, cluster_record: Record) -> Record:
        """Return the cluster's record with each route's result for the message about the store.

        So a route shows as working or failing, although the record could not be written then. A result from before the
        route's last success in that record is ignored.
        """
        for name, state in self._own_record.routes.items():
            last = cluster_record.routes.get(name, RouteState()).accepted or 0
            if state.accepted and state.accepted > last:
                # the empty id notes the success without removing a waiting message
                cluster_record = outbox.accepted(cluster_record, name, "", state.accepted)
            elif state.failing and state.failing > last:
                cluster_record = failing(cluster_record, name, state.error, state.failing)
        return cluster_record

    async def forget_if_done(self, cluster_record: Record) -> None:
        """Forget the alert about the store once the cluster's record has taken it over, or if it was never due.

        Call it when the store works again. The node that adds the alert to that record raises its count of `outages`,
        so a count that differs from the one stored with the alert shows the takeover.
        """
        async with self._sending:
            if self._is_count_old and self._own_record.alerts and _ID not in cluster_record.alerts:
                # An old count can differ because of an earlier failure, which is no takeover. So take the current
                # one, with which `added_to` adds this alert, and the cluster sends its end.
                await self._save(replace(self._own_record, outages=cluster_record.outages))
            self._is_count_old = False
            is_taken_over = cluster_record.outages != self._own_record.outages
            if self._own_record.alerts and (is_taken_over or await self._was_never_due()):
                await self._save(Record())
            if not self._own_record.alerts:
                self._since = None
                self._turn = -1

    async def _was_never_due(self) -> bool:
        """Return whether the store was back before any node had to send, so that neither message nor end is needed."""
        # an alert from the file has another start, and the earlier agent may have passed its first turn
        is_from_before_restart = any(alert.since != self._since for alert in self._own_record.alerts.values())
        if self._turn > 0 or is_from_before_restart or self.accepted:
            return False
        return not (await self._ask()).accepted

    async def learn_from_others(self, now: int) -> None:
        """Learn what other nodes sent, before the record takes the message over."""
        if self._own_record.messages:
            self._note_accepted((await self._ask()).accepted, now)
