from __future__ import annotations

import pytest

from pathfleet.cluster.view.node_values import NodeValues
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import REFRESH
from pathfleet.errors import StoreError
from tests.fakes import MemoryStore

KEY = "multipath-apply"


class Bench:
    def __init__(self, *, clears_return: bool = False) -> None:
        self.now = 100.0
        self.store = MemoryStore("a", clears_return=clears_return)
        self.values = NodeValues(self.store, clock=lambda: self.now, wall_clock=lambda: 1751546766.9)

    async def write(self, digest: str | None, *, after: float = 0.0) -> int:
        """Write a value after this time, or clear it for None; return how often the store was written."""
        self.now += after
        self.store.writes.clear()
        async with self.store:
            self.values.check(await self.store.values("a"))
            await self.values.write(KEY, None if digest is None else {"digest": digest})
        return len(self.store.writes)


async def test_a_value_is_written_when_it_changes_and_after_a_minute() -> None:
    bench = Bench()
    assert await bench.write("d") == 1
    assert bench.store.memory.values["a"][KEY] == wire.stamp({"digest": "d"}, 1751546766)
    assert await bench.write("d", after=REFRESH - 1) == 0
    assert await bench.write("d", after=1) == 1
    assert await bench.write("e") == 1
    assert await bench.write(None) == 1
    assert KEY not in bench.store.memory.values["a"]


@pytest.mark.parametrize("clears_return", [False, True])
async def test_a_clear_is_repeated_every_minute_if_cleared_values_can_return(clears_return: bool) -> None:
    bench = Bench(clears_return=clears_return)
    await bench.write("d")
    assert await bench.write(None) == 1
    assert await bench.write(None, after=REFRESH - 1) == 0
    assert await bench.write(None, after=1) == clears_return


async def test_a_value_that_the_store_lost_is_written_again() -> None:
    bench = Bench()
    await bench.write("d")
    bench.store.memory.lose("a", KEY)
    assert await bench.write("d") == 1


async def test_a_failed_write_is_logged_once_and_repeated(caplog: pytest.LogCaptureFixture) -> None:
    bench = Bench()
    bench.store.faults["put"] = StoreError("not now")
    for _ in range(2):
        assert await bench.write("d") == 0
    assert caplog.text.count("not now") == 1
    bench.store.faults.clear()
    assert await bench.write("d") == 1
