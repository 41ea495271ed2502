"""Whether the journal proves that users left a LUN before its loss. Without that proof, the loss is an outage."""

import pytest

from pathfleet.core.report.log_events import Event
from pathfleet.core.use.order import Departure, came_first, with_events
from tests.core.tables import table
from tests.core.use.sites import FIO, SRV

BOOTED = 1_800_000_000
#: The users were last seen at second 100 after the boot, and the loss was noticed at second 110.
OFF_MAP = Departure(frozenset([SRV]), "dm-7", 100, is_unmount=True, lost=frozenset(["dm-3", "db"]), noticed_at=110)
OFF_NAMESPACE = Departure(frozenset([SRV]), "nvme0n1", 100, True, frozenset(["nvme0n1"]), 110)
CLOSED = Departure(frozenset([FIO]), "nvme0n1", 100, False, frozenset(["nvme0n1"]), 110)


def logged(kind, device="", at=105, **more):
    return Event(kind, device, first=BOOTED + at, last=BOOTED + at, **more)


def unmount(device, at=105):
    return logged("mount-changed", device, at, code="unmounting")


def failed(operation, device):
    return logged("request-failed", device, operation=operation)


NO_PATH = logged("no-path-left", "db")
RESCAN = logged("namespaces-change", "nvme0")


def verdict(departure, events, now=120):
    return came_first(departure, with_events({}, events, BOOTED, now), now)


@table(
    ("events", "expected"),
    {
        "unmounted, then lost": ([unmount("dm-7"), NO_PATH], True),
        "unmounted, and the closed map was removed": ([unmount("dm-7")], True),
        "lost, then unmounted by systemd": ([NO_PATH, unmount("dm-7")], None),
        "another map was lost first": ([logged("no-path-left", "web"), unmount("dm-7")], True),
        "no unmount": ([NO_PATH], None),
        "a mount is no unmount": ([logged("mount-changed", "dm-7"), NO_PATH], None),
        "another device was unmounted": ([unmount("dm-8"), NO_PATH], None),
        "it was mounted again since that unmount": ([unmount("dm-7", at=97), NO_PATH], None),
        "the unmount is within the blur of whole seconds": ([unmount("dm-7", at=98), NO_PATH], True),
        "a write failed on the volume": ([failed("WRITE", "dm-7"), unmount("dm-7")], False),
        "a write failed on the map": ([unmount("dm-7"), failed("WRITE", "dm-3")], False),
        "the file system stopped": ([logged("filesystem-stopped", "dm-7"), unmount("dm-7")], False),
        "a write failed on another LUN": ([failed("WRITE", "dm-9"), unmount("dm-7")], True),
        "a probe of udev failed afterward": ([unmount("dm-7"), failed("READ", "dm-3")], True),
    },
)
def test_an_unmount_from_a_map(events, expected):
    assert verdict(OFF_MAP, events) is expected


@table(
    ("events", "expected"),
    {
        "unmounted, then withdrawn": ([unmount("nvme0n1"), RESCAN], True),
        "withdrawn, then unmounted": ([RESCAN, unmount("nvme0n1")], None),
        "an earlier rescan was about another namespace": ([RESCAN, unmount("nvme0n1"), RESCAN], True),
        "the withdrawal is not logged yet": ([unmount("nvme0n1")], None),
        "the rescan is that of its return": ([unmount("nvme0n1"), logged("namespaces-change", at=119)], None),
        "a write failed on one of its paths": ([unmount("nvme0n1"), RESCAN, failed("WRITE", "nvme0c1n1")], False),
    },
)
def test_an_unmount_from_a_namespace(events, expected):
    assert verdict(OFF_NAMESPACE, events) is expected


@table(
    ("events", "now", "expected"),
    {
        "no error has followed the loss": ([RESCAN], 118, True),
        "an error can still arrive": ([RESCAN], 117, None),
        "the journal has nothing": ([], 118, None),
        "a failed read may have ended it": ([RESCAN, failed("READ", "nvme0n1")], 111, False),
        "a request found no path": ([RESCAN, logged("queueing-ended", "nvme0n1")], 118, False),
    },
)
def test_a_program_that_closed_its_device(events, now, expected):
    assert verdict(CLOSED, events, now) is expected


@pytest.mark.parametrize(("now", "is_kept"), [(224, True), (225, False)])
def test_a_line_counts_for_two_minutes(now, is_kept):
    lines = with_events({}, [NO_PATH], BOOTED, 105)
    assert bool(with_events(lines, [], BOOTED, now)) == is_kept
