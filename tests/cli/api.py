"""An agent's API on a unix socket, of which the test says what it answers."""

from __future__ import annotations

import asyncio
import contextlib
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path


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
