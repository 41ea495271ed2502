"""Nodes of a lab apply the cluster configuration, a canary first."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cluster.config import config_files, rollout_state
from pathfleet.cluster.config import record as config_record
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE, combined_digest
from pathfleet.core.config.record import Files as Contents
from pathfleet.core.config.render import Wanted, wanted
from pathfleet.core.config.rollout import applied, stages
from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.wire import wire
from pathfleet.errors import Refused, StoreError
from pathfleet.executor.config import follow
from pathfleet.executor.config.apply import NOT_RUNNING, Applier, Outcome
from pathfleet.executor.config.follow import Follower
from pathfleet.store import Members, Store, open_store
from pathfleet.system.maps.dropins import Attempt, Files
from pathfleet.system.process import supervise
from tests import proxmox
from tests.executor.apply_bench import FAST, FRAGILE, UNLISTED, Host, lab, wwid
from tests.fakes import Memory, MemoryStore
from tests.patience import until
from tests.store.etcd_servers import EtcdServers
from tests.store.needs import require_etcd

THREE = FRAGILE.replace("count = 2", "count = 3")
CFG = b"defaults: defaults\n\tno-path-retry 7\n"
DIGEST = combined_digest(CFG, b"")
#: It passes every check, and costs each node its map.
HARMFUL = 'blacklist {{\n\twwid "{}"\n}}\n'


class Recorded(Applier):
    """An applier that logs its starts and ends."""

    log: list[tuple[str, str]]
    name: str

    async def apply(self, wanted: Wanted) -> Outcome:
        self.log.append(("begins", self.name))
        outcome = await super().apply(wanted)
        self.log.append(("ends", self.name))
        return outcome


class Cluster:
    """Hosts that follow one store, and an operator's view of it."""

    def __init__(self, hosts: list[Host], url: str) -> None:
        self.hosts = {host.node.name: host for host in hosts}
        self.url = url
        self.log: list[tuple[str, str]] = []
        self.operator = open_store(url, node="operator")

    def follower(self, name: str) -> Follower:
        applier = self.hosts[name].applier
        applier.__class__ = Recorded
        assert isinstance(applier, Recorded)
        applier.log, applier.name = self.log, name
        return Follower(open_store(self.url, node=name), applier)

    @asynccontextmanager
    async def following(self) -> AsyncIterator[None]:
        async with self.operator, AsyncExitStack() as stack:
            tasks = [asyncio.create_task(self.follower(name).serve()) for name in self.hosts]
            tasks += [asyncio.create_task(self._agent(name)) for name in self.hosts]
            stack.push_async_callback(_ended, tasks)
            yield

    async def _agent(self, name: str) -> None:
        """Keep a node online, as its agent does."""
        async with open_store(self.url, node=name) as store:
            while True:
                await store.alive()
                await asyncio.sleep(1)

    async def write(self, name: str, content: bytes | None) -> None:
        await write(self.operator, name, content)

    async def force(self, overrides: str) -> None:
        """Write a custom configuration as a forced command does."""
        before = await config_record.files(self.operator)
        async with config_record.recorded(self.operator, before, Contents(before.content, overrides.encode())):
            await self.write(OVERRIDES_FILE, overrides.encode())

    async def said(self) -> dict[str, Applied]:
        values = await self.operator.all_values()
        return {node: applied.decode(said[applied.KEY]) for node, said in values.items() if applied.KEY in said}

    async def all_say(self, digest: str | None) -> None:
        await until(
            self.said, lambda said: [(s.digest, s.error) for s in said.values()] == [(digest, None)] * len(self.hosts)
        )

    async def errors(self, count: int) -> dict[str, str]:
        said = await until(self.said, lambda said: sum(bool(each.error) for each in said.values()) == count)
        return {node: each.error for node, each in said.items() if each.error}


async def write(store: Store, name: str, content: bytes | None) -> None:
    file = await store.read(name)
    await store.swap(name, content, file.revision if file else None)


async def clear(store: Store) -> None:
    await config_files.write(store, await config_files.plan_clear(store))


async def _ended(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


@pytest.fixture
def san_text() -> str:
    return THREE


@pytest.fixture
async def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch, san_text: str) -> AsyncIterator[Cluster]:
    monkeypatch.setattr(follow, "CHECK_SECONDS", 0.3)
    monkeypatch.setattr(follow, "AGAIN_SECONDS", 0.1)
    async with lab(tmp_path, san_text) as hosts:
        yield Cluster(hosts, f"sqlite://{tmp_path}/cluster.db")


