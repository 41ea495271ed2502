"""The agent's reports beside those of Proxmox VE 9.3 on pmxcfs, before, during and after an upgrade."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, closing
from pathlib import Path

import pytest

from pathfleet.agent.report.publish import Publisher
from pathfleet.agent.use import publisher as users
from pathfleet.cluster.view import live
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix import column
from pathfleet.core.report import proxmox, report
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import KEY, OWN_KEY
from pathfleet.core.report.users import Users
from pathfleet.errors import StoreUnavailable
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from tests.agent.readings import many
from tests.fakes import MemoryStore
from tests.proxmox import CYCLE_SECONDS, Reporter
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs

INFO = NodeInfo("running", 0, Versions())
CANNOT_TELL = NodeReading(Daemon.NOT_RESPONDING, "it hangs")
NOT_RUNNING = NodeReading(Daemon.NOT_RUNNING, "it is not there")


ONE, MANY = many(1), many(2500)


class Node:
    """A node with both reporters and a simulated clock."""

    def __init__(self, ours: PmxcfsStore, theirs: PmxcfsStore, installed: Path) -> None:
        self.now = 1_797_487_200.0
        self.store = ours
        self.installed = installed
        self.publisher = Publisher(ours, clock=self.time, wall_clock=self.time)
        self.reporter = Reporter(theirs, self.time)

    def time(self) -> float:
        return self.now

    async def values(self) -> dict[str, bytes]:
        return await self.store.values("a")

    async def reported(self) -> report.Report | None:
        """Return the report that a reader finds."""
        values = await self.values()
        return report.decode(values, OWN_KEY if OWN_KEY in values else KEY)

    async def live(self, seconds: float, snapshot: NodeReading = ONE) -> None:
        """Run cycles of both reporters, pathfleet's first. A reader always finds its report."""
        for _ in range(int(seconds / CYCLE_SECONDS)):
            self.now += CYCLE_SECONDS
            assert await self.publisher.publish(snapshot, INFO)
            assert await self.reported()
            if self.installed.exists():
                await self.reporter.cycle()
                assert await self.reported()


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    require_libqb()
    installed = tmp_path / "MultipathNotification.pm"
    with closing(Pmxcfs(tmp_path)) as pve:
        pve.join("a")
        ours = PmxcfsStore(pve.mount, node="a", service=pve.service("a"), reporter=installed)
        async with ours, PmxcfsStore(pve.mount, node="a", service=pve.service("a")) as theirs:
            yield Node(ours, theirs, installed)


@pytest.mark.parametrize("is_upgraded", [False, True])
async def test_the_report_of_a_stopped_agent_counts_only_as_long_as_a_restart_takes(
    node: Node, is_upgraded: bool
) -> None:
    async def judged(seconds: int) -> tuple[bool, bool, str | None]:
        found = column.judge("a", True, column.read(await node.values()), int(node.now) + seconds)
        return found.has_stopped, found.proxmox_reports, None if found.proxmox_reports else found.doubt

    if is_upgraded:
        node.installed.touch()
    await node.live(20)
    assert b"stopped" not in (await node.values())["pathfleet"]
    await node.publisher.leave()
    assert await judged(15) == (False, False, None)
    assert await judged(16) == (True, is_upgraded, None if is_upgraded else "the agent of the node was stopped")
    await node.live(10)
    assert await judged(16) == (False, False, None)


async def test_a_node_without_users_says_so_because_others_may_have_its_cleared_value(node: Node) -> None:
    await node.live(10)
    await users.publish_last_users(node.store, Users())
    assert column.read(await node.values()).users == Users(INFO.start)


async def test_before_the_upgrade_the_report_is_under_multipath_alone(node: Node) -> None:
    await node.live(80)
    assert set(await node.values()) == {KEY, "multipath-detail", "pathfleet"}


@pytest.mark.parametrize("snapshot", [ONE, MANY], ids=["plain", "packed"])
async def test_a_report_is_always_there_during_an_upgrade(
    node: Node, snapshot: NodeReading, caplog: pytest.LogCaptureFixture
) -> None:
    await node.live(30, snapshot)
    node.installed.touch()
    await node.live(80, snapshot)
    found = await node.reported()
    assert found is not None
    assert found.maps == report.summarise(snapshot.verdicts)
    assert proxmox.wrote((await node.values())[KEY])
    assert not [key for key in await node.values() if report.is_chunk(key)]
    assert "lost" not in caplog.text


@pytest.mark.parametrize("snapshot", [ONE, NOT_RUNNING, CANNOT_TELL], ids=["maps", "none", "cannot tell"])
async def test_each_reporter_writes_only_its_own_values(node: Node, snapshot: NodeReading) -> None:
    node.installed.touch()
    for _ in range(8):
        node.now += CYCLE_SECONDS
        await node.reporter.cycle()
        await node.publisher.publish(snapshot, INFO)
    assert node.reporter.writes == 2  # the first, and one after a minute
    assert proxmox.wrote((await node.values())[KEY])


