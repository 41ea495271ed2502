"""Which problems are outages, and whom they hit."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.impact import LastMaps
from pathfleet.core.doctor.diagnosis import acceptance, problems
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.report.boot import Boot
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.failed_io import Unchecked
from pathfleet.core.report.users import Users
from tests.core.alerts.harmed import FAILED_IO, MOUNT, OFFLINE, OTHER_VM, VM, alerts, cause, cluster, node, report

HAD = report(w=4, x=4)
BARE_DISK = cause("no-path", cells=(), disks=(UsedDisk("a", "sda", ("/data",)),))


def impact(*parts, **more):
    """Return the impact of the worst problem."""
    return next(iter(alerts(cluster(*parts), **more).values())).impact


@pytest.mark.parametrize(
    ("parts", "has_users"),
    [
        pytest.param([node(VM, w=0), cause("no-path")], True, id="a cause cuts off a guest"),
        pytest.param([node(VM), cause("stalled")], True, id="a cause stalls a guest"),
        pytest.param([node(OTHER_VM, w=0), cause("no-path")], False, id="a cause cuts off an unused LUN"),
        pytest.param([node(), BARE_DISK], True, id="a cause cuts off a disk without a map"),
        pytest.param([node(MOUNT, w=0)], True, id="a mounted LUN fails"),
        pytest.param([node(w=0, users=Users(cut=1))], True, id="a LUN with unknown users fails"),
        pytest.param([node(VM, w=0, **OFFLINE)], True, id="a LUN in use had failed by the last report"),
        pytest.param([node(VM, failed_io=FAILED_IO)], True, id="failed I/O"),
    ],
)
def test_these_are_outages(parts, has_users):
    assert bool(impact(*parts).users) is has_users


@pytest.mark.parametrize(
    "parts",
    [
        pytest.param([node(VM, w=2), cause("fewer-paths")], id="a warning"),
        pytest.param([node(VM, w=2), cause("fewer-paths", severity="error")], id="an error that leaves paths"),
        pytest.param([node(OTHER_VM, w=0)], id="an unused LUN fails without a cause"),
    ],
)
def test_these_are_no_outages(parts):
    assert impact(*parts) is None


def test_an_impact_has_the_nodes_that_lost_a_disk_without_a_map():
    assert impact(node(), BARE_DISK).without_map == {"a"}
    assert impact(node(VM, w=0), cause("no-path")).without_map == set()
    opened_by_a_guest = UsedDisk("a", "sda")  # it has neither a mount nor a holder
    assert impact(node(VM, w=0), cause("no-path", disks=(opened_by_a_guest,))).without_map == {"a"}


@pytest.mark.parametrize("state", [{}, OFFLINE], ids=["no cause is known", "the node falls silent"])
def test_an_outage_stays_the_same_under_another_diagnosis(state):
    assert impact(node(VM, w=0, **state)) == impact(node(VM, w=0), cause("no-path"))


def test_a_further_user_is_news_and_an_unknown_one_is_not():
    known = impact(node(VM, w=0)).marks
    assert impact(node(VM, MOUNT, w=0)).marks > known
    assert impact(node(w=0, users=Users(users=(VM,), cut=1))).marks == known


def test_the_earlier_users_of_a_lun_count_only_while_it_has_no_map():
    earlier = {"a": node(VM)}
    assert impact(node(w=None, had=HAD), earlier=earlier) == impact(node(VM, w=0))
    assert impact(node(w=0), earlier=earlier) is None


WHOLE, LOST = node(VM, had=HAD), node(w=None, had=HAD)


@pytest.mark.parametrize(
    ("moments", "kept"),
    [
        pytest.param([WHOLE, node(had=HAD)], None, id="no map is lost"),
        pytest.param([WHOLE, LOST], WHOLE, id="a map is lost"),
        pytest.param([WHOLE, LOST, LOST, node(w=None, x=2, had=HAD)], WHOLE, id="it stays lost"),
        pytest.param([WHOLE, LOST, WHOLE], None, id="it returns"),
        pytest.param([WHOLE, LOST, None], None, id="the node is removed"),
        pytest.param([WHOLE, node(w=None, had=HAD, boot=Boot("new", 1))], None, id="the node has rebooted"),
        pytest.param([WHOLE, node(w=None, had=HAD, **OFFLINE)], None, id="the node is silent"),
        pytest.param([node(VM, had=HAD, **OFFLINE), LOST], None, id="the node was silent before"),
    ],
)
def test_the_users_from_before_the_loss_of_a_map_are_kept_while_they_can_still_run(moments, kept):
    last, unchanged = LastMaps(), {"b": node(name="b")}
    for column in moments:
        earlier = last.follow(unchanged | ({"a": column} if column else {}))
    assert earlier == ({"a": kept} if kept else {})


def test_a_further_guest_with_failed_io_is_news_although_its_name_has_no_room():
    before, after = (impact(node(VM, failed_io=replace(FAILED_IO, cut=cut))) for cut in (5, 6))
    assert after.users - before.users


def test_a_page_about_another_node_does_not_cover_guests_whose_failed_io_was_acknowledged():
    first, second = (node(VM, name=name, failed_io=FAILED_IO) for name in "ab")
    mute = acceptance(*problems(cluster(first)), cluster(first), FOREVER, "checked")
    assert alerts(cluster(first, second, mutes=(mute,)))["io-failed:cluster"].impact == impact(second)


@pytest.mark.parametrize("offset", [-3600, 3600])
def test_a_page_about_failed_io_covers_the_guests_that_it_names_on_a_node_with_a_wrong_clock(offset):
    def condition(until):
        failure = replace(FAILED_IO, users=(OTHER_VM,), until=until)
        other = node(OTHER_VM, name="b", failed_io=replace(failure, unchecked=Unchecked("1", (failure,))))
        return alerts(cluster(node(VM, failed_io=FAILED_IO), other))["io-failed:cluster"]

    right, wrong = condition(FAILED_IO.until), condition(FAILED_IO.until + offset)
    assert (wrong.impact, wrong.marks) == (right.impact, right.marks)
    assert OTHER_VM.name in wrong.effect
