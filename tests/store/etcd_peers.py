"""Generated nodes in a real etcd. They write what agents write, and read nothing."""

import asyncio
import json
import time
from contextlib import asynccontextmanager

from pathfleet import __version__
from pathfleet.core.config.rollout import applied
from pathfleet.core.report import fabric, node, nvme
from pathfleet.core.wire import wire
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.locks import grant, new_lease
from pathfleet.store.etcd.messages import Done, Nothing, at, putting, removing
from pathfleet.store.etcd.url import parse
from tests.core.fabric.san import San

_AT_ONCE = 10


def topology(hosts, luns):
    """Return a SAN file with two switches and four paths to each LUN."""
    return f"""
name = "site"
switches = [{{ name = "switch-a", fabric = "a" }}, {{ name = "switch-b", fabric = "b" }}]
arrays = [{{ name = "array", controllers = 2, ports = 2 }}]
hosts = [{{ name = "real", count = {hosts} }}]
luns = [{{ name = "lun", count = {luns}, size = "1G" }}]
"""


def port_of(name, place):
    return f"0x21aa000000{name[-4:]}{place:02}"


class GeneratedPeers:
    """`count` nodes that are cabled like the first host of `san`, each with its own ports."""

    def __init__(self, url, san, count):
        self.names = [f"peer{number:04}" for number in range(count)]
        self._address = parse(url)
        self._gateway = Gateway(self._address, deadline_seconds=60)
        self._san = san
        self._lease = new_lease()
        self._contents = {}
        self._writing = asyncio.Lock()

    @asynccontextmanager
    async def running(self):
        """Keep the nodes online, and rewrite the values of each once a minute."""
        self._gateway.open()
        try:
            await grant(self._gateway, self._lease, 3600, asyncio.get_running_loop().time() + 60)
            await self._write(self.names, self._membership)
            await self.report()
            refreshing = asyncio.create_task(self._refresh())
            try:
                yield self
            finally:
                refreshing.cancel()
                await asyncio.gather(refreshing, return_exceptions=True)
        finally:
            await self._gateway.close()

    async def report(self, *faults):
        """Publish the SAN with these faults on all nodes."""
        values = San(self._san, faults).values(self._san.hosts[0].name, 1)
        self._contents = {key: json.loads(value) for key, value in values.items()}
        self._contents[node.KEY] |= {"versions": {"pathfleet": __version__}, "nvme": {"version": nvme.VERSION}}
        self._contents[applied.KEY] = applied.content(None, None, (), ())
        await self._write(self.names, self._values)

    async def copy(self, values, api):
        """Publish the values of a real node on all nodes, as far as they changed. All have their API at `api`."""
        before, self._contents = self._contents, {key: json.loads(each) | {"time": 0} for key, each in values.items()}
        self._contents[node.KEY]["api"] = api
        if keys := [key for key in before | self._contents if self._contents.get(key) != before.get(key)]:
            await self._write(self.names, lambda name: self._values(name, keys))

    async def repeat(self, names):
        """Write the values of these nodes again, with the current time."""
        await self._write(names, self._values)

    async def stop(self):
        """Take all nodes offline."""
        self.names = []
        async with self._writing:
            await self._gateway.ask("lease/revoke", {"ID": str(self._lease)}, Nothing)

    async def _refresh(self):
        second = int(time.monotonic())
        while True:
            second += 1
            await asyncio.sleep(second - time.monotonic())
            await self.repeat(self.names[second % wire.REFRESH :: wire.REFRESH])

    def _membership(self, name):
        yield putting(f"{self._address.prefix}/member/{name}", b"{}")
        yield putting(f"{self._address.prefix}/alive/{name}", b"", lease=self._lease)

    def _values(self, name, keys=None):
        ports = enumerate(self._contents[fabric.KEY]["initiators"])
        own = {"initiators": [port | {"name": port_of(name, place)} for place, port in ports]}
        for key in keys or self._contents:
            place = f"{self._address.prefix}/value/{name}/{key}"
            if (content := self._contents.get(key)) is None:
                yield removing(at(place))
                continue
            value = wire.stamp(content | own if key == fabric.KEY else content, int(time.time()))
            yield putting(place, value)

    async def _write(self, names, operations):
        async with self._writing:
            for start in range(0, len(names), _AT_ONCE):
                batch = [each for name in names[start : start + _AT_ONCE] for each in operations(name)]
                await self._gateway.ask("kv/txn", {"success": batch}, Done)
