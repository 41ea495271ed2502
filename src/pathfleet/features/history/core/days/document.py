"""What is getting worse, and the capacity of arrays, as the API returns them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal

from msgspec import Struct

Measure = Literal["drops", "link-errors", "read-latency", "write-latency"]


class Worsening(Struct, frozen=True, rename="kebab"):
    """A LUN or port that has become worse. `id` is its WWID, or its id as a component.

    `before` and `recent`: the median latency in milliseconds, or the sum of drops or link errors, on that many days.
    `text`: these figures in words.
    """

    kind: Literal["lun", "port"]
    id: str
    label: str
    measure: Measure
    before: float
    before_days: int
    recent: float
    recent_days: int
    text: str
    series: tuple[float | None, ...]


class ArrayCapacity(Struct, frozen=True, rename="kebab"):
    """The LUNs that nodes have of an array at the end of a range. Figures are in bytes, and null if unknown.

    `size` leaves out the `unsized` LUNs. `allocatable`: the size of the LUNs with logical volumes, of which at least
    `allocated` is taken. A growth is that of 30 days. `sizes` and `allocations` are series.
    """

    id: str
    label: str
    luns: int
    unsized: int
    size: int | None
    allocatable: int | None
    allocated: int | None
    size_growth: int | None
    allocated_growth: int | None
    sizes: tuple[int | None, ...]
    allocations: tuple[int | None, ...]


class Trends(Struct, frozen=True, rename="kebab"):
    """The trends of a range. Each series has a point for each day (UTC) from `start`, which is null if unknown.

    `start`, in epoch seconds, can be before the range, because a comparison needs earlier days.
    `recorded`: the share of each day in which the nodes measured I/O and link errors. That of today is 0.
    `compared`: the number of LUNs and ports with enough days. Those that are `not-compared` are idle or too new.
    `silent`: by node, why its days may be missing. `simulated`: they include the past with which a demo starts.
    """

    start: int
    recorded: tuple[float, ...]
    verdict: Literal["worse", "steady", "cannot-tell"]
    worse: tuple[Worsening, ...]
    compared: int
    not_compared: int
    arrays: tuple[ArrayCapacity, ...]
    silent: Mapping[str, str] = {}
    simulated: bool = False
