"""A lower baseline cannot be undone, so its plan asks first."""

from pathfleet.core.doctor.baseline_plan import plan_baseline
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge_all
from pathfleet.core.report.node_luns import luns
from pathfleet.core.report.report import MapReport
from tests.core.tables import table
from tests.replies import group, map_, path, reply

TWO_PATHS = map_("w", group(path("sda"), path("sdb")))
LOST = {"w": MapReport("optimal", 4, 4, since=1000)}


@table(
    ("listed", "lost", "expected", "asks", "is_thinned"),
    {
        "all paths": ([TWO_PATHS], {}, {"w": 2}, False, False),
        "no baseline yet": ([TWO_PATHS], {}, {}, False, False),
        "a further path": ([TWO_PATHS], {}, {"w": 1}, False, False),
        "a path has failed": ([map_("w", group(path("sda"), path("sdb", "failed")))], {}, {"w": 2}, False, False),
        "a path is gone": ([TWO_PATHS], {}, {"w": 3}, True, True),
        "all paths are gone": ([map_("w")], {}, {"w": 2}, True, False),
        "the map is gone": ([], LOST, {}, True, False),
        "the map is back": ([TWO_PATHS], LOST, {"w": 2}, False, False),
    },
)
def test_the_plan_asks_if_a_loss_would_no_longer_be_reported(listed, lost, expected, asks, is_thinned):
    (lun,) = luns(judge_all(maps.decode(reply(*listed)), Facts()), lost, expected)
    assert bool(plan_baseline("a", [lun]).question) == asks
    assert lun.is_thinned == is_thinned
