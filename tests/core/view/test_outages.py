"""What the view concludes from an outage, also while the node cannot use the store."""

from pathfleet.core.report.detail import MapDetail
from pathfleet.core.view.view import Source, View
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, cluster, failure, host


@table(
    ("n1", "is_lost"),
    {
        "healthy": (host(), False),
        "one path is left": (host(db="dddu"), False),
        "no path": (host(db="dddd"), True),
        "suspended": (host(of_db=MapDetail(("suspended",))), True),
    },
)
def test_stopped_guests_matter_only_while_a_lun_is_unusable(n1, is_lost):
    assert cluster(n1=n1, n2=host()).has_lost_luns(NOW) == is_lost


@table(
    ("n1", "causes", "other_errors", "io_errors"),
    {
        "healthy": (host(ERP), 0, 0, ()),
        "a cause explains the error": (host(ERP, db="dddd"), 1, 0, ()),
        "I/O failed while the paths were lost": (host(ERP, failed=failure(ERP)), 0, 1, ()),
        "I/O fails although all paths work": (host(ERP, failed=failure(ERP, lost_paths=False)), 0, 1, ("n1",)),
    },
)
def test_no_cause_does_not_mean_no_error(n1, causes, other_errors, io_errors):
    document = cluster(n1=n1, n2=host()).causes(NOW)
    assert (len(document.causes), len(document.other_errors), document.io_errors) == (causes, other_errors, io_errors)


def test_a_node_that_cannot_write_to_the_store_judges_itself_by_its_current_maps():
    view = View("n1")
    view.online = {"n1": False, "n2": True}
    view.take({"n1": host(ERP, age=600), "n2": host()})
    for paths, state in [("dddd", "failed"), ("uuuu", "optimal")]:
        view.source = Source(own_values=host(ERP, db=paths))
        view.update(NOW)
        assert view.matrix.cell(DB, "n1").state == state
