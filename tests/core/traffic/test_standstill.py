"""Whether I/O stands still, by the files of a disk in sysfs."""

from pathfleet.core.traffic.standstill import (
    Commands,
    Wait,
    commands,
    has_answered,
    has_only_queued,
    is_silent,
    wait,
)
from tests.core.tables import table


def sysfs(state="running", *, done=16, timeouts=0, errors=0, busy=0, inflight="0 0"):
    """Return the reader of a SCSI disk's files. `inflight` has the reads, and then the writes."""
    counters = {"iodone_cnt": hex(done), "iotmo_cnt": hex(timeouts), "ioerr_cnt": hex(errors), "device_busy": busy}
    files = {f"device/{name}": value for name, value in {"state": state, **counters}.items()} | {"inflight": inflight}
    return {name: f"{value}\n".encode() for name, value in files.items()}.get


def disk(*state, **counters):
    return commands(sysfs(*state, **counters))


def stat(*, reads=0, read=0, writes=0, written=0, open_=1, busy_ms=0, discarded=0, flushes=0):
    """Return the file `stat`, as in the kernel's Documentation/block/stat.rst."""
    fields = reads, 0, read, 0, writes, 0, written, 0, open_, busy_ms, 0, 0, 0, discarded, 0, flushes, 0
    return " ".join(map(str, fields)).encode()


@table(
    ("files", "expected"),
    {
        "idle": (sysfs(errors=3), Commands(b"running", 16, 0, 3, False)),
        "a timeout is no answer": (sysfs(timeouts=10), Commands(b"running", 6, 10, 0, False)),
        "the path checker waits": (sysfs(busy=1), Commands(b"running", 16, 0, 0, True)),
        "a read waits": (sysfs(busy=3, inflight="1 2"), Commands(b"running", 16, 0, 0, True)),
        "writes can be long discards": (sysfs(busy=2, inflight="0 2"), Commands(b"running", 16, 0, 0, False)),
        "blocked with a command": (sysfs("blocked", busy=1), Commands(b"blocked", 16, 0, 0, True)),
        "the transport has failed all": (sysfs("transport-offline"), None),
        "no SCSI disk": ({}.get, None),
        "NVMe has a state, but no counters": ({"device/state": b"live\n"}.get, None),
    },
)
def test_the_commands_of_a_disk(files, expected):
    assert commands(files) == expected


ASKED, IDLE = disk(busy=1), disk()


@table(
    ("before", "after", "was", "expected"),
    {
        "idle": ([IDLE], [IDLE], False, False),
        "a command has just been sent": ([IDLE], [ASKED], False, False),
        "it is open in two samples": ([ASKED, IDLE], [ASKED, IDLE], False, True),
        "busy, and it answers": ([ASKED], [disk(busy=1, done=17)], False, False),
        "another disk answers": ([ASKED, IDLE], [ASKED, disk(done=17)], False, False),
        "a refusal is an answer": ([ASKED], [disk(busy=1, done=17, errors=1)], True, False),
        "a timeout is none": ([ASKED], [disk(busy=1, done=17, timeouts=1)], False, True),
        "it stays so between two checks": ([ASKED], [IDLE], True, True),
        "the kernel has given its disks up": (
            [disk("offline", timeouts=2)],
            [disk("offline", timeouts=2)],
            False,
            True,
        ),
        "an admin has set them offline": ([disk("offline")], [disk("offline")], False, False),
        "its transport has noticed the loss": ([ASKED], [None], True, False),
    },
)
def test_a_connection_is_silent_if_it_was_asked_and_no_disk_answered(before, after, was, expected):
    assert is_silent(before, after, was=was) == expected


@table(
    ("after", "expected"),
    {
        "a success": (disk(done=17), True),
        "nothing": (IDLE, False),
        "a timeout": (disk(done=17, timeouts=1), False),
        "an error, which may be the transport's": (disk(done=17, errors=1), False),
        "unknown": (None, False),
    },
)
def test_only_a_success_proves_that_a_disk_works(after, expected):
    assert has_answered(IDLE, after) == expected


READING, WRITING = {"reads": True, "first": ASKED}, {"writes": True, "first": ASKED}
TIMED_OUT = disk(busy=1, done=17, timeouts=1)


@table(
    ("fields", "pause", "may_discard", "seconds"),
    {
        "a read": (READING, None, True, 30),
        "a short failover": (READING, 15, True, 30),
        "a long failover gets 10 s more": (READING, 130, True, 140),
        "a timeout that the transport has not noticed": (READING | {"last": TIMED_OUT}, 130, True, 30),
        "one that it has noticed": (READING | {"last": disk("blocked", busy=1, timeouts=1)}, 130, True, 140),
        "a write may be a long discard": (WRITING | {"last": ASKED}, None, True, 130),
        "not on a connection that cannot have one": (WRITING, None, False, 30),
        "not beside a read": (WRITING | READING, None, True, 30),
        "not on a disk that refuses commands": (WRITING | {"last": disk(done=17, errors=1)}, None, True, 30),
        "not on a disk that does not answer": (WRITING | {"last": TIMED_OUT}, None, True, 30),
        "a timeout while other commands succeed": (WRITING | {"last": disk(done=20, timeouts=1)}, None, True, 130),
    },
)
def test_when_a_wait_becomes_a_stall(fields, pause, may_discard, seconds):
    waiting = Wait(1000, 0, **fields)
    assert not waiting.is_stall(1000 + seconds - 1, pause, may_discard=may_discard)
    assert waiting.is_stall(1000 + seconds, pause, may_discard=may_discard)


def test_a_request_that_never_reached_the_driver_is_no_stall_of_its_path():
    assert not Wait(0, 0).is_stall(3600, None, may_discard=False)


@table(
    ("later", "since"),
    {
        "nothing moves": (stat(busy_ms=10_000), 0),
        "a busy host turns requests away": (stat(reads=500, writes=500), 0),
        "it reads": (stat(reads=1, read=8), 10),
        "it writes": (stat(writes=1, written=8), 10),
        "it discards": (stat(discarded=8), 10),
        "it flushes": (stat(flushes=1), 10),
        "no request is open": (stat(open_=0), None),
        "the disk is gone": (None, None),
    },
)
def test_a_wait_lasts_while_requests_are_open_and_no_data_moves(later, since):
    waiting = wait(wait(None, stat(), sysfs(), 0), later, sysfs(), 10)
    assert (waiting and waiting.since) == since


def test_a_wait_remembers_what_the_driver_has_had():
    waiting = None
    for now, files in enumerate([sysfs(), sysfs(inflight="1 0"), sysfs(inflight="0 1"), sysfs(timeouts=1)]):
        waiting = wait(waiting, stat(), files, now)
    assert waiting == Wait(0, 0, reads=True, writes=True, first=IDLE, last=disk(timeouts=1))


@table(
    ("later", "expected"),
    {
        "idle": (stat(), False),
        "requests only arrive": (stat(busy_ms=4), True),
        "a read ends": (stat(busy_ms=4, reads=1), False),
        "a write ends": (stat(busy_ms=4, writes=1), False),
        "a flush ends": (stat(busy_ms=4, flushes=1), False),
        "unreadable": (None, False),
    },
)
def test_on_an_older_kernel_only_the_busy_time_shows_a_held_map(later, expected):
    assert has_only_queued(stat(), later) == expected
