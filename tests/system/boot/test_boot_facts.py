"""The prediction of the next boot from the files and the sysfs of a host."""

import asyncio
import gzip
import json
import lzma
import os
import shutil
import subprocess

import msgspec
import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.agent.doctor.last_lvm_scan import LastScan
from pathfleet.core.doctor import local
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.fabric.model.untried import changes
from pathfleet.core.fabric.state.boot_forecast import Maps, forecast
from pathfleet.core.fabric.state.boot_logins import Logins
from pathfleet.core.facts.boot import left_out
from pathfleet.core.facts.boot.facts import ENTRIES, RECORDS, BootFacts, Session
from pathfleet.core.facts.boot.outlook import NextBoot
from pathfleet.core.facts.node_facts import Lvm, LvmDevice, LvmGroup
from pathfleet.core.report.notes import CLUSTER, Notes
from pathfleet.core.storage import storagecfg
from pathfleet.executor.doctor.boot_changes import BootChanges
from pathfleet.executor.doctor.private_files import watching
from pathfleet.system.boot import files as boot_files
from pathfleet.system.boot import logins
from pathfleet.system.boot.initramfs import with_initramfs
from pathfleet.system.facts.examine import signs
from pathfleet.system.facts.facts import Outputs
from pathfleet.system.maps.sysfs import Sysfs
from tests.core.examined import advice
from tests.system.boot_host import EUI, IQN, NQN, SECRET, WHOLE, WWID, A, B, Host, cpio


@pytest.fixture
def host(tmp_path):
    return Host(tmp_path)


def test_a_host_without_faults_publishes_an_empty_prediction(host):
    assert (host.advice(), host.facts().unexamined) == ({}, ())
    assert msgspec.json.encode(local.examination(host.facts()).boot) == b"{}"


def test_a_file_system_without_systemd_gives_no_prediction(tmp_path):
    assert boot_files.read(tmp_path) is None


def test_a_manual_record_is_named_with_its_effect_and_command(host):
    host.record(B, "manual")
    (found,) = host.advice().values()
    assert found.seen == (
        f"node.startup is manual in the node record of {IQN} at {B}:3260. After a reboot, LUN {WWID} has 1 of 2 paths"
    )
    assert (
        found.remedy == f"On n1, run `iscsiadm -m node -T {IQN} -p {B}:3260 -o update -n node.startup -v automatic`."
    )
    assert (found.advice, found.plugin, found.luns) == (True, "OK", (WWID,))


def test_a_plain_host_with_only_manual_records_is_warned(host):
    host.record(A, "manual")
    host.record(B, "manual")
    found = host.advice()["iscsi-login-not-at-boot"]
    assert found.seen.endswith("has no path")
    assert found.remedy.count("`iscsiadm") == 2


@pytest.mark.parametrize(
    "at",
    [
        "etc/iscsi/nodes/{}/{},3260,1/default",
        "etc/iscsi/nodes/{}/{},3260",
        "var/lib/iscsi/nodes/{}/{},3260,-1/default",
    ],
)
@pytest.mark.parametrize(
    ("startup", "more", "paths"),
    [
        ("automatic", "", WHOLE),
        ("manual", "", (1, 0)),
        ("manual", "node.conn[0].startup = automatic", WHOLE),
        ("manual", "#node.startup = automatic", (1, 0)),
        ("manual", "  node.startup   =   automatic \r", WHOLE),
        ("onboot", "", (1, 1)),
        ("Automatic", "", (1, 1)),
        ("automatic", f"node.conn[0].address = {B}\nnode.name = {IQN}", WHOLE),
        ("automatic", "node.conn[0].address = 10.0.2.99", (1, 1)),
        ("automatic", "node.leading_login = Yes", (1, 0)),
    ],
)
def test_records_count_in_each_layout(host, at, startup, more, paths):
    host.record(B).unlink()
    host.record(B, startup, more, at)
    assert host.paths() == paths


@pytest.mark.parametrize(
    ("asked", "recorded", "portal"),
    [
        ("fd00:0000:0000:0000:0000:0000:0000:0001", "fd00::1", "'[fd00::1]:3260'"),
        ("san.example", "SAN.example", "SAN.example:3260"),
    ],
)
def test_a_record_can_have_an_ipv6_address_or_a_host_name(host, asked, recorded, portal):
    host.session(2, "sdb", asked)
    host.record(recorded)
    assert host.paths() == WHOLE
    host.record(recorded, "manual")
    assert f" -p {portal} " in host.advice()["iscsi-login-not-at-boot"].remedy


