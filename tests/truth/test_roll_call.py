"""The report of an agent that was just killed allows no work. A blocked API alone forbids none."""

import asyncio
import socket
import time

import pytest

from pathfleet.api import _roll_call
from pathfleet.cluster import maintenance
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from tests.fakes import MemoryStore
from tests.truth import timelapse
from tests.truth.site import topology
from tests.truth.stepped import stepped

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("is_proxmox", [False, True])
@pytest.mark.parametrize(("runs", "answer"), [(True, "without-spare"), (False, "cannot-tell")])
def test_the_store_decides_about_an_agent_that_does_not_respond(tmp_path, monkeypatch, *, is_proxmox, runs, answer):
    async def blocked(_agents):  # sockets do not work in simulated time
        return {"pve2"}

    async def start(store, live):
        silent = await _roll_call.silent_agents(store, live)
        return await maintenance.start(store, live, ["fabric:A"], 60, "work", silent=silent)

    async def work():
        async with stepped(topology(), tmp_path) as cluster, MemoryStore("pve2", cluster.store.memory) as store:
            await cluster.after(1, 35)
            cluster.san.nodes["pve2"].agent_runs = runs
            store.is_proxmox = is_proxmox
            starting = asyncio.create_task(start(store, cluster.live))
            while not starting.done():
                if is_proxmox:  # a node stays online without its agent
                    await store.alive()
                await cluster.after(7)
            return starting.result()

    monkeypatch.setattr(_roll_call, "_without_response", blocked)
    started = timelapse.run(work())
    assert (started.impact.answer, started.window is not None) == (answer, runs)


async def test_only_an_agent_with_an_api_can_fail_to_respond():
    async def respond(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(b'HTTP/1.1 200 OK\r\nContent-Length: 11\r\n\r\n{"data":{}}')
        writer.close()

    def agent(listener):
        api = listener and f"http://127.0.0.1:{listener.getsockname()[1]}"
        return PublishedNodeInfo("running", 7, Versions("0.5.0", None), time=int(time.time()), api=api)

    async with await asyncio.start_server(respond, "127.0.0.1") as server:
        with socket.socket() as refusing:
            refusing.bind(("127.0.0.1", 0))
            agents = {"runs": agent(server.sockets[0]), "killed": agent(refusing), "no-api": agent(None)}
            assert await _roll_call._without_response(agents) == {"killed"}
