"""Commands that the agent answers print what they print without it."""

import asyncio
import os
import re
import socket
import time
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec
import pytest

from pathfleet import local_maps
from pathfleet.api.client import ask
from pathfleet.api.client.client import SETTINGS_HEADER, Client, settings_mark
from pathfleet.api.view import answers
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.view import live
from pathfleet.core.doctor import mutes
from pathfleet.core.fabric.answers.messages import Mention, Summary
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.view.status import Status
from pathfleet.core.wire import wire
from pathfleet.errors import StoreError, Unreachable
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.routes import OPERATIONS
from pathfleet.settings import Settings
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.api.site import Speech, site
from tests.cli.api import answering
from tests.cli.commands import run_beside, spawn
from tests.fakes import Memory, MemoryStore
from tests.lab.demos import running
from tests.patience import until

pytestmark = pytest.mark.system

WELL = Speech({"x": ("optimal", 2, 2), "y": ("optimal", 2, 2)})
BROKEN = Speech({"x": ("degraded", 1, 2), "y": ("failed", 0, 2)})
NOBODY = 65534


@asynccontextmanager
async def agent_of(directory, monkeypatch, speeches, memory=None, **more):
    """Run the API of node `a`. Commands get its store, and `opened` counts how often they open it."""
    async with site(speeches, directory=directory, memory=memory, api_listen="", **more) as found:
        found.opened = []
        monkeypatch.setattr(
            SQLiteStore, "from_url", lambda _, node: found.opened.append(node) or MemoryStore(node, found.memory)
        )
        for name, value in {"NODE": "a", "STATE_DIRECTORY": directory, "API_SOCKET": directory / "api.sock"}.items():
            monkeypatch.setenv(f"PATHFLEET_{name}", str(value))
        yield found


def ageless(ran):
    return ran.code, re.sub(r'\d+ s\b|"?age"?: \d+', "", ran.out), ran.err


async def cluster_in(state):
    memory = Memory(online_seconds=600)
    await WELL.say(memory, "a")
    await (WELL if state in ("healthy", "silent") else BROKEN).say(memory, "b\x1b[2J|" if state == "hostile" else "b")
    async with MemoryStore("c", memory) as store:
        if state == "silent":
            await store.put(report.KEY, report.plain({"x": MapReport("optimal", 2, 2)}, int(time.time()) - 90_000))
        if state == "muted":
            found = (await live.look(store)).document().problems
            affected = mutes.grouped({"b": frozenset("xy")})
            muted = [mutes.Mute(each.code, 2**32, "known", None, affected) for each in found]
            await store.swap(mutes.FILE, mutes.encode(muted), None)
    return memory


@pytest.mark.parametrize(
    ("state", "codes"),
    [("healthy", (0, 0)), ("broken", (2, 2)), ("hostile", (2, 2)), ("silent", (3, 3)), ("muted", (2, 0))],
)
async def test_status_is_the_same_with_and_without_the_agent(tmp_path, monkeypatch, state, codes):
    found = []
    async with agent_of(tmp_path, monkeypatch, {}, await cluster_in(state)) as here:
        for options in ("--one-line", "--one-line --skip-known", "", "--all", "--problems", "--details", "-o json"):
            quick = await run_beside("status", *options.split())
            assert not here.opened
            assert ageless(quick) == ageless(await run_beside("status", *options.split(), api_socket="/nowhere"))
            assert here.opened.pop() is None
            assert "\x1b" not in quick.out
            found.append(quick.code)
    assert found == [*codes, 0, 0, 0, 0, 0]


async def test_the_summary_is_computed_once_for_each_state_and_is_bounded(tmp_path, monkeypatch):
    async with agent_of(tmp_path, monkeypatch, {"a": WELL}, Memory(online_seconds=600)) as here, here.local() as api:

        async def kept():
            response = await api.get("/cluster/multipath/summary")
            assert len(response.content) < 5000
            return answers._summaries[here.live][1][False]

        first = await kept()
        assert (first.state, await kept() is first) == ("OK", True)
        for number in range(40):
            await Speech({f"{'x' * 100}{each}": ("failed", 0, 2) for each in range(9)}).say(
                here.memory, f"{number}" * 30
            )
        await here.live.read()
        assert (await kept()).state == "CRITICAL"


