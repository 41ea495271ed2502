"""Which transport errors belong to another problem."""

import pytest

from pathfleet.core.doctor.transport_errors import _minutes_in_outages
from pathfleet.core.report.fabric import FabricReport, Initiator, Outage, Target
from pathfleet.core.report.log_events import Event

NOW = 1_800_000_000


@pytest.mark.parametrize(("seconds", "excused"), [(40, set()), (300, {NOW // 60})])
def test_only_a_long_stall_excuses_its_timeouts(seconds, excused):
    report = FabricReport(
        1,
        initiators=(Initiator("hba", "fc"),),
        targets=(Target("port"),),
        nexuses=((0, 0, "up"),),
        stalls=(Outage((0,), NOW - seconds, NOW),),
    )
    assert _minutes_in_outages(report, Event("command-timeout", last=NOW, initiator="hba")) == excused
