"""Failures on the way to LUNs that come on demand."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.on_demand import with_demand
from pathfleet.core.fabric.model.building import build
from tests.core.fabric.failures import san, sessions, shown
from tests.core.fabric.reports import causes, fc, iscsi, node
from tests.core.tables import table


def amended(graph, arrays=("cluster",)):
    graph = replace(graph, notes=replace(graph.notes, on_demand=arrays))
    (entry,) = shown(graph)
    (cause,) = causes(graph)
    return with_demand(entry, cause, graph)


@table(
    "link, arrays, severity",
    {
        "no link": ("down", ("cluster",), "warning"),
        "only no session": ("up", ("cluster",), "info"),
        "nothing on demand": ("down", (), "info"),
        "another array": ("down", ("array:other",), "info"),
    },
)
def test_an_unused_port_warns_if_future_luns_need_it(link, arrays, severity):
    entry = amended(build([node("n1", fc(link), {}, down=(0, 1))]), arrays)
    assert entry.severity == severity
    assert ("--node n1`" in entry.remedy) is (severity == "warning")


def test_an_outage_stays_an_error():
    assert amended(san("XX--")).severity == "error"


@table(
    "graph, advised",
    {
        "iSCSI session is gone": (sessions(san("xu", pairs=iscsi()), "gone"), True),
        "iSCSI still retries": (san("xu", pairs=iscsi()), False),
        "Fibre Channel": (sessions(san("xuuu"), "gone"), False),
    },
)
def test_a_login_is_advised_if_nothing_retries_it(graph, advised):
    assert ("log in to the missing portals" in amended(graph).remedy) is advised


def test_a_lun_that_is_unmapped_everywhere_needs_no_login():
    graph = san("dd", pairs=iscsi())
    assert (amended(graph),) == shown(graph)
