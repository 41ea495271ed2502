"""Find the problem of each finding in the reply of an agent up to release 0.4, which does not name it."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core.doctor import silent_nodes
from pathfleet.core.doctor.problems.outputs import Finding, Problem
from pathfleet.core.doctor.rules import BY_CODE


def problem_ids(findings: Iterable[Finding], problems: Iterable[Problem]) -> list[str | None]:
    """Return the problem of each of the `findings`, None if it has none."""
    known = _problems_by_finding(problems)
    return [problem.id if (problem := _problem_of(finding, known)) else None for finding in findings]


def _problems_by_finding(problems: Iterable[Problem]) -> dict[tuple[object, ...], Problem]:
    """Return the problems that are not muted, by the `_keys` of their findings."""
    found: dict[tuple[object, ...], Problem] = {}
    for each in (each for each in problems if each.mute is None):
        luns = () if silent_nodes.is_silent(each) else each.luns
        for key in (*_keys(each), *((each.code, each.advice, wwid) for wwid in luns)):
            found.setdefault(key, each)
        for node in each.nodes if each.kind == "cluster" else ():  # it can join the findings of nodes
            found.setdefault((each.code, each.advice, "node", node), each)
        for code in BY_CODE[each.code].muted_with if each.code in BY_CODE else ():  # it stands for their findings
            found |= {(code, wwid, each.nodes): each for wwid in luns}
    return found


def _keys(finding: Finding) -> tuple[tuple[object, ...], ...]:
    key = finding.code, finding.advice, finding.subject
    return (*key, finding.seen), key, (finding.code, finding.subject, finding.nodes)


def _problem_of(finding: Finding, problems: dict[tuple[object, ...], Problem]) -> Problem | None:
    keys = *_keys(finding), (finding.code, finding.advice, finding.kind, finding.subject)
    return next(filter(None, map(problems.get, keys)), None)
