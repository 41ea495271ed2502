"""The effects of a change on each node, before it is written."""

from __future__ import annotations

import time
from typing import TypeVar

import pytest
from msgspec.structs import replace

from pathfleet import __version__
from pathfleet.cluster.config import config_files, effects, revert
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.review import OnNodes, Review
from pathfleet.core.config import configuration, renames
from pathfleet.core.config.node_setup import Seen, Setup
from pathfleet.core.config.renames import Rename
from pathfleet.core.facts.boot.outlook import NextBoot
from pathfleet.core.report import examination, notes
from pathfleet.core.report import node as node_key
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage import tasks
from pathfleet.core.storage.tasks import Holder, MapUse, Task
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import BadRequest, Malformed, PathfleetError, Unreachable
from tests.fakes import Memory, MemoryStore

R = TypeVar("R")
LUN, OTHER = "3600a098038314c6c6e3f4b6f4c6c5a30", "3600a098038314c6c6e3f4b6f4c6c5a31"


class Nodes:
    """Executors with prepared replies and errors."""

    def __init__(self, setups: dict[str, Setup | PathfleetError]) -> None:
        self.setups = setups

    async def do(self, node: str, task: Task[R]) -> R:
        found: object = self.setups[node]
        if isinstance(found, PathfleetError):
            raise found
        if isinstance(task, tasks.Holders):
            found = MapUse("dm-1", holders=(Holder("mount", "/srv", "dm-1"),))
        assert isinstance(found, task.result())
        return found

    async def accept(self, node: str, wwid: str) -> tuple[ExpectedLun, ...]:
        raise AssertionError(f"a review accepts nothing: {node} {wwid}")


def maps(**names: str) -> Setup:
    return Setup(Seen({{"lun": LUN, "other": OTHER}[lun]: name for lun, name in names.items()}), listed=(LUN, OTHER))


async def reviewed(nodes: Nodes, text: str, store: MemoryStore, *, naming: str | None = None) -> tuple[Plan, Review]:
    plan = await config_files.plan(store, lambda _: text)
    return plan, (await effects.preview(store, nodes, plan, naming=naming)).review


def store_of(*nodes: str) -> MemoryStore:
    return MemoryStore("a", Memory(values={node: {"x": b""} for node in nodes}))


ALIAS = configuration.add_wwid("", LUN, {"alias": "db"})


async def test_a_new_lun_names_the_nodes_whose_initramfs_lacks_it() -> None:
    info = stamp({"multipathd": "running", "start": 0, "versions": {"pathfleet": __version__}}, int(time.time()))
    values = {
        node: {
            node_key.KEY: info,
            examination.KEY: examination.encode(examination.Examination(1, boot=NextBoot(initramfs=has_one))),
        }
        for node, has_one in {"a": True, "listed": True, "without": None}.items()
    }
    nodes = Nodes({"a": Setup(Seen({})), "listed": maps(), "without": Setup(Seen({}))})
    async with MemoryStore("a", Memory(values=values)) as store:
        _, seen = await reviewed(nodes, ALIAS, store)
        assert seen.initramfs == ("a",)
        assert "`update-initramfs -u -k all` or `dracut -f --regenerate-all`" in seen.warnings[-1]
        _, seen = await reviewed(nodes, "defaults: defaults\n\tno-path-retry 12\n", store)
        assert seen.initramfs == ()


async def test_a_node_that_a_lun_leaves_out_is_not_promised_a_map() -> None:
    async with store_of("a", "b") as store:
        text = configuration.add_wwid("", LUN, {"nodes": "a"})
        _, seen = await reviewed(Nodes({"a": maps(), "b": maps()}), text, store)
    told = {each.what.partition("sees the LUN")[2]: each.nodes for each in seen.effects}
    assert told == {"": ["a"], ", unless it was retired there; `nodes` leaves this node out": ["b"]}


async def test_renames_are_listed_with_node_and_users() -> None:
    nodes = Nodes({"a": maps(lun="mpatha"), "b": maps(lun="mpathx", other="mpathy"), "c": maps()})
    async with store_of("a", "b", "c") as store:
        _, seen = await reviewed(nodes, ALIAS, store)
        users = ("mount /srv on dm-1",)
        assert seen.renames == (Rename("a", LUN, "mpatha", "db", users), Rename("b", LUN, "mpathx", "db", users))
        assert seen.effects == (
            OnNodes(["b"], "names", "maps keep their names: mpathy"),
            OnNodes(
                ["b"],
                "luns",
                "the new allowlist leaves out mpathy, whose maps depend on local files; "
                "`pathfleet config import` adds the LUNs of a node",
            ),
            OnNodes(["c"], "luns", f"will get a map of {LUN} when it sees the LUN"),
        )


async def test_effects_call_a_lun_by_its_name_unless_they_are_about_its_map() -> None:
    async with store_of("a") as store:
        await store.swap(notes.FILE, notes.encode(notes.Notes(names={f"lun:{OTHER}": "gold"})), None)
        _, seen = await reviewed(Nodes({"a": maps(lun="db", other="mpathy")}), ALIAS, store)
    assert [each.what.partition(",")[0] for each in seen.effects] == [
        "maps keep their names: mpathy",
        "the new allowlist leaves out gold",
    ]


