"""Room and members of a real etcd with a small quota."""

import asyncio
import logging
import os
import shutil
import time
from contextlib import AsyncExitStack, asynccontextmanager, closing, suppress

import pytest
from msgspec.structs import replace

from pathfleet import __version__
from pathfleet.cluster.doctor import diagnosis
from pathfleet.cluster.store import check
from pathfleet.cluster.view.live import look
from pathfleet.core.report import etcd, node
from pathfleet.core.wire import wire
from pathfleet.errors import StoreError, StoreUnavailable, Unreachable
from pathfleet.features.etcd_setup import upkeep as etcd_upkeep
from pathfleet.features.etcd_setup.checks import ETCD_CHECKS
from pathfleet.features.etcd_setup.etcd_service import EtcdService
from pathfleet.features.etcd_setup.upkeep import Upkeep
from pathfleet.store.etcd import admin as etcd_admin
from pathfleet.store.etcd import engine
from pathfleet.store.etcd.admin import Admin
from pathfleet.store.etcd.engine import EtcdStore
from pathfleet.store.etcd.messages import Nothing
from pathfleet.store.etcd.url import parse
from tests.patience import until
from tests.ports import free_ports
from tests.store import etcd_servers
from tests.store.own_etcd import own_etcd

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(etcd_servers.PROGRAM is None, reason="package etcd-server is not installed"),
]

QUOTA = 4 << 20
SMALL = f"--quota-backend-bytes={QUOTA}"


@pytest.fixture(autouse=True)
def hurried(monkeypatch, caplog):
    caplog.set_level(logging.DEBUG, etcd_upkeep.log.name)
    for name in ("_BUSY", "_CALM", "_KEPT", "_RESTART"):
        monkeypatch.setattr(etcd_upkeep, f"{name}_SECONDS", 0.1)
    monkeypatch.setattr(etcd_admin, "_SILENT_SECONDS", 0.5)


class Counted(Upkeep):
    """Lets a test wait for rounds in which nothing must happen."""

    rounds = 0

    async def _round(self, admin):
        pause = await super()._round(admin)
        self.rounds += 1
        return pause

    async def goes_on(self, rounds=3):
        wanted = self.rounds + rounds
        await until(lambda: self.rounds >= wanted)


@asynccontextmanager
async def keeping(url, name, directory, *, is_on_duty=False):
    service = EtcdService(directory / "environment")
    async with EtcdStore.from_url(url, node=name) as store:
        upkeep = Counted(store, lambda: is_on_duty, service)
        task = asyncio.create_task(upkeep.run())
        try:
            yield upkeep
            assert not task.done(), task.exception()
        finally:
            task.cancel()
            await asyncio.wait([task])


@asynccontextmanager
async def writer(url, name="writer"):
    async with EtcdStore(parse(url), node=name, online_seconds=600, deadline_seconds=20) as store:
        await store.alive()
        info = node.NodeInfo("running", 1, node.Versions(__version__, None), None)
        await store.put(node.KEY, wire.stamp(node.content(info), int(time.time())))
        yield store


async def fill(store):
    async def write():
        for _ in range(2000):
            await store.put("other", os.urandom(15_000).hex().encode())

    with pytest.raises(StoreUnavailable, match="the database is full"):
        await write()


async def takes_writes(store):
    await until(lambda: store.put("other", b"x"), lambda _: True, ignoring=StoreError, seconds=60)


async def problems(store):
    view = (await look(store)).view
    status = view.status(time.time())
    return {each.code: each for each in (*status.problems, *status.advice) if each.code.startswith("etcd-")}


def done(caplog, what):
    return [each.args[0] for each in caplog.records if each.msg.startswith(f"etcd-{what}")]


async def test_the_node_of_the_leader_ends_the_alarm_and_defragments_its_member_last(tmp_path, caplog):
    async with own_etcd(tmp_path, 3, SMALL) as own, writer(own.url()) as store, AsyncExitStack() as stack:
        await store.swap("file", b"kept", None)
        await fill(store)
        leader = next(name for name, each in (await own.state()).items() if each.leads)
        for member in range(3):
            await stack.enter_async_context(keeping(own.url(member), f"m{member}", tmp_path))
        await takes_writes(store)
        assert [*dict.fromkeys(done(caplog, "defragments"))][2:] == [leader]
        assert all(each.size < QUOTA * 0.6 and not each.alarms for each in (await own.state()).values())
        assert (await store.read("file")).content == b"kept"


