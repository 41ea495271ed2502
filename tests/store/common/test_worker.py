import asyncio
import threading

import pytest

from pathfleet.errors import StoreUnavailable
from pathfleet.store.common.worker import Worker
from tests.truth.timelapse import in_simulated_time


@pytest.mark.parametrize("writes", [True, False])
async def test_a_timeout_names_the_load_and_a_write_only_if_there_is_one(writes):
    worker, released = Worker("db", deadline_seconds=0, remedy="check its disk"), threading.Event()
    worker.open()
    try:
        with pytest.raises(StoreUnavailable, match="overloaded") as caught:
            await worker.run(released.wait, writes=writes)
    finally:
        released.set()
        await worker.close()
    assert ("write" in str(caught.value)) is writes


@pytest.mark.parametrize("stopped_seconds", [0, 12])
@in_simulated_time
async def test_the_deadline_leaves_out_the_time_in_which_the_process_was_stopped(stopped_seconds, monkeypatch):
    loop = asyncio.get_running_loop()
    monkeypatch.setattr(loop, "run_in_executor", lambda *_: loop.create_future())  # the disk hangs
    worker = Worker("db", deadline_seconds=5, remedy="check its disk")
    worker.open()
    call = asyncio.create_task(worker.run(list))
    await asyncio.sleep(1)
    loop.now += stopped_seconds
    await asyncio.sleep(3.5)
    assert not call.done()
    await asyncio.sleep(1)
    assert isinstance(call.exception(), StoreUnavailable)
