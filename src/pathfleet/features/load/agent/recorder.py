"""The load of this node's guests and LUNs: the last figures, and a day of them in a file of the state directory."""

from __future__ import annotations

import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.traffic.path_samples import SampledLun
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.report.users import Users
from pathfleet.core.traffic.document import INTERVAL
from pathfleet.core.traffic.rates import Stat
from pathfleet.errors import CannotTell
from pathfleet.features.load.agent.meter import LoadMeter, ReadStat
from pathfleet.features.load.agent.sample_file import SampleFile, read_file
from pathfleet.features.load.core.document import CONCLUSIVE_SECONDS
from pathfleet.features.load.core.flows import DIRECTIONS, Io
from pathfleet.features.load.core.history import NodeLoadHistory
from pathfleet.features.load.core.node_load import NodeLoad, Usual, guest_key
from pathfleet.features.load.core.port_history import SCALES, Span
from pathfleet.features.load.core.rings import SERIES_LIMIT, LoadRings, Point, SeriesKey
from pathfleet.features.load.core.totals import Totals
from pathfleet.features.load.core.usual import SLOW_MS, SUSPECT_MS, usual_of

NAME: Final = "load-history.bin"
_STALE_SECONDS: Final = 6 * INTERVAL
#: Medians take a millisecond for each series, so they are kept for this time, and those of a long past for longer.
_USUAL_SECONDS: Final = 60
_CONCLUSIVE_USUAL_SECONDS: Final = 900
#: No verdict is slow below this multiple of the usual latency.
_SUSPECT_TIMES: Final = 1.5


class LoadRecorder:
    """Any thread may call its methods. They block. `verdicts` returns those about slow and stalled connections."""

    def __init__(
        self,
        stat: ReadStat,
        verdicts: Callable[[], Measured],
        state_directory: Path,
        *,
        clock: Callable[[], float] = time.monotonic,
        wall_clock: Callable[[], float] = time.time,
    ) -> None:
        self._verdicts = verdicts
        self._clock, self._wall_clock = clock, wall_clock
        self._lock = threading.Lock()
        self._meter = LoadMeter(stat)
        self._rings = read_file(state_directory / NAME, LoadRings)
        self._usual: dict[SeriesKey, Usual | None] = {}
        self._usual_at = 0.0
        self._points: Mapping[SeriesKey, Point] = {}
        self._had_luns = False
        #: Gets the LUNs after each sample, the I/O of those that had any, and the time.
        self.on_sample: Callable[[Mapping[str, SampledLun], Mapping[str, Stat], float], None] = lambda *_: None
        self.file = SampleFile(state_directory / NAME, self._content)

    def see_users(self, users: Users) -> None:
        """Take the disks of the running guests."""
        self._meter.disks = users.guest_disks

    def sample(self, luns: Mapping[str, SampledLun], now: float) -> None:
        """Follow a sample of the paths, which was taken at a monotonic time."""
        with self._lock:
            # without LUNs, the maps may be unknown, and a first reading has no rates
            has_rates, self._had_luns = self._had_luns and bool(luns), bool(luns)
            self._points = self._meter.sample(luns, now)
            if has_rates:
                self._rings.add(self._wall_clock(), self._points)
                self.file.has_news = True
        self.on_sample(luns, self._meter.grown, now)

    def load(self) -> NodeLoad:
        """Return the last figures, with the usual ones of the guests and LUNs that are busy. Raises CannotTell."""
        with self._lock:
            self._require_samples()
            verdicts = self._verdicts()
            load = self._meter.load(verdicts.slow, verdicts.stalled_luns)
            former_keys = self._rings.guests().difference(guest_key(guest.name) for guest in load.guests)
        luns = (replace(lun, usual=self._usual_if_busy(("lun", lun.wwid), lun.io)) for lun in load.luns)
        guests = (
            replace(guest, usual=self._usual_if_busy(("guest", guest_key(guest.name)), guest.io))
            for guest in load.guests
        )
        pasts = {key: self._usual_of(("guest", key)) for key in sorted(former_keys)}
        former_guests = {key: usual for key, usual in pasts.items() if usual and usual.iops}
        return NodeLoad(tuple(luns), tuple(guests), former_guests)

    def may_be_slow(self) -> bool:
        """Return whether the last sample is worth a diagnosis, which costs far more than this. Raises CannotTell."""
        with self._lock:
            self._require_samples()
            verdicts = self._verdicts()
            if verdicts.slow or verdicts.stalled_luns or self._meter.holds_io():
                return True
        return any(self._is_suspect(key, point.io) for key, point in self._points.items())

    def _is_suspect(self, key: SeriesKey, io: Io) -> bool:
        for direction in DIRECTIONS:
            latency_ms = io.flow(direction).mean_ms
            if latency_ms >= SUSPECT_MS:
                return True
            usual = self._usual_of(key) if latency_ms >= SLOW_MS and self._rings.has(key) else None
            if usual and latency_ms >= _SUSPECT_TIMES * (usual.latency_ms(direction) or SUSPECT_MS):
                return True
        return False

    def _require_samples(self) -> None:
        if self._clock() - self._meter.sampled_at > _STALE_SECONDS:
            raise CannotTell("the agent has no recent sample of I/O; it takes the first ones soon after its start")

    def _usual_if_busy(self, key: SeriesKey, io: Io | None) -> Usual | None:
        return self._usual_of(key) if io and io.both.is_measured else None

    def _usual_of(self, key: SeriesKey) -> Usual | None:
        now = self._wall_clock()
        with self._lock:
            if now // _CONCLUSIVE_USUAL_SECONDS != self._usual_at // _CONCLUSIVE_USUAL_SECONDS:
                self._usual = {}
            elif now // _USUAL_SECONDS != self._usual_at // _USUAL_SECONDS:
                self._usual = {key: usual for key, usual in self._usual.items() if _is_conclusive(usual)}
            self._usual_at = now
            if key not in self._usual:
                self._usual[key] = usual_of(self._rings, key, now)
            return self._usual[key]

    def history(self, key: SeriesKey, span: Span) -> NodeLoadHistory:
        """Return the last hour or day of a guest or LUN."""
        now, scale = self._wall_clock(), SCALES[span]
        warnings = [self.file.warning] if self.file.warning else []
        with self._lock:
            if self._rings.may_lack(key, span, now):
                warnings.append(f"the node has room for {SERIES_LIMIT} guests and LUNs, so some samples were not kept")
            return NodeLoadHistory(
                start=scale.steps(now)[0] * scale.interval,
                points=tuple(self._rings.points(key, span, now)),
                has_series=self._rings.has(key),
                warning="; ".join(warnings) or None,
                simulated=self._rings.is_simulated,
            )

    def totals(self) -> Totals:
        """Return all I/O since the agent started."""
        with self._lock:
            return self._meter.totals()

    def _content(self) -> bytes:
        with self._lock:
            return self._rings.content()


def _is_conclusive(usual: Usual | None) -> bool:
    return usual is not None and max(usual.read_seconds, usual.write_seconds) >= CONCLUSIVE_SECONDS
