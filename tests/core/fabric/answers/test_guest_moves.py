"""What must leave a node before work on it, and where it can go."""

import pytest

from pathfleet.core.fabric.answers import guest_moves
from pathfleet.core.report.fabric import BareDisk, Impaired
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import PORT_A, column, followed, running

BUSY = column(users=running("VM 1", "VM 2"))


@pytest.mark.parametrize(
    ("options", "reasons"),
    [
        pytest.param({}, {}, id="healthy"),
        pytest.param({"work_on": ["node:n2"]}, {"n2": "maintenance"}, id="in maintenance"),
        pytest.param({"windows_file": b"{"}, {"n2": "no-report"}, id="unreadable windows"),
        pytest.param({"forgotten": {"n9": True}}, {"n9": "no-report"}, id="forgotten"),
    ],
)
def test_no_guest_is_sent_to_a_node_that_cannot_be_trusted(options, reasons):
    (move,) = followed(BUSY, column("n2"), **options).destinations(["n1"], only=["VM 2"])
    assert (move.guest, move.reasons) == ("VM 2", reasons)


def test_slow_paths_are_no_way_out():
    slow = column("n2", {"lun": "u-d-"}, reported={"impaired": (Impaired(0, NOW, 10),)})
    assert followed(BUSY, slow).destinations(["n1"])[0].reasons == {"n2": "unsteady"}


def test_only_work_on_their_node_moves_guests():
    fabric = followed(BUSY, column("n2"))
    impact = fabric.impact(["node:n1"])
    assert "Migration targets for VM 1 and VM 2: n2." in impact.cautions
    assert "only multipath" in impact.affected[-1]
    assert impact.affected[-1] not in impact.cautions
    assert not fabric.impact([PORT_A]).destinations
    assert fabric.guests(["node:n1", "node:n2", "node:n9"]) == ("VM 1 and VM 2 still run on n1",)


@pytest.mark.parametrize(
    ("paths", "most_comparisons", "is_named"),
    [
        pytest.param("dddd", 2, True, id="no path"),
        pytest.param("dddd", 1, False, id="too costly"),
        pytest.param("duuu", 2, False, id="paths left"),
    ],
)
def test_the_remedy_names_other_nodes_for_guests_without_a_path(monkeypatch, paths, most_comparisons, is_named):
    monkeypatch.setattr(guest_moves, "_MOST_COMPARISONS", most_comparisons)
    (cause,) = followed(column(luns={"lun": paths}, users=running("VM 1")), column("n2")).causes(NOW).causes
    assert ("Migration targets for VM 1: n2." in cause.remedy) == is_named


@pytest.mark.parametrize(
    ("options", "warning"),
    [
        pytest.param({}, None, id="all in maps"),
        pytest.param(
            {"reported": {"bare": (BareDisk("sdb", 0, users=("/srv",)),)}}, "without a map", id="a mounted disk"
        ),
        pytest.param({"reported": {"bare": (BareDisk("sdb", 0),)}}, None, id="a disk without known users"),
        pytest.param({"luns": {"lun": "----"}}, "no paths are reported", id="a LUN without paths"),
    ],
)
def test_use_without_a_map_is_warned_of(options, warning):
    warnings = followed(column(**options), column("n2")).use_without_maps(["node:n1"])
    assert len(warnings) == (1 if warning else 0)
    assert all(text.endswith(warning) for text in warnings)
