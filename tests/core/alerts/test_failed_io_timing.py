"""When further failures of I/O, and further guests without a path, get their message."""

import pytest

from pathfleet.core.alerts.failed_io_timing import due_at, with_unsent_news
from pathfleet.core.alerts.record import Alert
from tests.core.alerts.made_up import made_up, replace

SENT = Alert("", "io-failed", "error", 900, ("a",), "sent", ("mail",), marks=("first",), marks_sent_at=1000)
UNMARKED = replace(SENT, marks=(), marks_sent_at=None)
AGAIN = made_up("io-failed:cluster", "io-failed", "error", "", "", "", nodes=("a",), delay=25, marks=("second",))
WIDER = replace(AGAIN, nodes=("a", "b"))


@pytest.mark.parametrize(
    ("condition", "alert", "since"),
    [
        pytest.param(replace(AGAIN, marks=("first",)), SENT, None, id="the same failure"),
        pytest.param(AGAIN, SENT, 1100, id="a further failure"),
        pytest.param(AGAIN, replace(SENT, unsent_since=1050), 1050, id="one that already waits"),
        pytest.param(AGAIN, UNMARKED, None, id="an older release dropped the marks"),
        pytest.param(WIDER, UNMARKED, 1100, id="it dropped them but a node is new"),
    ],
)
def test_news_waits_from_its_first_sighting(condition, alert, since):
    assert with_unsent_news(condition, alert, 1100).unsent_since == since


@pytest.mark.parametrize(
    ("condition", "changes", "time"),
    [
        pytest.param(AGAIN, {}, 925, id="the first failure has its delay"),
        pytest.param(AGAIN, {"unsent_since": 1010}, 1300, id="five minutes for the same node"),
        pytest.param(WIDER, {"unsent_since": 1010}, 1060, id="a minute for a further node"),
        pytest.param(AGAIN, {"unsent_since": 1010, "to": ()}, 1060, id="a minute if no route got the first"),
        pytest.param(
            replace(AGAIN, kind="switch"),
            {"unsent_since": 1010, "kind": "switch"},
            1060,
            id="a minute for other errors",
        ),
        pytest.param(AGAIN, {"unsent_since": 2000}, 2025, id="a much later failure has its delay"),
        pytest.param(AGAIN, {"unsent_since": 1010, "marks_sent_at": None}, 1035, id="the last message is unknown"),
    ],
)
def test_news_keeps_its_distance_from_the_last_message(condition, changes, time):
    assert due_at(condition, replace(SENT, **changes)) == time


@pytest.mark.parametrize(
    ("condition", "changes", "since", "due"),
    [
        pytest.param(AGAIN, {}, 900, 1300, id="the error is open"),
        pytest.param(AGAIN, {"muted": 1050}, 1100, 1125, id="it was acknowledged"),
        pytest.param(AGAIN, {"severity": "warning"}, 1100, 1125, id="it became a warning"),
        pytest.param(replace(AGAIN, marks=("first",)), {"muted": 1050}, 900, 925, id="an undone acknowledgment"),
    ],
)
def test_the_record_has_the_start_and_deadline_of_a_new_failure(condition, changes, since, due):
    stored = with_unsent_news(condition, replace(SENT, **changes), 1100)
    after_restart = with_unsent_news(condition, stored, 1120)
    assert (after_restart.since, due_at(condition, after_restart)) == (since, due)