async def test_a_member_without_an_agent_is_left_alone_and_named(tmp_path, caplog, monkeypatch):
    monkeypatch.setattr(etcd_upkeep, "_TURN_SECONDS", 0.2)
    async with own_etcd(tmp_path, 3, SMALL) as own, writer(own.url()) as store, AsyncExitStack() as stack:
        await fill(store)
        state = await own.state()
        *others, last = sorted(state, key=lambda name: state[name].leads)
        for name in others:
            upkeep = await stack.enter_async_context(keeping(own.url(int(name[1])), name, tmp_path))
        await until(own.state, lambda found: all(found[name].size < QUOTA / 2 for name in others))
        await upkeep.goes_on(5)
        assert {*done(caplog, "defragments")} == {*others}
        step = (await check.check(EtcdStore.from_url(own.url()), ETCD_CHECKS))[-1]
        assert f"the agent of member {last} must shrink its file next" in step.says
        async with Admin(store.address) as admin:  # as an admin can with etcdctl
            await admin.defragment(state[last])
        await takes_writes(store)


async def test_a_disk_without_room_for_the_copy_is_a_problem_until_it_has_room(tmp_path, caplog, monkeypatch):
    usage = shutil.disk_usage
    monkeypatch.setattr(shutil, "disk_usage", lambda path: usage(path)._replace(free=1 << 20))
    async with own_etcd(tmp_path, 1, SMALL) as own, writer(own.url(), "m0") as store:
        while (await own.state())["m0"].size <= QUOTA / 2:
            await store.put("other", os.urandom(15_000).hex().encode())
        async with keeping(own.url(0), "m0", tmp_path):
            assert "needs 128 MiB" in (await until(lambda: problems(store)))["etcd-disk-low"].seen
        await fill(store)
        async with keeping(own.url(0), "m0", tmp_path) as upkeep:
            await upkeep.goes_on()
            assert not done(caplog, "defragments")
            assert "m0 needs 128 MiB of free space" in caplog.text
            assert (
                "m0 needs 128 MiB of free space"
                in (await check.check(EtcdStore.from_url(own.url(0)), ETCD_CHECKS))[-1].says
            )
            monkeypatch.setattr(shutil, "disk_usage", usage)
            await takes_writes(store)
            await until(lambda: problems(store), lambda found: not found)


async def test_a_compaction_that_still_runs_ends_before_the_copy(tmp_path, caplog):
    slow = "--experimental-compaction-batch-limit=1"
    async with own_etcd(tmp_path, 1, SMALL, slow) as own, writer(own.url()) as store, Admin(store.address) as admin:
        await fill(store)
        await admin.compact((await own.state())["m0"].revision)
        async with keeping(own.url(0), "m0", tmp_path):
            await takes_writes(store)
        assert done(caplog, "defragments") == ["m0"]
        assert (await own.state())["m0"].size < QUOTA / 10


async def test_the_check_advises_new_settings_after_members_came_or_went(tmp_path):
    async def advice(url):
        return [
            each.says
            for each in await check.check(EtcdStore.from_url(url), ETCD_CHECKS)
            if "cluster settings" in each.says
        ]

    async with own_etcd(tmp_path, 2) as own:
        gone = f"127.0.0.1:{free_ports(1)[0]}"
        first, second = own.servers.endpoints
        assert await advice(own.url(0)) == []
        assert await advice(own.url(0, is_own=False).replace(second, gone)) == []
        (outdated,) = await advice(own.url(0).replace(second, gone))
        assert f"`store` lacks the member m1, and has {gone}, which is no member; run " in outdated
        (lost,) = await advice(own.url(0).replace(f"{first},{second}", gone))
        assert "no connection" in lost


