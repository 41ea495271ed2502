"""A cluster of more than 32 nodes: real agents with TLS among generated peers, on a real etcd."""

import asyncio
import base64
import json
import time
from functools import partial
from unittest.mock import AsyncMock

import httpx2
import pytest

from pathfleet import member
from pathfleet.agent.report import loop
from pathfleet.api.client import relay
from pathfleet.api.metrics import metrics
from pathfleet.api.use import unused
from pathfleet.cluster.alerts import node_sender, node_view, sender, store_failure
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config import rollout_state
from pathfleet.cluster.store.tokens import Access, Role
from pathfleet.cluster.view import holders, live
from pathfleet.cluster.view.scaled_live import Pace
from pathfleet.core.alerts import ends, permits, record
from pathfleet.core.config.rollout import applied
from pathfleet.core.doctor import nodes_to_ask
from pathfleet.core.report import node
from pathfleet.features.load.api import ports as current
from pathfleet.lab.fabric.faults import inflict
from pathfleet.store import open_store
from tests.cli.commands import run_beside
from tests.cluster.holders import MULTIPATH, large_cluster
from tests.core.fabric.san import Fault
from tests.patience import until
from tests.upgrade import previous

pytestmark = pytest.mark.system


@pytest.fixture
async def cluster(tmp_path, monkeypatch):
    async with large_cluster(tmp_path, monkeypatch) as started:
        yield started


async def test_a_node_without_the_view_answers_every_route(cluster, monkeypatch):
    holder, plain = await cluster.pair()
    for operation in member.OPERATIONS:
        for path in {operation.path.replace("{node}", name) for name in ("real1", "real2")}:
            if operation.method == "GET" and "{" not in path and not path.endswith("/events"):
                here, there = await plain.api.get(path), await holder.api.get(path)
                expected = (404,) if path.endswith("/progress") else (200, 400)  # no window is open
                assert here.status_code == there.status_code in expected, (path, here.text, there.text)
    assert [each["node"] for each in await plain.data("/nodes") if each["local"]] == ["real2"]

    async def scrapes():
        texts = [(await each.api.get("/metrics")).text for each in (plain, holder)]
        starts = "#", "pathfleet_lun", "pathfleet_store"
        return [[line for line in text.splitlines() if line.startswith(starts)] for text in texts]

    await until(scrapes, lambda both: both[0] == both[1])  # the holder keeps a copy for some seconds
    monkeypatch.setattr(current, "_CELLS_LIMIT", 10)
    assert "name some nodes" in (await plain.api.get(f"{MULTIPATH}/io?luns=1")).text
    assert await plain.data(f"{MULTIPATH}/io?luns=1&component=real1")

    status = await plain.data(f"{MULTIPATH}/status")
    assert len(status["luns"][0]["nodes"]) == 33
    async with plain.api.stream("GET", f"{MULTIPATH}/events", params={"after": status["event"]}) as events:
        await cluster.peers.report(Fault("break", "switch-a"))
        assert await anext(line async for line in events.aiter_lines() if '"degraded"' in line)

    assert plain.role.live.pace is Pace.NEVER
    assert [*node.decode((await cluster.store.values("real2"))[node.KEY]).api_token_hashes] == ["real1"]


async def test_commands_on_a_node_without_the_view_get_the_answers_of_the_holder(cluster, monkeypatch):
    holder, _ = await cluster.pair()
    await until(lambda: not holder.role.live.fabric.unknown)
    settings = {"node": "real2", "store": cluster.url, "api_socket": f"{cluster.directory}/real2.api"}
    monkeypatch.setattr(live, "look", None)  # no command reads the store
    assert " online=33;" in (await run_beside("status", "--one-line", **settings)).out
    assert (await run_beside("impact", "fabric:B", **settings)).code == 1
    await cluster.peers.report(Fault("break", "switch-a"))
    assert (await run_beside("impact", "fabric:B", **settings)).code == 2


async def test_a_node_without_the_view_asks_a_holder_for_its_unused_luns(cluster, monkeypatch):
    holder, plain = await cluster.pair()

    async def in_view(view, name):
        return [f"lun of {name}"] if view is holder.role.live else []

    monkeypatch.setattr(unused, "_in_view", in_view)
    assert await unused.ask_unused(plain.role.live, plain.relay, "real2") == ["lun of real2"]


