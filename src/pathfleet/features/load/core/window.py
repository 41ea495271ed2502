"""The I/O of a device in its last samples."""

from __future__ import annotations

from typing import Final

from pathfleet.core.traffic.document import INTERVAL
from pathfleet.core.traffic.rates import NOTHING, Stat, added
from pathfleet.features.load.core.flows import NO_IO, Io, io_of

#: Figures are the mean of three samples.
WINDOW_SECONDS: Final = 3 * INTERVAL
#: Samples are not exactly one interval apart.
_OLDEST_END_SECONDS: Final = WINDOW_SECONDS - INTERVAL / 2


class Window:
    """The samples with I/O, each with its start and end. So a device without I/O needs no work.

    `total`: the I/O of all samples so far.
    """

    __slots__ = ("_samples", "_since", "total")

    def __init__(self, since: float) -> None:
        self._since = since
        self._samples: tuple[tuple[float, float, Stat], ...] = ()
        self.total = NOTHING

    def add(self, start: float, end: float, grown: Stat | None) -> None:
        """Add a sample. After one whose I/O is unknown, the window starts again."""
        if grown is None:
            self._since, self._samples = end, ()
        elif grown is not NOTHING:
            self._samples = (*self._recent(end), (start, end, grown))
            self.total = added((self.total, grown))

    def io(self, end: float) -> Io | None:
        """Return the I/O up to the time of the last sample, None if there is no sample yet."""
        if end <= self._since:
            return None
        samples = self._recent(end)
        if not samples:
            return NO_IO
        start = min(samples[0][0], max(end - WINDOW_SECONDS, self._since))
        return io_of(added(grown for _, _, grown in samples), end - start)

    def _recent(self, now: float) -> list[tuple[float, float, Stat]]:
        return [(start, end, grown) for start, end, grown in self._samples if now - end < _OLDEST_END_SECONDS]
