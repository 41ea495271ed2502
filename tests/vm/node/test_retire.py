"""A LUN leaves a real kernel in either order, and the node reaches OK with pathfleet's commands alone."""

import json
from collections.abc import Iterator

import pytest

from tests.vm import installation
from tests.vm.machine import Machine
from tests.vm.node.agent import STATE, UNITS, is_ok, text, until
from tests.vm.reading import lun

pytestmark = pytest.mark.real

WWID = lun(1)
MAP = f"/dev/mapper/{WWID}"
RETIRE = f"pathfleet storage retire {WWID}"
QUEUE = b"overrides {\n\tno_path_retry queue\n}\n"
#: A partition table with one partition of 8 MiB.
TABLE = bytes(446) + bytes.fromhex("00000000 83000000 00080000 00400000") + bytes(48) + b"\x55\xaa"
OPEN_MAPS = f"""import asyncio, pathlib, sys
sys.path.insert(0, "{installation.HOME}")
from pathfleet.core.storage.tasks import OpenMaps
from pathfleet.system.services.executor import Executor
print(*asyncio.run(Executor(pathlib.Path("/run/pathfleet-executor/executor.sock")).do(OpenMaps())).wwids)
"""


def has_no_path(machine: Machine) -> None:
    until(machine, f"pathfleet status -o json | grep -q 'storage retire {WWID}'")


@pytest.fixture
def node(installed: Machine, machine: Machine) -> Iterator[Machine]:
    """A node without a cluster configuration. It maps every LUN, and queues I/O without a path."""
    installation.configure_executor(installed, storage=True)
    machine.put(QUEUE, "/etc/multipath/conf.d/queue.conf")
    machine.run(f"rm -rf {STATE}; ask reconfigure; systemctl start {UNITS}")
    is_ok(machine, 3)
    yield machine
    machine.run(f"systemctl stop {UNITS}; rm -rf {STATE}")


def test_the_executor_finds_the_map_that_a_program_holds_open(node: Machine) -> None:
    node.put(OPEN_MAPS.encode(), "/root/open_maps.py")
    until(node, f'test "$(python3 /root/open_maps.py 3< {MAP})" = {WWID}')
    until(node, 'found=$(python3 /root/open_maps.py) && test -z "$found"')


def test_deleted_on_the_array_first(node: Machine) -> None:
    node.put(TABLE, "/root/table")
    node.run(f"dd if=/root/table of={MAP} conv=fsync && udevadm settle && kpartx -u -p -part {MAP}")
    until(node, f"test -e {MAP}-part1")
    disks = text(node, "udevadm settle; san devices 1").split()
    node.run("san unmap 1")
    has_no_path(node)

    # I/O is queued through a partition
    node.run(f"systemd-run --unit=reader dd if={MAP}-part1 of=/dev/null iflag=direct count=1")
    until(node, f"dmsetup info -c --noheadings -o open {WWID}-part1 | grep -q 1")
    refusal = text(node, f"{RETIRE} --force")
    assert "is in use, nothing was changed" in refusal
    assert f"`multipathd disablequeueing map {WWID}`" in refusal
    node.run(f"multipathd disablequeueing map {WWID}")
    until(node, f"dmsetup info -c --noheadings -o open {WWID}-part1 | grep -q 0")
    node.run(f"udevadm settle; multipathd restorequeueing map {WWID}")

    done = text(node, f"{RETIRE} --yes")
    assert (
        f"deleted paths {' '.join(sorted(disks))}" in done or f"deleted paths {' '.join(sorted(disks)[::-1])}" in done
    )
    assert "unmap it" not in done
    assert "remark" not in done
    is_ok(node, 2)
    assert WWID not in text(node, "dmsetup ls; cat /etc/multipath/wwids")
    assert not text(node, "san devices 1")
    node.run("systemctl restart pathfleet-agent")
    is_ok(node, 2)


def test_a_volume_of_a_deleted_lun_is_deactivated_as_the_refusal_says(node: Machine) -> None:
    # an earlier test can leave a partition
    node.run(f"dd if=/dev/zero of={MAP} count=1 conv=fsync && udevadm settle && kpartx -d {MAP} && udevadm settle")
    # else LVM activates the volume on a single path when the rescan below finds the retired LUN
    node.run(f"vgcreate --setautoactivation n gone {MAP}")
    node.run("lvcreate -L 8M -n disk gone && udevadm settle && san unmap 1")
    until(node, "pathfleet status | grep -q 'is not presented'")
    assert "`dmsetup remove /dev/GROUP/VOLUME`" in text(node, f"{RETIRE} --yes")
    node.run(f"multipathd disablequeueing map {WWID} && udevadm settle && dmsetup remove /dev/gone/disk")
    until(node, f"dmsetup info -c --noheadings -o open {WWID} | grep -q 0")
    assert "deleted paths" in text(node, f"{RETIRE} --yes")
    is_ok(node, 2)

    node.run(f"san map 1; pathfleet storage rescan; pathfleet config lun add {WWID} --yes")
    is_ok(node, 3)
    node.run(f"vgchange -an gone; dd if=/dev/zero of={MAP} bs=1M count=1 oflag=direct")


def test_a_group_in_a_partition_gets_a_warning(node: Machine) -> None:
    node.put(TABLE, "/root/table")
    node.run(f"dd if=/root/table of={MAP} conv=fsync && udevadm settle && kpartx -u -p -part {MAP} && udevadm settle")
    assert "physical volume" not in text(node, f"{RETIRE} --dry-run")
    small = "--config 'devices { data_alignment_detection=0 }'"  # LIO asks for an alignment of 8 MiB
    node.run(f"vgcreate {small} --setautoactivation n inner {MAP}-part1")
    node.run("lvcreate -an -Zn -l 1 -n disk inner && udevadm settle")
    assert "is a physical volume" in text(node, f"{RETIRE} --dry-run")
    done = text(node, f"{RETIRE} --yes")
    assert "is a physical volume" in done
    assert "before you unmap it" in done

    node.run(f"pathfleet storage rescan; pathfleet config lun add {WWID} --yes")
    is_ok(node, 3)
    until(node, "lvs inner/disk")
    node.run(f"dd if=/dev/zero of={MAP} bs=1M count=2 oflag=direct && udevadm settle && kpartx -d {MAP}")


def test_retired_first(node: Machine) -> None:
    assert "unmap it on the array now" in text(node, f"{RETIRE} --yes")
    assert "it was retired on" in text(node, "pathfleet storage rescan")
    node.run("udevadm settle; systemctl restart multipathd; multipath; udevadm settle")
    assert len(text(node, "san devices 1").split()) == 2
    assert WWID not in text(node, "dmsetup ls")
    is_ok(node, 2)

    node.run("san unmap 1")
    findings = json.loads(node.run("pathfleet doctor -o json", check=False).stdout)["findings"]
    assert [RETIRE in each["remedy"] for each in findings if each["code"] == "stale-disks"] == [True]
    assert "deleted paths" in text(node, f"{RETIRE} --yes")
    assert not text(node, "san devices 1")
    is_ok(node, 2)

    node.run(f"san map 1; pathfleet storage rescan; pathfleet config lun add {WWID} --yes")
    is_ok(node, 3)


def test_the_disks_of_an_array_that_is_down_stay(node: Machine) -> None:
    node.run("san portal 1 down; san portal 2 down")
    until(node, f"multipathd show map {WWID} json | grep -q '\"paths\" : 0'")
    assert "its array does not respond" in text(node, f"{RETIRE} --yes")
    assert len(text(node, "san devices 1").split()) == 2
