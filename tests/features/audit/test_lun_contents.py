"""An audit compares what lies on each LUN, from the real script and from pasted output."""

import pytest

from pathfleet.features.audit.audit import Audited
from tests.features.audit.facts import MAP, found_in, host, kept
from tests.features.audit.hosts import UP, captured, listing, wwid

CODES = {"two-writers", "mounted-beside-writer", "moved-while-open"}
CODES |= {"stale-device", "volume-active-elsewhere", "thin-pool-full", "thin-pool-failed"}
DISK = "san-vm--101--disk--0"


def device(minor, name, uuid, below=1):
    directory = f"sys/block/dm-{minor}"
    return {
        f"sys/block/dm-{below}/holders/dm-{minor}": "",
        f"{directory}/slaves/dm-{below}": "",
        f"{directory}/dev": f"252:{minor}",
        f"{directory}/dm/name": name,
        f"{directory}/dm/uuid": uuid,
    }


def volume(minor, name, letter, suffix="", below=1):
    return device(minor, name, f"LVM-{'G' * 32}{letter * 32}{suffix}", below)


def mounted(minor, kind="ext4", modes=("rw", "rw")):
    line = f"2 1 252:{minor} / /srv {modes[0]} - {kind} /dev/dm-{minor} {modes[1]}\n"
    return {"proc/self/mountinfo": line} | ({f"sys/fs/{kind}/dm-{minor}/x": ""} if kind in ("ext4", "xfs") else {})


def zfs(state="ONLINE", written=8):
    return {
        "proc/spl/kstat/zfs/tank/guid": "77",
        "proc/spl/kstat/zfs/tank/state": state,
        "run/udev/data/b252:1": "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=77",
        "sys/block/dm-1/stat": f"1 0 8 0 1 0 {written} 0",
    }


def linear(name, start, is_open):
    return {"table": f"{name}: 0 8192 linear 252:1 {start}", "info": f"5:{is_open:d}"}


POOL = volume(5, "san-pool_tdata", "d", "-tdata") | volume(6, "san-pool-tpool", "p", "-tpool", below=5)
NEW_POOL = volume(5, "san-pool_tdata", "d", "-tdata") | volume(6, "san-pool", "p", "-pool", below=5)
LOCAL_POOL = volume(6, "pve-data-tpool", "p", "-tpool", below=9)
RUNNING = volume(5, DISK, "a") | linear(DISK, 2048, True)
READER = mounted(1, modes=("ro", "ro"))
IN_CONTAINER = volume(5, DISK, "a") | {"sys/fs/ext4/dm-5/x": "", "proc/fs/ext4/dm-5/options": "rw\nbsddf"}
SNAPSHOT = volume(6, "san-snap", "a") | volume(5, DISK, "b") | {"info": "5:1\n6:1"}


def opened_disk(letter):
    """Return the disk of a guest, whose first partition an admin has mapped and mounted."""
    uuid = f"part1-LVM-{'G' * 32}{letter * 32}"
    return volume(5, f"san-{letter}", letter) | device(6, f"san-{letter}1", uuid, below=5) | mounted(6)


