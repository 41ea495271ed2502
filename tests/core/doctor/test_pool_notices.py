"""The warning about a nearly full pool ends, even if its node cannot withdraw it."""

import pytest

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.doctor.rules.failed_io import POOL_NEARLY_FULL
from pathfleet.core.report.log import VERSION, NodeLog
from pathfleet.core.report.log_events import Event
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import SWITCH, Story
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import HAD_LUN, INFO, by_name, column


@pytest.mark.parametrize(
    ("node", "age", "warns"),
    [
        pytest.param({"online": False}, 3500, True, id="offline, within the hour"),
        pytest.param({"online": False}, 3700, False, id="offline"),
        pytest.param({"info": replace(INFO, stopped=True, time=NOW - 900)}, 3700, False, id="stopped"),
        pytest.param({"report": replace(HAD_LUN, time=NOW - 7200)}, 7200, True, id="a clock that is behind"),
    ],
)
def test_a_notice_counts_for_an_hour(node, age, warns):
    log = NodeLog(VERSION, events=(Event(POOL_NEARLY_FULL, last=NOW - age, luns=("lun",)),))
    examined = Examined(NOW, by_name(column(log=log, **node)), ())
    assert any(BY_CODE[POOL_NEARLY_FULL].find(examined)) == warns


def test_its_alert_ends_while_the_node_is_unknown():
    warning = replace(SWITCH, id=f"{POOL_NEARLY_FULL}:cluster", kind=POOL_NEARLY_FULL, title="Pool", nodes=("n1",))
    story, unknown = Story(), frozenset(warning.nodes)
    story.at(0, warning)
    story.at(120, warning)
    story.at(3600, unknown=unknown)
    assert story.at(120, unknown=unknown) == ["Not repeated: Pool"]