def test_each_iface_has_its_own_record(host):
    host.session(3, "sdc", A, "eth3")
    assert host.paths() == (2, 1)
    host.record(A, "manual", at="var/lib/iscsi/nodes/{}/{},3260,1/eth3")
    assert host.paths() == (2, 0)
    assert f"-p {A}:3260 -I eth3 -o update" in host.advice()["iscsi-login-not-at-boot"].remedy


def test_after_a_boot_nr_sessions_is_the_number_of_sessions_before_it(host):
    boot = host.facts().boot
    fate = Logins(replace(boot, sessions=())).fate
    sessions = [replace(boot.sessions[0], rank=rank) for rank in range(3)]
    before = [left_out.Had(session, ("lun",), faults=fate(session).faults) for session in sessions]
    faults = left_out.not_logged_in(before, fate, "".join).faults
    assert [(fault.kind, fault.value) for fault in faults] == [("sessions", "3")]


def test_a_second_session_needs_nr_sessions(host):
    host.session(3, "sdc", A)
    assert "-n node.session.nr_sessions -v 2`" in host.advice()["iscsi-login-not-at-boot"].remedy
    host.record(A, more="node.session.nr_sessions = 2")
    assert host.paths() == WHOLE


def test_records_of_two_databases_that_differ_decide_nothing(host):
    host.record(B, "manual", at="etc/iscsi/nodes/{}/{},3260,1/default")
    assert (host.paths(), host.advice()) == ((1, 1), {})


def test_a_record_without_a_session_is_no_fault_but_explains_its_absence(host):
    host.record("10.0.3.1", "manual")
    assert host.advice() == {}
    fate = Logins(host.facts().boot).fate(Session("iscsi", IQN, "10.0.3.1", "3260"))
    assert (fate.returns, fate.faults[0].kind) == (False, "manual")


@pytest.mark.parametrize("parent", ["rport-1:0-1", "end_device-1:0"])
def test_fibre_channel_and_sas_return_without_a_login_or_netdev(host, parent):
    host.session(1, "sda", A, parent=parent)
    host.session(2, "sdb", B, parent=parent)
    host.unit("open-iscsi", "disabled")
    host.write("etc/fstab", "/dev/mapper/erp /srv ext4 defaults 0 2\n")
    assert forecast(host.facts()) == NextBoot()
    host.unit("multipathd", "disabled")
    assert host.advice()["service-not-at-boot"].seen.endswith("has no map, and /srv stops the node in emergency mode")


@pytest.mark.parametrize(
    ("units", "paths", "command"),
    [
        ({"open-iscsi": "disabled"}, (0, 0), "systemctl enable open-iscsi.service"),
        (
            {"open-iscsi": "masked"},
            (0, 0),
            "systemctl unmask open-iscsi.service && systemctl enable open-iscsi.service",
        ),
        ({"iscsid": "disabled"}, WHOLE, None),
        ({"iscsid": "disabled", "iscsid.socket": "masked"}, (0, 2), None),
        ({"iscsid": "enabled", "iscsid.socket": "masked"}, WHOLE, None),
        ({"iscsid": "masked"}, (0, 0), "systemctl unmask iscsid.service && systemctl enable iscsid.service"),
        ({"open-iscsi": "absent"}, (0, 2), None),
        ({"open-iscsi": "absent", "iscsi": "enabled"}, WHOLE, None),
        ({"open-iscsi": "absent", "iscsi": "disabled"}, (0, 0), "systemctl enable iscsi.service"),
        ({"open-iscsi": "absent", "iscsi": "disabled", "iscsi-starter": "enabled"}, WHOLE, None),
        (
            {"open-iscsi": "absent", "iscsi": "disabled", "iscsi-starter": "disabled"},
            (0, 0),
            "systemctl enable iscsi-starter.service",
        ),
        ({"remote-fs.target": "disabled"}, WHOLE, None),
        (
            {"open-iscsi": "absent", "iscsi": "enabled", "remote-fs.target": "disabled"},
            (0, 0),
            "systemctl enable remote-fs.target",
        ),
        (
            {"open-iscsi": "absent", "iscsi": "enabled", "iscsi-starter": "enabled", "remote-fs.target": "disabled"},
            WHOLE,
            None,
        ),
        ({"nvmf-autoconnect": "disabled"}, WHOLE, None),
        ({"multipathd": "disabled"}, (2, 0), "systemctl enable multipathd.service"),
        ({"multipathd": "disabled", "multipathd.socket": "enabled"}, (2, 0), None),
    ],
    ids=str,
)
def test_the_units_of_debian_rhel_and_sles_count(host, units, paths, command):
    for name, state in units.items():
        host.unit(name, state)
    assert host.paths() == paths
    assert [each.remedy for each in host.advice().values()] == [f"On n1, run `{command}`."] * bool(command)


