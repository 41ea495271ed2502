"""A match has the state, users and problems of its own LUNs on its own nodes."""

from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import BareDisk, numbers_text
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.features.lookup.core.answer import NameMatches
from pathfleet.features.lookup.core.details import describe
from pathfleet.features.lookup.core.subjects import Subject, Subjects, unknown_volume
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.use.objects import volume
from tests.features.lookup.core.cluster import DB, WEB, WIKI, cluster, values

HEALTHY = cluster()
DB_FAILED = cluster(db="dddd")
PORT_DOWN = {"db": "dduu", "web": "dduu", "link": "down"}
UNPLUGGED = cluster(**PORT_DOWN)


def looked_up(view, text, node=None, logged=None):
    (subject,) = Subjects(view).in_cluster(text, node)
    return describe(subject, view, NOW, logged)


@table(
    ("view", "text", "node", "states", "has_problem"),
    {
        "a healthy guest": (HEALTHY, "wiki", None, {DB: "optimal"}, False),
        "its LUN has failed": (DB_FAILED, "wiki", None, {DB: "failed"}, True),
        "its LUN has failed on another node": (cluster(n2={"db": "dddd"}), "wiki", None, {DB: "optimal"}, False),
        "another LUN has failed": (cluster(web="dddd"), "wiki", None, {DB: "optimal"}, False),
        "its node is offline": (cluster(offline=["n1"]), "wiki", None, {DB: "unknown"}, True),
        "a LUN has its worst state": (DB_FAILED, DB, None, {DB: "failed"}, True),
        "a LUN on a healthy node": (DB_FAILED, DB, "n2", {DB: "optimal"}, False),
        "a node has all its LUNs": (DB_FAILED, "n1", None, {DB: "failed", WEB: "optimal"}, True),
        "a port that is down": (UNPLUGGED, "n1/host1", None, {DB: "degraded", WEB: "degraded"}, True),
        "that port of another node": (UNPLUGGED, "n2/host1", None, {DB: "optimal", WEB: "optimal"}, False),
    },
)
def test_the_states_and_problems_of_a_match(view, text, node, states, has_problem):
    match = looked_up(view, text, node)
    assert {lun.wwid: lun.state for lun in match.luns} == states
    assert bool(match.problems) == has_problem


def test_a_lun_with_a_problem_comes_first():
    assert [looked_up(view, "n1").luns[0].wwid for view in (DB_FAILED, cluster(web="dddd"))] == [DB, WEB]


def test_refused_requests_are_marked_only_on_their_lun_and_node():
    events = (Event("pool-full", first=NOW, last=NOW, luns=(DB,)),)
    view = cluster(failure=FailedIo(NOW, NOW, 1, (WIKI,), until=NOW + 900, events=events, lost_paths=False))
    places = [(DB, None), (DB, "n1"), (DB, "n2"), (WEB, "n1")]
    assert [looked_up(view, *place).luns[0].io_errors for place in places] == [True, True, False, False]


def test_a_stall_is_marked_only_on_its_node():
    view = cluster(waiting=mark(DB))
    assert [looked_up(view, DB, node).luns[0].stalled for node in (None, "n1", "n2")] == [True, True, False]


@table(
    ("logged_ago", "is_shown"),
    {"after its start": (-5, True), "just before an agent noticed it": (10, True), "earlier": (11, False)},
)
def test_a_line_of_a_log_has_only_the_problems_that_had_begun(logged_ago, is_shown):
    view = cluster()
    view.take({"n1": values("n1", **PORT_DOWN)})
    view.update(NOW)
    match = looked_up(view, "n1/host1", logged=NOW - logged_ago)
    assert bool(match.problems) == is_shown
    assert any("may have begun later" in note for note in match.notes) != is_shown


@table(
    ("subject", "users"),
    {
        "a LUN": (Subject("lun", DB, "", {"n1": [DB]}), [WIKI.name]),
        "that LUN on another node": (Subject("lun", DB, "", {"n2": [DB]}), []),
        "a node": (Subject("node", "n1", "", {"n1": [DB, WEB]}), [WIKI.name, "/srv/data"]),
        "a volume with an owner": (Subject("volume", "dm-7", "", {"n1": [DB, WEB]}, owner=WIKI.name), [WIKI.name]),
    },
)
def test_the_users_of_a_match(subject, users):
    assert [user.name for user in describe(subject, HEALTHY, NOW).users] == users


@table(("view", "warns"), {"all nodes report": (HEALTHY, False), "one is offline": (cluster(offline=["n2"]), True)})
def test_a_list_of_users_says_if_it_may_be_incomplete(view, warns):
    assert any("incomplete" in note for note in looked_up(view, DB).notes) == warns


def test_a_guest_has_the_ports_of_its_node_with_names_that_commands_accept():
    ports = looked_up(UNPLUGGED, "wiki").ports
    assert [(port.id, port.short_id, port.state) for port in ports] == [
        ("host-port:n1/a", "n1/host1", "down"),
        ("host-port:n1/b", "n1/host2", "up"),
    ]


def test_a_volume_that_no_node_has_does_not_look_healthy():
    (guest,) = Subjects(HEALTHY).in_cluster("wiki")
    assert describe(unknown_volume("vm-103-disk-9", guest), HEALTHY, NOW).luns == ()


@table(
    ("texts", "only_lun"),
    {"a guest": (["wiki"], DB), "a guest and its LUN": (["wiki", DB], DB), "two LUNs": (["wiki", WEB], None)},
)
def test_whether_a_name_stands_for_one_lun(texts, only_lun):
    assert NameMatches(tuple(looked_up(HEALTHY, text) for text in texts)).only_lun == only_lun


def test_an_array_lists_each_lun_with_what_any_node_has_on_it():
    view = cluster(
        objects=[volume("vmdata-vm--103--disk--0", wwid=DB)],
        numbers=numbers_text({DB: 1, WEB: 2}),
        n2={"numbers": numbers_text({DB: 1, WEB: 7}), "bare": (BareDisk("sdc", 0, WEB, ("/mnt",)),)},
    )
    inventory = looked_up(view, "array:array").inventory
    rows = {lun.wwid: (lun.numbers, lun.volumes, [user.kind for user in lun.users]) for lun in inventory.luns}
    assert rows == {DB: ((1,), ("vmdata/vm-103-disk-0",), ["guest"]), WEB: ((2, 7), (), ["mount", "disk"])}
    assert inventory.volumes_unknown == ("n2",)
