"""An outage is over when the guest runs again. Each guest is a real QEMU, which reports its writes to a stopwatch."""

import re
from contextlib import contextmanager

from tests.patience import block_until
from tests.remedies.printed import commands_in
from tests.vm import following
from tests.vm.guest.routine import FIRST_PV, MOUNTED, MOUNTED_NAMESPACE, SPARE, detach_command
from tests.vm.guest.target import wwid
from tests.vm.guests.host import IMPATIENT, SECONDS, TOLERANCE_SECONDS, text_of
from tests.vm.guests.writer import DISK_MIB, Domain, ProxmoxVm
from tests.vm.routine.host import namespace

PAUSED = "paused (I/O error)"
#: An alert of a paused guest would have been sent within this time.
LONG_PAUSE_SECONDS = 40
_PEER = "'qemu+unix:///system?socket=/run/peer/libvirt-sock'"
_START_PEER = """set -e
hostname peer
mkdir -p /run/peer
mount --bind /run/peer /run/libvirt
for directory in /var/lib/libvirt /etc/libvirt/qemu /run/dbus; do mount -t tmpfs peer $directory; done
printf 'host_uuid = "aaaaaaaa-0000-4000-8000-000000000002"\\nauth_unix_rw = "none"\\n' > /run/peer/libvirtd.conf
exec libvirtd --config /run/peer/libvirtd.conf --pid-file /run/peer/libvirtd.pid
"""


def plain(group, name):
    return f"--size {DISK_MIB}M --name {name} {group}"


def thin(group, name, size_mib=DISK_MIB):
    return f"--virtualsize {size_mib}M --name {name} {group}/pool"


def pool(group, size_mib):
    return f"--size {size_mib}M --chunksize 64K --thinpool pool {group}"


def guests_after(label, message):
    """Return the guests in the sentence of a message that begins with a label."""
    sentences = " ".join(re.findall(rf"{label}: [^.]*", message["message"]))
    return {*re.findall(r"VM \w+(?: \(\w+\))?", sentences)}


def until_paused(guest):
    block_until(guest.state, PAUSED.__eq__, seconds=SECONDS, every=5)


def headline(host, guest):
    _, page = host.text(f"status {guest.name}")
    return page.splitlines()[0]


@contextmanager
def second_libvirt(host):
    """Run a daemon that libvirt takes for another host, because it refuses a migration to its own."""
    host.write("/run/peer.sh", _START_PEER)
    host.shell("systemd-run -q --collect --unit=peer unshare --mount --uts sh /run/peer.sh")
    try:
        host.wait(f"virsh --connect {_PEER} list")
        yield
    finally:
        host.succeeds("systemctl stop peer")


def test_pauses_by_hand_for_a_backup_and_in_a_migration_send_nothing(host):
    with host.case(), host.volume_group("calm", FIRST_PV, plain("calm", "wiki")):
        with host.running(Domain(host, "wiki", "/dev/calm/wiki", "stop")) as wiki:
            host.shell(f"virsh suspend wiki; sleep {LONG_PAUSE_SECONDS}")
            assert wiki.state() == "paused (user)"
            host.shell("virsh resume wiki")
            wiki.until_it_writes()

            # the slow target of this backup keeps the guest paused
            host.shell(f"""
                rm -f /run/backup; mkfifo /run/backup
                sh -c 'exec < /run/backup; sleep {LONG_PAUSE_SECONDS}; cat' > /dev/null 2>&1 &
                virsh dump --memory-only wiki /run/backup &
                until virsh domstate --reason wiki | grep 'paused (dumping)'; do sleep 2; done; wait $!
            """)
            wiki.until_it_writes()

            with second_libvirt(host):
                host.shell(f"virsh migrate --live wiki {_PEER} tcp://127.0.0.1")
                wiki.until_it_writes()
                host.shell(f"virsh --connect {_PEER} migrate --live wiki qemu:///system tcp://127.0.0.1")
            assert wiki.state() == "running (migrated)"
            host.shell(f"sleep {LONG_PAUSE_SECONDS}")
            assert host.reported_seconds().get(wiki.title, 0) == 0
        assert host.messages() == []
        assert {reading["state"] for reading in host.readings()} == {"OK"}


def test_an_outage_that_outlasts_the_queue_pauses_only_one_of_two_guests(host):
    with (
        host.case(),
        host.volume_group("both", IMPATIENT, plain("both", "shop"), plain("both", "mail")),
        host.running(Domain(host, "shop", "/dev/both/shop", "stop")) as shop,
        host.running(Domain(host, "mail", "/dev/both/mail")) as mail,
    ):
        with host.unmapped(IMPATIENT):
            page = host.message("begin", lambda message: message["severity"] == "error")
            block_until(lambda: mail.times("failed"), seconds=SECONDS, every=2)
            until_paused(shop)
        mail.until_it_writes()
        assert shop.title in text_of(page)
        assert mail.title in text_of(page)

        end = host.end_of(page)
        assert guests_after("Still paused", end) == {shop.title}
        assert guests_after("Running", end) == {mail.title}
        assert f"{shop.title} is still down" in end["title"]
        assert shop.state() == PAUSED
        problem = host.problem("guest-paused")
        assert shop.title in problem["title"]
        assert mail.title not in problem["title"] + problem["remedy"]
        assert "is paused" in headline(host, shop)

        host.follow(end["message"], "virsh")
        shop.until_it_writes()
        host.until_gone("guest-paused")
        host.message("end", lambda message: shop.title in guests_after("Running", message))
        assert shop.times("failed") == []
        assert host.reported_misses(shop, mail) == {}


