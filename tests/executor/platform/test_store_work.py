"""An agent without root on Proxmox VE: it reads pmxcfs, and the executor checks and writes what it sends."""

from __future__ import annotations

import asyncio
import hashlib
import threading
from collections.abc import AsyncIterator, Iterator
from contextlib import closing, nullcontext
from pathlib import Path
from typing import cast

import pytest

from pathfleet.agent.report.publish import Publisher
from pathfleet.cluster.store import losses, tokens
from pathfleet.core.alerts import routes
from pathfleet.core.alerts.routes import Route
from pathfleet.core.config import configuration
from pathfleet.core.config.render import Wanted, wanted
from pathfleet.core.config.rollout import stages
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import detail, fabric, node, report
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage import store_tasks as tasks
from pathfleet.core.wire import wire
from pathfleet.core.wire.losses import Age, Offer, checksum
from pathfleet.errors import Conflict, LockBusy, PathfleetError, Refused, StoreError, StoreUnavailable
from pathfleet.executor.platform import store_work
from pathfleet.executor.platform.store_work import StoreWork, check_storages
from pathfleet.executor.server import service
from pathfleet.executor.server.service import TaskSocket
from pathfleet.store import File, keep_aside
from pathfleet.store.pmxcfs.agent_engine import PmxcfsAgentStore
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from pathfleet.system.services.executor import Executor
from tests.patience import until
from tests.replies import map_, reply
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs

REPORT = wire.stamp({"maps": {}}, 1)


@pytest.fixture(scope="module")
def pve(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Pmxcfs]:
    require_libqb()
    with closing(Pmxcfs(tmp_path_factory.mktemp("pve"))) as cluster:
        cluster.join("a")
        yield cluster


@pytest.fixture
async def work(pve: Pmxcfs, tmp_path: Path) -> AsyncIterator[StoreWork]:
    store = PmxcfsStore(pve.mount, node="a", service=pve.service("a"), reporter=tmp_path / "reporter")
    running = StoreWork(store)
    yield running
    await running.close()


@pytest.fixture
async def agent(pve: Pmxcfs, work: StoreWork, tmp_path: Path) -> AsyncIterator[PmxcfsAgentStore]:
    file = tmp_path / "run/executor.sock"
    nothing_else = cast("service.Executor", None)
    async with (
        TaskSocket(nothing_else, (), work).open(file),
        PmxcfsAgentStore(pve.mount, node="a", service=pve.service("a"), do=Executor(file).do) as store,
    ):
        yield store


async def test_the_agent_writes_values_and_files_through_the_executor(agent: PmxcfsAgentStore) -> None:
    await agent.put(report.KEY, REPORT)
    assert (await agent.all_values())["a"] == {report.KEY: REPORT}
    await agent.clear(report.KEY)
    assert await agent.values("a") == {}

    async with agent.lock(configuration.FILE):
        revision = await agent.swap(configuration.FILE, b"wwid: 3600a\n", None)
        with pytest.raises(LockBusy):
            await agent.take(configuration.FILE, "0" * 16)
    assert await agent.read(configuration.FILE) == File(b"wwid: 3600a\n", str(revision))
    with pytest.raises(Conflict):
        await agent.swap(configuration.FILE, b"", None)
    await agent.swap(configuration.FILE, None, revision)
    assert await agent.read(configuration.FILE) is None


async def test_the_executor_accepts_every_value_of_an_agent(agent: PmxcfsAgentStore) -> None:
    text = reply(*(map_(f"{hashlib.sha256(bytes([n % 256, n // 256])).hexdigest()}", name="a") for n in range(1200)))
    snapshot = NodeReading(
        Daemon.RUNNING,
        verdicts=tuple(judge(each, Facts()) for each in maps.decode(text)),
        gone={"3600a": report.MapReport("missing", 0, 0)},
        connections={"initiators": [], "targets": [], "nexuses": []},
    )
    assert await Publisher(agent).publish(snapshot, NodeInfo("running", 1, Versions()))
    stored = await agent.values("a")
    assert {*stored} >= {node.KEY, detail.KEY, fabric.KEY, report.KEY, f"{report.KEY}.1", report.EXPECTED_KEY}
    for key in stored:
        await agent.clear(key)


