"""Problems with what lies on a LUN whose paths all work."""

import pytest

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems.examined import Captured
from pathfleet.core.doctor.rules import lun_contents as rules
from pathfleet.core.doctor.rules.failed_io import io_failed
from pathfleet.core.report.examination import KEY_CHECKSUM, Examination, trait
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import MOUNT, User
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import agent
from tests.core.tables import table
from tests.core.use.objects import DISK, holding, mounted, thin_pool, volume, zfs_pool

RULES = (
    rules.two_writers,
    rules.mounted_beside_writer,
    rules.stale_device,
    rules.moved_while_open,
    rules.volume_active_elsewhere,
)
SHUT_DOWN = agent(stopped=True, shut_down=True)
WRITER = holding("a", mounted())
READER = mounted(is_read_only=True)
MOVING = volume("san-pvmove0", "MMMMMM")
REPLACED = volume(uuid="BBBBBB", start=500, guest="VM 101")


def matches(*columns, **more):
    examined = Examined(NOW, {column.node: column for column in columns}, **more)
    return [(rule, match) for rule in RULES for match in rule.matches(examined)]


def problems(*columns, **more):
    return [f"{match.severity or rule.severity} {rule.code}" for rule, match in matches(*columns, **more)]


def remedy(*columns):
    ((rule, match),) = matches(*columns)
    return rule.remedy_of(match)


@table(
    ("a", "b", "expected"),
    {
        "ext4 on one node": ([mounted()], [], []),
        "ext4 on two nodes": ([mounted()], [mounted()], ["error two-writers"]),
        "XFS on two nodes": ([mounted("xfs")], [mounted("xfs")], ["error two-writers"]),
        "Btrfs on two nodes": ([mounted("btrfs")], [mounted("btrfs")], ["error two-writers"]),
        "GFS2 on two nodes": ([mounted("gfs2")], [mounted("gfs2")], []),
        "OCFS2 on two nodes": ([mounted("ocfs2")], [mounted("ocfs2")], []),
        "a thin pool on two nodes": ([thin_pool()], [thin_pool()], ["error two-writers"]),
        "a ZFS pool on two nodes": ([zfs_pool()], [zfs_pool()], ["error two-writers"]),
        "a clone on another node": ([mounted()], [mounted(wwid="x")], []),
        "a reader and a writer": ([mounted()], [READER], ["warning mounted-beside-writer"]),
        "two readers": ([READER], [READER], []),
        "a live migration": ([volume(guest="VM 101")], [volume(guest="VM 101")], []),
        "a replaced volume": ([volume()], [REPLACED], ["warning stale-device"]),
        "pvmove below a guest": ([volume(guest="VM 101")], [MOVING], ["error moved-while-open"]),
        "a volume without its guest": ([volume()], [volume(guest="VM 101")], ["info volume-active-elsewhere"]),
    },
)
def test_the_problem_of_what_two_nodes_have(a, b, expected):
    assert problems(holding("a", *a), holding("b", *b)) == expected


@table(
    ("other", "expected"),
    {
        "a silent writer may still write": (holding("b", mounted(), online=False), ["error two-writers"]),
        "a writer has shut down": (holding("b", mounted(), online=False, info=SHUT_DOWN), []),
        "a silent reader": (holding("b", READER, online=False), []),
    },
)
def test_only_the_error_outlasts_the_report_of_a_node(other, expected):
    assert problems(WRITER, other) == expected


@pytest.mark.parametrize(("seconds_apart", "severity"), [(600, "error"), (601, "warning")])
def test_distant_captures_may_show_a_failover_instead_of_two_writers(seconds_apart, severity):
    captures = {"a": Captured(NOW), "b": Captured(NOW - seconds_apart), "unrelated": Captured(NOW - 9000)}
    assert problems(WRITER, holding("b", mounted()), captures=captures) == [f"{severity} two-writers"]
    ((_, match),) = matches(WRITER, holding("b", mounted()), captures=captures)
    assert ("A failover in between looks the same" in match.seen) == (severity == "warning")


@table(
    ("a", "b", "leaving"),
    {
        "the second writer is b": (mounted(since=100), mounted(since=200), "b"),
        "the second writer is a": (mounted(since=200), mounted(since=100), "a"),
        "the reader came first": (READER, mounted(since=200), "a"),
        "the reader came last": (mounted(since=50), READER, "b"),
        "guests run in the later pool": (thin_pool(), thin_pool(since=200, is_open=True), "a"),
        "guests run in both pools": (thin_pool(is_open=True), thin_pool(since=200, is_open=True), "b"),
    },
)
def test_the_node_that_loses_least_must_let_go(a, b, leaving):
    ((_, match),) = matches(holding("a", a), holding("b", b))
    assert match.nodes == ("a", "b")
    assert match.placeholders["NODE"] == leaving


def failure(*kinds, time=200, stopped=(), wwid="w"):
    events = tuple(Event(kind, first=time, last=time, luns=(wwid,)) for kind in kinds)
    users = (User(MOUNT, "/srv", frozenset([wwid])),)
    return FailedIo(time, time, 1, users, NOW + 60, events=events, stopped=stopped, lost_paths=False)


REJECTED, STOP = "reservation-conflict", "filesystem-stopped"
TWO = ["error two-writers"]
KEYED = Examination(1, traits={KEY_CHECKSUM: trait({"1234abcd": ["w"]})})


