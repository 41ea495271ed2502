"""The logs that the script, reports and bundles have."""

import io
import re
from re import _parser

import pytest

from pathfleet.core.logs.kinds import KINDS
from pathfleet.core.logs.reader import Message, event_of
from pathfleet.core.report.log_events import Event
from pathfleet.features.audit.audit import Audited
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.audit.bundle.anonymize import Anonymizer
from pathfleet.features.audit.bundle.facts import lacks_of
from pathfleet.features.audit.logs import script_log
from pathfleet.features.audit.logs.events import with_log
from pathfleet.features.audit.sources import contents
from tests.features.audit.facts import host
from tests.features.audit.hosts import UP, archive, captured, codes, listing, wwid
from tests.features.audit.logs.journals import ABORT, BOOTED, NOW, condensed

BOOT = "Linux version 6.12.0 (builder@somewhere)"
FAILED = "I/O error, dev dm-1, sector {} op 0x1:(WRITE) flags 0x8800 phys_seg 1 prio class 2"


def examples(pattern):
    """Return texts for a parsed pattern, with each alternative and optional part at least once."""
    parts = [_choices(str(operator), argument) for operator, argument in pattern]
    usual = [choices[0] for choices in parts]
    varied = ([*usual[:at], other, *usual[at + 1 :]] for at, choices in enumerate(parts) for other in choices[1:])
    return ["".join(words) for words in (usual, *varied)]


def _choices(operator, argument):
    if operator == "BRANCH":
        return [text for branch in argument[1] for text in examples(branch)]
    if operator == "SUBPATTERN":
        return examples(argument[3])
    if operator.endswith("_REPEAT"):
        return [text * max(argument[0], 1) for text in examples(argument[2])] + [""] * (argument[0] == 0)
    if operator == "IN":
        return _choices(str(argument[0][0]), argument[0][1])
    if operator in ("LITERAL", "RANGE"):
        return [chr(argument if operator == "LITERAL" else argument[0])]
    return [""] if operator.startswith(("AT", "ASSERT")) else [" " if str(argument) == "CATEGORY_SPACE" else "1"]


@pytest.mark.parametrize("source", ["kernel", "daemon"])
def test_the_script_keeps_each_message_of_the_table(source, tmp_path):
    patterns = [pattern for kind in KINDS for pattern in getattr(kind, source)]
    given = [text for pattern in patterns for text in examples(_parser.parse(pattern))]
    events = [(text, event) for text in given if (event := event_of(Message(text, source)))]
    assert {event.kind for _, event in events} == {kind.name for kind in KINDS if getattr(kind, source)}
    rows = re.findall(r"^\w+ \d+ \d+ \d+ (\d+) (.*)", condensed(tmp_path, **{source: given}), re.MULTILINE)
    kept = [event_of(Message(text, source)) for count, text in rows for _ in range(int(count))]
    assert [text for text, event in events if kept.count(event) < sum(event == other for _, other in events)] == []


def test_the_script_prints_no_secret_and_nothing_unrelated(tmp_path):
    kernel = [BOOT, "Command line: netroot=iscsi:me:secret@h", "IN=eth0 OUT=", f"{ABORT}\n#pathfleet end", [1], None]
    kernel.append("Linux version 6[77]: segfault at 0")
    printed = condensed(tmp_path, kernel, ["iscsid: updated 'node.session.auth.password' to secret", ABORT])
    assert printed.split("\n")[:-3] == [f"kernel 0 {BOOTED} {BOOTED} 1 Linux version 6.12.0"]


def test_a_flood_pushes_out_no_other_message(tmp_path):
    flood = [f"nvme nvme{number}: Connect {'x' * 500}" for number in range(1000)]
    printed = condensed(tmp_path, [BOOT, ABORT, *map(FAILED.format, range(2000)), *flood])
    log = script_log.read(printed)
    assert [(event.kind, event.count, event.first - BOOTED, event.last - BOOTED) for event in log.events] == [
        ("filesystem-stopped", 1, 1, 1),
        ("request-failed", 2000, 2, 2001),
    ]
    assert log.is_partial
    assert len(printed) < 401_000


@pytest.mark.parametrize(
    ("kernel", "code", "is_partial"), [([BOOT], 0, False), ([BOOT], 1, True), ([ABORT], 0, True), ([], 0, None)]
)
def test_a_journal_is_whole_only_from_its_boot_to_its_end(kernel, code, is_partial, tmp_path):
    log = script_log.read(condensed(tmp_path, kernel, code=code))
    assert (log and log.is_partial) is is_partial


