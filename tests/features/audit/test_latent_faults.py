"""Faults of a host whose paths are all up: no iscsid, past failures, and active volume groups of guests."""

import json
import os
import re
from functools import partial

import pytest

from pathfleet.system.facts.examine import signs
from pathfleet.system.facts.facts import Outputs, facts_of
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.guest_groups import disks_of_guests
from pathfleet.system.storage.stack import mounts_below
from tests.features.audit.facts import MAP, found_in, host, kept
from tests.features.audit.hosts import audit_of, captured, wwid

CREATOR = "sys/class/iscsi_session/session1/creator"
STOPPED = {CREATOR: "700", "proc/2/comm": "kthreadd", "proc/uptime": "900.5 1.0"}


def live_facts(root):
    outputs = Outputs(mounts=mounts_below(root), guest_disks=partial(disks_of_guests, root))
    return facts_of("a", 0, Sysfs(root / "sys"), outputs)


ISCSID = {
    "stopped": STOPPED,
    "running": STOPPED | {"proc/80/comm": "iscsid", "proc/80/status": "Name:\tiscsid\nUid:\t0\t0\n"},
    "namesake": STOPPED | {"proc/80/comm": "iscsid", "proc/80/status": "Name:\tiscsid\nUid:\t1000\t0\n"},
    "booting": STOPPED | {"proc/uptime": "40.2 1.0"},
    "firmware": STOPPED | {CREATOR: "-1"},
    "container": STOPPED | {"proc/2/comm": "sh"},
    "hidepid": {CREATOR: "700"},
    "no session": {"proc/2/comm": "kthreadd"},
}


@pytest.mark.parametrize("case", ISCSID)
def test_iscsid_is_missed_only_if_it_is_needed_and_surely_absent(tmp_path, case):
    is_reported = "iscsid-not-running" in found_in(audit_of(a=host(tmp_path, ISCSID[case])))
    assert is_reported == live_facts(tmp_path).lacks_iscsid == (case in ("stopped", "namesake"))


def test_the_end_of_iscsid_calls_for_an_examination(tmp_path):
    host(tmp_path, ISCSID["running"])
    before = signs(tmp_path / "sys")
    (tmp_path / "proc/80/comm").unlink()
    assert signs(tmp_path / "sys") != before


def reply(faults):
    states = {"dm_st": "active", "chk_st": "ready"}
    paths = [{"dev": "sdba", "dev_t": "8:0", **states}, {"dev": "sdbb", "dev_t": "8:16", **states}]
    map_ = {"name": "db", "uuid": wwid(1), "path_faults": faults, "path_groups": [{"paths": paths}]}
    return f"root@a:~# multipathd show maps json\n{json.dumps({'maps': [map_]}, indent=1)}\n"


def status(first, second):
    return f"root@a:~# dmsetup status\ndb: 0 8 multipath 2 0 0 0 1 1 A 0 2 0 8:0 A {first} 8:16 A {second}\n"


COUNTS = {
    "listing": (f"root@a:~# multipath -ll\n{MAP}{status(0, 37)}", ("warning", "sdbb failed 37 times")),
    "json": (reply(39) + status(37, 2), ("warning", "sdba failed 37 times")),
    "low": (reply(4) + status(4, 0), None),
    "alike": (reply(95) + status(40, 55), None),
    "reloaded": (reply(37) + status(0, 0), ("info", "37 path failures of db")),
    "low sum": (reply(8), None),
}


@pytest.mark.parametrize("case", COUNTS)
def test_paths_that_failed_far_more_often_are_named(tmp_path, case):
    text, expected = COUNTS[case]
    audit, *_ = kept(tmp_path, captured(a=text))
    advice = found_in(audit).get("paths-failed-often")
    assert (advice and (advice.severity, advice.seen)) == expected


def volume(minor, name, below):
    device, group = f"dm-{minor}", name.partition("-")[0]
    files = {"dm/name": name, "dm/uuid": f"LVM-{group:x<32}{minor}", "dev": f"253:{minor}", f"slaves/{below}": ""}
    return {f"sys/block/{device}/{file}": text for file, text in files.items()} | {
        f"sys/block/{below}/holders/{device}": ""
    }


