"""The installed package disturbs no disk by watching it, and what an admin asks for does not make a failure worse."""

import json
import random
import re
from pathlib import Path

import pytest

from tests.patience import block_until
from tests.vm.guest import harm as guest
from tests.vm.guest import target
from tests.vm.installation import GUEST_HOME, HOME
from tests.vm.reading import configured
from tests.vm.verdicts.node import LUNS, SECONDS, A, B

pytestmark = pytest.mark.xdist_group("verdicts")

LUN = LUNS[1]
MAP, OTHER_MAP = (f"/dev/mapper/{wwid}" for wwid in LUNS[1:])
#: multipathd notices nothing by itself for up to a minute, and I/O without a path waits forever.
QUEUE = "defaults {\npolling_interval 60\nmax_polling_interval 60\n}\noverrides {\nno_path_retry queue\n}\n"
MANUAL = Path(__file__).parents[3] / "docs/reference/disks.md"
MOMENTS = 20


def harm(node, *arguments):
    return json.loads(node.run(f"cd {GUEST_HOME} && python3 -m guest.harm {' '.join(map(str, arguments))}"))


def documented(start):
    """Return the commands in the row of the manual's table that starts with this text."""
    (row,) = [line for line in MANUAL.read_text().splitlines() if line.startswith(f"| {start}")]
    return {name.replace(" ", "_") for name in re.findall(r"[A-Z]{4,}(?: [A-Z]{4,})*", row.split("|")[2])}


def said(node, command):
    print(text := node.run(f"COLUMNS=500 pathfleet {command} 2>&1; true"))
    return text


def examined(node, condition):
    """Restart the agent, let it examine the node, and return `status` once it meets a condition."""
    harm(node, "examination")
    return node.until("status", condition)


def without_map(node):
    """Take the map of LUN 2 away, as for a guest that gets its disks. Return these."""
    configured(node.machine, f"blacklist {{\nwwid {LUNS[2]}\n}}\n")
    node.run(f"while test -e {OTHER_MAP}; do multipath -f {LUNS[2]}; done; udevadm settle")
    return node.device(2, A), node.device(2, B)


def queueing(node):
    configured(node.machine, QUEUE)
    node.run(f"san healthy {SECONDS}; udevadm settle")


def reconnect(node):
    node.run(f"san map 1; echo 1 | tee {target.TARGET}/iscsi/*/tpgt_*/enable; true")
    node.run("while grep -qv running /sys/block/sd*/device/state; do sleep 0.2; done; multipathd reconfigure")


def restore(node):
    node.run("multipathd disablequeueing maps; rm -f /etc/multipath/conf.d/*.conf")
    reconnect(node)
    node.run(f"san alua 1 {A} optimized; san alua 1 {B} non-optimized")
    # the kernel sends nothing to an unavailable path, so it does not learn that this has ended
    node.run("for disk in $(grep -L active /sys/block/sd*/device/access_state); do echo 1 > ${disk%/*}/rescan; done")
    node.run(f"san restore {SECONDS}; udevadm settle")


def harm_to_the_map(node):
    """Remove the unused map, and return what is wrong."""
    found = [f"in state D: {thread}" for thread in harm(node, "stuck")]
    holders = f"for fd in $(find /proc/[0-9]*/fd -lname $(readlink -f {MAP})); do cat ${{fd%/fd/*}}/cgroup; done"
    reply = node.run(f"multipathd del map {LUN} || {holders}; true")
    return found + ([] if reply == "ok" else [f"the map stays: {reply!r}"])


@pytest.fixture(autouse=True)
def restored(node):
    yield
    restore(node)


@pytest.fixture
def group(node):
    """A volume group `kept` with an inactive volume on LUN 1."""
    node.run(f"wipefs -a {MAP} && vgcreate kept {MAP} && lvcreate -y -L 8M -n disk kept")
    node.run("udevadm settle; vgchange -an kept")
    yield
    restore(node)
    node.run(f"dmsetup remove kept-disk; wipefs -a {MAP} {OTHER_MAP}; udevadm settle; pathfleet doctor; true")