def test_a_unit_that_another_one_starts_is_no_fault(host):
    host.unit("multipathd", "disabled")
    host.unit("hypervisor", text="[Unit]\nRequires=time-sync.target multipathd.service\n")
    assert (host.advice(), forecast(host.facts()).outcomes[0].map) == ({}, None)


@pytest.mark.parametrize(
    ("line", "is_off"),
    [('X="quiet nompath"', True), ("X=multipath=off", False), ('X="a multipath=off"', True), ('#X="nompath"', False)],
)
def test_the_next_command_line_can_turn_multipath_off(host, line, is_off):
    host.write("etc/default/grub", f"{line}\n")
    assert ["/etc/default/grub" in each.seen for each in host.advice().values()] == [True] * is_off


OWNERS = {
    "kubelet": lambda host: host.unit("kubelet"),
    "Cinder": lambda host: host.unit("openstack-nova-compute"),
    "Pacemaker": lambda host: host.unit("pacemaker", "disabled"),
    "Proxmox VE in an audit": lambda host: host.unit("pvestatd"),
    "iBFT": lambda host: host.write("sys/firmware/ibft/target0/target-name", IQN),
    "initramfs": lambda host: host.write("etc/iscsi/iscsi.initramfs", f"ISCSI_PASSWORD={SECRET}\n"),
    "root": lambda host: host.mount("254:2", "/"),
    "rc.local": lambda host: host.write("etc/rc.local", "/sbin/iscsiadm -m node --login\n"),
    "libvirt": lambda host: host.write(
        "etc/libvirt/storage/autostart/a.xml", f"<pool type='iscsi'>\n<device path='{IQN}'/>"
    ),
    "a unit": lambda host: (
        host.unit("san"),
        host.write("etc/systemd/system/san.service", "[Service]\nExecStart=/opt/san.sh\n"),
        host.write("opt/san.sh", f"iscsiadm -m node -T x -l # {SECRET}\n"),
    ),
}


@pytest.mark.parametrize("owner", OWNERS)
def test_the_sessions_of_another_owner_are_not_known_and_no_fault(host, owner):
    host.record(A, "manual")
    host.record(B, "manual")
    OWNERS[owner](host)
    assert (host.paths(), host.advice()) == ((0, 2), {})
    assert forecast(host.facts()).outcomes[0].doubt.endswith("may connect it")
    assert b"c2VjcmV0" not in msgspec.json.encode(host.facts())


def test_what_opens_no_such_session_is_no_owner(host):
    host.record(A, "manual")
    host.record(B, "manual")
    host.unit("kubelet", "disabled")
    host.unit("stacd")
    host.write("sys/firmware/ibft/target0/target-name", "iqn.2003-01.org.example:boot")
    host.write("etc/rc.local", "# iscsiadm -m node -l\niscsiadm -m session --rescan\n")
    assert host.paths() == (0, 0)


def test_mixed_records_of_one_target_are_a_fault_beside_kubernetes(host):
    host.unit("kubelet")
    host.record(B, "manual")
    assert host.paths() == (1, 0)


@pytest.mark.parametrize(
    ("storage", "paths"),
    [
        (f"iscsi: san\n\tportal {A}\n\ttarget {IQN}\n", WHOLE),
        (f"iscsi: san\n\tportal {A}\n\ttarget {IQN}\n\tnodes n2\n", (0, 0)),
        (f"iscsi: san\n\tportal {A}\n\ttarget {IQN}\n\tdisable\n", (0, 0)),
        (f"iscsi: san\n\tportal {A}\n\ttarget {IQN}2\n", (0, 0)),
        ("purestorage: pure\n\taddress x\n", (0, 2)),
        ("", (0, 0)),
    ],
)
def test_proxmox_ve_logs_in_to_its_storages(host, storage, paths):
    host.unit("pvestatd")
    host.record(A, "manual")
    host.record(B, "manual")
    assert host.paths(f"dir: local\n\tpath /var/lib/vz\n\n{storage}") == paths


@pytest.mark.parametrize(("more", "is_reset"), [("", True), ("\tdisable\n", False)])
def test_a_remedy_outlasts_the_discovery_for_another_target(host, more, is_reset):
    host.record(B, "manual")
    storages = storagecfg.parse(f"iscsi: san\n\tportal {A}\n\ttarget {IQN}2\n{more}")
    (finding,) = host.advice(storages=storages).values()
    for remedy in finding.remedy, changes(forecast(host.facts(), storages).faults):
        assert ("set the same in /etc/iscsi/iscsid.conf" in remedy) is is_reset


CHAP, TWO_SESSIONS = f"node.session.auth.password = {SECRET}\n", "node.session.nr_sessions = 2\n"


