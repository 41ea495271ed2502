"""Sum up the state of a cluster for monitoring."""

from __future__ import annotations

from collections import Counter
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.broken_luns import NOT_MAPPED
from pathfleet.core.doctor.problems.outputs import Problem, listed
from pathfleet.core.doctor.silent_nodes import folded
from pathfleet.core.fabric.answers.messages import TEXT_LIMIT, Mention, Summary
from pathfleet.core.matrix.matrix import WORST_FIRST, Document, State
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import plural
from pathfleet.core.view.status import Status

#: The thresholds of each state in the performance data.
_THRESHOLDS: Final = {State.FAILED: ";0", State.MISSING: ";0", State.DEGRADED: "0;"}
_WORST_FIRST: Final = ("CRITICAL", "WARNING", "UNKNOWN", "OK")
_OF_LOST_LUNS: Final = ("luns-failed", "luns-missing", "luns-without-map", "all-paths-size-zero", NOT_MAPPED)
_SHOWN: Final = 6
_WITHOUT_AGENT: Final = ("node-forgotten", "node-without-agent")


def summary_of(document: Status, *, skip_known: bool = False) -> Summary:
    """Return the state of the cluster. Muted problems and a rollout count unless `skip_known`, accepted ones never."""
    if not document.nodes:
        return Summary("UNKNOWN", (Mention("no node has reported yet"),), "", _performance(document))
    problems = list(filter(_is_mentioned, document.problems))
    if skip_known:
        problems = [replace(problem, plugin="OK") if _is_known(problem) else problem for problem in problems]
    problems = folded(problems, with_ids=False)
    problems.sort(key=lambda problem: (_WORST_FIRST.index(problem.plugin), problem.mute is not None))
    mentions = [_mention(problem, document) for problem in problems[:_SHOWN]]
    if len(problems) > _SHOWN:
        mentions.append(Mention(f"and {len(problems) - _SHOWN} more"))
    state = problems[0].plugin if problems else "OK"
    unseen = {node for check in document.unexamined for node in check.nodes}
    unseen.update(*(problem.nodes for problem in document.problems if problem.code in _WITHOUT_AGENT))
    unexamined = _cut(listed(in_order(unseen))) if state == "OK" else ""
    return Summary(
        state, tuple(mentions or [_all_well(document)]), unexamined, _performance(document, document.problems)
    )


def _is_mentioned(problem: Problem) -> bool:
    """Return whether the summary names a problem. It names causes and accepted ones even if they leave it OK."""
    return problem.plugin != "OK" or bool(problem.cause) or _is_accepted(problem)


def _is_known(problem: Problem) -> bool:
    return problem.mute is not None or problem.code == "rollout"


def _all_well(document: Document) -> Mention:
    luns, nodes = len(document.luns), len(document.nodes)
    optimal = f"{luns} {plural(luns, 'LUN')} optimal" if luns else "no LUNs"
    optimal_luns = sum(lun.cluster_state is State.OPTIMAL for lun in document.luns)
    if optimal_luns < luns:  # paths that return during maintenance are no problem
        optimal = f"{optimal_luns} of {optimal}"
    return Mention(f"{optimal} on {nodes} {plural(nodes, 'node')}")


def _mention(problem: Problem, document: Document) -> Mention:
    since = problem.since if problem.code != "not-logged-in" else None  # that title has its own "since"
    rest = ""
    if problem.kind == "cause":
        rest = "".join(f": {each.effect.rstrip('.')}" for each in document.causes if each.id == problem.cause)
    elif not problem.cause and len(luns := {*problem.luns}) > 1:
        rest = f": {listed(lun.label for lun in document.luns if lun.wwid in luns)}"
    found = Mention(_cut(problem.title), since, _cut(rest))
    return replace(found, excuse="accepted" if _is_accepted(problem) else "muted") if problem.mute else found


def _is_accepted(problem: Problem) -> bool:
    return bool(problem.mute and problem.mute.accepted)


def _cut(text: str) -> str:
    """Return one character more than a line shows, so that it can mark the cut."""
    return text[: TEXT_LIMIT + 1]


def _thresholds(problems: tuple[Problem, ...]) -> dict[State, str]:
    """Return the thresholds by state. Failed and missing LUNs are only a warning if all their problems are."""
    severities = {problem.severity for problem in problems if _has_lost_luns(problem)}
    if "warning" in severities and "error" not in severities:
        return dict.fromkeys(_THRESHOLDS, "0;")
    return _THRESHOLDS


def _has_lost_luns(problem: Problem) -> bool:
    return problem.code in _OF_LOST_LUNS or any(cells.reason == "no-path" for cells in problem.cells)


def _performance(document: Document, problems: tuple[Problem, ...] = ()) -> str:
    """Return performance data: `label=value;warning;critical;minimum;maximum`."""
    luns, nodes = len(document.luns), len(document.nodes)
    states = Counter(lun.cluster_state for lun in document.luns)
    thresholds = _thresholds(problems)
    words = [f"{state.value}={states[state]};{thresholds.get(state, ';')};0;{luns}" for state in reversed(WORST_FIRST)]
    online = sum(node.online is True for node in document.nodes)
    return " ".join([f"luns={luns};;;0", *words, f"nodes={nodes};;;0", f"online={online};;;0;{nodes}"])
