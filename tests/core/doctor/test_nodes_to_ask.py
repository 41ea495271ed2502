"""In a large cluster, the doctor asks at most 16 nodes, and relies on the others only with evidence."""

from pathfleet.core.doctor.nodes_to_ask import chosen, relied
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.report.report import Report
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, agent, host
from tests.core.tables import table

CLEAN = Examination(1)
LVM_UNREAD = (("LVM", "it hangs"),)


def finding(code):
    return Examination(1, (LocalMatch(code, "warning", "node", "", ""),))


def state(*, examined_ago=60, report_age=0, **more):
    info = agent(age=report_age, examined=None if examined_ago is None else NOW - examined_ago)
    return {"info": info, "report": Report(MAP.maps, NOW - report_age), "examination": CLEAN} | more


def cluster(**special):
    """Return 40 nodes, of which some have a special state."""
    names = (f"n{number}" for number in range(1, 41))
    return {name: host(name=name, **special.get(name, state())) for name in names}


def nodes(first, last):
    return [f"n{number}" for number in range(first, last + 1)]


@table(
    ("n9", "is_asked", "is_trusted"),
    {
        "examined a minute ago": (state(), False, True),
        "examined 20 minutes ago": (state(examined_ago=1200), False, True),
        "it has missed an examination": (state(examined_ago=1201), True, False),
        "examined in the future": (state(examined_ago=-3600), True, False),
        "its agent has just started": (state(examined_ago=None, examination=None), True, False),
        "its problems do not fit": (state(examination=Examination(1, cut=1)), True, False),
        "its report is barely on time": (state(report_age=90), False, True),
        "its report is late": (state(report_age=180), True, True),
        "its report is stale": (state(report_age=181), True, False),
        "it may be online": (state(online=None), True, False),
        "it may have been repaired": (state(examination=finding("single-path")), True, True),
        "it could not run LVM": (state(examination=Examination(1, unexamined=LVM_UNREAD)), True, False),
        "its gap does not count": (
            state(examination=Examination(1, unexamined=LVM_UNREAD, uncounted=("LVM",))),
            False,
            True,
        ),
    },
)
def test_whether_a_node_is_asked_and_can_pass_without_that(n9, is_asked, is_trusted):
    columns = cluster(n9=n9)
    assert chosen(columns, "n1", NOW) == (["n1", "n9"] if is_asked else ["n1"])
    gaps = relied(columns, ["n1"], NOW).unexamined
    assert [gap.node for gap in gaps if gap.counts] == ([] if is_trusted else ["n9"])


def test_an_offline_node_is_neither_asked_nor_relied_on():
    columns = cluster(n9=state(online=False, examination=finding("single-path")))
    assert chosen(columns, "n1", NOW) == ["n1"]
    assert "n9" not in relied(columns, ["n1"], NOW).nodes


COMMON = state(examination=finding("version-defects"))
RARE = state(examination=finding("duplicate-wwid"))
OVERDUE = state(examined_ago=5000)


@table(
    ("special", "asked"),
    {
        "15 nodes with one finding": (dict.fromkeys(nodes(2, 16), COMMON), nodes(2, 16)),
        "16 are too many to show a repair": (dict.fromkeys(nodes(2, 17), COMMON), []),
        "the rarest comes first": (dict.fromkeys(nodes(2, 16), COMMON) | {"n40": RARE}, ["n40", *nodes(2, 15)]),
        "all overdue ones fit": (dict.fromkeys(nodes(3, 17), OVERDUE) | {"n2": RARE}, nodes(3, 17)),
        "they do not fit anyway": (dict.fromkeys(nodes(2, 17), OVERDUE) | {"n40": RARE}, ["n40", *nodes(2, 15)]),
    },
)
def test_who_gets_the_places_beside_the_own_node(special, asked):
    assert chosen(cluster(**special), "n1", NOW) == ["n1", *asked]


def test_the_age_is_that_of_the_oldest_examination_that_stands_for_a_node():
    columns = cluster(n1=state(examined_ago=900), n2=state(examined_ago=500), n3=OVERDUE)
    result = relied(columns, ["n1"], NOW)
    assert (result.nodes, result.age) == (("n2", *nodes(4, 40)), 500)
