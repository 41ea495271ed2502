"""Which LUNs keep their mark of I/O errors, and what the undo of an acknowledgment leaves."""

from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import acceptance, named, problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.io_errors.acknowledging import unacknowledged
from pathfleet.core.doctor.mutes import FOREVER, Mute
from pathfleet.core.doctor.rules.failed_io import covered, failed_cells, luns_with_errors, marked_failures
from pathfleet.core.report.failed_io import both
from tests.core.doctor.io_errors.failures import ARRAYS, failure
from tests.core.examined import NOW, column
from tests.core.tables import table

FULL = failure("bulk", "pool-full", ago=300)
PROTECTED = failure("gold", "write-protected")
TWO = replace(both(FULL, PROTECTED), times=2, until=PROTECTED.until, failure_series=(FULL, PROTECTED))


def cluster(value, *mutes):
    return Examined(NOW, {"a": column(failed_io=value)}, find_arrays=lambda: ARRAYS, mutes=mutes)


def problem(lun):
    """Return the incident of one of the two LUNs, or for `all` both."""
    listed = problems(cluster(TWO))
    return named("io-failed:cluster", listed) if lun == "all" else next(one for one in listed if one.luns == (lun,))


def acknowledgment(lun, until=FOREVER):
    return acceptance(problem(lun), cluster(TWO), until, "")


@table(
    ("value", "mutes", "marked"),
    {
        "no failure": (None, [], set()),
        "refused requests": (TWO, [], {"bulk", "gold"}),
        "only a loss of paths": (failure("gold"), [], set()),
        "more than 15 minutes ago": (failure("gold", "write-protected", ago=1000), [], set()),
        "one incident is acknowledged": (TWO, [acknowledgment("bulk")], {"gold"}),
        "all are acknowledged": (TWO, [acknowledgment("all")], set()),
        "the acknowledgment has expired": (TWO, [acknowledgment("all", until=NOW)], {"bulk", "gold"}),
    },
)
def test_the_luns_whose_cells_show_errors(value, mutes, marked):
    assert luns_with_errors("a", value, mutes, NOW) == marked
    by_node = marked_failures(cluster(value).columns, mutes, NOW)
    assert {wwid for failed in by_node.values() for wwid in failed.luns} == marked


@table(
    ("examined", "luns"),
    {
        "a loss of paths": (cluster(failure("gold")), {"gold"}),
        "an earlier one": (cluster(failure("gold", ago=1000)), set()),
        "one of two is acknowledged": (cluster(TWO, acknowledgment("gold")), {"bulk"}),
    },
)
def test_the_cells_with_an_open_error(examined, luns):
    assert failed_cells(examined) == {("a", wwid) for wwid in luns}


@table(
    ("acknowledged", "undone", "open_again"),
    {
        "one of two": (["bulk", "gold"], "bulk", {"bulk"}),
        "both at once": (["bulk", "gold"], "all", {"bulk", "gold"}),
        "one of all": (["all"], "gold", {"gold"}),
        "all": (["all"], "all", {"bulk", "gold"}),
    },
)
def test_an_undo_opens_only_its_own_incident(acknowledged, undone, open_again):
    other = Mute("single-path", FOREVER, "", accepted="warning")
    mutes = [other, *map(acknowledgment, acknowledged)]
    left = unacknowledged(mutes, problem(undone), cluster(TWO, *mutes))
    assert other in left
    assert {wwid for _, wwid in failed_cells(cluster(TWO, *left))} == open_again


def test_the_plan_of_an_acknowledgment_names_the_guests_of_its_own_incident():
    examined = cluster(TWO)
    (incident,) = examined.incidents_of(problem("gold"))
    assert "VM gold" in covered(incident, examined)
    assert "VM bulk" not in covered(incident, examined)
