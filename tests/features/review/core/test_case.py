"""The files for the vendor of an array say what they lack."""

from msgspec.structs import replace

from pathfleet.features.history.core.document import Outages
from pathfleet.features.history.core.incidents.summary import incidents_of
from pathfleet.features.review.core.case import Case, NodeEvidence, files, gaps, nodes_of
from pathfleet.features.review.core.scope import Scope
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, WEB, WIKI, cluster, host
from tests.features.history.core.incidents.faults import fault

WEEK = Outages(NOW - 7 * 86400, NOW)


def site():
    return cluster(n1=host(ERP, WIKI), n2=host(), silent=host(db=None, web=None, age=181))


def case(past=WEEK, parts=(), **nodes):
    return Case(parts, past.since, past.until, past, nodes)


@table(
    ("incomplete", "named"),
    {
        "a node has not replied": (case(n1=NodeEvidence(failures={"no response": ["its maps"]})), "n1"),
        "the history has a gap": (case(replace(WEEK, gaps=((NOW - 9, NOW),))), "1 gap"),
        "it has too many faults": (case(replace(WEEK, cut=86400)), "1970-01-02"),
        "it cannot be read": (case(replace(WEEK, trouble="it is damaged")), "it is damaged"),
    },
)
def test_each_thing_that_a_case_lacks_is_named(incomplete, named):
    assert not [*gaps(case(n1=NodeEvidence()))]
    assert [named in gap for gap in gaps(incomplete)] == [True]
    assert named in files(incomplete, site(), NOW)["summary.txt"]


@table(
    ("part", "nodes"),
    {
        "a silent node may use an array": ("array:array", ["n1", "n2", "silent"]),
        "but not the port of another node": ("host-port:n1/a", ["n1"]),
    },
)
def test_which_nodes_are_asked(part, nodes):
    fabric = site().fabric
    assert nodes_of([fabric.parts[part]], fabric) == nodes


def test_the_summary_has_the_faults_in_order_and_the_luns_and_ports_but_no_guests():
    view = site()
    faults = fault("later-fault", NOW - 50, None), fault("earlier-fault", NOW - 900, NOW - 800, "no-path")
    past = replace(WEEK, outages=faults, incidents=incidents_of(faults, (), 3, NOW))
    about_array = case(past, [view.fabric.parts["array:array"]], n1=NodeEvidence())

    summary = files(about_array, view, NOW)["summary.txt"]

    assert summary.index("earlier-fault") < summary.index("later-fault")
    assert [name for name in (DB, WEB, "array-a1", "array-b2") if name not in summary] == []
    assert "VM 10" not in summary


def test_an_outage_that_two_faults_recorded_stands_once():
    faults = fault("switch:A/1", 100, 240, lost=(200, 238)), fault("host-port:1", 199, 241, lost=(199, 240))
    past = replace(WEEK, outages=faults, incidents=incidents_of(faults, (), 3, NOW))
    summary = files(case(past), site(), NOW)["summary.txt"]
    (line,) = (line for line in summary.splitlines() if "no path" in line)
    assert line.strip().startswith("1970-01-01 00:03:19 to 1970-01-01 00:04:00  no path: ")


@table(
    ("scope", "guests", "unknown"),
    {
        "the cluster": (Scope(), {ERP.name, WIKI.name}, ("silent",)),
        "one LUN": (Scope().with_luns([DB]), {ERP.name}, ("silent",)),
        "one node": (Scope(nodes=frozenset({"n2"})), set(), ()),
    },
)
def test_a_report_counts_the_guests_on_its_luns_and_names_the_nodes_that_may_have_more(scope, guests, unknown):
    by_node, may_have_more = scope.guests(site().matrix.columns)
    assert (set().union(*by_node.values()), may_have_more) == (guests, unknown)