async def test_the_agent_reads_tokens_and_cannot_change_them(agent: PmxcfsAgentStore, pve: Pmxcfs) -> None:
    assert await agent.read(tokens.FILE) is None
    async with PmxcfsStore(pve.mount, node="a", service=pve.service("a")) as root:
        secret = await tokens.Access(root).add("wall", tokens.Role.ADMIN)
    assert await tokens.Access(agent).verify(secret) is not None
    with pytest.raises(StoreError, match="cannot write"):
        await tokens.Access(agent).remove("wall")
    assert await tokens.Access(agent).verify(secret) is not None


async def test_the_agent_reads_and_changes_the_routes_of_alerts(agent: PmxcfsAgentStore, pve: Pmxcfs) -> None:
    revision = await agent.swap(routes.FILE, routes.encode({"ops": Route("json://x")}), None)
    assert (pve.mount / routes.FILE).exists()
    file = await agent.read(routes.FILE)
    assert file is not None
    assert (file.revision, routes.decode(file.content)) == (revision, {"ops": Route("json://x")})
    await agent.swap(routes.FILE, None, revision)


async def test_the_agent_sees_that_a_private_file_is_back(agent, monkeypatch):
    monkeypatch.setattr("os.geteuid", lambda: 33)
    await losses.renew(agent, {routes.FILE: "a"})
    await losses.offer(agent, {routes.FILE: Offer("a", Age(), "copy", checksum(None), is_outdated=True)})
    assert await losses.listed(agent) == {routes.FILE: "a"}
    revision = await agent.swap(routes.FILE, b"{}", None)
    assert (await losses.missing(agent), await losses.outdated(agent)) == ({}, {})
    await losses.renew(agent, {})
    await losses.offer(agent, {})
    await agent.swap(routes.FILE, None, revision)


@pytest.mark.parametrize(
    "task",
    [
        tasks.ReadPrivate("priv/shadow.cfg"),
        tasks.SwapFile(routes.FILE, b"no JSON", None),
        tasks.SetValue("version-info", b"{}"),
        tasks.SetValue("multipath-apply", REPORT),
        tasks.SetValue(report.KEY, b"no JSON"),
        tasks.SetValue(f"{report.KEY}.99", b'{"digest":"a","packed":"a"}'),
        tasks.SwapFile("user.cfg", b"", None),
        tasks.SwapFile("priv/shadow.cfg", b"", None),
        tasks.SwapFile("priv/pathfleet-ha.json", b"{}", None),
        tasks.SwapFile("nodes/a/config", b"", None),
        tasks.SwapFile("../a.json", b"{}", None),
        tasks.SwapFile(stages.FILE, b"no JSON", None),
        tasks.SwapFile(configuration.FILE, b"wwid: 3600a\n\talias a b\n\n", None),
        tasks.SwapFile(configuration.OVERRIDES_FILE, b"defaults {\n\tpolling_interval 0\n}\n", None),
        tasks.SwapFile(storagecfg.FILE, b"dir: a\n\tpath /\n\n", None),
        tasks.TakeLock("user.cfg", "0" * 16),
        tasks.TakeLock("ha_crm_commands", "0" * 16),
    ],
)
async def test_the_executor_writes_nothing_else(work: StoreWork, pve: Pmxcfs, task: tasks.AnyStoreTask) -> None:
    before = sorted(pve.mount.rglob("*"))
    with pytest.raises(PathfleetError):
        await work.do(task)
    assert sorted(pve.mount.rglob("*")) == before


async def test_a_value_of_proxmox_ve_is_left_alone(agent: PmxcfsAgentStore, tmp_path: Path) -> None:
    (tmp_path / "reporter").touch()
    with pytest.raises(StoreError, match="Proxmox VE writes"):
        await agent.put(report.KEY, REPORT)
    with pytest.raises(StoreError, match="Proxmox VE configures multipath"):
        await agent.swap(configuration.FILE, b"wwid: 3600a\n", None)
    await agent.put(report.OWN_KEY, REPORT)
    await agent.clear(report.OWN_KEY)


