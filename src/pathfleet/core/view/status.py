"""The document that a view returns. A command that only prints it needs no view."""

from __future__ import annotations

from pathfleet.core.doctor.problems.outputs import Harm, Problem, ProblemImpact, Unchecked
from pathfleet.core.matrix.matrix import Document


class Status(Document, frozen=True, kw_only=True, rename="kebab"):
    """The matrix with all `problems`, the worst first. `name`: what an admin called the cluster.

    `advice`: risks and faults of the set-up, without alerts. `unexamined`: what agents could not examine. `harm`:
    what the problems mean for LUNs and their guests and mounts. `impacts`: the same for each of the 20 worst problems
    alone.
    """

    problems: tuple[Problem, ...]
    name: str | None = None
    advice: tuple[Problem, ...] = ()
    unexamined: tuple[Unchecked, ...] = ()
    harm: tuple[Harm, ...] = ()
    impacts: tuple[ProblemImpact, ...] = ()
