"""Read the time of a line that an admin has copied from a log."""

from __future__ import annotations

from collections.abc import Callable

from pathfleet.core.logs.clock import Clock
from pathfleet.core.logs.lines import LineReader
from pathfleet.core.report.log_events import FIRST_DATE


def time_of_line(line: str, now: int, utc_offset: Callable[[int], int]) -> int | None:
    """Return the epoch seconds of a line, None if it has no date. `utc_offset` returns the local one at a time."""
    roughly = _read(line, now, utc_offset(now))
    # daylight saving time can have changed since
    return None if roughly is None else _read(line, now, utc_offset(roughly))


def _read(line: str, now: int, utc_offset: int) -> int | None:
    message = LineReader(now, utc_offset).prefixed(line.strip())
    seconds = Clock(now, utc_offset).dated(message.time, None) if message else None
    return seconds if seconds is not None and seconds >= FIRST_DATE else None
