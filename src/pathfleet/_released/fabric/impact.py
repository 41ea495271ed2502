"""The released names of `core.fabric.impact`."""

from collections.abc import Collection, Iterable, Mapping

from pathfleet.core._fabric.causes.causes import Cause
from pathfleet.core._fabric.causes.users import Blocking
from pathfleet.core._fabric.impact.answer import SILENT_NODES, AfterReboot, Answer, Doubt, Impact, Loss
from pathfleet.core._fabric.impact.impact import answers, impact, needing
from pathfleet.core._fabric.impact.impact import with_users as _with_users
from pathfleet.core._fabric.model.graph import Graph, Part
from pathfleet.core._report.users import Users

__all__ = [
    "SILENT_NODES",
    "AfterReboot",
    "Answer",
    "Doubt",
    "Impact",
    "Loss",
    "answer",
    "answers",
    "impact",
    "needing",
    "with_users",
]


def answer(graph: Graph, part: Part, unknown: Collection[str] = (), causes: Iterable[Cause] = ()) -> Answer:
    """Return whether one part can be taken out now."""
    return answers(graph, [part], causes, unknown)[part.id]


def with_users(found: Impact, known: Mapping[str, Users], blocking: Blocking | None = None) -> Impact:
    """Return an answer with the users of its LUNs."""
    return _with_users(found, known, blocking)
