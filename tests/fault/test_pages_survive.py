"""Agents in real processes keep paging while their clocks are set, and after their store has come back empty."""

import asyncio
import json
import shutil
import sys
from contextlib import AsyncExitStack, closing

import pytest

from pathfleet.core.alerts import record, routes
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.store import open_store
from tests.patience import until
from tests.ports import free_ports
from tests.store.etcd_servers import EtcdServers
from tests.store.needs import require_etcd
from tests.system.receivers import webhook

pytestmark = pytest.mark.system

#: pathfleet with shorter waits, and a time of day that is ahead by the seconds in a file.
PROGRAM = """
import pathlib, sys, time
offset, real_time = pathlib.Path(sys.argv.pop(1)), time.time
time.time = lambda: real_time() + int(offset.read_text())
from pathfleet.core.alerts import state
state.OVER_SECONDS = 10
from pathfleet.core.alerts import from_problems
from_problems._FINDING_SECONDS = 5
from pathfleet.agent.report import loop
loop.POLL_SECONDS = 1.0
from pathfleet import cli
cli.main()
"""
SAN = """
name = "survive"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1" }]
hosts = [{ name = "node", count = 2, version = "0.11.1" }]
luns = [{ name = "lun", count = 2, size = "10G" }]
"""
HOUR = 3600
#: Only a failure takes this long, even on a busy machine.
PATIENCE_SECONDS = 120


class Site:
    def __init__(self, directory, san, url, received):
        self._directory, self._san, self._url, self._received = directory, san, url, received
        self._agents = []
        self.set_clocks(0)
        for node in san.nodes.values():
            own = directory / node.name
            own.mkdir()
            Tree(node.kernel, own / "sys").write()
            settings = {
                "node": node.name,
                "store": url,
                "state-directory": str(own),
                "multipathd-socket": node.multipathd_socket,
                "sysfs": f"{own}/sys",
                "api-listen": f"127.0.0.1:{free_ports(1)[0]}",
                "api-socket": f"{own}.api",
                "executor-socket": f"{own}.executor",
            }
            (own / "settings.toml").write_text("".join(f"{k} = {json.dumps(v)}\n" for k, v in settings.items()))

    def set_clocks(self, offset):
        new = self._directory / "offset.new"
        new.write_text(str(offset))
        new.replace(self._directory / "offset")

    async def run(self, host, *arguments):
        own = self._directory / host
        command = (sys.executable, "-c", PROGRAM, self._directory / "offset", "--config", own / "settings.toml")
        with (own / "log").open("ab") as log:
            return await asyncio.create_subprocess_exec(*command, *arguments, stdout=log, stderr=log)

    async def start(self):
        self._agents = [await self.run(host, "agent") for host in self._san.nodes]

    async def kill(self):
        while self._agents:
            agent = self._agents.pop()
            agent.kill()
            await agent.wait()

    def has_copies(self):
        copies = (self._directory / host / "store-copies.json" for host in self._san.nodes)
        return all(file.exists() and routes.FILE in file.read_text() for file in copies)

    async def has_ending_alert(self):
        async with open_store(self._url) as store:
            file = await store.read(record.FILE)
        return any(alert.absent_since and alert.kind == "lun" for alert in record.decode(file.content).alerts.values())

    async def message(self, event, kind):
        """Wait for a message, and take it from those that have arrived."""

        def arrived():
            of_event = (sent for sent in self._received if sent["event"] == event)
            return next((sent for sent in of_event if any(item["kind"] == kind for item in sent["alerts"])), None)

        await until(arrived, seconds=PATIENCE_SECONDS)
        self._received.remove(sent := arrived())
        return sent


@pytest.mark.long_table
@pytest.mark.parametrize("engine", ["sqlite", "etcd"])
async def test_each_outage_is_paged_across_clock_steps_and_an_emptied_store(tmp_path, engine):
    san = San(san_file.load(SAN), sockets=lambda host: f"{tmp_path}/{host}.s", files=tmp_path / "etc", clock=Clock())
    data = tmp_path / "store"
    async with AsyncExitStack() as stack:
        if engine == "etcd":
            require_etcd()
            etcd = stack.enter_context(closing(EtcdServers(data, 1)))
            url = f"etcd://{etcd.endpoints[0]}/test"
        else:
            data.mkdir()
            url = f"sqlite://{data}/cluster.db"
        hook, received = await stack.enter_async_context(webhook())
        await stack.enter_async_context(san.running())
        async with open_store(url, node="node1") as store:
            await store.swap(routes.FILE, routes.encode({"pager": routes.Route(hook, only_errors=True)}), None)
        site = Site(tmp_path, san, url, received)
        stack.push_async_callback(site.kill)
        await site.start()
        await until(site.has_copies, seconds=PATIENCE_SECONDS)

        inflict(san, "break", "array1")
        await site.message("begin", "lun")
        site.set_clocks(HOUR)
        relieve(san, "break", "array1")
        await until(site.has_ending_alert, seconds=PATIENCE_SECONDS)
        site.set_clocks(-HOUR)
        assert ", after " not in (await site.message("end", "lun"))["message"]

        await site.kill()
        if engine == "etcd":
            etcd.kill()
        shutil.rmtree(data)
        data.mkdir()
        if engine == "etcd":
            etcd.start()
            etcd.wait_ready()
        await site.start()
        assert routes.FILE in (await site.message("begin", "store-file-damaged"))["message"]
        inflict(san, "break", "array1")
        await site.message("begin", "lun")
        for host in ("node2", "node1"):  # only its writer may have a copy of a file from just before the loss
            assert await (await site.run(host, "store", "repair")).wait() == 0
        await site.message("end", "store-file-damaged")
