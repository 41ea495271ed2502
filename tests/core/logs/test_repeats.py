"""The minutes of equal messages of which only the count and the period are known."""

from pathfleet.core.logs.repeats import evenly_spread, minutes_of
from pathfleet.core.report.log_events import Event
from tests.core.tables import table

NOW = 1_800_000_000


@table(
    ("count", "seconds", "minutes_ago"),
    {
        "one message": (1, 0, {0}),
        "a burst": (5000, 0, {0}),
        "two, far apart": (2, 600, {0, 10}),
        "one in five minutes": (3, 600, {0, 5, 10}),
        "many in each minute": (900, 180, {0, 1, 2, 3}),
        "only the last hour counts": (7, 10_800, {0, 30, 60}),
    },
)
def test_messages_of_unknown_times_count_as_evenly_spread(count, seconds, minutes_ago):
    event = evenly_spread(Event("command-timeout", count=count, first=NOW - seconds, last=NOW))
    assert {NOW // 60 - minute for minute in minutes_of(event)} == minutes_ago
