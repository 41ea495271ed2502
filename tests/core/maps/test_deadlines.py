"""When the queued I/O of a map fails. The end stays while its countdown runs, so that a node need not write it."""

from pathfleet.core.maps import maps
from pathfleet.core.maps.deadlines import deadlines
from pathfleet.core.maps.health import Facts, Hold, judge_all
from pathfleet.core.report.node_reading import NodeReading
from tests.core.tables import table
from tests.replies import group, map_, path, reply

NOW = 1000
DOWN = group(path("sda", "failed", "faulty"))


def verdicts(paths, queueing):
    return judge_all(maps.decode(reply(map_("w", paths, queueing=queueing))), Facts())


@table(
    ("paths", "queueing", "before", "end"),
    {
        "a path works": (group(path("sda")), "12 chk", None, None),
        "a path is back": (group(path("sda")), "12 chk", NOW + 40, None),
        "the countdown begins": (DOWN, "60 sec", None, NOW + 60),
        "a busy multipathd is 5 s behind": (DOWN, "45 sec", NOW + 40, NOW + 40),
        "it is further behind": (DOWN, "46 sec", NOW + 40, NOW + 46),
        "the countdown has become shorter": (DOWN, "34 sec", NOW + 40, NOW + 34),
        "its last seconds are overdue": (DOWN, "2 sec", NOW - 20, NOW - 20),
        "I/O is queued indefinitely": (DOWN, "on", None, None),
        "I/O fails already": (DOWN, "off", NOW - 1, None),
    },
)
def test_the_end_of_a_countdown(paths, queueing, before, end):
    earlier = {"w": before} if before else {}
    assert deadlines(verdicts(paths, queueing), Facts(), earlier, NOW).get("w") == end


@table(("later", "seconds"), {"after 20 s": (20, 40), "after its end": (90, 0)})
def test_a_countdown_goes_on_between_readings(later, seconds):
    snapshot = NodeReading(maps.Daemon.RUNNING, verdicts=verdicts(DOWN, "60 sec"), deadlines={"w": NOW + 60})
    assert snapshot.holds(NOW + later) == {"w": Hold(seconds)}
