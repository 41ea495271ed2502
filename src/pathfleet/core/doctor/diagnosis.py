"""Run the rules, and make problems and advice of their matches. Every output filters and prints these two lists."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Sequence
from itertools import product
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import ITEMS, PARTS, SEVERITIES, Examined, Match, Rule
from pathfleet.core.doctor.io_errors import acknowledging
from pathfleet.core.doctor.io_errors.together import as_one
from pathfleet.core.doctor.mutes import Affected, Mute, grouped
from pathfleet.core.doctor.problems import same_fact
from pathfleet.core.doctor.problems.assembly import joined, problem_of
from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, IO_FAILED, Problem, Unchecked, listed
from pathfleet.core.doctor.problems.short_ids import by_short_id, long_id, short_id_of, stands_for, with_short_ids
from pathfleet.core.doctor.rules import BY_CODE, RULES, rule_of
from pathfleet.core.doctor.rules.current.cluster import check_failed
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import LocalMatch, mark
from pathfleet.core.text.typed_names import hint, in_order
from pathfleet.core.text.words import shortened
from pathfleet.core.use.contents import unwatched_pools
from pathfleet.errors import BadRequest, NotFound

_MESSAGES: Final = "the kernel's messages"
_IN_STORE: Final = "the results are in the cluster store"
_PLACES: Final = {rule.code: (rule.cause != "store", rule.delay != 0, place) for place, rule in enumerate(RULES)}


def run(examined: Examined, rules: Iterable[Rule]) -> tuple[list[tuple[Rule, Match]], list[tuple[Rule, Exception]]]:
    """Return the matches of these rules, and the rules that failed."""
    found, failed = list[tuple[Rule, Match]](), list[tuple[Rule, Exception]]()
    for rule in rules:
        try:
            found += [(rule, match) for match in rule.matches(examined)]
        except Exception as error:  # noqa: BLE001 - a defect in one rule must not hide other problems
            failed.append((rule, error))
    return found, failed


def problems(examined: Examined) -> tuple[Problem, ...]:
    """Return all problems, the worst first."""
    return tuple(each for each in judged(examined, is_advice=False) if not each.advice)


def judged(examined: Examined, *, is_advice: bool) -> tuple[Problem, ...]:
    """Return the results of the rules for problems, of which some can be advice, or of the rules for advice."""
    return in_turn(problem_of(rule, match, examined) for rule, match in joined_matches(examined, is_advice=is_advice))


def joined_matches(examined: Examined, *, is_advice: bool = False) -> list[tuple[Rule, Match]]:
    """Run the rules for problems, or those for advice, with one match for each result. A failed rule is one too."""
    found, failed = run(examined, (rule for rule in RULES if rule.is_advice == is_advice and rule is not check_failed))
    others = (BY_CODE[code] for code in sorted(same_fact.partners({rule.code for rule, _ in found})))
    of_other_kind, _ = run(examined, (rule for rule in others if rule.is_advice != is_advice))
    both = same_fact.one_row_per_fact((*found, *of_other_kind), examined)
    found = [(rule, match) for rule, match in both if rule.is_advice == is_advice]
    known = () if is_advice else examined.defects
    if defects := (*known, *(f"rule {rule.code}: {error!r}" for rule, error in failed)):
        matches = check_failed.matches(Examined(examined.now, mutes=examined.mutes, defects=defects))
        found += [(check_failed, replace(each, is_advice=is_advice)) for each in matches]
    return joined(found, examined)


def in_turn(found: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return problems before advice, each the worst first, and with short ids that differ."""
    ordered = sorted(
        found, key=lambda each: (each.advice, SEVERITIES.index(each.severity), _PLACES.get(each.code, ()))
    )
    return with_short_ids(ordered)


def named(text: str, found: Collection[Problem]) -> Problem:
    """Return the problem with this id or short id. Raises NotFound, BadRequest."""
    typed = text.strip().lower()
    fitting = [each for each in found if each.id.lower() == typed]
    fitting = fitting or [each for each in _node_by_node(found) if each.id.lower() == typed]
    fitting = fitting or by_short_id(typed, found)
    fitting = fitting or failed_io_named(text, found)
    if not fitting:
        known = [each.short_id for each in found]
        raise NotFound(f"no problem has the id {text!r} now{hint(typed, known)}; `pathfleet status` lists all")
    if fitting[1:]:
        raise BadRequest({"id": f"{text!r} fits several problems: {listed(each.short_id for each in fitting)}"})
    return fitting[0]


def failed_io_named(text: str, found: Collection[Problem]) -> list[Problem]:
    """Return the problem of the incident with this id or short id, or for `io-failed:cluster` all as one."""
    failed_io = [problem for problem in found if problem.code == IO_FAILED]
    if failed_io and stands_for(text, ALL_FAILED_IO):
        return [replace(as_one(failed_io), short_id=short_id_of(ALL_FAILED_IO))]
    return [problem for problem in failed_io if any(stands_for(text, name) for name in problem.incidents)]