async def test_a_store_that_has_just_failed_is_not_ok(tmp_path, monkeypatch):
    async with agent_of(tmp_path, monkeypatch, {"a": WELL}) as here:
        assert (await run_beside("status", "--one-line")).code == 0
        here.memory.lost = True
        ran = await run_beside("status", "--one-line")
        assert (ran.code, (await run_beside("status")).code) == (3, 69)
        assert ran == await run_beside("status", "--one-line", api_socket="/nowhere")


async def test_a_store_that_has_just_lost_its_quorum_is_not_ok(tmp_path, monkeypatch):
    async with agent_of(tmp_path, monkeypatch, {"a": WELL, "b": WELL}) as here:
        here.memory.quorate = False
        ran = await run_beside("status", "--one-line")
        assert ran.code != 0
        assert ran == await run_beside("status", "--one-line", api_socket="/nowhere")


@pytest.fixture
async def failed(tmp_path):
    """The settings of a store with a failed LUN, in which no agent has a part."""
    async with SQLiteStore(tmp_path / "other.db", node="a") as store:
        await store.alive()
        now = int(time.time())
        await store.put(report.KEY, report.plain({"y": MapReport("failed", 0, 2)}, now))
        await store.put("pathfleet", wire.stamp({"multipathd": "running", "start": 0, "versions": {}}, now))
    return {"node": "a", "store": f"sqlite://{tmp_path}/other.db", "api_socket": f"{tmp_path}/api.sock"}


async def test_the_agent_of_another_store_does_not_answer(tmp_path, failed):
    async with site({"a": WELL}, directory=tmp_path, api_listen=""):
        assert (await run_beside("status", "--one-line", **failed)).code == 2
        assert (await run_beside("status", **failed)).out.startswith("1 LUN: 1 failed")
        assert await ask.Asker(Settings(**failed)).unvouched("status", Status, 60) is None


async def test_an_agent_without_the_summary_gives_its_status(tmp_path, monkeypatch):
    older = [each for each in OPERATIONS if each not in answers.OPERATIONS]
    async with agent_of(tmp_path, monkeypatch, {"a": BROKEN}, operations=older):
        assert await run_beside("status", "--one-line") == await run_beside("status", "--one-line", api_socket="/no")


async def test_a_hung_agent_is_waited_for_once(tmp_path, monkeypatch, failed):
    monkeypatch.setattr(ask, "AGENT_SECONDS", 0.2)
    async with answering(tmp_path / "api.sock", b"", hangs=True) as asked:
        assert (await run_beside("status", "--one-line", **failed)).code == 2
    assert len(asked) == 1


@asynccontextmanager
async def replying(settings, reply):
    """Send these bytes to each client. MARK stands for the header of an agent that has the settings."""

    async def serve(reader, writer):
        await reader.readuntil(b"\r\n\r\n")
        writer.write(reply.replace(b"MARK", f"{SETTINGS_HEADER}: {settings_mark(Settings(**settings))}".encode()))
        writer.close()

    async with await asyncio.start_unix_server(serve, settings["api_socket"]):
        yield


FINE = msgspec.json.encode({"data": Summary("OK", (Mention("a\x1b[2J|\n"),), "\x07", "|\x1b")})


@pytest.mark.parametrize(
    "reply",
    [
        b"",
        b"nonsense\r\n\r\n",
        b"HTTP/1.1 200 OK\r\n\r\n" + FINE,
        b"HTTP/1.1 503 -\r\nMARK\r\n\r\n" + FINE,
        b"HTTP/1.1 200 OK\r\nMARK\r\n\r\n" + FINE[:-1],
        b"HTTP/1.1 200 OK\r\nMARK\r\n\r\n" + FINE.replace(b"OK", b"FINE"),
        b'HTTP/1.1 200 OK\r\nMARK\r\n\r\n{"data":' + b"[" * 10_000,
    ],
    ids=range(7),
)
async def test_after_an_invalid_reply_the_store_is_read(failed, reply):
    async with replying(failed, reply):
        assert (await run_beside("status", "--one-line", **failed)).code == 2