async def test_other_nodes_follow_when_the_canary_works(cluster: Cluster) -> None:
    async with cluster.following():
        await cluster.all_say(None)
        await cluster.write(FILE, CFG)
        await cluster.all_say(DIGEST)
    (_, first), (_, same) = cluster.log[:2]
    assert cluster.log[:2] == [("begins", first), ("ends", same)]
    assert first == same
    assert sorted(name for what, name in cluster.log if what == "ends") == sorted(cluster.hosts)
    for host in cluster.hosts.values():
        assert "no_path_retry 7" in await host.multipathd.effective()
        assert host.reconfigurations() == 1


async def test_a_node_without_its_agent_leaves_the_first_try_to_another(cluster: Cluster) -> None:
    silent, heard, _ = cluster.hosts
    async with open_store(cluster.url, node=heard) as store:
        await store.alive()
        await cluster.follower(heard).once()
        await write(store, FILE, CFG)
        follower = cluster.follower(silent)
        async with follower.store:
            assert await follower._cycle() is None
        await cluster.follower(heard).once()
        assert (await cluster.follower(silent).once()).digest == DIGEST
    assert [name for what, name in cluster.log if what == "ends"][-2:] == [heard, silent]


@pytest.mark.parametrize("text", ["defaults {\n polling_interval 0\n}\n", 'blacklist {\n devnode "^(sd[a"\n}\n'])
async def test_a_node_with_a_fatal_local_line_keeps_multipathd_and_stops_no_other(cluster: Cluster, text: str) -> None:
    name, host = next(iter(cluster.hosts.items()))
    (host.etc / "multipath.conf").write_text(text)
    async with open_store(cluster.url, node="operator") as store:
        await write(store, FILE, CFG)
    as_canary = await cluster.follower(name).once()
    assert "multipath.conf, line 2: " in (as_canary.error or "")
    async with cluster.following():
        await until(cluster.said, lambda said: sum(each.digest == DIGEST for each in said.values()) == 2)
        assert await cluster.errors(1) == {name: as_canary.error}
        assert (host.node.daemon.alive, host.reconfigurations()) == (True, 0)
        (host.etc / "multipath.conf").unlink()
        await cluster.all_say(DIGEST)


async def test_nodes_apply_a_newer_configuration_and_report_what_they_skip(cluster: Cluster) -> None:
    newer = CFG + b"\tof-a-newer-release 1\n\nfuture: thing\n\tx y\n"
    async with cluster.following():
        await cluster.write(FILE, newer)
        await cluster.all_say(combined_digest(newer, b""))
        for said in (await cluster.said()).values():
            assert "line 3: this release has no property `of-a-newer-release`" in (said.left_out or "")
            assert "line 5: this release does not support sections `future`" in (said.left_out or "")
        await cluster.write(FILE, CFG)
        await cluster.all_say(DIGEST)
        assert {said.left_out for said in (await cluster.said()).values()} == {None}
    for host in cluster.hosts.values():
        assert "no_path_retry 7" in await host.multipathd.effective()


async def test_an_allowed_lun_becomes_a_map_with_its_alias_and_clearing_tears_it_down(
    tmp_path: Path,
) -> None:
    async with lab(tmp_path, UNLISTED) as hosts:
        cluster = Cluster(hosts, f"sqlite://{tmp_path}/cluster.db")
        before = hosts[0].tree()
        async with cluster.following():
            cfg = f"wwid: {wwid(hosts[0], 'vm1')}\n\talias db\n".encode()
            await cluster.write(FILE, cfg)
            await cluster.all_say(combined_digest(cfg, b""))
            assert [await host.names() for host in hosts] == [{"db"}, {"db"}]
            for host in hosts:
                host.close_maps()
            await clear(cluster.operator)
            await cluster.all_say(None)
        assert hosts[0].tree() == before


@pytest.mark.parametrize("left", [None, b"", b"\n"], ids=["missing", "empty", "an empty line"])
async def test_nodes_keep_their_configuration_if_the_store_lost_it(tmp_path: Path, left: bytes | None) -> None:
    async with lab(tmp_path, UNLISTED) as hosts:
        cluster = Cluster(hosts, f"sqlite://{tmp_path}/cluster.db")
        before = hosts[0].tree()
        async with cluster.following():
            await cluster.write(FILE, CFG)
            await cluster.all_say(DIGEST)
            applied = hosts[0].tree()
            await cluster.write(FILE, left)
            errors = await cluster.errors(len(hosts))
            assert all("the cluster store has lost multipath.cfg" in error for error in errors.values())
            assert hosts[0].tree() == applied
            await clear(cluster.operator)
            await cluster.all_say(None)
        assert hosts[0].tree() == before


