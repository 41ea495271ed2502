"""A LUN that is allowed: which one a name stands for, who must see it, and where it is expected from then on."""

from __future__ import annotations

import time

import pytest

from pathfleet import __version__
from pathfleet.cluster.config.allowlist import Unseen, plan_addition
from pathfleet.cluster.config.plan import Plan
from pathfleet.core.config import configuration
from pathfleet.core.facts.node_facts import Disk
from pathfleet.core.report import detail, node, report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.errors import BadRequest, BadValue, Unreachable
from pathfleet.store import File
from tests.fakes import Memory, MemoryStore

ALLOWED = "3600a098038314c6c6e3f4b6f4c6c5a30"
LUN = "3600a098038314c6c6e3f4b6f4c6c5a31"
OTHER = "3600a098038314c6c6e3f4b6f4c6c5a32"
SEES = (Disk("sda", LUN), Disk("sdb", LUN))


class Cluster:
    """Nodes that have these disks, or say why they do not answer."""

    def __init__(self, **disks: tuple[Disk, ...] | Exception) -> None:
        self.disks = disks
        self.memory = Memory(files={configuration.FILE: File(f"wwid: {ALLOWED}\n\talias db\n\n".encode(), "c1")})
        self.names: dict[str, dict[str, str]] = {}

    async def add(self, name: str, *, may_be_unseen: bool = False, **properties: str) -> Plan:
        now = int(time.time())
        for each in self.disks:
            async with MemoryStore(each, self.memory) as store:
                await store.alive()
                said = {"multipathd": "running", "start": 0, "versions": {"pathfleet": __version__}}
                await store.put(node.KEY, wire.stamp(said, now))
                named = self.names.get(each, {})
                await store.put(report.KEY, report.plain({wwid: MapReport("optimal", 2, 2) for wwid in named}, now))
                told = {"maps": {wwid: {"name": name} for wwid, name in named.items()}}
                await store.put(detail.KEY, wire.stamp(told, now))
        async with MemoryStore("a", self.memory) as store:
            return await plan_addition(store, self._ask, name, properties, may_be_unseen=may_be_unseen)

    async def _ask(self, node: str) -> tuple[Disk, ...]:
        answer = self.disks[node]
        if isinstance(answer, Exception):
            raise answer
        return answer


def added(plan: Plan, wwid: str = LUN) -> dict[str, str]:
    return plan.after.configuration.wwids[wwid]


async def test_a_lun_on_every_node_gets_no_nodes() -> None:
    plan = await Cluster(a=SEES, b=SEES).add(LUN, alias="vm")
    assert (added(plan), plan.warnings) == ({"alias": "vm"}, ())


async def test_a_lun_on_some_nodes_is_expected_there() -> None:
    plan = await Cluster(a=SEES, b=(), c=SEES).add(LUN)
    assert added(plan) == {"nodes": "a,c"}
    assert plan.warnings == (
        "`nodes` is set to a,c because only these nodes see the LUN; each one expects it from now on",
    )


async def test_a_node_that_does_not_respond_leaves_nodes_unset() -> None:
    plan = await Cluster(a=SEES, b=(), c=Unreachable("c hangs")).add(LUN)
    assert added(plan) == {}
    assert plan.warnings == ("the LUN is not limited to certain nodes, because node c did not respond: c hangs",)


async def test_given_nodes_stay() -> None:
    plan = await Cluster(a=SEES, b=()).add(LUN, nodes="b,a")
    assert (added(plan), plan.warnings) == ({"nodes": "a,b"}, ())


async def test_the_name_of_a_map_selects_its_lun() -> None:
    cluster = Cluster(a=SEES, b=SEES)
    cluster.names = {"b": {LUN: "vm-prod"}}
    assert LUN in (await cluster.add("vm-prod")).after.configuration.wwids


async def test_an_ambiguous_name_is_refused() -> None:
    cluster = Cluster(a=SEES, b=SEES)
    cluster.names = {"a": {LUN: "mpatha"}, "b": {OTHER: "mpatha"}}
    with pytest.raises(BadRequest, match=f"several LUNs have the name .*: {LUN}, {OTHER}"):
        await cluster.add("mpatha")


async def test_an_alias_selects_its_lun() -> None:
    with pytest.raises(BadValue, match="change this one instead, with `pathfleet config lun set`"):
        await Cluster(a=SEES).add("db", alias="other")
    again = await Cluster(a=SEES).add("db", alias="db")
    assert not again.changes
    assert again.no_change.endswith("is already on the allowlist")


@pytest.mark.parametrize("name", ["1234", "vm-prod", OTHER])
async def test_an_unseen_lun_is_refused_or_a_danger(name: str) -> None:
    cluster = Cluster(a=SEES, b=Unreachable("b hangs"))
    with pytest.raises(
        Unseen, match=rf"no node sees a LUN '{name}'( \(did you mean \w+\?\))?; b did not respond.*storage rescan"
    ) as refused:
        await cluster.add(name)
    assert list(refused.value.errors) == ["wwid"]
    plan = await cluster.add(name, may_be_unseen=True)
    assert (added(plan, name), plan.warnings) == ({}, ())
    assert plan.dangers == (refused.value.errors["wwid"],)


@pytest.mark.parametrize("may_be_unseen", [False, True])
async def test_a_wwid_is_added_as_the_nodes_spell_it(may_be_unseen):
    assert added(await Cluster(a=SEES).add(LUN[1:].upper(), may_be_unseen=may_be_unseen)) == {}
