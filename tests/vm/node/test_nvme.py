"""The agent's verdict on native NVMe agrees with a direct read, in each state of a real kernel.

`make test-system` checks one state, and `make test-real PART=nvme` everything.
With PATHFLEET_VM_RECORD=1, sysfs in each state is written to tests/data/nvme.
"""

import json
import os
import shlex
import subprocess
import time
from functools import partial
from pathlib import Path

import pytest

from tests.vm.guest.nvmet import NQN, UUIDS
from tests.vm.installation import GUEST_HOME, configure_executor
from tests.vm.node.agent import Agent

WWID = f"uuid.{UUIDS['1']}"
RECORDINGS = Path(__file__).parents[2] / "data/nvme"
HEALTHY = "len(nvme) == 2 and all(m['paths-active'] == 2 for m in nvme.values())"
GONE = f"'{WWID}' not in nvme"


def paths(active, total=2):
    return f"[nvme['{WWID}'][key] for key in ('paths-active', 'paths-total')] == [{active}, {total}]"


def both(step):
    return [step.format(port) for port in (1, 2)]


#: The steps, the condition that the agent publishes, the state of the cell, and the result of a read.
STATES = {
    "healthy": ([], paths(2), "optimal", "works"),
    "non-optimized": (["ana 1 non-optimized"], paths(2), "optimal", "works"),
    "inaccessible": (["ana 1 inaccessible"], paths(1), "degraded", "works"),
    "persistent-loss": (["ana 1 persistent-loss"], paths(1), "degraded", "works"),
    "change": (["ana 1 change"], paths(1), "degraded", "works"),
    "all-inaccessible": (both("ana {} inaccessible"), paths(0), "failed", "hangs"),
    "all-persistent-loss": (both("ana {} persistent-loss"), paths(0), "failed", "hangs"),
    "port-off": (["off 1"], paths(1), "degraded", "works"),
    "all-off": (both("off {}"), paths(0), "failed", "hangs"),
    "past-fast-io-fail": (
        [*both("host {} fast_io_fail_tmo 2"), *both("off {}")],
        f"{paths(0)} and 'pathfleet-nvme-detail' not in values",
        "failed",
        "fails",
    ),
    "disconnected": (["host 1 delete_controller 1"], paths(1, 1), "degraded", "works"),
    "given-up": (["host 1 ctrl_loss_tmo 2", "off 1"], paths(1, 1), "degraded", "works"),
    "all-given-up": (["hold", *both("host {} ctrl_loss_tmo 2"), *both("off {}")], GONE, "missing", "absent"),
    "removed": (["hold", "namespace 1 0"], GONE, "missing", "absent"),
    "resized": (["resize 96"], f"nvme['{WWID}']['size'] == 96 << 20", "optimal", "works"),
    "discovery": (["connect 1 nqn.2014-08.org.nvmexpress.discovery"], paths(2), "optimal", "works"),
}


def command(*steps):
    return f"cd {GUEST_HOME} && python3 -m guest.nvmet {shlex.join(steps)}"


def printed(guest, line):
    return json.loads(guest.run(line, check=False).stdout)


def status_when(guest, holds):
    deadline = time.monotonic() + 240
    while not holds(status := printed(guest, "pathfleet status -o json")):
        assert time.monotonic() < deadline, status["problems"]
    return status


@pytest.fixture(scope="module")
def connected(installed):
    installed.run(f"{command('target', 'restore')} && systemctl start pathfleet-agent")
    Agent(installed).until(HEALTHY)
    yield installed
    installed.run(command(*both("host {} delete_controller 1")))
    Agent(installed).until("not nvme")
    installed.run("pathfleet baseline accept --all --yes")
    Agent(installed).until("not any('nvme' in key for key in values)")
    installed.run("systemctl stop pathfleet-agent")


@pytest.fixture
def host(connected):
    yield connected
    connected.run(command("restore"))
    Agent(connected).until(HEALTHY, seconds=60)


@pytest.mark.real
def test_lvm_on_a_namespace_grows_and_does_not_wait_for_a_dead_one(host):
    def refused(line):
        return host.run(f"! pathfleet {line} 2>&1").stdout.decode()

    configure_executor(host, storage=True)
    host.run("systemctl start pathfleet-executor && udevadm settle && pathfleet storage add multipath luns")
    link, add = f"/dev/disk/by-id/nvme-{WWID}", f"storage add lvm flash --base luns:{WWID} --vgname flash --yes"
    try:
        assert host.run(f"pathfleet storage path luns:{WWID}").stdout.decode().strip() == link
        host.run(f"mkswap {link} && swapon {link}")
        assert "in use" in refused(add)
        host.run(f"swapoff {link}")
        assert "swap" in refused(add)
        host.run(f"dd if=/dev/zero of={link} bs=1M count=1 conv=fsync && udevadm settle && pathfleet {add}")
        host.run(f"{command('resize 80')} && pathfleet storage rescan && pathfleet storage grow flash --yes")
        host.run("pathfleet storage allocate flash 72M --vmid 100")
        assert "nvme-ctrl-loss-tmo" in host.run("pathfleet doctor", check=False).stdout.decode()
        host.run(command(*both("ana {} inaccessible")))
        Agent(host).until(paths(0))
        assert "is not on the maps" in refused("storage content flash")
    finally:
        host.run(f"{command('restore')}; vgremove -f flash; echo | values --write storage.cfg", check=False)
        host.run("systemctl stop pathfleet-executor")