async def test_when_the_canary_fails_the_other_nodes_do_not_change(cluster: Cluster) -> None:
    async with cluster.following():
        await cluster.write(FILE, CFG)
        await cluster.all_say(DIGEST)
        cluster.log.clear()
        trees = {name: host.tree() for name, host in cluster.hosts.items()}
        lun = wwid(next(iter(cluster.hosts.values())), "vm1")
        await cluster.force(HARMFUL.format(lun))
        errors = await cluster.errors(3)
        assert len(cluster.log) == 2
        ((_, failed), _) = cluster.log
        assert errors.pop(failed).startswith(f"maps got worse: map {lun} has 0 usable paths instead of 4; rolled")
        for error in errors.values():
            assert error.startswith(f"not applied, because node {failed} failed")
        assert {name: host.tree() for name, host in cluster.hosts.items()} == trees
        assert {said.digest for said in (await cluster.said()).values()} == {DIGEST}
        roll = await rollout_state.read(cluster.operator)
        assert roll is not None
        assert set(roll.failed) == {failed}
        await cluster.force("")
        await cluster.all_say(DIGEST)


async def test_a_failed_configuration_is_retried_only_on_request(cluster: Cluster) -> None:
    lun = wwid(next(iter(cluster.hosts.values())), "vm1")
    for host in cluster.hosts.values():
        host.started_anew(timing=replace(FAST, settled=0.5))  # the map does not come back
    async with cluster.following():
        await cluster.write(OVERRIDES_FILE, HARMFUL.format(lun).encode())
        await cluster.errors(3)
        assert len(cluster.log) == 2
        digest = combined_digest(b"", HARMFUL.format(lun).encode())
        await asyncio.sleep(3 * follow.CHECK_SECONDS)
        assert len(cluster.log) == 2
        await rollout_state.retry(cluster.operator, digest)
        await until(lambda: len(cluster.log) == 4)
        await cluster.errors(3)


@pytest.fixture
async def upgraded(cluster: Cluster) -> Cluster:
    """The cluster with the files of 0.7."""
    plan = wanted(CFG, b"", version="0.11.1")
    for host in cluster.hosts.values():
        assert await host.applier.apply(replace(plan, drop_ins=plan.drop_ins.without_default)) == Outcome(DIGEST)
    async with open_store(cluster.url, node="pve1") as store:
        await write(store, FILE, CFG)
    return cluster


async def test_returning_paths_are_rechecked_one_node_at_a_time_after_an_upgrade(upgraded: Cluster) -> None:
    async with upgraded.following():
        await until(lambda: len(upgraded.log) == 6)
        await upgraded.all_say(DIGEST)
    assert [what for what, _ in upgraded.log] == ["begins", "ends"] * 3
    for host in upgraded.hosts.values():
        assert 'recheck_wwid "yes"' in await host.multipathd.effective()
        assert host.reconfigurations() == 2


async def test_a_failure_of_one_node_keeps_the_default_from_the_others(upgraded: Cluster) -> None:
    async with open_store(upgraded.url, node="pve1") as store:
        await rollout_state.note_failure(store, DIGEST, "pve1", "multipathd crashed")
    assert await upgraded.follower("pve1").once() == Outcome(DIGEST, "multipathd crashed")
    assert await upgraded.follower("pve2").once() == Outcome(DIGEST)
    assert upgraded.log == []
    assert await upgraded.follower("pve1").once(retry=True) == Outcome(DIGEST)
    assert upgraded.log == [("begins", "pve1"), ("ends", "pve1")]


async def test_without_a_canary_no_node_waits(cluster: Cluster) -> None:
    async with cluster.following():
        await cluster.all_say(None)
        await rollout_state.begin(cluster.operator, DIGEST, no_canary=True)
        async with cluster.operator.lock("multipath-roll"):  # which would let all others wait
            await cluster.write(FILE, CFG)
            await cluster.all_say(DIGEST)


