from __future__ import annotations

import asyncio

import pytest

from pathfleet.errors import Busy
from pathfleet.executor.server.task_locks import TaskLocks
from pathfleet.system.process.program import StillRunning


async def test_a_task_waits_for_a_lock_only_until_its_deadline() -> None:
    locks = TaskLocks()
    async with locks.hold(("vms",), 10):
        with pytest.raises(
            Busy, match="another task runs on it; this task did not start and changed nothing, so try again"
        ):
            async with locks.hold(("3600a", "vms"), 0.01):
                pytest.fail("it is not its turn")
        async with locks.hold(("3600a",), 10), locks.hold(("3600b", "others"), 10):
            pass
    async with locks.hold(("vms", "vms"), 10):
        pass


async def test_a_running_program_keeps_the_lock_until_it_exits() -> None:
    locks, end = TaskLocks(), asyncio.get_running_loop().create_future()
    with pytest.raises(StillRunning):
        async with locks.hold(("vms",), 10):
            raise StillRunning("`lvextend` still runs", end)
    with pytest.raises(Busy, match="`lvextend` still runs; this task did not start"):
        async with locks.hold(("vms",), 10):
            pytest.fail("it is not its turn")
    end.set_result(None)
    await asyncio.sleep(0)
    async with locks.hold(("vms",), 10):
        pass
