"""Each outage of a guest stands once, and a headline has the times of its own fault."""

from pathfleet.features.history.core import words
from pathfleet.features.history.core.incidents.summary import incidents_of
from tests.features.history.core.incidents.faults import failed_io, fault


def test_the_records_of_one_outage_are_joined_and_a_later_one_is_apart():
    switch = fault("switch:A/1", 100, 900, lost=(200, 238, 600, 630))
    faults = switch, fault("host-port:1", 199, 241, lost=(199, 240)), failed_io(230, 241)
    (incident,) = incidents_of(faults, (), 1, 1000)
    outages = [(outage.start, outage.end, outage.kinds) for outage in incident.guest_outages]
    assert outages == [(199, 241, ("io-failed", "no-path")), (600, 630, ("no-path",))]


def test_the_main_fault_does_not_get_the_times_of_the_whole_incident():
    faults = fault("switch:A/1", 100, 400), fault("host-port:1", 160, 200, lost=(160, 200))
    (incident,) = incidents_of(faults, (), 3, 1000)
    assert words.title(incident) == f"host-port:1 at {words.clock(160, 100)}, for 40 s in an incident of 5 min"
