"""The time of a line of a log."""

from calendar import timegm

import pytest

from pathfleet.features.lookup.core.times import time_of_line

NOW, SUMMER_ENDS = timegm((2027, 1, 3, 9, 0, 0)), timegm((2026, 10, 25, 1, 0, 0))


@pytest.mark.parametrize(
    ("stamp", "utc"),
    [
        ("Jan  2 13:55:37 pve2 kernel:", (2027, 1, 2, 12, 55, 37)),
        ("Oct 20 13:55:37 pve2 kernel:", (2026, 10, 20, 11, 55, 37)),
        ("2027-01-02T13:55:37.123456-05:00 pve2 kernel:", (2027, 1, 2, 18, 55, 37)),
        ("Sat 2027-01-02 13:55:37 CET pve2 kernel:", (2027, 1, 2, 12, 55, 37)),
        ("[Sat Jan  2 13:55:37 2027]", (2027, 1, 2, 12, 55, 37)),
        ("[12345.678901]", None),
        ("", None),
    ],
)
def test_a_time_without_a_zone_is_local(stamp, utc):
    line = f"{stamp} sd 2:0:1:0: rejecting I/O to offline device"
    assert time_of_line(line, NOW, lambda time: 7200 if time < SUMMER_ENDS else 3600) == (utc and timegm(utc))
