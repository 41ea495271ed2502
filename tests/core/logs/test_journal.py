"""If the clock has been set since a message, its time follows the clock."""

from pathfleet.core.logs.journal import Entry
from tests.core.tables import table

BOOTED = 1_800_000_000
SECOND = 1_000_000


@table(
    ("uptime", "step_seconds", "seconds_after_boot"),
    {
        "the clock has only drifted": (50 * SECOND, 1, 50),
        "it was set ahead": (50 * SECOND, 3600, 3650),
        "it was set back": (50 * SECOND, -2, 48),
        "the entry has no uptime": (None, 3600, 50),
    },
)
def test_the_time_of_an_entry(uptime, step_seconds, seconds_after_boot):
    entry = Entry((BOOTED + 50) * SECOND, uptime_microseconds=uptime)
    assert entry.by_clock(BOOTED + step_seconds).microseconds == (BOOTED + seconds_after_boot) * SECOND
