"""A Proxmox VE node without its agent can be forgotten. It stays a member, and no answer hides that it is not seen."""

from __future__ import annotations

import json
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, closing
from pathlib import Path

import pytest

from pathfleet.api.client.forward import Peers
from pathfleet.cluster.client import node_tasks
from pathfleet.cluster.config import drift
from pathfleet.cluster.view import forgotten as forgetting
from pathfleet.cluster.view import live
from pathfleet.core.report import report
from pathfleet.core.view import forgotten
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Busy, NotFound, Unreachable
from pathfleet.lab.fabric import san_file
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.published import Cluster
from tests.cluster.windows import end_window, start_window
from tests.core.fabric.san import San, topology
from tests.proxmox import status
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs

SAN = San(
    san_file.load("""
name = "three"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array", controllers = 2, ports = 2 }]
hosts = [{ name = "pve", count = 3 }]
luns = [{ name = "lun", size = "1G" }]
""")
)
UNSEEN = "pve3 is forgotten, so its paths and guests are not seen"


class Nodes:
    """Three members. With `is_upgraded`, Proxmox VE reports pve3 too."""

    def __init__(self, pve: Pmxcfs, stores: dict[str, PmxcfsStore], *, is_upgraded: bool) -> None:
        self.pve, self.stores, self.store, self.is_upgraded = pve, stores, stores["pve1"], is_upgraded

    async def report(self, node: str, age: int = 0) -> None:
        now, store = int(time.time()), self.stores[node]
        values = SAN.values(node, now - age)
        if self.is_upgraded and node == "pve3":
            lun = {"wwid": SAN.fabric.lun("lun").wwid, "state": "optimal", "paths-total": 4, "paths-active": 4}
            values |= {report.OWN_KEY: values[report.KEY], report.KEY: status.value(now, [lun])}
        for key, value in values.items():
            await store.put(key, value)
        await self.agreed(node)

    async def agreed(self, node: str) -> None:
        own, deadline = await self.stores[node].values(node), time.monotonic() + 30
        while await self.store.values(node) != own:
            assert time.monotonic() < deadline

    async def problems(self) -> dict[str, str]:
        seen = await live.look(self.store)
        return {each.code: each.severity for each in seen.document().problems if "pve3" in each.nodes}


@pytest.fixture(params=[False, True], ids=["older", "9.3"])
async def here(tmp_path: Path, request: pytest.FixtureRequest) -> AsyncIterator[Nodes]:
    require_libqb()
    with closing(Pmxcfs(tmp_path)) as pve:
        async with AsyncExitStack() as stack:
            names = [pve.join(name).node for name in SAN.fabric.nexuses]
            stores = {name: PmxcfsStore(pve.mount, node=name, service=pve.service(name)) for name in names}
            for store in stores.values():
                await stack.enter_async_context(store)
            found = Nodes(pve, stores, is_upgraded=request.param)
            for name in names:
                await found.report(name, STALE + 9 if name == "pve3" else 0)
            yield found


async def forget(here: Nodes) -> None:
    await forgetting.forget(here.store, "pve3", int(time.time()) - 1)


@pytest.mark.system
async def test_a_forgotten_node_warns_no_more_and_stays_a_member(here: Nodes) -> None:
    assert "warning" in (await here.problems()).values()
    await forget(here)
    assert await here.problems() == {"node-forgotten": "info"}
    assert ("pve3" in (await live.look(here.store)).columns) == here.is_upgraded
    assert ("pve3" in {each.node for each in (await drift.look(here.store)).nodes}) == here.is_upgraded
    assert "pve3" in await node_tasks.names(here.store)  # so `retire` still needs its answer
    with pytest.raises(Unreachable, match=UNSEEN):
        await Peers(await live.look(here.store), "pve1", "secret").ask("pve3", ("nodes", "pve3", "work"), object)
    here.pve.stop("pve3")
    assert await here.problems() == {"node-forgotten": "info"}
    here.pve.stop("pve1", "pve2")
    here.pve.start("pve1", "pve2", "pve3")
    async with PmxcfsStore(here.pve.mount, node="pve1", service=here.pve.service("pve1")) as here.store:
        assert await here.problems() == {"node-forgotten": "info"}


