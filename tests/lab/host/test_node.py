"""The sysfs, uevents and kernel of a simulated host, and the real agent on it."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from importlib import resources
from pathlib import Path

import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report import loop as agent_loop
from pathfleet.agent.report.loop import Agent
from pathfleet.core.report import report
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Channel, LabUevents, Node
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.store import Store, open_store
from pathfleet.system.facts import examine_disks
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import LOST, Uevent
from pathfleet.system.services.sd_notify import Notifier
from tests.lab.bench import SMALL, Bench
from tests.patience import until


@pytest.mark.parametrize("transport", ["fc", "iscsi", "nvme-tcp"])
def test_the_real_reader_finds_the_same_facts_in_the_written_tree(tmp_path: Path, transport: str) -> None:
    bench = Bench(SMALL.replace('name = "array1"', f'name = "array1", transport = "{transport}"'))
    node = bench.san.nodes["pve1"]
    Tree(node.kernel, tmp_path).write()
    real, simulated = Sysfs(tmp_path), node.sysfs
    assert real.ports(node.kernel.paths) == simulated.ports(node.kernel.paths)
    assert real.multipath_maps() == simulated.multipath_maps()
    for dm in ("dm-0", "dm-2", "dm-9", "sda", ""):
        assert real.size_bytes(dm) == simulated.size_bytes(dm) or dm == "sda"
        assert real.map_slaves(dm) == simulated.map_slaves(dm)
        assert real.map_uuid(dm) == simulated.map_uuid(dm)
    ports = simulated.ports(node.kernel.paths).values()
    assert {port.transport for port in ports} == {transport}
    assert all(port.initiator and port.target for port in ports)


@pytest.mark.system
@pytest.mark.parametrize("transport", ["fc", "iscsi", "nvme-tcp"])
def test_a_tree_that_follows_changes_equals_a_new_one(tmp_path: Path, transport: str) -> None:
    text = SMALL.replace('size = "10G"', 'size = "10G", in-use = false')
    bench = Bench(text.replace('name = "array1"', f'name = "array1", transport = "{transport}"'))
    kernel = bench.san.nodes["pve1"].kernel
    tree = Tree(kernel, tmp_path / "old")
    faults = [("break", "switch-a"), ("unmap", "vm2"), ("logout", "pve1-hba0"), ("logout", "pve1-hba1")]
    tree.write()
    for number, (fault, name) in enumerate(faults):
        bench.inflict(fault, name)
        tree.write()
        Tree(kernel, tmp_path / str(number)).write()
        assert entries(tmp_path / "old") == entries(tmp_path / str(number))
    assert not kernel.maps
    for fault, name in reversed(faults):
        bench.relieve(fault, name)
    tree.write()
    Tree(kernel, tmp_path / "end").write()
    assert entries(tmp_path / "old") == entries(tmp_path / "end")


def entries(root: Path) -> dict[str, bytes | Path | None]:
    return {
        str(path.relative_to(root)): path.readlink()
        if path.is_symlink()
        else path.read_bytes()
        if path.is_file()
        else None
        for path in root.rglob("*")
    }


@pytest.mark.parametrize("transport", ["fc", "nvme-tcp"])
def test_disks_in_the_written_tree_have_the_wwids_of_their_luns(tmp_path: Path, transport: str) -> None:
    bench = Bench(SMALL.replace('name = "array1"', f'name = "array1", transport = "{transport}"'))
    kernel = bench.san.nodes["pve1"].kernel
    Tree(kernel, tmp_path).write()
    disks = examine_disks.of_luns(tmp_path)
    assert {disk.device: disk.wwid for disk in disks} == {name: path.lun.wwid for name, path in kernel.paths.items()}


def test_the_demo_has_a_lun_with_disks_and_without_a_map(tmp_path: Path) -> None:
    bench = Bench((resources.files("pathfleet.lab") / "topologies/demo.toml").read_text("utf-8"))
    bench.passes(1)
    node = bench.san.nodes["pve1"]
    Tree(node.kernel, tmp_path).write()
    new = bench.san.fabric.lun("new").lun.wwid
    assert [disk.wwid for disk in examine_disks.of_luns(tmp_path)].count(new) == 4
    assert new not in (Sysfs(tmp_path).multipath_maps() or {new})


@pytest.mark.parametrize("name", ["dm-²", "dm-" + "9" * 5000], ids=["superscript", "long"])
def test_an_odd_device_name_is_no_map(name: str) -> None:
    assert Bench().san.nodes["pve1"].sysfs.map_slaves(name) is None


def test_a_removed_device_has_no_port() -> None:
    bench = Bench()
    bench.inflict("logout", "pve1-hba0")
    assert set(bench.san.nodes["pve1"].sysfs.ports(["sda", "sdg"])) == {"sdg"}


async def test_uevents_name_failed_and_reinstated_paths() -> None:
    bench = Bench()
    bench.passes(1)
    async with bench.san.nodes["pve1"].uevents() as uevents:
        bench.inflict("offline", "pve1:sda")
        bench.relieve("offline", "pve1:sda")
        assert [await uevents.next() for _ in range(2)] == [
            Uevent("change", "dm-0", "PATH_FAILED", "sda", valid_paths=3),
            Uevent("change", "dm-0", "PATH_REINSTATED", "sda", valid_paths=4),
        ]


async def uevents_during(bench: Bench, *actions: Callable[[], object]) -> list[str]:
    """Return the uevents of the first map and its paths while these functions run."""
    node = bench.san.nodes["pve1"]
    map_ = node.kernel.by_minor[0]
    names = {f"dm-{map_.minor}", *(path.name for path in map_.paths)}
    async with node.uevents() as uevents:
        for action in actions:
            action()
            bench.passes(30)
        events = [event for event in uevents._waiting if event.device in names]
    return [event.dm_action or event.action for event in events if event.dm_action or event.action == "remove"]


@pytest.mark.parametrize(
    ("faults", "expected"),
    [
        pytest.param(["logout"], ["remove"] * 5, id="sessions are logged out"),
        pytest.param(
            ["break", "logout"], ["PATH_FAILED"] * 4 + ["remove"] * 5, id="ports are lost, then their devices"
        ),
    ],
)
async def test_lost_paths_are_removed_before_their_map(faults: list[str], expected: list[str]) -> None:
    bench = Bench(SMALL.replace("count = 3", "count = 3, in-use = false"))
    ports = ("pve1-hba0", "pve1-hba1")
    assert (
        await uevents_during(bench, *(partial(bench.inflict, fault, port) for fault in faults for port in ports))
        == expected
    )


async def test_an_unmapped_lun_keeps_failed_paths_until_its_map_is_flushed() -> None:
    bench = Bench(SMALL.replace("count = 3", "count = 3, in-use = false"))
    assert await uevents_during(bench, partial(bench.inflict, "unmap", "vm1")) == ["PATH_FAILED"] * 4
    assert await uevents_during(bench, partial(bench.ask, "del map dm-0")) == ["remove"]


async def test_access_states_raise_no_path_uevent() -> None:
    bench = Bench()
    bench.passes(1)
    async with bench.san.nodes["pve1"].uevents() as uevents:
        bench.inflict("alua", "vm1", "array1-ct1=standby")
        assert {event.dm_action for event in uevents._waiting} <= {None}


async def test_a_full_buffer_reports_lost_uevents() -> None:
    channel = Channel()
    async with LabUevents(channel) as uevents:
        for _ in range(5000):
            channel.send(Uevent("change", "dm-0"))
        assert await uevents.next() == LOST


def collector(node: Node) -> Collector:
    return Collector(Multipathd(node.multipathd_socket), sysfs=node.sysfs, kernel_paths=node.kernel_paths)


async def test_the_real_collector_finds_sizes_ports_and_unmanaged_maps(san: San) -> None:
    node = san.node("pve1")
    assert node.directory is not None
    snapshot = await collector(node).collect()
    assert {(v.health.value, v.size, v.transport) for v in snapshot.verdicts} == {("optimal", 10 << 30, "fc")}
    (node.directory / "conf.d/x.conf").write_text('blacklist {\n wwid ".*"\n}\n')
    multipathd = Multipathd(node.multipathd_socket)
    await multipathd.ask("reconfigure")
    snapshot = await collector(node).collect()
    assert {(v.health.value, v.active, v.unmanaged) for v in snapshot.verdicts} == {("optimal", 4, True)}


async def test_the_real_agent_notices_a_broken_switch(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
    lab = San(
        san_file.load(SMALL),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        clock=Clock(),
    )
    node = lab.node("pve1")
    url = f"sqlite://{tmp_path}/cluster.db"
    agent = Agent(open_store(url, node="pve1"), collector(node), uevents=node.uevents, notifier=Notifier(None))
    async with lab.running(), open_store(url, node="pve2") as reader:
        running = asyncio.create_task(agent.run())
        try:
            await _until(reader, {("optimal", 4)})
            inflict(lab, "break", "switch-a")
            await _until(reader, {("degraded", 3)})
            relieve(lab, "break", "switch-a")
        finally:
            running.cancel()
            await asyncio.gather(running, return_exceptions=True)


async def _until(store: Store, states: set[tuple[str, int]]) -> None:
    def has_states(values):
        published = report.decode(values)
        return published and {(m.state, m.paths_active) for m in published.maps.values()} == states

    await until(lambda: store.values("pve1"), has_states)
