"""The problems that routine work explains: a reboot, or the removal of unused LUNs."""

from __future__ import annotations

from collections.abc import Collection

from pathfleet.core.doctor.problems import reboots, removals
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.problems.outputs import Problem


def is_explained(problem: Problem, examined: Examined, luns: Collection[str] = ()) -> bool:
    """Return whether routine work explains all of a problem, or its share in these `luns`."""
    return removals.is_explained(problem, examined, luns) or reboots.is_explained(problem, examined, luns)


def as_shown(problem: Problem, examined: Examined) -> Problem:
    """Return a problem that routine work explains as information."""
    if removals.is_explained(problem, examined):
        return removals.as_shown(problem)
    return reboots.as_shown(problem, examined)
