from __future__ import annotations

import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.cluster.config import drift, record, rollout_state
from pathfleet.cluster.config.drift import ClusterDrift, NodeDrift, Standing
from pathfleet.core.config import configuration
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.config.record import Files
from pathfleet.core.config.reservations import HIDDEN
from pathfleet.core.config.rollout import applied
from pathfleet.core.wire import wire
from pathfleet.errors import Unreachable
from pathfleet.store import File, Member, Members
from pathfleet.system.maps.multipathd import Multipathd
from tests import proxmox
from tests.fakes import FakeDaemon, Memory, MemoryStore

CFG = b"defaults: defaults\n\tno-path-retry 12\n\tpath-selector round-robin 0\n\n"
DIGEST = configuration.digest(CFG)
IN_FORCE = """defaults {
	path_selector "round-robin 0"
	no_path_retry 12
	user_friendly_names "no"
	find_multipaths "strict"
}
"""


@pytest.fixture
def memory() -> Memory:
    return Memory(files={configuration.FILE: File(CFG, "c1")})


@pytest.fixture
async def store(memory: Memory) -> AsyncIterator[MemoryStore]:
    async with MemoryStore("a", memory) as opened:
        yield opened


async def say(
    memory: Memory, name: str, digest: str | None, error: str | None = None, *, age: int = 0, alive: bool = True
) -> None:
    async with MemoryStore(name, memory) as speaker:
        await speaker.put(applied.KEY, wire.stamp(applied.content(digest, error), int(time.time()) - age))
        if alive:
            await speaker.alive()


async def only(store: MemoryStore) -> NodeDrift:
    (row,) = (await drift.look(store)).nodes
    return row


