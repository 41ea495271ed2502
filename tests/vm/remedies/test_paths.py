"""The remedies for paths and maps."""

import json

import pytest

from tests.vm.guest.refusing import SIZE, WWIDS
from tests.vm.guest.target import ALUA_STATES, BACKING_FILES
from tests.vm.messages.host import device
from tests.vm.remedies.host import DROP_IN, SCAN, SPARE, backstore, mapping, port, sysfs
from tests.vm.verdicts.node import A, B


def path_remedy(host, lun, **states):
    """Return the remedy of a path once it has these states."""

    def paths(shown):
        return [path for group in shown["path-groups"] for path in group["paths"] if states.items() <= path.items()]

    (path,) = paths(host.until(f"maps {lun}", paths))
    return path["remedy"]


def alua(portal, state):
    return f"echo {ALUA_STATES[state]} > {backstore('data')}/alua/portal{portal}/alua_access_state"


def rescan(lun):
    return f"echo 1 | tee {sysfs(lun)}/slaves/*/device/rescan"


def test_a_lost_port_returns_without_a_command(host):
    state = f"/sys/block/{host.disk('data', B)}/device/state"
    with host.planted(f"echo 0 > {port(B)}/enable", f"echo 1 > {port(B)}/enable"):
        host.wait(f"grep -q transport-offline {state}")
        remedy = path_remedy(host, "data", dm="failed", checker="faulty")
        assert "echo running" not in remedy + json.dumps(host.problems("status"))
        assert "returns automatically" in remedy
        assert not host.succeeds(f"echo running > {state}")
    host.until_whole()


def test_an_offline_disk(host):
    state = f"/sys/block/{host.disk('data', B)}/device/state"
    with host.planted(f"echo offline > {state}", f"echo running > {state}"):
        # a request can fail the path before multipathd's next check has read the state of the disk
        host.follow(path_remedy(host, "data", dm="failed", checker="faulty", device="offline"), "echo running")
        host.until_whole()


def test_a_path_that_an_admin_has_failed(host):
    disk = host.disk("data", B)
    with host.planted(f"multipathd fail path {disk}", f"multipathd reinstate path {disk}"):
        host.follow(path_remedy(host, "data", dm="failed"), "multipathd reinstate")
        assert host.is_whole()


def test_a_suspended_map(host):
    with host.planted("dmsetup suspend data", "dmsetup resume data"):
        host.follow(host.remedy("status", "luns-suspended"))
        assert host.has_ended("status", "luns-suspended")


@pytest.mark.parametrize(
    ("portals", "code"), [([A, B], "luns-read-only"), ([B], "path-read-only")], ids=["map", "path"]
)
def test_write_protection(idle, portals, code):
    switches = " ".join(f"{mapping('data', portal)}/write_protect" for portal in portals)
    with idle.load("data", kind="reading"):
        with idle.planted(f"echo 1 | tee {switches}; {rescan('data')}", f"echo 0 | tee {switches}"):
            idle.wait(f"grep -qx 1 {sysfs('data')}/ro")
            remedy = idle.remedy("doctor", code)
        idle.follow(remedy)
        assert idle.has_ended("doctor", "luns-read-only", "path-read-only")
    assert idle.succeeds(f"dd if=/dev/zero of={device('data')} oflag=direct count=1")


def test_a_path_of_size_zero_and_one_with_a_low_limit(host):
    empty, limited = host.disk("data", B), host.disk("data", A)
    with host.planted(alua(B, "unavailable"), alua(B, "optimized")):
        host.wait(f"echo 1 > /sys/block/{empty}/device/rescan; grep -qx 0 /sys/block/{empty}/size")
    host.run(f"udevadm settle; echo 64 > /sys/block/{limited}/queue/max_sectors_kb")
    codes = "path-size-zero", "path-limit-below-map"
    for remedy in host.remedies("doctor", *codes):
        host.follow(remedy)
    assert host.has_ended("doctor", *codes)
    host.until_whole()


def test_path_groups(host):
    in_one_group = host.configured("overrides {", "detect_pgpolicy no", "failback manual", "}")
    with in_one_group, host.planted(alua(B, "non-optimized"), alua(B, "optimized")):
        remedy = host.remedy("status", "luns-mixed-priorities")
        host.run(f"sed -i '1a path_grouping_policy group_by_prio' {DROP_IN}")
        host.follow(remedy)
        assert host.has_ended("status", "luns-mixed-priorities")

        host.run("udevadm settle; multipathd switch map data group 2")
        host.follow(host.remedy("status", "luns-non-optimal"))
        assert host.has_ended("status", "luns-non-optimal")

        host.run("udevadm settle; multipathd switch map data group 2")
        host.remedy("status", "luns-non-optimal")
        host.follow(host.text("maps data")[1], "multipathd switch")  # its JSON has only the flag
        assert host.has_ended("status", "luns-non-optimal")

        host.run(alua(B, "optimized"))
        host.follow(host.remedy("doctor", "equal-paths-apart"), "multipathd reload")
        assert host.has_ended("doctor", "equal-paths-apart")


def grow(host):
    """Enlarge `data` on the array, and return its new size."""
    size = int(host.run(f"stat -c %s {BACKING_FILES}/data")) + SIZE
    host.run(f"truncate -s {size} {BACKING_FILES}/data; echo fd_dev_size={size} > {backstore('data')}/control")
    return str(size)


@pytest.mark.parametrize("source", ["doctor", "audit"])
def test_a_grown_lun(host, source):
    size = grow(host)
    host.run(f"echo 1 > /sys/block/{host.disk('data', B)}/device/rescan")
    host.follow(host.remedy(source, "map-size-differs"))
    assert host.run(f"blockdev --getsize64 {device('data')}") == size
    assert host.has_ended("doctor", "map-size-differs")


def test_a_disk_that_returns_larger_than_its_map(host):
    host.run(f"echo 1 > /sys/block/{host.disk('data', B)}/device/delete")
    size = grow(host)
    host.run(f"{SCAN}; udevadm settle")
    host.follow(host.remedy("doctor", "disk-outside-map", "resize"))
    host.until_whole()
    assert host.run(f"blockdev --getsize64 {device('data')}") == size


def test_a_path_that_failed_often(host):
    number = host.run(f"cat /sys/block/{host.disk('data', B)}/dev")
    flap = f"dmsetup message data 0 fail_path {number}; dmsetup message data 0 reinstate_path {number}"
    host.run(f"for n in $(seq 11); do {flap}; done; udevadm settle")
    host.follow(host.remedy("audit", "paths-failed-often"), "multipathd")
    assert host.has_ended("audit", "paths-failed-often")


def test_a_map_that_multipathd_has_dropped(host):
    with host.configured("blacklist {", f"wwid {WWIDS['data']}", "}"):
        remedy = host.remedy("status", "unmanaged-map")
        host.run(f"rm {DROP_IN}")
        host.follow(remedy)
        assert host.has_ended("status", "unmanaged-map")
        host.wait("test $(multipathd show paths format %m | grep -c data) = 2")


def test_a_lun_that_wwids_lacks(host):
    with host.planted(f"multipath -w {WWIDS[SPARE]}", f"multipath -a {WWIDS[SPARE]}"):
        host.remove_map(SPARE)
        host.follow(host.remedy("doctor", "disks-without-map"))
        host.until_whole()
        assert host.has_ended("doctor", "disks-without-map")
