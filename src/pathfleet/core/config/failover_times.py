"""Compute the times of failover and queueing that a configuration gives to a map."""

from __future__ import annotations

import math
from collections.abc import Sequence

from msgspec import Struct

from pathfleet.core.config.language.effective import Resolver, Settings
from pathfleet.core.config.language.keywords import DEFAULTS, KEYWORDS
from pathfleet.core.maps import timers
from pathfleet.core.maps.maps import Map, Model
from pathfleet.core.maps.timers import Stall, Timers

ISCSI, FC = "scsi:iscsi", "scsi:fcp"
#: multipathd limits dev_loss_tmo to this while fast_io_fail_tmo is off (sysfs_set_rport_tmo).
_BLOCKED_SECONDS = 600
_FAILS_AT_ONCE: Timers = {"dev_loss_tmo": 0, "fast_io_fail_tmo": 0}


class MapSettings(Struct, frozen=True):
    """The settings of a node as they apply to one map."""

    settings: Settings
    resolver: Resolver
    wwid: str
    model: Model

    def value(self, keyword: str, protocol: str = "") -> str | None:
        """Return the value for the paths with a protocol, None if multipathd has none."""
        by_protocol = self.settings.get(("overrides", "protocol", protocol, keyword))
        default = KEYWORDS[DEFAULTS][keyword].default if keyword in KEYWORDS[DEFAULTS] else None
        return by_protocol or self.resolver.choose(self.wwid, self.model, keyword).value or default

    def number(self, keyword: str, protocol: str = "") -> float:
        """Return a value as a number: infinite for no limit, and 0 if it is unset."""
        value = self.value(keyword, protocol) or ""
        if value in ("off", "infinity", "queue"):
            return math.inf
        return float(value[:20]) if value.isdecimal() else 0

    @property
    def polling_seconds(self) -> int:
        """The time between two checks of a failed path."""
        seconds = self.number("polling_interval")
        return int(seconds) if 0 < seconds < math.inf else 1

    def written(self, protocol: str) -> dict[str, float]:
        """Return the timers that multipathd writes to a session or target port (sysfs_set_scsi_tmo)."""
        fast = self.number("fast_io_fail_tmo", protocol)
        queued = self.number("no_path_retry") * self.polling_seconds
        loss = max(self.number("dev_loss_tmo", protocol), queued)
        if 0 < loss <= fast:
            fast = math.inf
        if protocol == ISCSI:
            return {"recovery_tmo": fast} if 0 < fast < math.inf else {}
        if fast == math.inf and queued < math.inf:
            loss = min(loss, _BLOCKED_SECONDS)
        return {"fast_io_fail_tmo": fast} | ({"dev_loss_tmo": loss} if loss else {})


def changes(now: MapSettings, then: MapSettings, paths: Sequence[Timers]) -> list[str]:
    """Return a clause for each time that differs. A new `no_path_retry` has an effect of its own."""
    paths_now = [_configured(path, now) for path in paths]
    paths_then = [_configured(path, then) for path in paths_now]
    old, new = _stall(now, paths_now), _stall(then, paths_then)
    clauses = []
    if old.pause != new.pause:
        clauses.append(f"if one path drops, I/O pauses for {_instead(new.pause, old.pause)}")
    elif old.pause is None and old.fails_after is None and _may_fail_over_differently(now, then, paths):
        clauses.append("the time of a failover can change, but the timers of the paths do not show it")
    if _is_new_loss_timer_raised(now, then):
        clauses.append("the new dev_loss_tmo has no effect, because multipathd raises it to the time of no_path_retry")
    if now.value("no_path_retry") != then.value("no_path_retry"):
        return clauses
    start = "if all paths drop"
    if old.fails_after is None and new.fails_after is None:
        start = "once all paths have failed"
        old, new = _stall(now, [_FAILS_AT_ONCE]), _stall(then, [_FAILS_AT_ONCE])
    if old.fails_after != new.fails_after:
        clauses.append(f"{start}, I/O fails after {_instead(new.fails_after, old.fails_after)}")
    return clauses


def shortens_queueing(now: MapSettings, then: MapSettings) -> bool:
    """Return whether I/O that a map is queueing can fail sooner with the new settings."""
    if now.value("flush_on_last_del") != "always" and then.value("flush_on_last_del") == "always":
        return True
    for old, new in zip(_possible_retries(now), _possible_retries(then), strict=True):
        if new == "queue" or (old == new and not (new or "").isdecimal()):
            continue
        # without a setting, a map queues indefinitely, but only until a reconfigure reloads it
        if not (old and new and old.isdecimal() and new.isdecimal()):
            return True
        if int(new[:20]) * then.polling_seconds < int(old[:20]) * now.polling_seconds:
            return True
    return False


def _possible_retries(settings: MapSettings) -> tuple[str | None, str | None]:
    """Return `no_path_retry` without and with a device entry that may apply."""
    choice = settings.resolver.choose(settings.wwid, settings.model, "no_path_retry")
    return choice.value, settings.settings[choice.rival] if choice.rival else choice.value


def _is_new_loss_timer_raised(now: MapSettings, then: MapSettings) -> bool:
    seconds = then.number("dev_loss_tmo", FC)
    return seconds not in (0, now.number("dev_loss_tmo", FC)) and seconds < then.written(FC)["dev_loss_tmo"]


def _may_fail_over_differently(now: MapSettings, then: MapSettings, paths: Sequence[Timers]) -> bool:
    return len(paths) != 1 and now.value("fast_io_fail_tmo") != then.value("fast_io_fail_tmo")


def _configured(path: Timers, settings: MapSettings) -> Timers:
    if "recovery_tmo" in path:
        return {**path, **settings.written(ISCSI)}
    if path.keys() == {"dev_loss_tmo", "fast_io_fail_tmo"}:
        return {**path, **settings.written(FC)}
    return path


def _stall(settings: MapSettings, paths: Sequence[Timers]) -> Stall:
    checks = settings.number("no_path_retry")
    queueing = {0: "off", math.inf: "on"}.get(checks, f"{checks:.0f} chk")
    return timers.stall(Map(queueing=queueing), paths, settings.polling_seconds)


def _instead(new: int | None, old: int | None) -> str:
    return " instead of ".join("an unknown time" if seconds is None else f"{seconds} s" for seconds in (new, old))
