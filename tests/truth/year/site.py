"""A small site with whole agents, in which quiet time passes in leaps of up to a day.

In a leap all clocks advance, each agent samples and reports once, and then each timer fires once. Everything else,
such as each fault and its repair, takes its real number of steps.
"""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from pathfleet.features.load.core import slow_watch
from pathfleet.lab.demo import demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.host.traffic import LabCounters
from pathfleet.lab.storage import executor
from pathfleet.lab.storage.executor import follower_of
from pathfleet.member import Member
from pathfleet.system.services.sd_notify import Notifier
from tests.truth.admin import Admin

DAY = 86_400
#: After a leap, the work of all timers is done within this time.
_TIMER_SECONDS = 0.3
#: A quiet time that is shorter than this passes without a leap.
_SHORTEST_LEAP_SECONDS = 20

_SAN = """
    name = "site"
    switches = [{name = "switch-a", fabric = "a"}, {name = "switch-b", fabric = "b"}]
    arrays = [{name = "array1", controllers = 2, ports = 2}]
    hosts = [{name = "pve", count = 3}]
    luns = [{name = "vm", count = 2, size = "400G"}]
"""


def topology():
    """Return the SAN. Its maps queue I/O for a minute."""
    shape = san_file.load(_SAN)
    return replace(shape, defaults={"no_path_retry": "12"})


class Site(demo.Demo):
    """`counters` are those of each host's kernel, which outlive its agent. `agents` are the running tasks."""

    def __init__(self, shape, directory):
        super().__init__(shape, directory)
        self.admin = Admin(self, directory)
        self.counters = {host: LabCounters(node) for host, node in self.san.nodes.items()}
        self.agents = {}
        self._members = {}
        self._executors = {}
        self._followers = {}
        self._is_leaping = False

    @asynccontextmanager
    async def running(self):
        self._write_sysfs()
        await self._create_store()
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(demo, "LabCounters", lambda node: self.counters[node.name])
            patch.setattr(executor, "follower_of", self._follower_of)
            async with self.san.running(), asyncio.TaskGroup() as self._tasks:
                for host in self.san.nodes:
                    self._start_executor(host)
                try:
                    await self._fill_store()
                    yield
                finally:
                    for task in (*self._executors.values(), *self.agents.values()):
                        task.cancel()

    def _start_executor(self, host):
        self._executors[host] = self._tasks.create_task(self._execute(self.san.node(host)))

    def _follower_of(self, settings, sysfs):
        self._followers[settings.node] = follower_of(settings, sysfs)
        return self._followers[settings.node]

    def start_agent(self, host):
        node = self.san.node(host)
        member = self._members[host] = Member(
            self._settings(host),
            demo.collector_of(node, self._directory / host),
            uevents=node.uevents,
            notifier=Notifier(None),
            users=self._volumes[host].users,
            tidy=lambda: None,
        )
        live = member._live
        has_stepped = live.has_clock_just_stepped
        live.has_clock_just_stepped = lambda: has_stepped() or self._is_leaping  # the view then stands still
        self.agents[host] = self._tasks.create_task(member.agent.serve())

    async def stop_agent(self, host):
        task = self.agents.pop(host)
        del self._members[host]
        task.cancel()
        await asyncio.wait([task])

    async def reboot(self, host, seconds, *, is_announced=True, broken=None):
        """Stop a host, and boot it after some time, perhaps with a `broken` part. A clean shutdown has no guests."""
        if is_announced:
            self.san.node(host).shut_down()
        else:
            self.san.node(host).power(on=False)
        self._executors[host].cancel()
        await self.stop_agent(host)
        await asyncio.sleep(seconds)
        if broken:
            inflict(self.san, "break", broken)
        self.san.node(host).power(on=True)
        self._start_executor(host)
        await asyncio.sleep(0.1)  # without its executor, an agent would examine the machine of the test
        self.start_agent(host)

    async def skip_to(self, moment):
        """Let quiet time pass until a time of day. Each leap ends just after a midnight, or at that time."""
        while moment - time.time() > _SHORTEST_LEAP_SECONDS:
            after_midnight = (time.time() // DAY + 1) * DAY + 10
            await self._leap(min(after_midnight, moment - _TIMER_SECONDS) - time.time())
        await asyncio.sleep(moment - time.time())

    async def _leap(self, seconds):
        loop = asyncio.get_running_loop()
        with pytest.MonkeyPatch.context() as patch:
            for limit in ("PAUSE_SECONDS", "KEPT_SECONDS"):  # or else the leap would count as not measured
                patch.setattr(slow_watch, limit, getattr(slow_watch, limit) + seconds)
            with loop.holding_timers():
                loop.now += seconds
                await self._renew_reports()
            await asyncio.sleep(_TIMER_SECONDS)

    async def _renew_reports(self):
        self._is_leaping = True
        for follower in self._followers.values():
            await follower._cycle()
        for member in self._members.values():
            await member._store.alive()
            await member.agent._collector.sample()
            await member.agent._cycle()
        for member in self._members.values():
            await member._live.catch_up()
        self._is_leaping = False
        for member in self._members.values():
            member._live.review()
