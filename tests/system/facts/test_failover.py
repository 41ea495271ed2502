"""Faults that wait for a failover: a live node and the audit's script find the same in the same files."""

import json
import os
import subprocess
import sys
from pathlib import Path

import msgspec
import pytest

from pathfleet.core.doctor import local
from pathfleet.core.doctor.rules import failover as rules
from pathfleet.core.facts.node_facts import Lvm, LvmDevice
from pathfleet.core.report import examination
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests.core.examined import column, found, healthy
from tests.features.audit.hosts import captured
from tests.features.audit.nvme_files import controllers, to
from tests.system.facts.iscsi_host import APART, WWIDS, Host

CODES = (
    *("interfaces-share-subnet", "mtu-differs", "sbd-timeout-short", "sanlock-timeout-short"),
    *("nvme-shutdown-hangs", "array-setting-harmful"),
)
TOGETHER = {"eth1": "10.0.1.9/24", "eth2": "10.0.1.8/24"}


def advice(*hosts):
    """Return the findings from what the nodes publish. Those of the doctor and of an audit must be the same."""
    facts = {each.root.name: each.facts() for each in hosts}
    values = {node: examination.encode(local.examination(each)) for node, each in facts.items()}
    columns = {node: column(node, examination=examination.decode(value)) for node, value in values.items()}
    published, fresh = (
        [finding for code in CODES for finding in found(healthy(columns=columns, facts=each), code)]
        for each in ({}, facts)
    )
    assert published == fresh
    audited = Audited(captured(**{each.root.name: each.output() for each in hosts})).document()
    assert {(each.code, each.seen) for each in audited.advice if each.code in CODES} == {
        (each.code, each.seen) for each in published
    }
    assert all(each.advice for each in published)
    return published


def test_a_host_without_these_faults_gets_no_advice_and_leaves_nothing_unexamined(tmp_path):
    hosts = [Host(tmp_path / name) for name in "ab"]
    assert (advice(*hosts), hosts[0].facts().failover.unread) == ([], ())


@pytest.mark.system
def test_the_arp_rule_predicts_what_a_real_kernel_does_and_its_remedy_ends_that(tmp_path):
    if os.geteuid() or subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode:
        pytest.skip("needs root for a network namespace")
    ends = (to("10.0.1.1", f",host_traddr=10.0.1.1{n},host_iface=san.{n}") for n in (1, 2))
    for path, text in controllers(*ends).items():
        (tmp_path / "sys" / path).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "sys" / path).write_text(text)
    command = ["unshare", "--net", "--mount", sys.executable, "-m", "tests.system.arp", tmp_path]
    results = json.loads(subprocess.check_output(command, cwd=Path(__file__).parents[3]))
    assert [each for each in results if each["predicted"] != each["harmed"] or each.get("remains")] == []
    assert {each["harmed"] for each in results} == {False, True}
    assert results[0]["seen"].startswith("san.1, san.2 are in 10.0.1.0/24, and ")


def conf(interface, **values):
    return {f"proc/sys/net/ipv4/conf/{interface}/{name}": value for name, value in values.items()}


ONE_CABLE = {f"sys/class/net/{name}/lower_eth0": "" for name in APART} | {"sys/class/net/eth0/device/x": 0}


@pytest.mark.parametrize(
    ("addresses", "files", "expected"),
    [
        (TOGETHER, {}, "eth1, eth2"),
        (TOGETHER, conf("eth1", arp_ignore=1), "eth2"),
        (TOGETHER, conf("default", arp_ignore=1), "eth1, eth2"),
        (TOGETHER, conf("all", arp_ignore=1), None),
        (TOGETHER, {"sys/class/net/eth2/master/ifindex": 9}, None),
        (TOGETHER, ONE_CABLE, None),
        ({"eth1": "fd00::9/64", "eth2": "fd00::8/64"}, {}, None),
        (APART | {"eth3": "10.0.1.7/24"}, {}, "eth3"),
        (APART | {"eth3": "10.0.1.7/24"}, {"sys/class/net/eth3/carrier": 0}, None),
        (APART | {"eth3": "10.0.3.7/24", "eth4": "10.0.3.8/24"}, {}, None),
    ],
    ids=["default", "one", "only new ones", "all", "VRF", "VLANs", "IPv6", "idle", "unplugged", "no storage"],
)
def test_interfaces_in_one_subnet(addresses, files, expected, tmp_path):
    seen = [each.seen.partition(", and ")[2] for each in advice(Host(tmp_path / "a", files, addresses))]
    assert seen == ([f"arp_ignore is 0 on {expected}"] if expected else [])


