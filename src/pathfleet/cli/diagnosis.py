"""The text that `pathfleet doctor` prints."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator
from itertools import groupby

from msgspec.structs import replace

from pathfleet.cli import render
from pathfleet.cli.problem_lines import STYLES, mute_text, mute_word
from pathfleet.cli.remarks import number
from pathfleet.cli.render import Line
from pathfleet.cluster.doctor import Diagnosis
from pathfleet.core import typed
from pathfleet.core.doctor import asking, silent
from pathfleet.core.doctor.findings import Finding, Rule, listed
from pathfleet.core.doctor.problems import Problem
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.facts import Unexamined

_SUBJECTS = 8
#: With more reasons than this, a check that did not run gets one line for the rest.
_REASONS = 4
#: What the summary counts, in the words of `status`.
_NOUNS = {"error": "error", "warning": "warning", "info": "notice", "advice": "suggestion"}


def diagnosis_lines(found: Diagnosis) -> Iterator[Line]:
    """Yield the findings by code, what was not examined, what is muted, and a summary."""
    return _fitted(_lines(found))


def rule_lines(rule: Rule) -> Iterator[Line]:
    """Yield the meaning and the remedy of a code."""
    return _fitted([_title(rule.severity, rule.code), *_advice(rule.meaning, rule.remedy)])


def _lines(found: Diagnosis) -> Iterator[Line]:
    shown, problems = _with_silent_nodes_together(found)
    for is_advice in (False, True):
        findings = [each for each in shown if each.advice == is_advice]
        if findings and is_advice:
            yield [("Advice: no redundancy is lost and no data is in danger yet", "bold")]
            yield [("", "")]
        for _, group in groupby(findings, key=lambda each: each.heading):
            yield from _of_code(list(group), problems)
            yield [("", "")]
    for (what, why), nodes in _not_examined(found.unexamined):
        where = f"on {listed(typed.in_order(nodes))}: " if nodes else ""
        text = why if why.startswith(f"{what} is ") else f"{what}: {why}"
        yield [("not examined  ", "magenta"), (f"{where}{text}", "")]
    for each in found.muted:
        about = f"{each.finding.code} {each.finding.subject}"
        yield [(f"{mute_word(each.mute)}  ", "cyan"), (f"{about}, {mute_text(each.mute)}", "")]
    yield [(_summary(found, problems), "")]


def _fitted(lines: Iterable[Line]) -> Iterator[Line]:
    """Yield lines that fit a terminal. The last text of a line continues below its own beginning."""
    width = render.terminal_width()
    for line in lines:
        *label, (text, style) = line
        indent = sum(len(each) for each, _ in label)
        first, *more = render.wrapped(text, width, indent)
        yield [*label, (first, style)] if more else line
        yield from ([(" " * indent + each, style)] for each in more)


def _with_silent_nodes_together(found: Diagnosis) -> tuple[list[Finding], dict[tuple[object, ...], Problem]]:
    """Return the findings, with one for nodes that fell silent together, and the problems by their `_keys`."""
    problems, own = _problems_by_finding(found.problems), {*map(id, found.problems)}
    lines = {node: each for each in silent.folded(found.problems) if id(each) not in own for node in each.nodes}
    shown: dict[int, Finding] = {}
    for finding in found.findings:
        problem = problems.get(_keys(finding)[0])
        line = lines.get(finding.subject) if problem and silent.is_silent(problem) else None
        whole = line and replace(finding, kind="cluster", subject="cluster", seen=line.title, remedy=line.remedy)
        shown.setdefault(id(line or finding), whole or finding)
    return [*shown.values()], problems


def _problems_by_finding(problems: Iterable[Problem]) -> dict[tuple[object, ...], Problem]:
    """Return the problems that are not muted, by the `_keys` of their findings."""
    found: dict[tuple[object, ...], Problem] = {}
    for each in (each for each in problems if each.mute is None):
        luns = () if silent.is_silent(each) else each.luns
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


def _of_code(findings: list[Finding], problems: dict[tuple[object, ...], Problem]) -> Iterator[Line]:
    first = findings[0]
    counts = [(f"  counts as {first.severity} for the exit code", "dim")] if first.severity != "info" else []
    yield [*_title("advice", first.code), *counts] if first.advice else _title(first.severity, first.code)
    for finding in findings[:_SUBJECTS]:
        kind = "LUN" if finding.kind == "lun" else finding.kind
        subject = "" if finding.subject == finding.kind else f" {finding.subject}"
        subject += f" ({name})" if (name := finding.name or finding.alias) else ""
        problem = _problem_of(finding, problems)
        yield [(f"  {problem.short_id if problem else '-':3}  ", "bold"), (f"{kind}{subject}: {finding.seen}", "")]
        if problem and problem.note:
            yield [("  note     ", "dim"), (problem.note, "")]
    if len(findings) > _SUBJECTS:
        yield [(f"  and {len(findings) - _SUBJECTS} more; `pathfleet doctor -o json` lists all", "")]
    remedies = {finding.remedy for finding in findings}
    yield from _advice(first.meaning, first.remedy if len(remedies) == 1 else BY_CODE[first.code].remedy)
    rule = BY_CODE.get(first.code)
    if rule and rule.milder and not first.advice and (shown := rule.shown(first.severity)) != first.severity:
        yield [("  note     ", "dim"), (f"In `status`, this is only a {_NOUNS[shown]}, because {rule.milder}.", "")]


def _title(severity: str, code: str) -> Line:
    return [(severity, STYLES.get(severity, "cyan")), (f"  {code}", "bold")]


def _advice(meaning: str, remedy: str) -> Iterator[Line]:
    yield [("  meaning  ", "dim"), (meaning, "")]
    yield [("  remedy   ", "dim"), (remedy, "")]


def _not_examined(unexamined: Iterable[Unexamined]) -> Iterator[tuple[tuple[str, str], list[str]]]:
    """Yield each check and reason once, with its nodes."""
    groups: dict[str, dict[str, list[str]]] = {}
    for each in unexamined:
        groups.setdefault(each.what, {}).setdefault(each.why, []).extend([each.node] if each.node else [])
    for what, reasons in groups.items():
        found = [*reasons.items()]
        if found[_REASONS:]:
            nodes = [node for _, of in found[_REASONS - 1 :] for node in of]
            found[_REASONS - 1 :] = [("other reasons; `pathfleet doctor -o json` lists all", nodes)]
        yield from (((what, why), nodes) for why, nodes in found)


def _summary(found: Diagnosis, problems: dict[tuple[object, ...], Problem]) -> str:
    """Return the last line. Findings with the same id count once."""
    whole = (_problem_of(each, problems) or each for each in found.findings)
    counts = Counter({id(each): "advice" if each.advice else each.severity for each in whole}.values())
    total = ", ".join(number(counts[word], noun) for word, noun in _NOUNS.items() if counts[word])
    nodes = f"{len(found.examined)} node{'' if len(found.examined) == 1 else 's'} examined"
    if all(each.what == asking.SINCE for each in found.unexamined):
        return f"{total or 'no problems found'}; {nodes}"
    return f"{total or 'no problems found so far'}; {nodes}, but some checks did not run"
