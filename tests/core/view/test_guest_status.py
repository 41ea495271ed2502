"""What `status GUEST` and the table of guests show. A guest is healthy only if that is known."""

import pytest

from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.users import DEAD_DISK, GUEST, User
from pathfleet.core.view.guest_status import find_guests
from pathfleet.core.view.guest_table import GuestFilter, guest_table
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, QUEUEING, WEB, WIKI, cluster, failure, host, stuck

ON_BOTH = User(GUEST, ERP.name, frozenset({DB, WEB}))
ON_WEB = User(GUEST, ERP.name, frozenset({WEB}))
READER = User(GUEST, ERP.name, ERP.luns, only_reads=ERP.luns)
#: More guests than a report has room for.
CROWD = [User(GUEST, f"VM {number} ({'x' * 60})", WIKI.luns) for number in range(1000, 1600)]
READ_ONLY = MapDetail(("read-only",))


def shown(view):
    """Return the status and the row of VM 100."""
    (status,) = find_guests(view, "100", NOW).guests
    (row,) = guest_table(view, GuestFilter(text="erp"), NOW).guests
    return status, row


@table(
    ("n1", "n2", "health", "paths", "io"),
    {
        "healthy": (host(ERP), host(), "optimal", (4, 4), None),
        "its LUN fails on another node": (host(ERP), host(db="dddd"), "optimal", (4, 4), None),
        "another LUN of its node fails": (host(ERP, web="dddd"), host(), "optimal", (4, 4), None),
        "half its paths": (host(ERP, db="dduu"), host(), "degraded", (2, 4), None),
        "its worst LUN counts": (host(ON_BOTH, db="duuu", web="dddu"), host(), "degraded", (1, 4), None),
        "no path, and I/O waits": (host(ERP, db="dddd", of_db=QUEUEING), host(), "failed", (0, 4), "queued"),
        "no path, and I/O fails": (host(ON_BOTH, db="dddd", web="duuu"), host(), "failed", (0, 4), "failing"),
        "its map is gone": (host(ERP, db=None), host(), "missing", (None, None), None),
        "no node knows its LUN": (host(ERP, db=None), host(db=None), "unknown", (None, None), None),
        "its node's report is stale": (host(ERP, age=181), host(), "unknown", (None, None), None),
        "its map is suspended": (host(ERP, of_db=MapDetail(("suspended",))), host(), "degraded", (4, 4), "suspended"),
        "its map is read-only": (host(ERP, of_db=READ_ONLY), host(), "optimal", (4, 4), "read-only"),
        "it only reads that map": (host(READER, of_db=READ_ONLY), host(), "optimal", (4, 4), None),
    },
)
def test_a_guest_has_the_worst_state_of_its_luns_on_its_node(n1, n2, health, paths, io):
    status, row = shown(cluster(n1=n1, n2=n2))

    assert status.health == row.health == health
    assert ((row.paths_active, row.paths_total), row.io) == (paths, io)
    assert bool(status.unknown) == (health == "unknown")


@table(
    ("n1", "n2", "errors", "is_listed"),
    {
        "no failure": (host(ERP), host(), "none", False),
        "its I/O has failed": (host(ERP, failed=failure(ERP)), host(), "open", True),
        "that of its neighbor has": (host(ERP, WIKI, failed=failure(WIKI)), host(), "none", False),
        "it has migrated since": (host(ERP), host(failed=failure(ERP)), "open", True),
        "a disk that it has moved since": (host(ERP, failed=failure(ON_WEB)), host(), "open", True),
        "a namesake on another node and LUN": (host(ERP), host(failed=failure(ON_WEB)), "none", False),
        "its node had no room for all names": (host(ERP, failed=failure(*CROWD)), host(), "unknown", True),
        "another node had none": (host(ERP), host(failed=failure(*CROWD)), "none", False),
        "its node does not report": (host(ERP, age=181), host(), "unknown", False),
    },
)
def test_failed_io_follows_its_guest(n1, n2, errors, is_listed):
    status, row = shown(cluster(n1=n1, n2=n2))

    assert (row.errors, status.io_failed) == (errors, errors == "open")
    assert any(problem.code == "io-failed" for problem in status.problems) == is_listed


@table(
    ("n1", "run_state", "words", "codes"),
    {
        "it runs": (host(ERP), "runs", "is started on n1: optimal", []),
        "its neighbor is paused": (host(ERP, CROWD[0], states=stuck(CROWD[0])), "runs", ": optimal", []),
        "paused": (host(ERP, states=stuck(ERP)), "paused", "on n1 is paused after an I/O error", ["guest-paused"]),
        "a dead disk": (
            host(ERP, failed=failure(ERP), states=stuck(ERP, reason=DEAD_DISK)),
            "dead-disk",
            "needs a restart",
            ["guest-dead-disk", "io-failed"],
        ),
        "it runs after failed I/O": (host(ERP, failed=failure(ERP)), "runs", "UTC; it runs", ["io-failed"]),
        "unknown after failed I/O": (host(ERP, failed=failure(ERP), states=None), "unknown", "UTC", ["io-failed"]),
    },
)
def test_only_its_observed_state_shows_whether_a_guest_runs(n1, run_state, words, codes):
    status, row = shown(cluster(n1=n1))

    assert status.run_state == row.run_state == run_state
    assert (status.state, status.health) == ("running", "optimal")
    assert status.title.endswith(words)
    assert ([problem.code for problem in status.problems], status.io_failed) == (codes, bool(codes))
    assert bool(status.unknown) == (run_state == "unknown")


