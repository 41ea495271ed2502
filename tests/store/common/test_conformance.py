"""The behavior of all store engines, as `pathfleet.store` describes it."""

from __future__ import annotations

import asyncio
import re
import signal
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import suppress

import pytest

from pathfleet.agent.report.publish import Publisher
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import Busy, Conflict, LockBusy, NotFound, Refused, StoreError, StoreUnavailable, ValueTooBig
from pathfleet.store import FILE_LIMIT, VALUE_LIMIT, Change, Store
from pathfleet.store.common.extras import extras, values_with
from tests.patience import BUSY_SECONDS, until
from tests.store.engines import Cluster, Opener
from tests.store.needs import ETCD

TEXT = 'näme \U0001f9f1 \u2028 "\\ \x7f\n'.encode()


class TestNodeValues:
    async def test_are_read_by_their_node_by_others_and_by_readers(self, a: Store, b: Store, reader: Store) -> None:
        await a.put("multipath", b"of a")
        await b.put("multipath", b"of b")
        for store in (a, b, reader):
            assert await store.values("a") == {"multipath": b"of a"}
            assert await store.all_values() == {"a": {"multipath": b"of a"}, "b": {"multipath": b"of b"}}

    async def test_have_only_the_last_value_of_a_key(self, a: Store) -> None:
        for value in (b"1", b"2", b"2", b"3"):
            await a.put("multipath", value)
        await a.put("multipath.1", b"x")
        assert await a.values("a") == {"multipath": b"3", "multipath.1": b"x"}

    async def test_of_an_unknown_node_are_none(self, a: Store) -> None:
        assert await a.values("nobody") == {}

    async def test_can_be_cleared_twice(self, a: Store, b: Store) -> None:
        await a.put("multipath", b"x")
        await a.put("other", b"y")
        for _ in range(2):
            await a.clear("multipath")
            assert await b.values("a") == {"other": b"y"}
        await a.clear("other")
        assert "a" not in await b.all_values()

    async def test_can_be_set_again_after_clearing(self, a: Store, b: Store) -> None:
        await a.put("multipath", b"x")
        await a.clear("multipath")
        await a.put("multipath", b"y")
        assert await b.values("a") == {"multipath": b"y"}

    async def test_clearing_does_not_affect_other_nodes(self, a: Store, b: Store) -> None:
        await a.put("multipath", b"x")
        await b.clear("multipath")
        assert await b.values("a") == {"multipath": b"x"}

    async def test_are_returned_unchanged(self, a: Store, b: Store) -> None:
        for value in (TEXT, b"", b" ", b"\r\n\t", b"null"):
            await a.put("multipath", value)
            assert await b.values("a") == {"multipath": value}

    async def test_can_have_one_byte_less_than_the_limit(self, a: Store, b: Store) -> None:
        value = b"v" * (VALUE_LIMIT - 1)
        await a.put("multipath", value)
        assert await b.values("a") == {"multipath": value}

    async def test_at_the_limit_are_rejected_and_the_previous_value_stays(self, a: Store) -> None:
        await a.put("multipath", b"old")
        with pytest.raises(ValueTooBig, match="32768"):
            await a.put("multipath", b"v" * VALUE_LIMIT)
        assert await a.values("a") == {"multipath": b"old"}

    async def test_with_a_nul_byte_are_rejected(self, a: Store) -> None:
        with pytest.raises(ValueError, match="NUL"):
            await a.put("multipath", b"a\0b")

    async def test_invalid_keys_are_rejected(self, a: Store) -> None:
        for key in ("", "A", "a/b", "a b", "../x", ".x", "ä", "k" * 129, "a\n", "a\0"):
            with pytest.raises(ValueError, match="key"):
                await a.put(key, b"x")
            with pytest.raises(ValueError, match="key"):
                await a.clear(key)

    async def test_outlive_the_store_that_wrote_them(self, engine: Cluster, a: Store) -> None:
        async with engine.store("c") as c:
            await c.alive()
            await c.put("multipath", b"x")
        assert await a.values("c") == {"multipath": b"x"}
        assert "c" in (await a.members()).nodes

    async def test_and_files_cannot_be_written_by_a_reader(self, reader: Store) -> None:
        for write in (
            reader.put("multipath", b"x"),
            reader.clear("multipath"),
            reader.alive(),
            reader.forget("a"),
            reader.swap("multipath.cfg", b"x", None),
            reader.lock("multipath.cfg").__aenter__(),
        ):
            with pytest.raises(StoreError, match="read-only"):
                await write