@table(
    ("old", "failed_io", "new", "expected"),
    {
        "fenced, then replaced": (mounted(), failure(REJECTED, STOP, stopped=("/srv",)), mounted(since=210), []),
        "replaced, then rejected": (mounted(), failure(REJECTED, time=900), mounted(since=300), []),
        "rejected before this mount": (mounted(), failure(REJECTED, time=50), mounted(since=300), TWO),
        "rejected on another LUN": (mounted(), failure(REJECTED, wwid="x"), mounted(since=300), TWO),
        "rejected at some time before a capture": (mounted(since=0), failure(REJECTED), mounted(since=0), TWO),
        "a fenced thin pool": (thin_pool(), failure(REJECTED), thin_pool(since=300), []),
        "a fenced ZFS pool": (zfs_pool(), failure(REJECTED), zfs_pool(since=300), []),
        "a reader beside a fenced node": (mounted(), failure(REJECTED), READER, []),
        "stopped, then replaced": (mounted(), failure(STOP, stopped=("/srv",)), mounted(since=290), []),
        "the second mount has stopped it": (mounted(), failure(STOP, stopped=("/srv",)), mounted(since=150), TWO),
        "and was seen only later": (mounted(), failure(STOP, stopped=("/srv",)), mounted(since=230), TWO),
        "another file system has stopped": (mounted(), failure(STOP, stopped=("/opt",)), mounted(since=290), TWO),
    },
)
def test_a_fenced_node_or_a_stopped_file_system_is_no_writer(old, failed_io, new, expected):
    assert problems(holding("a", old, failed_io=failed_io), holding("b", new)) == expected


STOPPED_LATER = {"failed_io": failure(STOP, time=900, stopped=("/srv",))}
ASK = "read the reservation keys to find a fenced node"


@table(
    ("old", "new", "action", "leaving"),
    {
        "no evidence": ({}, {}, "reboot a if it was fenced, else stop using it on b", "b"),
        "the old writer has a key": ({"examination": KEYED}, {}, ASK, "a"),
        "the new writer has a key": ({}, {"examination": KEYED}, ASK, "a"),
        "the old writer is silent": ({"online": False}, {}, "stop using it on a", "a"),
        "the old file system has stopped": (STOPPED_LATER, {}, "reboot a", "a"),
        "the new one has stopped": ({}, STOPPED_LATER, "reboot a if it was fenced, else reboot b", "b"),
    },
)
def test_no_first_step_stops_the_node_that_may_have_taken_over(old, new, action, leaving):
    columns = {"a": holding("a", mounted(), **old), "b": holding("b", mounted(since=300), **new)}
    examined = Examined(NOW, columns)
    (match,) = rules.two_writers.matches(examined)
    assert (rules.two_writers.guarded(match, examined).wording.action, match.placeholders["NODE"]) == (action, leaving)
    assert match.wording.remedy.startswith(
        "First run `mpathpersist --in -k /dev/" if action == ASK else "If a was fenced"
    )


@pytest.mark.parametrize(("on_b", "is_safe_to_check"), [([], True), ([mounted(since=300)], False)])
def test_a_stopped_file_system_is_not_checked_while_another_node_has_it(on_b, is_safe_to_check):
    stopped = holding("a", mounted(), failed_io=failure(STOP, time=NOW - 30, stopped=("/srv",)))
    (match,) = io_failed.matches(Examined(NOW, {"a": stopped, "b": holding("b", *on_b)}))
    assert ("mount it again" in match.wording.remedy) == is_safe_to_check
    assert (match.wording.action == "reboot a") != is_safe_to_check


def test_a_reader_beside_two_writers_does_not_end_the_error_by_leaving():
    ((rule, match),) = matches(
        WRITER, holding("b", mounted(since=200)), holding("c", mounted(since=300, is_read_only=True))
    )
    assert (rule.code, match.placeholders["NODE"]) == ("two-writers", "b")


def test_each_object_of_a_lun_is_a_problem_of_its_own():
    both = matches(holding("a", thin_pool(), zfs_pool()), holding("b", thin_pool(), zfs_pool()))
    assert len({match.subject for _, match in both}) == 2


@table(
    ("a", "b", "command"),
    {
        "file system": (mounted(), mounted(since=200, place="/mnt/b"), "`umount --all-targets /mnt/b`"),
        "thin pool": (thin_pool(), thin_pool(), "`lvchange -an --select 'lv_name=pool || pool_lv=pool' san`"),
        "ZFS pool": (zfs_pool(), zfs_pool(), "`zpool export tank`"),
        "stale device": (volume(), REPLACED, f"`dmsetup remove {DISK}`"),
        "pvmove": (volume(guest="VM 101"), MOVING, "On b, run `pvmove --abort`"),
        "idle volume": (volume(), volume(guest="VM 101"), "On a, run `lvchange -an san/vm-101-disk-0`"),
    },
)
def test_the_remedy_has_the_whole_command(a, b, command):
    assert command in remedy(holding("a", a), holding("b", b))


@table(
    ("a", "b", "must_check"),
    {
        "closed beside an open one": (volume(), REPLACED, False),
        "both closed": (volume(), volume(uuid="BBBBBB", start=500), True),
        "both open": (volume(guest="VM 101"), REPLACED, True),
    },
)
def test_the_admin_compares_uuids_unless_the_stale_device_is_certain(a, b, must_check):
    rule, match = matches(holding("a", a), holding("b", b))[0]
    assert ("lv_uuid" in rule.remedy_of(match)) == must_check
