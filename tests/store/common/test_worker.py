import threading

import pytest

from pathfleet.errors import StoreUnavailable
from pathfleet.store.common.worker import Worker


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