class TestExtras:
    async def test_values_are_read_by_node_and_key(self, a: Store, b: Store, reader: Store) -> None:
        await a.put("multipath", b"1")
        await a.put("multipath.1", b"2")
        await b.put("multipath.1", b"3")
        read = extras(reader).values_of
        assert await read(["b", "nobody"]) == {"b": {"multipath.1": b"3"}, "nobody": {}}
        assert await read(["a", "b", "nobody"], "multipath") == {"a": {"multipath": b"1"}, "b": {}, "nobody": {}}
        assert await values_with(reader, "multipath.1") == {"a": b"2", "b": b"3"}

    async def test_files_are_read_together_with_revisions_for_a_swap(self, a: Store, b: Store) -> None:
        for name in ("multipath.cfg", "multipath-overrides.conf"):
            await a.swap(name, name.encode(), None)
        names = ("multipath-overrides.conf", "storage.cfg", "multipath.cfg")
        found = await extras(b).read_each(names)
        assert [*found.items()] == [(name, await b.read(name)) for name in names[::2]]
        assert await b.swap("multipath.cfg", b"x", found["multipath.cfg"].revision)

    async def test_changes_of_files_arrive(self, a: Store) -> None:
        changes = extras(a).file_changes()
        assert await anext(changes) == Change()
        assert await a.read("multipath.cfg") is None
        await a.swap("multipath.cfg", b"x", None)
        await until(lambda: anext(changes), lambda change: "multipath.cfg" in change.files)

    async def test_a_small_store_that_works_has_nothing_to_tell(self, a: Store) -> None:
        await a.alive()
        found = extras(a)
        await found.verify()
        assert (await found.seats(), await found.refusal()) == ((), None)
        assert (await found.is_online("a"), await found.is_online("nobody")) == (True, False)


class TestMembers:
    async def test_all_nodes_see_that_a_node_is_online(self, a: Store, b: Store, reader: Store) -> None:
        await a.alive()
        for store in (a, b, reader):
            members = await store.members()
            assert members.quorate
            assert members.nodes["a"].online is True

    async def test_a_node_is_a_member_from_its_first_value_on(self, a: Store, b: Store) -> None:
        await a.put("multipath", b"x")
        assert "a" in (await b.members()).nodes

    @pytest.mark.usefixtures("hurried")
    async def test_a_node_that_stops_goes_offline_and_stays_a_member(
        self, engine: Cluster, b: Store, opened: Opener
    ) -> None:
        store = await opened("c")
        await store.alive()
        await store.__aexit__(None, None, None)
        if not engine.forgets:  # a node is online while its pmxcfs runs
            await engine.switch_off("c")

        async def offline() -> bool:
            await b.alive()  # without any report, it is unknown which nodes are offline
            return (await b.members()).nodes["c"].online is False

        await until(offline, seconds=engine.offline_seconds * 2 + BUSY_SECONDS)

    @pytest.mark.usefixtures("hurried")
    async def test_a_node_that_reports_regularly_stays_online(self, engine: Cluster, a: Store, b: Store) -> None:
        end = time.monotonic() + engine.offline_seconds * 2
        while (now := time.monotonic()) < end:
            await a.alive()
            found = (await b.members()).nodes["a"].online
            assert found or time.monotonic() - now > engine.offline_seconds  # this machine was busy

    async def test_a_reader_is_not_a_member(self, a: Store, reader: Store) -> None:
        await a.alive()
        await reader.members()
        assert set((await a.members()).nodes) == {"a"}


