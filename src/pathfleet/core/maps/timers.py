"""How long I/O stalls when paths drop, from the timers that the kernel and multipathd use."""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.maps.health import Hold
from pathfleet.core.maps.maps import Map
from pathfleet.core.maps.nvme import Namespace

#: The seconds of each readable timer of a path by its name in sysfs. One that is off is infinite.
Timers = Mapping[str, float]

#: Under load, the first lost keep-alive leaves after a quarter to a half of `kato`, and times out after `kato`.
_KEEP_ALIVE: Final = 1.4
_AGAIN: Final = "kato_again"
#: The time of an NVMe connect without an answer.
_CONNECT_SECONDS: Final = 3
_UNREPORTED: Final = (
    "With Fibre Channel, the times start when the fabric reports the loss. Otherwise, failover takes longer."
)


class Stall(Struct, frozen=True, rename="kebab"):
    """The seconds for which I/O pauses if one path drops, and after which it fails if all do. Null is unknown.

    `queues`: I/O is queued indefinitely instead of failing. `has_spare`: there is a second usable path, without which
    there is no `pause`. `timers`: the settings behind these times. `limit`: what they do not cover.
    `hold`: how long I/O is still queued, if all paths have dropped.
    """

    pause: int | None = None
    fails_after: int | None = None
    queues: bool = False
    has_spare: bool = True
    timers: Mapping[str, str] = {}
    limit: str | None = None
    hold: Hold | None = None


def on_kernel(timers: Timers, release: str) -> Timers:
    """Return the timers of an NVMe controller with the one that its kernel adds.

    `nvme_keep_alive_work` of Linux 6.1 waits for its command. Error recovery waits for that work, so the command must
    time out a second time.
    """
    return {**timers, _AGAIN: timers["kato"]} if release.startswith("6.1.") and timers.get("kato") else timers


def pause(timers: Timers) -> int | None:
    """Return the seconds until the requests on a dropped path go to another one, None if unknown."""
    seconds = math.inf
    if timers.get("recv_tmo") and timers.get("ping_tmo"):  # without pings, it depends on SCSI's error handling
        seconds = timers["recv_tmo"] + timers["ping_tmo"] + timers.get("recovery_tmo", math.inf)
    elif "kato" in timers:  # the block layer rounds timeouts up to a second
        again = timers[_AGAIN] + 1 if timers.get(_AGAIN) else 0
        seconds = min(_KEEP_ALIVE * timers["kato"] + again or math.inf, timers.get("io_timeout", math.inf)) + 1
    elif timers.keys() >= {"dev_loss_tmo", "fast_io_fail_tmo"}:
        seconds = min(timers["dev_loss_tmo"], timers["fast_io_fail_tmo"])
    return round(seconds) if seconds < (1 << 31) - 1 else None


def longest(pauses: Sequence[int | None]) -> int | None:
    """Return the longest pause, None if one is unknown."""
    return None if None in pauses else max((each or 0 for each in pauses), default=None)


def queueing_settings(map_: Map) -> object:
    """Return all that `stall` reads of a map."""
    return map_.delayed_removal_secs if isinstance(map_, Namespace) else (map_.queueing, map_.features)


def stall(map_: Map, paths: Sequence[Timers], polling_interval: int | None) -> Stall:
    """Return the stalls of a LUN from the timers of its usable paths."""
    if not paths:
        return Stall(has_spare=False)
    failover = longest([*map(pause, paths)])
    highest = {name: max(timers.get(name, 0) for timers in paths) for path in paths for name in path}
    settings = {name: "off" if seconds == math.inf else f"{seconds:.0f}" for name, seconds in highest.items()}
    until_hold = failover
    if isinstance(map_, Namespace):
        held, hold_settings = _held_by_namespace(map_, paths)
        if all("dev_loss_tmo" in timers for timers in paths):
            until_hold = 0  # a controller on Fibre Channel waits for no keep-alive once the fabric reports the loss
    else:
        held, hold_settings = _held_by_map(map_, polling_interval)
    queues = held == math.inf
    has_spare = len(paths) > 1
    total = None if until_hold is None or held is None or queues else round(until_hold + held)
    limit = _UNREPORTED if "dev_loss_tmo" in highest else None
    return Stall(failover if has_spare else None, total, queues, has_spare, settings | hold_settings, limit)


def _held_by_namespace(namespace: Namespace, paths: Sequence[Timers]) -> tuple[float | None, dict[str, str]]:
    """Return for how long the last controller of a namespace holds I/O, and the namespace's own setting."""
    delay = namespace.delayed_removal_secs
    holds = [_held_by_controller(timers, delay) for timers in paths]
    held = None if None in holds else max(seconds or 0 for seconds in holds)
    return held, {"delayed_removal_secs": str(delay)} if delay else {}


def _held_by_controller(timers: Timers, delayed_removal: int) -> float | None:
    """Return for how long a lost controller holds I/O. The kernel turns `ctrl_loss_tmo` into a number of attempts.

    On Fibre Channel, these fail at once, and `dev_loss_tmo` ends them too (`nvme_fc_reconnect_or_delete`). With a
    delayed removal, `fast_io_fail_tmo` fails nothing (`nvme_available_path`).
    """
    delay = timers.get("reconnect_delay")
    if not delay or not timers.keys() >= {"ctrl_loss_tmo", "fast_io_fail_tmo"}:
        return None
    limit = timers["ctrl_loss_tmo"]
    life = min(limit, timers["dev_loss_tmo"]) if "dev_loss_tmo" in timers else limit * (1 + _CONNECT_SECONDS / delay)
    return life + delayed_removal if delayed_removal else min(timers["fast_io_fail_tmo"], life)


def _held_by_map(map_: Map, polling_interval: int | None) -> tuple[float | None, dict[str, str]]:
    """Return for how long a map queues I/O (`enter_recovery_mode` of libmultipath), and the settings."""
    checks = map_.queueing.removesuffix(" chk")
    if checks.isdecimal() and polling_interval:
        return int(checks) * polling_interval + 1, {"no_path_retry": checks, "polling_interval": str(polling_interval)}
    if map_.queueing == "on" or (map_.queueing == "-" and "queue_if_no_path" in map_.features):
        return math.inf, {"no_path_retry": "queue"}
    if map_.queueing == "off" or (map_.queueing == "-" and map_.features):
        return 0, {"no_path_retry": "fail"}
    return None, {}
