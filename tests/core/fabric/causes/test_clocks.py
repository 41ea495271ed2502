"""The offsets of clocks."""

from pathfleet.core.fabric.causes.clocks import offset_after, on_one_clock
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.failures import host
from tests.core.fabric.reports import NOW
from tests.core.tables import table


@table(
    "before, ahead, offset",
    {
        "noise": (60, 4, 0),
        "ahead": (0, 5, 5),
        "behind": (0, -60, -60),
        "about the same": (60, 64, 60),
        "drifted": (60, 65, 65),
    },
)
def test_an_offset_ignores_less_than_five_seconds(before, ahead, offset):
    assert offset_after(before, NOW + ahead, NOW) == offset


def test_outages_are_sorted_by_their_corrected_times():
    graph = build(
        [host("n1", outages=(Outage((0,), 150, 160),), watched=110), host("n2", outages=(Outage((0,), 70, 80),))]
    )
    corrected = on_one_clock(graph, {"n1": 100})
    assert [(outage.start, outage.end) for outage in corrected.outages] == [(50, 60), (70, 80)]
    assert corrected.watched["n1"][0] == 10
