"""The next state of an alert, and the time from which that state counts."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.record import Alert
from pathfleet.core.alerts.state import Sighting, State, entered, moved, state_of

BEGAN, CHANGED, NOW = 100, 200, 300
WAITING = Alert("Port 1 is down", "host-port", "error", BEGAN)
HIDDEN = replace(WAITING, absent_since=CHANGED)
OPEN = replace(WAITING, message="sent")
MUTED = replace(OPEN, muted=CHANGED)
EASING = replace(OPEN, milder_since=CHANGED)
ENDING = replace(OPEN, absent_since=CHANGED)
FADING = replace(OPEN, absent_since=CHANGED, milder_since=CHANGED)


@pytest.mark.parametrize(
    ("alert", "sighting", "state", "since"),
    [
        pytest.param(WAITING, Sighting.PRESENT, State.WAITING, BEGAN, id="unannounced and still there"),
        pytest.param(WAITING, Sighting.GONE, State.HIDDEN, NOW, id="unannounced and gone"),
        pytest.param(HIDDEN, Sighting.GONE, State.HIDDEN, CHANGED, id="still hidden"),
        pytest.param(HIDDEN, Sighting.PRESENT, State.WAITING, BEGAN, id="no longer hidden"),
        pytest.param(OPEN, Sighting.UNKNOWN, State.OPEN, BEGAN, id="its node is silent"),
        pytest.param(OPEN, Sighting.MUTED, State.MUTED, NOW, id="newly muted"),
        pytest.param(MUTED, Sighting.PRESENT, State.MUTED, CHANGED, id="unmuted but not yet sent again"),
        pytest.param(MUTED, Sighting.MILDER, State.EASING, NOW, id="muted and milder"),
        pytest.param(replace(MUTED, absent_since=250), Sighting.PRESENT, State.MUTED, CHANGED, id="muted and back"),
        pytest.param(EASING, Sighting.MILDER, State.EASING, CHANGED, id="still milder"),
        pytest.param(EASING, Sighting.UNKNOWN, State.OPEN, BEGAN, id="milder and then silent"),
        pytest.param(OPEN, Sighting.HARMLESS, State.FADING, NOW, id="newly harmless"),
        pytest.param(FADING, Sighting.MILDER, State.EASING, CHANGED, id="harmless and then a warning"),
        pytest.param(FADING, Sighting.UNKNOWN, State.ENDING, CHANGED, id="harmless and then silent"),
        pytest.param(FADING, Sighting.GONE, State.ENDING, NOW, id="harmless and then repaired"),
        pytest.param(ENDING, Sighting.HARMLESS, State.FADING, CHANGED, id="gone and then harmless"),
        pytest.param(ENDING, Sighting.PRESENT, State.OPEN, BEGAN, id="gone and back"),
    ],
)
def test_a_state_counts_from_the_change_that_led_to_it(alert, sighting, state, since):
    after = moved(alert, sighting, NOW)
    assert (state_of(after), entered(after)) == (state, since)


@pytest.mark.parametrize("alert", [WAITING, HIDDEN], ids=["waiting", "hidden"])
def test_a_problem_that_is_muted_before_its_message_is_forgotten(alert):
    assert moved(alert, Sighting.MUTED, NOW) is None
