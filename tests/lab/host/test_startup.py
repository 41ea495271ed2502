"""A simulated host boots as its files say."""

from pathlib import Path

import pytest

from pathfleet.core.fabric.state.boot_forecast import forecast
from pathfleet.core.facts.boot.outlook import NextBoot
from pathfleet.errors import SettingsError
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.host.node import facts_of
from pathfleet.lab.host.startup import SECRET
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.system.boot import files
from pathfleet.system.facts import facts
from pathfleet.system.maps.sysfs import Sysfs
from tests.lab import shapes
from tests.lab.bench import SMALL, Bench

BOTH = san_file.ready()["nvme"]


def state(bench, host="pve1"):
    """Return the paths of each map, and the number of NVMe controllers."""
    kernel = bench.san.nodes[host].kernel
    return sorted(len(each.paths) for each in kernel.maps.values()), len(kernel.nvme.controllers)


def reboot(bench):
    bench.inflict("break", "pve1")
    bench.relieve("break", "pve1")


WHOLE = ([4, 4, 4], 4)


@pytest.mark.parametrize("has_files", [False, True])
@pytest.mark.parametrize(
    ("fault", "after"),
    [
        (("manual", "array1-ct0-p0", "pve1"), ([3, 3, 3], 4)),
        (("manual", "array1", ""), ([], 4)),
        (("manual", "flash-ct1", "pve1"), ([4, 4, 4], 2)),
        (("manual", "flash", "pve2"), WHOLE),
        (("disabled", "pve1", "open-iscsi"), ([], 4)),
        (("disabled", "pve1", "nvmf-autoconnect"), ([4, 4, 4], 0)),
        (("disabled", "pve1", "multipathd"), ([], 4)),
        (("unlisted", "vm2", "pve1"), ([4, 4], 4)),
        (("fstab", "vm2", "pve1=disk"), WHOLE),
        (("fstab", "vm2", "pve1=nofail"), WHOLE),
    ],
    ids=str,
)
def test_a_fault_waits_for_a_reboot_and_its_repair_lasts(fault, after, has_files, tmp_path):
    bench = Bench(BOTH, tmp_path if has_files else None)
    bench.inflict(*fault)
    assert state(bench) == WHOLE
    reboot(bench)
    assert (state(bench), state(bench, "pve3")) == (after, WHOLE)
    bench.relieve(*fault)
    assert state(bench) == WHOLE
    reboot(bench)
    assert (state(bench), bench.san.nodes["pve1"].kernel.mounts) == (WHOLE, {})


@pytest.mark.parametrize("array", ["array1", "flash"])
def test_a_login_by_hand_lasts_until_the_next_reboot(array):
    bench = Bench(BOTH)
    bench.inflict("manual", array)
    reboot(bench)
    lost = state(bench)
    bench.relieve("logout", array)
    assert state(bench) == WHOLE
    reboot(bench)
    assert state(bench) == lost != WHOLE


def test_a_fault_of_all_hosts_outlasts_the_repair_of_one():
    bench = Bench(BOTH)
    bench.inflict("manual", "array1")
    bench.inflict("manual", "array1", "pve1")
    bench.relieve("manual", "array1", "pve1")
    reboot(bench)
    assert state(bench) == ([], 4)


@pytest.mark.parametrize(("text", "lun", "boots"), [(BOTH, "vm1", False), (BOTH, "ns1", False), (SMALL, "vm1", True)])
def test_a_network_disk_without_netdev_stops_the_boot_until_it_is_repaired(text, lun, boots):
    bench = Bench(text)
    node = bench.san.nodes["pve1"]
    bench.inflict("fstab", lun, "pve1=local")
    reboot(bench)
    assert node.powered is boots
    bench.relieve("fstab", lun)
    assert (node.powered, state(bench)[0]) == (True, WHOLE[0])


def test_a_lun_without_a_map_is_mounted_on_one_path():
    bench = Bench(BOTH)
    mounts = bench.san.nodes["pve1"].kernel.mounts
    bench.inflict("fstab", "vm1", "pve1=uuid")
    bench.inflict("unlisted", "vm1", "pve1")
    assert mounts == {}
    reboot(bench)
    assert [*mounts.values()] == ["/mnt/vm-prod"]
    bench.relieve("unlisted", "vm1")
    assert (mounts, state(bench)) == ({}, WHOLE)


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        (("manual", "array1"), "needs iSCSI or NVMe/TCP"),
        (("disabled", "pve1", "sshd"), "UNIT is one of"),
        (("unlisted", "vm1", "nobody"), "no host 'nobody'"),
        (("fstab", "vm1", "pve1"), "KIND is one of"),
    ],
)
def test_an_impossible_fault_changes_nothing(fault, reason):
    bench = Bench()
    with pytest.raises(SettingsError, match=reason):
        bench.inflict(*fault)
    assert bench.san.applied == []


def test_the_files_follow_the_faults(tmp_path: Path):
    bench = Bench(BOTH)
    node = bench.san.nodes["pve1"]
    tree = Tree(node.kernel, tmp_path / "sys", node.startup)
    tree.write()
    link = tmp_path / "etc/systemd/system/sysinit.target.wants/open-iscsi.service"
    assert link.exists()
    for fault in (("manual", "array1-ct0-p0"), ("manual", "flash-ct0"), ("disabled", "pve1", "open-iscsi")):
        bench.inflict(*fault)
    tree.write()
    records = [each.read_text() for each in tmp_path.glob("var/lib/iscsi/nodes/*/*/*")]
    assert sorted("node.startup = manual" in each for each in records) == [False, False, False, True]
    assert all(SECRET in each for each in records)
    assert (tmp_path / "etc/nvme/discovery.conf").read_text().count("--traddr") == 2
    assert not link.is_symlink()


@pytest.mark.parametrize("shape", [*shapes.SHAPES, "nvme", "iscsi-and-nvme"])
def test_a_host_without_faults_has_nothing_to_predict(shape, tmp_path):
    text = {**shapes.SHAPES, "nvme": BOTH, "iscsi-and-nvme": san_file.ready()["iscsi"]}[shape]
    for node in Bench(text).san.nodes.values():
        found = facts_of(node)
        assert (forecast(found), found.unexamined) == (NextBoot(), ())
        Tree(node.kernel, tmp_path / node.name / "sys", node.startup).write()
        told = facts.Outputs(boot=files.read(tmp_path / node.name))
        assert facts.facts_of(node.name, 0, Sysfs(tmp_path / node.name / "sys"), told).boot == found.boot


def test_a_demo_starts_with_the_faults_of_its_topology(tmp_path: Path):
    topology = san_file.load(SMALL + 'faults = [{ fault = "unlisted", component = "vm1", value = "pve2" }]')
    assert san_file.load(san_file.dump(topology)) == topology
    Demo.prepared(topology, tmp_path)
    listed = [
        topology.luns[0].wwid in (tmp_path / host / "etc/multipath/wwids").read_text() for host in ("pve1", "pve2")
    ]
    assert listed == [True, False]
