"""What `status LUN` shows of one LUN on all nodes."""

import pytest

from pathfleet.core.maps.health import Hold
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.view.lun_status import is_of_other_protocol, lun_status
from pathfleet.errors import NotFound
from tests.core.fabric.reports import NOW
from tests.core.tables import table
from tests.core.view.clusters import DB, ERP, QUEUEING, WEB, WIKI, cluster, host

NAMED = MapDetail(name="db")


@table(
    ("n2", "state", "paths", "are_users_known"),
    {
        "healthy": (host(), "optimal", {"usable"}, True),
        "degraded": (host(db="dduu"), "degraded", {"usable", "down"}, True),
        "a stale report shows no path as usable": (host(age=181), "unknown", {"unknown"}, False),
        "a silent node may have got the LUN": (host(db=None, age=181), "unknown", set(), False),
    },
)
def test_each_node_has_a_row_with_what_is_known(n2, state, paths, are_users_known):
    status = lun_status(cluster(n1=host(ERP, WIKI), n2=n2, n3=host(db=None)), DB, NOW)
    first, second = status.nodes

    assert [user.name for user in first.users] == [ERP.name]
    assert (second.state, {path.state for path in second.paths}, second.users_known) == (state, paths, are_users_known)
    assert bool(status.unknown) != are_users_known
    assert status.absent == ("n3",)


@table(
    ("detail", "hold"),
    {
        "it queues without a limit": (QUEUEING, Hold(indefinitely=True)),
        "it counts down": (MapDetail(("queueing",), until=NOW + 40), Hold(40)),
        "it does not queue": (None, Hold(0)),
        "the node cannot tell": (MapDetail(unsure=True), None),
    },
)
def test_a_lun_without_a_path_shows_how_long_its_io_waits(detail, hold):
    (cell,) = lun_status(cluster(n1=host(ERP, db="dddd", of_db=detail)), DB, NOW).nodes
    assert (cell.hold, bool(cell.hold_reason)) == (hold, bool(hold))


@table(
    ("wwid", "only", "own", "others"),
    {
        "the failed LUN": (WEB, None, 1, 0),
        "on the node where it fails": (WEB, "n1", 1, 0),
        "on another node": (WEB, "n2", 0, 1),
        "another LUN": (DB, None, 0, 1),
    },
)
def test_problems_of_other_luns_and_nodes_are_only_counted(wwid, only, own, others):
    status = lun_status(cluster(n1=host(ERP, WIKI, web="dddd"), n2=host()), wwid, NOW, only=only)
    assert (len(status.problems), status.other_problems, bool(status.harm)) == (own, others, bool(own))


@pytest.mark.parametrize("name", [DB, DB.upper(), "dddddddd", "db", "vms"])
def test_a_lun_is_found_by_its_wwid_a_piece_its_map_or_its_storage(name):
    storages = f"multipath: san\n\nlvm: vms\n\tvgname vms\n\tbase san:{DB}\n\tshared 1\n"
    status = lun_status(cluster(storages, n1=host(of_db=NAMED)), name, NOW)
    assert (status.wwid, status.namesakes, bool(status.storage)) == (DB, None, name == "vms")


def test_a_name_that_is_also_the_storage_of_another_lun_gets_a_warning():
    storages = f"multipath: san\n\nlvm: db\n\tvgname vms\n\tbase san:{WEB}\n\tshared 1\n"
    status = lun_status(cluster(storages, n1=host(of_db=NAMED, web="dddd")), "db", NOW)
    assert status.wwid == DB
    assert f"{WEB} (failed)" in status.namesakes


@table(
    ("nodes", "name", "hint"),
    {
        "no node has reported": ({}, "db", "pathfleet-agent"),
        "a node": ({"n1": host()}, "n1", "pathfleet status n1"),
        "a component": ({"n1": host()}, "fabric:A", "pathfleet impact fabric:A"),
        "a silent node may have it": ({"n1": host(), "n2": host(age=181)}, "nonsense", "n2"),
    },
)
def test_the_error_about_an_unknown_name_has_the_next_step(nodes, name, hint):
    with pytest.raises(NotFound, match=hint):
        lun_status(cluster(**nodes), name, NOW)


@pytest.mark.parametrize(
    ("code", "wwid", "is_left_out"),
    [
        ("nvme-ctrl-loss-tmo", DB, True),
        ("nvme-ctrl-loss-tmo", "eui.1", False),
        ("nvme-ctrl-loss-tmo", "custom-serial", False),
        ("recheck-wwid-off", "uuid.1", True),
        ("recheck-wwid-off", DB, False),
        ("daemon-not-running", "eui.1", False),
    ],
)
def test_a_problem_of_a_node_is_left_out_only_if_it_is_certainly_of_the_other_protocol(code, wwid, is_left_out):
    assert is_of_other_protocol(code, wwid) == is_left_out
