"""What other connections prove about a past outage."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.replay import replay
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.failures import host, san
from tests.core.tables import table


def state(graph, connection):
    """Return the state of a connection when the first one of n1 failed at second 1000."""
    (outage,) = (outage for outage in graph.outages if outage.over == 1 and outage.start == 1000)
    ((_, seen),) = replay(graph, [outage])
    if seen.down & connection:
        return "failed"
    return "works" if seen.works & connection else "unknown"


LOSS = Outage((0,), 1000, 1010)


@table(
    "outage, expected",
    {
        "30 s later": (Outage((0,), 1030, 1040), "failed"),
        "31 s later": (Outage((0,), 1031, 1040), "works"),
        "30 s earlier": (Outage((0,), 970, 975), "failed"),
        "31 s earlier": (Outage((0,), 969, 975), "works"),
        "down until then": (Outage((0,), 500, 1000), "unknown"),
        "down when its agent started": (Outage((0,), 1000, 1010, found=True), "unknown"),
    },
)
def test_an_outage_on_another_node(outage, expected):
    assert state(build([host("n1", outages=(LOSS,)), host("n2", outages=(outage,))]), 0b1_0000) == expected


@table(
    "start, end, expected",
    {
        "overlaps": (1009, 1020, "failed"),
        "follows": (1010, 1020, "works"),
        "precedes": (990, 1000, "works"),
        "was down long before": (500, 1020, "unknown"),
    },
)
def test_an_outage_on_the_same_node(start, end, expected):
    assert state(san("uuuu", outages=(LOSS, Outage((1,), start, end))), 0b10) == expected


@table(
    "period, expected",
    {
        "just long enough": ((1000, 1030), "works"),
        "began later": ((1001, 2000), "unknown"),
        "ended too soon": ((0, 1029), "unknown"),
    },
)
def test_only_a_node_that_watched_is_a_witness(period, expected):
    assert state(replace(san("uuuu", "uuuu", outages=(LOSS,)), watched={"n2": period}), 0b1_0000) == expected


@table("place, expected", {"of the same connection": (0, "works"), "of another connection": (1, "failed")})
@pytest.mark.parametrize("start", [980, 1020])
def test_a_failure_elsewhere_belongs_to_the_nearer_outage(place, expected, start):
    first = host("n1", outages=(LOSS, Outage((place,), start, start + 5)))
    assert state(build([first, host("n2", outages=(Outage((0,), start, start + 5),))]), 0b1_0000) == expected
