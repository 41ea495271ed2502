"""An alert is called resolved only if its repair is known."""

import pytest

from pathfleet.core.alerts.record import Alert, Item
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Ending, Now, ending_of, given_up, item_of
from tests.core.alerts.made_up import made_up, replace

NOW = Now(1000, (), {})
#: The nodes that expect a LUN, those that have it, and their paths.
WHOLE, RETIRED = (2, 2, 8), (0, 0, 0)


def alert(kind, prefix="", **more):
    item = Item("key", f"{prefix}{kind}:1", kind, "error", "")
    return Alert("", kind, "error", 100, ("a", "b"), "sent", items=(item,), down="", **more)


@pytest.mark.parametrize(
    ("before", "after", "is_less"),
    [
        pytest.param(WHOLE, WHOLE, False, id="all is as before"),
        pytest.param(WHOLE, (1, 1, 4), True, id="one node no longer expects it"),
        pytest.param(WHOLE, (2, 2, 7), True, id="a path was accepted as gone"),
        pytest.param(WHOLE, (2, 1, 4), False, id="it is missing on a node that expects it"),
        pytest.param((2, 1, 4), WHOLE, False, id="it is back on a node"),
        pytest.param(RETIRED, RETIRED, True, id="it was retired before the message"),
    ],
)
def test_a_lun_is_given_up_if_less_of_it_is_expected(before, after, is_less):
    assert given_up(alert("lun", expected=(before,)), replace(NOW, expected=lambda _: (after,))) == [is_less]


def test_nothing_is_given_up_of_an_alert_without_its_items():
    assert given_up(replace(alert("lun", expected=(WHOLE,)), items=()), NOW) == []


@pytest.mark.parametrize(
    ("kind", "after", "ending"),
    [
        pytest.param("luns-missing", (WHOLE, WHOLE), Ending.REPAIRED, id="both are back"),
        pytest.param("luns-missing", (RETIRED, RETIRED), Ending.GIVEN_UP, id="both were retired"),
        pytest.param("luns-missing", (WHOLE, RETIRED), Ending.UNSURE, id="one was retired"),
        pytest.param("luns-missing", (), Ending.UNSURE, id="that is unknown"),
        pytest.param("lun", (), Ending.UNSURE, id="unknown for a cause at the array"),
        pytest.param("luns-degraded", (), Ending.REPAIRED, id="unknown for degraded LUNs"),
        pytest.param("switch", (WHOLE, RETIRED), Ending.REPAIRED, id="one was retired behind a switch"),
    ],
)
def test_the_end_says_whether_two_luns_are_back_or_no_longer_expected(kind, after, ending):
    assert ending_of(alert(kind, expected=(WHOLE, WHOLE)), replace(NOW, expected=lambda _: after)) is ending


@pytest.mark.parametrize(
    ("kind", "removed", "ending"),
    [
        pytest.param("daemon", "", Ending.REPAIRED, id="both nodes stay"),
        pytest.param("daemon", "a", Ending.UNSURE, id="one was removed"),
        pytest.param("daemon", "ab", Ending.REMOVED, id="both were removed"),
        pytest.param("duplicate-wwid", "ab", Ending.REMOVED, id="a local finding"),
        pytest.param("switch", "a", Ending.REPAIRED, id="a switch is no problem of nodes"),
    ],
)
def test_removing_a_node_does_not_repair_it(kind, removed, ending):
    assert ending_of(alert(kind), replace(NOW, is_removed=lambda node: node in removed)) is ending


FAILED = made_up("luns-failed:W", "luns-failed", "error", "", "", "", nodes=("a",))


@pytest.mark.parametrize(
    ("over", "now", "ending"),
    [
        pytest.param(alert("io-failed"), NOW, Ending.NOT_REPEATED, id="failed I/O"),
        pytest.param(alert("switch", "unsteady:"), NOW, Ending.QUIET, id="a part that came and went"),
        pytest.param(
            alert("switch", "unsteady:"), replace(NOW, replaced={"switch:1": 900}), Ending.REPLACED, id="replaced"
        ),
        pytest.param(
            alert("switch", "unsteady:"),
            replace(NOW, replaced={"switch:1": 99, "switch:2": 900}),
            Ending.QUIET,
            id="replaced before it began, or another part",
        ),
        pytest.param(
            alert("switch", "slow:", is_slow=True), NOW, Ending.REPAIRED, id="a slow part that is fast again"
        ),
        pytest.param(
            alert("switch", "slow:"),
            replace(NOW, is_unmeasured=lambda _: True),
            Ending.REPAIRED,
            id="a lossy part without I/O",
        ),
        pytest.param(
            alert("switch"), replace(NOW, conditions=(FAILED,)), Ending.REPAIRED, id="a switch beside another error"
        ),
    ],
)
def test_a_problem_that_only_stopped_recurring_is_not_resolved(over, now, ending):
    assert ending_of(over, now) is ending


def test_clusters_with_one_pager_do_not_share_incidents():
    new = Alert("", "switch", "error", 100)
    clusters = [NOW, replace(NOW, cluster="prod"), replace(NOW, routes={"pager": Route("x://y", added=5)})]
    assert len({item_of("switch:1", new, now).key for now in clusters}) == 3
