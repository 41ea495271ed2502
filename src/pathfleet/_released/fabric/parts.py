"""The released names of `core.fabric.parts`."""

from pathfleet.core._fabric.model.connections import with_parents
from pathfleet.core._fabric.model.part_finding import parts_of
from pathfleet.core._fabric.model.parts import (
    AT_ARRAY,
    AT_NODE,
    DIRECT_CABLES,
    KINDS,
    Connection,
    OfNode,
    Part,
    carriers,
)

__all__ = [
    "AT_ARRAY",
    "AT_NODE",
    "DIRECT_CABLES",
    "KINDS",
    "Connection",
    "OfNode",
    "Part",
    "carriers",
    "parts_of",
    "with_parents",
]
