"""The released names of `core.fabric.naming`."""

from pathfleet.core._fabric.model.naming import (
    PORTS_NAMED,
    UNPLACED,
    Names,
    count,
    disk_use,
    gap_name,
    listed,
    part_name,
    place_of,
    plugged_into,
    ports_of,
)

__all__ = [
    "PORTS_NAMED",
    "UNPLACED",
    "Names",
    "count",
    "disk_use",
    "gap_name",
    "listed",
    "part_name",
    "place_of",
    "plugged_into",
    "ports_of",
]
