"""Run the rules, and make problems and advice of their matches. Every output filters and prints these two lists."""

from __future__ import annotations

import hashlib
import re
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from itertools import islice, product
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet._released import names_of
from pathfleet.core.doctor.broken import Broken
from pathfleet.core.doctor.findings import (
    SEVERITIES,
    Examined,
    Finding,
    Match,
    Rule,
    Severity,
    filled,
    listed,
    subject_of,
)
from pathfleet.core.doctor.findings import Plugin as Plugin  # noqa: PLC0414 - also a name of this module
from pathfleet.core.doctor.mutes import Affected, Mute, grouped
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.doctor.rules.failed_io import IO_FAILED, failures, marks_of
from pathfleet.core.doctor.rules.now import check_failed, together
from pathfleet.core.fabric.actions import action_of
from pathfleet.core.fabric.document import CauseEntry
from pathfleet.core.fabric.users import used_by
from pathfleet.core.matrix.column import reported_users
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.pasting import argument
from pathfleet.core.report.examination import mark
from pathfleet.core.report.users import GUEST, Users
from pathfleet.core.typed import hint, in_order
from pathfleet.errors import BadRequest, NotFound

_PLUGIN: Final[Mapping[Severity, Plugin]] = {"error": "CRITICAL", "warning": "WARNING", "info": "OK"}
#: Short ids alternate between these, which have no characters that look alike.
_LETTERS, _DIGITS = "abcdefghjkmnpqrstuvwxyz", "23456789"
_SHORT, _LONG = 3, 12
_EACH: Final = "each of these nodes"
_PLACES: Final = {rule.code: (rule.cause != "store", rule.delay != 0, place) for place, rule in enumerate(RULES)}


class Concerned(Struct, frozen=True):
    """Each of these LUNs on each of these nodes, for one reason."""

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    reason: str


class ClusterProblem(Finding, frozen=True, kw_only=True, rename="kebab"):
    """A problem as all outputs show it. Its `id` stays while it lasts. All LUNs with one code are one problem.

    `detail` continues the `title`. `plugin`: what `status --one-line` makes of it. `cause`: the id of the cause that
    it is. `since`: epoch seconds, null if unknown. `settled`: only a further failure can change it.
    `short-id` stands for `id` in commands. `action`: the first step of the remedy. `note`: text that a user typed.
    `as-of`: when the doctor found it in LVM's metadata (epoch seconds), null if it rests on current facts.
    """

    id: str
    title: str
    detail: str
    plugin: Plugin
    cells: tuple[Concerned, ...] = ()
    cause: str | None = None
    since: int | None = None
    settled: bool = True
    mute: Mute | None = None
    short_id: str = ""
    action: str = ""
    note: str = ""
    as_of: int | None = None

    @property
    def luns(self) -> tuple[str, ...]:
        """The WWIDs of all its cells."""
        return tuple(sorted({wwid for each in self.cells for wwid in each.luns}))


#: The API has another schema of this name: an invalid line of a file.
Problem = ClusterProblem


class Unchecked(Struct, frozen=True):
    """Something that these nodes have not examined, and the reason."""

    what: str
    why: str
    nodes: tuple[str, ...]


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


def advice(examined: Examined) -> tuple[Problem, ...]:
    """Return all advice, the most urgent first."""
    found = (*judged(examined, is_advice=False), *judged(examined, is_advice=True))
    return in_turn(each for each in found if each.advice)


def judged(examined: Examined, *, is_advice: bool) -> tuple[Problem, ...]:
    """Return the results of the rules for problems, of which some can be advice, or of the rules for advice."""
    found, failed = run(examined, (rule for rule in RULES if rule.is_advice == is_advice and rule is not check_failed))
    known = () if is_advice else examined.defects
    if defects := (*known, *(f"rule {rule.code}: {error!r}" for rule, error in failed)):
        matches = check_failed.matches(Examined(examined.now, mutes=examined.mutes, defects=defects))
        found += [(check_failed, replace(each, is_advice=is_advice)) for each in matches]
    return of_matches(found, examined)