def test_unknown_arp_settings_are_not_examined_only_in_a_shared_subnet(tmp_path):
    hosts = [Host(tmp_path / n, conf("all", rp_filter=None), of) for n, of in (("a", APART), ("b", TOGETHER))]
    assert [[each.what for each in host.facts().unexamined] for host in hosts] == [[], ["the ARP settings"]]
    assert ["failover" in captured(n=each.output())[0].lacks for each in hosts] == [False, True]


def test_a_detour_is_not_reported_twice(tmp_path):
    host = Host(tmp_path / "a", {"sys/class/iscsi_host/host2/netdev": "(null)"}, TOGETHER)
    text = host.output().replace(
        "#pathfleet created", "route 10.0.1.2 10.0.1.8 - 10.0.1.2 dev eth1\n#pathfleet created"
    )
    audited = Audited(captured(a=text)).document()
    codes = {each.code for each in (*audited.problems, *audited.advice)}
    assert codes & {"route-leaves-elsewhere", *CODES} == {"route-leaves-elsewhere"}


@pytest.mark.system
def test_the_remedy_for_an_mtu_names_the_interface_that_differs_from_most(tmp_path):
    other = {"sys/class/net/eth3/mtu": 1500}, APART | {"eth3": "10.0.3.7/24"}
    hosts = Host(tmp_path / "a", *other), Host(tmp_path / "b", {}, other[1]), Host(tmp_path / "c")
    assert advice(*hosts) == []
    hosts[1].write({"sys/class/net/eth2/mtu": 1500})
    (finding,) = advice(*hosts)
    assert (finding.nodes, finding.seen) == (("b",), "10.0.2.0/24: 1500 on b/eth2; 9000 on a/eth2, c/eth2")
    assert "`ip link set dev eth2 mtu 9000` on b" in finding.remedy
    assert "`ping -M do -s 8972 PORTAL`" in finding.remedy


def test_a_failed_session_changes_nothing_in_the_published_networks(tmp_path):
    host = Host(tmp_path / "a")
    before = host.facts().failover.networks
    host.write({"sys/class/iscsi_host/host2/ipaddress": ""})
    assert host.facts().failover.networks == before != ()


def sbd(devices="/dev/mapper/lun0", more="SBD_PACEMAKER=no", timeout=5):
    return {
        "etc/sysconfig/sbd": f'#SBD_DEVICE=""\nSBD_DEVICE="{devices}"\nSBD_WATCHDOG_TIMEOUT=99\n{more}',
        "run/sbd.pid": 7,
        "sys/class/watchdog/watchdog0/state": "active",
        "sys/class/watchdog/watchdog0/timeout": timeout,
    }


@pytest.mark.parametrize(
    ("files", "luns"),
    [
        (sbd(), "lun0"),
        (sbd(f"/dev/disk/by-id/dm-uuid-part1-mpath-{WWIDS[1]}"), "lun1"),
        (sbd(f"/dev/disk/by-id/wwn-0x{WWIDS[2][1:]}-part1"), "lun2"),
        (sbd("/dev/mapper/lun0;/dev/mapper/lun1;/dev/vdb"), "lun0, lun1"),
        (sbd(more='SBD_OPTS="-W -P -P"'), "lun0"),
        (sbd("/dev/mapper/lun0;/dev/vdb;/dev/vdc"), None),
        (sbd("/dev/mapper/lun0;/dev/vdb"), None),
        (sbd("/dev/mapper/lun02"), None),
        (sbd(""), None),
        (sbd(more=""), None),
        (sbd(more="SBD_PACEMAKER=no\nSBD_OPTS=-P"), None),
        (sbd(timeout=12), None),
        (sbd() | {"run/sbd.pid": None}, None),
    ],
)
def test_sbd_is_judged_by_its_watchdog_and_only_where_it_would_reset_the_node(files, luns, tmp_path):
    host = Host(tmp_path / "a", files)
    findings = advice(host)
    seen = f"one lost path pauses {luns} for up to 15 s, and the watchdog timeout is 5 s"
    assert ([each.seen for each in findings], host.facts().failover.unread) == ([seen] if luns else [], ())
    assert all("-1 25 -4 50 create" in each.remedy for each in findings)


