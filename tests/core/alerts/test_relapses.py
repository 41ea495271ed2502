"""Proxmox VE reports one failure of a LUN until all its paths are back, so pathfleet sends each further one."""

import pytest

from pathfleet.core.alerts.decision import with_relapses
from pathfleet.core.alerts.record import Alert, Item, Record
from pathfleet.core.alerts.routes import PROXMOX, Route
from pathfleet.core.alerts.situation import Now
from tests.core.alerts.made_up import made_up, replace

NOW = Now(1000, (), {"proxmox": Route(PROXMOX)}, notifying=frozenset("ab"))
FAILED = made_up("luns-failed:W", "luns-failed", "error", "", "", "", nodes=("a",), luns=("W",), proxmox_notifies=True)
DEGRADED = replace(FAILED, id="luns-degraded:W", kind="luns-degraded", severity="warning")


def is_left_to_proxmox(steps, **alerts):
    record = Record(alerts)
    for conditions in steps:
        record, now = with_relapses(record, replace(NOW, conditions=tuple(conditions)))
    return now.conditions[-1].proxmox_notifies


@pytest.mark.parametrize(
    ("steps", "is_left"),
    [
        pytest.param([[FAILED], [FAILED]], True, id="it goes on"),
        pytest.param([[DEGRADED], [DEGRADED], [FAILED]], False, id="some paths were back"),
        pytest.param([[DEGRADED], [], [FAILED]], True, id="all paths were back"),
        pytest.param([[DEGRADED]], True, id="it stays degraded"),
        pytest.param([[DEGRADED], [DEGRADED, replace(FAILED, luns=("X",))]], True, id="another LUN fails"),
        pytest.param([[DEGRADED], [DEGRADED, replace(FAILED, nodes=("b",))]], True, id="it fails on another node"),
    ],
)
def test_after_a_failure_only_a_second_one_of_the_same_lun_and_node_is_sent(steps, is_left):
    assert is_left_to_proxmox([[FAILED], *steps]) == is_left


@pytest.mark.parametrize(
    ("kind", "is_left"),
    [
        pytest.param("luns-failed", False, id="about its paths"),
        pytest.param("size-differs", True, id="about its size"),
    ],
)
def test_a_moment_of_health_does_not_count_while_the_alert_is_open(kind, is_left):
    item = Item("key", f"{kind}:W", kind, "error", "", ("a",), ("W",))
    assert is_left_to_proxmox([[FAILED], [], [FAILED]], open=Alert("", kind, "error", 900, items=(item,))) == is_left


@pytest.mark.parametrize(
    "changes",
    [
        pytest.param({"routes": {"chat": Route("x://y")}}, id="no route leads there"),
        pytest.param({"notifying": frozenset()}, id="no node notifies"),
        pytest.param({"notifying": frozenset("b")}, id="only other nodes notify"),
    ],
)
def test_failures_take_no_room_in_the_record_unless_proxmox_sends_them(changes):
    assert with_relapses(Record(), replace(NOW, conditions=(FAILED,), **changes))[0] == Record()
