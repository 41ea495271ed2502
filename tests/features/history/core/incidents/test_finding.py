"""Which fault an id means."""

import pytest

from pathfleet.core.doctor.problems.short_ids import short_id_of
from pathfleet.features.history.core.incidents.finding import incident_id, with_id
from tests.agent.outages import LUNS, delivery
from tests.features.history.core.incidents.faults import failed_io, fault, paused

FAULTS = (
    fault("switch:A/1", 1000, 1100),
    fault("switch:A/1", 5000, 5100),
    fault("luns-failed", 9000, 9100, "no-path", ["pve3"]),
    failed_io(9050, 9100, ["pve3"]),
    fault("store", 20_000, 20_100, "unknown"),
    paused("guest-paused:pve2/VM 102 (mail)", 30_000, 30_100),
)


@pytest.mark.parametrize(
    ("text", "at", "starts"),
    [
        ("switch:A/1", None, [5000, 1000]),
        (short_id_of("switch:A/1").upper(), None, [5000, 1000]),
        ("switch:A/1", 900, [1000]),
        ("switch:A/1", 3000, []),
        ("switch:B/1", 1000, []),
        ("store", 20_060, [20_000]),
        (f"luns-failed:{LUNS[1]}", 9000, [9000]),
        ("luns-failed:36other", 9000, []),
        ("luns-failed:cluster", None, [9000]),
        ("own-paths:pve3", 8990, [9000]),
        ("own-paths:pve2", 9000, []),
        ("own-io:pve3", 9000, [9050]),
        ("io-failed:cluster", 9200, [9050]),
        ("io-failed:any", 9200, [9050]),
        ("guest-paused:cluster", 30_020, [30_000]),
        (short_id_of("guest-paused:cluster"), None, [30_000]),
        ("controller:early", 9000, [9000]),
        (short_id_of("controller:early"), None, [9000]),
    ],
)
def test_an_id_leads_to_its_faults(text, at, starts):
    found = with_id(text, FAULTS, [delivery(9015, "controller:early")], at)
    assert [fault.start for fault in found] == starts


FULL, LOST = "io-failed:20270105-0322-1", "io-failed:20270105-0322-2"
OVERLAPPING = failed_io(100, 400, problem_ids=(FULL,)), failed_io(105, 120, problem_ids=(LOST,))


@pytest.mark.parametrize("name", [LOST, short_id_of(LOST), incident_id(OVERLAPPING[1])])
def test_an_id_of_failed_io_leads_to_no_other_failure(name):
    later = failed_io(500, 520, problem_ids=("io-failed:20270105-0330-2",))
    assert with_id(name, (*OVERLAPPING, later), [], None) == [OVERLAPPING[1]]


@pytest.mark.parametrize(
    ("recorded", "start"),
    [
        pytest.param([("switch:A/1", 1000), ("switch:A/1", 1300)], 1000, id="the same part fails again"),
        pytest.param([("switch:A/1", 1004), ("switch:B/1", 1000)], 1004, id="another node saw it later"),
        pytest.param([("switch:A/1", 930)], 930, id="it was dated back"),
        pytest.param([("fabric:A", 1002)], 1002, id="its diagnosis has changed"),
        pytest.param([("switch:A/1", 1300)], None, id="only a later one is recorded"),
    ],
)
def test_the_id_of_an_incident_leads_only_to_it(recorded, start):
    faults = [fault(name, time, time + 100) for name, time in recorded]
    found = with_id(incident_id(FAULTS[0]).upper(), faults, [], None)
    assert [fault.start for fault in found] == ([start] if start else [])