async def test_the_doctor_asks_few_nodes_through_a_holder(cluster):
    holder, plain = await cluster.pair()
    await until(lambda: all(holder.role.live.columns[name].published.info.examined for name in ("real1", "real2")))

    def asked(found):  # the generated nodes have no API
        return {each["node"] for each in found["unexamined"] if "API" in each["why"]}

    found = await plain.data(f"{MULTIPATH}/doctor")
    assert found["examined"] == ["real1", "real2"]
    assert 0 < len(asked(found)) < nodes_to_ask.MOST_ASKED
    assert {each["node"] for each in found["unexamined"] if each["counts"]} >= {*cluster.peers.names}
    assert asked(await plain.data(f"{MULTIPATH}/doctor?fresh=1")) == {*cluster.peers.names}

    # an agent with other settings does not answer for the command
    few, alias = range(1, nodes_to_ask.MOST_ASKED), cluster.url.replace("127.0.0.1", "localhost")
    for option, url, counts in (((), cluster.url, few), (("--fresh",), cluster.url, [31]), ((), alias, [31])):
        settings = {"node": "real2", "store": url, "api_socket": f"{cluster.directory}/real2.api"}
        ran = await run_beside("doctor", *option, "-o", "json", sysfs=f"{cluster.directory}/real2/sys", **settings)
        assert len(asked(json.loads(ran.out))) in counts


async def test_a_relayed_request_keeps_its_client_and_role(cluster):
    tokens = {role: await Access(cluster.store).add(f"the-{role}", role) for role in Role}
    holder, plain = await cluster.pair()
    mute = {"code": "too-many-voters", "until": 2**32, "reason": "planned"}
    async with httpx2.AsyncClient(verify=False, trust_env=False, timeout=60) as client:

        async def post(to, authorization, path=f"{MULTIPATH}/doctor/mutes", body=mute):
            headers = {"authorization": authorization, "x-pathfleet-role": "admin", "x-pathfleet-client": "uid-0"}
            return (await client.post(to.url + path, json=body, headers=headers)).status_code

        for each in (holder, plain):
            assert await post(each, f"Bearer {tokens[Role.AUDITOR]}") == 403
            assert await post(each, f"Bearer {tokens[Role.ADMIN]}", "/nodes/real1/work", {"document": "{}"}) == 403
            for name in ("real1", "real2", "peer0001", "nobody"):
                assert await post(each, f"PathfleetNode {name}:wrong") == 401
        assert await post(plain, f"PathfleetNode real1:{await holder.data('/access/hash/real2')}") == 401
        assert await post(plain, f"Bearer {tokens[Role.ADMIN]}") == 200
    assert [each["author"] for each in await plain.data(f"{MULTIPATH}/doctor/mutes")] == ["the-admin"]

    lun = {"wwid": "36" + "1" * 31, "force": True, "digest": (await plain.data(MULTIPATH))["digest"]}
    added = await plain.api.post(f"{MULTIPATH}/wwid", json=lun)
    assert added.is_success, added.text
    assert [each.node for each in (await config_record.read(cluster.store)).changes][-1:] == ["real2"]

    storage = {"storage": "vms", "type": "lvm", "base": "36" + "0" * 31, "vgname": "vms"}
    assert "node real2 has no multipath storage" in (await plain.api.post("/storage", json=storage)).text


async def test_the_next_holder_continues_history_and_alerts(cluster, monkeypatch):
    ahead = 0
    monkeypatch.setattr(member, "ClusterSender", partial(sender.ClusterSender, wall_clock=lambda: time.time() + ahead))
    holder, plain = await cluster.pair()
    await plain.api.post(f"{MULTIPATH}/alerts/routes", json={"name": "ops", "url": "json://127.0.0.1/"})

    async def recorded():
        entries = (await plain.data(f"{MULTIPATH}/history?node=peer0003"))["entries"]
        return [each["after"] for each in entries if each["kind"] == "lun"]

    async def has(states, messages):
        nonlocal ahead
        found = await recorded()
        ahead += 2 * (found == states)
        return found == states and len(cluster.sent) >= messages

    await until(lambda: _recording(holder))
    await cluster.peers.report(Fault("break", "array"))
    await until(partial(has, ["failed"], 1), seconds=90)
    sit = AsyncMock(return_value=False)
    monkeypatch.setattr(holder.role._store, "sit", sit)
    await until(lambda: sit.called)  # a renewal under way would take the seat again
    key = base64.b64encode(b"test/seat/0/lock").decode()
    assert cluster.etcd.ask(0, "kv/deleterange", {"key": key}, seconds=30)
    await until(lambda: plain.role.answers and holder.role.live.pace is Pace.NEVER)
    await until(lambda: _recording(plain))
    assert await recorded() == ["failed"]
    await cluster.peers.report()
    await until(partial(has, ["optimal", "failed"], 2), seconds=90)
    begin, end = cluster.sent
    assert (begin.event, end.event) == ("begin", "end")