class Forgetting:
    @pytest.fixture
    async def gone(self, engine: Cluster, a: Store, b: Store, opened: Opener) -> Store:
        """The store of node c, which is offline."""
        c = await opened("c")
        await c.alive()
        for store in (a, b, c):
            await store.put("multipath", b"x")
            await store.put("other", b"y")
        await b.alive()  # without any report, it is unknown which nodes are offline
        await engine.switch_off("c")
        assert (await b.members()).nodes["c"].online is False
        return c

    async def test_removes_only_this_node_and_its_values(
        self, a: Store, b: Store, gone: Store, opened: Opener
    ) -> None:
        await a.forget("c")
        of_one = {"multipath": b"x", "other": b"y"}
        for store in (a, b, gone, await opened(None)):
            assert await store.values("c") == {}
            assert await store.all_values() == {"a": of_one, "b": of_one}
            assert set((await store.members()).nodes) == {"a", "b"}

    async def test_a_node_that_writes_again_is_a_member_again(self, a: Store, gone: Store) -> None:
        for number in range(2):
            await a.forget("c")
            await gone.put("multipath", b"%d" % number)
            assert await a.values("c") == {"multipath": b"%d" % number}
            assert (await a.members()).nodes["c"].online is False

    async def test_a_node_that_returns_is_online_and_reported(self, a: Store, gone: Store, opened: Opener) -> None:
        await a.forget("c")
        changes = (await opened(None)).changes()
        await next_of(changes)
        for _ in range(2):
            await gone.alive()
            assert (await a.members()).nodes["c"].online is True
        await gone.put("multipath", b"back")
        await collected(changes, lambda told: "c" in told.nodes)
        await gone.clear("multipath")
        assert await a.values("c") == {}
        assert (await a.members()).nodes["c"].online is True

    async def test_a_removed_agent_publishes_all_values_again(self, a: Store, gone: Store) -> None:
        publisher = Publisher(gone, wall_clock=lambda: 1000.0)
        found = NodeReading(Daemon.RUNNING), NodeInfo("running", 0, Versions())
        assert await publisher.publish(*found)
        before = await a.values("c")
        await a.forget("c")
        assert await publisher.publish(*found)
        assert await a.values("c") == {"pathfleet": before["pathfleet"]}

    async def test_an_online_node_is_not_removed(self, a: Store, b: Store) -> None:
        await b.alive()
        await b.put("multipath", b"x")
        for store in (a, b):
            with pytest.raises(Busy, match=r"'b' is online.*stop"):
                await store.forget("b")
        assert await a.values("b") == {"multipath": b"x"}
        assert (await a.members()).nodes["b"].online is True

    async def test_a_node_without_values_can_be_removed(self, a: Store, b: Store) -> None:
        await b.put("multipath", b"x")
        await b.clear("multipath")
        await a.forget("b")
        assert "b" not in (await a.members()).nodes

    async def test_an_unknown_node_cannot_be_removed(self, a: Store, gone: Store) -> None:
        assert gone.node == "c"
        await a.forget("c")
        for unknown in ("c", "d", "", "a/multipath", "%"):
            with pytest.raises(NotFound, match=re.escape(repr(unknown))):
                await a.forget(unknown)
        assert await a.values("a") != {}

    async def test_changes_report_the_removed_node(self, a: Store, gone: Store, opened: Opener) -> None:
        assert gone.node == "c"
        changes = (await opened(None)).changes()
        await next_of(changes)
        await a.forget("c")
        assert await next_of(changes) == Change(nodes=frozenset({"c"}))
        with pytest.raises(Refused):
            await a.forget("c")
        with pytest.raises(TimeoutError):
            await next_of(changes, 0.5)

    async def test_outlives_a_restart_of_the_engine(self, engine: Cluster, a: Store, gone: Store) -> None:
        assert gone.node == "c"
        await a.forget("c")
        await engine.restart()
        assert set((await a.members()).nodes) == {"a", "b"}


@pytest.mark.parametrize("engine", ["sqlite", pytest.param("etcd", marks=ETCD)], indirect=True)
class TestForgetting(Forgetting):
    """Proxmox VE keeps the nodes of pmxcfs, so that engine forgets none."""