INNER_GROUP = opened_disk("b") | volume(7, "guest-root", "c", below=6)
INNER_GROUP["table"] = "san-b: 0 8192 linear 252:1 90000\nsan-b1: 0 6000 linear 252:5 2048\n"
INNER_GROUP["table"] += "guest-root: 0 2048 linear 252:6 2048"
#: pvmove puts a device of its own below the volume. A segment that waits for its turn is linear.
PVMOVE = volume(6, "san-pvmove0", "m") | {"table": "san-pvmove0: 0 8192 linear 252:1 2048"}
MOVING = PVMOVE | volume(5, DISK, "a", below=6) | {"info": "5:1\n6:1"}
MOVING["table"] += f"\n{DISK}: 0 8192 linear 252:6 0"
#: The files of two hosts, and what is found.
CASES = {
    "ext4": (mounted(1), mounted(1), "two-writers"),
    "xfs in a volume": (
        volume(5, "san-a", "a") | mounted(5, "xfs"),
        volume(7, "san-b", "a") | mounted(7, "xfs"),
        "two-writers",
    ),
    "a partition": (
        device(5, "db1", f"part1-mpath-{wwid(1)}") | mounted(5),
        device(6, "db-part1", f"part1-mpath-{wwid(1)}") | mounted(6),
        "two-writers",
    ),
    "containers": (IN_CONTAINER, IN_CONTAINER, "two-writers"),
    "only the mount is read-only": (mounted(1), mounted(1, modes=("ro", "rw")), "two-writers"),
    "a thin pool": (POOL, POOL | volume(7, "san-pool", "p", "-pool", below=6), "two-writers"),
    "an empty thin pool": (NEW_POOL, NEW_POOL, "two-writers"),
    "zfs": (zfs(), zfs(), "two-writers"),
    "a reader": (READER, mounted(1), "mounted-beside-writer"),
    "made again": (RUNNING, volume(5, DISK, "b") | linear(DISK, 90000, False), "stale-device"),
    "the same sectors": (RUNNING, volume(5, "san-old", "b") | linear("san-old", 10239, False), "stale-device"),
    "a snapshot took its name": (SNAPSHOT, volume(5, DISK, "a") | {"info": "5:0"}, "stale-device"),
    "a group inside a volume": (RUNNING, INNER_GROUP, None),
    "partitions of two volumes": (opened_disk("a"), opened_disk("b"), None),
    "one partition of a volume": (opened_disk("a"), opened_disk("a"), "two-writers"),
    "active without its guest": (RUNNING, RUNNING | {"info": "5:0"}, "volume-active-elsewhere"),
    "pvmove": (MOVING, RUNNING | {"info": "5:0"}, "volume-active-elsewhere"),
    "pvmove below a guest of another node": (PVMOVE, RUNNING, "moved-while-open"),
    "neighbors": (RUNNING, volume(5, "san-next", "b") | linear("san-next", 10240, False), None),
    "renamed": (RUNNING, volume(5, "san-snap", "a") | linear("san-snap", 2048, False), None),
    "a live migration": (RUNNING, RUNNING, None),
    "one writer": (mounted(1), {}, None),
    "readers": (READER, READER, None),
    "gfs2": (mounted(1, "gfs2"), mounted(1, "gfs2"), None),
    "ocfs2": (mounted(1, "ocfs2"), mounted(1, "ocfs2"), None),
    "one mount point, two volumes": (volume(5, "san-a", "a") | mounted(5), volume(5, "san-b", "b") | mounted(5), None),
    "local pools": (LOCAL_POOL, LOCAL_POOL, None),
    "a suspended pool of zfs": (zfs(), zfs("SUSPENDED"), None),
    "the label of a clone": (zfs(), zfs(written=0), None),
}


def scripted(root, name, files):
    printed = host(root / name, {"sys/block/dm-1/dev": "252:1"} | files, wwids=(1, 1, 2, 3))
    return printed.replace("\ndbhost\n", f"\n{name}\n")


@pytest.mark.parametrize("case", CASES)
def test_the_script_on_two_hosts(tmp_path, case):
    first, second, code = CASES[case]
    audit, _, hidden = kept(tmp_path, captured(a=scripted(tmp_path, "a", first), b=scripted(tmp_path, "b", second)))
    assert found_in(audit).keys() & CODES == ({code} if code else set())
    assert not any(name in hidden for name in ("san-", "tank", "/srv", "aaaaaa"))
    if code in ("stale-device", "volume-active-elsewhere"):
        assert [problem.nodes for problem in (*audit.problems, *audit.advice) if problem.code == code] == [("b",)]
    if code == "mounted-beside-writer":
        assert found_in(audit)[code].remedy == "On a, stop what uses it, and run `umount --all-targets /srv`."