@pytest.mark.parametrize(
    ("startup", "record", "conf", "paths", "step"),
    [
        ("manual", TWO_SESSIONS, CHAP + TWO_SESSIONS, WHOLE, ""),
        ("manual", "", CHAP + TWO_SESSIONS, WHOLE, ""),
        ("manual", TWO_SESSIONS, f"#{CHAP}{TWO_SESSIONS}", (0, 0), "copy the missing settings"),
        ("manual", TWO_SESSIONS, CHAP.replace(" ", ""), (0, 0), "copy the missing settings"),
        ("manual", TWO_SESSIONS, CHAP.replace(SECRET, "new") + TWO_SESSIONS, (0, 3), ""),
        ("manual", TWO_SESSIONS, CHAP, (2, 0), "copy the missing settings"),
        ("manual", "", CHAP, (2, 0), "set the same in"),
        ("automatic", TWO_SESSIONS, "", WHOLE, ""),
        ("automatic", "", CHAP + TWO_SESSIONS, (2, 0), "nr_sessions -v 2"),
    ],
)
def test_proxmox_ve_logs_in_with_iscsid_conf(host, *, startup, record, conf, paths, step):
    storage = f"iscsi: san\n\tportal {A}\n\ttarget {IQN}\n"
    host.session(3, "sdc", A)
    host.record(A, startup, record)
    host.record(B, startup)
    host.write("etc/iscsi/iscsid.conf", conf)
    assert host.paths(storage) == paths
    findings = host.advice(storages=storagecfg.parse(storage)).values()
    assert [step in finding.remedy for finding in findings] == [True] * bool(step)
    assert SECRET not in repr(host.facts())


def test_proxmox_ve_connects_to_the_portals_of_its_storages(host):
    host.namespace()
    assert host.paths(f"nvmeof: fast\n\tsubsysnqn {NQN}\n\tportals {A},{B}:4420\n") == WHOLE


def test_luns_on_demand_are_no_fault(host):
    host.record(B, "manual")
    host.write("etc/multipath/wwids", "")
    assert len(host.advice()) == 2
    assert host.advice(notes=Notes(on_demand=(CLUSTER,))) == {}


FIRST = f"--transport=tcp --traddr={A} --trsvcid=4420\n"


@pytest.mark.parametrize(
    ("line", "paths"),
    [
        (f"-t tcp -a {B} -s 4420", WHOLE),
        (f"-ttcp -a{B} -s4420 -l -1", WHOLE),
        (f"--transport tcp --traddr {B} --trsvcid 4420 --dhchap-secret={SECRET} # fabric B", WHOLE),
        (f"-t tcp -a {B} -s 8009", WHOLE),
        (f"-t tcp -a {B}", (1, 1)),
        (f"-t tcp -a {B} -s 4420 -n nqn.2014-08.org.nvmexpress.discovery", WHOLE),
        (f"-t tcp -a {B} -s 4420 -w 10.0.2.9", (1, 1)),
        (f"-t tcp -a {B} --trsvid=4420", (1, 1)),
        (f"-t tcp -a {B} -s 4420 --ctrl-los-tmo=-1", (1, 1)),
        (f"# -t tcp -a {B} -s 4420", (1, 0)),
        ("  # fabric B", (1, 0)),
        (f"-t tcp -a {B} -s 4421", (1, 0)),
        (f"-t rdma -a {B} -s 4420", (1, 0)),
        ("-t fc -a nn-0x1:pn-0x2", (1, 0)),
        ("-t tcp -a san.example -s 4420", (1, 1)),
        ("-t tcp -a 10.0.9.9 -s 8009", (1, 1)),
        (f"-t tcp -a {B} -s 4420 -n {NQN}", (1, 1)),
        (f"-t tcp -a {B} -s 4420\r", (1, 1)),
        (f"-t tcp -a {SECRET}", (1, 1)),
        (SECRET, (1, 1)),
    ],
)
def test_the_lines_of_discovery_conf_count(host, line, paths):
    host.namespace()
    host.write("etc/nvme/discovery.conf", f"{FIRST}\n{line}\n")
    assert host.paths() == paths
    assert b"c2VjcmV0" not in msgspec.json.encode(host.facts())


def test_an_array_may_announce_a_port_at_another(host):
    host.namespace("NetApp ONTAP Controller")
    assert host.paths() == (0, 0)
    host.write("etc/nvme/discovery.conf", FIRST)
    assert (host.paths(), host.advice()) == ((1, 1), {})


def test_the_remedy_adds_a_port_also_after_a_line_without_an_end(host):
    host.namespace()
    host.write("etc/nvme/discovery.conf", FIRST.strip())
    host.follow(host.advice()["nvme-connect-not-at-boot"].remedy)
    assert host.paths() == WHOLE


