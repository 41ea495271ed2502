from __future__ import annotations

import asyncio
import json
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Any, NamedTuple

import httpx2
import pytest

from pathfleet.api.view import events
from pathfleet.api.view.events import follow
from pathfleet.cluster.store.tokens import Principal, Role
from pathfleet.cluster.view.recent_changes import Journal
from pathfleet.core.matrix.change import CellChange
from pathfleet.core.matrix.matrix import Cell, State
from tests.api.site import BASE, LUN1, Site, Speech, site
from tests.patience import until

EVENTS = "/cluster/multipath/events"
GOOD, BAD = Speech({LUN1: ("optimal", 2, 2)}), Speech({LUN1: ("degraded", 1, 2)})


class Message(NamedTuple):
    """One event in a browser."""

    id: str
    kind: str
    data: Any


class Listener:
    """Reads events from a response by the HTML standard."""

    def __init__(self, response: httpx2.Response) -> None:
        self.response = response
        self._lines = response.aiter_lines()

    async def next(self) -> Message:
        """Wait for the next event. Skips comments."""
        fields: dict[str, str] = {}
        async with asyncio.timeout(30):
            async for line in self._lines:
                if line:
                    name, _, value = line.partition(":")
                    fields[name] = value.removeprefix(" ")
                elif "data" in fields:
                    return Message(fields["id"], fields["event"], json.loads(fields["data"]))
                else:
                    fields = {}
        raise EOFError


@asynccontextmanager
async def listening(here: Site, query: str = "", **headers: str) -> AsyncIterator[Listener]:
    async with here.client.stream(
        "GET", EVENTS + query, headers={k.replace("_", "-"): v for k, v in headers.items()}, timeout=10
    ) as response:
        yield Listener(response)


async def test_a_stream_without_an_event_starts_with_a_reset() -> None:
    async with site({"a": GOOD}) as here, listening(here) as listener:
        first = await listener.next()
        assert first == (here.live.journal.latest, "reset", {"event": here.live.journal.latest})
        await BAD.say(here.memory, "a")
        found = {message.kind: message.data for message in [await listener.next(), await listener.next()]}
        assert found["cell"]["cell"]["state"] == "degraded"
        assert found["cell"]["before"] == "optimal"
        assert found["lun"]["lun"]["cluster-state"] == "degraded"


async def test_a_stream_continues_after_the_event_of_the_status() -> None:
    async with site({"a": GOOD}) as here:
        status: Any = await here.data("/cluster/multipath/status")
        await BAD.say(here.memory, "a")
        await until(lambda: here.live.journal.latest != status["event"])
        async with listening(here, f"?after={status['event']}") as listener:
            assert {(await listener.next()).kind, (await listener.next()).kind} == {"cell", "lun"}


async def test_a_browser_that_reconnects_continues_after_its_last_event() -> None:
    async with site({"a": GOOD}) as here:
        first = here.live.journal.latest
        await BAD.say(here.memory, "a")
        await until(lambda: here.live.journal.latest != first)
        last = here.live.journal.latest
        async with listening(here, f"?after={first}", last_event_id=last) as listener:
            await GOOD.say(here.memory, "a")
            number = int((await listener.next()).id.partition("-")[2])
            assert number == int(last.partition("-")[2]) + 1


@pytest.mark.parametrize("unknown", ["0badcafe-1", "nonsense", "0badcafe-" + "9" * 30])
async def test_an_event_from_before_a_restart_is_a_reset(unknown: str) -> None:
    async with site({"a": GOOD}) as here, listening(here, f"?after={unknown}") as listener:
        assert (await listener.next()).kind == "reset"


async def test_proxies_do_not_buffer_the_stream() -> None:
    async with site() as here, listening(here, accept_encoding="gzip") as listener:
        headers = listener.response.headers
        assert headers["content-type"].startswith("text/event-stream")
        assert headers["cache-control"] == "no-store"
        assert headers["x-accel-buffering"] == "no"
        assert "content-encoding" not in headers