class TestFiles:
    async def test_that_do_not_exist_are_none(self, a: Store) -> None:
        assert await a.read("multipath.cfg") is None

    async def test_are_created_once(self, a: Store, b: Store) -> None:
        revision = await a.swap("multipath.cfg", b"one", None)
        with pytest.raises(Conflict, match=re.escape("multipath.cfg")):
            await b.swap("multipath.cfg", b"two", None)
        file = await b.read("multipath.cfg")
        assert file is not None
        assert (file.content, file.revision) == (b"one", revision)

    async def test_are_replaced_with_the_last_revision(self, a: Store, b: Store) -> None:
        first = await a.swap("multipath.cfg", b"one", None)
        second = await b.swap("multipath.cfg", b"two", first)
        with pytest.raises(Conflict):
            await a.swap("multipath.cfg", b"three", first)
        with pytest.raises(Conflict):
            await a.swap("multipath.cfg", None, first)
        file = await a.read("multipath.cfg")
        assert file is not None
        assert (file.content, file.revision) == (b"two", second)

    async def test_are_removed_with_the_last_revision(self, a: Store, b: Store) -> None:
        revision = await a.swap("multipath.cfg", b"one", None)
        assert await b.swap("multipath.cfg", None, revision) is None
        assert await a.read("multipath.cfg") is None

    async def test_that_were_removed_conflict_with_any_revision(self, a: Store) -> None:
        revision = await a.swap("multipath.cfg", b"one", None)
        await a.swap("multipath.cfg", None, revision)
        for content in (b"x", None):
            with pytest.raises(Conflict):
                await a.swap("multipath.cfg", content, revision)
        assert await a.swap("multipath.cfg", None, None) is None

    async def test_get_a_new_revision_with_every_write_also_of_equal_content(self, engine: Cluster, a: Store) -> None:
        seen: list[str | None] = [None]
        for number in range(5):
            content = b"same" if engine.revises_equal_content else b"%d" % number
            seen.append(await a.swap("multipath.cfg", content, seen[-1]))
        await a.swap("multipath.cfg", None, seen[-1])
        seen.append(await a.swap("multipath.cfg", b"same", None))
        assert len(set(seen)) == len(seen)

    @pytest.mark.parametrize("content", [b"", bytes(range(256)), b"z" * FILE_LIMIT], ids=["none", "all", "most"])
    async def test_hold_any_bytes_up_to_the_limit(self, a: Store, b: Store, content: bytes) -> None:
        await a.swap("priv/tokens", content, None)
        file = await b.read("priv/tokens")
        assert file is not None
        assert file.content == content

    async def test_above_the_limit_are_rejected_and_the_previous_content_stays(self, a: Store) -> None:
        revision = await a.swap("multipath.cfg", b"old", None)
        with pytest.raises(ValueTooBig, match="524288"):
            await a.swap("multipath.cfg", b"z" * (FILE_LIMIT + 1), revision)
        file = await a.read("multipath.cfg")
        assert file is not None
        assert (file.content, file.revision) == (b"old", revision)

    async def test_invalid_names_are_rejected(self, a: Store) -> None:
        for name in ("", "/etc/passwd", "../x", "a/b/c", "a/", "A", "x\n", "a\0"):
            with pytest.raises(ValueError, match="name"):
                await a.read(name)
            with pytest.raises(ValueError, match="name"):
                await a.swap(name, b"x", None)

    async def test_lose_no_update_when_every_writer_retries_its_conflicts(self, a: Store, b: Store) -> None:
        async def add_one(store: Store) -> None:
            while True:
                file = await store.read("counter")
                content, revision = (file.content, file.revision) if file else (b"0", None)
                try:
                    await store.swap("counter", str(int(content) + 1).encode(), revision)
                except Conflict:
                    continue
                return

        async def add(store: Store, times: int) -> None:
            for _ in range(times):
                await add_one(store)

        await asyncio.gather(add(a, 10), add(b, 10))
        file = await a.read("counter")
        assert file is not None
        assert file.content == b"20"


