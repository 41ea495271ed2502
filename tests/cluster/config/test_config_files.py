from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import AsyncIterator

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import BadOverrides, Current, trimmed
from pathfleet.core.config import configuration, record
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout import stages
from pathfleet.core.report import node
from pathfleet.core.wire import wire
from pathfleet.errors import BadRequest, BadValue, Conflict, NotFound, StoreUnavailable, ValueTooBig
from pathfleet.store import File
from tests.fakes import Memory, MemoryStore

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"
OTHER = "3600a098038314c6c6e3f4b6f4c6c5a31"
CFG = f"defaults: defaults\n\tno-path-retry 12\n\nwwid: {LUN}\n\talias db\n\n"
OVERRIDES = 'blacklist {\n\tdevnode "^sda$"\n}\n'
STORAGE = (
    f"multipath: san\n\tcontent none\n\nlvm: vg1\n\tvgname vg1\n\tbase san:{LUN}\n\nlvm: vg2\n\tdisable\n"
    f"\tvgname vg2\n\tbase san:{LUN}\n\n"
)


@pytest.fixture
def memory() -> Memory:
    return Memory(
        files={
            configuration.FILE: File(CFG.encode(), "c1"),
            configuration.OVERRIDES_FILE: File(OVERRIDES.encode(), "o1"),
        }
    )


@pytest.fixture
async def store(memory: Memory) -> AsyncIterator[MemoryStore]:
    async with MemoryStore("a", memory) as opened:
        yield opened


def no_edit(text: str) -> str:
    return text


def set_retry(text: str) -> str:
    return configuration.set_defaults(text, {"no-path-retry": "queue"})


async def test_missing_files_count_as_empty() -> None:
    async with MemoryStore("a") as store:
        current = await config_files.read(store)
    assert current == Current()
    assert current.wanted_digest is None
    assert current.digest == current.overrides_digest == configuration.digest(b"")


async def test_change_keeps_other_settings(store: MemoryStore) -> None:
    await config_files.write(store, await config_files.plan(store, set_retry))
    current = await config_files.read(store)
    assert current.text == CFG.replace("no-path-retry 12", "no-path-retry queue")
    assert current.overrides == OVERRIDES


async def test_invalid_utf8_survives_a_change(store: MemoryStore, memory: Memory) -> None:
    memory.files[configuration.FILE] = File(b"# caf\xe9\n" + CFG.encode(), "c1")
    await config_files.write(store, await config_files.plan(store, set_retry))
    assert (await config_files.read(store)).content.startswith(b"# caf\xe9\n")


async def test_old_digest_is_a_conflict(store: MemoryStore, memory: Memory) -> None:
    before = dict(memory.files)
    with pytest.raises(Conflict, match=r"multipath\.cfg has changed since it was read"):
        await config_files.plan(store, set_retry, digest="0" * 40)
    with pytest.raises(Conflict, match=r"multipath-overrides\.conf has changed"):
        await config_files.plan_overrides(store, "", digest="0" * 40)
    assert memory.files == before