def test_a_full_thin_pool_is_an_outage_until_it_has_space_and_its_guests_are_resumed(host):
    disks = (thin("lean", name) for name in ("files", "vm-101-disk-0", "empty"))
    with (
        host.case(),
        host.volume_group("lean", SPARE, pool("lean", 100), thin("lean", "filler", 128), *disks),
        host.running(Domain(host, "files", "/dev/lean/files")) as files,
        host.running(ProxmoxVm(host, 101, "/dev/lean/vm-101-disk-0")) as erp,
    ):
        host.shell("dd if=/dev/zero of=/dev/lean/filler bs=1M count=80 oflag=direct")
        # after the discard, each write of the guests needs a new block
        host.shell("""
            blkdiscard --force /dev/lean/files; blkdiscard --force /dev/lean/vm-101-disk-0
            ! dd if=/dev/zero of=/dev/lean/filler bs=1M seek=80 oflag=direct
        """)
        page = host.page("thin-pool-full")
        until_paused(files)
        assert files.title in text_of(page)
        assert erp.title in text_of(page)

        host.shell("lvremove --yes lean/empty")
        before = len(host.readings())
        host.shell("sleep 30")
        assert all("thin-pool-full" in str(reading["problems"]) for reading in host.readings()[before:])

        host.follow(page["message"], "lvextend")
        end = host.end_of(page, "thin-pool-full")
        assert guests_after("Still paused", end) == {files.title, erp.title}
        assert host.text("status --one-line")[0] == 2
        assert "is paused" in headline(host, files)
        assert "is paused" in headline(host, erp)

        (commands,) = commands_in(host.problem("guest-paused")["remedy"])
        assert sorted(commands.split("; ")) == ["qm resume 101", "virsh resume files"]
        host.shell("virsh resume files")
        erp.resume()
        host.until_gone("guest-paused")
        host.message("end", lambda message: guests_after("Running", message) == {files.title, erp.title})
        assert host.reported_misses(files, erp) == {}


def test_the_printed_restart_cures_a_guest_whose_namespace_had_vanished(host):
    disk = namespace(MOUNTED_NAMESPACE)
    with host.case(), host.running(Domain(host, "crm", disk, "stop")) as crm:
        host.shell(detach_command(MOUNTED_NAMESPACE))
        try:
            page = host.message("begin", lambda message: message["severity"] == "error")
        finally:
            host.array(f"attach flash {MOUNTED_NAMESPACE}")
        host.wait(f"test -e {disk}")
        assert crm.title in text_of(page)

        end = host.end_of(page)
        assert guests_after("Restart needed for a dead disk", end) == {crm.title}
        problem = host.problem("guest-dead-disk")
        assert crm.title in problem["action"]
        assert "virsh resume" not in str([host.messages(), host.until("status")])
        assert "needs a restart" in headline(host, crm)

        host.follow(problem["remedy"], "virsh")
        crm.until_it_writes()
        host.until_gone("guest-dead-disk")
        host.message("end", lambda message: crm.title in guests_after("Running", message))
        assert host.reported_misses(crm) == {}


def test_the_first_step_of_the_page_frees_a_multipathd_that_waits_for_a_thin_pool(host):
    answers = "timeout 20 multipathd show maps | grep -q dm-"
    with (
        host.case(),
        host.volume_group("busy", MOUNTED, pool("busy", 32), thin("busy", "db")),
        host.running(Domain(host, "db", "/dev/busy/db")) as db,
    ):
        host.until("doctor", lambda doctor: "thin-pool-on-queueing-map" in str(doctor["findings"]))
        host.text("doctor")
        pid = host.run("pidof multipathd")
        with host.unmapped(MOUNTED):
            page = host.message("begin", lambda message: message["severity"] == "error")
        assert db.title in text_of(page)
        assert not host.succeeds(answers), "the repair alone has ended the wait"
        assert host.succeeds(f"grep -q pool_status /proc/{pid}/task/*/stack")

        first_step, *_ = commands_in(page["message"])
        assert first_step.startswith(f"dmsetup message {wwid(MOUNTED)} ")
        following.run(host, first_step)
        db.until_it_writes()
        host.wait(answers)
        host.until_whole()
        assert host.run("pidof multipathd") == pid
        assert guests_after("Running", host.end_of(page)) == {db.title}
        # while multipathd does not respond, the state of a LUN is unknown, which is not available either
        assert host.reported_seconds("unknown-seconds")[db.title] >= db.seconds_without_io() - TOLERANCE_SECONDS
