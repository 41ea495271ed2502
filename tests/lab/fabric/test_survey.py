"""An imported topology, in the lab, behaves like the SAN that it came from."""

from __future__ import annotations

from collections import Counter
from collections.abc import AsyncIterator, Iterator, Mapping
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec
import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report.loop import Agent
from pathfleet.cluster.view import live
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.ports import Port
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import MapReport, Report
from pathfleet.errors import SettingsError
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.fabric.san import San
from pathfleet.lab.fabric.survey import survey
from pathfleet.lab.fabric.topology import Topology
from pathfleet.lab.host.node import Node
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.services.sd_notify import Notifier
from tests.lab.bench import SMALL

NVME = SMALL.replace('name = "array1"', 'name = "array1", transport = "nvme-tcp"')
TOPOLOGIES = {"demo": san_file.ready()["demo"], "iscsi": san_file.ready()["iscsi"], "nvme-tcp": NVME}

#: A path: transport, initiator, target, priority of its group.
PathSeen = tuple[str | None, str | None, str | None, int]
#: The size, name and paths of each LUN on a host, by WWID.
Luns = dict[str, tuple[int | None, str, list[PathSeen]]]


def collector(node: Node) -> Collector:
    return Collector(Multipathd(node.multipathd_socket), sysfs=node.sysfs, kernel_paths=node.kernel_paths)


@asynccontextmanager
async def running(topology: Topology, directory: Path) -> AsyncIterator[San]:
    directory.mkdir(exist_ok=True)
    lab = San(topology, sockets=lambda host: str(directory / f"{host}.socket"), clock=Clock(speed=100))
    async with lab.running():
        yield lab


async def luns_by_host(lab: San) -> dict[str, Luns]:
    return {name: luns_of(await collector(node).collect()) for name, node in lab.nodes.items()}


def luns_of(snapshot: NodeReading) -> Luns:
    return {
        verdict.map.uuid: (
            verdict.size,
            verdict.map.name,
            sorted(paths_of(verdict.map, snapshot.facts.ports), key=str),
        )
        for verdict in snapshot.verdicts
    }


def paths_of(map_: Map, ports: Mapping[str, Port]) -> Iterator[PathSeen]:
    for group in map_.path_groups:
        for path in group.paths:
            port = ports[path.dev]
            yield port.transport, port.initiator, port.target, group.pri


async def reports(lab: San, directory: Path) -> list[Column]:
    """Return the reports of the real agents of all hosts."""
    file = directory / "cluster.db"
    for name, node in lab.nodes.items():
        store = SQLiteStore(file, node=name)
        await Agent(store, collector(node), uevents=node.uevents, notifier=Notifier(None)).once()
    async with SQLiteStore(file) as reader:
        return [*(await live.look(reader)).columns.values()]


@pytest.mark.parametrize("name", sorted(TOPOLOGIES))
async def test_the_imported_topology_has_the_same_luns_paths_hosts_and_fabrics(tmp_path: Path, name: str) -> None:
    async with running(san_file.load(TOPOLOGIES[name]), tmp_path / "real") as real:
        here = next(iter(real.nodes))
        text = san_file.dump(
            survey(here, await collector(real.nodes[here]).collect(), await reports(real, tmp_path / "real"))
        )
        before = await luns_by_host(real)
    async with running(san_file.load(text), tmp_path / "again") as again:
        after = await luns_by_host(again)
    assert after[here] == before[here]
    assert {host: shape(seen) for host, seen in after.items()} == {host: shape(seen) for host, seen in before.items()}
    versions = [{host.name: host.version for host in lab.topology.hosts} for lab in (real, again)]
    assert versions[0] == versions[1]
    assert fabrics(again.topology) == fabrics(real.topology)


def shape(seen: Luns) -> dict[str, tuple[int | None, list[tuple[str | None, int]]]]:
    """Return the properties that do not depend on ports."""
    return {
        wwid: (size, sorted([(transport, pri) for transport, _, _, pri in paths], key=str))
        for wwid, (size, _, paths) in seen.items()
    }


def fabrics(topology: Topology) -> dict[str, int]:
    """Count the fabrics of each transport."""
    fabric_of = topology.fabric_of()
    used = {(array.transport, fabric_of[port.switch]) for array in topology.arrays for port in array.ports()}
    return Counter(transport for transport, _ in used)


async def surveyed(directory: Path, text: str = SMALL) -> tuple[NodeReading, Topology]:
    async with running(san_file.load(text), directory) as lab:
        snapshot = await collector(lab.node("pve1")).collect()
    return snapshot, survey("pve1", snapshot, [])


async def test_without_other_nodes_the_topology_has_one_host(tmp_path: Path) -> None:
    _, found = await surveyed(tmp_path)
    assert [(host.name, host.version, len(host.ports)) for host in found.hosts] == [("pve1", "0.9.4", 2)]
    assert [(array.name, len(array.controllers), array.alua) for array in found.arrays] == [("array1", 2, True)]
    assert [switch.fabric for switch in found.switches] == ["a", "b"]


