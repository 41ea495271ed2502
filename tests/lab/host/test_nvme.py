"""Native NVMe from the lab through the agent to matrix, causes and impact."""

import time

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.core.report import node
from pathfleet.core.report.node_reading import contents
from pathfleet.core.wire import wire
from pathfleet.errors import CannotTell, NotInstalled, NotRunning
from pathfleet.executor.platform.store_work import check_value
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.fabric.survey import survey
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.fabric import connections
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.maps.sysfs import Sysfs
from tests.agent.readings import TWO, WWID, Told
from tests.core.views import view_of
from tests.lab.shapes import NATIVE, interfaces
from tests.replies import group, map_, path, reply
from tests.system.nvme_recordings import restored, rows


class Host:
    """The agent of n1, which reads sysfs from files."""

    def __init__(self, directory):
        self.san = San(san_file.load(NATIVE), sockets=lambda name: f"@unused-{name}")
        self.wwid = self.san.topology.luns[0].wwid
        self.daemon = Told(NotInstalled("multipathd is not installed"))
        self.kernel, self.directory = self.san.nodes["n1"].kernel, directory
        self.tree = Tree(self.kernel, directory / "sys")
        self.values = {}
        self.restart()

    def restart(self):
        state, sysfs = self.directory, Sysfs(self.directory / "sys")
        reader = connections.Connections(sysfs, interfaces=lambda: interfaces(self.kernel))
        self.collector = Collector(
            self.daemon, sysfs=sysfs, baseline=Baseline(state), known=KnownMaps(state),
            connections=NodeConnections(reader, state),
        )  # fmt: skip

    async def look(self):
        """Publish, and return the cell of the first namespace in words."""
        self.tree.write()
        found = self.snapshot = await self.collector.collect()
        await self.collector.keep(found)
        now = int(time.time())
        told = {**contents(found), node.KEY: node.content(found.info(0, "9.0"))}
        self.values = {key: wire.stamp(content, now) for key, content in told.items() if content}
        for key, value in self.values.items():  # on Proxmox VE, the executor writes them
            check_value(key, value)
        self.view = view_of({"n1": self.values}, now)
        self.status = self.view.status(now)
        self.cells = {lun.wwid: lun.nodes["n1"] for lun in self.status.luns}
        self.problems = {each.code: each for each in self.status.problems}
        cell = self.cells.get(self.wwid)
        return cell and f"{cell.state} {cell.paths_active}/{cell.paths_total}".removesuffix(" None/None")

    def impact(self, part):
        return self.view.fabric.impact([part]).answer


@pytest.fixture
async def host(tmp_path):
    made = Host(tmp_path)
    assert await made.look() == "optimal 2/2"
    return made


@pytest.mark.parametrize("daemon", [NotInstalled("absent"), NotRunning("stopped"), reply()])
async def test_a_node_with_only_namespaces_needs_no_multipathd(host, daemon):
    host.daemon.answers = [daemon]
    assert await host.look() == "optimal 2/2"
    assert (host.problems, host.snapshot.answer().answer, host.status.nodes[0].maps_known) == ({}, "maps", True)
    assert (host.impact("fabric:A"), host.impact(host.san.topology.arrays[0].node)) == ("without-spare", "no")
    assert {key for key in host.values if not key.startswith("pathfleet-nvme")} == {"pathfleet"}


@pytest.mark.parametrize("daemon", [NotRunning("stopped"), CannotTell("hangs")])
async def test_a_failed_multipathd_leaves_the_namespaces_known(host, daemon):
    host.daemon.answers = [TWO, daemon]
    await host.look()
    inflict(host.san, "break", "box-ct0-p0")
    assert (await host.look(), host.cells[WWID].state) == ("degraded 1/2", "unknown")
    assert {cause.kind for cause in host.status.causes if host.wwid in cause.luns} == {"array-port"}
    assert len(host.snapshot.answer().maps) == 2


async def test_an_outage_never_looks_better_and_needs_a_new_connect(host):
    inflict(host.san, "break", "box-ct0-p0")
    assert (await host.look(), host.impact("fabric:B")) == ("degraded 1/2", "no")
    host.san.clock.advance(601)
    relieve(host.san, "break", "box-ct0-p0")
    host.restart()
    assert await host.look() == "degraded 1/2"
    (command,) = host.snapshot.answer().maps[0].nvme.reconnect
    assert command.startswith(
        "nvme connect --transport=tcp --nqn=nqn.2026-01.org.example:site.box --traddr=10.100.0.1"
    )
    assert f"`{command}`" in host.problems["nvme-controller-gone"].remedy
    assert f"`{command}` on n1" in host.status.causes[0].remedy
    inflict(host.san, "break", "box")
    assert await host.look() == "failed 0/2"
    host.san.clock.advance(1202)
    host.restart()
    assert await host.look() == "missing"
    assert host.status.problems[0].severity == "error"
    relieve(host.san, "break", "box")
    relieve(host.san, "logout", "box")
    assert (await host.look(), host.problems) == ("optimal 2/2", {})


