"""Queued I/O of maps without a usable path: `no_path_retry` of multipath.conf(5) and its countdown."""

from __future__ import annotations

import math

from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.host.devices import Map
from pathfleet.lab.maps.configuration import Configuration

_UNSET = ("", "undef")


class Queueing:
    """The queueing of all maps of one daemon."""

    def __init__(self, clock: Clock, configuration: Configuration) -> None:
        self._clock = clock
        self._configuration = configuration

    def retries(self, map_: Map) -> int:
        """Return the number of checks for which I/O is queued; 0 unless `no_path_retry` is a number."""
        value = self._setting(map_)
        return int(value) if value.isdigit() else 0

    def restore(self, map_: Map) -> None:
        """Reset a map's queueing to the configured state. Without a setting, it stays as it is."""
        map_.exhausted = False
        is_kept = map_.queue and self._setting(map_) in _UNSET
        map_.queue = not map_.queue_disabled and (is_kept or self._setting(map_) == "queue" or self.retries(map_) > 0)
        map_.changed()

    def reloading(self, map_: Map) -> None:
        """End the queueing of a map without a setting, because its new table lacks the feature."""
        if self._setting(map_) in _UNSET:
            map_.queue = False

    def lost_last_path(self, map_: Map) -> None:
        """Start the countdown of a map without a usable path."""
        if map_.retry_until is not None:
            return
        if self.retries(map_) and not map_.queue_disabled:
            map_.q_timeouts += 1
            map_.retry_since = self._clock.now
            until = map_.retry_until = self._clock.now + self.retries(map_) * self._configuration.polling_interval
            self._clock.at(until, lambda: self._expired(map_, until))
        map_.changed()

    def regained_path(self, map_: Map) -> None:
        """Stop the countdown of a map with a usable path."""
        self._end_wait(map_)
        self.restore(map_)

    def disable(self, map_: Map) -> None:
        """Fail queued I/O regardless of the configuration (`disablequeueing`)."""
        map_.queue_disabled = True
        self._end_wait(map_)
        self.restore(map_)

    def enable(self, map_: Map) -> None:
        """Apply the configuration again (`restorequeueing`)."""
        map_.queue_disabled = False
        self.restore(map_)
        if not map_.usable:
            self.lost_last_path(map_)

    def word(self, map_: Map) -> str:
        """Return the `queueing` of a map as multipathd prints it."""
        setting = self._setting(map_)
        if not map_.watched or setting in _UNSET:
            return "-"
        if setting in ("fail", "0") or map_.queue_disabled or map_.exhausted:
            return "off"
        if map_.retry_until is not None:
            return f"{max(1, math.ceil(map_.retry_until - self._clock.now))} sec"
        return "on" if setting == "queue" else f"{setting} chk"

    def waited_seconds(self, map_: Map) -> int:
        """Return the total time of queueing since the daemon started."""
        running = 0.0 if map_.retry_since is None else self._clock.now - map_.retry_since
        return int(map_.queue_seconds + running)

    def _setting(self, map_: Map) -> str:
        return self._configuration.of(map_.wwid, "no_path_retry") or ""

    def _end_wait(self, map_: Map) -> None:
        if map_.retry_since is not None:
            map_.queue_seconds += self._clock.now - map_.retry_since
        map_.retry_since = map_.retry_until = None

    def _expired(self, map_: Map, until: float) -> None:
        if map_.retry_until == until:
            self._end_wait(map_)
            map_.exhausted = True
            map_.queue = False
            map_.changed()
