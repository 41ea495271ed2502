"""Three nodes with different releases that share a store and a route."""

import asyncio
import tempfile
import time
from collections import Counter
from pathlib import Path

import pytest

from pathfleet.core.alerts import routes
from pathfleet.core.doctor import mutes
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.store import File
from tests.fakes import Memory
from tests.truth import timelapse
from tests.truth.site import topology
from tests.upgrade.previous import VERSION
from tests.upgrade.released import Host, load

_STEP_SECONDS = 10
ORDERS = pytest.mark.parametrize("is_first", [True, False], ids=["old first", "new first"])


class Mixed:
    """The cluster. `versions`: the release of each host, None for this one. `sent`: all messages."""

    def __init__(self, san, directory, versions):
        self.san, self.versions = san, dict(zip(san.nodes, versions, strict=True))
        self.hosts, self.sent, self.memory, self._directory = {}, [], Memory(), directory
        self.memory.files[routes.FILE] = File(routes.encode({"mail": routes.Route("recorded://mail")}), "0")

    def told(self, event):
        """Return by id how many messages with this event had each alert."""
        return Counter(item.id for message in self.sent if message.event == event for item in message.alerts)

    @property
    def opened(self):
        """The ids of the alerts whose keys have not ended."""
        last = {item.key: (message.event, item.id) for message in self.sent for item in message.alerts}
        return {name for event, name in last.values() if event != "end"}

    def mute(self, *muted):
        self.memory.files[mutes.FILE] = File(mutes.encode(muted) or b"{}", str(time.time()))

    async def after(self, seconds, step=_STEP_SECONDS):
        for number in range(seconds // step):
            self._follow_power()
            await asyncio.sleep(step)
            self.san.clock.catch_up()
            for host in self.hosts.values():
                await host.collector.sample()
                await host.publish(examines=number % 6 == 0)
            for host in self.hosts.values():
                await host.decide()

    async def reboot(self, name):
        await self.after(_STEP_SECONDS)
        inflict(self.san, "break", name)
        await self.after(_STEP_SECONDS)
        relieve(self.san, "break", name)

    def _follow_power(self):
        for name, node in self.san.nodes.items():
            if not (node.powered and node.agent_runs):
                self.hosts.pop(name, None)
                node.channel.listeners.clear()
            elif name not in self.hosts or self.hosts[name].version != self.versions[name]:
                self.hosts[name] = Host(self.versions[name], node, self._directory / name, self.memory, self._deliver)

    async def _deliver(self, _route, message):
        self.sent.append(message)


def run(story, array, versions):
    """Run a story on a healthy cluster with this kind of array, or with this topology."""
    site = topology(array) if isinstance(array, str) else array

    async def work(directory):
        san = San(site, sockets=lambda host: str(directory / f"{host}.socket"), files=directory / "etc")
        async with san.running():
            cluster = Mixed(san, directory, versions)
            await cluster.after(50)
            await story(cluster)

    for version in {None, *versions}:
        load(version)
    with tempfile.TemporaryDirectory() as directory:
        timelapse.run(work(Path(directory)))


def beside(is_first):
    """Return the releases of the hosts. The first host sends, unless it leaves that to a later release."""
    return (VERSION, None, VERSION) if is_first else (None, None, VERSION)


async def upgrade(cluster):
    cluster.versions = dict.fromkeys(cluster.versions)
    await cluster.after(180)


def kinds(ids):
    return sorted(name.partition(":")[0] for name in ids)
