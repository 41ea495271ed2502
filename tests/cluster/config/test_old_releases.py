from __future__ import annotations

import pytest

from pathfleet import __version__
from pathfleet.cluster.config import config_files, importing, old_releases
from pathfleet.cluster.config.plan import Plan
from pathfleet.core.config import configuration
from pathfleet.core.config.importing.proposal import NodeFiles
from pathfleet.core.config.rollout import applied
from pathfleet.core.report import node
from pathfleet.core.wire import wire
from pathfleet.store import File
from tests.fakes import Memory, MemoryStore

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"
CFG = f"wwid: {LUN}\n\talias db\n\n"


def expect(text: str) -> str:
    return configuration.set_wwid(text, LUN, {"nodes": "a"})


async def member(memory: Memory, name: str, key: str | None, value: bytes = b"", *, online: bool = True) -> None:
    async with MemoryStore(name, memory) as store:
        if key is not None:
            await store.put(key, value)
        if online:
            await store.alive()


def running(version: str | None) -> bytes:
    return wire.stamp({"multipathd": "running", "start": 0, "versions": {"pathfleet": version}}, 1)


@pytest.fixture
async def memory() -> Memory:
    there = Memory(files={configuration.FILE: File(CFG.encode(), "c1")})
    await member(there, "a", node.KEY, running(__version__))
    return there


async def planned(memory: Memory, edit: config_files.Edit = expect) -> Plan:
    async with MemoryStore("a", memory) as store:
        return await config_files.plan(store, edit)


async def test_new_properties_need_new_members(memory: Memory) -> None:
    await member(memory, "away", node.KEY, running("1.0"), online=False)
    await member(memory, "without-pathfleet", None)
    assert (await planned(memory)).changes


@pytest.mark.parametrize(
    ("key", "value", "online", "doubt"),
    [
        (node.KEY, running("0.1.0"), True, "b has 0.1.0"),
        (node.KEY, running("0.1.0"), False, "b has 0.1.0"),
        (node.KEY, running(None), True, "b has an unknown release"),
        (node.KEY, b"torn", True, "b has published an invalid report"),
        (applied.KEY, wire.stamp(applied.content(None, None), 1), True, "b has not published its release"),
        (applied.KEY, wire.stamp(applied.content(None, None), 1), False, "b has not published its release"),
    ],
)
async def test_old_member_is_named_with_the_remedy(
    memory: Memory, key: str, value: bytes, online: bool, doubt: str
) -> None:
    await member(memory, "b", key, value, online=online)
    with pytest.raises(old_releases.Unread, match=f"{doubt}. Upgrade and start pathfleet there") as refused:
        await planned(memory)
    assert str(refused.value).startswith("`nodes` cannot be set yet, nothing was changed")


async def test_import_respects_old_members(memory: Memory) -> None:
    await member(memory, "b", node.KEY, running("0.1.0"))
    async with MemoryStore("a", memory) as store:
        current = await config_files.read(store)
        text = configuration.set_defaults(current.text, {"marginal-pathgroups": "fpin"})
        with pytest.raises(old_releases.Unread, match="`marginal-pathgroups` cannot be set yet"):
            await config_files.plan_both(store, current, text, "")


async def test_old_properties_can_change_with_old_members(memory: Memory) -> None:
    await member(memory, "b", node.KEY, running("0.1.0"))
    assert (await planned(memory, lambda text: configuration.set_wwid(text, LUN, {"alias": "data"}))).changes


async def test_existing_new_property_can_be_changed_and_removed(memory: Memory) -> None:
    await member(memory, "b", node.KEY, running("0.1.0"))
    memory.files[configuration.FILE] = File(f"{CFG[:-1]}\tnodes a,b\n".encode(), "c2")
    assert (await planned(memory)).changes
    assert (await planned(memory, lambda text: configuration.set_wwid(text, LUN, {}, ["nodes"]))).changes


@pytest.mark.parametrize(("name", "value"), sorted(old_releases.NEWEST))
async def test_values_that_0_2_rejects_wait_for_its_upgrade(memory, name, value):
    def edit(text):
        return configuration.set_defaults(text, {name.replace("-", "_"): value})

    assert (await planned(memory, edit)).after.defaults == {name: value}
    await member(memory, "b", node.KEY, running("0.2.0"))
    with pytest.raises(old_releases.Unread, match=r"before 0\.3 .* b has 0\.2\.0"):
        await planned(memory, edit)


async def test_import_keeps_a_built_in_policy_or_names_the_member_that_prevents_it(memory):
    files = importing.with_policy(NodeFiles(), 'defaults {\n\tfind_multipaths "off"\n}\n')
    async with MemoryStore("a", memory) as store:
        assert (await importing.plan(store, files)).plan.after.defaults == {"find-multipaths": "no"}
        await member(memory, "b", node.KEY, running("0.2.0"))
        made = await importing.plan(store, files)
    assert made.plan.after.defaults == {}
    assert "b has 0.2.0" in made.left[0].why