async def test_luns_belong_to_their_optimized_controller(tmp_path: Path) -> None:
    async with running(san_file.load(SMALL), tmp_path) as lab:
        inflict(lab, "swap", "vm1")
        lab.clock.advance(lab.clock.now + 30)  # until the daemon checked the paths
        found = survey("pve1", await collector(lab.node("pve1")).collect(), [])
        owners = {lun.wwid: lun.controller for lun in found.luns}
        wwids = [lab.fabric.lun(name).wwid for name in ("vm1", "vm2", "vm3")]
    assert owners[wwids[0]] == owners[wwids[1]] != owners[wwids[2]]


async def test_a_host_sees_only_the_luns_that_it_reported(tmp_path: Path) -> None:
    snapshot, _ = await surveyed(tmp_path)
    some = snapshot.verdicts[0].map.uuid
    found = survey("pve1", snapshot, [other("pve2", some)])
    assert {lun.wwid: lun.hosts for lun in found.luns if not lun.hosts} == {some: ()}
    assert {lun.hosts for lun in found.luns if lun.wwid != some} == {("pve1",)}


def other(node: str, *wwids: str, version: str | None = "0.11.1") -> Column:
    maps = {wwid: MapReport("optimal", 4, 4) for wwid in wwids}
    info = PublishedNodeInfo("running", 0, Versions(None, version), time=0)
    return Column(node, True, Published(Report(maps, 0), info=info))


async def test_a_node_without_a_report_is_left_out(tmp_path: Path) -> None:
    snapshot, _ = await surveyed(tmp_path)
    without_report = Column("pve2", False)
    assert [host.name for host in survey("pve1", snapshot, [without_report, other("pve3")]).hosts] == ["pve1"]


@pytest.mark.parametrize(
    ("version", "simulated"),
    [
        ("0.8.9", "0.8.5"), ("0.10.0", "0.9.4"), ("0.99.0", "0.14.3"), (None, "0.14.3"),
        ("0.9.4-3+deb12u1", "0.9.4"), ("", "0.8.5"), ("beta\x1b[31m", "0.8.5"), ("9" * 50, "0.14.3"),
    ],
)  # fmt: skip
async def test_any_version_maps_to_a_simulated_one(tmp_path: Path, version: str | None, simulated: str) -> None:
    snapshot, _ = await surveyed(tmp_path)
    found = survey("pve1", snapshot, [other("pve2", snapshot.verdicts[0].map.uuid, version=version)])
    assert found.hosts[1].version == simulated


async def test_special_characters_in_names_survive_the_file(tmp_path: Path) -> None:
    snapshot, _ = await surveyed(tmp_path)
    found = survey("pve1", snapshot, [other('\x1b"\\\n\x7f§', snapshot.verdicts[0].map.uuid)])
    assert san_file.load(san_file.dump(found)) == found


async def test_a_card_with_two_transports_becomes_two_ports(tmp_path: Path) -> None:
    text = san_file.ready()["iscsi"]
    async with running(san_file.load(text), tmp_path) as lab:
        snapshot = await collector(lab.node("node1")).collect()
    ports = {
        device: msgspec.structs.replace(port, initiator=by_network(port))
        for device, port in snapshot.facts.ports.items()
    }
    merged = msgspec.structs.replace(snapshot, facts=msgspec.structs.replace(snapshot.facts, ports=ports))
    found = survey("node1", merged, [])
    assert sorted((port.transport, port.address) for port in found.hosts[0].ports) == [
        ("iscsi", "10.9.100.1"), ("iscsi", "10.9.101.1"), ("nvme-tcp", "10.9.100.1")
    ]  # fmt: skip
    async with running(found, tmp_path) as again:
        assert luns_of(await collector(again.node("node1")).collect()) == luns_of(merged)


def by_network(port: Port) -> str:
    """Return one address for both transports in each network."""
    assert port.initiator is not None
    return f"10.9.{port.initiator.split('.')[1]}.1"


async def test_missing_ports_are_an_error(tmp_path: Path) -> None:
    snapshot, _ = await surveyed(tmp_path)
    blind = msgspec.structs.replace(snapshot, facts=msgspec.structs.replace(snapshot.facts, ports={}))
    with pytest.raises(SettingsError, match="cannot make a topology"):
        survey("pve1", blind, [])


async def test_other_transports_are_left_out(tmp_path: Path) -> None:
    snapshot, _ = await surveyed(tmp_path)
    ports = {device: Port("sas", "0x1", "0x2") for device in snapshot.facts.ports}
    sas = msgspec.structs.replace(snapshot, facts=msgspec.structs.replace(snapshot.facts, ports=ports))
    with pytest.raises(SettingsError, match="sysfs shows both ports of no path"):
        survey("pve1", sas, [])
