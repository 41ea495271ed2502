"""Generated nodes, in a process of their own: `python -m bench.scale.peers SETUP`.

Each has its own connection to etcd and its own lease. It repeats every write of one real node, the model, in the same
order and with one transaction for each. It reads nothing.

A line of input is the number of nodes that must fall silent, or 0. The answer is a line of `Totals`, which comes when
all nodes have repeated the writes of the model until then.
"""

from __future__ import annotations

import asyncio
import json
import re
import secrets
import ssl
import sys
import time
from typing import Any

import msgspec
from msgspec import Struct

from pathfleet.agent.report.loop import ALIVE_AGAIN_SECONDS, ALIVE_SECONDS
from pathfleet.core.report import node
from pathfleet.core.wire import wire
from pathfleet.store import ONLINE_SECONDS
from pathfleet.store.etcd import url
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.locks import new_lease
from pathfleet.store.etcd.messages import Event, Watched, Wrote, at, below, last_written, putting, reading, removing

#: The writes that are under way. More would only make the real agents wait for this machine.
_AT_ONCE = 16
#: Stands for the time of a value until it is written.
_NOW = 1_234_567_890_123


class Setup(Struct, frozen=True):
    """`count` nodes like `model`, which has these initiator `ports`. All have their API at `api`."""

    store: str
    count: int
    model: str
    ports: tuple[str, ...]
    api: str

    def names(self) -> list[str]:
        return [f"peer{number:04}" for number in range(self.count)]

    def as_of(self, name: str, text: bytes) -> bytes:
        """Return a value or a response of the model with the name and the ports of a generated node."""
        for place, port in enumerate(self.ports):
            text = text.replace(port.encode(), f"0x21aa000000{name[-4:]}{place:02}".encode())
        return text.replace(self.model.encode(), name.encode())


class Totals(Struct):
    """Of all nodes since the start. `refused`: requests that etcd answered with an error."""

    writes: int = 0
    bytes: int = 0
    refused: int = 0
    lost_leases: int = 0


class _Connection:
    """One connection to the gateway. The store's own client would take too much CPU time for 1,000 nodes."""

    def __init__(self, streams: tuple[asyncio.StreamReader, asyncio.StreamWriter]) -> None:
        self._reader, self._writer = streams
        self._turn = asyncio.Lock()

    async def ask(self, path: str, question: dict[str, Any]) -> dict[str, Any] | None:
        """Return the response, None for an error."""
        body = msgspec.json.encode(question)
        request = b"POST /v3/%s HTTP/1.1\r\nHost: etcd\r\nContent-Length: %d\r\n\r\n" % (path.encode(), len(body))
        async with self._turn:
            self._writer.write(request + body)
            head = await self._reader.readuntil(b"\r\n\r\n")
            length = re.search(rb"Content-Length: (\d+)", head)
            answer = await (self._reader.readexactly(int(length[1])) if length else self._chunks())
        return msgspec.json.decode(answer) if head.startswith(b"HTTP/1.1 200") else None

    async def _chunks(self) -> bytes:
        body = b""
        while size := int(await self._reader.readline(), 16):
            body += (await self._reader.readexactly(size + 2))[:-2]
        while await self._reader.readline() != b"\r\n":  # trailers
            pass
        return body