async def test_the_text_of_an_agent_stays_one_line_of_text(failed):
    async with replying(failed, b"HTTP/1.1 200 OK\r\nMARK\r\n\r\n" + FINE):
        ran = await run_beside("status", "--one-line", **failed)
    assert (ran.code, ran.out.count("|"), ran.out[:-1].isprintable()) == (0, 1, True)


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
async def test_another_user_is_the_agent_only_in_their_own_directory(tmp_path, failed):
    asked = []

    async def serve(reader, writer):
        asked.append(await reader.read(1000))
        writer.close()

    listening = socket.socket(socket.AF_UNIX)
    listening.bind(failed["api_socket"])
    server = await asyncio.start_unix_server(serve, sock=listening)
    os.seteuid(NOBODY)
    try:
        listening.listen()  # the kernel reports the user of the last call
    finally:
        os.seteuid(0)
    async with server:
        assert (await run_beside("status", "--one-line", **failed)).code == 2
        with pytest.raises(Unreachable, match=f"a process of user {NOBODY} listens"):
            await asyncio.to_thread(Client(Path(failed["api_socket"])).get, ("version",), dict)
        assert not any(asked)
        os.chown(tmp_path, NOBODY, -1)
        await asyncio.to_thread(ask.Asker(Settings(**failed)).of_agent, "summary", Summary)
        assert any(asked)


@asynccontextmanager
async def demo_of(directory, monkeypatch):
    """Run a lab with two real agents. Commands run on the first, and `direct` grows when one does without it."""
    async with running(directory / "lab") as demo:
        demo.direct = []
        for module, name in ((live, "look"), (local_maps, "maps_of")):
            real = getattr(module, name)
            monkeypatch.setattr(module, name, lambda *a, real=real, **k: demo.direct.append(real) or real(*a, **k))
        monkeypatch.setenv("PATHFLEET_CONFIG", str(demo.settings_file("pve1")))
        await until(lambda: says("impact", "node:pve2", has="all paths return"))
        yield demo


async def says(*arguments, has):
    return has in (await run_beside(*arguments)).out


async def same(demo, command, *, reads_maps=False):
    """Return the result of a command that the agent answers, once it is the result without the agent too."""
    found = []

    async def agree():
        demo.direct.clear()
        quick = await run_beside(*command.split())
        is_quick = len(demo.direct) == reads_maps
        found[:] = is_quick, quick, await run_beside(*command.split(), api_socket="/nowhere")
        if command.startswith("maps"):  # only an agent knows the labels, and whether I/O continues
            quick.out = quick.out.replace("; I/O continues on the others", "")
            found[2].out = re.sub(r',\s*"unchecked": \[\s*"stalls and I/O errors[^"]*"\s*]', "", found[2].out)
            quick.out = re.sub(r'"label": ".*"', '"label": null', quick.out)
        if command == "maps -o table":  # the rows are in the order of their labels
            for ran in found[1:]:
                rows = (re.sub(r"EXAMPLE#\d+|\bvm2\b", "-", row).split() for row in ran.out.splitlines())
                ran.out = "\n".join(sorted(map(" ".join, rows)))
        if command.startswith("node"):  # only an agent has samples of the error counters
            quick.out = re.sub(r'"recent-errors": {[^}]*}', '"recent-errors": null', quick.out)
            for ran in found[1:]:
                ran.out = re.sub(r" +", " ", re.sub(r"\d+ in 10 min", "?", ran.out))
        return is_quick and ageless(quick) == ageless(found[2])

    try:
        await until(agree, seconds=20)
    except (AssertionError, TimeoutError):
        assert (command, found[0], ageless(found[1])) == (command, True, ageless(found[2]))
    return found[1]