@pytest.mark.parametrize("file", ["class/watchdog/watchdog0/timeout", "class/iscsi_connection/connection1:0/ping_tmo"])
def test_an_unknown_time_of_sbd_is_not_examined(file, tmp_path):
    host = Host(tmp_path / "a", sbd(timeout=30) | {f"sys/{file}": None})
    assert (advice(host), [each.what for each in host.facts().unexamined]) == ([], ["the timeout of SBD"])


DOMAIN = "84dc4e3c--00fd--4263--84e8--fc246eeee6e9-ids"


@pytest.mark.parametrize(
    ("volume", "recovery", "files", "allowed"),
    [
        ("vg-lvmlock", 120, {}, 50),
        (DOMAIN, 120, {"etc/vdsm/vdsm.conf.d/9.conf": "[sanlock]\nio_timeout = 24"}, 120),
        (DOMAIN, 120, {"etc/vdsm/vdsm.conf.d/9.conf": "[sanlock]\nio_timeout = 27"}, None),
        ("vg-lvmlock", 120, {"etc/sanlock/sanlock.conf": "# io_timeout = 10\nio_timeout = 27"}, None),
        ("vg-lvmlock", 5, {}, None),
        ("vg-my--lvmlock", 120, {}, None),
        ("vg-ids", 120, {}, None),
    ],
)
def test_sanlock_counts_only_for_the_luns_below_its_leases(volume, recovery, files, allowed, tmp_path):
    files |= {"sys/block/dm-9/dm/name": volume, "sys/block/dm-9/slaves/dm-1": ""}
    findings = advice(Host(tmp_path / "a", files, recovery=recovery))
    seen = f"one lost path pauses lun1 for up to 130 s, and sanlock allows {allowed} s"
    assert [each.seen.partition(" with")[0] for each in findings] == ([seen] if allowed else [])
    assert all("`io_timeout` to 27 " in each.remedy for each in findings)


def with_nvme(root, files=None):
    own = controllers(*(to(f"10.0.{n}.1", f",src_addr=10.0.{n}.9") for n in (1, 2)))
    own |= {f"class/nvme/nvme{n}/fast_io_fail_tmo": "off" for n in (0, 1)}
    own |= {"block/nvme0n1/holders/dm-9": "", "block/dm-9/dm/uuid": "LVM-1", "block/dm-9/dm/name": "vg-data"}
    own = {f"sys/{path}": text for path, text in own.items()} | {"run/network/ifstate": "lo=lo\neth1=eth1\neth2=eth2"}
    own |= {f"{place}/lvm2-monitor.service": "" for place in ("usr/lib/systemd/system", WANTS)}
    return Host(root, own | (files or {}))


WANTS = "etc/systemd/system/sysinit.target.wants"


@pytest.mark.parametrize(
    "files",
    [
        {f"sys/class/nvme/nvme{n}/fast_io_fail_tmo": 5 for n in (0, 1)},
        {f"sys/class/nvme/nvme{n}/transport": "rdma" for n in (0, 1)},
        {"run/network/ifstate": None},
        {"run/network/ifstate": "eth0=eth0"},
        {"etc/network/interfaces": "no-auto-down eth1 eth2"},
        {f"{WANTS}/lvm2-monitor.service": None},
        {"sys/block/nvme0n1/holders/dm-9": None},
    ],
)
def test_a_shutdown_that_does_not_hang(files, tmp_path):
    assert advice(with_nvme(tmp_path / "a", files)) == []