def test_config_json_counts_and_keeps_its_keys(host):
    host.namespace()
    ports = [{"transport": "tcp", "traddr": each, "trsvcid": "4420", "dhchap_key": SECRET} for each in (A, B)]
    text = json.dumps([{"hostnqn": "x", "dhchap_key": SECRET, "subsystems": [{"nqn": NQN, "ports": ports}]}])
    host.write("etc/nvme/config.json", text)
    assert host.paths() == WHOLE
    host.write("etc/nvme/config.json", text[:-9])
    assert (host.paths(), host.advice()) == ((0, 2), {})
    assert [(each.what, each.why) for each in host.facts().unexamined] == [
        (ENTRIES, "/etc/nvme/config.json is not understood")
    ]


@pytest.mark.parametrize(("first", "ports"), [("tcp", ["8009"] * 2), ("tcp -s 4420", ["4420"]), ("rdma", ["4420"])])
def test_a_line_without_a_port_is_unclear_after_another_port(first, ports):
    unread = {}
    found = logins.entries({boot_files.DISCOVERY: f"-a {A} -t {first}\n-a {B} -t tcp\n"}, unread)
    assert ([login.to.port for login in found], bool(unread)) == (ports, len(ports) == 1)


def test_a_unit_with_reversed_conditions_may_not_connect(host):
    host.namespace()
    host.write("etc/nvme/discovery.conf", FIRST + FIRST.replace(A, B))
    host.unit("nvmf-autoconnect", text="ConditionPathExists=|!/etc/nvme/config.json\n")
    assert host.paths() == WHOLE
    host.write("etc/nvme/config.json", "[]")
    assert host.paths() == (0, 2)


@pytest.mark.parametrize(("policy", "returns"), [("strict", False), ("on", True), ("smart", True), ("off", True)])
def test_wwids_counts_by_the_effective_policy_without_an_allowlist(host, policy, returns):
    host.policy = policy
    host.write("etc/multipath/wwids", "")
    assert Maps(host.facts()).fate(WWID).returns is returns
    assert [each.remedy for each in host.advice().values()] == [
        f"To keep the map, run `multipath -a {WWID}` on n1."
    ] * (not returns)


def test_a_mount_by_uuid_without_a_map_is_part_of_that_one_finding(host):
    host.write("etc/multipath/wwids", "")
    host.write("etc/fstab", 'UUID="12-34" /srv ext4 _netdev 0 2\n')
    host.link("dev/disk/by-uuid/12-34", "../../dm-0")
    (found,) = host.advice().values()
    assert "/srv is then mounted from one path" in found.seen
    assert forecast(host.facts()).one_path == ("/srv",)


@pytest.mark.parametrize(
    ("line", "code"),
    [
        ("/dev/mapper/erp /srv ext4 defaults 0 2", "fstab-without-netdev"),
        ("/dev/mapper/erp-part1\t/srv/\text4\tnofail,fail", "fstab-without-netdev"),
        ("  /dev/my-vg/data /srv xfs noauto,auto 0 0", "fstab-without-netdev"),
        (f"/dev/disk/by-id/dm-uuid-mpath-{WWID} /srv ext4 ro 0 0", "fstab-without-netdev"),
        ("LABEL=data /mnt/a.b ext4 defaults 0 2", "fstab-without-netdev"),
        ("/dev/sda1 /mnt/a.b ext4 _netdev 0 2", "fstab-unstable-name"),
        ("/dev/dm-2 /mnt/a.b ext4 nofail 0 2", "fstab-unstable-name"),
        ("/dev/disk/by-path/ip-1 /mnt/a.b ext4 _netdev 0 2", "fstab-unstable-name"),
        ("/dev/mapper/erp /srv ext4 _netdev 0 2", None),
        ("/dev/mapper/erp /srv ext4 nofail 0 2", None),
        ("/dev/mapper/erp /srv ext4 x-systemd.automount 0 2", None),
        ("/dev/mapper/erp /srv ocfs2 defaults 0 0", None),
        ("/dev/sda /srv ext4 noauto 0 2", None),
        ("#/dev/sda /srv ext4 defaults 0 2", None),
        ("/dev/sdz1 /boot ext4 defaults 0 2", None),
        ("/mnt/a.b /srv none bind 0 0", None),
        (f"//nas/share /srv cifs password={SECRET} 0 0", None),
    ],
)
def test_the_lines_of_fstab_count_and_their_remedies_change_no_other(host, line, code):
    other = "/dev/vda2 /mnt/aXb ext4 defaults 0 2\n"
    host.mount("254:2", "/mnt/a.b")
    file = host.write("etc/fstab", f"{other}{line}\n")
    found = host.advice()
    assert [*found] == [code] * bool(code)
    assert bool(forecast(host.facts()).stops) is (code == "fstab-without-netdev")
    assert b"c2VjcmV0" not in msgspec.json.encode(host.facts())
    for each in found.values():
        host.follow(each.remedy)
    assert host.advice() == {}
    assert file.read_text().startswith(other)
    assert len(file.read_text().split()) == len(f"{other}{line}".split())