async def _three_holders(cluster, monkeypatch):
    """Return three holders, the first to be asked and to send at the front, and a node without the view."""
    monkeypatch.setattr(holders, "HOLDERS", 3)
    async with open_store(cluster.url, node="real4") as store:
        await store.alive()
    nodes = []
    for name in ("real1", "real2", "real3", "real4"):
        nodes.append(await cluster.start(name))
        await until(lambda: len(nodes[-1].role.names) == min(len(nodes), 3))
    for each in nodes[:3]:
        await until(partial(_recording, each))
    route = {"name": "ops", "url": "json://127.0.0.1/"}
    await until(lambda: nodes[3].api.post(f"{MULTIPATH}/alerts/routes", json=route), lambda found: found.is_success)
    return nodes


def _fast_alerts(monkeypatch, times):
    began = time.time()

    def clock():
        return began + (time.time() - began) * times

    monkeypatch.setattr(member, "ClusterSender", partial(sender.ClusterSender, clock=clock, wall_clock=clock))


async def test_holders_fail_one_after_the_other(cluster, monkeypatch):
    _fast_alerts(monkeypatch, 30)
    monkeypatch.setattr(holders, "SEAT_SECONDS", 600)
    first, second, third, plain = await _three_holders(cluster, monkeypatch)

    async def recorded():
        entries = (await plain.data(f"{MULTIPATH}/history?node=peer0003"))["entries"]
        return [each["after"] for each in entries if each["kind"] == "lun"]

    async def told():
        is_written = not record.decode((await cluster.store.read(record.FILE)).content).messages
        return is_written and [each.event for each in cluster.sent if any("peer0003" in e.nodes for e in each.alerts)]

    await cluster.peers.report(Fault("break", "array"))
    for stopped, next_ in ((first, second), (second, third)):
        await stopped.stop()
        event = (await plain.data(f"{MULTIPATH}/status"))["event"]
        assert next_.role.live.journal.since(event) is not None
        assert await until(recorded) == ["failed"]
        assert await until(told, ignoring=AttributeError, seconds=90) == ["begin"]
    assert plain.role.live.pace is Pace.NEVER

    async with open_store(cluster.url, node="real1") as last_renewal:
        assert await last_renewal.sit(0, 1)
    await until(partial(_recording, plain))
    await third.stop()
    await cluster.peers.report()
    assert await until(recorded, lambda found: found != ["failed"]) == ["optimal", "failed"]
    assert await until(told, lambda found: found and "end" in found, seconds=90) == ["begin", "end"]


async def test_three_holders_report_a_failed_store_once(cluster, monkeypatch):
    monkeypatch.setattr(store_failure, "OUTAGE_SECONDS", 1)
    monkeypatch.setattr(store_failure, "TURN_SECONDS", 5)
    monkeypatch.setattr(ends, "OVER_SECONDS", 1)
    monkeypatch.setattr(loop, "ALIVE_SECONDS", 0.5)
    *three, plain = await _three_holders(cluster, monkeypatch)
    await until(lambda: all(each.routes for each in cluster.alerts[:3]))
    async with cluster.alerts[0]._store.lock(record.FILE):  # as while it sends
        cluster.etcd.kill()
    await until(lambda: all(each.store_failure.accepted for each in cluster.alerts[:3]), seconds=60)
    assert "store-unavailable" in [each["code"] for each in (await plain.data(f"{MULTIPATH}/status"))["problems"]]
    cluster.etcd.start()
    await until(lambda: cluster.sent[1:], seconds=120)
    assert [(each.event, each.alerts[0].id) for each in cluster.sent] == [("begin", "store"), ("end", "store")]
    assert all(each.role.on_duty.value for each in three)