def test_the_printed_command_ends_the_hang_of_the_shutdown(tmp_path):
    host = with_nvme(tmp_path / "a", {"etc/systemd/system/networking.service.d/a.conf": "ExecStop=/bin/x hunter2"})
    (finding,) = advice(host)
    assert (finding.code, finding.severity, "hunter2" in host.output()) == ("nvme-shutdown-hangs", "info", False)
    command = (
        finding.remedy.split("`")[1].replace("/etc/", f"{host.root}/etc/").removesuffix("systemctl daemon-reload")
    )
    subprocess.run(["sh", "-ec", command], check=True)
    assert advice(host) == []


@pytest.mark.parametrize(("device", "count"), [("nvme0n1", 1), ("sda", 0)])
def test_lvm_waits_for_each_namespace_that_it_scans(device, count, tmp_path):
    facts = with_nvme(tmp_path / "a", {"sys/block/nvme0n1/holders/dm-9": None}).facts()
    facts = msgspec.structs.replace(facts, lvm=Lvm((LvmDevice(device),)))
    assert len(found(healthy(facts={"a": facts}), rules.nvme_shutdown_hangs.code)) == count


DETECTS = "defaults {\ndetect_prio yes\n}\n"
PURE = 'devices {\ndevice {\nvendor "PURE"\nproduct "FlashArray"\ndetect_prio "no"\n}\n}\n'


@pytest.mark.parametrize(
    ("model", "config", "count"),
    [
        (("PURE", "FlashArray"), DETECTS, 1),
        (("PURE", "FlashArray"), DETECTS + PURE, 0),
        (("PURE", "FlashArray"), DETECTS.replace("yes", "no"), 0),
        (("PURE", "FlashArray"), DETECTS + PURE + "overrides {\ndetect_prio yes\n}\n", 1),
        (("NVME", "Pure Storage FlashArray"), DETECTS, 0),
        (("ACME", "Box"), DETECTS, 0),
    ],
)
def test_pure_needs_the_effective_detect_prio_off(model, config, count, tmp_path):
    findings = advice(Host(tmp_path / "a", model=model, config=config))
    assert [each.seen.partition(".")[0] for each in findings] == ["detect_prio is yes on a"] * count
    assert [each.remedy.startswith("Remove") for each in findings] == ["overrides" in config] * count


def test_ibm_needs_both_timeouts_on_every_path(tmp_path):
    inquiry = "sys/module/scsi_mod/parameters/inq_timeout"
    host = Host(tmp_path / "a", model=("IBM", "2145"))
    assert [each.what for each in host.facts().unexamined] == ["scsi_mod.inq_timeout"]
    timeouts = [f"sys/block/sd{lun}{n}/device/timeout" for lun in "abc" for n in "ab"]
    host.write({inquiry: 20} | dict.fromkeys(timeouts[1:], 180))
    command, answer = advice(host)
    assert command.seen.startswith("the SCSI command timeout is 30 on a. IBM FlashSystem and SVC needs 120")
    assert "On a, run `echo 70 > /sys/module/scsi_mod/parameters/inq_timeout`" in answer.remedy
    assert command.heading != answer.heading
    host.write({inquiry: 70, timeouts[0]: 120})
    assert advice(host) == []


def test_a_bundle_with_other_names_keeps_the_advice(tmp_path):
    files = sbd() | {"sys/class/net/eth2/mtu": 1500}
    captures = captured(a=Host(tmp_path / "a", files, TOGETHER, ("PURE", "FlashArray"), config=DETECTS).output())
    hidden = [*map(Anonymizer().capture, captures)]
    before, after = ({each.code for each in Audited(of).document().advice} & {*CODES} for of in (captures, hidden))
    assert (len(before), after) == (4, before)
    text = msgspec.json.encode(hidden).decode()
    assert [each for each in ("eth1", "10.0.1.", WWIDS[0]) if each in text] == []
