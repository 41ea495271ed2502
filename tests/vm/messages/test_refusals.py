"""Agent and audit name the reason why a real array fails requests or logins, and their steps end the problem."""

import json
import time

import pytest

from tests.patience import block_until
from tests.vm import following
from tests.vm.guest.refusing import CHAP_SECRET, HOST_KEY, WWIDS
from tests.vm.guest.target import BACKING_FILES, PORTALS
from tests.vm.messages.host import commands_in, device, fault
from tests.vm.verdicts.node import SECONDS, A, B


def follow(host, problem, *starts):
    """Run the printed commands that begin with these words."""
    for start in starts:
        command = next(command for command in commands_in(problem["remedy"]) if command.startswith(start))
        following.run(host, command)


def failed_io(host, lun, kind, words, user="/mnt"):
    """Check alert, status and audit, and return the agent's problem."""
    began = time.monotonic()
    alert = host.alert()
    print(f"alert after {time.monotonic() - began:.0f} s")
    assert words in alert
    assert user in alert
    problem = host.problem(kind)
    for judged in (problem, host.audited_problem(kind)):
        assert (judged["code"], judged["severity"]) == ("io-failed", "error")
        assert [cells["luns"] for cells in judged["cells"]] == [[WWIDS[lun]]]
        assert words in judged["title"] + judged["detail"]
    assert host.text("status --one-line")[0] == 2
    return problem


def mount_again(host, lun):
    host.run(f"umount /mnt; e2fsck -fy {device(lun)}; test $? -le 1 && mount {device(lun)} /mnt")
    assert host.can_write()


def acknowledge(host, problem):
    assert host.text("status --one-line")[0] != 0  # silence is no repair
    follow(host, problem, "pathfleet accept")
    host.until_ok()


def audited_codes(host):
    return [problem["code"] for problem in host.audit("ssh://root@guest")["problems"]]


def recover(host, lun, problem):
    mount_again(host, lun)
    acknowledge(host, problem)
    assert audited_codes(host) == []


def test_a_sound_host_stays_quiet(host):
    for lun in ("data", "thin", "flash"):
        host.run(f"mkfs.ext4 -qF {device(lun)}")
    host.mount_new("data")
    host.run("iscsiadm -m session --rescan; fstrim /mnt; echo 1 | tee /sys/block/sd*/device/rescan; udevadm settle")
    name = host.run(f"basename $(realpath {device('data')})")
    for text in (f"critical medium error, dev {name}, sector 8", f"EXT4-fs ({name}): Remounting filesystem read-only"):
        host.run(f"setpriv --reuid nobody logger -t kernel -p kern.err '{text}'")
    assert audited_codes(host) == []
    status = host.until("status", lambda status: all(gap["what"] == "LVM" for gap in status["unexamined"]))
    assert (status["problems"], host.alerts()) == ([], [])
    host.log_alone("sound")


def test_a_full_pool_pauses_a_libvirt_guest(host):
    host.start_guest("thin")
    try:
        with fault(host, "fill 1", "fill 0"):
            host.run("until virsh domstate files | grep -q paused; do sleep 1; done")
            problem = failed_io(host, "thin", "pool-full", "no space left", "VM files")
            assert "optimal" not in host.text("status files")[1].splitlines()[0]
        host.run("virsh resume files")
        host.until_guest_writes()
        acknowledge(host, problem)
        assert len(host.alerts()) == 1
    finally:
        host.run("virsh destroy files; systemctl stop libvirtd")


def test_a_full_pool_stops_a_file_system(host):
    host.mount_new("thin")
    with fault(host, "fill 1", "fill 0"):
        assert not host.can_write()
        problem = failed_io(host, "thin", "pool-full", "no space left")
        assert "no space left" in host.log_alone("pool-full")
    assert not host.can_write()
    assert "no space left" in json.dumps(host.until("history --outages"))
    recover(host, "thin", problem)
    assert len(host.alerts()) == 1


def test_a_lun_turns_read_only(host):
    host.mount_new("data")
    with fault(host, "protect 1", "protect 0"):
        assert not host.can_write()
        problem = failed_io(host, "data", "write-protected", "read-only")
        assert "read-only" in host.log_alone("write-protected")
    recover(host, "data", problem)


