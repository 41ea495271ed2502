"""Measure for how long the paths of a maintenance window have been back, even if clocks jump."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.core.fabric.windows import Window


class _Reading(Struct, frozen=True):
    """What the stopwatch last saw of a window. `quiet_seconds` is None if paths were missing."""

    ticks: float
    quiet_seconds: float | None
    returns: frozenset[float]

    def quiet_seconds_at(self, ticks: float, returns: frozenset[float], reported_seconds: float) -> float:
        """Return for how long all paths have been back at the next reading, taken at the monotonic time `ticks`.

        `returns`: the times at which connections came back. `reported_seconds`: the answer by the wall clock.
        """
        has_new_return = not returns.issubset(self.returns)
        if self.quiet_seconds is None or has_new_return:
            # A path came back between the two readings, so the time between them is the upper limit.
            return min(reported_seconds, ticks - self.ticks)
        return self.quiet_seconds + ticks - self.ticks


class Stopwatch:
    """For how long the paths of each window have been back.

    Nodes report by the wall clock when a path came back, and that clock can jump. So the reported time only starts
    the stopwatch, which then runs on the monotonic clock.
    """

    def __init__(self) -> None:
        self._readings: dict[tuple[int, tuple[str, ...]], _Reading] = {}

    def quiet(self, window: Window, since: int | None, returns: frozenset[float], now: float, ticks: float) -> float:
        """Take a reading, and return for how many seconds all paths have been back, or -1 while any is missing.

        `returns`: the reported times at which connections came back. `since`: the last of them, or None while paths
        are missing. `ticks`: a monotonic time, which unlike `now` cannot jump.
        """
        key = (window.id, window.parts)
        if since is None:
            self._readings[key] = _Reading(ticks, None, returns)
            return -1
        reported_seconds = max(now - since, 0)
        last = self._readings.get(key)
        seconds = reported_seconds if last is None else last.quiet_seconds_at(ticks, returns, reported_seconds)
        self._readings[key] = _Reading(ticks, seconds, returns)
        return seconds