class TestLock:
    async def test_has_one_holder_at_a_time(self, a: Store, b: Store) -> None:
        inside = 0

        async def add(store: Store, times: int) -> None:
            nonlocal inside
            for _ in range(times):
                async with store.lock("counter", wait_seconds=30):
                    inside += 1
                    assert inside == 1
                    file = await store.read("counter")
                    content, revision = (file.content, file.revision) if file else (b"0", None)
                    await store.swap("counter", str(int(content) + 1).encode(), revision)
                    inside -= 1

        await asyncio.gather(add(a, 10), add(b, 10))
        file = await b.read("counter")
        assert file is not None
        assert file.content == b"20"

    async def test_excludes_a_second_task_of_the_same_store(self, a: Store) -> None:
        async with a.lock("multipath.cfg"):
            with pytest.raises(LockBusy):
                await a.lock("multipath.cfg", wait_seconds=0).__aenter__()

    async def test_that_is_busy_names_its_holder(self, engine: Cluster, a: Store, b: Store) -> None:
        async with a.lock("multipath.cfg"):
            with pytest.raises(LockBusy, match=r"multipath\.cfg.*'a'" if engine.names_holders else r"multipath\.cfg"):
                await b.lock("multipath.cfg", wait_seconds=0.1).__aenter__()

    async def test_of_another_name_is_free(self, a: Store, b: Store) -> None:
        async with a.lock("one"), b.lock("two", wait_seconds=0):
            pass

    async def test_is_waited_for(self, a: Store, b: Store) -> None:
        got = asyncio.Event()

        async def second() -> None:
            async with b.lock("multipath.cfg"):
                got.set()

        async with asyncio.timeout(30):
            async with a.lock("multipath.cfg"):
                waiting = asyncio.create_task(second())
                await asyncio.sleep(0)
                assert not got.is_set()
            await waiting
        assert got.is_set()

    async def test_is_free_after_the_body_raised(self, a: Store, b: Store) -> None:
        with pytest.raises(ZeroDivisionError):
            async with a.lock("multipath.cfg"):
                raise ZeroDivisionError
        async with b.lock("multipath.cfg", wait_seconds=0):
            pass

    async def test_is_free_after_its_holder_was_canceled(self, a: Store, b: Store) -> None:
        held = asyncio.Event()

        async def hold() -> None:
            async with a.lock("multipath.cfg"):
                held.set()
                await asyncio.Event().wait()

        task = asyncio.create_task(hold())
        await held.wait()
        task.cancel()
        with pytest.raises(asyncio.CancelledError):
            await task
        async with b.lock("multipath.cfg", wait_seconds=0):
            pass

    async def test_is_free_after_a_canceled_attempt(self, a: Store, b: Store) -> None:
        async def hold() -> None:
            async with a.lock("multipath.cfg"):
                await asyncio.Event().wait()

        for steps in range(12):
            task = asyncio.create_task(hold())
            for _ in range(steps):
                await asyncio.sleep(0)
            task.cancel()
            with pytest.raises(asyncio.CancelledError):
                await task
            async with b.lock("multipath.cfg", wait_seconds=0):
                pass

    @pytest.mark.usefixtures("hurried")
    async def test_of_a_holder_that_was_killed_is_free_when_its_lease_ends(self, engine: Cluster, a: Store) -> None:
        code = engine.source("c") + (
            "import asyncio\n"
            "async def hold():\n"
            "    async with store, store.lock('multipath.cfg'):\n"
            "        print('held', flush=True)\n"
            "        await asyncio.Event().wait()\n"
            "asyncio.run(hold())\n"
        )
        holder = await asyncio.create_subprocess_exec(sys.executable, "-c", code, stdout=asyncio.subprocess.PIPE)
        try:
            assert holder.stdout is not None
            assert await asyncio.wait_for(holder.stdout.readline(), 30) == b"held\n"
            with pytest.raises(LockBusy, match="'c'" if engine.names_holders else "held"):
                await a.lock("multipath.cfg", wait_seconds=0).__aenter__()
        finally:
            holder.send_signal(signal.SIGKILL)
            await holder.communicate()
        async with a.lock("multipath.cfg", wait_seconds=engine.lease_seconds + BUSY_SECONDS):
            pass

    async def test_of_a_file_ends_with_its_holder_if_that_is_known(self, engine: Cluster, a: Store) -> None:
        code = engine.source("c") + (
            "import asyncio, os\n"
            "async def hold():\n"
            "    async with store, store.lock('multipath.cfg'), store.lock('storage-a.cfg'):\n"
            "        os._exit(7)\n"
            "asyncio.run(hold())\n"
        )
        assert await (await asyncio.create_subprocess_exec(sys.executable, "-c", code)).wait() == 7
        with pytest.raises(LockBusy):  # its task can still run on a node
            await a.lock("storage-a.cfg", wait_seconds=0).__aenter__()
        if engine.names_holders:
            async with a.lock("multipath.cfg", wait_seconds=0):
                pass

    @pytest.mark.usefixtures("hurried")
    async def test_is_not_held_longer_than_its_lease(self, engine: Cluster, a: Store, b: Store) -> None:
        async with asyncio.timeout(engine.lease_seconds + BUSY_SECONDS):
            with pytest.raises(StoreError, match=r"multipath\.cfg"):
                async with a.lock("multipath.cfg"):
                    await asyncio.Event().wait()
        async with b.lock("multipath.cfg", wait_seconds=0):
            pass

    async def test_passes_on_the_bodys_own_timeout(self, a: Store) -> None:
        with pytest.raises(TimeoutError):
            async with a.lock("multipath.cfg"):
                raise TimeoutError

    async def test_invalid_names_are_rejected(self, a: Store) -> None:
        with pytest.raises(ValueError, match="name"):
            await a.lock("a b").__aenter__()


