"""Whether the last days of a series are worse than its earlier ones."""

from __future__ import annotations

from collections.abc import Sequence
from statistics import median, quantiles
from typing import Final, NamedTuple

from pathfleet.core.text.words import count
from pathfleet.features.history.core.days.document import Measure
from pathfleet.features.load.core.texts import milliseconds

#: Each side of a comparison needs this many known days. With so few earlier ones, a noisy LUN could seem slower.
_FEWEST_DAYS: Final = 7
_FEWEST_FIRST_LUN_DAYS: Final = 14
#: The last days of a LUN are compared with its first ones, so that a slow rise shows too.
_RECENT_LUN_DAYS: Final = 14
_FIRST_LUN_DAYS: Final = 30
#: The better recent days must be this much slower than the worse earlier ones, and more if the days vary more.
_SLOWER_FACTOR: Final = 1.5
_SLOWER_MS: Final = 0.3
_RECENT_PORT_DAYS: Final = 30
#: A port needs this many drops, or days with link errors, at this multiple of its earlier rate.
_FEWEST_EVENTS: Final = 3
_RATE_FACTOR: Final = 3


class Comparison(NamedTuple):
    """The values of the known days of a series."""

    measure: Measure
    before: list[float]
    recent: list[float]

    @property
    def is_latency(self) -> bool:
        """Whether its values are latencies, and not counts."""
        return self.measure in ("read-latency", "write-latency")

    @property
    def is_worse(self) -> bool:
        """Whether the recent days are worse by more than chance explains."""
        if self.is_latency:
            return _is_slower(self.before, self.recent)
        if self.measure == "drops":
            return sum(self.recent) >= _FEWEST_EVENTS and _has_risen(self.before, self.recent)
        # one burst can have millions of errors: it is no trend, and must hide none
        days_before = [bool(errors) for errors in self.before]
        recent_days = [bool(errors) for errors in self.recent]
        is_more_often = _has_risen(days_before, recent_days)
        is_more_each_day = median(self.recent) > _RATE_FACTOR * max(median(self.before), 1)
        return sum(recent_days) >= _FEWEST_EVENTS and (is_more_often or is_more_each_day)

    @property
    def figures(self) -> tuple[float, float]:
        """The earlier and the recent figure."""
        if self.is_latency:
            return round(median(self.before), 3), round(median(self.recent), 3)
        return sum(self.before), sum(self.recent)

    @property
    def text(self) -> str:
        """The figures in words."""
        before, recent = self.figures
        if self.is_latency:
            requests = "reads" if self.measure == "read-latency" else "writes"
            return f"{requests} take {milliseconds(recent)} (before: {milliseconds(before)})"
        earlier = f"{before:,.0f}" if before else "none"
        events = count(int(recent), "drop" if self.measure == "drops" else "link error")
        return f"{events} in {len(self.recent)} days ({earlier} in the {len(self.before)} before)"


def _is_slower(before: Sequence[float], recent: Sequence[float]) -> bool:
    low_before, _, high_before = quantiles(before, n=4)
    low_recent, _, high_recent = quantiles(recent, n=4)
    if low_recent < high_before + _SLOWER_MS:
        return False
    noise = max(high_before / max(low_before, 0.001), high_recent / low_recent)
    return low_recent >= high_before * max(_SLOWER_FACTOR, noise)


def _has_risen(before: Sequence[float], recent: Sequence[float]) -> bool:
    return sum(recent) * len(before) >= _RATE_FACTOR * sum(before) * len(recent)


def compare(measure: Measure, series: Sequence[float | None]) -> Comparison | None:
    """Return the two sides of a series with a point for each day, None if either has too few known days."""
    is_of_port = measure in ("drops", "link-errors")
    first_known = next((place for place, value in enumerate(series) if value is not None), len(series))
    recent_days = min(_RECENT_PORT_DAYS if is_of_port else _RECENT_LUN_DAYS, (len(series) - first_known + 1) // 2)
    border = len(series) - recent_days
    before = [value for value in series[:border] if value is not None]
    recent = [value for value in series[border:] if value is not None]
    fewest_before = _FEWEST_DAYS if is_of_port else _FEWEST_FIRST_LUN_DAYS
    if len(before) < fewest_before or len(recent) < _FEWEST_DAYS:
        return None
    return Comparison(measure, before if is_of_port else before[:_FIRST_LUN_DAYS], recent)