async def test_the_preview_names_a_local_line_that_stops_multipathd() -> None:
    local = Seen({}, earlier=("defaults {\n polling_interval 0\n}\n",), paths=("/etc/multipath.conf",))
    nodes = Nodes({"a": Setup(local, version="0.9.4"), "b": Setup(local, version="0.11.1")})
    async with store_of("a", "b") as store:
        plan, seen = await reviewed(nodes, configuration.set_defaults("", {"failback": "immediate"}), store)
        assert [*seen.dangers] == ["b"]
        assert (await effects.preview(store, nodes, plan)).warnings == (
            (
                "on b: /etc/multipath.conf, line 2: polling_interval '0' stops multipathd; "
                "the node does not apply the change until you correct this"
            ),
        )


async def test_common_effect_is_listed_once() -> None:
    nodes = Nodes({"a": maps(lun=LUN), "b": maps(lun=LUN)})
    async with store_of("a", "b") as store:
        _, seen = await reviewed(nodes, configuration.set_defaults("", {"no-path-retry": "queue"}), store)
    (effect,) = seen.effects
    assert (effect.nodes, effect.about) == (["a", "b"], "queueing")


async def test_nodes_with_unknown_effects_are_listed() -> None:
    nodes = Nodes({"a": maps(), "b": Unreachable("it is offline"), "c": Malformed("unknown task")})
    async with store_of("a", "b", "c") as store:
        _, seen = await reviewed(nodes, ALIAS, store)
    assert seen.unknown["b"] == "it is offline"
    assert seen.unknown["c"] == "unknown task"


async def test_name_of_another_lun_on_a_node_is_rejected() -> None:
    nodes = Nodes({"a": maps(), "b": maps(other="db")})
    async with store_of("a", "b") as store:
        with pytest.raises(BadRequest) as refused:
            await reviewed(nodes, ALIAS, store)
        assert refused.value.errors == {"alias": f"'db' is the name of {OTHER} on node b; choose another one"}


async def test_a_wwid_in_other_letter_case_is_named_as_the_reason() -> None:
    nodes = Nodes({"a": maps(lun="db")})
    async with store_of("a") as store:
        with pytest.raises(BadRequest, match="differ only in letter case"):
            await reviewed(nodes, ALIAS.replace(LUN, LUN.upper()), store)


async def test_confirmed_renames_are_not_listed_again() -> None:
    nodes = Nodes({"a": maps(lun="mpatha"), "b": Unreachable("it is offline")})
    async with store_of("a", "b") as store:
        plan, seen = await reviewed(nodes, ALIAS, store)
        await config_files.write(store, plan, confirmed=seen.renames)
        file = await store.read(renames.FILE)
        assert renames.decode(file.content if file else None) == {"a": {LUN: ("mpatha", "db")}}
        nodes.setups["b"] = maps(lun="mpathx")
        assert (await reviewed(nodes, ALIAS, store))[1] == Review()
        plan, seen = await reviewed(nodes, ALIAS, store, naming=LUN)
        assert [rename.node for rename in seen.renames] == ["b"]
        await config_files.write(store, plan, confirmed=seen.renames)
        file = await store.read(renames.FILE)
        assert renames.decode(file.content if file else None).keys() == {"a", "b"}


async def test_a_confirmation_ends_with_the_alias() -> None:
    nodes = Nodes({"a": maps(lun="mpatha")})
    async with store_of("a") as store:
        plan, seen = await reviewed(nodes, ALIAS, store)
        await config_files.write(store, plan, confirmed=seen.renames)
        plan, _ = await reviewed(nodes, configuration.add_wwid("", LUN), store)
        await config_files.write(store, plan)
        assert (await reviewed(nodes, ALIAS, store))[1].renames == seen.renames


@pytest.mark.parametrize(
    ("first", "second", "is_danger"),
    [
        pytest.param(maps(lun="db"), maps(lun="db"), False, id="local files keep the maps"),
        pytest.param(maps(lun="db"), replace(maps(lun="db"), owned=(LUN,)), True, id="one map needs the entry"),
        pytest.param(maps(lun="db"), Unreachable("no reply"), True, id="a node is unknown"),
        pytest.param(maps(), maps(), True, id="no map shows that it would stay"),
    ],
)
async def test_a_revert_endangers_a_storage_unless_its_maps_stay(first, second, is_danger):
    async with store_of("a", "b") as store:
        await config_files.write(store, await config_files.plan(store, lambda _: configuration.add_wwid("", LUN)))
        storages = f"multipath: san\n\nlvm: vg1\n\tvgname vg1\n\tbase san:{LUN}\n\tshared 1\n"
        await store.swap("storage.cfg", storages.encode(), None)
        changed = await effects.preview(store, Nodes({"a": first, "b": second}), await revert.plan(store, 1))
    assert any("remove the storage first" in danger for danger in changed.plan.dangers) == is_danger