@pytest.mark.usefixtures("group")
def test_disks_get_only_the_commands_of_the_manual(node):
    without_map(node)
    node.run("echo 120 | tee /sys/block/sd*/device/timeout")

    def traced(step, *, until=lambda found: found["by-lun"].get("2")):
        harm(node, "trace")
        node.run(step)
        block_until(lambda: harm(node, "traced"), until, seconds=SECONDS)
        node.run(f"while test $(grep -c {guest.SOCKET} /proc/net/unix) -gt 1; do sleep 0.2; done")
        print(step, found := harm(node, "traced"))
        return found

    idle = traced("touch /etc/multipath.conf; sleep 90")  # the length of the idle time is the measurement
    failure = traced(f"san portal {A} down")
    node.run(f"san portal {A} up")
    node.until("maps", lambda maps: "faulty" not in str(maps))
    doctor = traced(f"echo $$ >> {guest.OURS}/set_event_pid; /usr/bin/pathfleet doctor; true")
    node.run(f"echo 30 | tee /sys/block/sd*/device/timeout; rmdir {guest.OURS} {guest.ALL}")

    for found in (idle, failure):
        assert {*found["commands"]} == {*found["by-lun"]["2"]} == documented("the agent") == {"INQUIRY"}
        assert {*found["commands"]} == documented("the check of identities")
        assert (found["maps-opened"], found["seconds"]) == (0, [120])
        assert {*found["programs"]} <= {"dmsetup"}
    assert {*doctor["commands"]} == documented("`doctor`")
    assert doctor["seconds"] == [120]
    assert doctor["maps-opened"]  # so the probe works
    assert "TEST_UNIT_READY" not in doctor["by-lun"]["2"]


def test_a_pending_unit_attention_survives(node):
    victim, other = without_map(node)
    harm(node, "preempt", victim, other)
    harm(node, "examination")
    said(node, f"storage retire {LUNS[2]} --dry-run")
    assert harm(node, "sense", victim) == "062a03"  # reservations preempted


def test_a_lun_that_fails_around_an_examination_holds_no_process(node):
    (seconds, _), chance, found = harm(node, "examination"), random.Random(46), {}
    queueing(node)
    for turn in range(MOMENTS):
        faults, share, in_time = ("unmap", "cut", "unmap cut")[turn % 3], chance.random(), False
        while not in_time:
            moment = round(-share if turn % 4 == 0 else share * seconds, 3)
            assert "queue_if_no_path" in node.run(f"san healthy {SECONDS}; udevadm settle; dmsetup table {LUN}")
            _, in_time = harm(node, "examination", faults, moment)
            found[faults, moment] = harm_to_the_map(node)
            print(f"{faults} at {moment} s{'' if in_time else ', too late'}: {found[faults, moment] or 'no harm'}")
            seconds = seconds if in_time else 0.8 * moment
            reconnect(node)
    assert {case: wrong for case, wrong in found.items() if wrong} == {}


def test_the_script_of_a_unit_is_not_read_from_a_lun(node):
    unit = "[Service]\nExecStart=/opt/database/start\n[Install]\nWantedBy=multi-user.target\n"
    node.machine.put(unit.encode(), "/etc/systemd/system/database.service")
    node.run(f"mkfs.ext4 -qF {MAP} && mount {MAP} /mnt && echo '#!/bin/sh' > /mnt/start && umount /mnt")
    node.run(f"ln -s /mnt /opt/database; systemctl enable database; udevadm settle; mount -o ro {MAP} /mnt")
    try:
        queueing(node)
        node.run("echo 3 > /proc/sys/vm/drop_caches")
        harm(node, "examination", "unmap", -0.1)
        assert harm(node, "stuck") == []
    finally:
        restore(node)
        node.run(f"systemctl disable database; rm /opt/database; umount /mnt; wipefs -a {MAP}")


@pytest.mark.parametrize("fault", ["san unmap 1", f"san alua 1 {A} unavailable; san alua 1 {B} unavailable"])
def test_asked_looks_do_not_open_a_map_that_would_queue(node, fault):
    queueing(node)
    node.run(fault)
    doctor = said(node, "doctor")
    said(node, f"storage grow {LUNS[0]} --dry-run")
    assert harm_to_the_map(node) == []
    assert f"LVM would hang because {LUN} has no" in doctor