@pytest.mark.parametrize(("guest", "cannot_write"), [(ERP, True), (READER, False)])
def test_only_a_writer_suffers_from_a_read_only_lun(guest, cannot_write):
    other_writer = User(GUEST, "VM 102", ERP.luns)
    status, _ = shown(cluster(n1=host(guest, other_writer, of_db=READ_ONLY)))
    assert status.io_failed == cannot_write


def test_a_guest_has_only_the_problems_of_its_luns_on_its_node():
    view = cluster(n1=host(ERP, WIKI, web="dddd"), n2=host(db="dddd"))
    (erp,), (wiki,) = (find_guests(view, name, NOW).guests for name in ("erp", "wiki"))

    assert erp.problems == ()
    assert [(problem.severity, problem.luns) for problem in wiki.problems] == [("error", (WEB,))]


@table(
    ("name", "partly", "names"),
    {
        "its ID": ("101", False, [WIKI.name]),
        "its name": ("WIKI", False, [WIKI.name]),
        "a part of it": ("wik", False, []),
        "a part, in a search": ("wik", True, [WIKI.name, "VM 102 (wiki2)"]),
        "a whole name wins in a search": ("wiki", True, [WIKI.name]),
        "an empty search": (" ", True, []),
    },
)
def test_which_guests_a_name_stands_for(name, partly, names):
    view = cluster(n1=host(ERP, WIKI, User(GUEST, "VM 102 (wiki2)", WIKI.luns)))
    assert [guest.name for guest in find_guests(view, name, NOW, partly=partly).guests] == names


@table(
    ("configuration", "db", "state", "health"),
    {
        "its LUN works": ("scsi0: vms:vm-100-disk-0", "uuuu", "stopped", "optimal"),
        "its LUN has no path": ("scsi0: vms:vm-100-disk-0", "dddd", "stopped", "failed"),
        "its storage is only for another node": ("scsi0: far:vm-100-disk-0", "uuuu", "stopped", "missing"),
        "a disk cannot be traced to a LUN": ("scsi0: pure:vm-100-disk-0", "uuuu", "unknown", "unknown"),
    },
)
def test_a_guest_that_does_not_run_has_the_state_of_what_it_needs_to_start(configuration, db, state, health):
    storages = f"""multipath: san

lvm: vms\n\tvgname vms\n\tbase san:{DB}\n\tshared 1

lvm: far\n\tvgname far\n\tbase san:{WEB}\n\tshared 1\n\tnodes n2

purestorage: pure\n\tshared 1
"""
    guests = {"n1/qemu-server/100": f"name: erp\n{configuration}\n"}

    status, row = shown(cluster(storages, guests, n1=host(db=db), n2=host()))

    assert (status.state, status.health) == (row.state, row.health) == (state, health)
    assert row.io is None


def vm(number):
    return User(GUEST, f"VM {number}", frozenset({DB}))


MIXED = {
    "healthy": host(vm(1)),
    "degraded": host(vm(2), db="dduu"),
    "silent": host(vm(3), age=181),
    "after-errors": host(vm(4), failed=failure(vm(4))),
    "outage": host(vm(5), db="dddd", of_db=QUEUEING),
}


def test_a_paused_guest_is_among_the_worst():
    view = cluster(a=host(vm(1), db="dduu"), b=host(vm(2), states=stuck(vm(2))))
    assert [row.name for row in guest_table(view, GuestFilter(), NOW).guests] == ["VM 2", "VM 1"]


@table(
    ("wanted", "numbers", "total", "silent"),
    {
        "all": (GuestFilter(), "54321", 5, ("silent",)),
        "a limit keeps the worst": (GuestFilter(limit=2), "54", 5, ("silent",)),
        "one node": (GuestFilter(node="healthy"), "1", 1, ()),
        "a node that never reported": (GuestFilter(node="new"), "", 0, ("new",)),
        "a state": (GuestFilter(text="optimal"), "41", 2, ("silent",)),
        "all words must fit": (GuestFilter(text="VM Queued"), "5", 1, ("silent",)),
    },
)
def test_the_table_has_the_worst_guests_first_and_names_silent_nodes(wanted, numbers, total, silent):
    guests = guest_table(cluster(**MIXED), wanted, NOW)
    assert ("".join(row.name[-1] for row in guests.guests), guests.total, guests.silent) == (numbers, total, silent)
