"""The SQLite store of one agent, with the faults of a store that is reached over a network."""

import asyncio
import time
from contextlib import asynccontextmanager
from enum import Enum

from tests.upgrade.released import old

#: The time after which a request to etcd is given up.
_TIMEOUT_SECONDS = 5


class Failure(Enum):
    REFUSES = "refuses all requests"
    HANGS = "lets all requests time out"
    READ_ONLY = "rejects writes"


class _Faults:
    """`failure` is None while the store works. Reports arrive `delay_seconds` late, and heartbeats on time."""

    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        self.failure = None
        self.delay_seconds = 0
        self.hangs_on_locks = False
        self._own_values = {}
        self._late_writes = asyncio.Queue()
        self._release_lock = self._worker.finish
        self._worker.finish = self._release_lock_if_reachable

    async def _release_lock_if_reachable(self, release):
        if self.failure is None:
            await self._release_lock(release)

    async def _fail(self):
        reason = self.failure.value
        if self.failure is Failure.HANGS:
            await asyncio.sleep(_TIMEOUT_SECONDS)
        raise self.unavailable(f"the store {reason}")

    async def _read(self, work):
        if self.failure in (Failure.REFUSES, Failure.HANGS):
            await self._fail()
        return await super()._read(work)

    async def _write(self, work, **options):
        if self.failure:
            await self._fail()
        return await super()._write(work, **options)

    @asynccontextmanager
    async def lock(self, *arguments, **options):
        if self.hangs_on_locks:
            await asyncio.Event().wait()
        async with super().lock(*arguments, **options) as held:
            yield held

    async def put(self, key, value):
        await self._report(super().put, key, value)
        self._own_values[key] = value

    async def clear(self, key):
        await self._report(super().clear, key)
        self._own_values.pop(key, None)

    async def _report(self, write, *arguments):
        if self.delay_seconds:
            self._late_writes.put_nowait((time.monotonic() + self.delay_seconds, write, arguments))
        else:
            await write(*arguments)

    async def values(self, node):
        stored = await super().values(node)
        if self.delay_seconds and node == self.node:  # otherwise the agent would take them for lost
            return stored | self._own_values
        return stored

    async def delay_reports(self, seconds):
        """Let reports arrive late, in their order, until canceled."""
        self.delay_seconds = seconds
        while True:
            arrival, write, arguments = await self._late_writes.get()
            if arrival > time.monotonic():
                await asyncio.sleep(arrival - time.monotonic())
            await write(*arguments)


def faulty_store(version, url, node):
    """Return the store of a release, or of this source if `version` is None."""

    class FaultyStore(_Faults, old(version, "store.sqlite.engine").SQLiteStore):
        unavailable = old(version, "errors").StoreUnavailable

    return FaultyStore.from_url(url, node=node)