def pasted(mount, time="10:00:00"):
    return f"# date -R\nMon, 04 Jan 2027 {time} +0000\n# multipath -ll\n{MAP}# mount\n{mount}\n"


@pytest.mark.parametrize(
    ("details", "time", "severity"),
    [
        ("xfs (rw,relatime)", "10:00:20", "error"),
        ("xfs (rw,relatime)", "14:00:00", "warning"),
        ("xfs (ro,relatime)", "10:00:00", None),
        ("ocfs2 (rw,heartbeat=none)", "10:00:00", None),
    ],
)
def test_pasted_mounts(details, time, severity):
    line = f"/dev/mapper/db on /srv type {details}"
    problem = found_in(Audited(captured(a=pasted(line), b=pasted(line, time))).document()).get("two-writers")
    assert (problem and problem.severity) == severity


@pytest.mark.parametrize(
    ("model", "paths", "is_shared"),
    [("QEMU,QEMU HARDDISK", 1, False), ("QEMU,QEMU HARDDISK", 2, True), ("ACME,Box", 1, True)],
)
def test_local_disks_with_one_wwid_are_not_one_lun(model, paths, is_shared):
    text = pasted("/dev/mapper/db on / type ext4 (rw)").replace(MAP, listing(*[UP] * paths).replace("ACME,Box", model))
    assert ("two-writers" in found_in(Audited(captured(a=text, b=text)).document())) == is_shared


@pytest.mark.parametrize(
    ("first_mode", "last_mode", "state"),
    [
        ("out-of-data-space (queue IO)", "out-of-data-space (error IO)", "is full"),
        ("out-of-data-space (queue IO)", "write", ""),
        ("write", "read-only", "has failed"),
        ("read-only", "fail", "has failed"),
        ("read-only", "write", ""),
    ],
)
def test_a_pool_keeps_its_state_however_old_its_message_is(tmp_path, first_mode, last_mode, state):
    message = "kernel {0} {0} {0} 1 device-mapper: thin: 252:6: switching pool to {1} mode\n"
    log = message.format(1_797_000_000, first_mode) + message.format(1_797_000_060, last_mode)
    before = scripted(tmp_path, "a", POOL).partition("#pathfleet condensed")[0].removesuffix("#pathfleet end\n")
    audit = Audited(captured(a=f"{before}#pathfleet condensed\n{log}now 1797768000\n#pathfleet end\n")).document()
    titles = [problem.title for problem in audit.problems if problem.code in CODES]
    assert titles == [f"The thin pool san/pool {state} on a"] * bool(state)


@pytest.mark.parametrize(("activated", "has_failed"), [(50, True), (150, False)])
def test_a_pool_that_was_activated_anew_has_not_failed(tmp_path, activated, has_failed):
    """The kernel has no message for that."""
    log = "kernel 100000000 1797000100 1797000100 1 device-mapper: thin: 252:6: switching pool to fail mode\n"
    printed = scripted(tmp_path, "a", POOL | {"run/udev/data/b252:6": f"I:{activated}000000"})
    before = printed.partition("#pathfleet condensed")[0].removesuffix("#pathfleet end\n")
    text = f"{before}#pathfleet condensed\n{log}booted 1797000000\nnow 1797768000\n#pathfleet end\n"
    assert ("thin-pool-failed" in found_in(Audited(captured(a=text)).document())) == has_failed


def test_the_error_of_a_failed_activation_gets_a_hint():
    ioctl = f"device-mapper: create ioctl on {DISK} LVM-{'a' * 64} failed: Device or resource busy"
    error = f"can't activate LV '/dev/san/vm-101-disk-0':   {ioctl}"
    audit = Audited(captured(a=f"# multipath -ll\n{MAP}# qm start 101\n{error}\n")).document()
    assert "dmsetup remove" in repr(audit.logs)
