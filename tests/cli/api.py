"""An agent's API on a unix socket, of which the test says what it answers, and a client for real agents."""

from __future__ import annotations

import asyncio
import contextlib
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

import httpx2

from pathfleet.api.client.client import Failure, read_reply, target_of
from pathfleet.errors import NotFound, PathfleetError, Unreachable


@asynccontextmanager
async def answering(
    socket: Path, body: bytes, *, status: int = 200, hangs: bool = False, lacks: str = ""
) -> AsyncIterator[list[str]]:
    """Send the same response to all clients, or none. Yields the first lines of the requests.

    A request that contains `lacks` gets the status 404.
    """
    asked: list[str] = []
    ended = asyncio.Event()

    async def serve(reader: StreamReader, writer: StreamWriter) -> None:
        head = await reader.readuntil(b"\r\n\r\n")
        asked.append(head.decode().splitlines()[0])
        if hangs:
            await ended.wait()
        code, sent = (404, b'{"message":"no such path"}') if lacks and lacks.encode() in head else (status, body)
        writer.write(b"HTTP/1.1 %d x\r\ncontent-length: %d\r\nconnection: close\r\n\r\n" % (code, len(sent)) + sent)
        with contextlib.suppress(ConnectionError):
            await writer.drain()
            writer.close()
            await writer.wait_closed()

    async with await asyncio.start_unix_server(serve, socket):
        yield asked
        ended.set()


class AsyncClient:
    """A client for an agent in the test's own event loop, which the client of commands would block."""

    def __init__(self, socket):
        self._socket = socket

    async def get(self, path, kind, query=()):
        return await self._ask("GET", target_of(path, dict(query)), kind, seconds=20)

    async def post(self, path, kind, content, *, deadline_seconds):
        return await self._ask("POST", target_of(path), kind, content, seconds=deadline_seconds)

    async def _ask(self, method, target, kind, content=None, *, seconds):
        transport = httpx2.AsyncHTTPTransport(uds=str(self._socket), verify=False)
        headers = {"accept-encoding": "identity", "content-type": "application/json"}
        try:
            async with httpx2.AsyncClient(transport=transport, trust_env=False, timeout=seconds) as client:
                response = await client.request(method, f"http://agent{target}", headers=headers, content=content)
        except httpx2.HTTPError as error:
            raise Unreachable(f"cannot reach the agent at {self._socket}: {error!r}") from error
        reply = read_reply("the agent", response.status_code, response.content, kind)
        if isinstance(reply, Failure):
            raise (NotFound if response.status_code == 404 else PathfleetError)(reply.message)
        return reply.data
