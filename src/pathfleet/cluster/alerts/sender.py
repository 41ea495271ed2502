"""Send alerts for the cluster. Every node decides what is due, and the first online one sends it.

The sender holds a lock of the store. It writes a message to the record before it sends it, and the server's OK
afterwards. So another node can continue at any time. An outage waits for no turn, and only briefly for the lock.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Iterator, Mapping
from datetime import UTC, datetime
from functools import partial
from typing import Final

from msgspec.structs import replace

from pathfleet.__about__ import __version__
from pathfleet.cluster.alerts import deliveries as alert_deliveries
from pathfleet.cluster.alerts import record_file
from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.alerts.courier import Attempt, Result, deliver_due, deliver_once, due_attempts
from pathfleet.cluster.alerts.store_failure import Outage
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import deliveries, grouping, node_impact, outbox, record, routes, rows
from pathfleet.core.alerts.aftermath import run_states
from pathfleet.core.alerts.conditions import Condition, heir
from pathfleet.core.alerts.deadline import undelivered_outages, waiting_outages
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.document import Overview
from pathfleet.core.alerts.log_lines import log_lines
from pathfleet.core.alerts.overview import UNREAD, overview
from pathfleet.core.alerts.record import Alert, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.senders import has_running_agent, has_yielding_sender, is_outlier, later_senders
from pathfleet.core.alerts.situation import Now
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.errors import Conflict, LockBusy, Malformed, StoreError
from pathfleet.store import Store, keep_aside
from pathfleet.store.common.extras import extras
from pathfleet.system.alerts.deliver import Deliver

log = logging.getLogger(__name__)

STEP_SECONDS: Final = 5.0
#: If the first node does not send what is due, the next one does it after this time.
TURN_SECONDS: Final = 15
#: All further nodes share the last turn, because any number of agents before them can be silent.
_LAST_PLACE: Final = 3
#: An outage waits this long for the lock, and one step more for each place. Its holder may have crashed.
_LOCK_SECONDS: Final = 10
#: No delivery starts later than this under one lock, which expires after a minute.
_WORK_SECONDS: Final = 25.0
#: The same for a route that fails. It may hang, and other routes would wait for the next lock.
_FAILING_WORK_SECONDS: Final = 5.0


def _reports_no_daemon(column: Column, now: float) -> bool:
    lacks_daemon = column.daemon in (Daemon.NOT_RUNNING, Daemon.NOT_RESPONDING, Daemon.NOT_INSTALLED)
    return lacks_daemon and has_running_agent(column, now)


class ClusterSender:
    """The alerts of the cluster. `routes` and `record` are as last read from the store.

    `outage` has what this node has sent about a failure of the store, which the record continues.
    `senders` returns the nodes that send alerts, or None if all do.
    """

    def __init__(
        self,
        store: Store,
        live: Live,
        deliver: Deliver,
        outage: Outage,
        *,
        clock: Callable[[], float] = time.monotonic,
        wall_clock: Callable[[], float] = time.time,
        senders: Callable[[], list[str] | None] = lambda: None,
    ) -> None:
        self._senders = senders
        self.routes: Mapping[str, Route] = {}
        self.record = Record()
        #: Returns the alerts that this node has sent without the store, and is about to hand over.
        self.sent_alone: Callable[[], Record] = Record
        #: Returns whether the time of day has just been set. It notices that only when it is called.
        self.has_clock_stepped: Callable[[], bool] = lambda: False
        self.conditions = Conditions(live, wall_clock=wall_clock)
        self._store = store
        self._live = live
        self.deliver = deliver
        self._clock = clock
        self._wall_clock = wall_clock
        self._revision: str | None = None
        self._read_at = -1
        #: A later release wrote the record. This node then keeps its own in memory, and sends only as the first node.
        self._is_later = False
        self._due_since: float | None = None
        #: Since when an outage waits for the lock.
        self._locked_out_since: float | None = None
        #: The waiting messages that this node could not deliver, by route and id.
        self._failed_here: set[tuple[str, str]] = set()
        #: The failed tries of a later release that this node has followed with one of its own, by route and id.
        self._followed_tries: dict[tuple[str, str], int] = {}
        #: When each condition was first seen.
        self._began: dict[str, int] = {}
        #: What servers accepted, by route and message, until the store has it.
        self._accepted: dict[tuple[str, str], Result] = {}
        #: Finished deliveries that their list does not have yet.
        self._unlisted: list[deliveries.Delivery] = []
        self.outage = outage
        self._trouble: str | None = None
        #: Without routes, the record that this node follows in memory once `reported` is asked for.
        self._unsent: Record | None = None

    async def run(self) -> None:
        """Send alerts until cancelled."""
        self._began, self._due_since = {}, None  # other nodes may have sent for a long time
        while True:
            await asyncio.sleep(STEP_SECONDS)
            await self.step()

    async def step(self) -> None:
        """Send what is due, if it is this node's turn. An error of the store is logged once."""
        trouble = None
        try:
            if self._live.outage and self._read_at < 0 and not self._live.trouble:  # it rejects only writes
                await self._read()
            if self._live.outage or not self._live.ready:  # an earlier error is not over
                return
            await self._follow()
        except LockBusy:  # another node sends
            return
        except (StoreError, Malformed) as error:
            trouble = str(error)
        if trouble != self._trouble:
            self._trouble = trouble
            log.warning("alerts-fail error=%s", trouble) if trouble else log.info("alerts-recovered")

    def sender_names(self) -> list[str]:
        """Return the nodes that take turns to send, sorted. Before the store is read, they are unknown."""
        names = self._senders()
        return sorted(self._live.view.matrix.columns if names is None else names)

    def later_senders(self) -> set[str]:
        """Return the other senders with a later release. While there are any, this node leaves the record to them."""
        if not self._live.has_view:
            return set()
        offsets = self._live.fabric.clock_offsets
        return later_senders(__version__, self._sender_columns(), offsets, self._wall_clock()) - {self._store.node}

    def may_lack_standby(self) -> bool:
        """Return whether it is possible that no node steps in for a sender that hangs, as during an upgrade."""
        return self._live.has_view and has_yielding_sender(self._sender_columns())

    def _sender_columns(self) -> list[Column]:
        columns = self._live.view.matrix.columns
        return [columns[name] for name in self._senders() or columns if name in columns]

    @property
    def has_record(self) -> bool:
        """Whether `record` has been read from the store."""
        return self._read_at >= 0 or self._revision is not None

    def known_routes(self) -> Mapping[str, Route] | None:
        """Return the routes, None until they have been read."""
        return None if self._read_at < 0 else self.routes

    def overview(self) -> Overview:
        """Return the current alerts and the state of the routes, as of the last step."""
        return self._overview(self.record, self.routes)

    def reported(self) -> Mapping[str, Alert]:
        """Return by id the alerts that were announced and have not ended, or that would be if there were a route."""
        self._unsent = self._unsent or Record()
        known = self._unsent if self._has_no_routes_or_record() else self.record
        announced = {name: each for name, each in known.alerts.items() if each.message and not each.muted}
        if not any(alert.part_of for alert in announced.values()):  # which saves the search for problems
            return announced
        return rows.visible(announced, self.conditions.current())

    def _has_no_routes_or_record(self) -> bool:
        # the cluster log of Proxmox VE needs the record even without routes
        return not self.routes and self.record == Record() and not platform_of(self._store).has_notifications

    def _overview(self, known: Record, chosen: Mapping[str, Route]) -> Overview:
        unread = None if self._live.ready else "the agent has not read the cluster store yet"
        trouble, conditions = self._trouble or unread, self.conditions.current()
        if why := self._live.outage:
            trouble = "the cluster store does not work"
            conditions = (self.outage.condition(why), *conditions)
            known = self.outage.into(known) if self.outage.accepted else self.outage.with_results(known)
        rollout = (each.seen for each in self._live.view.problems(self._wall_clock()) if each.code == "rollout")
        is_added = any(route.url == routes.PROXMOX for route in chosen.values())
        return replace(
            overview(conditions, known, chosen, trouble),
            rollout=next(rollout, None),
            suggested=routes.PROXMOX if platform_of(self._store).has_notifications and not is_added else None,
        )

    async def current(self) -> Overview:
        """Return the overview with the routes that the store has now. `step` can be 5 s behind."""
        if self._read_at < 0 or not self._live.outage:
            try:
                chosen = await self.read_routes()
                return self._overview(await record_file.read(self._store), chosen)
            except (StoreError, Malformed) as error:
                return replace(self.overview(), trouble=f"{UNREAD}: {error}", unread=True)
        return self.overview()

    async def _follow(self) -> None:
        if self._live.file_changes != self._read_at:
            changes = self._live.file_changes
            await self._read()
            self._read_at = changes
        await self.outage.back(self.record)
        self._unlisted += self.outage.take_deliveries()
        if self._unsent is not None:
            if self._has_no_routes_or_record():
                self._unsent = follow(self._unsent, self._present(self.conditions.current()))
            else:
                self._unsent = Record()
        if self._has_no_routes_or_record() or (self._is_later and self._place()) or self._has_wrong_clock():
            return
        if self.routes in ({}, routes.DEFAULT) and routes.FILE in self._live.damaged:  # a node with a copy must send
            return
        if later := self.later_senders():
            await self._send_for(later)
            return
        following = self._next()
        if self._has_untried_outage(following) or self._second_tries(following):
            await self._send_outage()
            return
        self._locked_out_since = None
        if following == self.record and not (self._unlisted or outbox.due(following, int(self._wall_clock()))):
            self._due_since = None
            return
        now = self._clock()
        self._due_since = self._due_since or now
        # if another node thinks that a current problem is over, it would soon say so
        is_urgent = any(alert.over and name in self._began for name, alert in self.record.alerts.items())
        if is_urgent or self._accepted or now - self._due_since >= self._place() * TURN_SECONDS:
            self._due_since = None
            async with self._store.lock(record.FILE, wait_seconds=1.0):
                await self._send()

    def _has_wrong_clock(self) -> bool:
        """Return whether this node leaves the alerts to the others, because it would keep contradicting them."""
        offsets = self._live.fabric.clock_offsets
        return is_outlier(self._store.node or "", self._sender_columns(), offsets, self._wall_clock())

    async def _send_for(self, later: set[str]) -> None:
        """Try an outage each time that the nodes with a later release could not deliver it to a route.

        Only a success is written to the record. Without that, each affected node would send its own copy.
        """
        running = (column.node for column in self._sender_columns() if has_running_agent(column, self._wall_clock()))
        if self._store.node != min(set(running) - later, default=None):
            return
        for outage in waiting_outages(self.record):
            for route in filter(self.routes.__contains__, outage.to):
                refusal = outbox.refusal_of(self.record, route, outage.id)
                if refusal is None or refusal.reached or (route, outage.id) in self._accepted:
                    continue
                if refusal.tries > self._followed_tries.get((route, outage.id), 0):
                    self._followed_tries[route, outage.id] = refusal.tries
                    attempt = Attempt(route, self.routes[route], outage, is_early=True)
                    await self._note(await deliver_once(attempt, self.deliver, self._wall_clock))

    def _has_untried_outage(self, known: Record) -> bool:
        outages = undelivered_outages(known, self.routes)
        return any(outbox.refusal_of(known, route, outage.id) is None for outage in outages for route in outage.to)

    def _second_tries(self, known: Record) -> list[Attempt]:
        """Return the outages that another node has just failed to deliver, perhaps by its own network."""
        self._failed_here = {failed for failed in self._failed_here if outbox.is_waiting(known, *failed)}
        attempts = []
        for outage in undelivered_outages(known, self.routes):
            for route in filter(self.routes.__contains__, outage.to):
                refusal = outbox.refusal_of(known, route, outage.id)
                is_first_refusal = refusal is not None and refusal.tries == 1 and not refusal.reached
                if is_first_refusal and (route, outage.id) not in self._failed_here:
                    attempts.append(Attempt(route, self.routes[route], outage, is_early=True))
        return attempts

    async def _send_outage(self) -> None:
        """Send at once. Without the lock, the record is safe by its revision, but a message can be repeated."""
        now, self._due_since = self._clock(), None
        try:
            async with self._store.lock(record.FILE, wait_seconds=1.0):
                await self._send()
        except LockBusy:
            self._locked_out_since = self._locked_out_since or now
            if now - self._locked_out_since < _LOCK_SECONDS + self._place() * STEP_SECONDS:
                raise
            await self._send()
        self._locked_out_since = None

    async def read_routes(self) -> dict[str, Route]:
        """Return the routes, from this node's copy if the store has lost them. Raises StoreError, Malformed."""
        files = await self._live.read_files([routes.FILE])
        return routes.in_use(files.get(routes.FILE), has_default=platform_of(self._store).has_notifications)

    async def _read(self) -> None:
        """Read the routes and the record. Raises StoreError, Malformed."""
        try:
            self.routes = await self.read_routes()
        except Malformed:
            if not self.routes:  # else the last known ones report the damage
                raise
        kept = await self._store.read(record.FILE)
        if kept and record.FORM.is_damaged(kept.content):  # the next message replaces it
            copy = await keep_aside(self._store, record.FILE, kept.content)
            log.warning("damaged-file name=%s copy=%s", record.FILE, copy)
        was_later, self._is_later = self._is_later, record.FORM.is_later(kept.content if kept else None)
        if not (was_later and self._is_later):
            self.record = record_file.decode(kept.content if kept else None, grouping.pagers(self.routes))
        self._revision = kept.revision if kept else None

    def _present(self, found: tuple[Condition, ...]) -> Now:
        """Return the current conditions, each with its start."""
        time_ = int(self._wall_clock())
        self._began = {each.id: self._began.get(each.id, time_) for each in found if not each.muted}
        return self._now(tuple(replace(each, since=each.since or self._began.get(each.id)) for each in found))

    def _next(self) -> Record:
        """Return the record with all messages that are due now."""
        now = self._present(self.conditions.current())
        known = node_impact.handed_over(self.outage.into(self.record), self.sent_alone())
        known = outbox.of_routes(known, self.routes)
        for result in self._accepted.values():
            known = result.noted_in(known)
        return follow(node_impact.adopted(known, now.conditions), now)

    def _now(self, conditions: tuple[Condition, ...]) -> Now:
        columns, nodes = self._live.columns, {name: each.nodes for name, each in self.record.alerts.items()}
        return Now(
            int(self._wall_clock()),
            conditions,
            self.routes,
            frozenset(
                node for node in self._live.fabric.unknown if columns[node].doubt or columns[node].published.fabric
            ),
            lambda former: heir(former, conditions, self._live.fabric.successor, nodes.get(former, ())),
            self._page("problems"),
            datetime.now().astimezone().tzinfo or UTC,
            self._live.name or f"cluster of {min(columns, default=self._store.node)}",
            self.conditions.harm,
            self.conditions.expected,
            frozenset(node for node, each in columns.items() if _reports_no_daemon(each, self._wall_clock())),
            lambda node: node not in columns,
            self._live.fabric.is_unmeasured,
            subjects=self.conditions.subjects,
            history_page=self._page("history"),
            queue=self.conditions.queue,
            aftermath=self.conditions.aftermath,
            replaced=self._live.fabric.stored_notes.replaced,
            has_clock_stepped=self.has_clock_stepped(),
            watched=self.conditions.onsets.watched,
            run_states=lambda guests: run_states(guests, columns),
        )

    def _page(self, name: str) -> str | None:
        """Return the address of a page in this node's web UI, None if other machines cannot reach it."""
        column = self._live.columns.get(self._store.node or "")
        info = column.published.info if column else None
        return f"{info.api}/#/{name}" if info and info.api else None

    def _place(self) -> int:
        """Return the number of nodes that send before this one. After a failure, another node is first."""
        online = sorted(column.node for column in self._sender_columns() if column.online)
        tries = outbox.tries(self.record, int(self._wall_clock()))
        place = (online.index(self._store.node) - tries) % len(online) if self._store.node in online else len(online)
        return min(place, _LAST_PLACE)

    async def _send(self) -> None:
        """Write the messages that are due to the record, then deliver them. Raises StoreError, Malformed."""
        await self._read()
        before = self.record
        await self.outage.back(self.record)
        await self.outage.compare(int(self._wall_clock()))
        await self._write(self._next())
        self._accepted.clear()
        await deliver_due(
            partial(self._due, began=self._clock()),
            self.deliver,
            self._note,
            while_waiting=self._write_news,
            step_seconds=STEP_SECONDS,
            wall_clock=self._wall_clock,
        )
        finished = self._unlisted
        self._unlisted = []
        if not self._is_later:
            await alert_deliveries.add(self._store, finished, before, self.record, int(self._wall_clock()))

    def _due(self, began: float) -> Iterator[Attempt]:
        """Yield the attempts that can end before the lock expires, which this node has held since it `began`."""
        regular = due_attempts(self.record, self.routes, int(self._wall_clock()))
        for attempt in (*regular, *self._second_tries(self.record)):
            state = self.record.routes.get(attempt.name)
            limit = _FAILING_WORK_SECONDS if state and state.failing else _WORK_SECONDS
            if self._clock() - began < limit:
                yield attempt

    async def _write_news(self) -> None:
        """Write the messages that have become due while a route hangs, so that the others get them."""
        if not self._live.outage:
            await self._write(self._next())

    async def _write(self, following: Record) -> None:
        if following != self.record:
            if not self._is_later:
                self._revision = await self._store.swap(record.FILE, record.encode(following), self._revision)
            # only one node can write this record, so each line comes once
            for line in log_lines(self.record.alerts | self.sent_alone().alerts, following.alerts):
                extras(self._store).add_to_log(line)
            self.record = following

    async def _note(self, result: Result) -> None:
        """Write the result of an attempt to the record. Raises StoreError."""
        route = result.attempt.name
        message = result.attempt.message
        if result.delivery:
            self._unlisted.append(result.delivery)
        else:
            self._failed_here.add((route, message.id))
        if result.delivery or result.reached:  # if the write fails, the next step must not send it again
            self._accepted[route, message.id] = result
        elif result.attempt.is_early:  # its refusal must not postpone the next regular try
            return
        try:
            await self._write(result.noted_in(self.record))
        except Conflict:  # such as by a node that hands over its own alerts; another one would repeat the message
            await self._read()
            await self._write(result.noted_in(outbox.of_routes(self.record, self.routes)))
        self._accepted.pop((route, message.id), None)
        if not result.delivery and not outbox.is_waiting(self.record, route, message.id):
            last = deliveries.of_message(message, route, "partly" if result.reached else "waiting", message.time)
            self._unlisted.append(deliveries.given_up(last, result.error, result.time))