class _Peers:
    def __init__(self, setup: Setup) -> None:
        self.setup, self.address = setup, url.parse(setup.store)
        self.totals = Totals()
        self.gate = asyncio.Semaphore(_AT_ONCE)
        self._tls = ssl.create_default_context(cafile=self.address.ca)
        self._tls.load_cert_chain(self.address.cert, self.address.key)
        self._nodes: list[_Peer] = []
        self._values: dict[str, bytes | None] = {}

    async def run(self) -> None:
        commands, gateway = asyncio.StreamReader(), Gateway(self.address, deadline_seconds=60)
        await asyncio.get_running_loop().connect_read_pipe(lambda: asyncio.StreamReaderProtocol(commands), sys.stdin)
        gateway.open()
        async with asyncio.TaskGroup() as tasks:
            connections = await asyncio.gather(*(self._connect() for _ in range(self.setup.count)))
            for number, (name, connection) in enumerate(zip(self.setup.names(), connections, strict=True)):
                self._nodes.append(_Peer(self, name, connection, number / self.setup.count))
            await asyncio.gather(*(peer.start(tasks) for peer in self._nodes))
            question = {"create_request": below(f"{self.address.prefix}/value/{self.setup.model}/")}
            async with gateway.stream("watch", question, Watched) as (_, messages):
                await anext(messages)  # the watch exists
                tasks.create_task(self._obey(commands))
                async for message in messages:
                    assert not message.canceled, message
                    for event in message.events:
                        self._hand_out(event)

    async def _connect(self) -> _Connection:
        async with self.gate:
            return _Connection(await asyncio.open_connection(*self.address.endpoints[0].split(":"), ssl=self._tls))

    async def _obey(self, commands: asyncio.StreamReader) -> None:
        while line := await commands.readline():
            for _ in range(int(line)):
                for task in self._nodes.pop().tasks:
                    task.cancel()
            await asyncio.gather(*(peer.due.join() for peer in self._nodes))
            print(msgspec.json.encode(self.totals).decode(), flush=True)
        sys.exit()

    def _hand_out(self, event: Event) -> None:
        key = event.kv.key.decode().rpartition("/")[2]
        value = None if event.type == "DELETE" else event.kv.value
        if value and "time" in (content := json.loads(value)):
            value = wire.stamp(content | {"api": self.setup.api} if key == node.KEY else content, _NOW)
        is_renewal, self._values[key] = value is not None and value == self._values.get(key), value
        loop = asyncio.get_running_loop()
        for peer in self._nodes:
            if is_renewal:  # real nodes do not start in the same second
                loop.call_later(peer.phase * wire.REFRESH, self._renew, peer, key, value)
            else:
                peer.due.put_nowait((key, value))

    def _renew(self, peer: _Peer, key: str, value: bytes) -> None:
        if value == self._values[key]:
            peer.due.put_nowait((key, value))


class _Peer:
    """One node. `phase`, from 0 to 1, is its place in each period."""

    def __init__(self, peers: _Peers, name: str, connection: _Connection, phase: float) -> None:
        self._peers, self._name, self._connection, self.phase = peers, name, connection, phase
        self._lease = self._revision = 0
        self.due = asyncio.Queue[tuple[str, bytes | None]]()
        self.tasks: tuple[asyncio.Task[None], ...] = ()

    async def start(self, tasks: asyncio.TaskGroup) -> None:
        async with self._peers.gate:
            await self._join()
        self.tasks = tasks.create_task(self._stay_alive()), tasks.create_task(self._repeat())

    async def _join(self) -> None:
        self._lease = new_lease()
        await self._ask("lease/grant", {"ID": str(self._lease), "TTL": str(int(ONLINE_SECONDS))})
        await self._write(putting(self._key("alive"), b"", lease=self._lease))

    async def _stay_alive(self) -> None:
        await asyncio.sleep(self.phase * ALIVE_SECONDS)
        while True:
            kept = await self._ask("lease/keepalive", {"ID": str(self._lease)})
            if not int(kept.get("result", {}).get("TTL", 0)):
                self._peers.totals.lost_leases += 1
                await self._join()
            await asyncio.sleep(ALIVE_SECONDS)

    async def _repeat(self) -> None:
        while True:
            key, value = await self.due.get()
            place = f"{self._key('value')}/{key}"
            async with self._peers.gate:
                if value is not None:
                    value = self._peers.setup.as_of(self._name, value).replace(b"%d" % _NOW, b"%d" % time.time())
                await self._write(removing(at(place)) if value is None else putting(place, value))
            self._peers.totals.writes += 1
            self._peers.totals.bytes += len(value or b"")
            self.due.task_done()

    async def _write(self, operation: dict[str, Any]) -> None:
        """Write as `EtcdStore` does."""
        record, done = self._key("member"), {}
        while not done.get("succeeded"):
            question = {
                "compare": [last_written(record, "LESS", self._revision + 1)],
                "success": [operation, putting(record, msgspec.json.encode(Wrote(secrets.token_hex(8))))],
                "failure": [reading(at(record))],
            }
            done = await self._ask("kv/txn", question)
            self._revision = int(done["header"]["revision"])

    async def _ask(self, path: str, question: dict[str, Any]) -> dict[str, Any]:
        while (answer := await self._connection.ask(path, question)) is None:
            self._peers.totals.refused += 1
            await asyncio.sleep(ALIVE_AGAIN_SECONDS)
        return answer

    def _key(self, kind: str) -> str:
        return f"{self._peers.address.prefix}/{kind}/{self._name}"


if __name__ == "__main__":
    asyncio.run(_Peers(msgspec.json.decode(sys.argv[1], type=Setup)).run())
