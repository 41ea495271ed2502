"""Failed I/O names the parts that took all paths of its LUNs."""

import pytest

from pathfleet.core.report.fabric import Outage
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.users import GUEST, User
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import column, followed

FAILED = FailedIo(NOW - 400, NOW - 300, 1, (User(GUEST, "VM 1", frozenset(["lun"])),))
LINK_A, LINK_B = "the link of n1 a (fabric A)", "the link of n1 b (fabric B)"


def link(port, start, end, **fields):
    return Outage({"a": (0, 1), "b": (2, 3)}[port], NOW - start, NOW - end, unlinked=True, **fields)


def went_down(own, other=(), **attributes):
    columns = (column(name, reported={"outages": tuple(outages)}) for name, outages in (("n1", own), ("n2", other)))
    return followed(*columns, **attributes).went_down([("n1", FAILED)])


@pytest.mark.parametrize(
    ("outages", "clause"),
    [
        pytest.param([link("b", 900, 100), link("a", 500, 300)], f"{LINK_B} and {LINK_A} went down", id="in order"),
        pytest.param(
            [link("b", 900, 100, found=True), link("a", 500, 300)],
            f"{LINK_B} and {LINK_A} went down",
            id="one since the boot",
        ),
        pytest.param([link("a", 500, 300)], "", id="a connection was left"),
        pytest.param([link("b", 900, 380), link("a", 350, 300)], "", id="one after the other"),
        pytest.param([link("b", 900, 700), link("a", 800, 700)], "", id="an earlier outage"),
        pytest.param([link("b", 200, 100), link("a", 150, 100)], "", id="a later outage"),
    ],
)
def test_only_outages_that_left_no_connection_count(outages, clause):
    assert went_down(outages) == clause


@pytest.mark.parametrize("start", [900, 505])
def test_a_loss_on_all_nodes_is_not_their_links(start):
    fabric_b = link("b", start, 100)
    shared, own = went_down([fabric_b, link("a", 500, 300)], [fabric_b]).split(" and ")
    assert ("fabric B" in shared, "n1" in shared, own) == (True, False, f"{LINK_A} went down")


def test_a_node_alone_names_nothing():
    assert not went_down([link("b", 900, 100), link("a", 500, 300)], is_alone=True)
