"""The released names of `core.fabric.slow`."""

from pathfleet.core._fabric.causes import slow
from pathfleet.core._fabric.causes.document import Slowness
from pathfleet.core._fabric.causes.slow import slow_parts
from pathfleet.core._fabric.model.graph import Graph, Part
from pathfleet.core._fabric.model.ids import Mode
from pathfleet.core._fabric.model.naming import Names

__all__ = ["SLOW", "Slowness", "evidence", "remedy", "slow_parts"]

SLOW = Mode.SLOW.value


def evidence(found: Slowness, now: float) -> str:
    """Return the evidence as a sentence."""
    return slow.evidence(found, now)


def remedy(found: Slowness, part: Part, others: tuple[Part, ...], graph: Graph, names: Names) -> str:
    """Return the steps to repair a slow or lossy part."""
    return slow.remedy(found, part, others, graph, names)