@pytest.mark.system
async def test_no_shared_part_is_safe_while_a_forgotten_node_is_online(here: Nodes) -> None:
    await forget(here)
    san = (await live.look(here.store)).fabric
    found = san.impact(["fabric:A"])
    assert (found.answer, found.unknown, f"{UNSEEN}." in found.limits) == ("cannot-tell", ("pve3",), True)
    assert san.document(with_answers=True).answers["fabric:A"] == "cannot-tell"
    here.pve.stop("pve3")
    found = (await live.look(here.store)).fabric.impact(["fabric:A"])
    assert (found.is_safe, f"{UNSEEN}." in found.limits) == (True, True)


async def test_a_forgotten_node_is_no_typo(here: Nodes) -> None:
    await forget(here)
    san = (await live.look(here.store)).fabric
    for name in ("pve3", "node:pve3"):
        with pytest.raises(NotFound, match=UNSEEN):
            san.impact([name])


@pytest.mark.system
async def test_a_window_ends_without_a_forgotten_node_and_says_so(here: Nodes) -> None:
    await here.report("pve3")
    assert (await start_window(here.store, live.Live(here.store), "fabric:A")).opened
    await here.report("pve3", STALE + 9)
    with pytest.raises(Busy, match="pve3"):
        await end_window(here.store, await live.look(here.store), steady_seconds=0, no_outage=True)
    await forget(here)
    ended = await end_window(here.store, await live.look(here.store), steady_seconds=0, no_outage=True)
    assert (ended.state, ended.abandoned, ended.warnings) == ("ended", False, (UNSEEN,))


@pytest.mark.system
async def test_a_node_whose_agent_returns_is_seen_and_can_warn_again(here: Nodes) -> None:
    await forget(here)
    await forgetting.end_returned(here.store, await live.look(here.store))
    assert await here.store.read(forgotten.FILE)
    await here.report("pve3")
    assert await here.problems() == {}
    await forgetting.end_returned(here.store, await live.look(here.store))
    await here.report("pve3", STALE + 9)
    assert "warning" in (await here.problems()).values()


async def test_an_agent_with_a_late_clock_takes_its_node_out_of_the_file(here: Nodes) -> None:
    await forget(here)
    await forgetting.end_returned(here.stores["pve3"], await live.look(here.stores["pve3"]))
    assert forgotten.decode((await here.store.read(forgotten.FILE)).content) == {}


@pytest.mark.system
async def test_a_node_that_forgets_itself_leaves_only_the_report_of_proxmox(here: Nodes) -> None:
    await forgetting.forget(here.stores["pve3"], "pve3", int(time.time()))
    await here.agreed("pve3")
    assert [*await here.store.values("pve3")] == [report.KEY] * here.is_upgraded
    assert await here.problems() == {"node-forgotten": "info"}


async def test_the_command_refuses_an_agent_that_reports(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(SQLiteStore, "is_proxmox", True)
    monkeypatch.setenv("PATHFLEET_NODE", "pve1")
    cluster = Cluster(tmp_path)
    await cluster.has()
    refused = await cluster.ask("store", "forget", "pve3")
    assert (refused.code, "the agent of node pve3 reported" in refused.err) == (69, True)
    assert "did you mean" in (await cluster.ask("store", "forget", "pve33")).err
    async with SQLiteStore(tmp_path / "cluster.db", node="pve3") as store:
        for key, value in San(topology("demo")).values("pve3", int(time.time()) - STALE - 9).items():
            await store.put(key, value)
    assert "forget the agent" in (await cluster.ask("store", "forget", "pve3", "--dry-run")).out
    assert (await cluster.ask("status", "--one-line")).code == 3
    assert "guests are not seen" in (await cluster.ask("store", "forget", "pve3", "--yes")).out
    assert "no change" in (await cluster.ask("store", "forget", "pve3")).err
    line = await cluster.ask("status", "--one-line")
    assert (line.code, "pve3" in line.out.partition("not fully examined: ")[2]) == (0, True)
    assert "pathfleet does not see pve3" in (await cluster.ask("status")).out
    asked = await cluster.ask("impact", "fabric:A")
    assert (asked.code, UNSEEN in asked.out) == (3, True)
    # as the package does after it stopped the agent
    assert (await cluster.ask("store", "forget", "--yes", "--", "pve1")).code == 0
    nodes_ = json.loads((await cluster.ask("status", "-o", "json")).out)["nodes"]
    assert [each["node"] for each in nodes_] == ["pve2", "pve4"]
