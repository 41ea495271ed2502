"""The report of an agent that was just killed allows no work. A blocked API alone forbids none."""

import asyncio
import errno
import socket
import time
from types import SimpleNamespace

import pytest

from pathfleet.api.client import roll_call
from pathfleet.cluster.fabric.window_start import RollCall
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from tests.cluster.windows import start_window
from tests.fakes import MemoryStore
from tests.truth import timelapse
from tests.truth.site import topology
from tests.truth.stepped import stepped

pytestmark = pytest.mark.quick


@pytest.mark.parametrize("is_proxmox", [False, True])
@pytest.mark.parametrize(("runs", "answer"), [(True, "without-spare"), (False, "cannot-tell")])
def test_the_store_decides_about_an_agent_that_does_not_respond(tmp_path, monkeypatch, *, is_proxmox, runs, answer):
    async def blocked(_agents):  # sockets do not work in simulated time
        return {"pve2": "suspect", "pve3": "unchecked"}

    async def start(store, live):
        return await start_window(store, live, "fabric:A", call_roll=lambda: roll_call.roll_call(store, live))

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

    monkeypatch.setattr(roll_call, "_ask_all", blocked)
    started = timelapse.run(work())
    assert (started.checked.impact.answer, started.opened is not None) == (answer, runs)
    assert "could not check that the agent on pve3 still runs" in started.checked.warnings[-1]


def agent(port):
    api = port and f"http://127.0.0.1:{port}"
    return PublishedNodeInfo("running", 7, Versions("0.5.0", None), time=int(time.time()), api=api)


@pytest.mark.parametrize("is_rejected", [False, True])
def test_a_firewall_in_a_large_cluster_causes_no_wait(monkeypatch, *, is_rejected):
    async def blocked(*_address):
        if is_rejected:
            raise OSError(errno.EHOSTUNREACH, "No route to host")
        await asyncio.Event().wait()

    async def call():
        async with asyncio.timeout(4):
            return await roll_call.roll_call(None, SimpleNamespace(columns=columns))

    column = SimpleNamespace(published=SimpleNamespace(info=agent(1)), doubt=None, proxmox_reports=False)
    columns = {f"n{number}": column for number in range(1000)}
    monkeypatch.setattr(asyncio, "open_connection", blocked)
    assert timelapse.run(call()) == RollCall(unchecked=frozenset(columns))


@pytest.mark.parametrize("status", [200, 401])
async def test_any_response_is_a_sign_of_life(status):
    async def respond(reader, writer):
        if await reader.read(4096):
            writer.write(b'HTTP/1.1 %d X\r\nContent-Length: 11\r\n\r\n{"data":{}}' % status)
        writer.close()

    async with await asyncio.start_server(respond, "127.0.0.1") as server:
        agents = {"a": agent(server.sockets[0].getsockname()[1]), "no-api": agent(None)}
        assert await roll_call._ask_all(agents) == {"a": "runs"}


@pytest.mark.parametrize("hangs", [False, True])
async def test_a_refused_or_unanswered_connection_is_evidence(monkeypatch, *, hangs):
    monkeypatch.setattr(roll_call, "_RESPONSE_SECONDS", 0)
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if hangs:
            port.listen()
        assert await roll_call._ask_all({"a": agent(port.getsockname()[1])}) == {"a": "suspect"}


@pytest.mark.parametrize(
    ("answer", "listens", "warns"), [("yes", False, True), ("yes", True, False), ("no", False, False)]
)
async def test_a_safe_impact_names_an_agent_whose_port_is_closed(monkeypatch, answer, listens, warns):
    monkeypatch.setattr(roll_call, "_REFUSAL_SECONDS", 60)
    with socket.socket() as port:
        port.bind(("127.0.0.1", 0))
        if listens:
            port.listen()
        san = SimpleNamespace(columns={"a": Column("a", True, Published(info=agent(port.getsockname()[1])))})
        impact = await roll_call.with_refusing_agents(Impact((), answer), san)
    assert (impact.answer, impact.conditional) == (answer, warns)
    for sentences in impact.cautions, impact.limits:
        assert ("The agent on a refuses connections" in "".join(sentences)) is warns