ON_LUN = volume(5, "payroll-root", "dm-1")
PARTITION = volume(4, "db-part1", "dm-1") | {"sys/block/dm-4/dm/uuid": f"part1-mpath-{wwid(1)}"}
LUN_LINK = f"/dev/disk/by-id/dm-uuid-mpath-{wwid(1)}"
#: The files of a host, the devices that QEMU has open, and the name that the filter must reject.
GROUPS = {
    "open LUN": (ON_LUN, ["dm-1"], LUN_LINK),
    "partition": (PARTITION | volume(5, "payroll-root", "dm-4"), ["dm-1"], LUN_LINK),
    "named volume": (
        volume(4, "payrolls-vm--100--disk--0", "dm-1") | volume(5, "payroll-root", "dm-4"),
        [],
        "/dev/mapper/payrolls-vm--100--disk--0",
    ),
    "open volume": (volume(4, "san-a", "dm-1") | volume(5, "payroll-root", "dm-4"), ["dm-4"], "/dev/mapper/san-a"),
    "no evidence": (ON_LUN, [], None),
    "mounted": (ON_LUN | {"proc/self/mountinfo": "2 1 253:5 / /srv rw - xfs /dev/dm-5 rw"}, ["dm-1"], None),
    "used by another guest": (ON_LUN, ["dm-1", "dm-5"], None),
    "storage of guests": (volume(5, "san-vm--100--disk--0", "dm-1"), ["dm-1"], None),
    "also on a disk of the host": (ON_LUN | volume(6, "payroll-swap", "sdd"), ["dm-1"], None),
}


@pytest.mark.parametrize("case", GROUPS)
def test_the_filter_rejects_only_the_disk_of_a_guest(tmp_path, case):
    files, opened, rejected = GROUPS[case]
    root = tmp_path / "root"
    (root / "proc/70/fd").mkdir(parents=True)
    for number, device in enumerate(opened):
        (root / f"proc/70/fd/{number}").symlink_to(f"/dev/{device}")
    (capture,) = captured(a=host(root, files | {"proc/70/comm": "kvm"}))
    assert capture.facts.guest_groups == live_facts(root).guest_groups
    assert bool(capture.facts.guest_groups) == bool(rejected)
    if rejected:
        audit, _, anonymized = kept(tmp_path, [capture])
        (pattern,) = re.findall(r'"r\|(.*?)\|"', found_in(audit)["guest-group-active"].remedy)
        assert {name for name in (rejected, f"{rejected}0", LUN_LINK) if re.search(pattern, name)} == {rejected}
        assert "payroll" not in anonymized


@pytest.mark.parametrize(("key", "lun", "is_guests"), [("scsi0", 1, True), ("scsi0", 2, False), ("unused0", 1, False)])
def test_a_stopped_guest_of_proxmox_names_its_lun(tmp_path, key, lun, is_guests):
    secret = "abcdef" * 4
    config = f"cipassword: {secret}\nscsi1: iscsi://u%{secret},x@h/t/1\n{key}: nas:0.0.1.scsi-{wwid(lun)},size=8G\n"
    text = host(tmp_path, ON_LUN | {"etc/pve/nodes/b/qemu-server/100.conf": config})
    assert ("guest-group-active" in found_in(audit_of(a=text)), secret in text) == (is_guests, False)
    assert bool(live_facts(tmp_path).guest_groups) == is_guests


@pytest.mark.parametrize(
    ("directory", "disk", "is_guests"),
    [
        ("qemu-server", "/dev/mapper/db", True),
        ("qemu-server", "/dev/disk/by-id/dm-name-db", True),
        ("qemu-server", "/dev/mapper/db2", False),
        ("nodes/b/qemu-server", "/dev/mapper/db", False),
    ],
)
def test_a_stopped_guest_of_this_node_names_its_map(tmp_path, directory, disk, is_guests):
    files = {"sys/block/dm-1/dm/name": "db", f"etc/pve/{directory}/100.conf": f"scsi0: {disk},size=8G\n"}
    text = host(tmp_path, ON_LUN | files)
    assert ("guest-group-active" in found_in(audit_of(a=text))) == is_guests
    assert bool(live_facts(tmp_path).guest_groups) == is_guests


@pytest.mark.skipif(os.getuid() != 0, reason="needs root to give a process to another user")
@pytest.mark.parametrize(("owner", "groups"), [(64055, 1), (1000, 0), (60100, 0)])
def test_the_process_of_a_person_is_no_guest(tmp_path, owner, groups):
    (tmp_path / "proc/70/fd").mkdir(parents=True)
    (tmp_path / "proc/70/fd/3").symlink_to("/dev/dm-1")
    os.chown(tmp_path / "proc/70", owner, owner)
    process = {"proc/70/comm": "kvm", "proc/70/status": f"Uid:\t{owner}\n", "proc/70/cgroup": "0::/user.slice"}
    (capture,) = captured(a=host(tmp_path, ON_LUN | process))
    assert len(capture.facts.guest_groups) == len(live_facts(tmp_path).guest_groups) == groups
