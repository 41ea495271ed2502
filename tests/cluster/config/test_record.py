"""Who changed the configuration, in the store: no change without a record, and no record without a change."""

from __future__ import annotations

from itertools import permutations

import msgspec
import pytest

from pathfleet.cluster.config import config_files, revert
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config.author import written_by
from pathfleet.core.config import configuration, record
from pathfleet.core.config.configuration import FILE
from pathfleet.errors import Busy, Conflict, NotFound, StoreError
from pathfleet.store import aside_name
from tests.fakes import Memory, MemoryStore

A = "3600a098038314c6c6e3f4b6f4c6c5a30"
STORAGE_CFG = f"multipath: san\n\nlvm: vg1\n\tvgname vg1\n\tbase san:{A}\n\tshared 1\n"


class Failing(MemoryStore):
    """A store that fails before it writes one file."""

    fails = ""

    async def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        if name == self.fails:
            raise StoreError("no quorum")
        return await super().swap(name, content, revision)


async def change(store: MemoryStore, comment: str | None = None) -> None:
    planned = await config_files.plan(store, lambda text: configuration.add_wwid(text, A))
    with written_by("ann", comment=comment):
        await config_files.write(store, planned)


async def test_a_written_change_has_author_node_and_comment_and_can_be_undone() -> None:
    async with MemoryStore("a", Memory()) as store:
        await change(store, "new LUN")
        (found,) = await revert.changes(store)
        assert (found.author, found.node, found.comment) == ("ann", "a", "new LUN")
        diff = (await revert.detail(store, found.id)).diff
        assert f"+/{A}/" in diff
        assert not any("recheck_wwid" in line for line in diff)  # the release sets that, not the change
        with written_by("bob"):
            await config_files.write(store, await revert.plan(store, found.id))
        assert [each.author for each in await revert.changes(store)] == ["bob", "ann"]
        assert (await config_files.read(store)).configuration.wwids == {}


async def test_a_revert_passes_the_checks_of_every_change() -> None:
    async with MemoryStore("a", Memory()) as store:
        await change(store)
        await store.swap("storage.cfg", STORAGE_CFG.encode(), None)
        (danger,) = (await revert.plan(store, 1)).dangers
        assert danger.startswith("storage vg1 uses LUN")
        with pytest.raises(Conflict):
            await revert.plan(store, 1, digest="another")
        with pytest.raises(NotFound, match="pathfleet config history"):
            await revert.plan(store, 7)


@pytest.mark.parametrize("fails", [FILE, record.FILE])
async def test_a_change_that_fails_leaves_no_record_and_one_without_a_record_is_not_written(fails: str) -> None:
    async with Failing("a", Memory()) as store:
        store.fails = fails
        with pytest.raises(StoreError):
            await change(store)
        assert (await config_record.read(store)).changes == ()
        assert (await config_files.read(store)).content == b""


async def test_an_edit_by_hand_is_shown_with_an_unknown_author() -> None:
    async with MemoryStore("a", Memory()) as store:
        await change(store)
        file = await store.read(FILE)
        assert file is not None
        await store.swap(FILE, b"", file.revision)
        assert [(each.id, each.author) for each in await revert.changes(store)] == [(2, None), (1, "ann")]
        await config_files.write(store, await revert.plan(store, 2))
        assert [*(await config_files.read(store)).configuration.wwids] == [A]


async def test_an_invalid_record_does_not_prevent_a_change() -> None:
    async with MemoryStore("a", Memory()) as store:
        await store.swap(record.FILE, b"{", None)
        await change(store)
        assert [each.author for each in await revert.changes(store)] == ["ann", None]


async def test_files_in_the_form_of_proxmox_are_no_change_by_another_program() -> None:
    async with MemoryStore("a", Memory()) as store:
        planned = await config_files.plan(store, lambda text: configuration.add_wwid(text, A))
        async with config_record.recorded(store, planned.before.files, planned.after.files):
            await store.swap(FILE, planned.after.content + b"\n", None)
        assert len(await revert.changes(store)) == 1
        assert (await revert.plan(store, 1)).after.content == b""


async def summaries(store: MemoryStore) -> list[str | None]:
    return [each.summary for each in await revert.changes(store)]


async def test_each_change_has_a_summary() -> None:
    async with MemoryStore("a", Memory()) as store:
        await change(store)
        await config_files.write(
            store, await config_files.plan(store, lambda text: configuration.set_wwid(text, A, {"alias": "db"}))
        )
        await config_files.write(store, await revert.plan(store, 2))
        assert await summaries(store) == [
            "reverts 2: LUN db: alias db -> unset",
            "LUN db: alias unset -> db",
            f"added LUN {A}",
        ]


@pytest.mark.parametrize(("error", "left"), [(Busy, []), (StoreError, ["not finished: freed it"])])
async def test_a_failed_action_stays_recorded_unless_it_was_rejected(error: type[Exception], left: list[str]) -> None:
    async with MemoryStore("a", Memory()) as store:
        with pytest.raises(error):
            async with config_record.noted(store, "freed it"):
                raise error("no")
        assert await summaries(store) == left