def _node_by_node(found: Iterable[Problem]) -> Iterator[Problem]:
    """Yield the share of each node in the lost NVMe controllers of several."""
    for each in (each for each in found if each.code == "nvme-controller-gone"):
        for node in each.nodes:
            title_ = title(each.code, (), [node])
            yield replace(each, id=f"{each.code}:{node}", kind="node", subject=node, nodes=(node,), title=title_)


def acceptance(problem: Problem, examined: Examined, until: int, reason: str) -> Mute:
    """Return the mute that covers a problem until it gets worse. `mutes.FOREVER` stands for no date."""
    affected = _affected(problem, examined)
    published = [match for node, match in examined.published.get(problem.code, ()) if node in problem.nodes]
    subject = problem.subject if problem.cause else problem.id.removeprefix(f"{problem.code}:")
    is_of_luns = problem.id.removesuffix(":advice") == problem.code or problem.id.startswith(f"{problem.code}:muted:")
    if is_of_luns or any(match.kind == "lun" and match.key for match in published):
        # all LUNs of a rule; the subject tells this acknowledgment from those of other LUNs
        cells = sorted(cell for block in affected for cell in product(block.nodes, block.luns))
        subject = f"luns-{long_id(repr(cells))[:5]}"
    evidence = _accepted_evidence(problem, published, examined)
    return Mute(problem.code, until, reason, subject, affected, accepted=problem.severity, evidence=evidence)


def _affected(problem: Problem, examined: Examined) -> tuple[Affected, ...]:
    """Return the nodes and LUNs of a problem, grouped by their usable paths. The loss of another one is worse."""
    paths = {(cell.node, cell.wwid): cell.paths for cell in examined.broken if cell.code == problem.code}
    by_paths: dict[int, dict[str, set[str]]] = {}
    for cells in () if problem.cause else problem.cells:
        for node, wwid in product(cells.nodes, cells.luns):
            by_paths.setdefault(paths.get((node, wwid), 0), {}).setdefault(node, set()).add(wwid)
    affected: list[Affected] = []
    for count, luns in by_paths.items():
        affected += grouped({node: frozenset(wwids) for node, wwids in luns.items()}, count)
    if affected:
        return tuple(affected)
    if problem.kind == "cause" and (cause := examined.cause_of(problem)):
        return (Affected(frozenset(problem.nodes), frozenset(cause.luns)),)
    return (Affected(frozenset(problem.nodes), frozenset(() if problem.cause else problem.luns)),)


def _accepted_evidence(problem: Problem, published: Iterable[LocalMatch], examined: Examined) -> tuple[str, ...]:
    """Return the checksums of what a problem rests on now. Other evidence is another fault."""
    rule = rule_of(problem.code)
    if problem.code == IO_FAILED:
        return acknowledging.evidence(problem, examined)
    if ITEMS in rule.groups:
        matches = [match for match in rule.matches(examined) if set(match.nodes) <= set(problem.nodes)]
    elif PARTS in rule.groups:
        matches = [*rule.matches(examined)]
    else:
        return tuple(sorted({mark(match.seen) for match in published if match.kind == "node" and not rule.is_advice}))
    return tuple(sorted({sign for match in matches for sign in rule.marks(match.seen)}))


def unchecked(examined: Examined) -> tuple[Unchecked, ...]:
    """Return what the agents that report have not examined."""
    nodes: dict[tuple[str, str], list[str]] = {}
    for node, column in examined.columns.items():
        info, found = column.published.info, column.published.examination
        if not column.online or column.proxmox_reports or info is None or info.outdated:
            continue
        gaps = [*found.unexamined] if found else []
        if found is None:
            why = "the first examination has not finished"
            gaps.append(("disks, LVM and local files", _IN_STORE if examined.is_store_unread else why))
        elif found.cut:
            gaps.append(("further problems", "they do not fit into the report; run `pathfleet doctor`"))
        later = {each.code for each in found.matches if each.code not in BY_CODE} if found else ()
        gaps += [(f"the problem {shortened(code, 60)}", "only a later release has it") for code in sorted(later)]
        gaps += unread_messages(column)
        if unwatched_pools(column.published):
            gaps.append(("thin pools", "journald drops their messages, because its MaxLevelStore is below info"))
        for gap in gaps:
            nodes.setdefault(gap, []).append(node)
    return tuple(Unchecked(*gap, tuple(in_order(of))) for gap, of in nodes.items())


def unread_messages(column: Column) -> list[tuple[str, str]]:
    """Return a subject and a reason if a node does not read its journal, unless another notice has that reason."""
    info, log = column.published.info, column.published.log
    if not column.online or column.proxmox_reports or info is None:
        return []
    if log is None or log.unread is None or (log.lacks_executor and _shows_lack_of_executor(column)):
        return []
    return [(_MESSAGES, shortened(log.unread, 200))]


def _shows_lack_of_executor(column: Column) -> bool:
    """Return whether the examination of a node that never had an executor asks for one."""
    if column.published.applied:
        return False
    return column.published.examination is not None and bool(column.published.examination.uncounted)


def title(code: str, names: Sequence[str], nodes: Iterable[str], subject: str = "", seen: str = "") -> str:
    """Return the title of a problem of the LUNs with these names."""
    return BY_CODE[code].titled(names, nodes, subject, seen)