async def test_no_member_pauses_while_the_quorum_needs_it(tmp_path, caplog):
    async with own_etcd(tmp_path, 3, SMALL) as own, writer(own.url()) as store, AsyncExitStack() as stack:
        dead = next(int(name[1]) for name, each in (await own.state()).items() if not each.leads)
        own.servers.kill(dead)
        await takes_writes(store)
        await fill(store)  # files differ in size, and the full one must be that of a running member
        for member in own.servers.running:
            upkeep = await stack.enter_async_context(keeping(own.url(member), f"m{member}", tmp_path))
        await upkeep.goes_on()
        assert not done(caplog, "defragments")
        steps = await check.check(EtcdStore.from_url(own.url()), ETCD_CHECKS)
        assert [each.says.partition(";")[0] for each in steps if each.step == "etcd"] == [
            f"member m{dead} does not run, or has no connection to the other members",
            "alarm NOSPACE: the database is full",
        ]
        assert "2 of 3 members work; the loss of one more stops the cluster store; check `journalctl" in steps[-2].says
        own.servers.start(dead)
        await stack.enter_async_context(keeping(own.url(dead), f"m{dead}", tmp_path))
        await takes_writes(store)


async def test_the_only_member_ends_its_alarm(tmp_path):
    async with own_etcd(tmp_path, 1, SMALL) as own, writer(own.url()) as store:
        await fill(store)
        async with keeping(own.url(0), "m0", tmp_path):
            await takes_writes(store)


async def test_the_quota_is_read_again_when_the_alarm_begins(tmp_path):
    async with own_etcd(tmp_path, 1, SMALL) as own, writer(own.url()) as store, Admin(store.address) as admin:
        await admin.servers()
        admin.quota = 2 << 30  # as before a restart of etcd
        await fill(store)
        await admin.servers()
        assert admin.quota == QUOTA


async def test_two_voters_among_more_nodes_are_advice(tmp_path):
    async with own_etcd(tmp_path, 2) as own, writer(own.url(), "a") as store, writer(own.url(), "b"):

        async def has_advice():
            found = await diagnosis.of_cluster(store, _no_facts, time.time, await look(store))
            return "two-voters" in [each.code for each in found.findings]

        assert not await has_advice()
        async with writer(own.url(), "c"):
            assert await has_advice()


async def _no_facts(node):
    raise Unreachable(node)


async def test_nothing_is_done_beside_the_alarm_for_damaged_data(tmp_path):
    async with own_etcd(tmp_path, 1, SMALL) as own, writer(own.url()) as store:
        await fill(store)
        async with keeping(own.url(0), "m0", tmp_path) as upkeep, Admin(store.address) as admin:
            upkeep._failed_at = time.monotonic()  # until the alarm is raised
            await upkeep.goes_on(1)
            alarm = {"action": "ACTIVATE", "memberID": own.idents[0], "alarm": "CORRUPT"}
            await store._gateway.ask("maintenance/alarm", alarm, Nothing)
            upkeep._failed_at = float("-inf")
            await upkeep.goes_on()
            await admin.disarm()
        assert (await own.state())["m0"].alarms == {"NOSPACE", "CORRUPT"}
        assert (await check.check(EtcdStore.from_url(own.url()), ETCD_CHECKS))[-1].says.startswith("alarm CORRUPT: ")


async def test_damaged_data_has_a_remedy_of_its_own(tmp_path):
    async with own_etcd(tmp_path, 1) as own, writer(own.url()) as store:
        alarm = {"action": "ACTIVATE", "memberID": own.idents[0], "alarm": "CORRUPT"}
        await store._gateway.ask("maintenance/alarm", alarm, Nothing)
        with pytest.raises(StoreUnavailable, match=r"the database is damaged.*etcdctl alarm list"):
            await store.put("other", b"x")


@pytest.mark.parametrize("member", [0, None], ids=["member", "client"])
async def test_compaction_by_size_prevents_the_alarm_and_a_watch_goes_on(tmp_path, member):
    async with (
        own_etcd(tmp_path, 1, SMALL) as own,
        writer(own.url()) as store,
        keeping(own.url(member), "m0", tmp_path, is_on_duty=member is None) as upkeep,
    ):
        changes = store.changed_values()
        await anext(changes)
        for _ in range(10):  # 6 MB
            for _ in range(20):
                await store.put("other", last := os.urandom(15_000).hex().encode())
            await upkeep.goes_on(2)
        await until(lambda: anext(changes), lambda told: told[1].get("writer", {}).get("other") == last)
        assert (await own.state())["m0"].size < QUOTA * 0.75