async def test_node_with_the_digest_is_applied(store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", DIGEST)
    found = await drift.look(store)
    assert found.digest == DIGEST
    assert [(row.node, row.state, row.digest) for row in found.nodes] == [("a", Standing.APPLIED, DIGEST)]


async def test_node_with_another_digest_is_pending(store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", "another")
    assert (await only(store)).state is Standing.PENDING


async def test_on_proxmox_ve_its_reports_decide_unless_files_of_pathfleet_are_left(
    store: MemoryStore, memory: Memory
) -> None:
    now = time.time()
    await say(memory, "old", DIGEST)
    for node in "abcd":
        await say(memory, node, DIGEST if node == "b" else None)
        memory.values[node]["multipath"] = proxmox.value(now - 500 if node == "d" else now)
    memory.values["c"]["multipath"] = proxmox.value(now, apply_error="multipathd reconfigure failed\n")
    found = await drift.look(store)
    assert found.by_proxmox
    assert {row.node: row.state for row in found.nodes} == {
        "a": Standing.APPLIED,
        "b": Standing.PENDING,
        "c": Standing.FAILED,
        "d": Standing.UNKNOWN,
        "old": Standing.PENDING,
    }
    assert "outrank those of Proxmox VE" in (found.nodes[1].reason or "")
    assert found.nodes[2].error == "multipathd reconfigure failed"
    assert "needs Proxmox VE 9.3" in (found.nodes[4].reason or "")


async def test_on_proxmox_ve_a_report_from_before_the_change_proves_nothing(
    store: MemoryStore, memory: Memory
) -> None:
    await say(memory, "a", None)
    memory.values["a"]["multipath"] = proxmox.value(time.time() - 30)
    async with record.recorded(store, Files(), Files(b"wwid: 3600a")):
        await store.swap("multipath.cfg", b"wwid: 3600a", (await store.read("multipath.cfg")).revision)
    assert (await only(store)).state is Standing.PENDING
    memory.values["a"]["multipath"] = proxmox.value(time.time())
    assert (await only(store)).state is Standing.APPLIED


@pytest.mark.parametrize(
    ("first", "remark"),
    [
        ("another", "waits for the canary node a"),
        (None, "waits for the canary node a, which does not report; `pathfleet config apply --retry` lets"),
        (DIGEST, None),
    ],
    ids=["busy", "silent", "done"],
)
async def test_pending_node_names_the_canary_node(
    store: MemoryStore, memory: Memory, first: str | None, remark: str | None
) -> None:
    await rollout_state.note_first(store, DIGEST, "a")
    await say(memory, "a", first, alive=first is not None)
    await say(memory, "b", "another")
    a, b = (await drift.look(store)).nodes
    assert b.state is Standing.PENDING
    assert b.reason == remark or (remark and (b.reason or "").startswith(remark))
    assert "waits" not in (a.reason or "")


async def test_no_node_waits_after_a_failure(store: MemoryStore, memory: Memory) -> None:
    await say(memory, "b", "another")
    await rollout_state.note_first(store, "older", "a")
    assert (await only(store)).reason is None
    await rollout_state.note_first(store, DIGEST, "a")
    await rollout_state.note_failure(store, DIGEST, "a", "it died")
    assert (await only(store)).reason is None


async def test_failed_node_has_its_error(store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", "another", "multipathd died")
    row = await only(store)
    assert (row.state, row.error) == (Standing.FAILED, "multipathd died")


@pytest.mark.parametrize(
    ("speech", "reason"),
    [({"age": 1000}, "its report is stale"), ({"alive": False}, "the node is offline, or its agent does not run")],
)
async def test_node_without_a_current_report_is_unknown(
    store: MemoryStore, memory: Memory, speech: dict[str, int], reason: str
) -> None:
    await say(memory, "a", DIGEST, age=speech.get("age", 0), alive="alive" not in speech)
    row = await only(store)
    assert row.state is Standing.UNKNOWN
    assert row.reason is not None
    assert row.reason.startswith(reason)


async def test_nodes_are_unknown_without_quorum(
    store: MemoryStore, memory: Memory, monkeypatch: pytest.MonkeyPatch
) -> None:
    await say(memory, "a", DIGEST)

    async def members() -> Members:
        return Members({"a": Member(online=None)}, quorate=False)

    monkeypatch.setattr(store, "members", members)
    row = await only(store)
    assert (row.state, row.reason) == (
        Standing.UNKNOWN,
        "it is unknown whether the node is online: the cluster store has no quorum, or does not respond",
    )


@pytest.mark.parametrize("value", [b"garbage", b'{"digest":7}'])
async def test_missing_and_invalid_reports_are_unknown(store: MemoryStore, memory: Memory, value: bytes) -> None:
    await store.alive()
    assert "it has not reported" in ((await only(store)).reason or "")
    memory.values["a"] = {applied.KEY: value}
    row = await only(store)
    assert row.state is Standing.UNKNOWN
    assert "`multipath-apply` is invalid" in (row.reason or "")


async def test_node_without_files_has_applied_an_empty_configuration(memory: Memory) -> None:
    memory.files.clear()
    await say(memory, "a", None)
    async with MemoryStore("b", memory) as store:
        found = await drift.look(store)
    assert found == ClusterDrift(None, [NodeDrift("a", Standing.APPLIED, None, None, found.nodes[0].age)])


async def look(tmp_path: Path, store: MemoryStore, effective: str) -> NodeDrift:
    async with FakeDaemon(str(tmp_path / "socket")) as daemon:
        daemon.replies["show config local"] = effective.encode()
        (row,) = (await drift.look(store, lambda _: drift.effective(Multipathd(daemon.address)))).nodes
    return row


async def test_effective_values_come_from_multipathd(tmp_path: Path, store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", DIGEST)
    row = await look(tmp_path, store, IN_FORCE)
    assert (row.state, row.differences) == (Standing.APPLIED, [])


async def test_different_effective_value_is_drift(tmp_path: Path, store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", DIGEST)
    row = await look(tmp_path, store, IN_FORCE.replace("retry 12", 'retry "queue"'))
    assert row.state is Standing.DRIFTED
    assert row.differences == [Difference("defaults", "no_path_retry", "12", "queue")]


async def test_local_overrides_that_outrank_defaults_are_drift(
    tmp_path: Path, store: MemoryStore, memory: Memory
) -> None:
    await say(memory, "a", DIGEST)
    row = await look(tmp_path, store, IN_FORCE + "overrides {\n\tno_path_retry queue\n}\n")
    assert row.state is Standing.DRIFTED
    assert row.differences == [Difference("overrides", "no_path_retry", "12", "queue")]


async def test_missing_effective_value_is_no_drift(tmp_path: Path, store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", DIGEST)
    row = await look(tmp_path, store, IN_FORCE.replace("\tno_path_retry 12\n", ""))
    assert row.state is Standing.APPLIED
    assert row.differences == [Difference("defaults", "no_path_retry", "12", None)]


async def test_node_without_a_reply_has_unknown_differences(
    tmp_path: Path, store: MemoryStore, memory: Memory
) -> None:
    await say(memory, "a", DIGEST)
    (row,) = (await drift.look(store, lambda _: drift.effective(Multipathd(str(tmp_path / "nobody"))))).nodes
    assert row.differences is None
    assert "no process listens" in (row.reason or "")


async def test_invalid_reply_has_unknown_differences(tmp_path: Path, store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", DIGEST)
    row = await look(tmp_path, store, "timeout\n")
    assert row.differences is None
    assert "'timeout\\n'" in (row.reason or "")


async def test_unreachable_node_affects_only_its_row(store: MemoryStore, memory: Memory) -> None:
    for name in ("a", "b"):
        await say(memory, name, DIGEST)

    async def ask(node: str) -> Effective:
        if node == "a":
            raise Unreachable("node a is away")
        return Effective(IN_FORCE.replace("retry 12", "retry 3"))

    a, b = (await drift.look(store, ask)).nodes
    assert (a.state, a.differences, a.reason) == (Standing.APPLIED, None, "node a is away")
    assert (b.state, b.differences) == (Standing.DRIFTED, [Difference("defaults", "no_path_retry", "12", "3")])


async def test_hidden_reservation_key_is_not_compared(store: MemoryStore, memory: Memory) -> None:
    content = CFG.replace(b"\tno-path", b"\treservation-key 0x1\n\tno-path")
    memory.files[configuration.FILE] = File(content, "c2")
    await say(memory, "a", configuration.digest(content))

    async def ask(_: str) -> Effective:
        return Effective(IN_FORCE.replace("\tno_path", f"\treservation_key {HIDDEN}\n\tno_path"))

    (row,) = (await drift.look(store, ask)).nodes
    assert (row.state, row.differences) == (Standing.APPLIED, [])


async def test_a_node_that_waits_for_a_path_has_not_failed(store: MemoryStore, memory: Memory) -> None:
    await say(memory, "a", "older")
    content = applied.content("older", "I/O is queued", waits=True)
    await store.put(applied.KEY, wire.stamp(content, int(time.time())))
    row = await only(store)
    assert (row.state, row.error) == (Standing.PENDING, "I/O is queued")
    assert not drift.awaits_turn(row)