def of_script(*messages, created=1, sysfs=""):
    """Return the capture of a host with a mounted volume on its map."""
    rows = "".join(f"kernel 86390000000 {NOW - 10} {NOW - 10} 1 {text}\n" for text in (BOOT, *messages))
    sections = {
        "script 1": "",
        "daemon": "running",
        "maps": listing(UP, UP, name="acmedb"),
        "mounts": "254:7 /srv/acme",
        "sysfs": f"{sysfs}file block/dm-1/dm/uuid mpath-{wwid(1)}\nfile block/dm-1/holders/dm-7\n"
        "file block/dm-7/slaves/dm-1\nfile block/dm-7/dev 254:7\n"
        "file block/dm-7/dm/name acme-files\nfile block/dm-7/dm/uuid LVM-1",
        "created": f"./b254:7:I:{created}000000",
        "condensed": f"{rows}booted {BOOTED}\nnow {NOW}",
        "end": "",
    }
    return captured(n1="".join(f"#pathfleet {name}\n{text}\n" for name, text in sections.items()))[0]


@pytest.mark.parametrize(("created", "luns"), [(100, (wwid(1),)), (86399, ())])
def test_an_event_of_a_volume_is_of_its_lun_unless_the_volume_is_newer(created, luns):
    capture = of_script(ABORT.replace("dm-1", "dm-7"), created=created)
    assert [event.luns for event in capture.log.events] == [luns]
    problems = Audited([capture]).document().problems
    assert any("/srv/acme" in str(problem) for problem in problems) == bool(luns)


@pytest.mark.parametrize(
    ("device", "listed", "is_stopped"),
    [
        ("dm-1", ["ext4/features"], False),
        ("dm-1", ["ext4/dm-1"], True),
        ("dm-1", ["ext4/features", "btrfs/1-2/devices/dm-1"], True),
        ("dm-1", [], True),
        ("dm-7", ["ext4/features"], True),
    ],
)
def test_a_file_system_that_is_gone_is_not_stopped(device, listed, is_stopped):
    capture = of_script(ABORT.replace("dm-1", device), sysfs="".join(f"file fs/{name}\n" for name in listed))
    assert ("io-failed" in codes(Audited([capture]).document())) == is_stopped


@pytest.mark.parametrize("device", ["dm-1", "db", "sdba", "7:0:0:1", "67:64"])
def test_a_listing_has_all_names_of_maps_and_paths(device):
    (capture,) = captured(n1=listing(UP, UP))
    assert "log" in lacks_of(capture)
    capture = with_log(capture, [Event("path-failed", device)], None)
    assert capture.log.events[0].luns == (wwid(1),)
    assert "log" not in lacks_of(capture)


@pytest.mark.parametrize(("device", "luns"), [("nvme0c1n2", 1), ("nvme0n2p1", 1), ("nvme1n1", 0)])
def test_a_subsystem_stands_for_its_namespaces(device, luns):
    (capture,) = captured(n1="nvme-subsys0 - NQN=nqn.a\n\\\n +- nvme1 tcp traddr=10.0.0.1,trsvcid=4420 live\n")
    assert len(with_log(capture, [Event("request-failed", device)], None).log.events[0].luns) == luns


TAIL = f"Dec 20 12:50:00 n1 kernel: {ABORT}\n"
WHOLE = f"Dec 19 13:00:00 n1 kernel: {BOOT}\n{TAIL}"
DMESG = f"[    0.000000] {BOOT}\n[85800.000000] {ABORT}\n"
SOS = {
    "sos_commands/multipath/multipath_-ll": listing(UP, UP),
    "sos_commands/date/date": "Sun Dec 20 01:00:00 PM CET 2026\n",
    "sos_commands/date/date_--utc": "Sun Dec 20 12:00:00 UTC 2026\n",
    "sos_commands/host/uptime": " 13:00:00 up 1 day, 0 min,  1 user\n",
}


def of_report(directory, files):
    (directory / "report.tar").write_bytes(archive({f"report/{name}": text for name, text in files.items()}))
    (capture,) = contents.of_path(directory / "report.tar")
    return capture


@pytest.mark.parametrize(
    ("logs", "is_partial"),
    [
        ({"sos_commands/logs/journalctl_--no-pager_--boot": WHOLE, "var/log/messages": WHOLE}, False),
        ({"var/log/messages": f"Dec 18 10:00:00 n1 kernel: {ABORT}\n{WHOLE}"}, False),
        ({"sos_strings/logs/var.log.messages.tailed": TAIL, "sos_commands/kernel/dmesg": DMESG}, True),
        ({"sos_commands/kernel/dmesg": DMESG}, True),
    ],
)
def test_the_logs_of_sos_are_dated_and_count_once(logs, is_partial, tmp_path):
    capture = of_report(tmp_path, logs | SOS)
    assert [(event.count, event.last, event.luns) for event in capture.log.events] == [(1, NOW - 600, (wwid(1),))]
    assert ("whole-log" in capture.lacks) == is_partial


def test_a_report_names_the_mount_of_a_stopped_volume(tmp_path):
    files = {
        "var/log/messages": WHOLE.replace("dm-1", "dm-7"),
        "sos_commands/block/lsblk": "db 254:1 0 1G 0 mpath\n`-vg-files 254:7 0 1G 0 lvm /srv/files\n",
        "sos_commands/block/ls_-lanR_.dev": "lrwxrwxrwx 1 0 0 7 Dec 19 13:00 vg-files -> ../dm-7\n",
    }
    problems = Audited([of_report(tmp_path, SOS | files)]).document().problems
    assert [problem.code for problem in problems if "/srv/files" in str(problem)] == ["io-failed"]


