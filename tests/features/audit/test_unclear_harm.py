"""An audit is not healthy above harm that it cannot judge, and `lsblk` settles it."""

import pytest

from pathfleet.cli.doctor.problem_lines import event_text
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from tests.features.audit.hosts import UP, captured, listing, wwid

LISTING = "root@n1:~# multipath -ll\n" + listing(UP, UP)
PATH = captured(n1=LISTING)[0].maps[0].path_groups[0].paths[0].dev
READ = "I/O error, dev dm-1, sector 8 op 0x0:(READ) flags 0x0"
CONFLICT = "print_req_error: critical nexus error, dev dm-1, sector 8"
REFUSED = "blk_update_request: critical target error, dev dm-1, sector 8"
UNSUPPORTED = f"sd 7:0:0:1: [{PATH}] tag#1 Add. Sense: Invalid field in cdb"
FULL = f"sd 7:0:0:1: [{PATH}] tag#1 Add. Sense: Space allocation failed write protect"
STOP = "XFS (dm-7): Filesystem has been shut down due to log error (0x2)."
BARE = (
    f"root@n1:~# lsblk\nNAME MAJ:MIN RM SIZE RO TYPE MOUNTPOINTS\n{PATH} 8:16 0 1G 0 disk\n`-db 253:1 0 1G 0 mpath\n"
)
UNMOUNTED = BARE + "  `-vg-a 253:7 0 1G 0 lvm\n"
MOUNTED = BARE + "  `-vg-a 253:7 0 1G 0 lvm /payroll\n"
LOCAL = BARE + "vda 252:0 0 1G 0 disk\n`-vg-a 253:7 0 1G 0 lvm /payroll\n"
ONLY_ROOT = "root@n1:~# mount\n/dev/vda1 on / type ext4 (rw)\n"


def pasted(*messages, more="", prefix="Dec 20 06:40:01 n1 kernel: "):
    log = "".join(f"{prefix}{message}\n" for message in messages)
    return captured(n1=f"{LISTING}{more}root@n1:~# dmesg\n{log}")


def audit(*messages, **options):
    return Audited(pasted(*messages, **options)).document()


@pytest.mark.parametrize(
    ("messages", "more", "result"),
    [
        ([READ], "", "unknown"),
        ([READ], BARE, "healthy"),
        ([READ], UNMOUNTED, "unknown"),
        ([READ], MOUNTED, "error"),
        ([CONFLICT], "", "unknown"),
        ([CONFLICT], BARE, "unknown"),
        ([CONFLICT, STOP], "", "error"),
        ([CONFLICT, STOP], LOCAL, "unknown"),
        ([REFUSED], MOUNTED, "unknown"),
        ([REFUSED, STOP], "", "error"),
        ([UNSUPPORTED, REFUSED], "", "healthy"),
        ([UNSUPPORTED, REFUSED, STOP], "", "unknown"),
        ([STOP], "", "unknown"),
        ([STOP], LOCAL, "healthy"),
        ([STOP], MOUNTED, "error"),
        ([FULL], "", "error"),
        ([FULL.replace(PATH, "sdzz")], "", "healthy"),
    ],
)
def test_the_result(messages, more, result):
    assert audit(*messages, more=more).result == result


@pytest.mark.parametrize(
    ("device", "more", "is_stopped"),
    [
        ("dm-7", MOUNTED, True),
        ("dm-7", UNMOUNTED, False),
        ("dm-1", "", True),
        ("dm-1", ONLY_ROOT, False),
        ("dm-1", ONLY_ROOT + "/dev/mapper/db on /srv type xfs (rw)\n", True),
    ],
)
def test_only_a_mounted_file_system_is_still_stopped(device, more, is_stopped):
    (problem,) = audit(STOP.replace("dm-7", device), more=more).problems
    assert ("Still stopped" in problem.seen) == is_stopped


@pytest.mark.parametrize(
    ("prefix", "when"),
    [
        ("[Sun Dec 20 06:40:01 2026] ", "at Dec 20 06:40:01"),
        ("[  120.000001] ", "at 120 s after the boot"),
        ("[…] ", "at an unknown time"),
    ],
)
def test_times_are_shown_as_the_log_has_them(prefix, when):
    (problem,) = audit(FULL, prefix=prefix).problems
    assert when in problem.title
    assert event_text(problem.events[0]).endswith(when)


@pytest.mark.parametrize("gap", ["...", "N", "[…]", "12…", "<n>"])
@pytest.mark.parametrize(
    ("message", "kinds"),
    [
        ("I/O error, dev dm-1, sector {0} op 0x1:(WRITE) flags {0}", ["request-failed"]),
        ("I/O error, dev dm-1, sector {0} op 0x3:(DISCARD)", []),
        (FULL.replace("#1", "#{0}"), ["pool-full"]),
        ("nvme0n1: Write(0x1) @ LBA {0}, {0} blocks, Capacity Exceeded (sct 0x0 / sc 0x81)", ["pool-full"]),
        ("nvme0n1: Write(0x1) @ LBA {0} Capacity Exceeded (sct 0x0 / sc 0x81)", ["pool-full"]),
    ],
)
def test_abridged_numbers_still_give_the_message(message, kinds, gap):
    (capture,) = pasted(message.format(gap))
    assert [event.kind for event in capture.log.events if event.kind != "discard-refused"] == kinds


def test_volumes_are_anonymized():
    capture = Anonymizer().capture(*pasted(STOP, more=MOUNTED))
    assert "payroll" not in str(capture)
    assert wwid(1) not in str(capture)
    assert "Still stopped" in Audited([capture]).document().problems[0].seen
