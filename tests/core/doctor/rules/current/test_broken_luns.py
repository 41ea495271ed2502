"""A LUN whose paths all work can be an error, depending on what uses it."""

from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.impacts import queue_of
from pathfleet.core.doctor.rules.current.broken_luns import luns_degraded
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.report.fabric import digest
from pathfleet.core.report.users import GROUP, MOUNT, User, Users
from pathfleet.core.storage import storagecfg
from tests.core.doctor.logged import audit, with_agents
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import column, running
from tests.core.tables import table

LUN = frozenset(["lun"])
VM = running("VM 101")
READ_ONLY = {"lun": MapDetail(("read-only",))}
OF_STORAGE = {"lun": Expected(None, ("san",), is_learned=True)}


def reported(*columns, **more):
    return [f"{problem.severity} {problem.code}" for problem in problems(with_agents(*columns, **more))]


@table(
    ("users", "expected"),
    {
        "a guest": (VM, "error luns-read-only-in-use"),
        "a writable mount": (running("/srv", kind=MOUNT), "error luns-read-only-in-use"),
        "a read-only mount": (Users(users=(User(MOUNT, "/srv", LUN, only_reads=LUN),)), "info luns-read-only"),
        "an idle volume group": (running("vg", kind=GROUP), "info luns-read-only"),
        "a writer of another LUN": (Users(users=(User(MOUNT, "/srv", frozenset("x")),)), "info luns-read-only"),
    },
)
def test_a_read_only_lun_is_an_error_under_a_writer(users, expected):
    assert reported(column(details=READ_ONLY, users=users)) == [expected]


def test_a_node_that_never_had_the_lun_of_a_storage_has_not_lost_it():
    assert reported(column(), column("n2", {"other": "uuuu"}), expectations=OF_STORAGE) == [
        "warning storage-not-mapped"
    ]


@table(("cluster", "has_command"), {"with agents": (with_agents, True), "an audit may lack nodes": (audit, False)})
def test_the_remedy_lists_the_nodes_that_keep_a_storage_only_if_all_are_known(cluster, has_command):
    storages = storagecfg.parse("lvm: san\n\tvgname vg\n\tshared 1\n")
    examined = cluster(column(), column("n2", {"other": "uuuu"}), expectations=OF_STORAGE, storages=storages)
    (problem,) = (problem for problem in problems(examined) if problem.code == "storage-not-mapped")
    assert ("nodes=n1`" in problem.remedy) == has_command


MISLED = Examination(1, (LocalMatch("path-of-another-lun", "error", "lun", "lun", ""),))
FIRST_IS_DOWN = {"nexuses": ((0, 0, "down"), (0, 1, "up"), (1, 2, "up"), (1, 3, "up"))}


@table(
    ("node", "waits"),
    {
        "a path is returning": (column(luns={"lun": "ruuu"}), True),
        "it leads to another LUN": (column(luns={"lun": "ruuu"}, examination=MISLED), False),
        "it has failed": (column(luns={"lun": "duuu"}), False),
        "its connection is down": (column(luns={"lun": "ruuu"}, reported=FIRST_IS_DOWN), False),
        "only one of two LUNs gets it back": (column(luns={"lun": "ruuu", "other": "duuu"}), False),
        "the connections are of other LUNs": (column(luns={"lun": "ruuu"}, reported={"of": digest(["x"])}), False),
    },
)
def test_the_admin_is_told_to_wait_only_for_paths_that_are_coming_back(node, waits):
    (match,) = luns_degraded.matches(with_agents(node))
    assert (match.wording.action == "wait: the paths are coming back") == waits


def queueing(**more):
    return MapDetail(("queueing",), **more)


@table(
    ("details", "fails_now", "until", "is_endless"),
    {
        "the earliest end counts": (
            {"a": queueing(until=NOW + 60), "b": queueing(until=NOW + 20)},
            False,
            NOW + 20,
            False,
        ),
        "one LUN queues indefinitely": (
            {"a": queueing(until=NOW + 60), "b": queueing(endless=True)},
            False,
            NOW + 60,
            False,
        ),
        "both do": ({"a": queueing(endless=True), "b": queueing(endless=True)}, False, None, True),
        "one does not queue": ({"a": queueing(endless=True), "b": MapDetail()}, True, None, False),
    },
)
def test_how_long_the_io_of_an_outage_is_queued(details, fails_now, until, is_endless):
    examined = with_agents(column(luns={"a": "dddd", "b": "dddd"}, details=details))
    queue = queue_of(problems(examined), examined)
    assert (queue.io_fails, queue.queued_until, queue.queued_indefinitely) == (fails_now, until, is_endless)
