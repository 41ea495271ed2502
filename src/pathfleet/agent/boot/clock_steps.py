"""Notice when the time of day is set, which makes all published values of the node look old or early."""

from __future__ import annotations

import math
import time
from typing import Final

from pathfleet.core.wire.wire import REFRESH

#: The executor renews its value within this time.
_RECENT_SECONDS: Final = 35
#: The agent has published a new report within this time.
_REPORT_SECONDS: Final = 5


class ClockSteps:
    """Compares the time of day with the monotonic clock. A step has at least `min_seconds`."""

    def __init__(self, min_seconds: float = REFRESH) -> None:
        self._min_seconds = min_seconds
        self._offset = time.time() - time.monotonic()
        self._stepped_at = -math.inf

    def has_stepped_recently(self) -> bool:
        """Return whether the executor's value may still have a time from before a step."""
        return self.has_stepped_within(_RECENT_SECONDS)

    def has_just_stepped(self) -> bool:
        """Return whether the node's report may still have a time from before a step."""
        return self.has_stepped_within(_REPORT_SECONDS)

    def has_stepped_within(self, seconds: float) -> bool:
        """Return whether this call or one in the last `seconds` has noticed a step."""
        before, self._offset = self._offset, time.time() - time.monotonic()
        if abs(self._offset - before) >= self._min_seconds:
            self._stepped_at = time.monotonic()
        return time.monotonic() - self._stepped_at < seconds
