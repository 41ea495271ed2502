"""The LUNs that the guests of libvirt need on a node. Its examination publishes them as a trait, by disk.

The value of a disk is its `key`, its `start` and its guest. A disk without LUNs may be on any. A node without such
guests has no trait.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import lru_cache
from typing import Final, NamedTuple

from pathfleet.core.facts.boot.facts import AUTOSTARTED, RESUMED, BootFacts
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import ANY_LUN, DEFINED_GUESTS, Examination, mark, trait, values_in
from pathfleet.core.report.users import BEFORE_BOOT
from pathfleet.core.use.reports import last_reported

_KEY_LENGTH: Final = len(mark(""))
#: Stands for the mark of the disks without LUNs.
_UNPLACED: Final = ""


class _Disk(NamedTuple):
    key: str
    start: str
    guest: str


def traits(boot: BootFacts | None, earlier: Examination | None) -> dict[str, str]:
    """Return the trait by its name.

    A disk disappears with its LUN, or stays behind as a dead volume or mount. So it keeps its `earlier` LUNs.
    """
    before = earlier.traits.get(DEFINED_GUESTS, "") if earlier else ""
    if boot is None:
        entries = {*before.split("|")}
    elif boot.defined_disks is None:
        entries = {*before.split("|"), ANY_LUN}
    else:
        entries = {*_entries(boot, before)}
    text = "|".join(sorted(filter(None, entries)))
    return {DEFINED_GUESTS: text} if text else {}


def _entries(boot: BootFacts, before: str) -> Iterator[str]:
    if not boot.defined_disks:
        return
    earlier_luns = {_disk(value).key: luns for value, luns in values_in(before)}
    present = {mark(wwid) for each in boot.luns for wwid in each.wwids}
    for disk in boot.defined_disks:
        kept = (lun for lun in earlier_luns.get(disk.key, ()) if disk.is_missing or lun not in present)
        luns = sorted([*map(mark, disk.luns)] or kept)
        if luns or (disk.is_missing and not disk.is_optional):
            yield "".join(luns) + trait({disk.key + disk.start + disk.guest: ()})


def guests(wwid: str, column: Column) -> list[str]:
    """Return the guests that are known to need a LUN, whether they run or not."""
    disks = _published(column)
    return sorted({disk.guest for disk in disks.get(mark(wwid), ())}) if disks else []


def guests_with(paths: Collection[str], column: Column) -> list[str]:
    """Return the guests that have a disk at one of these paths."""
    keys = {*map(mark, paths)}
    return sorted({disk.guest for disks in _published(column).values() for disk in disks if disk.key in keys})


def may_need(column: Column) -> bool:
    """Return whether some guests are unknown, or have a disk that was never seen."""
    return _UNPLACED in _published(column)


def needs_at_boot(luns: Collection[str], column: Column) -> bool:
    """Return whether libvirt has begun to start the guests of this boot, and one may need one of these LUNs."""
    if not (disks := _published(column)):
        return False
    ran = {user.name for user in last_reported(column).ended if user.kind in BEFORE_BOOT}
    needing = (disk for lun in (_UNPLACED, *map(mark, luns)) for disk in disks.get(lun, ()))
    return any(disk.start == AUTOSTARTED or (disk.start == RESUMED and disk.guest in ran) for disk in needing)


def _published(column: Column) -> Mapping[str, Sequence[_Disk]]:
    examination = column.published.examination
    return _by_lun(examination.traits.get(DEFINED_GUESTS, "") if examination else "")


@lru_cache(maxsize=64)  # each cell of a node needs it
def _by_lun(text: str) -> Mapping[str, Sequence[_Disk]]:
    disks = defaultdict[str, list[_Disk]](list)
    for value, luns in values_in(text):
        for lun in luns or [_UNPLACED]:
            disks[lun].append(_disk(value))
    return dict(disks)


def _disk(value: str) -> _Disk:
    return _Disk(value[:_KEY_LENGTH], value[_KEY_LENGTH : _KEY_LENGTH + 1], value[_KEY_LENGTH + 1 :])
