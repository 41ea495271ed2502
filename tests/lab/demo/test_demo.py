"""A simulated cluster: its directory, the reports of its agents, and its end."""

from __future__ import annotations

import asyncio
import json
import os
import shutil
import socket
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from urllib.parse import urlsplit

import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report import loop as agent_loop
from pathfleet.core.report import node as node_value
from pathfleet.core.report import report
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.errors import SettingsError
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import FAULTS, inflict, relieve
from pathfleet.lab.fabric.topology import Topology
from pathfleet.lab.host.node import Node
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.services.executor import Executor
from tests.cli.commands import run_beside
from tests.fakes import open_descriptors
from tests.lab.bench import SMALL
from tests.lab.demos import ALIASED, running, states, store_of, until_all
from tests.patience import until

pytestmark = pytest.mark.system

MARKER = "this-is-a-pathfleet-lab"
#: The deadline for all waits.
SOON_SECONDS = 30


def agents() -> set[asyncio.Task[object]]:
    """Return the tasks of the hosts' agents."""
    return {task for task in asyncio.all_tasks() if getattr(task.get_coro(), "__qualname__", "") == "Demo._member"}


@contextmanager
def with_another_owner(directory: Path) -> Iterator[None]:
    if os.getuid():
        pytest.skip("only root can change the owner of a directory")
    os.chown(directory, 65534, 65534)
    yield
    os.chown(directory, 0, 0)


def prepared(directory: Path, text: str = SMALL) -> Demo:
    return Demo.prepared(san_file.load(text), directory)


def test_a_directory_with_other_files_is_rejected_and_unchanged(tmp_path: Path) -> None:
    (tmp_path / "thesis.tex").write_text("years of work")
    with pytest.raises(SettingsError, match="has files that are not a lab's; name another --directory"):
        prepared(tmp_path)
    assert (tmp_path / "thesis.tex").read_text() == "years of work"


def test_a_link_is_rejected_even_to_an_earlier_lab(tmp_path: Path) -> None:
    prepared(tmp_path / "lab")
    (tmp_path / "link").symlink_to("lab")
    with pytest.raises(SettingsError, match="is a link or belongs to another user"):
        prepared(tmp_path / "link")


def test_another_users_directory_is_rejected_even_with_a_marker(tmp_path: Path) -> None:
    (tmp_path / MARKER).touch()
    with with_another_owner(tmp_path), pytest.raises(SettingsError, match="is a link or belongs to another user"):
        prepared(tmp_path)


def test_a_file_is_rejected(tmp_path: Path) -> None:
    (tmp_path / "file").touch()
    with pytest.raises(SettingsError, match=r"cannot write .*file: File exists"):
        prepared(tmp_path / "file")


def test_only_the_owner_can_access_a_new_directory(tmp_path: Path) -> None:
    prepared(tmp_path / "a/lab")
    assert stat.S_IMODE((tmp_path / "a/lab").stat().st_mode) == 0o700


def test_a_second_run_removes_the_first(tmp_path: Path) -> None:
    prepared(tmp_path)
    (tmp_path / "store/cluster.db").write_text("old")
    (tmp_path / "elsewhere").symlink_to("/")
    prepared(tmp_path, SMALL.replace('"pve"', '"node"'))
    left = {entry.name for entry in tmp_path.iterdir()}
    assert left == {MARKER, "etc", "store", "store.kept", "node1", "node2", "node1.toml", "node2.toml"}
    assert list((tmp_path / "store").iterdir()) == []
    assert {entry.name for entry in (tmp_path / "etc").iterdir()} == {"node1", "node2"}


def test_a_port_in_use_is_replaced_by_one_that_linux_gives_to_no_other_socket(tmp_path):
    def ports():
        demo = prepared(tmp_path)
        return [urlsplit(demo.address(host)).port for host in demo.san.nodes]

    used = ports()[0]
    with socket.create_server(("127.0.0.1", used)):
        others = ports()
    first_ephemeral = int(Path("/proc/sys/net/ipv4/ip_local_port_range").read_text().split()[0])
    assert used not in others
    assert len(set(others)) == len(others)
    assert max(others) < first_ephemeral


async def test_the_directory_of_a_running_lab_is_rejected(tmp_path: Path) -> None:
    async with running(tmp_path):
        with pytest.raises(SettingsError, match="a lab runs in"):
            prepared(tmp_path)
    prepared(tmp_path)


