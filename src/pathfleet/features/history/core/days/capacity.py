"""The capacity of each array, and its growth."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Mapping, Sequence
from operator import attrgetter
from typing import Final

from pathfleet.core.text.typed_names import natural
from pathfleet.features.history.core.days.document import ArrayCapacity
from pathfleet.features.history.core.days.rows import LunSize

MONTH_DAYS: Final = 30
#: One new disk in a shorter time would look like a steep growth.
_FEWEST_DAYS: Final = 14

_Sizes = Mapping[str, LunSize]


def capacities(
    days: Sequence[_Sizes | None], growth_days: int, label: Callable[[str], str]
) -> tuple[ArrayCapacity, ...]:
    """Return the arrays from the LUNs of each day, which are None if unknown. Growth is that of the last days."""
    known = [sizes for sizes in days if sizes is not None]
    last_seen: dict[str, LunSize] = {}
    for sizes in known:
        last_seen.update(sizes)
    by_array = defaultdict[str, dict[str, LunSize]](dict)
    for wwid, lun in last_seen.items():
        by_array[lun.array][wwid] = lun
    arrays = []
    for array, luns in by_array.items():
        present = [lun for wwid, lun in luns.items() if wwid in known[-1]]
        size_series = _series(days, luns, attrgetter("size"))
        allocations = _series(days, luns, attrgetter("allocated"))
        if not present and not any(size_series[-growth_days:]):
            continue
        present_sizes = [lun.size for lun in present]
        with_allocation = [lun for lun in present if lun.allocated is not None]
        capacity = ArrayCapacity(
            id=array,
            label=label(array),
            luns=len(present),
            unsized=present_sizes.count(None),
            size=_known_sum(present_sizes) if present else 0,
            allocatable=_known_sum(lun.size for lun in with_allocation),
            allocated=_known_sum(lun.allocated for lun in present),
            size_growth=_growth(size_series[-growth_days:]),
            allocated_growth=_growth(allocations[-growth_days:]),
            sizes=size_series,
            allocations=allocations,
        )
        arrays.append(capacity)
    return tuple(sorted(arrays, key=lambda array: natural(array.label)))


def _known_sum(values: Iterable[int | None]) -> int | None:
    known = [value for value in values if value is not None]
    return sum(known) if known else None


def _series(
    days: Sequence[_Sizes | None], luns: _Sizes, figure: Callable[[LunSize], int | None]
) -> tuple[int | None, ...]:
    """Return the sums of the LUNs whose last figure is known. A LUN that only becomes known is thus no growth."""
    counted = [wwid for wwid, lun in luns.items() if figure(lun) is not None]
    series: list[int | None] = []
    for sizes in days:
        values = [figure(sizes[wwid]) for wwid in counted if wwid in sizes] if sizes is not None else [None]
        is_known = bool(counted) and None not in values
        series.append(sum(filter(None, values)) if is_known else None)
    return tuple(series)


def _growth(series: Sequence[int | None]) -> int | None:
    known = [(day, value) for day, value in enumerate(series) if value is not None]
    if not known or known[-1][0] - known[0][0] < _FEWEST_DAYS:
        return None
    (first_day, first), (last_day, last) = known[0], known[-1]
    return round((last - first) * MONTH_DAYS / (last_day - first_day))
