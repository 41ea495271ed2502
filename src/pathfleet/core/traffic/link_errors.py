"""The error counters of Fibre Channel ports. Only their growth counts, because totals include every past repair."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping
from typing import Final

from msgspec import Struct

#: Files of `statistics` in sysfs. The fabric sends FPINs about link integrity, congestion and delivery.
OF_TARGET: Final = ("fpin_li", "fpin_cn", "fpin_dn")
_OF_LINK: Final = ("link_failure_count", "loss_of_signal_count", "loss_of_sync_count")
OF_INITIATOR: Final = ("invalid_crc_count", "invalid_tx_word_count", "error_frames", *_OF_LINK, *OF_TARGET)
_OF_DAMAGE: Final = ("invalid_crc_count", "fpin_li", "invalid_tx_word_count")
#: Drivers report -1 for a counter that they do not have.
_UNSUPPORTED: Final = ((1 << 32) - 1, (1 << 64) - 1)
#: A port is lossy with damage in so many of its last readings, until none of the kept ones has any.
_BEGINS, _LAST, _KEPT = 3, 6, 20


class Errors(Struct, frozen=True):
    """The counters of a port, and their last `steps` with times. The counter `lossy` shows damage `since` a time."""

    values: Mapping[str, int] = {}
    steps: tuple[tuple[float, Mapping[str, int]], ...] = ()
    lossy: str | None = None
    since: float = 0.0

    @property
    def growth(self) -> dict[str, int]:
        """The growth of each supported counter in the kept readings."""
        found = Counter(dict.fromkeys(self.values, 0))
        for _, step in self.steps:
            found.update(step)
        return dict(found)


def parse(text: str | None) -> int | None:
    """Return the value of a counter, None if it is not supported."""
    try:
        value = int(text or "", 16)
    except ValueError:
        return None
    return None if value < 0 or value in _UNSUPPORTED else value


def resumed(counter: str, since: float, now: float) -> Errors:
    """Return a port that was lossy before a restart of the agent. It ends as if its last damage were from now."""
    damage_of_unknown_size = {counter: 0}
    return Errors({}, ((now, damage_of_unknown_size),), counter, since)


def after(before: Errors, values: Mapping[str, int], now: float) -> Errors:
    """Return the counters after a reading. One that fell starts again with the next, in case it jumps back."""
    values = {name: value for name, value in values.items() if value >= before.values.get(name, 0)}
    step = {name: grown for name, value in values.items() if (grown := value - before.values.get(name, value))}
    steps = (*before.steps, (now, step))[-_KEPT:]
    if before.lossy and any(_damage(each) for _, each in steps):
        return Errors(values, steps, before.lossy, before.since)
    recent = [(time, name) for time, each in steps[-_LAST:] if (name := _damage(each))]
    return Errors(values, steps, recent[-1][1], recent[0][0]) if len(recent) >= _BEGINS else Errors(values, steps)


def damage_between(errors: Errors, start: float, end: float) -> int:
    """Return how much the counters of damage grew in the kept readings after one time and up to another."""
    steps = (step for time, step in errors.steps if start < time <= end and _damage(step))
    return sum(step.get(name, 0) for step in steps for name in _OF_DAMAGE)


def _damage(step: Mapping[str, int]) -> str | None:
    """Return a counter of damage that grew. A link that goes down or up damages frames too, which does not count."""
    return None if step.keys() & _OF_LINK[:2] else next((name for name in _OF_DAMAGE if name in step), None)
