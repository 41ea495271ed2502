"""What lies between a LUN and its mount at the next boot: logical volumes, encryption and systemd's targets."""

import json

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.agent.doctor.last_lvm_scan import LastScan
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.reboot import RebootingNode, with_reboots
from pathfleet.core.fabric.state.boot_forecast import forecast
from pathfleet.core.facts.boot.outlook import Fault, NextBoot
from pathfleet.core.facts.node_facts import Lvm
from pathfleet.system.facts import examine_lvm
from tests.core.examined import advice
from tests.features.audit.hosts import captured, scripted
from tests.system.boot_host import SECRET, WWID, A, B, Host
from tests.system.lvm_runner import LVM, FakeRunner

VOLUME = "my-vg/data"
OFF = ("vg_autoactivation", "lv_autoactivation")
LIST = "auto_activation_volume_list"


@pytest.fixture
def host(tmp_path):
    found = Host(tmp_path)
    found.write("etc/fstab", f"/dev/{VOLUME} /srv xfs _netdev\n")
    return found


def examined(host, *obstacles):
    return replace(host.facts(), lvm=Lvm(obstacles={VOLUME: obstacles}))


def impact(boot):
    published = msgspec.json.decode(msgspec.json.encode(boot), type=NextBoot)
    return with_reboots(Impact(("node:n1",), "yes"), [RebootingNode("n1", [WWID], published)], None)


@pytest.mark.parametrize(
    ("fields", "setting", "obstacles"),
    [
        ({}, "read_only_volume_list=[]", ()),
        (dict.fromkeys(OFF, "0"), "", OFF),
        ({"lv_skip_activation": "1"}, "", ("lv_skip_activation",)),
        ({}, f"{LIST}=[]", (LIST,)),
        ({}, f'{LIST}=["my","my-vg/other","@*"]', (LIST,)),
        ({}, f'{LIST}=["pve","my-vg"]', ()),
        ({}, f'{LIST}=["{VOLUME}"]\n\tvolume_list="pve"', ("volume_list",)),
        ({"lv_tags": "a,b"}, f'{LIST}=["@b"]', ()),
        ({"vg_tags": "n1"}, 'volume_list=["@*"]', ("unclear",)),
        ({"vg_lock_type": "sanlock"}, "", ("unclear",)),
        ({}, "event_activation=0", ("unclear",)),
    ],
)
async def test_flags_and_lists_decide_what_lvm_activates(fields, setting, obstacles):
    report = json.dumps({"report": [{"vg": [{"vg_name": "my-vg", "lv_name": "data", **fields}]}]})
    found, _ = await examine_lvm.view(FakeRunner(vgs=report, lvmconfig=f"\t{setting}\n"), LVM, needed=[VOLUME])
    assert found.obstacles == {VOLUME: obstacles}
    assert bool(found.groups[0].volumes) == (obstacles in ((), ("unclear",)))


@pytest.mark.parametrize(
    ("options", "loss"),
    [
        ("defaults", "the boot ends in emergency mode, because it cannot mount /srv"),
        ("_netdev", "the node does not mount /srv"),
        ("nofail", "the node does not mount /srv"),
    ],
)
def test_a_volume_without_autoactivation_is_not_mounted(host, options, loss):
    host.session(1, "sda", A, parent="rport-1:0-1")
    host.session(2, "sdb", B, parent="rport-2:0-1")
    host.write("etc/fstab", f"/dev/{VOLUME} /srv xfs {options}\n")
    facts = examined(host, *OFF)
    (found,) = (one for one in advice(Examined(0, facts={"n1": facts})) if one.code == "volume-not-at-boot")
    assert found.remedy.startswith("If other hosts use the volume group, only add `noauto`")
    assert f"`vgchange --setautoactivation y my-vg` and `lvchange --setautoactivation y {VOLUME}`" in found.remedy
    assert ("emergency mode" in found.seen) == (options == "defaults")
    answer = impact(forecast(facts))
    assert [entry.text for entry in answer.after_reboot] == [f"after a reboot, {loss}"]
    assert "vgchange" not in answer.after_reboot[0].remedy
    assert answer.after_reboot_unknown == ()