async def next_of(changes: AsyncIterator[Change], within_seconds: float = 30.0) -> Change:
    return await asyncio.wait_for(anext(changes), within_seconds)


async def ended(changes: AsyncIterator[Change]) -> bool:
    return await anext(changes, None) is None


async def collected(changes: AsyncIterator[Change], enough: Callable[[Change], bool]) -> tuple[Change, int]:
    """Combine changes until `enough` is true. Return them and their number."""
    told, pieces = Change(), 0
    while not enough(told):
        more = await next_of(changes)
        told, pieces = Change(told.nodes | more.nodes, told.files | more.files), pieces + 1
    return told, pieces


class TestChanges:
    async def test_begin_with_an_empty_one(self, reader: Store) -> None:
        assert await next_of(reader.changes()) == Change()

    async def test_name_the_node_or_the_file(self, a: Store, b: Store, reader: Store) -> None:
        await a.put("multipath", b"x")
        await b.put("multipath", b"x")
        changes = reader.changes()
        await next_of(changes)
        await a.put("multipath", b"y")
        assert await next_of(changes) == Change(nodes=frozenset({"a"}))
        await b.clear("multipath")
        assert await next_of(changes) == Change(nodes=frozenset({"b"}))
        revision = await b.swap("multipath.cfg", b"x", None)
        assert await next_of(changes) == Change(files=frozenset({"multipath.cfg"}))
        await b.swap("multipath.cfg", None, revision)
        assert await next_of(changes) == Change(files=frozenset({"multipath.cfg"}))

    async def test_include_own_writes(self, a: Store) -> None:
        changes = a.changes()
        await next_of(changes)
        await a.put("multipath", b"x")
        assert await next_of(changes) == Change(nodes=frozenset({"a"}))

    async def test_include_writes_between_two_calls(self, a: Store, reader: Store) -> None:
        changes = reader.changes()
        await next_of(changes)
        await a.put("multipath", b"x")
        await asyncio.sleep(0)
        assert (await next_of(changes)).nodes == {"a"}

    async def test_combine_many_writes(self, a: Store, b: Store, reader: Store) -> None:
        changes = reader.changes()
        await next_of(changes)
        for number in range(50):
            await a.put("multipath", b"%d" % number)
        await b.put("multipath", b"x")
        told, pieces = await collected(changes, lambda told: "b" in told.nodes)
        assert told == Change(nodes=frozenset({"a", "b"}))
        assert pieces < 10

    async def test_do_not_occur_without_writes(self, a: Store, reader: Store) -> None:
        await a.alive()
        changes = reader.changes()
        await next_of(changes)
        await a.alive()
        await a.clear("absent")
        with pytest.raises(TimeoutError):
            await next_of(changes, 0.5)

    async def test_end_when_the_store_is_closed(self, a: Store) -> None:
        changes = a.changes()
        await next_of(changes)
        waiting = asyncio.create_task(ended(changes))
        await asyncio.sleep(0)
        await a.__aexit__(None, None, None)
        assert await asyncio.wait_for(waiting, 30)

    async def test_continue_with_an_empty_one_after_a_failure(self, engine: Cluster, a: Store, reader: Store) -> None:
        changes = reader.changes()
        await next_of(changes)
        await engine.lose()
        waiting = asyncio.create_task(next_of(changes))
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(asyncio.shield(waiting), 0.3)
        await engine.regain()
        assert await waiting == Change()
        await a.put("multipath", b"x")
        assert (await next_of(changes)).nodes == {"a"}


