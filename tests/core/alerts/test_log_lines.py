"""Which change of the alerts is a line in the cluster log."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.log_lines import log_lines
from pathfleet.core.alerts.record import Alert, Interruption, Item

OPEN = Alert("down", "port", "warning", 1, message="<1>", items=(Item("key", "a", "port", "warning", "down"),))
WAITING = replace(OPEN, message=None, items=())
OUTAGE = replace(OPEN, severity="error", interruption=Interruption(1, ("pve1",), guests=("VM 106",)))
BEGAN = ("warning", "alert: down")
WORSE = ("error", "alert: down; guests include VM 106")


@pytest.mark.parametrize(
    ("before", "after", "lines"),
    [
        pytest.param({}, {"a": WAITING}, [], id="not due"),
        pytest.param({"a": WAITING}, {}, [], id="too short"),
        pytest.param({"a": WAITING}, {"a": OPEN}, [BEGAN], id="due"),
        pytest.param({"a": OPEN}, {"a": replace(OPEN, absent_since=5)}, [], id="the end is not confirmed"),
        pytest.param({"a": OPEN}, {}, [("info", "alert ended: down")], id="over"),
        pytest.param({"a": OPEN}, {"a": OUTAGE}, [WORSE], id="worse"),
        pytest.param({"a": OUTAGE}, {"a": OPEN}, [BEGAN], id="downgraded"),
        pytest.param({"a": OPEN}, {"b": OPEN}, [], id="another id"),
        pytest.param({"a": OPEN}, {"b": replace(OPEN, title="switch")}, [("warning", "alert: switch")], id="a cause"),
        pytest.param({"a": replace(OPEN, items=())}, {"a": OPEN}, [], id="a large record"),
        pytest.param({}, {"a": OPEN, "b": OUTAGE}, [WORSE, BEGAN], id="errors first"),
    ],
)
def test_an_alert_has_a_line_when_it_begins_changes_or_ends(before, after, lines):
    assert [(line.priority, line.text) for line in log_lines(before, after)] == lines
