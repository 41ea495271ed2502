"""A path of size 0 counts as usable, but carries no I/O."""

from pathfleet.core.doctor.harmed import _by_paths_left
from pathfleet.core.doctor.rules.current.last_report import lost_by_last_report
from pathfleet.core.matrix.cells import cells
from pathfleet.core.report.examination import EMPTY, Examination, trait
from tests.core.doctor.logged import with_agents
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

LUN = frozenset(["lun"])


def node(letters, *empty, **more):
    """Return a node whose paths to these ports of the array have size 0."""
    traits = {EMPTY: trait({f"array-{port}": LUN for port in empty})}
    return column(luns={"lun": letters}, examination=Examination(1, traits=traits), **more)


@table(
    ("column", "state", "is_marked"),
    {
        "no such path": (node("uuuu"), "optimal", False),
        "one": (node("uuuu", "b1"), "optimal", True),
        "one beside a failed path": (node("duuu", "b1"), "degraded", True),
        "all paths have failed": (node("dddd", "b1"), "failed", False),
    },
)
def test_a_cell_keeps_its_state_and_gets_a_mark(column, state, is_marked):
    cell = cells(column, {})["lun"]
    assert (cell.state, "size-zero" in cell.flags) == (state, is_marked)


@table(
    ("column", "kind"),
    {
        "two paths are left": (node("dduu"), "half"),
        "one of them has size 0": (node("dduu", "b1"), "last"),
        "one of three has": (node("duuu", "b1"), "half"),
        "the other one is a standby path": (node("ddus", "b1"), "standby"),
    },
)
def test_the_harm_counts_only_the_paths_that_carry_io(column, kind):
    assert _by_paths_left(LUN, "n1", with_agents(column)) == [(kind, LUN)]


@table(
    ("letters", "empty", "is_lost"),
    {"all that are left have size 0": ("dduu", ["b1", "b2"], True), "one has its size": ("dduu", ["b1"], False)},
)
def test_the_last_report_of_a_node_counts_only_those_too(letters, empty, is_lost):
    assert bool(lost_by_last_report(node(letters, *empty, online=False))) == is_lost