def of_matches(
    found: Iterable[tuple[Rule, Match]], examined: Examined, *, in_doctor: bool = False
) -> tuple[Problem, ...]:
    """Return the problems and advice of these matches, the worst first."""
    causes, by_code = {subject_of(cause): cause for cause in examined.causes}, dict[str, tuple[Rule, list[Match]]]()
    for rule, match in (each for each in found if not each[1].is_repeated):
        by_code.setdefault(rule.code, (rule, []))[1].append(match)
    made = [
        _problem(rule, match, causes, examined, in_doctor=in_doctor)
        for rule, matches in by_code.values()
        for match in _joined(rule, matches, examined)
    ]
    return in_turn(replace(each, detail=each.detail + in_use(each, examined)) for each in made)


def in_turn(found: Iterable[Problem]) -> tuple[Problem, ...]:
    """Return problems before advice, each the worst first, and with short ids that differ."""
    ordered = sorted(
        found, key=lambda each: (each.advice, SEVERITIES.index(each.severity), _PLACES.get(each.code, ()))
    )
    digests = _digests(ordered)
    starts = Counter(each[:length] for each in {*digests} for length in range(_SHORT, _LONG))
    short = (next((each[:n] for n in range(_SHORT, _LONG) if starts[each[:n]] == 1), each) for each in digests)
    return tuple(replace(each, short_id=text) for each, text in zip(ordered, short, strict=True))


def _digests(found: Collection[Problem]) -> list[str]:
    """Return the long forms of the short ids. The only problem of its LUNs keeps its own when it is muted."""
    plain = [each.id.replace(f":muted:{each.mute.subject or ''}", "") if each.mute else each.id for each in found]
    counts = Counter(plain)
    return [_digest(name if counts[name] == 1 else each.id) for each, name in zip(found, plain, strict=True)]