async def test_the_etcd_of_a_site_is_not_changed_and_the_problem_has_the_commands(tmp_path):
    async with own_etcd(tmp_path, 1, SMALL) as own, writer(url := own.url(is_own=False)) as store:
        first = await store.swap("file", b"", None)
        while (await own.state())["m0"].size < QUOTA * 0.8:
            for _ in range(4):
                await store.put("other", os.urandom(15_000).hex().encode())
        async with keeping(url, "writer", tmp_path, is_on_duty=True) as upkeep:
            found = await until(lambda: problems(store))
            assert "`etcdctl defrag` on one member at a time" in found["etcd-nearly-full"].remedy
            step = (await check.check(EtcdStore.from_url(url), ETCD_CHECKS))[-1]
            assert (step.outcome, "% of the quota; run `etcdctl compact" in step.says) == ("warning", True)
            await fill(store)
            await upkeep.goes_on()
        codes = [each.code for each in (await look(store)).document().problems]
        assert codes == ["store-unavailable", "no-notification-target"]
        assert (await own.state())["m0"].alarms == {"NOSPACE"}
        assert await store._range({"key": b"x", "revision": first})


async def test_a_read_in_pages_starts_again_after_a_compaction(tmp_path, monkeypatch):
    monkeypatch.setattr(engine, "_PAGE", 1)
    async with own_etcd(tmp_path, 1) as own, writer(own.url()) as store, Admin(store.address) as admin:
        await store.put("other", b"old")
        read = store._range

        async def compacting(*arguments):
            found, store._range = await read(*arguments), read
            await store.put("other", b"new")
            await admin.compact(store._revision)
            return found

        store._range = compacting
        assert (await store.all_values())["writer"]["other"] == b"new"


@pytest.mark.parametrize("is_own", [True, False])
async def test_a_dead_member_is_a_problem_until_it_is_back_or_removed(tmp_path, monkeypatch, is_own):
    async with own_etcd(tmp_path, 3) as own, writer(url := own.url(is_own=is_own)) as store:
        monkeypatch.setattr(etcd_upkeep, "_RESTART_SECONDS", 3600)
        async with keeping(url, "writer", tmp_path, is_on_duty=True) as upkeep:
            own.servers.kill(2)
            await until(lambda: upkeep._since)
            await upkeep.goes_on(2)
            assert not await problems(store), "it may be a restart"
            monkeypatch.setattr(etcd_upkeep, "_RESTART_SECONDS", 0)
            found = (await until(lambda: problems(store)))["etcd-member-down"]
        assert found.title == "The etcd member m2 is down"
        assert found.seen.endswith("2 of 3 members work; the loss of one more stops the cluster store")
        assert ("`pathfleet cluster leave m2`" if is_own else "`etcdctl member remove ID`") in found.remedy
        monkeypatch.setattr(etcd_upkeep, "_RESTART_SECONDS", 3600)
        async with keeping(url, "writer", tmp_path, is_on_duty=True) as upkeep:
            await upkeep.goes_on(2)
            assert await problems(store), "the agent was restarted"
            if is_own:
                own.servers.start(2)
            else:
                remove = {"ID": own.idents[2]}
                await until(lambda: store._gateway.ask("cluster/member/remove", remove, Nothing), ignoring=StoreError)
            await until(lambda: store.values("writer"), lambda values: etcd.KEY not in values)
            assert not await problems(store)


async def test_a_member_that_hangs_is_down_and_one_that_joins_is_not(tmp_path, monkeypatch):
    monkeypatch.setattr(etcd_admin, "_DEADLINE_SECONDS", 1.5)
    async with own_etcd(tmp_path, 3) as own, writer(own.url()) as store:
        add = {"peerURLs": [f"http://127.0.0.1:{free_ports(1)[0]}"], "isLearner": True}
        await until(lambda: store._gateway.ask("cluster/member/add", add, Nothing), ignoring=StoreError)
        async with keeping(own.url(), "writer", tmp_path, is_on_duty=True) as upkeep:
            await upkeep.goes_on()
            assert not await problems(store)
            own.servers.freeze(2)
            found = await until(
                lambda: problems(store), lambda found: "etcd-member-down" in found, seconds=60, ignoring=StoreError
            )
            assert found["etcd-member-down"].subject == "m2"


