"""What a node misses after its setting `store` has changed."""

import asyncio

import pytest

from pathfleet.cluster.store import copies
from pathfleet.core.report import notes
from pathfleet.core.storage import storagecfg
from tests.fakes import MemoryStore
from tests.patience import until
from tests.truth.timelapse import in_simulated_time

IDS = {notes.FILE: notes.encode(notes.Notes(letters={"0x1000": "A"}))}
CONFIGURED = {**IDS, storagecfg.FILE: b"multipath: san\n"}


@pytest.mark.parametrize(
    ("former", "has_left", "new", "lost"),
    [
        pytest.param(IDS, False, {}, (), id="a new node gets a new store"),
        pytest.param(CONFIGURED, False, {}, CONFIGURED, id="a mistake in the settings"),
        pytest.param(CONFIGURED, False, IDS, (), id="it joins a cluster"),
        pytest.param(CONFIGURED, True, {}, (), id="it leaves its cluster"),
    ],
)
@in_simulated_time
async def test_another_store_lacks_files_only_by_mistake(tmp_path, former, has_left, new, lost):
    async with MemoryStore(node="a") as store:
        before = copies.Copies(tmp_path, "former")
        await before.completed(store, CONFIGURED, former)
        assert before.files == former
        keeping = asyncio.create_task(before.keep())
        await until((tmp_path / "store-copies.json").exists)
        keeping.cancel()
        if has_left:
            copies.drop(tmp_path)
        for name, content in new.items():
            await store.swap(name, content, None)
        after = copies.Copies(tmp_path, "new")
        await after.completed(store, CONFIGURED, new)
        assert after.lost == {*lost}