def test_the_remedy_adds_options_to_a_line_without_any(host):
    host.write("etc/fstab", "/dev/mapper/erp /srv xfs\n")
    host.follow(host.advice()["fstab-without-netdev"].remedy)
    assert host.advice() == {}


@pytest.mark.parametrize("source", ["UUID=dead", "/dev/mapper/mpathq", "/dev/vdz1"])
def test_a_needed_device_that_is_not_there_leaves_the_boot_in_doubt(host, source):
    host.write("etc/fstab", f"{source} /spare xfs nofail\n{source} /old xfs defaults 0 2\n")
    assert forecast(host.facts()).doubt.startswith("the device in line 2 of /etc/fstab is not found")
    host.mount("252:1", "/old")
    assert forecast(host.facts()) == NextBoot()


@pytest.mark.parametrize(
    ("text", "returns"),
    [
        (f"blacklist {{\nwwid {WWID}\n}}\n", False),
        (f"blacklist {{\nwwid .*\n}}\nblacklist_exceptions {{\nwwid {WWID}\n}}\n", True),
        ("blacklist {\nwwid other\n}\n", True),
        ("blacklist {\ndevice {\nvendor LIO\n}\n}\n", None),
    ],
)
def test_a_blacklist_that_multipathd_has_not_read_counts(host, text, returns):
    host.write("etc/multipath.conf", text)
    assert Maps(host.facts()).fate(WWID).returns is returns


def test_a_path_that_its_map_holds_stops_the_boot_also_on_fibre_channel(host):
    host.session(1, "sda", A, parent="rport-1:0-1")
    host.write("etc/fstab", "/dev/sda /srv ext4 defaults 0 2\n")
    assert [each.seen for each in host.advice().values()] == [
        "/etc/fstab mounts /srv from /dev/sda. After a reboot, the node stops in emergency mode"
    ]


def test_a_disk_name_that_is_not_mounted_gets_no_guessed_replacement(host):
    host.write("etc/fstab", "/dev/sdb /srv ext4 _netdev 0 2\n")
    assert "sed" not in host.advice()["fstab-unstable-name"].remedy


def test_a_namespace_needs_netdev_and_a_lasting_name(host):
    host.namespace()
    host.mount("259:0", "/fast")
    file = host.write("etc/fstab", "/dev/nvme0n1 /fast xfs defaults 0 0\n")
    for code in ("fstab-unstable-name", "fstab-without-netdev"):
        host.follow(host.advice()[code].remedy)
    assert file.read_text() == f"/dev/disk/by-id/nvme-{EUI} /fast xfs _netdev,defaults 0 0\n"


def test_an_unreadable_record_is_not_examined_and_keeps_the_earlier_advice(host):
    file = host.record(B, "manual")
    before = local.examination(host.facts())
    file.unlink()
    file.symlink_to(file)
    assert (host.paths(), host.advice()) == ((0, 2), {})
    assert [(each.what, each.counts) for each in host.facts().unexamined] == [(RECORDS, True)]
    assert local.examination(host.facts(), Examined(0, earlier=before)).boot.faults == before.boot.faults


def test_no_secret_leaves_the_reader(host):
    host.record(B, SECRET).rename(
        host.root / os.fsdecode(f"var/lib/iscsi/nodes/{IQN}/{B},3260,1/\xff".encode("latin-1"))
    )
    facts = host.facts()
    told = (msgspec.json.encode(each).decode() for each in (facts, local.examination(facts)))
    assert "c2VjcmV0" not in "".join((*told, repr(Outputs(boot=boot_files.read(host.root)))))
    assert "has no valid node.startup" in facts.unexamined[0].why


@given(
    st.lists(st.sampled_from(["-t", "tcp", "-a", A, "-s", "-w", "-f", "-S", SECRET, "=", " ", "\n", "#", "[", "\0"]))
)
def test_any_text_is_read_without_an_error_or_a_secret(words):
    unread = {}
    texts = dict.fromkeys((boot_files.DISCOVERY, boot_files.CONFIG), " ".join(words))
    found = BootFacts(logins=tuple(logins.entries(texts, unread)), unread=unread)
    assert b"c2VjcmV0" not in msgspec.json.encode(found)