async def test_nothing_changes_where_proxmox_ve_configures_multipath(cluster: Cluster) -> None:
    async with cluster.following():
        await cluster.write(FILE, CFG)
        await cluster.all_say(DIGEST)
        trees = {name: host.tree() for name, host in cluster.hosts.items()}
        cluster.log.clear()
        async with open_store(cluster.url, node="upgraded") as store:
            await store.put("multipath", proxmox.value(time.time()))
        for name, content in ((FILE, b"wwid: 3600a\n\tpaths-expected 8\n"), (FILE, None), (OVERRIDES_FILE, b"x {\n")):
            await cluster.write(name, content)
            for follower in map(cluster.follower, cluster.hosts):
                with pytest.raises(Refused, match="Proxmox VE configures multipath"):
                    await follower.once()
            await cluster.all_say(DIGEST)
        assert cluster.log == []
        assert {name: host.tree() for name, host in cluster.hosts.items()} == trees
        for host in cluster.hosts.values():  # as the doctor advises
            for file in (host.etc / "conf.d").glob("zz-pathfleet-*.conf"):
                file.unlink()
        await cluster.all_say(None)


async def test_a_node_whose_proxmox_ve_configures_multipath_applies_nothing_from_another_store(
    cluster: Cluster, tmp_path: Path
) -> None:
    host, reporter = cluster.hosts["pve1"], tmp_path / "MultipathNotification.pm"
    reporter.touch()
    before = host.tree()
    async with cluster.operator:
        await cluster.write(FILE, CFG)
    follower = Follower(open_store(cluster.url, node="pve1"), host.applier, reporter=reporter)
    assert "Proxmox VE on this node configures multipath" in str((await follower.once()).error)
    assert host.tree() == before


async def test_edited_files_are_restored(cluster: Cluster) -> None:
    host = cluster.hosts["pve2"]
    async with cluster.following():
        await cluster.write(FILE, CFG)
        await cluster.all_say(DIGEST)
        before = host.tree()
        (host.etc / "conf.d/zz-pathfleet-10-baseline.conf").unlink()
        await until(lambda: host.tree() == before)


async def test_a_single_apply_returns_its_outcome(cluster: Cluster) -> None:
    async with cluster.operator:
        await cluster.write(FILE, CFG)
        assert await cluster.follower("pve1").once() == Outcome(DIGEST)
        assert (await cluster.said())["pve1"].digest == DIGEST
        assert await cluster.follower("pve1").once(retry=True) == Outcome(DIGEST)


async def test_a_canary_that_cannot_try_lets_another_node_be_the_canary(cluster: Cluster) -> None:
    name, *rest = cluster.hosts
    cluster.hosts[name].node.daemon.stop()
    async with cluster.operator:
        await cluster.write(FILE, CFG)
        assert (await cluster.follower(name).once()).error == NOT_RUNNING
        known = await rollout_state.read(cluster.operator)
        assert known == stages.Roll(DIGEST)
    async with cluster.following():
        await until(lambda: {("ends", other) for other in rest} <= set(cluster.log))
        for other in rest:
            assert "no_path_retry 7" in await cluster.hosts[other].multipathd.effective()
        assert (await cluster.errors(1))[name] == NOT_RUNNING
        cluster.hosts[name].node.start_daemon()
        await cluster.all_say(DIGEST)