def _digest(name: str) -> str:
    alphabets = (_LETTERS, _DIGITS) * (_LONG // 2)
    numbers = hashlib.sha256(name.encode(errors="replace")).digest()
    return "".join(of[number % len(of)] for of, number in zip(alphabets, numbers, strict=False))


def named(text: str, found: Collection[Problem]) -> Problem:
    """Return the problem with this id or short id. Raises NotFound, BadRequest."""
    typed = text.strip().lower()
    fitting = [each for each in found if each.id.lower() == typed]
    fitting = fitting or [each for each in _node_by_node(found) if each.id.lower() == typed]
    digests = zip(found, _digests(found), strict=True)
    fitting = fitting or [each for each, digest in digests if len(typed) >= _SHORT and digest.startswith(typed)]
    if not fitting:
        known = [each.short_id for each in found]
        raise NotFound(f"no problem has the id {text!r} now{hint(typed, known)}; `pathfleet status` lists all")
    if fitting[1:]:
        raise BadRequest({"id": f"{text!r} fits several problems: {listed(each.short_id for each in fitting)}"})
    return fitting[0]


def stands_for(text: str, full: str) -> bool:
    """Return whether a text is this id, or one of its short ids."""
    typed = text.strip().lower()
    return typed == full.lower() or (len(typed) >= _SHORT and _digest(full).startswith(typed))


def _node_by_node(found: Iterable[Problem]) -> Iterator[Problem]:
    """Yield the share of each node in the lost NVMe controllers of several."""
    for each in (each for each in found if each.code == "nvme-controller-gone"):
        for node in each.nodes:
            title_ = title(each.code, (), [node])
            yield replace(each, id=f"{each.code}:{node}", kind="node", subject=node, nodes=(node,), title=title_)


def acceptance(problem: Problem, examined: Examined, until: int, reason: str) -> Mute:
    """Return the mute that covers a problem until it gets worse. `mutes.FOREVER` stands for no date."""
    paths = {(each.node, each.wwid): each.paths for each in examined.broken if each.code == problem.code}
    luns: dict[int, dict[str, set[str]]] = {}
    for each in problem.cells if not problem.cause else ():
        for node, wwid in product(each.nodes, each.luns):
            luns.setdefault(paths.get((node, wwid), 0), {}).setdefault(node, set()).add(wwid)
    by_count = (grouped({node: frozenset(wwids) for node, wwids in of.items()}, count) for count, of in luns.items())
    causes = (each for each in examined.causes if each.id == problem.cause and problem.kind == "cause")
    whole = next((each.luns for each in causes), () if problem.cause else problem.luns)
    affected = [each for of in by_count for each in of] or [Affected(frozenset(problem.nodes), frozenset(whole))]
    subject = problem.subject if problem.cause else problem.id.removeprefix(f"{problem.code}:")
    if problem.id.removesuffix(":advice") == problem.code or problem.id.startswith(f"{problem.code}:muted:"):
        # all LUNs of a rule; release 0.3 would take a mute without a subject for one of any LUN
        cells = sorted((node, wwid) for each in affected for node in each.nodes for wwid in each.luns)
        subject = f"luns-{_digest(repr(cells))[:5]}"
    found = (each for node, each in examined.published.get(problem.code, ()) if node in problem.nodes)
    evidence = tuple(sorted({mark(each.seen) for each in found if each.kind == "node" and not each.advice}))
    evidence = marks_of(failures(examined)) if problem.code == IO_FAILED else evidence
    return Mute(problem.code, until, reason, subject, tuple(affected), accepted=problem.severity, evidence=evidence)


def unchecked(examined: Examined) -> tuple[Unchecked, ...]:
    """Return what the agents that report have not examined."""
    nodes: dict[tuple[str, str], list[str]] = {}
    for node, column in examined.columns.items():
        info, found = column.published.info, column.published.examination
        if not column.online or column.by_proxmox or info is None:
            continue
        gaps = [*found.unexamined] if found else []
        if found is None:
            why = (
                "the first examination has not finished"
                if info.examines
                else "the agent is too old for it; upgrade pathfleet"
            )
            gaps.append(("disks, LVM and local files", why))
        elif found.cut:
            gaps.append(("further problems", "they do not fit into the report; run `pathfleet doctor`"))
        later = {each.code for each in found.matches if each.code not in BY_CODE} if found else ()
        gaps += [(f"the problem {shortened(code, 60)}", "only a later release has it") for code in sorted(later)]
        for gap in gaps:
            nodes.setdefault(gap, []).append(node)
    return tuple(Unchecked(*gap, tuple(in_order(of))) for gap, of in nodes.items())


def in_use(problem: Problem, examined: Examined, wwid: str | None = None) -> str:
    """Return a clause with the users of a problem's LUNs, or of one of them. A cause names its users itself."""
    if problem.cause or problem.advice or not problem.code.startswith(("luns-", "single-point-")):
        return ""
    cells = (each for each in problem.cells if wwid is None or wwid in each.luns)
    places = ((node, [wwid] if wwid else each.luns) for each in cells for node in each.nodes)
    return used_by(places, reported_users(examined.columns.values()))


def title(code: str, names: Sequence[str], nodes: Iterable[str], subject: str = "", seen: str = "") -> str:
    """Return the title of a problem of the LUNs with these names."""
    luns, have, are = (
        (f"LUN {listed(names)}", "has", "is") if len(names) == 1 else (f"{len(names)} LUNs", "have", "are")
    )
    return BY_CODE[code].title.format(luns=luns, have=have, are=are, nodes=listed(nodes), subject=subject, seen=seen)


def _joined(rule: Rule, matches: Iterable[Match], examined: Examined) -> Iterator[Match]:
    """Yield one match for each id. Those about single LUNs become one for each mute."""
    by_id, of_luns = defaultdict[str, list[Match]](list), defaultdict[object, list[Match]](list)
    for match in matches:
        if match.broken:
            yield match
        elif match.kind == "lun":
            of_luns[rule.is_advice or match.is_advice, match.mute].append(match)
        else:
            by_id[match.key or match.subject].append(match)
    yield from (_as_one(rule, of, examined) if of[1:] else of[0] for of in by_id.values())
    yield from (_as_cells(rule, of, examined) for of in of_luns.values())


def _worst(rule: Rule, matches: Iterable[Match]) -> Severity:
    return min((each.severity or rule.severity for each in matches), key=SEVERITIES.index)


def _as_one(rule: Rule, matches: Sequence[Match], examined: Examined) -> Match:
    """Return one match with the evidence and nodes of all. It is muted only if all are."""
    first, nodes = matches[0], tuple(in_order({node for each in matches for node in each.nodes}))
    seen = "; ".join(dict.fromkeys(each.seen for each in matches))
    mute = first.mute if all(each.mute for each in matches) else None
    whole = replace(first, seen=seen, nodes=nodes, severity=_worst(rule, matches), mute=mute)
    if first.kind == "node" and nodes[1:]:
        return rule.with_remedy(replace(whole, kind="cluster", subject="cluster", remedy=None), examined)
    return whole


def _as_cells(rule: Rule, matches: Sequence[Match], examined: Examined) -> Match:
    """Return one match that has the LUNs of all as its cells."""
    first = matches[0]
    cells = [
        Broken(rule.code, each.subject, node, each.detail or each.seen, each.seen)
        for each in matches
        for node in each.nodes or examined.nodes
    ]
    if not matches[1:]:
        return replace(first, broken=tuple(cells))
    names = {key: name for key, name in first.names.items() if all(each.names.get(key) == name for each in matches)}
    whole = next(together(cells, examined, first.mute), first)
    whole = replace(whole, severity=_worst(rule, matches), is_advice=first.is_advice, names=names)
    return rule.with_remedy(whole, examined)


def _problem(
    rule: Rule, match: Match, causes: dict[str, CauseEntry], examined: Examined, *, in_doctor: bool
) -> Problem:
    """Return the problem of a match. It takes its cause out of `causes`."""
    finding = rule.finding(match, examined.aliases(), examined.notes)
    severity, plugin = _judged(rule, match, is_audit=examined.captures is not None)
    names = [examined.labels.get(wwid, wwid) for wwid in {each.wwid for each in match.broken}.union(match.luns)]
    of_luns = (f":muted:{match.mute.subject or ''}" if match.mute else "") + ":advice" * (
        finding.advice > rule.is_advice
    )
    found = Problem(
        **asdict(finding if in_doctor else replace(finding, severity=severity)),
        id=rule.code + (of_luns if match.broken else f":{match.key or finding.subject}"),
        title=match.title or title(rule.code, names, finding.nodes or ["All nodes"], finding.subject, finding.seen),
        detail=finding.meaning if "{seen}" in rule.title else shortened(match.detail or match.seen, 600),
        plugin=plugin,
        cells=(Concerned(match.nodes, match.luns, rule.code),) if match.luns else _cells(match.broken),
        since=min((each.since for each in match.broken if each.since), default=None),
        mute=match.mute and replace(match.mute, affected=(), evidence=()),
        action=filled(match.action or rule.action, match),
        note=match.note,
    )
    if rule.code == IO_FAILED:
        places = ((node, {w for user in of.users for w in user.luns}) for node, of in failures(examined).items())
        found = replace(found, cells=_cells(Broken("", w, node, rule.code, "") for node, of in places for w in of))
    found = _with_age(_runnable(found, match), rule, examined)
    ids = {"store": ["store"], "node": [f"daemon:{match.subject}", f"report:{match.subject}"], None: []}
    same = [match.subject] if match.kind == "cause" else ids[rule.cause]
    cause = next((causes.pop(name) for name in same if name in causes), None)
    if cause is None:
        return _with_demand(found, examined)
    cells = tuple(Concerned(each.nodes, each.luns, each.effect) for each in cause.cells)
    found = replace(found, id=cause.id, cause=cause.id, title=cause.title, since=cause.since, settled=cause.settled)
    action = action_of(cause) if match.kind == "cause" else found.action
    remedy = found.remedy if match.kind == "cause" else cause.remedy
    found = replace(found, cells=cells, detail=cause.effect, remedy=remedy, action=action, note=cause.note)
    return _with_demand(found, examined)


def _with_age(problem: Problem, rule: Rule, examined: Examined) -> Problem:
    """Return a problem with the time of the oldest run of LVM that it rests on, if LVM has not run just now."""
    if "lvm" not in rule.needs:
        return problem
    nodes = {node for node in problem.nodes if node not in examined.facts or examined.facts[node].lvm is None}
    if rule.is_local:
        nodes &= {node for node, match in examined.published.get(rule.code, ()) if "lvm" in match.used}
    results = (examined.columns[node].published.examination for node in nodes & examined.columns.keys())
    as_of = min((result.lvm_read for result in results if result and result.lvm_read), default=None)
    remedy = f"{problem.remedy} Afterward run `pathfleet doctor`, which reads LVM again."
    return problem if as_of is None else replace(problem, as_of=as_of, remedy=remedy)


def _with_demand(problem: Problem, examined: Examined) -> Problem:
    """Name the declaration of LUNs on demand in a remedy, if that can end the problem."""
    if examined.captures is not None or problem.code not in (
        "luns-missing",
        "lun-not-served",
        "part-down",
        "not-logged-in",
    ):
        return problem
    cells = [(node, each.luns) for each in problem.cells for node in each.nodes]
    if cells and all(_may_be_unplugged(examined, node, luns) for node, luns in cells):
        accept = f"pathfleet accept {argument(problem.id, 'ID')}"
        remedy = f"If it was detached from a running guest on purpose, which pathfleet cannot see, run `{accept}`."
        return replace(problem, remedy=f"{problem.remedy} {remedy}")
    if not cells or not all(_have_left_unused(examined, node, luns) for node, luns in cells):
        return problem
    remedy = "If a plug-in attaches LUNs on demand, run `pathfleet fabric on-demand cluster`, or name one array there."
    return replace(problem, remedy=f"{problem.remedy} {remedy}")


def _may_be_unplugged(examined: Examined, node: str, luns: Collection[str]) -> bool:
    """Return whether these are lost namespaces on demand that only guests had. A guest counts as long as it runs."""
    column = examined.columns.get(node)
    if column is None or any(wwid in column.maps or wwid not in column.nvme.had for wwid in luns):
        return False
    users = reported_users([column]).get(node, Users()).users
    kinds = {user.kind for user in users if not user.luns.isdisjoint(luns)}
    return kinds == {GUEST} and all(examined.is_on_demand(node, wwid) for wwid in luns)


def _have_left_unused(examined: Examined, node: str, luns: Collection[str]) -> bool:
    """Return whether these LUNs have no users, and are missing only because the node had them."""
    column, expected = examined.columns.get(node), examined.expectations
    if column is None or column.doubt or column.by_proxmox:
        return False
    if any(w in column.maps or w not in column.had or (w in expected and expected[w].on(node)) for w in luns):
        return False
    known = reported_users([column]).get(node, Users())
    is_unsure = (known.unseen or known.cut) and not column.nvme.had.keys().isdisjoint(luns)  # a gone map had none
    is_used = is_unsure or any(not user.luns.isdisjoint(luns) for user in known.users)
    return not (is_used or any(examined.is_on_demand(node, wwid) for wwid in islice(luns, 1)))


def _runnable(problem: Problem, match: Match) -> Problem:
    """Return a problem of several LUNs or nodes with commands for the first of them."""
    if problem.nodes[1:]:  # outside of commands
        problem = replace(problem, remedy=re.sub(r"(`[^`]*`)|\bNODE\b", lambda it: it[1] or _EACH, problem.remedy))
    if not match.broken:
        return problem
    first = Match("lun", match.broken[0].wwid, "", (match.broken[0].node,))
    remedy, action = (
        re.sub(r"`pathfleet [^`]*`", lambda command: filled(command[0], first), text)
        for text in (problem.remedy, problem.action)
    )
    others = " and ".join(
        word
        for word, mark, values in (
            ("LUNs", "WWID", {each.wwid for each in match.broken}),
            ("nodes", "NODE", problem.nodes),
        )
        if len(values) > 1 and remedy.count(mark) < problem.remedy.count(mark)
    )
    return replace(problem, remedy=remedy + f" Do the same for the other {others}." * bool(others), action=action)


def _judged(rule: Rule, match: Match, *, is_audit: bool) -> tuple[Severity, Plugin]:
    """Return the severity of a match, and its result in `status --one-line` or in an audit."""
    severity = rule.shown(match.severity)
    if is_audit and rule.in_audit:
        return rule.in_audit, _PLUGIN[rule.in_audit]
    is_advice = (rule.is_advice or match.is_advice) and not is_audit
    if match.is_planned or is_advice or (match.mute and match.mute.accepted):
        return severity, "OK"
    plugin = rule.plugin or _PLUGIN[severity]
    return "warning" if is_audit and (plugin, severity) == ("WARNING", "error") else severity, plugin


def _cells(broken: Iterable[Broken]) -> tuple[Concerned, ...]:
    nodes: dict[tuple[str, str], list[str]] = {}
    for each in broken:
        nodes.setdefault((each.wwid, each.common_reason), []).append(each.node)
    luns: dict[tuple[tuple[str, ...], str], list[str]] = {}
    for (wwid, reason), of in sorted(nodes.items()):
        luns.setdefault((tuple(of), reason), []).append(wwid)
    return tuple(Concerned(of, tuple(wwids), reason) for (of, reason), wwids in luns.items())


if not TYPE_CHECKING:
    __getattr__ = names_of(__name__)