def test_the_signs_change_with_units_and_files(host):
    changes = (
        lambda: host.link("etc/systemd/system/multi-user.target.wants/iscsid.service", "x"),
        lambda: host.write("etc/fstab", "#"),
        lambda: host.write("etc/nvme/discovery.conf", "#"),
    )
    for change in changes:
        before = signs(host.root / "sys")
        host.write("etc/hosts", "")
        assert signs(host.root / "sys") == before
        change()
        assert signs(host.root / "sys") != before


async def test_the_executor_notices_a_changed_record_or_wwids_file(host):
    changed = asyncio.Event()
    async with asyncio.timeout(60), watching(host.root, changed.set, 0.01):
        for change in (lambda: host.record(B, "manual"), lambda: host.write("etc/multipath/wwids", "")):
            changed.clear()
            change()
            assert await changed.wait()


@pytest.mark.parametrize(
    ("change", "is_noticed"),
    [
        pytest.param(lambda host: host.record(B, "manual"), True, id="a record"),
        pytest.param(lambda host: host.write("etc/iscsi/nodes/iqn.x/a,3260", "#"), True, id="a record of Debian 12"),
        pytest.param(lambda host: host.write("etc/nvme/config.json", "[{}]"), True, id="config.json"),
        pytest.param(lambda host: host.write("etc/rc.local", "iscsiadm -m node -l"), True, id="a script"),
        pytest.param(lambda host: host.link("etc/systemd/system/iscsid.service", "/dev/null"), True, id="a unit"),
        pytest.param(lambda host: host.record(B, "automatic"), False, id="a discovery writes an equal record"),
    ],
)
async def test_the_executor_notices_other_contents_when_it_is_asked(host, change, is_noticed):
    host.record(B, "automatic")
    changes = BootChanges(host.root)
    await changes.look()
    change(host)
    await changes.look()
    assert (changes.noticed_at is not None) == is_noticed


IMAGE = {"init": "#!", "conf/initramfs.conf": "", "usr/sbin/lvm": "elf", "usr/sbin/multipath": "elf"}
ON_PARTITION = Lvm(
    (LvmDevice("dm-1", "pv", "my-vg"),), (LvmGroup("my-vg", None, ("data",)),), filters=("r|/dev/zd.*|",)
)


def with_image(host, image, lvm=ON_PARTITION, parent="rport-1:0-1"):
    """Return the facts of the host with this initramfs for its newest kernel."""
    host.session(1, "sda", A, parent=parent)
    host.session(2, "sdb", B, parent=parent)
    for name in ("vmlinuz-6.9.0", "initrd.img-6.9.0", "vmlinuz-6.12.0", "initrd.img-6.12.0.old-dkms"):
        host.write(f"boot/{name}", "other")
    host.write("boot/initrd.img-6.12.0", "").write_bytes(image)
    return with_initramfs(replace(host.facts(), lvm=lvm, lvm_skipped=lvm is None), Sysfs(host.root / "sys"), host.root)


def zstd(content):
    if not shutil.which("zstd", path="/usr/bin"):
        pytest.skip("needs zstd")
    return subprocess.run(["/usr/bin/zstd"], input=content, capture_output=True, check=True).stdout


@pytest.mark.parametrize("packed", [bytes, gzip.compress, lzma.compress, zstd])
def test_an_initramfs_that_lacks_the_wwid_of_a_volume_group_is_stale(host, packed):
    early = cpio({"kernel/x86/microcode/x.bin": "12345"})
    facts = with_image(host, early + packed(cpio(IMAGE | {"etc/multipath/wwids": "/other/\n"})))
    (found,) = (each for each in advice(Examined(0, facts={"n1": facts})) if each.code == "initramfs-stale")
    assert found.seen == f"/boot/initrd.img-6.12.0 lacks the WWID {WWID} of volume group my-vg"
    assert found.remedy == (
        "If I/O to any LUN of the node is queued or stalled, first restore it. "
        "On n1, run `update-initramfs -u -k all`."
    )
    rebuilt = with_image(host, early + packed(cpio(IMAGE | {"etc/multipath/wwids": f"/other/\n/{WWID}/\n"})))
    assert forecast(rebuilt) == NextBoot(initramfs=True)


@pytest.mark.parametrize(
    ("files", "more"),
    [
        (IMAGE, {"parent": None}),
        (IMAGE, {"lvm": Lvm()}),
        (IMAGE, {"lvm": replace(ON_PARTITION, groups=(LvmGroup("my-vg", False, ("data",)),))}),
        (IMAGE, {"lvm": replace(ON_PARTITION, filters=("a|mpath|", "r|.*|"))}),
        ({"init": "", "conf/initramfs.conf": "", "usr/sbin/multipath": ""}, {}),
    ],
)
def test_a_stale_initramfs_that_activates_no_group_on_a_path_is_no_fault(host, files, more):
    assert replace(forecast(with_image(host, cpio(files), **more)), initramfs=None) == NextBoot()


