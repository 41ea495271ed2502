"""The I/O of a device is the mean of its last three samples."""

import pytest

from pathfleet.core.traffic.rates import NOTHING, Stat
from pathfleet.features.load.core.window import Window
from tests.core.tables import table


@table(
    ("reads", "iops"),
    {
        "no sample yet": ([], None),
        "the first sample": ([300], 30),
        "an older burst no longer counts": ([9000, 100, 200, 300], 20),
        "idle samples do": ([300, 0, 0], 10),
        "idle for 30 s": ([300, 0, 0, 0], 0),
        "a counter was reset": ([300, None], None),
        "only what followed the reset counts": ([9000, None, 100], 10),
    },
)
def test_the_mean_covers_only_known_time(reads, iops):
    window, now = Window(0), 0
    for count in reads:
        grown = {None: None, 0: NOTHING}.get(count, count and Stat(count, count * 4096, count))
        window.add(now, now + 10, grown)
        now += 10

    io = window.io(now)
    assert (io and io.read.iops) == pytest.approx(iops)
    assert window.total.reads == sum(filter(None, reads))
