"""The released names of `core.fabric.graph`."""

from pathfleet.core._fabric.model.building import build
from pathfleet.core._fabric.model.graph import (
    KINDS,
    Connection,
    Gap,
    Graph,
    LunGroup,
    Outage,
    Part,
    Testimony,
    UsedDisk,
    controller_id,
    members,
    union,
)
from pathfleet.core._fabric.model.lun_groups import group_of

__all__ = [
    "KINDS",
    "Connection",
    "Gap",
    "Graph",
    "LunGroup",
    "Outage",
    "Part",
    "Testimony",
    "UsedDisk",
    "build",
    "controller_id",
    "group_of",
    "members",
    "union",
]
