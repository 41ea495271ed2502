"""What is remembered from one update of the causes to the next."""

from pathfleet.core.fabric.causes import watch
from tests.core.fabric.failures import CONTROLLER, PORT, san
from tests.core.tables import table

HEALTHY = san("uuuu", "uuuu")
STALLED = san("uuuu", "uuuu", stalled=(0,))
RESUMED = san("uuuu", "uuuu", stalled=(0,), resumed=((0, 135),))
ONE_PATH = san("duuu", "uuuu")


def after(*graphs, others=()):
    """Follow these graphs at the seconds 100, 200 and so on."""
    seen = None
    for step, graph in enumerate(graphs, 1):
        seen = watch.follow(seen, graph, 100 * step, others)
    return seen


@table(
    "graphs, since",
    {
        "a stall is 30 s older than its report": ((HEALTHY, STALLED), 170),
        "a long write counts as a stall later": ((HEALTHY, san("uuuu", "uuuu", stalled=(0,), stall_age=80)), 120),
        "a stall before the watch": ((STALLED, STALLED), None),
        "a restarted agent knows the age": ((STALLED, RESUMED, RESUMED, STALLED), 65),
        "it was not seen before the restart": ((HEALTHY, RESUMED, RESUMED), 65),
        "a peer has seen its start": ((HEALTHY, STALLED, RESUMED), 170),
        "a fresh stall after that one": ((STALLED, RESUMED, HEALTHY, STALLED), 370),
        "a stall spreads": ((HEALTHY, STALLED, san("uuuu", "uuuu", stalled=(0, 1), silent=(0, 1))), 170),
        "a port fails with its last connection": ((HEALTHY, san("xuuu", "uuuu"), san("xxuu", "uuuu")), 300),
        "a path was hidden by its port": (
            (HEALTHY, ONE_PATH, san("XXuu", "uuuu"), san("rruu", "uuuu"), ONE_PATH),
            200,
        ),
        "a path fails again": ((HEALTHY, ONE_PATH, HEALTHY, ONE_PATH), 400),
        "a path stays away after its port": ((HEALTHY, san("XXuu", "uuuu"), ONE_PATH), 300),
    },
)
def test_when_a_cause_began(graphs, since):
    assert [*after(*graphs).since.values()] == [since]


def test_a_silent_node_has_a_start_unless_it_was_silent_before_the_watch():
    seen = watch.follow(after(HEALTHY, others=["report:n1"]), HEALTHY, 200, ["report:n1", "report:n2"])
    assert seen.since == {"report:n1": None, "report:n2": 200}


@table(
    "patterns, expected",
    {
        "its other controller fails": (("dudu", "dxdx", "dxdx"), f"lun:db@{CONTROLLER}"),
        "it was never seen to work": (("dxdx",), "lun:db"),
        "the failure spreads": (("dudu", "dddx"), "lun:db"),
        "ALUA points to the other controller": (("axax",), f"lun:db@{CONTROLLER}"),
        "only one path has an ALUA state": (("axdx",), "lun:db"),
    },
)
def test_a_lun_is_not_called_unmapped_where_it_last_worked(patterns, expected):
    assert [cause.id for cause in after(*map(san, patterns)).causes if cause.luns] == [expected]


def test_failed_parts_come_before_unsteady_ones_and_large_before_small():
    seen = after(san("XXuu", "xumm", "uumm", "uuuu"))
    assert [cause.id for cause in seen.causes][:2] == [PORT, "connection:n2/a>array-a1"]