def test_standby_paths_are_ready_only_if_the_host_may_activate_them(node):
    code = "from pathfleet.system.disks.lun_devices import Lun; import sys; print(Lun().completes_io(sys.argv[1]))"
    ask = f"PYTHONPATH={HOME} python3 -c '{code}' {node.device(1, B)}"
    access = f"{target.BACKSTORES}/lun1/alua/portal{B}/alua_access_type"
    node.run(f"san alua 1 {B} standby")
    explicit, implicit = (node.run(f"echo {kind} > {access}; {ask}") for kind in (3, 1))
    assert (explicit, implicit) == ("True", "False")


def test_the_doctor_takes_no_lock_of_lvmlockd(node):
    listen = "import socket, signal; s = socket.socket(1); s.bind('/run/lvm/lvmlockd.socket'); s.listen(); s.accept()"
    node.run(f'systemd-run --collect --unit=lockd python3 -c "{listen}"')
    node.run("until test -e /run/lvm/lvmlockd.socket; do sleep 0.2; done; touch /run/lvmlockd.pid")
    node.run("echo 'global { use_lvmlockd=1 }' > /etc/lvm/lvmlocal.conf")
    try:
        assert "LVM" not in [gap["what"] for gap in node.until("doctor")["unexamined"]]
        assert node.run("systemctl is-active lockd; true") == "active"
        node.run("vgs --readonly; timeout 60 sh -c 'while systemctl -q is-active lockd; do sleep 0.2; done'")
    finally:
        node.run("systemctl stop lockd; rm /etc/lvm/lvmlocal.conf /run/lvm/lvmlockd.socket /run/lvmlockd.pid")


@pytest.mark.usefixtures("group")
def test_what_needs_lvm_comes_from_the_last_doctor(node):
    node.run(f"dd if={MAP} of={OTHER_MAP} bs=1M count=2 conv=fsync; udevadm settle")
    status = examined(node, lambda status: [gap["what"] for gap in status["unexamined"]] == ["LVM"])
    assert status["problems"] == []

    began = node.now()
    assert "duplicate-pv" in [finding["code"] for finding in node.until("doctor")["findings"]]
    node.until("status", lambda status: status["problems"])
    status = examined(node, lambda status: len(status["problems"]) == 1)
    assert [(each["code"], each["as-of"] >= began) for each in status["problems"]] == [("duplicate-pv", True)]
    assert status["unexamined"] == []
    assert "as of the doctor" in said(node, "status")

    node.run(f"wipefs -a {OTHER_MAP}; udevadm settle")
    examined(node, lambda status: not status["problems"])


@pytest.mark.usefixtures("group")
def test_an_unavailable_lun_is_not_taken_for_a_deleted_one(node):
    node.run(f"san alua 1 {A} unavailable; san alua 1 {B} unavailable")
    node.until_cells("optimal 2/2", "failed 0/2", "optimal 2/2")
    assert "nothing was changed" in said(node, f"storage retire {LUN} --yes")
    assert LUN in node.run("dmsetup ls")


def test_grow_does_not_take_the_size_from_an_unavailable_path(node):
    size = f"cat /sys/block/{node.device(1, B)}/size"
    before = node.run(size)
    node.run(f"san alua 1 {B} unavailable")
    node.until_cells("optimal 2/2", "degraded 1/2", "optimal 2/2")
    text = said(node, f"storage grow {LUN} --yes")
    after = node.run(size)
    node.run(f"san alua 1 {B} non-optimized; echo 1 | tee /sys/block/sd*/device/rescan")
    assert after == before
    assert "only 1 of its 2 paths work" in text


@pytest.mark.usefixtures("group")
def test_retire_names_a_group_that_would_start_on_one_path(node):
    retire = f"storage retire {LUN} --force"
    assert "LVM activates volume group kept on a single path" in said(node, f"{retire} --dry-run")
    node.run("vgchange --setautoactivation n kept; udevadm settle")
    text = said(node, f"{retire} --yes")
    assert ("unmap it on the array now" in text, "LVM activates" in text) == (True, False)
    node.run("pathfleet storage rescan; udevadm settle; while systemctl -q is-active 'lvm-act*'; do sleep 0.2; done")
    assert node.device(1, B)
    assert "kept" not in node.run("dmsetup ls")