@pytest.mark.parametrize(
    ("tag", "setting", "obstacles"), [("", "", ("unclear",)), ("n1", "", ()), ("", 'volume_list="my-vg"', ())]
)
async def test_a_host_with_tags_and_no_list_activates_only_volumes_with_these(tag, setting, obstacles):
    report = json.dumps({"report": [{"vg": [{"vg_name": "my-vg", "lv_name": "data", "vg_tags": tag}]}]})
    found, _ = await examine_lvm.view(FakeRunner(vgs=report, lvmconfig=setting, tags="  n1\n"), LVM, needed=[VOLUME])
    assert found.obstacles == {VOLUME: obstacles}


@pytest.mark.parametrize(
    ("role", "off", "obstacles", "active"),
    [("thick", "data", (), ("base", "data")), ("thick", "base", ("unclear",), ()), ("thin", "base", (), ("data",))],
)
async def test_a_thick_snapshot_comes_with_its_origin(role, off, obstacles, active):
    rows = [{"lv_name": "base"}, {"lv_name": "data", "origin": "base", "lv_role": f"public,snapshot,{role}snapshot"}]
    rows = [row | {"vg_name": "my-vg", "lv_autoactivation": f"{row['lv_name'] != off:d}"} for row in rows]
    found, _ = await examine_lvm.view(FakeRunner(vgs=json.dumps({"report": [{"vg": rows}]})), LVM, needed=[VOLUME])
    assert (found.obstacles, found.groups[0].volumes) == ({VOLUME: obstacles}, active)


def test_a_reader_that_lacks_the_kind_of_a_fault_has_a_doubt():
    assert impact(NextBoot(faults=(Fault("of a later release"),))).after_reboot_unknown


def test_a_boot_without_a_loss_lists_what_was_not_checked(host):
    answer = impact(forecast(examined(host)))
    assert (answer.after_reboot, answer.after_reboot_unknown) == ((), ())
    assert answer.limits[0].startswith("Not checked for the reboot: the network")


@pytest.mark.parametrize(
    ("file", "text", "may_activate"),
    [
        ("rc.local", "vgchange -ay my-vg", True),
        ("rc.local", "lvchange -K -a y my-vg/data", True),
        ("rc.local", "vgchange -an my-vg", False),
        ("rc.local", "# vgchange -ay my-vg", False),
        ("default/open-iscsi", 'LVMGROUPS="my-vg"', True),
        ("default/open-iscsi", 'LVMGROUPS=""', False),
        ("fstab", f"/dev/{VOLUME} /srv xfs _netdev,x-systemd.requires=volumes.service", True),
    ],
)
def test_a_volume_that_something_else_may_activate_is_no_fault(host, file, text, may_activate):
    host.write(f"etc/{file}", text)
    found = forecast(examined(host, *OFF))
    assert (bool(found.doubt), not found.faults) == (may_activate, may_activate)
    assert_that_the_script_agrees(host)


def test_a_thin_volume_needs_no_activation_of_its_pool(host):
    host.dm(3, "my--vg-thin", "LVM-2", "dm-2")
    host.write("etc/fstab", "/dev/my-vg/thin /srv xfs _netdev\n")
    assert host.facts().boot.mounts[0].volumes == ("my-vg/thin",)


async def test_without_lvm_the_current_fstab_meets_the_volumes_of_the_last_doctor(host, tmp_path):
    def unasked():
        return LastScan(tmp_path).examination(replace(host.facts(), lvm_skipped=True), Examined(0), None).boot

    assert "has not examined whether LVM activates" in unasked().doubt
    scans = LastScan(tmp_path)
    asked = scans.examination(examined(host, *OFF), Examined(0), None).boot
    await scans.keep()
    assert unasked() == asked != NextBoot()
    host.write("etc/fstab", f"/dev/{VOLUME} /srv xfs _netdev,noauto\n")
    assert unasked() == NextBoot()