async def test_the_value_of_proxmox_ve_is_enough_to_recognize_it(node: Node, caplog: pytest.LogCaptureFixture) -> None:
    await node.live(20)
    for _ in range(8):
        node.now += CYCLE_SECONDS
        await node.reporter.cycle()
        await node.publisher.publish(ONE, INFO)
        assert await node.reported()
    assert node.reporter.writes == 2
    assert "lost" not in caplog.text


async def test_the_last_report_moves_even_if_multipathd_is_not_responding(node: Node) -> None:
    await node.live(20, MANY)
    before = await node.reported()
    node.installed.touch()
    await node.live(20, CANNOT_TELL)
    assert await node.reported() == before


async def test_a_rejected_report_moves_in_the_next_cycle() -> None:
    store = await MemoryStore().__aenter__()
    publisher = Publisher(store)
    await publisher.publish(ONE, INFO)
    store.has_proxmox_multipath = True
    store.faults["put"] = StoreUnavailable("down")
    assert await publisher.publish(ONE, INFO) is False
    store.faults.clear()
    assert await publisher.publish(ONE, INFO) is True
    assert {OWN_KEY, KEY} <= set(store.memory.values["a"])


async def test_a_node_without_maps_publishes_an_empty_report_beside_proxmox_ve(node: Node) -> None:
    node.installed.touch()
    await node.live(20, many(0))
    column_ = column.judge("a", online=True, published=column.read(await node.values()), now=int(node.now))
    assert (column_.daemon, column_.doubt) == ("no-maps", None)
    await node.store.clear(OWN_KEY)
    column_ = column.judge("a", online=True, published=column.read(await node.values()), now=int(node.now))
    assert column_.proxmox_reports


async def test_without_proxmox_ve_the_report_moves_back() -> None:
    store = await MemoryStore().__aenter__()
    store.has_proxmox_multipath = True
    await Publisher(store).publish(MANY, INFO)
    store.has_proxmox_multipath = False
    await Publisher(store).publish(ONE, INFO)
    assert set(store.memory.values["a"]) == {KEY, "multipath-detail", "pathfleet"}


async def test_a_cluster_with_old_new_and_silent_nodes_shows_the_true_state(tmp_path: Path) -> None:
    """Proxmox VE 9.3 with pathfleet (a) and without (b), an older one with pathfleet (c), and a silent one (d)."""
    require_libqb()
    lun = next(iter(report.summarise(ONE.verdicts)))
    now = 1_797_487_200.0
    installed = tmp_path / "MultipathNotification.pm"
    installed.touch()
    with closing(Pmxcfs(tmp_path)) as pve:
        for name in "abcd":
            pve.join(name)
        (pve.mount / "multipath.cfg").write_text(f"wwid: {lun}\n\tnodes a,b,c,d\n\n")

        async with AsyncExitStack() as stack:

            async def store(node: str, reporter: Path) -> PmxcfsStore:
                return await stack.enter_async_context(
                    PmxcfsStore(pve.mount, node=node, service=pve.service(node), reporter=reporter)
                )

            a, b, c = [await store("a", installed), await store("b", installed), await store("c", tmp_path / "none")]
            reporters = [Reporter(each, lambda: now, lambda: {"luns": [reported(lun)]}) for each in (a, b)]
            publishers = [Publisher(each, clock=lambda: now, wall_clock=lambda: now) for each in (a, c)]
            writes: Counter[str] = Counter()
            for _ in range(8):
                now += CYCLE_SECONDS
                before = {node: await a.values(node) for node in "abc"}
                for reporter in reporters:
                    await reporter.cycle()
                for publisher in publishers:
                    assert await publisher.publish(ONE, INFO)
                after = {node: await a.values(node) for node in "abc"}
                writes.update(
                    node for node in "abc" for key in (KEY, OWN_KEY) if before[node].get(key) != after[node].get(key)
                )
            assert max(writes.values()) <= 4, writes
            seen = (await live.look(a, wall_clock=lambda: now)).document()
    (row,) = seen.luns
    assert {node: cell.state.value for node, cell in row.nodes.items()} == {
        "a": "optimal",
        "b": "degraded",
        "c": "optimal",
        "d": "unknown",
    }
    assert row.cluster_state == "degraded"
    assert [node.by_proxmox for node in seen.nodes] == [False, True, False, False]


def reported(wwid: str) -> dict[str, object]:
    return {"wwid": wwid, "state": "degraded", "paths-total": 2, "paths-active": 1}