def test_without_lvm_the_current_initramfs_meets_the_groups_of_the_last_doctor(host):
    def predicted(listed, lvm):
        facts = with_image(host, cpio(IMAGE | {"etc/multipath/wwids": listed}), lvm)
        return scans.examination(replace(facts, physical_volumes={WWID: "u"}), Examined(0), None).boot

    scans = LastScan(None)
    assert predicted("", None).doubt == "the initramfs was not examined"
    stale = predicted("", ON_PARTITION)
    assert [fault.code for fault in stale.faults] == ["initramfs-stale"]
    assert predicted("", None) == stale
    assert predicted(f"/{WWID}/\n", None) == NextBoot(initramfs=True)


def test_an_initramfs_with_lvm_alone_is_not_known(host):
    found = forecast(with_image(host, cpio({"init": "", "conf/initramfs.conf": "", "usr/sbin/lvm": ""})))
    assert found == NextBoot(doubt="the initramfs has LVM but no multipath")


@pytest.mark.parametrize("image", [b"", b"junk", cpio(IMAGE)[:300], gzip.compress(cpio(IMAGE))[:60]], ids=len)
def test_a_damaged_initramfs_is_not_examined(host, image):
    facts = with_image(host, image)
    assert [each.what for each in facts.unexamined] == ["the initramfs"]
    assert forecast(facts) == NextBoot(doubt="the initramfs was not examined")


@pytest.mark.parametrize("daemon", [{}, {"usr/sbin/multipathd": "elf"}], ids=["Debian 12", "Debian 13"])
@pytest.mark.parametrize("policy", ["yes", "no", "on", "off", "strict", "greedy", "smart"])
def test_only_a_greedy_or_smart_multipathd_in_the_initramfs_needs_no_wwids(host, daemon, policy):
    files = IMAGE | daemon | {"etc/multipath.conf": f"defaults {{\n\tfind_multipaths {policy}\n}}\n"}
    codes = [fault.code for fault in forecast(with_image(host, cpio(files))).faults]
    assert codes == ([] if daemon and policy in ("greedy", "smart") else ["initramfs-stale"])


def test_a_manual_scan_logs_in_but_finds_no_lun(host):
    host.record(A, more="node.session.scan = auto")
    host.record(B, more="node.session.scan = manual")
    (found,) = host.advice().values()
    assert found.remedy.endswith(f"-p {B}:3260 -o update -n node.session.scan -v auto`.")
    assert host.paths() == (1, 0)
    assert Logins(host.facts().boot).fate(Session("iscsi", IQN, B, "3260")).returns
    assert host.paths(f"iscsi: san\n\tportal {A}\n\ttarget {IQN}\n") == WHOLE


@pytest.mark.parametrize("script", ["", "iscsiadm -m session -R", "echo 0 0 1 > /sys/class/scsi_host/host2/scan"])
def test_a_manual_scan_is_no_fault_beside_a_program_that_scans(host, script):
    host.record(B, more="node.session.scan = manual")
    host.write("etc/rc.local", script)
    host.unit("kubelet", "absent" if script else "enabled")
    assert (host.paths(), host.advice()) == ((1, 1), {})


@pytest.mark.parametrize("state", ["enabled", "disabled", "masked", "absent"])
def test_nvme_over_fibre_channel_is_known_to_return_only_with_its_unit(host, state):
    host.namespace()
    for number in range(2):
        host.write(f"sys/class/nvme/nvme{number}/transport", "fc")
    host.write("etc/fstab", f"/dev/disk/by-id/nvme-{EUI} /srv xfs defaults\n")
    host.unit("nvmefc-boot-connections", state)
    assert (host.paths(), host.advice()) == (WHOLE if state == "enabled" else (0, 2), {})


@pytest.mark.system
def test_too_many_records_name_the_limit_and_leave_fstab_readable(host):
    host.write("etc/fstab", "/dev/mapper/erp /srv xfs defaults\n")
    host.write("etc/nvme/discovery.conf", "#" * (2**20 + 1))
    record = host.record(A)
    for number in range(19_999):
        os.link(record, f"{record}{number}")
    files = boot_files.read(host.root)
    assert "/etc/fstab" in files.texts
    assert files.unread == {
        RECORDS: "there are more than 20,000 files, which is the limit",
        ENTRIES: "cannot read /etc/nvme/discovery.conf: larger than 1 MiB, which is the limit",
    }
