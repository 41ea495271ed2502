"""How a node turns the samples of its guests into the states that it publishes."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.users import DEAD_DISK, PAUSED, GuestStates, Stuck
from pathfleet.core.storage.tasks import GuestSample

#: For how long a sample holds. pvestatd takes one every 10 s, but a backup can keep the monitor busy.
_HOLDS_SECONDS: Final = 120
#: The same while I/O can fail. pvestatd then often waits for a LUN.
_HOLDS_IN_TROUBLE_SECONDS: Final = 25


class Observed(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """One QEMU process. `stuck_since` is None unless it is stuck. `sampled_at` is None until it has a sample."""

    guest: str
    is_paused: bool = False
    has_dead_disk: bool = False
    stuck_since: int | None = None
    sampled_at: int | None = None
    #: The time of the sample that has ended its last pause.
    resumed_at: int | None = None


def with_sample(before: Observed, sample: GuestSample) -> Observed:
    """Return a guest after a sample. Only a guest that runs has left its pause: a backup just renames that."""
    is_paused = sample.status == "io-error" or (before.is_paused and sample.status != "running")
    sampled_at = max(sample.time, before.sampled_at or 0)
    return _dated(replace(before, is_paused=is_paused, sampled_at=sampled_at), sample.time)


def with_disks(before: Observed, now: int, *, has_dead_disk: bool) -> Observed:
    """Return a guest after a scan of its open disks."""
    return _dated(replace(before, has_dead_disk=has_dead_disk), now)


def _dated(guest: Observed, time: int) -> Observed:
    if not (guest.is_paused or guest.has_dead_disk):
        return replace(guest, stuck_since=None, resumed_at=time if guest.stuck_since else guest.resumed_at)
    return replace(guest, stuck_since=guest.stuck_since or time)


def states_of(guests: Iterable[Observed], now: int, *, is_in_trouble: bool) -> GuestStates:
    """Return the exceptions among these guests."""
    holds_seconds = _HOLDS_IN_TROUBLE_SECONDS if is_in_trouble else _HOLDS_SECONDS
    stuck = []
    unknown = []
    resumed = []
    for guest in sorted(guests, key=lambda guest: guest.guest):
        if guest.stuck_since is not None:
            stuck.append(Stuck(guest.guest, DEAD_DISK if guest.has_dead_disk else PAUSED, guest.stuck_since))
        elif guest.sampled_at is None or now - guest.sampled_at > holds_seconds:
            unknown.append(guest.guest)
        elif guest.resumed_at is not None:
            resumed.append((guest.guest, guest.resumed_at))
    return GuestStates(tuple(stuck), tuple(unknown), tuple(resumed))