async def test_actions_neither_push_out_changes_nor_look_like_foreign_ones(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(record, "CHANGES", 2)
    after = record.Files(f"wwid: {A}\n".encode())
    async with MemoryStore("a", Memory()) as store:
        async with config_record.recorded(store, record.Files(), after):
            for text in "xyz":
                await config_record.note(store, text)
            await store.swap(FILE, after.content, None)
        assert await summaries(store) == ["z", "y", f"added LUN {A}"]


async def test_a_damaged_record_is_kept_aside_and_continues_after_a_gap() -> None:
    async with MemoryStore("a", Memory()) as store:
        await change(store, 'a "}" in it')
        file = await store.read(record.FILE)
        damaged = file.content[:-20]
        await store.swap(record.FILE, damaged, file.revision)
        await config_record.note(store, "later")
        later, gap, first = await revert.changes(store)
        assert (later.id, gap.id, first.comment) == (3, 2, 'a "}" in it')
        assert aside_name(record.FILE, damaged) in gap.summary
        assert await store.read(aside_name(record.FILE, damaged))


class Dying(MemoryStore):
    """The store of a process that is killed after some writes: no later write arrives."""

    writes = 0

    async def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        if not self.writes:
            raise StoreError("killed")
        self.writes -= 1
        return await super().swap(name, content, revision)


async def rewrite_as_0_3(store: MemoryStore) -> None:
    file = await store.read(record.FILE)
    known = {key: msgspec.json.decode(file.content)[key] for key in ("changes", "versions")}
    await store.swap(record.FILE, msgspec.json.encode(known), file.revision)


@pytest.mark.parametrize(("writes", "is_written"), [(1, False), (2, True)])
async def test_a_killed_change_leaves_one_entry_that_is_not_finished(writes: int, is_written: bool) -> None:
    memory = Memory()
    async with Dying("a", memory) as dying, MemoryStore("b", memory) as store:
        dying.writes = writes
        with pytest.raises(StoreError):
            await change(dying, "why")
        (found,) = await revert.changes(store)
        assert (found.author, found.summary) == ("ann", f"not finished: added LUN {A}")
        assert (not found.is_action, bool((await config_files.read(store)).content)) == (is_written, is_written)
        await config_files.write(
            store, await config_files.plan(store, lambda text: configuration.add_wwid(text, "3600b"))
        )
        assert (await revert.changes(store))[1:] == (found,)
        assert (await revert.plan(store, 1)).changes == is_written


async def test_an_earlier_release_sees_no_change_that_was_only_begun() -> None:
    memory = Memory()
    async with Dying("a", memory) as dying, MemoryStore("b", memory) as store:
        dying.writes = 1
        with pytest.raises(StoreError):
            await change(dying)
        await rewrite_as_0_3(store)
        assert (await config_record.read(store)).digest == (await config_record.files(store)).digest
        assert await summaries(store) == [f"not finished: added LUN {A}"]


async def test_an_action_is_not_finished_until_its_last_write() -> None:
    async with MemoryStore("a", Memory()) as store:
        async with config_record.noted(store, "restore", rejections=()):
            await change(store)
            assert await summaries(store) == [f"added LUN {A}", "not finished: restore"]
        assert await summaries(store) == [f"added LUN {A}", "restore"]


@pytest.mark.parametrize("order", sorted({*permutations("aaabbb")}), ids="".join)
@pytest.mark.parametrize("other", ["same", "same file", "other file"])
async def test_two_writers_leave_an_entry_for_each_written_change_and_no_other(order: str, other: str) -> None:
    first, verbose = f"wwid: {A}\n".encode(), b"defaults {\n\tverbosity 3\n}\n"
    theirs = {"same": (first, b""), "same file": (b"wwid: 3600b\n", b""), "other file": (b"", verbose)}[other]
    plans, wrote = {"a": record.Files(first), "b": record.Files(*theirs)}, {}

    async def steps(name: str):
        after = plans[name]
        with written_by(name):
            entry = config_record.recorded(store, record.Files(), after)
            await entry.__aenter__()
        yield
        try:
            await store.swap(FILE if after.content else configuration.OVERRIDES_FILE, after.content or verbose, None)
        except Conflict as error:
            outcome = Conflict, error, None
        else:
            outcome, wrote[name] = (None, None, None), record.summary(record.Files(), after)
        yield
        await entry.__aexit__(*outcome)

    async with MemoryStore("a", Memory()) as store:
        writers = {name: steps(name) for name in plans}
        for name in order:
            await anext(writers[name], None)
        found = await revert.changes(store)
        assert sorted((each.author, each.summary) for each in found) == sorted(wrote.items())
        versions = (await config_record.read(store)).versions
        assert all(record.summary(versions[each.before], versions[each.after]) == each.summary for each in found)


@pytest.mark.parametrize(
    ("custom", "after", "summary"),
    [
        ("18", "", "no-path-retry is now in the custom configuration"),
        ("18", "defaults: defaults\n\tno-path-retry 24\n", "no-path-retry 18 -> 24"),
        ("5", "", "no-path-retry 18 -> unset"),
    ],
)
def test_a_default_that_has_moved_to_the_custom_configuration_is_not_called_unset(custom, after, summary):
    overrides = f"defaults {{\n\tno_path_retry {custom}\n}}\n".encode()
    before = record.Files(b"defaults: defaults\n\tno-path-retry 18\n", overrides)
    assert record.summary(before, record.Files(after.encode(), overrides)) == summary
