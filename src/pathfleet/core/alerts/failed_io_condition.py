"""The one alert about failed I/O. It describes the incidents that need attention, the newest first."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.doctor.findings import Examined, Match
from pathfleet.core.doctor.io_errors.incidents import Incident
from pathfleet.core.doctor.io_errors.reasons import LOST_PATHS
from pathfleet.core.doctor.io_errors.together import as_one
from pathfleet.core.doctor.io_errors.unchecked_users import may_alert
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Problem
from pathfleet.core.doctor.rules.failed_io import (
    failures,
    io_failed,
    marks_of,
    off_clock_failures,
    to_check,
    unaccepted,
)
from pathfleet.core.logs.kinds import kind_of
from pathfleet.core.report.log_events import Event
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import SEVERITIES

_LOST_PATHS: Final = "all paths were gone for longer than I/O was queued"


def worst_incidents(problems: Iterable[Problem], examined: Examined) -> list[Problem]:
    """Return the problems about failed I/O that its one alert describes.

    These are the ones with the worst severity. Muted ones count only if all are muted.
    """
    incidents = [problem for problem in problems if problem.code == IO_FAILED]
    if incidents and not may_alert(examined.columns):  # a warning that was closed before an upgrade must stay closed
        incidents = [problem for problem in incidents if problem.severity == "error"]
    worst = min(map(_urgency, incidents), default=None)
    return [problem for problem in incidents if _urgency(problem) == worst]


def _led_by_first(problems: Sequence[Problem]) -> Problem:
    """Return problems as one whose subject and first step are those of the first."""
    first, *others = problems
    title = f"{first.title}, and {len(others)} more" if others else first.title
    return replace(as_one(problems), title=title, action=first.action)


def _urgency(problem: Problem) -> tuple[bool, int]:
    """Return a sort key: problems that are not muted come first, and of these the worst."""
    return problem.mute is not None, SEVERITIES.index(problem.severity)


def failed_io_condition(incidents: Sequence[Problem], examined: Examined) -> Condition:
    """Return the one condition for some incidents, without its delay. Unlike their problems, it names all users."""
    problem = _led_by_first(incidents)
    every_match = io_failed.find(examined)
    matches = [match for match in every_match if match.failed_io and match.failed_io.incident_id in problem.incidents]
    evidence = " ".join([*(f"{match.seen}." for match in matches), problem.meaning])
    condition = Condition(
        problem=problem,
        kind=IO_FAILED,
        luns=problem.luns,
        sources=tuple(incidents),
        effect=evidence,
        evidence=evidence,
        diagnosis=_diagnosis(examined.incidents_of(problem), matches, examined),
    )
    if problem.severity == "warning":  # its failures are old, so it has no marks that could be news
        return replace(condition, check=evidence)
    # each failure has a mark, so that a further one gets a message
    marks = marks_of(failures(examined) | off_clock_failures(examined))
    return replace(condition, check=f"{to_check(unaccepted(examined))} {problem.meaning}", marks=marks)


def _diagnosis(incidents: Sequence[Incident], matches: Iterable[Match], examined: Examined) -> str:
    """Return the line "Cause: …" of the message, for the first incident. It is empty if the reason is unknown."""
    if not incidents or not incidents[0].reasons:
        return ""
    all_details = (match.failed_io for match in matches if match.failed_io)
    details = next(details for details in all_details if details.incident_id == incidents[0].id)
    # `details.arrays` has those that refused the I/O, and `went_down` names the parts that took all paths
    reason = _reason(incidents[0], examined, has_refused=bool(details.arrays))
    return f"Cause: {details.went_down}, so {reason}" if details.went_down else f"Cause: {reason}"


def _reason(incident: Incident, examined: Examined, *, has_refused: bool) -> str:
    """Return why I/O has failed, such as `the array has no space left, for LUN bulk of array me5`.

    The array is named only if it `has_refused` the I/O.
    """
    meanings = (
        _LOST_PATHS if kind == LOST_PATHS else kind_of(Event(kind)).meaning for kind in sorted(incident.reasons)
    )
    labels = sorted({examined.label(wwid) for series in incident.failure_series for wwid in series.luns})
    luns = f"{'LUNs' if len(labels) > 1 else 'LUN'} {listed(labels)}"
    arrays = f" of array {listed(incident.arrays.values())}" if has_refused else ""
    return f"{' and '.join(meanings)}, for {luns}{arrays}"
