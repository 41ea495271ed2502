"""Follow the values that multipathd puts into the kernel, and does not take back when their keyword is gone."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from msgspec import Struct

from pathfleet.core.config.drift import NEED_RESTART, needs_restart
from pathfleet.core.config.language.effective import Settings
from pathfleet.core.config.rollout.applied import NAMES_LIMIT, QUEUEING, Leftover


class Reading(Struct, frozen=True):
    """The value of a keyword in a map, port, session, HBA or disk. `wwid` is that of a map, whose `name` can change.

    `is_set`: the effective configuration asks for a value. `default`: the value of a new device, None if unknown.
    """

    keyword: str
    name: str
    value: str
    is_set: bool
    default: str | None = None
    wwid: str | None = None

    @property
    def key(self) -> str:
        """The identity of the value across readings."""
        return f"{self.keyword} {self.wwid or self.name}"


class Trace(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """The last `value`, and the `original` one without a setting, None if that was never seen.

    `is_ours`: the value came while this node applied a configuration.
    """

    value: str
    original: str | None = None
    is_ours: bool = False


def traced(last: Trace | None, reading: Reading, *, has_applied: bool, has_proxmox_applied: bool = False) -> Trace:
    """Update the history of a kernel value with a new reading, so that `is_left` can tell where the value came from.

    `last` is the history so far. `has_applied`: this node ran an apply since the previous reading.
    """
    if last is None:  # if a setting already applies, the original value is unknown
        return Trace(reading.value, original=None if reading.is_set else reading.value)
    if reading.value == last.value:
        return last
    if reading.keyword == "max_sectors_kb" and not reading.is_set:  # any reload can take a new limit from the paths
        return Trace(reading.value, original=reading.value)
    # Proxmox VE can set and unset a keyword between two readings
    if reading.is_set or has_applied or (has_proxmox_applied and reading.keyword == QUEUEING):
        return Trace(reading.value, last.original, is_ours=has_applied)
    return Trace(reading.value, original=reading.value)  # without a setting or an apply, it is the admin's own value


def is_left(reading: Reading, trace: Trace) -> bool:
    """Return whether the kernel still has a value from a setting that has been removed from the configuration."""
    if reading.is_set or (reading.keyword, reading.value) == (QUEUEING, "fail"):
        return False  # the value is wanted, or is what no setting gives
    original = trace.original or reading.default
    if original is None:  # unknown; for any other keyword, the kernel or iscsid can have chosen the value
        return reading.keyword == "max_sectors_kb"
    return reading.value != original


def in_kernel(readings: Iterable[Reading], traces: Mapping[str, Trace], pathless: Collection[str]) -> list[Leftover]:
    """Return the values whose setting is gone. `pathless` names the maps without a usable path."""
    alike: dict[tuple[str, str, str | None, bool], list[str]] = {}
    for reading in readings:
        trace = traces[reading.key]
        if is_left(reading, trace):
            # the remedy can fail queued I/O: for queueing only that of this map, otherwise that of any
            waits = reading.name in pathless if reading.keyword == QUEUEING else bool(pathless)
            original = trace.original or reading.default
            alike.setdefault((reading.keyword, reading.value, original, waits), []).append(reading.name)
    return [
        Leftover(keyword, value, original, tuple(sorted(names)[:NAMES_LIMIT]), len(names), waits)
        for (keyword, value, original, waits), names in alike.items()
    ]


def in_daemon(effective: Settings, all_files: Settings, cluster: Settings, *, waits: bool) -> Iterator[Leftover]:
    """Yield the settings whose change needs a restart of multipathd, because it still runs with the old value.

    A change that only a local file asks for is left out, because it is no part of the cluster's rollout.
    """
    for keyword in NEED_RESTART:
        key = "defaults", keyword
        running, wanted = effective.get(key), all_files.get(key)
        # `marginal_pathgroups fpin` is the exception: while it still runs, it is reported in any case
        is_local = wanted is not None and key not in cluster and running != "fpin"
        if needs_restart(keyword, running, wanted) and not is_local:
            yield Leftover(keyword, running or "unset", wanted, waits=waits)