def test_a_mount_with_netdev_needs_its_target(host):
    host.unit("remote-fs.target", "disabled")
    (found,) = host.advice().values()
    assert found.seen == "remote-fs.target is disabled. After a reboot, the node does not mount /srv"
    assert found.remedy == "On n1, run `systemctl enable remote-fs.target`."
    assert_that_the_script_agrees(host)
    host.unit("other", text="Wants=remote-fs.target\n")
    assert host.advice() == {}


@pytest.mark.parametrize(
    ("source", "line", "why"),
    [
        ("/dev/mapper/safe", "safe UUID=1 KEY luks,_netdev,header=KEY # KEY", ""),
        ("/dev/mapper/safe", " safe\tUUID=1\tKEY\t_netdev\r", ""),
        ("/dev/mapper/safe", "safe UUID=1 KEY noauto", ""),
        ("UUID=2", "safe UUID=1 KEY nofail", ""),
        ("UUID=2", "safe UUID=1 KEY luks", "lacks _netdev"),
        ("UUID=2", "safe UUID=1", "lacks _netdev"),
        ("UUID=2", "safe UUID=1 KEY _netdev", "remote-cryptsetup.target is disabled"),
        ("UUID=2", "safe UUID=1 KEY noauto", "nothing is known to unlock"),
        ("UUID=2", "#safe UUID=1 KEY\nKEY KEY\n#KEY /dev/sda", "nothing is known to unlock"),
    ],
)
def test_crypttab_counts_and_keeps_its_keys(host, source, line, why):
    host.dm(3, "safe", "CRYPT-LUKS2-1-safe", "dm-2")
    host.link("dev/disk/by-uuid/2", "../../dm-3")
    host.unit("remote-cryptsetup.target", "disabled")
    host.write("etc/fstab", f"{source} /srv xfs _netdev\n")
    host.write("etc/crypttab", line.replace("KEY", SECRET) + "\n")
    facts = examined(host)
    found = forecast(facts)
    assert why in found.doubt + "".join(fault.text for fault in found.faults)
    assert (found == NextBoot(), facts.boot.mounts[0].volumes) == (not why, (VOLUME,))
    assert SECRET not in repr(facts)
    assert_that_the_script_agrees(host)


def test_crypttab_needs_its_generator(host):
    host.dm(3, "safe", "CRYPT-LUKS2-1-safe", "dm-2")
    host.write("etc/fstab", "/dev/mapper/safe /srv xfs _netdev\n")
    host.write("etc/crypttab", "safe UUID=1 none _netdev\n")
    assert "systemd-cryptsetup" in forecast(examined(host)).doubt


@pytest.mark.parametrize(("word", "returns"), [(f"lv={VOLUME}", True), ("vg=my-vg", True), ("lv=my-vg/root", False)])
def test_dracut_activates_the_volumes_of_the_command_line(host, word, returns):
    host.write("proc/cmdline", f"ro rd.lvm.{word} iscsi_password={SECRET}\n")
    assert (forecast(examined(host, LIST)) == NextBoot()) == returns
    assert_that_the_script_agrees(host)


@pytest.mark.parametrize(("word", "faults"), [(f"lv={VOLUME}", []), ("vg=my-vg", ["lv_skip_activation"])])
def test_dracut_ignores_the_skip_flag_only_for_a_named_volume(host, word, faults):
    host.write("proc/cmdline", f"ro rd.lvm.{word}\n")
    assert [fault.kind for fault in forecast(examined(host, *OFF, "lv_skip_activation")).faults] == faults


def test_the_script_has_manual_scans_and_what_may_scan(host):
    host.record(B, more="node.session.scan = manual")
    host.write("etc/rc.local", "iscsiadm -m session --rescan\n")
    assert_that_the_script_agrees(host)


def assert_that_the_script_agrees(host):
    printed = scripted(host.root, "n1", '{"major_version": 0, "minor_version": 1, "maps": []}')
    assert SECRET not in printed
    assert captured(n1=printed)[0].facts.boot == host.facts().boot