def test_a_read_only_map_under_a_writable_mount(host):
    def errors(status):
        return [it for it in status["problems"] if "read-only" in it["code"] and it["severity"] == "error"]

    host.mount_new("data")
    with fault(host, "protect 1", "protect 0"):
        host.run("echo 1 | tee /sys/block/sd*/device/rescan")
        (problem,) = errors(host.until("status", errors))
        assert "/mnt" in host.alert()
    for command in commands_in(problem["remedy"]):
        host.run(command)
    host.until("status", lambda status: not errors(status))
    mount_again(host, "data")


@pytest.mark.parametrize("action", ["reserve", "preempt"])
def test_another_host_takes_the_lun(host, action):
    host.mount_new("data")
    if action == "preempt":  # as fence_mpath registers and fences
        disks = host.disks("data")
        for disk in disks:
            host.run(f"sg_turs {disk}; sg_persist --out --register-ignore --param-sark={HOST_KEY:x} {disk}")
        host.run(f"sg_persist --out --reserve --param-rk={HOST_KEY:x} --prout-type=5 {disks[0]}")
        assert host.can_write()
    with fault(host, f"other_host {action}", "other_host clear"):
        assert not host.can_write()
        problem = failed_io(host, "data", "reservation-conflict", "reserved the LUN")
        follow(host, problem, "mpathpersist")
        assert "fenced" in host.log_alone("reservation-conflict")
    recover(host, "data", problem)


def test_a_medium_error(host):
    host.mount_new("thin")
    block = int(host.run("filefrag -v /mnt/file | awk '$1 == \"0:\" { print $4 + 0 }'"))
    with fault(host, f"damage {8 * block}", "damage 0"):
        assert not host.can_read()
        problem = failed_io(host, "thin", "medium-error", "some blocks")
        assert "some blocks" in host.log_alone("medium-error")
    assert host.can_read()
    recover(host, "thin", problem)


def test_a_read_error_on_nvme(host):
    host.mount_new("flash")
    with fault(host, "break_flash 1", "break_flash 0"):
        assert not host.can_read()
        problem = failed_io(host, "flash", "nvme-internal-error", "internal error")
        assert "internal error" in host.log_alone("nvme-internal-error")
    recover(host, "flash", problem)


def rejected(host, kind, words):
    problem = host.problem(kind)
    for judged in (problem, host.audited_problem(kind)):
        assert words in judged["remedy"]
        assert PORTALS[B] in judged["title"] + judged["detail"] + judged["remedy"]
        assert "cable" not in judged["title"] + judged["action"] + judged["remedy"]
    assert words in host.alert()
    return problem


@pytest.mark.parametrize(
    ("planting", "repair", "kind", "words"),
    [
        (f"secret {B} an0ther-s3cret", f"secret {B}", "chap-rejected", "CHAP"),
        (f"forbid {B}", f"allow {B}", "initiator-rejected", "access list"),
    ],
    ids=["chap", "access-list"],
)
def test_a_rejected_login(host, planting, repair, kind, words):
    host.until_no_alert()
    with fault(host, planting, repair):
        rejected(host, kind, words)
        assert words in host.log_alone(kind)
    host.until_ok()
    assert audited_codes(host) == []


def start_writing(host, lun, blocks):
    host.run(
        f"systemd-run --collect --unit=writer dd if=/dev/zero of={device(lun)} bs=128k count={blocks} oflag=direct"
    )


def until_written(host):
    host.run("while systemctl -q is-active writer; do sleep 1; done")