def every_call(store: Store, *, forgets: bool) -> list[Callable[[], Awaitable[object]]]:
    forgetting: list[Callable[[], Awaitable[object]]] = [lambda: store.forget("b")] if forgets else []
    return [
        *forgetting,
        store.alive,
        lambda: store.put("multipath", b"lost"),
        lambda: store.clear("other"),
        lambda: store.values("a"),
        store.all_values,
        store.members,
        lambda: store.read("multipath.cfg"),
        lambda: store.swap("new.cfg", b"lost", None),
        lambda: store.lock("multipath.cfg", wait_seconds=0.1).__aenter__(),
    ]


async def opened_hasty(engine: Cluster, opened: Opener) -> Store:
    """Return a store of node a that soon gives up, as do all that are opened later."""
    engine.deadline_seconds = 0.3
    async with asyncio.timeout(30):
        while True:
            with suppress(StoreUnavailable):  # this machine was busy
                return await opened("a")


class TestTrouble:
    async def test_a_restart_of_the_engine_loses_nothing(
        self, engine: Cluster, a: Store, b: Store, opened: Opener
    ) -> None:
        await a.put("multipath", b"x")
        revision = await b.swap("multipath.cfg", b"content", None)
        await engine.restart()
        for store in (a, b, await opened(None)):
            file = await store.read("multipath.cfg")
            assert file is not None
            assert (file.content, file.revision) == (b"content", revision)
            assert (await store.values("a") == {"multipath": b"x"}) or not engine.keeps_values
        await a.put("multipath", b"y")
        assert await b.values("a") == {"multipath": b"y"}

    async def test_every_call_fails_within_its_deadline_and_recovers(
        self, engine: Cluster, a: Store, b: Store, reader: Store, opened: Opener
    ) -> None:
        await a.put("multipath", b"before")
        await a.put("other", b"before")
        await a.swap("multipath.cfg", b"before", None)
        hasty = await opened_hasty(engine, opened)
        await engine.lose()
        for call in every_call(hasty, forgets=engine.forgets):
            started = time.monotonic()
            with pytest.raises(StoreUnavailable, match=r"store .+: .+"):
                await call()
            assert time.monotonic() - started < engine.deadline_seconds + BUSY_SECONDS
        await engine.regain()
        for store in (a, b, reader):
            assert await store.values("a") == {"multipath": b"before", "other": b"before"}
            assert await store.read("new.cfg") is None
        await a.put("multipath", b"after")
        assert (await b.values("a"))["multipath"] == b"after"

    async def test_opening_a_missing_store_is_an_error(self, engine: Cluster, a: Store, opened: Opener) -> None:
        hasty = await opened_hasty(engine, opened)
        await engine.lose()
        with pytest.raises(StoreUnavailable):
            await hasty.alive()
        with pytest.raises(StoreUnavailable, match=r"store .+: .+"):
            await engine.store("b").__aenter__()
        await engine.regain()
        await a.alive()

    async def test_using_a_closed_store_is_an_error(self, engine: Cluster) -> None:
        store = engine.store("a")
        async with store:
            pass
        with pytest.raises(StoreError, match="not open"):
            await store.values("a")
