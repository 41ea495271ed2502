from __future__ import annotations

import asyncio
import json

import pytest

from pathfleet.cluster.store.tokens import FILE, FRESH_SECONDS, GRACE_SECONDS, Access, Principal, Role
from pathfleet.errors import BadRequest, Busy, StoreError, StoreUnavailable
from pathfleet.store import change_file
from tests.fakes import Memory, MemoryStore


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now


def access(store: MemoryStore, clock: Clock | None = None) -> Access:
    clock = clock or Clock()
    return Access(store, clock=clock, wall_clock=clock)


@pytest.mark.parametrize("role", [*Role])
@pytest.mark.parametrize("needed", [*Role])
def test_role_includes_lower_roles(role: Role, needed: Role) -> None:
    order = ["auditor", "operator", "admin"]
    assert role.includes(needed) is (order.index(role) >= order.index(needed))


async def test_only_valid_secrets_are_accepted() -> None:
    async with MemoryStore() as store:
        tokens = access(store)
        secret = await tokens.add("page", Role.AUDITOR)
        other = await tokens.add("robot", Role.ADMIN)
        assert await access(store).verify(secret) == Principal("page", Role.AUDITOR)
        assert await access(store).verify(other) == Principal("robot", Role.ADMIN)
        assert await access(store).verify(secret[:-1]) is None
        assert await access(store).verify("") is None


async def test_store_has_only_hashes_of_secrets() -> None:
    async with MemoryStore() as store:
        secret = await access(store).add("page", Role.AUDITOR, comment="of the wall")
        file = await store.read(FILE)
    assert file is not None
    assert secret.encode() not in file.content
    assert len(secret) == 43
    token = json.loads(file.content)["tokens"]["page"]
    assert (token["role"], token["created"], token["expires"], token["comment"]) == (
        "auditor", 1000, None, "of the wall",
    )  # fmt: skip


async def test_expired_token_is_invalid() -> None:
    clock = Clock()
    async with MemoryStore() as store:
        tokens = access(store, clock)
        secret = await tokens.add("page", Role.AUDITOR, expires=1010)
        assert await tokens.verify(secret) is not None
        clock.now = 1010.0
        assert await tokens.verify(secret) is None


async def test_unknown_role_invalidates_only_its_token() -> None:
    async with MemoryStore() as store:
        tokens = access(store)
        strange, plain = await tokens.add("strange", Role.ADMIN), await tokens.add("plain", Role.AUDITOR)
        file = await store.read(FILE)
        assert file is not None
        await store.swap(FILE, file.content.replace(b'"admin"', b'"emperor"'), file.revision)
        assert await tokens.verify(strange) is None
        assert await tokens.verify(plain) is not None


async def test_token_names_are_unique_and_valid() -> None:
    async with MemoryStore() as store:
        tokens = access(store)
        await tokens.add("page", Role.AUDITOR)
        with pytest.raises(Busy, match="already"):
            await tokens.add("page", Role.ADMIN)
        for name in ("", "a b", "x!y", "-x", "a" * 65, "a\n"):
            with pytest.raises(BadRequest, match="letters"):
                await tokens.add(name, Role.ADMIN)


@pytest.mark.parametrize("name", ["node-a", "uid-0"])
async def test_reserved_token_names_are_rejected(name: str) -> None:
    async with MemoryStore() as store:
        with pytest.raises(BadRequest, match="are reserved for"):
            await access(store).add(name, Role.ADMIN)


async def test_removing_a_missing_token_writes_nothing() -> None:
    async with MemoryStore() as store:
        await access(store).remove("page")
        assert await store.read(FILE) is None


async def test_parallel_additions_are_all_saved() -> None:
    memory = Memory()
    async with MemoryStore("a", memory) as one, MemoryStore("b", memory) as other:
        await asyncio.gather(
            *(access(one).add(f"a{i}", Role.AUDITOR) for i in range(4)),
            *(access(other).add(f"b{i}", Role.AUDITOR) for i in range(4)),
        )
        assert len(await access(one).tokens()) == 8


async def test_tokens_are_read_once_per_second() -> None:
    clock, memory = Clock(), Memory()
    async with MemoryStore("a", memory) as here, MemoryStore("b", memory) as elsewhere:
        tokens = access(here, clock)
        secret = await tokens.add("page", Role.AUDITOR)
        assert await tokens.verify(secret) is not None
        await access(elsewhere, clock).remove("page")
        clock.now += FRESH_SECONDS / 2
        assert await tokens.verify(secret) is not None
        clock.now += FRESH_SECONDS / 2
        assert await tokens.verify(secret) is None


async def test_last_known_tokens_are_valid_for_a_while_without_the_store() -> None:
    clock = Clock()
    async with MemoryStore() as store:
        tokens = access(store, clock)
        secret = await tokens.add("page", Role.AUDITOR)
        assert await tokens.verify(secret) is not None
        store.memory.lost = True
        clock.now += GRACE_SECONDS
        assert await tokens.verify(secret) is not None
        clock.now += 2
        with pytest.raises(StoreUnavailable, match="store memory: unavailable"):
            await tokens.verify(secret)
        store.memory.regain()
        clock.now += FRESH_SECONDS
        assert await tokens.verify(secret) is not None


@pytest.mark.parametrize(("pause", "may_scrape"), [(61, True), (300, True), (301, False)])
async def test_a_token_reads_metrics_without_the_store_while_clients_keep_asking(pause, may_scrape):
    clock = Clock()
    async with MemoryStore() as store:
        tokens = access(store, clock)
        secret = await tokens.add("prometheus", Role.AUDITOR)
        assert await tokens.verify(secret) is not None
        store.memory.lost = True
        for seconds in (pause, *[60] * 20):
            clock.now += seconds
            with pytest.raises(StoreUnavailable):
                await tokens.verify(secret)
            assert (tokens.scraper(secret) is not None) == may_scrape
            assert tokens.scraper("wrong") is None
        store.memory.regain()


async def test_no_token_reads_metrics_once_their_file_is_invalid():
    clock = Clock()
    async with MemoryStore() as store:
        tokens = access(store, clock)
        secret = await tokens.add("prometheus", Role.AUDITOR)
        assert await tokens.verify(secret) is not None
        await change_file(store, FILE, lambda _: b"{")
        clock.now += GRACE_SECONDS + 1
        with pytest.raises(StoreUnavailable):
            await tokens.verify(secret)
        assert tokens.scraper(secret) is None


@pytest.mark.parametrize("content", [b"", b"{", b"[]", b'{"tokens":{"x":{}}}', b"\xff", b"[" * 100_000])
async def test_invalid_token_file_denies_access_and_is_kept(content: bytes) -> None:
    async with MemoryStore() as store:
        await store.swap(FILE, content, None)
        with pytest.raises(StoreUnavailable, match="tokens cannot be checked"):
            await access(store).verify("x")
        with pytest.raises(StoreError, match="in the cluster store is invalid"):
            await access(store).add("page", Role.AUDITOR)