@pytest.mark.parametrize(("part", "cell"), [("box-ct0-p0", "optimal 1/1"), ("box", None)])
async def test_an_accepted_loss_is_forgotten(host, part, cell):
    inflict(host.san, "logout", part)
    await host.look()
    await host.collector.accept(host.snapshot, None)
    assert (await host.look(), host.snapshot.info(0, "").nvme.given_up) == (cell, ())


async def test_a_namespace_keeps_its_row_under_a_new_name(host):
    for change in (inflict, relieve):
        for lun in ("lun2", "lun1"):
            change(host.san, "unmap", lun)
    inflict(host.san, "alua", "lun1", "box-ct0-p0=standby")
    assert (await host.look(), len(host.cells)) == ("degraded 1/2", 2)
    assert host.snapshot.answer().maps[0].device == "nvme1n2"


async def test_a_map_on_top_of_a_namespace_is_not_counted_twice(host):
    host.daemon.answers = [reply(map_(host.wwid, group(path("nvme1n1"))))]
    assert (await host.look(), len(host.snapshot.answer().maps)) == ("optimal 2/2", 2)


@pytest.mark.parametrize("file", ["block/nvme1c1n1/ana_state", "class/nvme/nvme1/state"])
async def test_an_unknown_path_is_neither_a_spare_nor_a_cause(host, file):
    (host.directory / "sys" / file).write_text("novel")
    assert (await host.look(), host.status.causes) == ("degraded 1/2", ())
    assert host.impact("fabric:B") in ("no", "cannot-tell")


async def test_an_invalid_value_about_namespaces_leaves_the_maps_known(host):
    host.daemon.answers = [TWO]
    await host.look()
    status = view_of({"n1": host.values | {"pathfleet-nvme": b"{"}}, time.time()).status(time.time())
    assert ([lun.cluster_state for lun in status.luns], status.nodes[0].maps_known) == (["optimal"], False)
    assert status.problems


async def test_a_survey_has_the_namespaces(host):
    topology = survey("n1", host.snapshot, [])
    assert (topology.arrays[0].native, len(topology.luns)) == (True, 2)


@pytest.mark.parametrize(("recording", "fault", "seconds"), [
    ("healthy", ("marginal", "a"), 0),
    ("non-optimized", ("alua", "lun1", "box-ct0-p0=non-optimized"), 0),
    ("inaccessible", ("alua", "lun1", "box-ct0-p0=standby"), 0),
    ("all-persistent-loss", ("alua", "lun1", "box=unavailable"), 0),
    ("port-off", ("break", "box-ct0-p0"), 0),
    ("all-off", ("break", "box"), 0),
    ("disconnected", ("logout", "box-ct0-p0"), 0),
    ("given-up", ("break", "box-ct0-p0"), 601),
    ("all-given-up", ("break", "box"), 601),
    ("removed", ("unmap", "lun1"), 0),
])  # fmt: skip
def test_the_lab_reads_like_the_real_kernel(recording, fault, seconds, tmp_path):
    def seen(sysfs):
        found = sorted(rows(Namespaces(sysfs)).items())
        return [(row.flags, sorted((p.device, p.checker) for p in row.path_groups[0].paths)) for _, row in found]

    host = Host(tmp_path)
    inflict(host.san, *fault)
    host.san.clock.advance(seconds)
    host.tree.write()
    restored(recording, tmp_path / "real")
    assert seen(host.san.nodes["n1"].sysfs) == seen(Sysfs(tmp_path / "sys")) == seen(Sysfs(tmp_path / "real"))


@pytest.mark.parametrize("is_open", [True, False])
def test_a_removed_namespace_keeps_its_name_while_it_is_open(tmp_path, is_open):
    host = Host(tmp_path)
    first, second, *_ = host.san.topology.luns
    name = host.kernel.lun_devices()[first.wwid].name
    host.kernel.set_open(first.wwid, is_open=is_open)
    for lun in (first, second):
        inflict(host.san, "unmap", lun.name, "")
    relieve(host.san, "unmap", second.name, "")
    assert (host.kernel.lun_devices()[second.wwid].name != name) == is_open
