"""What answers the real agents besides etcd: meters of bytes, the API of the generated nodes, and a webhook."""

from __future__ import annotations

import asyncio
import re
import time
from collections.abc import Awaitable, Callable
from contextlib import closing, suppress

import httpx2
import msgspec
from msgspec import Struct

from bench.scale.peers import Setup
from pathfleet.core.alerts.record import Item

Streams = tuple[asyncio.StreamReader, asyncio.StreamWriter]


class Meter:
    """Passes each connection on to what `connect` opens, and counts the bytes in both directions."""

    def __init__(self, connect: Callable[[], Awaitable[Streams]]) -> None:
        self.bytes = 0
        self._connect = connect

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, asyncio.CancelledError):
            behind, ahead = await self._connect()
            await asyncio.gather(self._copy(reader, ahead), self._copy(behind, writer))

    async def _copy(self, source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
        with suppress(OSError), closing(target):
            while piece := await source.read(1 << 20):
                self.bytes += len(piece)
                target.write(piece)
                await target.drain()


class PeerApi:
    """Answers for a generated node what the model answered to the same request."""

    def __init__(self, model: httpx2.AsyncClient) -> None:
        self.setup: Setup | None = None
        self._model = model
        self._answers: dict[tuple[str, str, bytes], asyncio.Task[httpx2.Response]] = {}

    def forget(self) -> None:
        """Ask the model again, because its state has changed."""
        self._answers.clear()

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError, EOFError):
            head, body = await _request(reader)
            if self.setup and (asked := re.match(r"(\w+) /api2/json/nodes/(\w+)(\S*)", head)):
                method, url = asked[1], f"/nodes/{self.setup.model}{asked[3]}"
                if (method, url, body) not in self._answers:
                    sent = self._model.request(method, url, content=body, headers={"Content-Type": "application/json"})
                    self._answers[method, url, body] = asyncio.create_task(sent)
                response = await self._answers[method, url, body]
                content = self.setup.as_of(asked[2], response.content)
                _respond(
                    writer, response.status_code, re.sub(rb'"time":\d+', b'"time":%d' % time.time(), content, count=1)
                )
                await writer.drain()


class Message(Struct, frozen=True):
    """What a webhook gets. `arrived` is a monotonic time."""

    title: str
    message: str
    event: str
    alerts: tuple[Item, ...]
    arrived: float = msgspec.field(default_factory=time.monotonic)


class Webhook:
    """Accepts and keeps each message."""

    def __init__(self) -> None:
        self.received: list[Message] = []

    @property
    def messages(self) -> list[str]:
        """The title and the text of each."""
        return [f"{message.title}\n{message.message}" for message in self.received]

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            _, body = await _request(reader)
            self.received.append(msgspec.json.decode(body, type=Message))
            _respond(writer, 200, b"")


async def _request(reader: asyncio.StreamReader) -> tuple[str, bytes]:
    head = (await reader.readuntil(b"\r\n\r\n")).decode()
    length = re.search(r"(?i)content-length: (\d+)", head)
    return head, await reader.readexactly(int(length[1]) if length else 0)


def _respond(writer: asyncio.StreamWriter, status: int, body: bytes) -> None:
    writer.write(b"HTTP/1.1 %d -\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s" % (status, len(body), body))
