"""The counters of paths, corrected by those of their map."""

import pytest

from pathfleet.core.traffic.rates import added, growth
from pathfleet.features.load.core.clones import Flushes, as_requests_of_map, flushes_between
from pathfleet.features.load.core.flows import io_of, wait_ms

#: Linux 6.1 before and after 27 writes, each with a flush.
MAP = (
    b"431 0 16120 49069 44 0 3581 8679 0 54000 57748 0 0 0 0 0 0",
    b"475 0 16472 52981 97 0 3797 14136 1 63452 69552 0 0 0 0 26 2434",
)
PATHS = {
    "sda": (b"271 0 9835 29931 22 0 1163 3352 0 31892", b"319 0 10011 34113 22 0 1163 3352 1 36080"),
    "sdc": (b"233 0 7669 23985 24 0 2418 5308 0 27972", b"255 0 7845 26105 51 0 2634 8242 0 33116"),
}


def test_a_flush_is_a_write_in_the_san():
    of_map = growth(*MAP)
    paths = as_requests_of_map({name: growth(*stats) for name, stats in PATHS.items()}, of_map, flushes_between(*MAP))
    above, below = io_of(of_map, 10), io_of(added(paths.values()), 10)
    assert (below.read.requests, below.write.requests) == (44, 53)
    assert (below.read.mean_ms, below.write.mean_ms) == pytest.approx((89, 103), rel=0.03)
    assert wait_ms(above.write, below.write) < 2


def test_requests_that_a_path_turns_away_do_not_make_it_faster():
    of_map = growth(b"0 " * 10, b"100 0 800 2500 0 0 0 0 0 0")
    path = of_map._replace(reads=2000, read_ms=2000)
    assert io_of(as_requests_of_map({"sda": path}, of_map, Flushes())["sda"], 10).read.mean_ms == 20


@pytest.mark.parametrize(
    ("of_map", "of_path", "wait"),
    [
        (b"0 0 0 0 1000 0 4000 6300 0 6300 6300", b"500 0 0 6000 500 0 4000 250 0 6250 6250", 0),
        (b"100 0 800 110 1000 0 4000 6300 0 6300 6410", b"600 0 800 6100 500 0 4000 250 0 6250 6350", 0),
        (b"0 0 0 0 500 0 4000 5250 0 5250 5250", b"0 0 0 0 500 0 4000 250 0 250 250", 10),
    ],
    ids=["slow flushes", "beside reads", "a full queue"],
)
def test_without_counters_of_flushes_their_time_is_not_that_of_a_queue(of_map, of_path, wait):
    zero = b"0 " * 11
    assert flushes_between(zero, of_map) is None
    above = growth(zero, of_map)
    below = as_requests_of_map({"sda": growth(zero, of_path)}, above, None)["sda"]
    assert wait_ms(io_of(above, 30).write, io_of(below, 30).write) == pytest.approx(wait, abs=0.1)