async def test_members_that_waited_for_a_quorum_are_not_down(tmp_path):
    async with own_etcd(tmp_path, 2) as own, writer(own.url()) as store:
        own.servers.kill(1)
        await until(own.state, lambda found: found["m0"].state == "cut-off")
        upkeep = Upkeep(store, lambda: True, EtcdService(tmp_path / "environment"))
        async with Admin(store.address) as admin:
            await upkeep._round(admin)
        assert not upkeep._since


async def test_members_that_this_node_cannot_reach_are_judged_by_the_others(etcd_3_without_tls, tmp_path):
    servers = etcd_3_without_tls
    leader = servers.leader()
    url = f"etcd://{servers.endpoints[leader]}/site"
    async with writer(url) as store, keeping(url, "writer", tmp_path, is_on_duty=True) as upkeep:
        await upkeep.goes_on()
        assert not await problems(store)
        steps = [each for each in await check.check(EtcdStore.from_url(url), ETCD_CHECKS) if each.step == "etcd"]
        assert {(each.outcome, each.says[10:]) for each in steps} == {
            ("ok", "does not answer this node, but is connected to the other members")
        }
        servers.kill(dead := (leader + 1) % 3)
        assert (await until(lambda: problems(store), ignoring=StoreError))["etcd-member-down"].subject == f"m{dead}"


async def test_without_metrics_such_members_are_unknown(etcd_3_without_tls, tmp_path):
    async def forward(reader, out):
        """A proxy that passes only the gateway."""
        forwards.append(asyncio.current_task())
        behind, ahead = await asyncio.open_connection(*etcd_3_without_tls.endpoints[0].split(":"))
        await asyncio.gather(copy(reader, ahead, b"GET "), copy(behind, out))

    async def copy(source, target, refused=None):
        with closing(target), suppress(ConnectionError):
            while (piece := await source.read(1 << 16)) and piece[:4] != refused:
                target.write(piece)

    forwards = []
    async with await asyncio.start_server(forward, "127.0.0.1", 0) as proxy:
        url = f"etcd://127.0.0.1:{proxy.sockets[0].getsockname()[1]}/site"
        async with writer(url) as store, keeping(url, "writer", tmp_path, is_on_duty=True):
            found = await until(lambda: problems(store))
    await asyncio.wait(forwards)
    assert {code: (each.advice, each.seen) for code, each in found.items()} == {
        "etcd-member-unknown": (True, "writer cannot tell the state of m1, m2")
    }


@pytest.fixture
def etcd_3_without_tls(tmp_path):
    servers = etcd_servers.EtcdServers(tmp_path / "etcd", 3)
    yield servers
    servers.close()


async def test_a_member_of_an_earlier_release_has_advice_until_it_has_the_drop_in(tmp_path):
    (tmp_path / "environment").write_text("# Written by `pathfleet cluster`; …\n")
    async with (
        own_etcd(tmp_path, 1) as own,
        writer(own.url(), "m0") as store,
        keeping(own.url(0), "m0", tmp_path) as m0,
    ):
        assert (await until(lambda: problems(store)))["etcd-not-restarted"].nodes == ("m0",)
        assert m0._service.keep_up()
        await until(lambda: problems(store), lambda found: not found)


async def test_what_a_node_told_long_ago_is_no_problem(tmp_path):
    async with own_etcd(tmp_path, 1) as own, writer(own.url()) as store:
        told, now = etcd.Troubles({"gone": "down"}, 3), int(time.time())
        for value, is_problem in (
            (wire.stamp(etcd.content(told), now), True),
            (wire.stamp(etcd.content(told), now - 2 * wire.STALE), False),
            (wire.stamp(etcd.content(replace(told, members={"gone": "a later word"})), now), False),
            (b"[", False),
        ):
            await store.put(etcd.KEY, value)
            assert bool(await problems(store)) == is_problem
