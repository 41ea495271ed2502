"""SANs of each real shape, from the files of sysfs through the agent to causes and impact."""

from functools import partial
from pathlib import Path

import pytest

from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.core.fabric.impact.impact import impact
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import ReportedSan as Told
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.report import fabric as report
from pathfleet.core.wire.wire import stamp
from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Node
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.lab.maps.replies import Replies
from pathfleet.system.fabric import connections
from pathfleet.system.maps.sysfs import Sysfs
from tests.core.fabric.reports import causes
from tests.lab.shapes import ISCSI, SHAPES, interfaces, text


class Host:
    """An agent that reads the files of a simulated host."""

    def __init__(self, node: Node, directory: Path) -> None:
        self._node, self._directory = node, directory
        self._tree = Tree(node.kernel, directory / "sys")
        self._baseline = {wwid: len(map_.paths) for wwid, map_ in node.kernel.maps.items()}
        self.start()

    def start(self) -> None:
        self._sysfs = Sysfs(self._directory / "sys", clock=self._now)
        addresses = partial(interfaces, self._node.kernel)
        reader = connections.Connections(self._sysfs, clock=self._now, interfaces=addresses)
        self.agent = NodeConnections(reader, self._directory, clock=self._now)

    def _now(self) -> float:
        return self._node.kernel.clock.now

    def told(self) -> Told:
        self._tree.write()
        facts = Facts(ports=self._sysfs.ports(self._node.kernel.paths), baseline=self._baseline)
        verdicts = [judge(map_, facts) for map_ in maps.decode(b"".join(Replies(self._node.daemon).maps_json()))]
        self.agent.look(verdicts)
        self.report = report.decode(stamp(self.agent.content(verdicts, facts, {}), int(self._now())))
        return Told(self._node.name, self.report, tuple(sorted(verdict.map.uuid for verdict in verdicts)))


class Site:
    def __init__(self, written: str, directory: Path) -> None:
        self.san = San(san_file.load(written), sockets=str)
        self.hosts = {name: Host(node, directory / name) for name, node in self.san.nodes.items()}
        self.wait(1)

    def wait(self, seconds: float = 40) -> None:
        self.san.clock.advance(self.san.clock.now + seconds)
        self.graph = build(host.told() for host in self.hosts.values())
        self.causes = causes(self.graph, self.san.clock.now)

    def set(self, component: str, *, broken: bool = True) -> None:
        self.san.set_broken(component, broken=broken)
        self.wait()

    def hardware(self) -> list[str]:
        return [part.id for part in self.graph.parts.values() if part.kind != "connection"]

    def blamed(self) -> list[str]:
        return [cause.kind for cause in self.causes]

    def answers(self, kind: str) -> list[str]:
        parts = (part for part in self.graph.parts.values() if part.kind == kind)
        return [impact(self.graph, [part], self.causes).answer for part in parts]


@pytest.mark.parametrize("name", [name for name in SHAPES if name not in ("standby", "mounted")])
def test_a_failed_controller_is_the_one_cause_and_its_partner_must_stay(name: str, tmp_path: Path) -> None:
    site = Site(SHAPES[name], tmp_path)
    parts = site.hardware()
    assert (site.blamed(), site.answers("array"), site.answers("controller")) == ([], ["no"], ["without-spare"] * 2)
    site.set("box-ct0")
    for _ in ("failed", "removed by the kernel"):
        assert (site.blamed(), site.answers("controller")[1], site.hardware()) == (["controller"], "no", parts)
        site.wait(700)
    site.set("box-ct0", broken=False)
    assert (site.blamed(), site.answers("controller")) == ([], ["without-spare"] * 2)


@pytest.mark.parametrize(
    ("name", "component", "kind"),
    [
        *((name, "cable:n1-hba0", "host-port") for name in ("direct-fc", "sas", "offload", "iser", "ipv6")),
        *((name, "box-ct1-p0", "array-port") for name in ("target-per-lun", "redirect", "sessions")),
        ("vlan", "n1-nic0", "interface"),
        ("cards", "n1-card0", "adapter"),
        ("equal-domains", "b", "switch"),
        ("core-edge", "a", "switch-link"),
    ],
)
async def test_a_broken_part_is_the_cause_also_after_a_restart(
    name: str, component: str, kind: str, tmp_path: Path
) -> None:
    site = Site(SHAPES[name], tmp_path)
    site.set(component)
    before = [(cause.id, cause.state) for cause in site.causes]
    assert site.blamed() == [kind]
    for host in site.hosts.values():
        await host.agent.keep()
        host.start()
    site.wait()
    assert [(cause.id, cause.state) for cause in site.causes] == before