@pytest.mark.real
def test_a_mount_on_a_namespace_that_was_lost_and_connected_again_is_an_error(host, tmp_path):
    until = partial(status_when, host)

    def dead(status):
        return [each for each in status["problems"] if each["code"] == "nvme-dead-disk"]

    def is_optimal(status):
        return all(lun["cluster-state"] == "optimal" for lun in status["luns"])

    mounted, below = (f"/dev/disk/by-id/nvme-uuid.{each}" for each in UUIDS.values())
    try:
        subprocess.run(["mke2fs", "-q", "-t", "ext4", "-b", "4096", tmp_path / "image", "4M"], check=True)
        filling = f"udevadm settle && dd of={mounted} bs=1M conv=fsync && mount {mounted} /mnt"
        host.run(filling, stdin=(tmp_path / "image").read_bytes())
        host.run(f"echo kept > /mnt/file && sync && dmsetup create volume --table '0 2048 linear {below} 0'")
        host.run(reading := "dd if=/mnt/file iflag=direct bs=4096 of=/dev/null")
        host.run(command(*both("host {} delete_controller 1")))
        until(lambda status: any("/mnt" in each["detail"] for each in status["problems"] if each["cells"]))
        host.run(command("restore"))
        (problem,) = dead(until(lambda status: is_optimal(status) and dead(status)))
        assert (problem["severity"], "/mnt on" in problem["seen"], "volume on" in problem["seen"]) == ("error", 1, 1)
        assert host.run(reading, check=False).code
        audit = host.run("pathfleet audit --print-script | sh | pathfleet audit -", check=False)
        assert b"removed NVMe disk" in audit.stdout
        host.run(f"umount /mnt && dmsetup remove volume && udevadm settle && mount {mounted} /mnt")
        assert host.run("cat /mnt/file").stdout == b"kept\n"
        until(lambda status: not dead(status))
    finally:
        host.run(f"umount /mnt; dmsetup remove volume; {command('restore')}; wipefs -a {mounted}", check=False)


@pytest.mark.real
def test_a_namespace_on_demand_is_missing_only_while_it_is_open(host):
    def states(status):
        return [lun["cluster-state"] for lun in status["luns"] if lun["wwid"].startswith("uuid.")]

    host.run("pathfleet fabric on-demand cluster && udevadm settle")
    try:
        host.run(f"dmsetup create volume --table '0 2048 linear /dev/disk/by-id/nvme-{WWID} 0'")
        host.run(command(*both("host {} delete_controller 1")))
        status_when(host, lambda status: states(status)[:1] == ["missing"] and "optimal" not in states(status))
        host.run("dmsetup remove volume")
        status_when(host, lambda status: not states(status) and not status["causes"])
    finally:
        host.run("dmsetup remove volume; pathfleet fabric on-demand cluster --undo", check=False)


@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name == "port-off" else pytest.mark.real) for name in STATES]
)
def test_the_verdict_agrees_with_a_direct_read(host, name):
    steps, condition, state, read = STATES[name]
    host.run(command(*steps))
    Agent(host).until(condition, seconds=60)
    seen = printed(host, command("observe"))
    if os.environ.get("PATHFLEET_VM_RECORD"):
        (RECORDINGS / f"{name}.json").write_text(json.dumps(seen, indent=1, sort_keys=True) + "\n")
    status = printed(host, "pathfleet status -o json")
    (cell,) = next(lun["nodes"] for lun in status["luns"] if lun["wwid"] == WWID).values()
    assert (cell["state"], seen["read"]) == (state, read)
    assert ("queueing" in cell["flags"]) == (read == "hangs")
    assert cell["paths-total"] == (None if read == "absent" else 2)
    assert len(status["luns"]) == 5
    severities = {cause["severity"] for cause in status["causes"] if WWID in cause["luns"]}
    assert read != "works" or "error" not in severities
    if name in ("healthy", "port-off"):
        assert printed(host, f"pathfleet impact array:{NQN} -o json")["answer"] == "no"


@pytest.mark.real
@pytest.mark.parametrize(("step", "limit"), [("off 1", 2), ("ana 1 inaccessible", 10)])
def test_a_change_without_a_uevent_is_published_in_time(host, step, limit):
    """The time runs from when the host's kernel shows the change."""
    Agent(host).polls_again()
    watching = f"values 60 {shlex.quote(paths(1))} > /tmp/seen"
    lines = host.run(f"{watching} & {command('now', step, 'noticed', 'now')}; wait; cat /tmp/seen")
    began, noticed, seen = map(json.loads, lines.stdout.splitlines())
    print(f"in sysfs after {noticed - began:.2f} s, published {seen['at'] - noticed:.2f} s later")
    assert seen["at"] - noticed <= limit
