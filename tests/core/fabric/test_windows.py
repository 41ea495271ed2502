"""The file of maintenance windows in a large cluster."""

import random

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric import windows
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.window_outages import WindowOutage
from pathfleet.errors import Malformed, ValueTooBig
from pathfleet.store import FILE_LIMIT


def window(own_luns):
    """Return a window for half of the 16 connections of 1,000 nodes."""
    draw = random.Random(1).randbytes
    targets = [f"0x{draw(8).hex()}" for _ in range(4)]
    ports = [(f"node{number // 4}", f"0x{draw(8).hex()}") for number in range(4000)]
    worked = ((f"{0xFFFF << 16 * node:x}", tuple(draw(16).hex() for _ in range(own_luns))) for node in range(1000))
    found = windows.Window(1, ("fabric:A",), "fabric A", 1, 9, "firmware", taken="00ff" * 1000, worked=tuple(worked))
    return replace(found, connections=tuple((*port, target) for port in ports for target in targets))


def test_open_and_ended_windows_of_1000_nodes_fit():
    first = window(1)
    stored = records.closed(first, 5, None), *(replace(first, id=number) for number in range(2, 10))
    content = windows.encode(stored, 5)
    assert len(content) < FILE_LIMIT
    assert windows.decode(content) == stored
    with pytest.raises(Malformed):
        windows.decode(content[:999] + content[1099:])


def test_a_window_with_an_outage_outlasts_later_ones_until_it_is_cleared():
    outage = WindowOutage("no-path", ("n1",), ("lun",), 2, 3)
    first = windows.Window(1, ("fabric:A",), "", 1, 9, "", ended=5, connections=(("n1", "a", "b"),), outages=(outage,))
    later = [replace(first, id=number, outages=()) for number in range(2, 200)]
    assert windows.decode(windows.encode([first, *later], 10**9))[0] == first
    assert windows.decode(windows.encode([replace(first, cleared=6), *later], 10**9))[0].id == 100


def test_the_windows_of_13_months_stay_without_their_paths():
    first = windows.Window(1, ("node:n1",), "", 1, 9, "", ended=5, worked=(("f", ("lun",)),))
    stored = [replace(first, id=number) for number in range(500)]
    assert windows.decode(windows.encode(stored, 396 * 86400)) == tuple(replace(old, worked=()) for old in stored)


def test_a_window_without_room_is_refused():
    with pytest.raises(ValueTooBig, match="do not fit"):
        windows.encode([window(24)], 5)
