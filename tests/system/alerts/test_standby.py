"""A node sends its alerts even if it can no longer start a program."""

import asyncio
import json
import logging
import os
import re
import signal
import sys
from contextlib import closing
from functools import partial
from pathlib import Path

import pytest

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import Route
from pathfleet.system.alerts import deliver, standby
from pathfleet.system.alerts.deliver import NotDelivered
from tests.api.site import running
from tests.patience import until

pytestmark = pytest.mark.system

MESSAGE = Message("<1@x>", "begin", "error", 1_800_000_000, "pve3 has no path", "Text. " * 100_000, ("ops",))


class Node:
    """A standby, and a webhook that refuses the path `/busy` and answers `/slow` after `release`."""

    def __init__(self, caplog):
        self.caplog = caplog
        self.standby = deliver.new_standby()
        self.routes = {}
        self.paths = []
        self.release = asyncio.Event()
        self.port = 0

    async def webhook(self, reader, writer):
        with closing(writer):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            length = re.search(r"Content-Length: (\d+)", head)
            body = await reader.readexactly(int(length[1]) if length else 0)
            path = head.split()[1]
            self.paths.append(path)
            if path == "/ops":
                assert json.loads(body)["title"] == MESSAGE.title
            if path == "/silent":
                await reader.read()
                self.release.set()
                return
            if path == "/slow":
                await self.release.wait()
            writer.write(b"HTTP/1.0 %d X\r\n\r\n" % (503 if path == "/busy" else 200))
            writer.write(b'[{"Id": "tv"}]' if head.startswith("GET") else b'{"AccessToken": "a", "Id": "1"}')  # Emby

    def route(self, path):
        return Route(f"json://127.0.0.1:{self.port}{path}?rto=100")

    async def send(self, path):
        await deliver.deliver_with(None, self.route(path), MESSAGE, standby=self.standby)

    async def pid(self, start=0):
        """Wait until the process of this start is ready."""
        pids = await until(lambda: self._ready_pids()[start:], seconds=120)
        return pids[0]

    def _ready_pids(self):
        records = [*self.caplog.get_records("setup"), *self.caplog.get_records("call")]
        return [record.args[0] for record in records if record.msg.startswith("alert-standby-ready")]


@pytest.fixture
async def node(caplog, monkeypatch):
    caplog.set_level(logging.INFO)
    monkeypatch.setattr(standby, "_STEP_SECONDS", 0.05)
    monkeypatch.setattr(standby, "_RESTART_SECONDS", 0.05)
    monkeypatch.setattr(deliver, "DEADLINE_SECONDS", 180)
    made = Node(caplog)
    async with await asyncio.start_server(made.webhook, "127.0.0.1", 0) as server:
        made.port = server.sockets[0].getsockname()[1]
        made.routes["ops"] = made.route("/ops")
        async with running(partial(made.standby.run, lambda: made.routes)):
            await made.pid()
            yield made


async def test_routes_are_served_side_by_side_without_starting_a_program(node, monkeypatch):
    monkeypatch.setattr(sys, "executable", "/nonexistent")
    slow = asyncio.create_task(node.send("/slow"))
    await until(lambda: node.paths)
    await node.send("/ops")
    with pytest.raises(NotDelivered, match="503"):
        await node.send("/busy")
    node.release.set()
    await slow
    assert node.paths == ["/slow", "/ops", "/busy"]


async def test_a_cancelled_delivery_closes_its_request(node):
    delivery = asyncio.create_task(node.send("/silent"))
    await until(lambda: node.paths)
    delivery.cancel()
    await until(node.release.is_set)


async def test_a_service_logs_out_after_its_delivery(node):
    emby = Route(f"emby://admin@127.0.0.1:{node.port}?rto=100")
    await deliver.deliver_with(None, emby, MESSAGE, standby=node.standby)
    await until(lambda: node.paths[-2:] == ["/Sessions/tv/Message", "/Sessions/Logout"])


async def test_a_killed_standby_loses_no_message_and_returns(node):
    os.kill(await node.pid(), signal.SIGKILL)
    await node.send("/ops")
    assert node.paths == ["/ops"]
    assert await node.pid(1) != await node.pid()


async def test_a_standby_that_hangs_costs_one_try(node, monkeypatch):
    os.kill(await node.pid(), signal.SIGSTOP)
    with monkeypatch.context() as patch:
        patch.setattr(deliver, "DEADLINE_SECONDS", 0.2)
        with pytest.raises(NotDelivered, match="too slow"):
            await node.send("/ops")
    await node.send("/ops")
    assert node.paths == ["/ops"]
    assert await node.pid(1) != await node.pid()


async def test_the_standby_ends_with_the_last_route_but_not_its_deliveries(node):
    process = Path(f"/proc/{await node.pid()}")
    slow = asyncio.create_task(node.send("/slow"))
    await until(lambda: node.paths)
    node.routes["ops"] = Route("proxmox:")
    await until(lambda: not process.exists())
    node.release.set()
    await slow
    assert node.paths == ["/slow"]