async def test_a_canary_that_cannot_try_waits_before_it_tries_again(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    host.hang()
    store = await filled(MemoryStore("pve1"))
    follower = Follower(store, host.applier)
    first = await follower.once()
    assert "nothing was changed" in (first.error or "")
    noted = len(store.memory.changes)
    assert await follower.once() == first
    assert not any(change.files for change in store.memory.changes[noted:])
    monkeypatch.setattr(follow, "CHECK_SECONDS", 0.0)
    follower = Follower(store, host.applier)
    await follower.once()
    assert any(change.files for change in store.memory.changes[noted:])


async def test_a_canary_that_may_have_crashed_stays_the_canary(host: Host) -> None:
    store = await filled(MemoryStore("pve1"))
    async with store:
        await rollout_state.note_first(store, DIGEST, "pve1")
    host.node.daemon.stop()
    assert (await Follower(store, host.applier).once()).error == NOT_RUNNING
    async with store:
        assert await rollout_state.read(store) == stages.Roll(DIGEST, first="pve1")


async def test_a_waiting_node_publishes_its_configuration(host: Host) -> None:
    store = await filled(MemoryStore("pve1"))
    async with store:
        await rollout_state.note_first(store, DIGEST, "other")
    task = asyncio.create_task(Follower(store, host.applier).serve())
    await until(lambda: applied.KEY in store.memory.values.get("pve1", {}))
    said = applied.decode(store.memory.values["pve1"][applied.KEY])
    assert (said.digest, said.error) == (None, None)
    await _ended([task])


@pytest.mark.parametrize("why", ["offline", "old", "ahead", "well"])
async def test_only_a_recent_value_of_an_online_node_proves_a_configuration(host: Host, why: str) -> None:
    store = await filled(MemoryStore("pve1"))
    other = MemoryStore("other", store.memory)
    async with other:
        await rollout_state.note_first(other, DIGEST, "other")
        age = {"old": 1000, "ahead": -1000}.get(why, 0)
        await other.put(applied.KEY, wire.stamp(applied.content(DIGEST, None), int(time.time()) - age))
        if why != "offline":
            await other.alive()
    task = asyncio.create_task(Follower(store, host.applier).serve())
    await until(lambda: applied.KEY in store.memory.values.get("pve1", {}))
    said = applied.decode(store.memory.values["pve1"][applied.KEY])
    assert said.digest == (DIGEST if why == "well" else None)
    await _ended([task])


async def test_a_node_without_journal_and_store_keeps_its_configuration(host: Host) -> None:
    await Follower(await filled(MemoryStore("pve1")), host.applier).once()
    before = host.tree()
    shutil.rmtree(host.state)
    outcome = await Follower(MemoryStore("pve1"), host.started_anew()).once()
    assert host.tree() == before
    assert outcome.digest == DIGEST
    assert "the cluster store has lost multipath.cfg" in (outcome.error or "")


async def test_a_node_reports_its_configuration_while_another_process_applies(host: Host, monkeypatch) -> None:
    monkeypatch.setattr("pathfleet.executor.config.apply._LOCK_SECONDS", 0)
    store = await filled(MemoryStore("pve1"))
    await Follower(store, host.applier).once()
    files = Files(host.etc, host.state)
    files.begin(Attempt("another"), frozenset(), version=None)
    with files.locked():
        outcome = await Follower(store, host.applier).once()
    assert outcome.digest == DIGEST
    assert "another process" in (outcome.error or "")


async def test_an_open_map_is_removed_in_a_later_cycle(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(follow, "CHECK_SECONDS", 0.1)
    async with lab(tmp_path, UNLISTED) as hosts:
        store = MemoryStore("pve1")
        lun = wwid(hosts[0], "vm1")
        async with store:
            await store.swap(FILE, f"wwid: {lun}\n".encode(), None)
        await Follower(store, hosts[0].applier).once()
        async with store:
            await clear(store)
        task = asyncio.create_task(Follower(store, hosts[0].applier).serve())
        await until(lambda: applied.decode(store.memory.values["pve1"][applied.KEY]).digest is None)
        assert await hosts[0].names() == {lun}
        hosts[0].close_maps()
        await until(lambda: not hosts[0].node.kernel.maps)
        await _ended([task])


class NoQuorum(MemoryStore):
    async def members(self) -> Members:
        return Members({}, quorate=False)


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    async with lab(tmp_path) as hosts:
        yield hosts[0]


async def filled(store: MemoryStore, content: bytes = CFG) -> MemoryStore:
    async with store:
        await store.swap(FILE, content, None)
    return store


async def test_without_quorum_nothing_is_changed(host: Host) -> None:
    before = host.tree()
    store = await filled(NoQuorum("pve1"))
    outcome = await Follower(store, host.applier).once()
    assert (outcome.digest, outcome.stops) == (None, False)
    assert "without quorum" in (outcome.error or "")
    assert applied.decode(store.memory.values["pve1"][applied.KEY]).error == outcome.error
    assert host.tree() == before


async def test_without_quorum_a_node_with_the_configuration_has_not_failed(host: Host) -> None:
    await Follower(await filled(MemoryStore("pve1")), host.applier).once()
    outcome = await Follower(await filled(NoQuorum("pve1")), host.applier).once()
    assert (outcome.digest, outcome.error) == (DIGEST, None)
    outcome = await Follower(await filled(NoQuorum("pve1"), CFG + b"\nwwid: 3600f\n"), host.applier).once()
    assert (outcome.digest, "without quorum" in (outcome.error or "")) == (DIGEST, True)


async def test_an_invalid_file_is_rejected_with_its_line_and_changes_nothing(
    host: Host,
) -> None:
    store = await filled(MemoryStore("pve1"))
    await Follower(store, host.applier).once()
    before = host.tree()
    async with store:
        await write(store, FILE, b"defaults: defaults\n\tpolling-interval abc\n")
    outcome = await Follower(store, host.applier).once()
    assert outcome.digest == DIGEST
    assert "multipath.cfg, line 2" in (outcome.error or "")
    assert host.tree() == before


class Deaf(MemoryStore):
    """Rejects failures."""

    deaf = True

    async def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        known = stages.decode(content) if name == stages.FILE else None
        if self.deaf and known is not None and known.failed:
            raise StoreError("not now")
        return await super().swap(name, content, revision)


async def test_a_failure_that_the_store_rejected_is_written_later_and_not_retried(host: Host) -> None:
    store = Deaf("pve1")
    overrides = HARMFUL.format(wwid(host, "vm1")).encode()
    async with store:
        await store.swap(OVERRIDES_FILE, overrides, None)
    follower = Follower(store, host.applier)
    first = await follower.once()
    async with store:
        unheard = await rollout_state.read(store)
    assert unheard is not None
    assert (unheard.first, unheard.failed) == ("pve1", {})  # so no other node tries it
    reconfigured = host.reconfigurations()
    assert (await follower.once()).error == first.error
    assert host.reconfigurations() == reconfigured
    store.deaf = False
    assert (await follower.once()).error == first.error
    async with store:
        heard = await rollout_state.read(store)
    assert heard is not None
    assert set(heard.failed) == {"pve1"}


async def test_a_running_apply_finishes_when_cancelled(host: Host) -> None:
    store = await filled(MemoryStore("pve1"))
    task = asyncio.create_task(Follower(store, host.applier).once())
    await until((host.etc / "conf.d/zz-pathfleet-10-baseline.conf").exists)
    task.cancel()
    with pytest.raises(asyncio.CancelledError):
        await task
    assert await host.applier.digest() == DIGEST
    assert await host.applier.recover() is None


async def test_the_follower_waits_for_a_lost_store(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(supervise, "_BACK_OFF_SECONDS", (0.01,))
    store = await filled(MemoryStore("pve1", Memory()))
    store.memory.lost = True
    task = asyncio.create_task(Follower(store, host.applier).serve())
    await asyncio.sleep(0.05)
    store.memory.regain()
    await until(lambda: applied.KEY in store.memory.values.get("pve1", {}))
    assert await host.applier.digest() == DIGEST
    await _ended([task])


async def test_a_large_cluster_has_a_canary_too(cluster, tmp_path):
    require_etcd()
    with closing(EtcdServers(tmp_path / "etcd", 1)) as etcd:
        large = Cluster([*cluster.hosts.values()], f"etcd://{etcd.endpoints[0]}/test")
        async with large.operator as store:
            await store.sit(0, 60)
        async with large.following():
            await large.write(FILE, CFG)
            await large.all_say(DIGEST)
            assert [what for what, _ in large.log[:2]] == ["begins", "ends"]
            large.log.clear()
            await large.force(HARMFUL.format(wwid(large.hosts["pve1"], "vm1")))
            await large.errors(3)
            assert len({name for _, name in large.log}) == 1


@pytest.mark.parametrize("san_text", [THREE.replace("no_path_retry = 6", "")], ids=["no-local-retries"])
@pytest.mark.parametrize("is_rollback", [False, True])
async def test_queueing_ends_with_the_change_that_began_it(cluster: Cluster, is_rollback: bool) -> None:
    def queueing() -> list[bool]:
        return [map_.queue for host in cluster.hosts.values() for map_ in host.node.kernel.maps.values()]

    async with cluster.following():
        if is_rollback:
            harmful = HARMFUL.format(wwid(next(iter(cluster.hosts.values())), "vm1"))
            await cluster.write(OVERRIDES_FILE, f"{harmful}overrides {{\n\tno_path_retry 7\n}}\n".encode())
            await cluster.errors(3)
        else:
            await cluster.write(FILE, CFG)
            await cluster.all_say(DIGEST)
            assert all(queueing())
            await clear(cluster.operator)
            await cluster.all_say(None)
        assert not any(queueing())
        assert not any(said.leftovers for said in (await cluster.said()).values())