async def test_the_space_of_the_agent_is_limited(
    agent: PmxcfsAgentStore, pve: Pmxcfs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store_work, "_FILES", 2)
    monkeypatch.setattr(store_work, "_LOCKS", 2)
    for name in ("a.json", "b.json"):
        await agent.swap(name, None, await agent.swap(name, b"{}", None))
        await agent.take(name, f"{name[0]}" * 16)
    with pytest.raises(StoreError, match="written 2 files"):
        await agent.swap("c.json", b"{}", None)
    with pytest.raises(StoreError, match="holds 2 locks"):
        await agent.take("c.json", "c" * 16)
    await agent.release("c.json", "a" * 16)  # the token counts, not the name
    assert [path.name for path in (pve.mount / "priv/lock").iterdir()] == ["file-b_json"]
    with pytest.raises(StoreError, match="another token"):
        await agent.take("a.json", "b" * 16)
    await agent.release("b.json", "b" * 16)


async def test_other_tasks_go_on_while_a_file_is_checked(work: StoreWork, monkeypatch: pytest.MonkeyPatch) -> None:
    checked, go_on = asyncio.Event(), threading.Event()
    loop = asyncio.get_running_loop()

    def slow(content: bytes, overrides: bytes, *, version: str | None) -> Wanted:
        loop.call_soon_threadsafe(checked.set)
        assert go_on.wait(30)
        return wanted(content, overrides, version=version)

    monkeypatch.setattr(store_work, "wanted", slow)
    swapping = asyncio.create_task(work.do(tasks.SwapFile(configuration.FILE, b"invalid\n", None)))
    await checked.wait()
    go_on.set()
    with pytest.raises(Refused):
        await swapping


async def test_a_lock_ends_after_the_agent_crashed(
    agent: PmxcfsAgentStore, pve: Pmxcfs, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(store_work, "LEASE_SECONDS", 0.0)
    await agent.take("storage-vms", "0" * 16)

    async def is_free() -> bool:
        return not (pve.mount / "priv/lock/storage-vms").exists()

    await until(is_free)


STORAGES = b"dir: sa\n\tpath /a\n\nlvm: b\n\tvgname b\n\n"


@pytest.mark.parametrize(
    ("after", "is_allowed"),
    [
        (b"dir: sa\n\tpath /a\n\n", True),
        (STORAGES + b"lvm: sc\n\tvgname c\n\n", True),
        (STORAGES.replace(b"/a", b"/b"), False),
        (STORAGES + b"dir: sc\n\tpath /c\n\n", False),
        (STORAGES + b"lvm: sa\n\tvgname a\n\n", False),  # the last one of a name counts
        (b"dir: sa\n\tpath /a\nlvm: b\n\tvgname b\n\n", False),  # now part of the section before
        (b"lvm: sb\n\tvgname b\n\n", False),
    ],
)
def test_the_agent_changes_only_storages_of_pathfleet(after: bytes, is_allowed: bool) -> None:
    with nullcontext() if is_allowed else pytest.raises(Refused):
        check_storages(STORAGES, after)


async def test_a_missing_executor_is_a_trouble_of_the_store(pve: Pmxcfs, tmp_path: Path) -> None:
    do = Executor(tmp_path / "executor.sock").do
    async with PmxcfsAgentStore(pve.mount, node="a", service=pve.service("a"), do=do) as store:
        with pytest.raises(StoreUnavailable, match="systemctl start pathfleet-executor"):
            await store.put(report.KEY, REPORT)


async def test_the_agent_keeps_only_its_own_files_aside(agent):
    copy = await keep_aside(agent, stages.FILE, b'{"dig')
    assert (await agent.read(copy)).content == b'{"dig'
    with pytest.raises(PathfleetError, match="cannot write"):
        await keep_aside(agent, "user.cfg", b"x")
