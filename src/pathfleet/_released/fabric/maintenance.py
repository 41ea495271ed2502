"""The released names of `core.fabric.maintenance`."""

from pathfleet.core._fabric.maintenance.maintenance import Maintenance
from pathfleet.core._fabric.maintenance.records import closed, entry, with_outages, with_paths
from pathfleet.core._fabric.maintenance.window_status import (
    PLANNED,
    STEADY_SECONDS,
    MaintenanceWindow,
    MissingPaths,
    Planned,
)

__all__ = [
    "PLANNED",
    "STEADY_SECONDS",
    "Maintenance",
    "MaintenanceWindow",
    "MissingPaths",
    "Planned",
    "closed",
    "entry",
    "with_outages",
    "with_paths",
]