async def test_change_between_plan_and_write_is_a_conflict(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan(store, set_retry)
    memory.files[configuration.FILE] = File(b"# another client\n", "x2")
    before = dict(memory.files)
    with pytest.raises(Conflict, match="read it again"):
        await config_files.write(store, planned)
    assert memory.files == before


async def test_conflict_confirms_no_renames(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan(store, set_retry)
    memory.files[configuration.FILE] = File(b"# another client\n", "x2")
    before = dict(memory.files)
    with pytest.raises(Conflict, match="read it again"):
        await config_files.write(store, planned, confirmed=[Rename("a", LUN, "mpatha", "db")])
    assert memory.files == before


async def test_conflict_in_one_file_writes_neither(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan_both(store, await config_files.read(store), "", "")
    memory.files[configuration.FILE] = File(b"# another client\n", "x2")
    before = dict(memory.files)
    with pytest.raises(Conflict, match=r"multipath\.cfg"):
        await config_files.write(store, planned)
    assert memory.files == before


async def test_change_of_the_other_file_is_no_conflict(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan(store, set_retry)
    memory.files[configuration.OVERRIDES_FILE] = File(b"# theirs\n", "o2")
    await config_files.write(store, planned, no_canary=True)
    current = await config_files.read(store)
    assert (current.content, current.overrides_content) == (planned.after.content, b"# theirs\n")
    assert stages.decode(memory.files[stages.FILE].content) == stages.Roll(current.combined_digest, no_canary=True)


async def test_write_waits_for_the_lock(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan(store, set_retry)
    async with MemoryStore("b", memory) as other, other.lock(configuration.FILE):
        writing = asyncio.create_task(config_files.write(store, planned))
        await asyncio.sleep(0)
        assert memory.files[configuration.FILE].revision == "c1"
    await writing
    assert (await config_files.read(store)).configuration.defaults == {"no-path-retry": "queue"}


async def test_one_of_two_parallel_writers_gets_a_conflict(memory: Memory) -> None:
    async with MemoryStore("a", memory) as one, MemoryStore("b", memory) as other:
        plans = [await config_files.plan(each, edit) for each, edit in ((one, set_retry), (other, lambda _: ""))]
        outcomes = await asyncio.gather(
            config_files.write(one, plans[0]), config_files.write(other, plans[1]), return_exceptions=True
        )
        assert [type(outcome) for outcome in outcomes if outcome] == [Conflict]
        assert (await config_files.read(one)).content in [plan.after.content for plan in plans]


async def test_files_have_separate_digests(store: MemoryStore) -> None:
    first = await config_files.read(store)
    await config_files.write(store, await config_files.plan(store, set_retry, digest=first.digest))
    await config_files.write(store, await config_files.plan_overrides(store, "", digest=first.overrides_digest))
    last = await config_files.read(store)
    assert last.overrides == ""
    assert last.combined_digest == last.digest


async def test_write_starts_a_new_rollout(store: MemoryStore, memory: Memory) -> None:
    memory.files[stages.FILE] = File(stages.encode(stages.Roll("old", failed={"b": "it died"})), "r1")
    planned = await config_files.plan(store, set_retry)
    await config_files.write(store, planned, no_canary=True)
    assert stages.decode(memory.files[stages.FILE].content) == stages.Roll(
        planned.after.combined_digest, no_canary=True
    )


async def test_write_keeps_failures_of_the_same_configuration(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan(store, set_retry)
    failed = stages.Roll(planned.after.combined_digest, failed={"b": "it died"})
    memory.files[stages.FILE] = File(stages.encode(failed), "r1")
    await config_files.write(store, planned)
    assert stages.decode(memory.files[stages.FILE].content) == failed


async def test_cleared_configuration_is_rolled_out(store: MemoryStore, memory: Memory) -> None:
    planned = await config_files.plan_both(store, await config_files.read(store), "", "")
    await config_files.write(store, planned)
    assert {name: file.content for name, file in memory.files.items() if name not in (stages.FILE, record.FILE)} == {
        configuration.FILE: b"",
        configuration.OVERRIDES_FILE: b"",
    }
    assert stages.decode(memory.files[stages.FILE].content) == stages.Roll(None)


class Counting(MemoryStore):
    """A store that counts how often each file is read."""

    reads: Counter[str]

    async def read(self, name: str) -> File | None:
        self.reads[name] += 1
        return await super().read(name)


async def test_change_reads_multipath_cfg_three_times_and_parses_it_once(memory: Memory) -> None:
    configuration.parse.cache_clear()
    async with Counting("a", memory) as store:
        store.reads = Counter()
        planned = await config_files.plan(store, set_retry)
        planned.diff()
        await config_files.write(store, planned)
    assert store.reads[configuration.FILE] == 3  # for the plan, and at both ends of its entry in the history
    assert configuration.parse.cache_info().misses == 2


async def test_plan_without_changes_writes_nothing(store: MemoryStore, memory: Memory) -> None:
    before = dict(memory.files)
    planned = await config_files.plan(store, no_edit)
    assert not planned.changes
    await config_files.write(store, planned)
    assert memory.files == before


@pytest.mark.parametrize(
    ("values", "delete", "names"),
    [
        ({"polling-interval": "0"}, (), "polling-interval"),
        ({"polling-interval": "abc"}, (), "polling-interval"),
        ({"no-such": "1"}, (), "no-such"),
        ({"find-multipaths": "all"}, (), "find-multipaths"),
        ({}, ("no-such",), "no-such"),
        ({"alias": "x"}, (), "alias"),
    ],
)
async def test_invalid_values_are_rejected_by_property(
    store: MemoryStore, values: dict[str, str], delete: tuple[str, ...], names: str
) -> None:
    with pytest.raises(BadValue, match=names):
        await config_files.plan(store, lambda text: configuration.set_defaults(text, values, delete))


async def test_missing_lun_cannot_be_changed(store: MemoryStore) -> None:
    with pytest.raises(NotFound, match=OTHER):
        await config_files.plan(store, lambda text: configuration.set_wwid(text, OTHER, {"alias": "x"}))


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ("blacklist {\n", 1),
        ("# fine\ndefaults {\n}\n", 2),
        ("devices {\n\tdevice {\n\t\tvendor x\n\t\tproduct y\n\t\tfrobnicate 3\n\t}\n}\n", 5),
        ('blacklist {\n\tdevnode "^(sd[a"\n}\n', 2),
        ("nonsense {\n}\n", 1),
    ],
)
async def test_overrides_with_errors_are_rejected_with_the_line(
    store: MemoryStore, memory: Memory, text: str, line: int
) -> None:
    before = dict(memory.files)
    with pytest.raises(BadOverrides, match=f"line {line}: ") as refused:
        await config_files.plan_overrides(store, text)
    assert f"line {line}: " in refused.value.errors["content"]
    assert memory.files == before


async def test_trailing_spaces_of_overrides_are_removed(store: MemoryStore) -> None:
    planned = await config_files.plan_overrides(store, 'blacklist {  \n\tdevnode "^rbd"\t\n}\n\n \n')
    assert planned.after.overrides == 'blacklist {\n\tdevnode "^rbd"\n}\n'
    assert planned.warnings == ()


async def test_invalid_character_in_overrides_is_rejected(store: MemoryStore) -> None:
    with pytest.raises(BadRequest, match="character 3"):
        await config_files.plan_overrides(store, "# \ud800")


@given(st.text())
def test_trimming_is_idempotent(text: str) -> None:
    once = trimmed(text)
    assert trimmed(once) == once
    assert once == "" or once.endswith("\n")


async def test_hidden_lun_is_a_warning(store: MemoryStore) -> None:
    hides = f'blacklist {{\n\twwid "{OTHER}"\n}}\n'
    planned = await config_files.plan_overrides(store, hides)
    assert planned.warnings == ()
    await config_files.write(store, planned)
    planned = await config_files.plan(store, lambda text: configuration.add_wwid(text, OTHER))
    assert len(planned.warnings) == 1
    assert planned.warnings[0].startswith("custom configuration, line 2: ")


async def test_unsupported_property_is_a_warning_with_the_node(store: MemoryStore, memory: Memory) -> None:
    for name, version in (("old", "0.9.4"), ("new", "0.11.1")):
        async with MemoryStore(name, memory) as other:
            said = {"multipathd": "running", "start": 0, "versions": {"multipath-tools": version}}
            await other.put(node.KEY, wire.stamp(said, 1))
    planned = await config_files.plan(store, lambda text: configuration.set_defaults(text, {"max-retries": "3"}))
    (warning,) = planned.warnings
    assert "max-retries" in warning
    assert warning.endswith("(on old)")


async def test_invalid_line_is_a_warning(store: MemoryStore, memory: Memory) -> None:
    memory.files[configuration.FILE] = File(b"defaults: defaults\n\tpolling-interval abc\n\n", "c1")
    (warning,) = (await config_files.plan(store, no_edit)).warnings
    assert warning.startswith("multipath.cfg, line 2: ")
    assert "nodes do not apply the file" in warning


@pytest.mark.parametrize(
    "setting",
    [{"no-path-retry": "queue"}, {"features": "1 queue_if_no_path"}, {"queue-without-daemon": "yes"}],
)
async def test_new_indefinite_queueing_is_a_warning(store: MemoryStore, setting: dict[str, str]) -> None:
    planned = await config_files.plan(store, lambda text: configuration.set_defaults(text, setting))
    (warning,) = planned.warnings
    ((name, value),) = setting.items()
    assert warning.startswith(
        f"multipath.cfg, {name} {value} of the defaults: I/O is queued indefinitely while no path works"
    )
    await config_files.write(store, planned)
    later = await config_files.plan(store, lambda text: configuration.set_defaults(text, {"failback": "manual"}))
    assert later.warnings == ()


async def test_queueing_luns_share_one_warning(store: MemoryStore) -> None:
    def many(text: str) -> str:
        for number in range(5):
            text = configuration.add_wwid(text, f"{OTHER[:-1]}{number + 2}", {"no-path-retry": "queue"})
        return text

    (warning,) = (await config_files.plan(store, many)).warnings
    assert f"{OTHER[:-1]}2, {OTHER[:-1]}3, {OTHER[:-1]}4 and 2 more" in warning


async def test_reports_of_nodes_identify_hidden_arrays(store: MemoryStore, memory: Memory) -> None:
    said = {"multipathd": "running", "start": 0, "versions": {}, "arrays": {LUN[:8]: "NETAPP LUN C-Mode"}}
    memory.values["b"] = {node.KEY: wire.stamp(said, 1)}
    hides = 'blacklist {\n\tdevice {\n\t\tvendor "NETAPP"\n\t\tproduct "LUN.*"\n\t}\n}\n'
    (warning,) = (await config_files.plan_overrides(store, hides)).warnings
    assert f"this hides {LUN}" in warning


async def test_overrides_and_luns_cannot_share_an_alias(store: MemoryStore) -> None:
    named = f"multipaths {{\n\tmultipath {{\n\t\twwid {OTHER}\n\t\talias db\n\t}}\n}}\n"
    with pytest.raises(BadOverrides, match=f"db is also the alias of {LUN}"):
        await config_files.plan_overrides(store, named)
    await config_files.write(store, await config_files.plan_overrides(store, named.replace("db", "log")))
    with pytest.raises(BadRequest, match="alias: custom configuration, line 4: log is also the alias of"):
        await config_files.plan(store, lambda text: configuration.set_wwid(text, LUN, {"alias": "log"}))


async def test_removing_a_lun_in_use_is_a_danger(store: MemoryStore, memory: Memory) -> None:
    memory.files["storage.cfg"] = File(STORAGE.encode(), "s1")
    for name in (LUN, "db"):
        planned = await config_files.plan_removal(store, name)
        assert planned.dangers == (
            f"storage vg1, vg2 uses LUN {LUN}, which would lose its settings or its map; remove the storage first",
        )
        assert planned.after.configuration.wwids == {}


async def test_unused_lun_is_removed(store: MemoryStore) -> None:
    await config_files.write(store, await config_files.plan_removal(store, LUN))
    assert (await config_files.read(store)).configuration.wwids == {}


async def test_clear_empties_both_files(store: MemoryStore, memory: Memory) -> None:
    memory.files[configuration.OVERRIDES_FILE] = File(b"overrides {\n}\n", "o1")
    await config_files.write(store, await config_files.plan_clear(store))
    assert memory.files[configuration.FILE].content == b""
    assert memory.files[configuration.OVERRIDES_FILE].content == b""
    assert (await config_files.read(store)).wanted_digest is None
    assert not (await config_files.plan_clear(store)).changes


async def test_clear_creates_a_missing_file(memory: Memory) -> None:
    memory.files.clear()
    async with MemoryStore("a", memory) as store:
        await config_files.write(store, await config_files.plan_clear(store))
    assert memory.files[configuration.FILE].content == b""


async def test_clearing_luns_in_use_is_a_danger(store: MemoryStore, memory: Memory) -> None:
    memory.files["storage.cfg"] = File(STORAGE.encode(), "s1")
    planned = await config_files.plan_clear(store)
    assert "storage vg1, vg2 uses" in planned.dangers[0]
    assert planned.after.wanted_digest is None


async def test_large_file_is_rejected_before_writing(store: MemoryStore) -> None:
    with pytest.raises(ValueTooBig, match="a file has"):
        await config_files.plan(store, lambda text: text + "# more\n" * 100_000)


@pytest.mark.parametrize("version", ["", "garbage", "\x1b[2J", "9" * 5000, "0.9"])
async def test_invalid_version_of_a_node_is_ignored(store: MemoryStore, memory: Memory, version: str) -> None:
    said = {"multipathd": "running", "start": 0, "versions": {"multipath-tools": version}}
    memory.values["b"] = {node.KEY: wire.stamp(said, 1)}
    planned = await config_files.plan(store, set_retry)
    assert planned.changes


async def test_unavailable_store_is_an_error(store: MemoryStore, memory: Memory) -> None:
    memory.lost = True
    with pytest.raises(StoreUnavailable):
        await config_files.read(store)


async def test_diff_has_rendered_lines_without_the_digest(store: MemoryStore) -> None:
    planned = await config_files.plan(
        store,
        lambda text: configuration.add_wwid(configuration.set_defaults(text, {"failback": "manual"}), OTHER),
    )
    changed = [line for line in planned.diff() if line[0] in "+-" and line[:3] not in ("+++", "---")]
    assert changed == ['+\tfailback "manual"', f"+/{OTHER}/"]


async def test_diff_without_changes_is_empty(store: MemoryStore) -> None:
    assert (await config_files.plan(store, no_edit)).diff() == []
