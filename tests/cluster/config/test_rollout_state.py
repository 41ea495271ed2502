from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator

import pytest

from pathfleet.cluster.config import rollout_state
from pathfleet.core.config.rollout.stages import FILE, Roll
from pathfleet.errors import Conflict
from tests.fakes import MemoryStore


@pytest.fixture
async def store() -> AsyncIterator[MemoryStore]:
    async with MemoryStore() as opened:
        yield opened


async def test_no_rollout_before_the_first_change(store: MemoryStore) -> None:
    assert await rollout_state.read(store) is None
    await rollout_state.begin(store, "d", no_canary=True)
    assert await rollout_state.read(store) == Roll("d", no_canary=True)


async def test_parallel_failures_are_all_saved(store: MemoryStore) -> None:
    await asyncio.gather(*(rollout_state.note_failure(store, "d", node, "x") for node in ("a", "b", "c")))
    assert await rollout_state.read(store) == Roll("d", failed={"a": "x", "b": "x", "c": "x"})


async def test_only_a_new_configuration_clears_failures(store: MemoryStore) -> None:
    await rollout_state.note_failure(store, "d", "a", "x")
    await rollout_state.begin(store, "d")
    assert await rollout_state.read(store) == Roll("d", failed={"a": "x"})
    await rollout_state.begin(store, "e")
    assert await rollout_state.read(store) == Roll("e")


async def test_start_keeps_an_existing_canary_node(store: MemoryStore) -> None:
    await rollout_state.note_first(store, "d", "a")
    await rollout_state.begin(store, "d", no_canary=True)
    assert await rollout_state.read(store) == Roll("d", no_canary=True, first="a")
    await rollout_state.begin(store, "e")
    assert await rollout_state.read(store) == Roll("e")


async def test_only_the_canary_node_gives_back_its_role(store: MemoryStore) -> None:
    await rollout_state.note_first(store, "d", "a")
    await rollout_state.give_back(store, "d", "b")
    assert await rollout_state.read(store) == Roll("d", first="a")
    await rollout_state.give_back(store, "d", "a")
    assert await rollout_state.read(store) == Roll("d")


async def test_retry_clears_failures(store: MemoryStore) -> None:
    await rollout_state.note_failure(store, "d", "a", "x")
    await rollout_state.retry(store, "d")
    assert await rollout_state.read(store) == Roll("d")


async def test_unchanged_rollout_is_not_written(store: MemoryStore) -> None:
    await rollout_state.begin(store, "d")
    revision = store.memory.revision
    await rollout_state.begin(store, "d")
    assert store.memory.revision == revision


async def test_invalid_file_is_replaced(store: MemoryStore) -> None:
    await store.swap(FILE, b"garbage", None)
    assert await rollout_state.read(store) is None
    await rollout_state.note_failure(store, None, "a", "x")
    assert await rollout_state.read(store) == Roll(None, failed={"a": "x"})


async def test_constant_conflicts_end_in_an_error(store: MemoryStore) -> None:
    store.faults["swap"] = Conflict("another client wrote first")
    with pytest.raises(Conflict):
        await rollout_state.begin(store, "d")
