"""The released names of `core.fabric.edits`."""

from pathfleet.core._fabric.answers.edits import (
    joined,
    lettered,
    named,
    not_replaced,
    on_demand,
    replaced,
    split,
    unnamed,
)

__all__ = ["joined", "lettered", "named", "not_replaced", "on_demand", "replaced", "split", "unnamed"]