async def test_impact_maps_and_node_are_the_same_with_and_without_the_agent(tmp_path, monkeypatch):
    async with demo_of(tmp_path, monkeypatch) as demo:
        for code in (1, 2):
            for output in ("table", "json"):
                assert (await same(demo, f"impact fabric:B -o {output}")).code == code
                assert "data" in (await same(demo, f"impact node:pve1 -o {output}")).out
                assert "data" in (await same(demo, f"maps -o {output}")).out
                assert "usable" in (await same(demo, f"maps data -o {output}")).out
            assert (await same(demo, "impact fabric:A fabric:B --wait --timeout 0s")).code == 2
            assert (await same(demo, "maps none")).code == 69
            if code == 1:
                assert "pve1: online" in (await same(demo, "node PVE1 --paths", reads_maps=True)).out
                assert (await same(demo, "node pve1 -o json", reads_maps=True)).code == 0
                assert (await same(demo, "node none")).code == 69
                inflict(demo.san, "break", "switch-a")
                await until(lambda: says("impact", "fabric:B", has="repair first"))
        unknown = await run_beside("impact", "fabric:Q")
        assert (unknown.code, unknown) == (69, await run_beside("impact", "fabric:Q", api_socket="/nowhere"))


async def test_maps_are_read_directly_with_other_sources_or_without_multipathd(tmp_path, monkeypatch):
    async with demo_of(tmp_path, monkeypatch) as demo:
        assert (await run_beside("maps", multipathd_socket=str(tmp_path / "none"))).code == 4
        assert (await run_beside("maps")).code == 0
        inflict(demo.san, "dead", "pve1")
        await until(lambda: says("maps", has="not-running"))
        assert await run_beside("maps") == await run_beside("maps", api_socket="/nowhere")


async def test_the_agent_knows_a_window_at_once_and_tells_its_progress(tmp_path, monkeypatch):
    async with demo_of(tmp_path, monkeypatch) as demo:
        assert (
            await run_beside("maintenance", "start", "fabric:A", "--for", "1h", "--reason", "x\u00e9", "--yes")
        ).code == 0
        demo.direct.clear()
        assert ((await run_beside("impact", "fabric:B")).code, demo.direct) == (2, [])
        assert (await same(demo, "maintenance wait --steady 0s")).code == 0
        assert (await same(demo, "maintenance wait 1 --expect-outage --timeout 0s")).code == 2
        demo.direct.clear()
        waiting = asyncio.create_task(spawn("maintenance", "wait", "--expect-outage", "--steady", "0s"))
        inflict(demo.san, "break", "switch-a")
        await until(lambda: says("maintenance", "wait", "--timeout", "0s", has="for the repair"))
        await until(lambda: says("maintenance", "list", "-o", "json", has='"was-down": true'))
        relieve(demo.san, "break", "switch-a")
        ran = await waiting
        assert (ran.code, ran.out) == (0, "window 1 for fabric A is still open: all paths are back\n")


async def test_a_view_that_does_not_follow_the_store_gives_no_advice(tmp_path, monkeypatch):
    async with agent_of(tmp_path, monkeypatch, {"a": WELL}) as here, here.local() as api:
        here.live.heartbeat(StoreError("it is full"))
        for path in ("impact/words?component=node:a", "maintenance/progress", "node?name=a"):
            assert "it is full" in (await api.get(f"/cluster/multipath/{path}")).json()["message"]
        ran = await run_beside("status", "--one-line")
        assert (ran.code, here.opened) == (3, [])


async def test_a_large_view_that_stands_still_does_not_answer(tmp_path, monkeypatch):
    async with agent_of(tmp_path, monkeypatch, {"a": WELL}) as here:
        here.live.view.pin(time.time())
        ready(here.live)
        here.live.view.pin(time.time() - wire.STALE - 1)
        with pytest.raises(StoreError, match="has not been updated for"):
            ready(here.live)
