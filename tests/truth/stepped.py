"""A lab whose agents read and publish only when time is moved, so that days cost no more than seconds."""

from __future__ import annotations

import asyncio
import time
from contextlib import asynccontextmanager, suppress
from functools import partial

from pathfleet.agent.doctor.examination import Examiner, context
from pathfleet.agent.logs.watch import LogWatch
from pathfleet.agent.maps.on_demand import OnDemand
from pathfleet.agent.report.loop import Agent
from pathfleet.agent.use import publisher
from pathfleet.cluster.view.live import Live
from pathfleet.cluster.view.scaled_live import Pace, ScaledLive
from pathfleet.core.doctor import mutes
from pathfleet.core.doctor.problems.outputs import NO_TARGET
from pathfleet.core.logs.journal import entry_of
from pathfleet.core.logs.tally import Tally
from pathfleet.core.report.users import Users
from pathfleet.errors import StoreError
from pathfleet.lab.demo.demo import collector_of
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import facts_of
from pathfleet.store import File
from pathfleet.system.maps.multipathd import DEADLINE_SECONDS
from pathfleet.system.maps.uevents import LOST
from pathfleet.system.services.sd_notify import Notifier
from tests.fakes import Memory, MemoryStore

#: Agents read one after the other here, so one that waits for its hung multipathd would delay all.
_HUNG_SECONDS = 0.01
_NO_TARGET_NEEDED = mutes.Mute(
    NO_TARGET, mutes.FOREVER, "a lab", "cluster", (mutes.Affected(frozenset(), frozenset()),), accepted="info"
)


class Stepped:
    """A SAN, the real agent of each running host, and `live`, which follows their store.

    `users` returns the users of a host's LUNs, as `lab.storage.lvm.Tools.users` does. Without it, none are published.
    `on_reading` is awaited whenever `live` has the new reports.
    """

    def __init__(self, san, directory, store, live):
        self.san = san
        self.store = store
        self.live = live
        self.users = None
        self.on_reading = None
        self._directory = directory
        self._agents = {}
        self._logs = {}

    @property
    def agents(self):
        """The running agents by host."""
        return {name: agent for name, (agent, *_) in self._agents.items()}

    def facts(self, node, now):
        """Return what the agent of a node replies to the doctor."""
        return facts_of(node, now)

    async def accept(self, host, wwids, **_options):
        """Let an agent accept the state of LUNs, and publish that."""
        agent, _, store, _ = self._agents[host]
        async with store:
            accepted = await agent.accept(wwids)
        await agent.once()
        return accepted

    async def shut_down(self, host):
        """Shut a host down cleanly. Its guests must have stopped. `san.node(host).power(on=True)` boots it."""
        agent, _, store, _ = self._agents[host]
        self.san.node(host).shut_down()
        agent._read_users = partial(self.users, host) if self.users else lambda _: Users()
        with suppress(StoreError):
            async with store:
                await agent._announce_shutdown()
        self._follow_power()

    async def after(self, *pauses, examines=True):
        """After each pause (seconds), let all agents publish once. After the last, they examine their nodes."""
        for place, seconds in enumerate(pauses, 1):
            self._follow_power()
            await asyncio.sleep(seconds)
            self.san.clock.catch_up()
            for name in self._agents:
                await self._publish(name, examines=examines and place == len(pauses))
            if self.store.memory.lost:
                await self._miss_the_store()
            else:
                await self.live.read()
            if self.on_reading:
                await self.on_reading()

    async def _miss_the_store(self):
        """Let `live` meet the error, as its task does."""
        try:
            await self.live.read()
        except StoreError as error:
            with suppress(StoreError):
                self.live._troubled(ExceptionGroup("store", [error]))
        if isinstance(self.live, ScaledLive):
            await self.live._update()
        self.live.review()

    async def _publish(self, name, *, examines):
        agent, collector, store, examiner = self._agents[name]
        is_hung = self.san.nodes[name].daemon.hung
        collector.multipathd.deadline_seconds = _HUNG_SECONDS if is_hung else DEADLINE_SECONDS
        await collector.connections_changed()
        await follow_journal(self.san.nodes[name].journal, self._logs[name], agent, store)
        if store.memory.lost:  # a running agent goes on reading
            snapshot, _ = await agent._cycle()
            self._watch_unchecked(name, collector, snapshot)
            await collector.keep(snapshot)
            return
        snapshot, _ = await agent.once()
        self._watch_unchecked(name, collector, snapshot)
        if self.users:
            async with store:
                await publisher.publish_last_users(store, await self._read_users(name, collector, snapshot))
        if examines:
            async with store:
                await examiner.once()

    async def _read_users(self, name, collector, snapshot):
        """Return the users of a host, with those that a failure or a boot has ended."""
        last_users = collector.failures.last_users
        report = last_users.completed(self.users(name, snapshot.devices), snapshot)
        await last_users.keep()
        return report

    def _watch_unchecked(self, name, collector, snapshot, live=None):
        """Do one round of the agent's task for the users whose I/O failed. An earlier release needs its own `live`."""
        unchecked, live = collector.failures.unchecked, live or self.live
        unchecked.see_cluster(name, live.view.matrix.columns, live.files.mutes, time.time())
        if unchecked.value and self.users and not snapshot.failing:
            unchecked.see_users(self.users(name, snapshot.devices))

    def _follow_power(self):
        for name, node in self.san.nodes.items():
            if not (node.powered and node.agent_runs):
                self._agents.pop(name, None)
                node.channel.listeners.clear()
            elif name not in self._agents:
                (self._directory / name).mkdir(exist_ok=True)
                self._agents[name] = self._start(node, self._directory / name)

    def _start(self, node, directory):
        collector = collector_of(node, directory)
        collector.hear(LOST)
        node.channel.listeners.append(collector)
        store = MemoryStore(node.name, self.store.memory)
        examiner = Examiner(store, partial(_facts, node), lambda: context(self.live.files, {}))
        on_demand = OnDemand(store, self.users and partial(self.users, node.name))
        agent = Agent(store, collector, uevents=node.uevents, notifier=Notifier(None), on_demand=on_demand)
        node.channel.listeners.append(agent._publisher.failures)
        self._logs[node.name] = LogWatch(collector, ask=None, on_harm=agent.wake)
        return agent, collector, store, examiner


async def _facts(node):
    return facts_of(node, int(time.time()))


@asynccontextmanager
async def stepped(topology, directory, *, has_files=False, is_batched=False, kind=Stepped):
    """Run a cluster on this SAN. It needs the loop of `timelapse`. Executors need hosts that have files.

    If it `is_batched`, the view is updated as in a large cluster.
    """
    files = directory / "etc" if has_files else None
    san = San(topology, sockets=lambda host: str(directory / f"{host}.socket"), files=files)
    memory = Memory()
    memory.files[mutes.FILE] = File(mutes.encode([_NO_TARGET_NEEDED]), "1")
    async with san.running(), MemoryStore(None, memory) as store:
        live = ScaledLive(store) if is_batched else Live(store)
        if is_batched:
            live.pace = Pace.BATCHES
        yield kind(san, directory, store, live)


async def follow_journal(journal, watch, agent, store):
    """Do one round of the executor's and the agent's tasks for the journal."""
    if agent.snapshot is None:
        return
    tally = Tally()
    for entry in map(entry_of, journal.lines(after=int(watch._cursor or 0))):
        watch._cursor = entry.cursor
        tally.read(entry.message)
    watch.see(agent.snapshot)
    await watch._hear(tally.events())
    if watch._cursor and not store.memory.lost:
        async with store:
            await watch._write(store, agent.start)
