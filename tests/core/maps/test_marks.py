"""What an agent knows beyond multipathd makes the list of maps agree with the matrix."""

from pathfleet.core.maps import listing, maps
from pathfleet.core.maps.health import Facts, Hold, judge_all
from tests.core.tables import table
from tests.replies import group, map_, path, reply

LISTED = (
    map_("a", group(path("sda"))),
    map_("b", group(path("sdb"))),
    map_("dead", group(path("sdc", "failed", "faulty")), queueing="60 sec"),
)
ANSWER = listing.answer_of(maps.Daemon.RUNNING, None, judge_all(maps.decode(reply(*LISTED)), Facts()), Facts())
MARKED = frozenset(["b", "dead"])
AS_BEFORE = [("dead", "failed"), ("a", "optimal"), ("b", "optimal")]
NOT_OPTIMAL = [("dead", "failed"), ("b", "degraded"), ("a", "optimal")]


@table(
    ("answer", "field", "states"),
    {
        "stalled": (listing.with_stalls(ANSWER, MARKED), "stalled", NOT_OPTIMAL),
        "a path to another LUN": (listing.with_other_luns(ANSWER, MARKED.__contains__), "other_lun", NOT_OPTIMAL),
        "I/O errors": (listing.with_io_errors(ANSWER, MARKED), "io_errors", AS_BEFORE),
        "a path of size 0": (listing.with_size_zero(ANSWER, MARKED), "size_zero", AS_BEFORE),
    },
)
def test_which_marks_change_the_health_and_the_order(answer, field, states):
    assert {row.wwid for row in answer.maps if getattr(row, field)} == MARKED
    assert [(row.wwid, row.health) for row in answer.maps] == states


def test_only_a_failed_map_gets_a_newer_countdown():
    answer = listing.with_holds(ANSWER, {"a": Hold(5), "dead": Hold(5)})
    assert {row.wwid: row.hold for row in answer.maps} == {"a": None, "b": None, "dead": Hold(5)}
    assert listing.with_holds(ANSWER, {}).maps[0].hold == Hold(60)
