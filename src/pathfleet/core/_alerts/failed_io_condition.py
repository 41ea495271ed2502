"""The one alert about failed I/O. It describes the incidents that need attention, the newest first."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING

from msgspec.structs import replace

from pathfleet.core._failed_io.together import as_one
from pathfleet.core._unchecked import IO_FAILED, may_alert
from pathfleet.core.doctor.findings import SEVERITIES, Examined
from pathfleet.core.doctor.rules.failed_io import (
    failures,
    io_failed,
    marks_of,
    off_clock_failures,
    to_check,
    unaccepted,
)
from pathfleet.core.problems.outputs import Problem

if TYPE_CHECKING:
    from pathfleet.core.alerts.conditions import Condition


def with_failed_io_as_one(problems: Collection[Problem], examined: Examined) -> list[Problem]:
    """Return the problems with at most one about failed I/O. It has the worst of the incidents that are not muted."""
    incidents = [problem for problem in problems if problem.code == IO_FAILED]
    if incidents and not may_alert(examined.columns):
        incidents = [problem for problem in incidents if problem.severity == "error"]
    first = min(incidents, key=_urgency, default=None)
    described = [problem for problem in incidents if first and _urgency(problem) == _urgency(first)]
    kept = (problem for problem in problems if problem.code != IO_FAILED or problem is first)
    return [as_one(described) if problem is first else problem for problem in kept]


def _urgency(problem: Problem) -> tuple[bool, int]:
    return problem.mute is not None, SEVERITIES.index(problem.severity)


def short_ids_of(condition: Condition, problems: Iterable[Problem]) -> list[str]:
    """Return the short ids of the problems that a condition describes."""
    if condition.kind != IO_FAILED:
        return [condition.short_id]
    urgency = condition.muted, SEVERITIES.index(condition.severity)
    return [problem.short_id for problem in problems if problem.code == IO_FAILED and _urgency(problem) == urgency]


def with_all_users(condition: Condition, problem: Problem, examined: Examined) -> Condition:
    """Return the condition of failed I/O with all users, for which its problem has no room."""
    matches = [match for match in io_failed.find(examined) if match.incident in problem.incidents]
    text = " ".join([*(f"{match.seen}." for match in matches), problem.meaning])
    if condition.severity == "warning":
        return replace(condition, effect=text, evidence=text, check=text)
    check = f"{to_check(unaccepted(examined))} {problem.meaning}"
    marks = marks_of(failures(examined) | off_clock_failures(examined))
    return replace(condition, effect=text, evidence=text, marks=marks, check=check)
