"""A "yes" warns if the remaining part has failed in the last day."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed

DAY = 86400


def outage_of_b(ago, **fields):
    return replace(Outage((2, 3), NOW - ago, NOW - ago + 5, unlinked=True), **fields)


def warnings(*outages):
    impact = followed(column(reported={"outages": outages}), column("n2")).impact([PORT_A])
    assert impact.is_safe
    return [failure.text for failure in impact.recent_failures]


@pytest.mark.parametrize(
    ("ago", "age"),
    [
        (59, "less than a minute"),
        (60, "1 minute"),
        (7199, "119 minutes"),
        (7200, "2 hours"),
    ],
)
def test_the_latest_failure_of_the_spare_is_named(ago, age):
    assert warnings(outage_of_b(DAY), outage_of_b(ago)) == [f"n1 b (fabric B) failed unexpectedly {age} ago"]


@pytest.mark.parametrize(
    "outage",
    [
        pytest.param(outage_of_b(DAY + 5), id="ended a day ago"),
        pytest.param(outage_of_b(100, found=True), id="not seen to fail"),
        pytest.param(outage_of_b(100, over=(0, 1)), id="the part that is taken out"),
        pytest.param(outage_of_b(100, over=(2,), unlinked=False), id="one of two remaining paths"),
    ],
)
def test_other_failures_are_no_reason_for_caution(outage):
    assert warnings(outage) == []


def test_two_parts_that_failed_at_different_times_are_still_spares_for_each_other():
    first = outage_of_b(5000, over=(2,), unlinked=False)
    second = outage_of_b(100, over=(3,), unlinked=False)
    assert warnings(first, second) == []


@pytest.mark.parametrize(
    ("unlinked", "texts"), [(True, ["n1 b (fabric B) was down until 2 minutes ago"]), (False, [])]
)
def test_a_cable_that_was_down_when_the_agent_started_counts_but_no_new_session(unlinked, texts):
    assert warnings(outage_of_b(900, end=NOW - 120, found=True, unlinked=unlinked)) == texts


def warnings_after_window(part, **reported):
    san = followed(column(reported=reported), column("n2"))
    window = san.completed(Window(1, (part,), "", NOW - 1000, NOW, "work"))
    impact = san.under((records.closed(window, NOW - 10, None),), NOW).impact([PORT_A])
    assert impact.is_safe
    return [failure.text for failure in impact.recent_failures]


@pytest.mark.parametrize(
    ("part", "losses", "warns"), [("fabric:B", 3, True), ("fabric:B", 2, False), (PORT_B, 3, False)]
)
def test_a_link_that_flaps_in_a_window_whose_part_stayed_up_counts(part, losses, warns):
    outages = tuple(outage_of_b(900 - 100 * number) for number in range(losses))
    assert bool(warnings_after_window(part, outages=outages)) == warns


@pytest.mark.parametrize(
    ("ago", "texts"), [(1200, ["n1 b (fabric B) stalled 20 minutes ago"]), (500, []), (2 * DAY, [])]
)
def test_a_recent_stall_counts_unless_it_was_planned(ago, texts):
    assert warnings_after_window("fabric:B", stalls=(outage_of_b(ago, unlinked=False),)) == texts


def test_a_node_that_lost_all_connections_has_not_failed_itself():
    outage = outage_of_b(180, over=(0, 1, 2, 3))
    assert warnings(outage) == ["every storage connection of n1 failed unexpectedly 3 minutes ago"]