def test_a_file_system_that_a_report_shows_unmounted_is_not_still_stopped(tmp_path):
    files = {"var/log/messages": WHOLE, "sos_commands/filesys/mount_-l": "/dev/vda1 on / type ext4 (rw)\n"}
    problems = Audited([of_report(tmp_path, SOS | files)]).document().problems
    assert ["Still stopped" in problem.seen for problem in problems if problem.code == "io-failed"] == [False]


def test_the_error_of_a_command_is_no_log(tmp_path):
    assert of_report(tmp_path, SOS | {"sos_commands/kernel/dmesg": "dmesg: Operation not permitted\n"}).log is None


def test_supportconfig_has_the_journal_of_this_boot(tmp_path):
    head = "#==[ Command ]======#\n# /usr/bin/"
    journal = f"{head}journalctl --no-pager --boot="
    files = {
        "mpio.txt": f"{head}multipath -ll\n{listing(UP, UP)}",
        "boot.txt": f"{journal}-1\n{WHOLE}{TAIL}{journal}0\n{WHOLE}{head}dmesg\n{DMESG}",
    }
    assert [(event.count, event.luns) for event in of_report(tmp_path, files).log.events] == [(1, (wwid(1),))]


def test_a_bundle_keeps_the_events_without_their_names():
    capture = of_script(
        "sd 7:0:0:1: [sdba] Add. Sense: Space allocation failed write protect",
        "sd 7:0:0:1: [sdba] Add. Sense: Write error at acme",
        FAILED.format(0),
        "nvme nvme0: Connect for subsystem nqn.2020-01.acme:s is not allowed",
        "ice 0000:01:00.0 acme0: NIC Link is Down",
        "lpfc 0000:02:00.0: 0:(0):0203 Devloss timeout on WWPN 50:0a:09:81:aa:bb:cc:dd",
        *(
            f"\ndaemon 86390000000 {NOW - 10} {NOW - 10} 1 {text}"
            for text in (
                "acmedb: Disable queueing",
                f"{wwid(9)}: Disable queueing",
                "Could not login to [iface: default, target: iqn.2020-01.acme:t, portal: 10.9.8.7,3260].",
            )
        ),
    )
    hidden = Anonymizer().capture(capture)
    head, line = bundle.lines([hidden])
    assert [*bundle.read(head, io.BytesIO(line))] == [hidden]
    assert not re.search(rb"acme|10\.9\.8|aa:?bb|a0980", line)
    assert len(hidden.log.events) == 9
    assert {"Space allocation failed write protect", "I/O"} < {event.code for event in hidden.log.events}
    assert hidden.maps[0].name in {event.device for event in hidden.log.events}
    assert codes(Audited([hidden]).document()) == codes(Audited([capture]).document())


POOL = {
    "run/udev/data/b254:1": "E:ID_FS_LABEL_ENC=acme\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member",
    "proc/spl/kstat/zfs/acme/guid": "42",
    "proc/spl/kstat/zfs/acme/state": "SUSPENDED",
}
WITHDRAWN = {"sys/fs/gfs2/c:acme/id": "254:1", "sys/fs/gfs2/c:acme/withdraw": "1"}


@pytest.mark.system
@pytest.mark.parametrize(
    ("files", "mount", "step"),
    [
        (POOL, "", "`zpool clear acme`"),
        (POOL | {"proc/spl/kstat/zfs/acme/guid": "7"}, "", None),
        (WITHDRAWN, "rw - gfs2 /dev/dm-1 rw", "unmount /acme"),
        ({}, "rw - ocfs2 /dev/dm-1 ro,heartbeat=local", "unmount /acme"),
        ({}, "ro - ocfs2 /dev/dm-1 ro", None),
        ({}, "rw - btrfs /dev/dm-1 ro,subvol=/", "unmount /acme"),
        ({}, "rw - btrfs /dev/dm-1 rw,subvol=/root", None),
        ({}, "rw - ext4 /dev/dm-1 rw,emergency_ro", "unmount /acme"),
    ],
)
def test_the_script_shows_a_stopped_file_system_or_pool_without_a_message(tmp_path, files, mount, step):
    number = "0:99" if "btrfs" in mount else "254:1"
    mounts = mount and f"2 1 {number} / /acme {mount}"
    (capture,) = captured(n1=host(tmp_path, files | {"sys/block/dm-1/dev": "254:1"}, mounts))
    remedies = [problem.remedy for problem in Audited([capture]).document().problems if problem.code == "io-failed"]
    assert [step in remedy for remedy in remedies] == [True] * bool(step)
    assert all(("GFS2" in remedy) is ("fs2 " in mount) for remedy in remedies)
    assert "acme" not in str(Anonymizer().capture(capture))