async def test_without_the_store_a_holder_limits_the_nodes_that_send_their_outage(cluster, monkeypatch):
    monkeypatch.setattr(permits, "BURST", 1)
    monkeypatch.setattr(permits, "_APART_SECONDS", 3600)
    monkeypatch.setattr(node_sender, "_STEP_SECONDS", 0.2)
    monkeypatch.setattr(node_sender, "_LARGE_SECONDS", 0.5)
    monkeypatch.setattr(node_view, "_BRIEF_SECONDS", 0)
    monkeypatch.setattr(node_view, "_HEAD_START_SECONDS", 0)
    holder, plain = await cluster.pair()
    await holder.api.post(f"{MULTIPATH}/alerts/routes", json={"name": "pager", "url": "json://127.0.0.1:1"})
    await until(lambda: all((cluster.directory / name / "own-alerts.json").exists() for name in ("real1", "real2")))
    cluster.etcd.kill()

    def cut_off(name):
        for port in ("hba0", "hba1"):
            inflict(cluster.san, "break", f"{name}-{port}")

    cut_off("real2")
    await until(lambda: cluster.sent, seconds=60)
    assert "Many nodes are affected" in cluster.sent[0].text  # the holder gave its last permit
    assert "real2 has no path" in (await plain.data(f"{MULTIPATH}/status"))["harm"][0]["text"]
    with monkeypatch.context() as patch:  # as if the holders were cut off too
        patch.setattr(relay.Relay, "get", lambda *_: asyncio.Event().wait())
        patch.setattr(metrics, "_URGENT_RELAY_SECONDS", 0.1)
        assert "own-paths:real2" in (await plain.api.get("/metrics")).text
    cut_off("real1")
    await until(partial(holder.api.get, "/metrics"), lambda reply: "own-paths:real1" in reply.text, seconds=60)
    await until(partial(holder.data, f"{MULTIPATH}/status"), lambda status: "real1 has no path" in str(status["harm"]))
    assert [message.alerts[0].id for message in cluster.sent] == ["own-paths:real2"]
    cluster.etcd.start()


async def _recording(one):
    return (await one.data(f"{MULTIPATH}/history/after/0"))["is-current"]


async def test_without_a_holder_a_node_reads_the_store_or_says_unknown(cluster, monkeypatch):
    _, plain = await cluster.pair(is_reachable=False)
    assert len(await plain.data("/nodes/real2/disks/multipath")) == 2
    assert (await plain.api.get("/nodes/real2/disks/multipath/unknown")).status_code == 404
    assert "pathfleet_luns" not in (await plain.api.get("/metrics")).text
    assert plain.role.live.pace is Pace.NEVER
    assert len((await plain.data(f"{MULTIPATH}/status"))["nodes"]) == 33
    monkeypatch.setattr(holders, "BORROW_SECONDS", 0)
    assert "record the history (real1)" in (await plain.api.get(f"{MULTIPATH}/history")).json()["message"]
    await until(lambda: plain.role.live.pace is Pace.NEVER)
    cluster.etcd.kill()
    assert (await plain.api.get(f"{MULTIPATH}/status")).status_code == 503


async def test_no_node_reads_the_store_while_the_holders_start(cluster):
    holder, plain = await cluster.pair()
    async with holder.role.live._updating:
        holder.role.live.ready = False
        response = await plain.api.get(f"{MULTIPATH}/status")
    assert (response.status_code, plain.role.live.pace) == (503, Pace.NEVER)


async def test_a_cluster_becomes_small_again(cluster):
    both = await cluster.pair()
    await cluster.peers.stop()
    await cluster.store.forget("peer0000")
    await until(lambda: all(each.role.live.ready and each.role.live.pace is Pace.EACH_CHANGE for each in both))
    assert await cluster.store.seats() == ()
    assert [len(await each.data("/nodes")) for each in both] == [32, 32]


async def test_an_executor_reads_only_itself_and_the_canary(cluster):
    await cluster.store.sit(0, 60)
    await rollout_state.note_first(cluster.store, None, "peer0007")
    few = await rollout_state.look(cluster.store, all_nodes=False)
    assert {name: [*values] for name, values in few.values.items()} == {"operator": [], "peer0007": [applied.KEY]}
    assert [*few.applied(time.time())] == ["peer0007"]
    assert len((await rollout_state.look(cluster.store)).applied(time.time())) == 31


async def test_a_node_of_the_last_release_works_beside_them(cluster):
    _, plain = await cluster.pair()
    package = previous.source()
    old = previous.Member(cluster.san.nodes["real3"], cluster.directory, package)
    old.environment["PATHFLEET_STORE"] = cluster.url

    async def both_ways():
        await asyncio.sleep(0.5)
        answers = (await plain.api.get("/nodes/real3/disks/multipath")).is_success
        return answers and (await old.json("node", "real2"))["source"] == "agent"

    async with old.running():
        await until(both_ways, seconds=90)
        assert {cell["state"] for lun in (await old.json("status"))["luns"] for cell in lun["nodes"].values()} == {
            "optimal"
        }
    assert plain.role.live.pace is Pace.NEVER