def test_a_switch_without_jumbo_frames(host):
    ping = f"ping -M do -s 8972 {PORTALS[B]}"
    with fault(host, f"mtu {B} 1500", f"mtu {B} 9000"):
        start_writing(host, "data", 200)
        for problem in (host.problem("ping-timeout"), host.audited_problem("ping-timeout")):
            assert commands_in(problem["remedy"])[0] == ping
        assert "MTU" in host.log_alone("ping-timeout")
        assert not host.succeeds(f"{ping} -c 1")
        assert host.succeeds(f"ping -c 1 {PORTALS[B]}")
    assert host.succeeds(f"{ping} -c 1")
    until_written(host)
    host.until("status", lambda status: [problem["code"] for problem in status["problems"]] == ["part-unsteady"])
    follow(host, host.problem("ping-timeout"), "pathfleet accept")
    host.until_ok()
    block_until(lambda: audited_codes(host) == [], seconds=SECONDS, every=20)


def test_a_linux_target_without_space(host):
    start_writing(host, "sparse", 16)
    try:
        for problem in (host.problem("back-end-fails"), host.audited_problem("back-end-fails")):
            assert "space" in problem["remedy"]
            assert "retire" not in problem["remedy"]
        assert "free space" in host.log_alone("back-end-fails")
    finally:
        host.run(f"mount -o remount,size=64M {BACKING_FILES}/pool")
    until_written(host)
    host.until_healthy()


def test_a_stopped_iscsid(host):
    def about_iscsid(status):
        return [problem for problem in status["problems"] if "iscsid" in problem["code"]]

    host.run("kill $(pidof iscsid)")
    (problem,) = about_iscsid(host.until("status", about_iscsid))
    assert about_iscsid(host.audit("ssh://root@guest"))
    follow(host, problem, "systemctl")
    host.until_ok()


@pytest.mark.parametrize("has_reader", [True, False], ids=["reader", "writers"])
def test_one_lun_stands_still(host, has_reader):
    """Writes alone may be long discards, until error recovery drops the sessions."""

    def stalls(status):
        return [problem["title"] for problem in errors(status) if problem["code"] == "io-stalled"]

    def errors(status):
        return [problem for problem in status["problems"] if problem["severity"] == "error"]

    def lvm_gaps(diagnosis):
        return [gap["why"] for gap in diagnosis["unexamined"] if gap["what"] == "LVM"]

    def doctor_skips_lvm():
        (why,) = lvm_gaps(host.until("doctor"))
        assert "would hang" in why
        assert not host.succeeds("grep -qsx lvm /proc/[0-9]*/comm")

    host.run("command -v lvm")
    host.run("udevadm settle; udevadm control --stop-exec-queue")  # udev would be a reader
    host.run(f"fsfreeze --freeze {BACKING_FILES}/cold")
    try:
        start_writing(host, "frozen", 1)
        host.run(f"systemd-run --collect dd if=/dev/zero of={device('frozen')} bs=128k count=1 seek=9 oflag=direct")
        if has_reader:
            host.run(f"systemd-run --collect dd if={device('frozen')} of=/dev/null bs=128k count=1 iflag=direct")
        doctor_skips_lvm()  # before the agent reports the stall
        status = host.until("status", errors if has_reader else stalls)
        host.text("status --details")
        assert stalls(status) == ["I/O is stalled at LUN frozen"]
        doctor_skips_lvm()
    finally:
        host.run(f"fsfreeze --unfreeze {BACKING_FILES}/cold; udevadm control --start-exec-queue")
    until_written(host)
    host.until("status", lambda status: not errors(status))
    host.run("rm -f /run/pathfleet-lvm/[0-9a-f]*")
    host.until("doctor", lambda diagnosis: not lvm_gaps(diagnosis))
    assert host.succeeds("grep -rq report /run/pathfleet-lvm")
    host.until("status", lambda status: not lvm_gaps(status))


def test_a_wrong_secret_at_boot(host):
    update = f"iscsiadm -m node -p {PORTALS[B]} -o update -n node.session.auth.password -v"
    host.until_no_alert()
    host.run(f"{update} an0ther-s3cret")
    host.reboot()
    assert PORTALS[A] in host.run("iscsiadm -m session")
    problem = rejected(host, "chap-rejected", "CHAP")
    assert "CHAP" in host.log_alone("chap-rejected-at-boot")
    host.run(f"{update} {CHAP_SECRET}")
    follow(host, problem, "iscsiadm")
    host.until_ok()
    block_until(lambda: audited_codes(host) == [], seconds=SECONDS, every=3)