@pytest.mark.parametrize("name", ["../out", "a/b", "", ".", "store", "etc", "control", "a\nb"])
def test_a_host_name_that_is_not_a_safe_file_name_is_rejected(tmp_path: Path, name: str) -> None:
    text = SMALL.replace('{ name = "pve", count = 2, ', f"{{ name = {json.dumps(name)}, ")
    with pytest.raises(SettingsError, match="use letters, digits"):
        prepared(tmp_path / "lab", text)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("name", "reason"), [("x" * 100, "too long for the paths of sockets"), ("a?b", "invalid URL")]
)
def test_an_unusable_directory_is_rejected_before_it_is_created(tmp_path: Path, name: str, reason: str) -> None:
    with pytest.raises(SettingsError, match=reason):
        prepared(tmp_path / name)
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize("nothing", ["hosts", "luns"])
def test_a_topology_without_hosts_or_luns_is_rejected(tmp_path: Path, nothing: str) -> None:
    lines = [f"{nothing} = []" if line.startswith(nothing) else line for line in SMALL.splitlines()]
    with pytest.raises(SettingsError, match="at least one host and one LUN"):
        prepared(tmp_path, "\n".join(lines))


async def test_a_relative_directory_with_special_characters_works(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.chdir(tmp_path)
    directory = Path('a "lab" of\\mine')
    async with running(directory) as demo:
        ran = await run_beside("--config", str(demo.settings_file("pve1").absolute()), "maps", "-o", "json")
    assert ran.code == 0
    assert len(json.loads(ran.out)["maps"]) == 3


@pytest.mark.parametrize(
    ("topology", "transports"), [("demo", {"fc"}), ("iscsi", {"iscsi", "nvme-tcp"})], ids=["demo", "iscsi"]
)
async def test_the_settings_files_let_commands_see_each_host(
    tmp_path: Path, topology: str, transports: set[str]
) -> None:
    text = san_file.ready()[topology]
    async with running(tmp_path, text) as demo:
        for host, node in demo.san.nodes.items():
            ran = await run_beside("--config", str(demo.settings_file(host)), "maps", "-o", "json")
            rows = json.loads(ran.out)["maps"]
            rows_shown = {(row["wwid"], row["size"], row["transport"], row["health"]) for row in rows}
            assert rows_shown == expected(demo.san.topology, host)
            shown, lab = Sysfs(tmp_path / host / "sys"), node.sysfs
            assert shown.ports(node.kernel.paths) == lab.ports(node.kernel.paths)
            assert shown.multipath_maps() == lab.multipath_maps()
        status = partial(run_beside, "--config", str(demo.settings_file(host)), "status", "-o", "json")
        ran = await until(status, lambda ran: all(row["daemon"] != "unknown" for row in json.loads(ran.out)["nodes"]))
        found = json.loads(ran.out)
    assert {row["transport"] for row in rows} == transports
    assert [(row["node"], row["online"], row["daemon"], row["reason"]) for row in found["nodes"]] == [
        (host, True, "running", None) for host in demo.san.nodes
    ]
    assert {(lun["wwid"], host, cell["state"]) for lun in found["luns"] for host, cell in lun["nodes"].items()} == {
        (wwid, host, health) for host in demo.san.nodes for wwid, *_, health in expected(demo.san.topology, host)
    }


def expected(topology: Topology, host: str) -> set[tuple[str, int, str, str]]:
    transport = {array.name: array.transport for array in topology.arrays}
    return {
        (lun.wwid, lun.size, transport[lun.array], "optimal")
        for lun in topology.luns
        if lun.listed and (not lun.hosts or host in lun.hosts)
    }


async def test_the_commands_see_the_ports_of_each_path(tmp_path: Path) -> None:
    async with running(tmp_path) as demo:
        ran = await run_beside("--config", str(demo.settings_file("pve1")), "maps", "data", "-o", "json")
        shown = {path["path"]: (path["initiator"], path["target"]) for path in paths_of(json.loads(ran.out))}
        ports = demo.san.node("pve1").sysfs.ports(shown)
    assert len(shown) == 4
    assert shown == {device: (port.initiator, port.target) for device, port in ports.items()}


def paths_of(row: dict[str, list[dict[str, list[dict[str, str]]]]]) -> list[dict[str, str]]:
    return [path for group in row["path-groups"] for path in group["paths"]]


async def test_every_host_notices_a_broken_and_a_repaired_switch(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
    async with running(tmp_path, san_file.ready()["demo"]) as demo:
        inflict(demo.san, "break", "switch-a")
        await until_all(demo, tmp_path, "degraded")
        demo.san.clock.speed = 100  # paths return at their next check
        relieve(demo.san, "break", "switch-a")
        await until_all(demo, tmp_path, "optimal")


async def test_a_host_is_offline_until_it_boots(tmp_path: Path) -> None:
    async with running(tmp_path) as demo, store_of(tmp_path, online_seconds=0.5) as store:
        node = demo.san.node("pve1")
        inflict(demo.san, "break", "pve1")
        await until(lambda: not node.channel.listeners)
        await until_online(store, "pve1", online=False)
        assert len(agents()) == 2
        relieve(demo.san, "break", "pve1")
        await until_online(store, "pve1", online=True)
        await until(lambda: bool(node.channel.listeners))


async def until_online(store: SQLiteStore, host: str, *, online: bool) -> None:
    async def is_so() -> bool:
        return (await store.members()).nodes[host].online is online

    await until(is_so)


async def test_agents_report_again_after_a_store_failure(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with running(tmp_path) as demo:
        inflict(demo.san, "store", "store")
        inflict(demo.san, "break", "switch-a")
        await until(lambda: caplog.text.count("store-trouble reading") == 2)
        assert not (tmp_path / "store").is_dir()
        relieve(demo.san, "store", "store")
        assert await states(tmp_path) == {"pve1": {"optimal"}, "pve2": {"optimal"}}
        inflict(demo.san, "break", "array1-ct1-p1")
        await until_all(demo, tmp_path, "degraded")


@pytest.mark.parametrize(
    ("fault", "word"), [("dead", "not-running"), ("busy", "not-responding"), ("cuts", "not-responding")]
)
async def test_a_faulty_daemon_is_reported(tmp_path: Path, fault: str, word: str) -> None:
    async with running(tmp_path) as demo, store_of(tmp_path) as store:
        inflict(demo.san, fault, "pve1")
        await until_reported(demo.san.node("pve1"), store, word)
        relieve(demo.san, fault, "pve1")
        await until_reported(demo.san.node("pve1"), store, "running")


async def until_reported(node: Node, store: SQLiteStore, word: str) -> None:
    async def is_so() -> bool:
        value = (await store.values(node.name)).get(node_value.KEY)
        return value is not None and node_value.decode(value).multipathd == word

    node.channel.send(Uevent("change", "dm-0"))  # else the agent waits for its next poll
    await until(is_so)


async def expected_maps(store: SQLiteStore, host: str) -> dict[str, report.MapReport]:
    """Return the maps that a host expects and does not report."""
    found = report.decode(await store.values(host), report.EXPECTED_KEY)
    return found.maps if found else {}


async def has_no_report(store: SQLiteStore, host: str) -> bool:
    return report.decode(await store.values(host)) is None


async def until_expected(store: SQLiteStore, host: str, *names: str) -> None:
    async def is_so() -> bool:
        return sorted(map_.name or "" for map_ in (await expected_maps(store, host)).values()) == sorted(names)

    await until(is_so)


NAMED = SMALL.replace("count = 3", 'count = 3, aliases = ["a", "b", "c"], in-use = false')


async def test_a_host_without_its_maps_expects_them_until_they_return(tmp_path: Path) -> None:
    async with running(tmp_path, NAMED) as demo, store_of(tmp_path) as store:
        for port in ("pve1-hba0", "pve1-hba1"):
            inflict(demo.san, "logout", port)
        await until_expected(store, "pve1", "a", "b", "c")
        await until(lambda: has_no_report(store, "pve1"))
        assert await expected_maps(store, "pve2") == {}
        for port in ("pve1-hba0", "pve1-hba1"):
            relieve(demo.san, "logout", port)
        await until_expected(store, "pve1")
        await until_all(demo, tmp_path, "optimal")


async def test_a_flushed_map_is_expected_only_if_it_had_failed(
    tmp_path: Path,
) -> None:
    async with running(tmp_path, NAMED, speed=100) as demo, store_of(tmp_path) as store:
        node = demo.san.node("pve1")
        multipathd = Multipathd(node.multipathd_socket)
        await multipathd.ask("del map a")
        inflict(demo.san, "unmap", "b", "pve1")
        await until(lambda: any(map_.name == "b" and not map_.usable for map_ in node.kernel.maps.values()))
        await multipathd.ask("del map b")
        await until_expected(store, "pve1", "b")


async def test_all_maps_stay_expected_without_a_daemon(tmp_path: Path) -> None:
    async with running(tmp_path, NAMED) as demo, store_of(tmp_path) as store:
        inflict(demo.san, "dead", "pve1")
        await until_reported(demo.san.node("pve1"), store, "not-running")
        await until_expected(store, "pve1", "a", "b", "c")
        relieve(demo.san, "dead", "pve1")
        await until_reported(demo.san.node("pve1"), store, "running")
        await until_expected(store, "pve1")


SAMPLES = {
    "hba": "pve1-hba0",
    "switch": "switch-a",
    "host": "pve1",
    "lun": "vm1",
    "path": "pve1:sda",
    "store": "store",
}
VALUES = {"resize": "20G", "clone": "vm2", "alua": "array1-ct0=standby", "suspend": "pve1", "detach": "pve1"}
VALUES |= {"disabled": "multipathd", "fstab": "pve1=uuid"}
VALUES |= dict.fromkeys(("mount", "thin", "exhausted", "stale"), "pve1")


async def test_no_fault_stops_an_agent_or_the_lab(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    async with running(tmp_path, speed=100) as demo:
        watching = agents()
        for fault, row in FAULTS.items():
            if fault in ("manual", "chap", "acl", "routed"):  # they need another transport
                continue
            component = SAMPLES[row.applies_to[0]]
            inflict(demo.san, fault, component, (VALUES | {"noisy": "pve1"}).get(fault, ""))
            await all_read_again(demo)
            relieve(demo.san, fault, component)
            await all_read_again(demo)
            await until_whole(demo)
            assert (agents(), demo.san.applied) == (watching, []), fault
    assert len(watching) == 2
    assert [record.getMessage() for record in caplog.records if "defect" in record.getMessage()] == []


async def all_read_again(demo: Demo) -> None:
    """Wake every agent, and wait until each received the uevent."""
    for node in demo.san.nodes.values():
        node.channel.send(Uevent("change", "dm-0"))
    await until(lambda: not any(source._waiting for n in demo.san.nodes.values() for source in n.channel.listeners))


async def until_whole(demo: Demo) -> None:
    """Wait until every path of every host is usable."""
    for node in demo.san.nodes.values():
        await until(lambda node=node: is_whole(node))  # type: ignore[misc]


async def is_whole(node: Node) -> bool:
    snapshot = await Collector(Multipathd(node.multipathd_socket), sysfs=node.sysfs).collect()
    return [(verdict.active, verdict.total) for verdict in snapshot.verdicts] == [(4, 4)] * 3


async def test_cancellation_leaves_no_task_descriptor_or_listener(
    tmp_path: Path, tmp_path_factory: pytest.TempPathFactory
) -> None:
    Demo.prepared(san_file.load(ALIASED), tmp_path_factory.mktemp("earlier"))  # its ports stay claimed
    tasks, descriptors = asyncio.all_tasks(), open_descriptors()
    up = asyncio.Event()

    async def run() -> None:
        async with running(tmp_path):
            up.set()
            await asyncio.Event().wait()

    cluster = asyncio.create_task(run())
    async with asyncio.timeout(SOON_SECONDS):
        await up.wait()
        silent_reader, silent = await asyncio.open_unix_connection(tmp_path / "control")
        cluster.cancel()
        await asyncio.gather(cluster, return_exceptions=True)
        assert cluster.cancelled()
        assert await silent_reader.read() == b""
    silent.close()
    await silent.wait_closed()
    assert asyncio.all_tasks() == tasks
    await until(lambda: open_descriptors() == descriptors)
    for entry in (*tmp_path.glob("*.socket"), tmp_path / "control"):
        with socket.socket(socket.AF_UNIX) as client:
            assert client.connect_ex(str(entry)) != 0


async def test_it_stops_while_a_host_is_down(tmp_path: Path) -> None:
    tasks = asyncio.all_tasks()
    async with asyncio.timeout(SOON_SECONDS), running(tmp_path) as demo:
        inflict(demo.san, "break", "pve1")
        await until(lambda: not demo.san.node("pve1").channel.listeners)
    assert asyncio.all_tasks() == tasks


async def test_it_stops_while_the_executor_of_a_lost_host_still_has_a_client(tmp_path):
    file = tmp_path / "pve1.executor"

    def listens():
        with socket.socket(socket.AF_UNIX) as probe:
            return probe.connect_ex(str(file)) == 0

    tasks = asyncio.all_tasks()
    with socket.socket(socket.AF_UNIX) as silent:
        async with asyncio.timeout(SOON_SECONDS), running(tmp_path) as demo:
            await until(lambda: silent.connect_ex(str(file)) == 0)
            await Executor(file).ask(ReadSetup())  # so the earlier connection is accepted too
            inflict(demo.san, "break", "pve1")
            await until(lambda: not listens())
        assert asyncio.all_tasks() == tasks


async def test_it_runs_again_in_the_same_directory(tmp_path: Path) -> None:
    for _ in range(2):
        async with running(tmp_path):
            pass
    shutil.rmtree(tmp_path)