@pytest.mark.parametrize("name", ["fc", "iscsi", "offload", "iser"])
async def test_a_host_that_boots_while_its_switch_is_dead_has_no_link(name: str, tmp_path: Path) -> None:
    site = Site(SHAPES[name], tmp_path)
    host = site.hosts["n1"]
    await host.agent.keep()
    for component, broken in (("n1", True), ("a", True), ("n1", False)):
        site.san.set_broken(component, broken=broken)
    host.start()
    site.wait()
    assert {port.link for port in host.report.initiators} == {"down", "up"}
    assert [(outage.found, outage.unlinked) for outage in host.report.outages] == [(True, True)]
    assert site.blamed() == ["switch" if name == "fc" else "fabric"]


def test_a_link_that_returns_without_a_login_is_up(tmp_path: Path) -> None:
    site = Site(SHAPES["fc"], tmp_path)
    site.set("cable:n1-hba0")
    faults.inflict(site.san, "logout", "n1-hba0")
    site.set("cable:n1-hba0", broken=False)
    assert [(cause.kind, cause.state) for cause in site.causes] == [("host-port", "isolated")]


def test_more_volumes_with_their_own_targets_add_no_parts(tmp_path: Path) -> None:
    few, many = (Site(text(f"{ISCSI}, target-per-lun = true", luns=n), tmp_path / str(n)) for n in (1, 9))
    assert [*many.graph.parts] == [*few.graph.parts]
    assert len(many.hosts["n1"].report.nexuses) == 4


@pytest.mark.parametrize("session", [1, 2])
def test_a_connection_works_while_one_of_its_sessions_does(session: int, tmp_path: Path) -> None:
    site = Site(text(f"{ISCSI}, sessions = 2, controllers = 1, ports = 1"), tmp_path)
    site.set(f"n1-hba0>box-ct0-p0#{session}")
    assert (site.blamed(), site.answers("host-port")) == ([], ["no", "no"])


def test_vlans_depend_on_their_interface_and_a_bond_on_its_last_one(tmp_path: Path) -> None:
    assert Site(SHAPES["vlan"], tmp_path / "vlan").answers("interface") == ["no", "no"]
    site = Site(SHAPES["bond"], tmp_path / "bond")
    site.set("b")
    assert site.answers("interface")[1] != "no"
    site.set("n1-nic0")
    assert site.answers("interface")[1] == "no"


def test_standby_paths_are_no_spare_and_take_over(tmp_path: Path) -> None:
    site = Site(SHAPES["standby"], tmp_path)
    assert (site.answers("controller"), site.answers("fabric")) == (["no"] * 2, ["without-spare"] * 2)
    site.set("box-ct0")
    assert site.blamed() == ["controller"]
    assert {*"".join(site.hosts["n1"].report.profiles)} == {"u", "d"}


def test_paths_that_a_controller_refuses_have_its_alua_state(tmp_path: Path) -> None:
    site = Site(SHAPES["iscsi"], tmp_path)
    faults.inflict(site.san, "alua", "lun1", "box-ct1=unavailable")
    site.wait()
    assert [(cause.part and cause.part.kind, cause.access) for cause in site.causes] == [
        ("controller", ("unavailable",))
    ]


@pytest.mark.parametrize("array", ["", ISCSI], ids=["removed", "without address"])
async def test_a_mounted_disk_keeps_its_failed_connection_over_a_restart(array: str, tmp_path: Path) -> None:
    site = Site(text(array, lun=' }, { name = "raw", size = "1G", mount = "/mnt"'), tmp_path)
    assert site.answers("fabric") == ["no", "without-spare"]
    site.set("box-ct0-p0")
    site.wait(700)
    host = site.hosts["n1"]
    await host.agent.keep()
    host.start()
    site.wait()
    assert [(disk.users, host.report.nexuses[disk.over][2]) for disk in host.report.bare] == [(("/mnt",), "gone")]
