"""A stall counts from its first unanswered request."""

from pathfleet.core.doctor.findings import Examined
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.hits import Hit
from pathfleet.features.history.core.stalls import by_start
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

A, B = frozenset("a"), frozenset("b")


def stall(node, luns, start, end=None):
    hits = {"stalled": Hit.of(start, end, {node: luns}, {})}
    return Episode("stalled:port", True, "", "error", "", start, hits=hits)


@table(
    ("lasting", "expected"),
    {
        "it is as old as its node reports": ([], {970: {"n1": A | B}}),
        "it keeps its start under another cause": ([stall("n1", A | B, 900)], {900: {"n1": A | B}}),
        "a further LUN has its own start": ([stall("n1", A, 900)], {900: {"n1": A}, 970: {"n1": B}}),
        "so has a further node": ([stall("n2", A | B, 900)], {970: {"n1": A | B}}),
        "an earlier stall has ended": ([stall("n1", A | B, 800, 900)], {970: {"n1": A | B}}),
    },
)
def test_the_start_of_each_stalled_lun(lasting, expected):
    assert by_start({"n1": A | B}, lasting, Examined(1000, {"n1": column("n1")}), 1000) == expected
