"""What is getting worse, and the capacity of arrays."""

import random

import pytest

from pathfleet.core.traffic.rates import Stat
from pathfleet.features.history.core.days.rows import DAY_SECONDS, DayRow, LunSize, Requests, requests_between
from pathfleet.features.history.core.days.trends import Labels, trends_of
from pathfleet.features.history.core.days.worse import compare
from pathfleet.features.history.core.document import Outage, Outages

END = 20_000
PORT = "host-port:pve1/0x10"
GIB = 1 << 30


def trends(rows, faults=(), gaps=(), **limits):
    """Return the trends of 90 days, whose last ones have these rows."""
    since, until = (END - 90) * DAY_SECONDS, END * DAY_SECONDS
    by_day = {day: row for day, row in enumerate(rows, END - len(rows)) if row}
    history = Outages(since, until, tuple(faults), gaps=tuple(gaps))
    return trends_of(by_day, history, Labels({}, {PORT: "pve1 host1"}, [PORT]), since, **limits)


def drop(days_ago, cause=PORT, severity="warning"):
    start = (END - days_ago) * DAY_SECONDS
    return Outage(cause, "cause", "", start, start + 5, (), cause, None, severity)


@pytest.mark.parametrize(
    ("measure", "series", "text"),
    [
        ("read-latency", [0.9] * 40 + [2.1] * 14, "reads take 2.1 ms (before: 0.90 ms)"),
        ("write-latency", [1 + day / 300 for day in range(390)], "writes take 2.3 ms (before: 1.0 ms)"),
        ("read-latency", [1, 1, 1, 1, 1, None, None] * 6 + [3, 3, 3, 3, 3, None, None] * 2, "reads take 3.0 ms"),
        ("read-latency", [1] * 40 + [50] * 5, ""),
        ("read-latency", [0.1] * 40 + [0.3] * 14, ""),
        ("read-latency", [1, 1, 1, 1, 1, 8, 8] * 8, ""),
        ("read-latency", [1] * 13 + [9] * 14, None),
        ("read-latency", [1] * 40 + [None] * 10 + [9] * 4, None),
        ("drops", [0] * 59 + [6], "6 drops in 30 days (none in the 30 before)"),
        ("drops", [0] * 59 + [2], ""),
        ("drops", [1, 0, 0, 0, 0] * 12, ""),
        ("link-errors", [0] * 59 + [10**6], ""),
        ("link-errors", [10**6] + [0] * 54 + [40] * 5, "200 link errors in 30 days"),
        ("link-errors", [5] * 30 + [500] * 30, "15,000 link errors"),
        ("link-errors", [5, 9, 0] * 20, ""),
        ("link-errors", [None] * 50 + [0] * 5 + [9] * 5, None),
    ],
)
def test_a_series_is_worse_or_steady_or_too_short(measure, series, text):
    comparison = compare(measure, series)
    if text is None:
        assert comparison is None
    else:
        assert comparison.is_worse == bool(text)
        assert comparison.text.startswith(text)


@pytest.mark.parametrize("days", [28, 90])
@pytest.mark.parametrize("spread", [0.3, 1, 2])
def test_noise_is_no_trend(days, spread):
    noise = random.Random(days)
    for _ in range(600):
        assert not compare("read-latency", [noise.lognormvariate(0, spread) for _ in range(days)]).is_worse


def test_an_idle_lun_is_not_compared_and_a_filter_leaves_out_the_others():
    def row(read_ms):
        return DayRow(requests={"busy": Requests(10**6, read_ms * 10**6), "idle": Requests(500, read_ms * 500)})

    rows = [row(1)] * 40 + [row(3)] * 20
    found = trends(rows, ports=())
    assert ([item.id for item in found.worse], found.compared, found.not_compared) == (["busy"], 1, 1)
    assert found.worse[0].series == (None,) * 30 + (1,) * 40 + (3,) * 20
    assert trends(rows, luns=["idle"], ports=()).verdict == "cannot-tell"


def test_only_unplanned_drops_of_the_port_itself_count_and_only_against_recorded_days():
    others = [drop(4, severity="info"), drop(5, f"unsteady:{PORT}"), drop(6, "switch:A/1")] * 3
    assert trends([], others).verdict == "steady"
    faults = [*others, drop(1), drop(2), drop(3), drop(70)]
    (worse,) = trends([], faults).worse
    assert (worse.label, worse.text) == ("pve1 host1", "3 drops in 30 days (1 in the 60 before)")
    assert trends([], faults[:-1], gaps=[(0, (END - 10) * DAY_SECONDS)]).verdict == "cannot-tell"


def test_a_share_counts_once_and_a_partial_day_is_known():
    shares = [
        DayRow({node: seconds}, {"a": Requests(1, 2, 3, 4)}, {"array-port:0x50": 7})
        for node, seconds in (("pve1", DAY_SECONDS), ("pve2", DAY_SECONDS // 2))
    ]
    empty = DayRow(nodes=("pve1", "pve2", "pve3"))
    row = empty.with_shares(shares[1:]).with_shares(shares)
    assert (row.requests, row.link_errors) == ({"a": Requests(2, 4, 6, 8)}, {"array-port:0x50": 7})
    assert row.rank() == empty.with_shares(shares).rank() > empty.with_shares(shares[:1]).rank()
    assert trends([row, None]).recorded[-2:] == (0.5, 0)


def test_scans_do_not_count_and_counters_can_start_again():
    before = {"back": Stat(reads=10**9, read_ms=10**9)}
    after = {"back": Stat(reads=9000, read_ms=4500), "scanned": Stat(reads=300, read_ms=30)}
    assert requests_between(before, after, 300) == {"back": Requests(9000, 4500)}


def test_growth_is_that_of_30_days_and_what_becomes_known_is_none():
    def row(day):
        sizes = {
            "growing": LunSize("array:a", 500 * GIB, day * GIB),
            "found": LunSize("array:a", 100 * GIB, 80 * GIB if day >= 20 else None),
            "whole": LunSize("array:b", 10 * GIB, None),
        }
        if day >= 45:
            sizes["new"] = LunSize("array:b", 60 * GIB, None)
        return DayRow(sizes=sizes)

    first, second = trends([row(day) if day != 30 else None for day in range(61)]).arrays
    assert (first.luns, first.size, first.allocatable, first.allocated) == (2, 600 * GIB, 600 * GIB, 140 * GIB)
    assert (first.size_growth, first.allocated_growth, first.sizes[-31]) == (0, 30 * GIB, None)
    assert (second.size, second.size_growth) == (70 * GIB, 30 * GIB)
    assert (second.allocatable, second.allocated, second.allocated_growth) == (None, None, None)
    assert trends([row(1), row(2)]).arrays[0].size_growth is None