async def test_clients_above_the_limit_are_rejected(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(events, "LISTENERS_LIMIT", 1)
    async with site() as here:
        async with listening(here) as listener:
            await listener.next()
            assert (await here.client.head(EVENTS)).status_code == 503
            refused = await here.client.get(EVENTS)
            assert refused.status_code == 503
            assert "another node" in refused.json()["message"]
        async with asyncio.timeout(30):
            while (await here.client.head(EVENTS)).status_code == 503:
                pass


async def test_a_removed_token_ends_its_streams(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr("pathfleet.cluster.store.tokens.FRESH_SECONDS", 0.0)
    async with site() as here:
        here.live.review()
        stream = follow(
            here.live.journal, here.live.journal.latest, _of(here), check_seconds=0.05, heartbeat_seconds=3600
        )
        assert await anext(stream) == b"retry: 1000\n\n"
        await here.service.access.remove("auditor-a")
        async with asyncio.timeout(30):
            assert {piece async for piece in stream} <= {b":\n\n"}


def _of(here: Site) -> Any:
    from starlette.requests import Request

    from pathfleet.api.server.operation import Call

    scope = {
        "type": "http",
        "headers": [(b"authorization", f"Bearer {here.tokens[Role.AUDITOR]}".encode())],
        "client": ("::1", 1),
    }
    call = Call(here.service, Principal("auditor-a", Role.AUDITOR), Request(scope))
    return lambda: events._may_still(call)


async def test_streams_end_with_the_server() -> None:
    async with asyncio.timeout(30):
        async with site() as here:
            reader, writer = await _connected(here)
        await reader.read()
        writer.close()


async def _connected(here: Site) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Return a connection that has read the first reset."""
    reader, writer = await asyncio.open_connection("127.0.0.1", here.endpoint.port, limit=1024)
    writer.write(
        f"GET {BASE}{EVENTS} HTTP/1.1\r\nHost: x\r\nAuthorization: Bearer {here.tokens[Role.AUDITOR]}\r\n\r\n".encode()
    )
    await reader.readuntil(b"event: reset\n")
    return reader, writer


def _change(number: int) -> CellChange:
    cell = Cell(State.DEGRADED, number, 4, "x" * 100)
    return CellChange(LUN1, "a", cell, State.OPTIMAL, State.DEGRADED)


async def _yes() -> bool:
    return True


async def test_an_idle_stream_has_comments() -> None:
    stream = follow(Journal(), None, _yes, heartbeat_seconds=0.01)
    pieces = [await anext(stream) for _ in range(4)]
    assert pieces[1].startswith(b"id: ")
    assert pieces[2:] == [b":\n\n", b":\n\n"]


async def test_a_client_that_falls_behind_is_reset() -> None:
    journal = Journal(limit=10)
    stream = follow(journal, journal.latest, _yes)
    await anext(stream)
    journal.append([_change(number) for number in range(5)])
    assert (await anext(stream)).count(b"event: cell\n") == 5
    for number in range(50):
        journal.append([_change(number)])
    assert b"event: reset\n" in await anext(stream)
    journal.append([_change(1)])
    assert (await anext(stream)).count(b"event: cell\n") == 1


async def test_many_events_are_written_in_pieces() -> None:
    journal = Journal()
    stream = follow(journal, journal.latest, _yes)
    await anext(stream)
    journal.append([_change(number) for number in range(3000)])
    seen: list[int] = []
    while len(seen) < 3000:
        piece = await anext(stream)
        assert len(piece) < 70_000
        assert piece.endswith(b"\n\n")
        seen += [
            json.loads(line[6:])["cell"]["paths-active"] for line in piece.splitlines() if line.startswith(b"data: ")
        ]
    assert seen == list(range(3000))


async def test_a_slow_client_needs_no_memory() -> None:
    async with site({"a": GOOD}) as here:
        reader, writer = await _connected(here)
        for number in range(25):
            here.live.journal.append([_change(number) for _ in range(2000)])
            await asyncio.sleep(0)
        async with asyncio.timeout(30):
            await _until_reset(reader)
        writer.close()
        await writer.wait_closed()


async def _until_reset(reader: asyncio.StreamReader) -> None:
    read = b""
    while b"event: reset\n" not in read:
        piece = await reader.read(65536)
        assert piece
        read = read[-100:] + piece
