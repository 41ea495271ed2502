"""When a node writes its events: news at once, and a storm of messages seldom."""

import pytest

from pathfleet.core.logs.selection import Pace
from pathfleet.core.report.log_events import Event
from tests.core.tables import table


def timeouts(count=3, **more):
    return Event("command-timeout", count=count, **{"initiator": "a", "luns": ("w",)} | more)


def written(*times):
    """Return the pace after the same event has changed and was written at each of these times."""
    pace = Pace()
    for now in times:
        pace.note_change(now)
        pace.note_write([timeouts()], now)
    return pace


def wait(pace, events, now):
    return max(pace.due(events) - now, 0)


def test_the_first_event_is_written_at_once():
    assert wait(Pace(), [timeouts()], 0) == 0


@table(
    ("events", "at_first", "after_six_writes"),
    {
        "a new kind": ([timeouts(), Event("pool-full")], 0, 0),
        "a new code": ([timeouts(code="Device offlined")], 0, 30),
        "a new port": ([timeouts(initiator="b")], 0, 30),
        "a new LUN": ([timeouts(luns=("w", "x"))], 0, 30),
        "an end": ([timeouts(is_over=True)], 0, 30),
        "a higher count": ([timeouts(50)], 10, 10),
    },
)
def test_how_long_a_change_waits(events, at_first, after_six_writes):
    assert wait(written(*[1000] * 5), events, 1000) == at_first
    assert wait(written(*[1000] * 6), events, 1000) == after_six_writes


@pytest.mark.parametrize(
    ("times", "seconds"),
    [
        pytest.param([0, 40], 40, id="as long as messages have come"),
        pytest.param(range(0, 601, 60), 120, id="two minutes at most"),
        pytest.param([0, 60, 120, 181], 10, id="shortly again after a calm minute"),
    ],
)
def test_how_long_a_growing_count_waits(times, seconds):
    assert wait(written(*times), [timeouts(50)], times[-1]) == seconds
