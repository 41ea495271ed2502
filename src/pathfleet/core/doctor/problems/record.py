"""The one record of a problem. Status, doctor, audit and alerts show projections of it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.doctor.broken_luns import Broken
from pathfleet.core.doctor.findings import (
    FILLED_BY_NODES,
    ON_DEMAND,
    SEVERITIES,
    USERS,
    Examined,
    Match,
    Rule,
    Severity,
    listed,
)
from pathfleet.core.doctor.harmed import Victims
from pathfleet.core.doctor.leaving_steps import if_on_demand
from pathfleet.core.doctor.problems.examined import subject_of
from pathfleet.core.doctor.problems.outputs import Concerned, Plugin, Problem, concerned
from pathfleet.core.doctor.rules.current.broken_luns import together
from pathfleet.core.doctor.rules.current.unknown_nodes import node_not_reporting, report_stale
from pathfleet.core.fabric.causes.actions import action_of
from pathfleet.core.matrix.causes import CauseEntry, luns_by_node
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.report.cause_users import used_by
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.report.notes import OnDemandOffer
from pathfleet.core.text.remedy import Names, Step, Steps, asked, is_plain, step, verbatim, worded
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use.states import last_guests

_PLUGIN: Final[Mapping[Severity, Plugin]] = {"error": "CRITICAL", "warning": "WARNING", "info": "OK"}
#: An audit adds the evidence of this many nodes.
_CAPTURES_NAMED: Final = 3


class ForAlerts(Struct, frozen=True):
    """What alerts need of a record besides its problem. A view keeps only this, because a record has every cell.

    `names`: by WWID the names for the remedy, such as the device, on which all matches of that LUN agree.
    `postponed`: the problem as it counts without the reboot or removal that explains it.
    """

    reason: str
    names: Mapping[str, Names] = {}
    postponed: Problem | None = None
    #: The shortest one of its matches.
    delay: int = 0


class ProblemRecord(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """The `matches` of a rule that are one problem. `whole` joins them. `cause`: the one that is the same problem."""

    rule: Rule
    whole: Match
    matches: Sequence[Match]
    cause: CauseEntry | None
    examined: Examined

    @property
    def is_advice(self) -> bool:
        """Whether it is a risk or a fault of the set-up, which sends no alert."""
        return self.rule.is_advice or self.whole.is_advice

    @property
    def id(self) -> str:
        """What stays the same while it lasts. The LUNs of a rule have one for each mute."""
        if self.cause:
            return self.cause.id
        if not self.whole.broken:
            return f"{self.rule.code}:{self.whole.key or self.whole.subject}"
        words = [self.rule.code, self.whole.key] if self.whole.key else [self.rule.code]
        if self.whole.mute:
            words += ["muted", self.whole.mute.subject or ""]
        if self.whole.is_advice and not self.rule.is_advice:
            words.append("advice")
        return ":".join(words)

    @cached_property
    def cells(self) -> tuple[Concerned, ...]:
        """Which LUN it has on which node."""
        if self.cause:
            return tuple(Concerned(cells.nodes, cells.luns, cells.effect) for cells in self.cause.cells)
        if self.whole.luns and not self.whole.cells:
            return (Concerned(self.whole.nodes, self.whole.luns, self.rule.code),)
        return self.whole.cells or concerned((cell.wwid, cell.node, cell.common_reason) for cell in self.whole.broken)

    @cached_property
    def as_of(self) -> int | None:
        """The time of the oldest run of LVM that it rests on, unless LVM has run just now."""
        if "lvm" not in self.rule.needs:
            return None
        facts, columns = self.examined.facts, self.examined.columns
        nodes = {node for node in self.whole.nodes if node not in facts or facts[node].lvm is None}
        if self.rule.is_local:
            nodes &= {node for node, match in self.examined.published.get(self.rule.code, ()) if "lvm" in match.used}
        results = (columns[node].published.examination for node in nodes & columns.keys())
        return min((result.lvm_read for result in results if result and result.lvm_read), default=None)

    @property
    def offers(self) -> tuple[OnDemandOffer, ...]:
        """Always empty since release 0.7."""
        return ()

    @property
    def steps(self) -> Steps:
        """Its remedy."""
        if self.cause and self.whole.kind != "cause":
            return (verbatim(self.cause.remedy),)
        steps = [*self.rule.steps(self.whole)]
        if others := self._left_by_commands(steps):
            steps.append(step(f"Do the same for the other {' and '.join(others)}."))
        if self.as_of is not None:
            steps.append(step("Afterward run `pathfleet doctor`, which reads LVM again."))
        if ON_DEMAND in self.rule.groups and not self.examined.is_audit:
            steps += if_on_demand(self.id, self.cells, self.examined)
        return tuple(steps)

    @property
    def _first_cell(self) -> dict[str, str]:
        """The names with which a command of pathfleet can run, although the problem has several LUNs or nodes."""
        return next(({"WWID": cell.wwid, "NODE": cell.node} for cell in self.whole.broken), {})

    @cached_property
    def _first_lun(self) -> Names:
        """The names that complete the other commands for the first of several LUNs, if they fit all its nodes."""
        whole = self.whole
        missing = asked(self.rule.steps(whole)).intersection(("MAP", *FILLED_BY_NODES))
        missing.difference_update(whole.placeholders)
        if not missing or not whole.broken or whole.kind == "lun":
            return {}
        wwid = whole.broken[0].wwid
        if {cell.node for cell in whole.broken if cell.wwid == wwid} != set(whole.nodes):
            return {}
        names = {**self._names_by_lun().get(wwid, {}), "WWID": wwid}
        map_names = {self.examined.map_name(node, wwid) for node in whole.nodes}
        if len(map_names) == 1:
            names["MAP"] = map_names.pop()
        return names if any(is_plain(names.get(placeholder, "")) for placeholder in missing) else {}

    def _left_by_commands(self, steps: Iterable[Step]) -> list[str]:
        """Return of what the commands name only the first."""
        named = {word for word, name in self._first_cell.items() if is_plain(name)} & asked(steps, by_agent=True)
        if self._first_lun:
            named.add("WWID")
        several = ("WWID", "LUNs", {cell.wwid for cell in self.whole.broken}), ("NODE", "nodes", self.whole.nodes)
        return [noun for word, noun, values in several if word in named and len(values) > 1]

    @property
    def verdict(self) -> tuple[Severity, Plugin]:
        """Its severity outside of the doctor, and its result in `status --one-line` or in an audit."""
        rule, match, is_audit = self.rule, self.whole, self.examined.is_audit
        severity = rule.shown(match.severity)
        if is_audit and rule.in_audit:
            return rule.in_audit, _PLUGIN[rule.in_audit]
        if match.is_planned or (self.is_advice and not is_audit) or (match.mute and match.mute.accepted):
            return severity, "OK"
        return severity, rule.plugin or _PLUGIN[severity]

    @property
    def reason(self) -> str:
        """What its rule has seen, without the users of its LUNs."""
        from pathfleet.core.doctor.problems.port_names import with_port_names  # noqa: PLC0415 - `status` only prints

        return with_port_names(shortened(self.whole.detail or self.whole.seen, 600), self.examined.notes)

    def problem(self, *, in_doctor: bool = False) -> Problem:
        """Return it in words, still without a short id. The doctor shows a severity above the ceiling of its rule."""
        if self._postponed is None:
            return self._in_words(in_doctor=in_doctor)
        from pathfleet.core.doctor.problems import routine  # noqa: PLC0415 - `status` only prints

        return routine.as_shown(self._postponed, self.examined)

    @cached_property
    def _postponed(self) -> Problem | None:
        """The problem if routine work explains it, and nothing else excuses it."""
        if not (self.examined.rebooting or self.examined.detaching) or self.is_advice or self.whole.mute:
            return None
        from pathfleet.core.doctor.problems.routine import is_explained  # noqa: PLC0415 - `status` only prints

        problem = self._in_words(in_doctor=False)
        return problem if problem.severity != "info" and is_explained(problem, self.examined) else None

    def _in_words(self, *, in_doctor: bool) -> Problem:
        match, cause, is_audit = self.whole, self.cause, self.examined.is_audit
        finding = self.rule.finding(match, self.examined.aliases(), self.examined.notes, self.examined.labels)
        severity, plugin = self.verdict
        in_words = {"NODE": "each of these nodes"} if match.nodes[1:] else {}
        names = {**match.placeholders, **self._first_lun}
        remedy = worded(self.steps, names, in_words=in_words, for_agent=self._first_cell)
        scope = match.scope(self.examined)
        finding = replace(
            finding,
            severity=finding.severity if in_doctor else severity,
            seen=f"{cause.title}. {cause.effect}" if cause and is_audit else finding.seen,
            remedy=scope.remedy(remedy),
        )
        since = cause.since if cause else min((cell.since for cell in match.broken if cell.since), default=None)
        return Problem(
            **asdict(finding),
            id=self.id,
            title=cause.title if cause else match.title or self._title(finding.seen),
            detail=self._with_last_guests(cause.effect if cause else self._detail()),
            plugin=plugin,
            cells=self.cells,
            cause=cause.id if cause else None,
            since=None if is_audit else since,
            settled=cause.settled if cause else True,
            mute=match.mute and replace(match.mute, affected=(), evidence=()),
            action=scope.action(self._action(), remedy),
            note=(cause or match).note,
            events=(cause or match).events or self._events_of_rule(),
            as_of=self.as_of,
            silent=cause.is_silent if cause else self.rule in (node_not_reporting, report_stale),
            incidents=(match.incident,) if match.incident else (),
            arrays=match.arrays,
        )

    def for_alerts(self) -> ForAlerts:
        """Return what its problem lacks for an alert about each LUN."""
        delay = min((match.delay for match in self.matches), default=0)
        return ForAlerts(self.reason, self._names_by_lun(), self._postponed, delay)

    def _names_by_lun(self) -> dict[str, Names]:
        names: dict[str, Names] = {}
        for match in self.matches if self.rule.is_local else ():
            names[match.subject] = dict(names.get(match.subject, match.names).items() & match.names.items())
        return names

    def _events_of_rule(self) -> tuple[LogEvent, ...]:
        if not (self.rule.in_log and self.examined.logs):
            return ()
        from pathfleet.core.doctor import logged_reasons  # noqa: PLC0415 - `status` loads the rules only to print

        return logged_reasons.events_about(self.whole, self.rule.in_log, self.examined)

    def _title(self, seen: str) -> str:
        luns = {cell.wwid for cell in self.whole.broken}.union(self.whole.luns)
        names = [self.examined.label(wwid) for wwid in luns]
        return self.rule.titled(names, self.whole.nodes or ["All nodes"], self.whole.subject, seen)

    def _detail(self) -> str:
        detail = self.reason if self.is_advice else self.reason + users_clause(self.rule, self.cells, self.examined)
        sentences = [*filter(None, self._captured())]
        return " ".join((f"{detail}.", *sentences)) if sentences else detail

    def _with_last_guests(self, detail: str) -> str:
        """Add why nodes do not forget a withdrawn namespace."""
        names: set[str] = set()
        for cells in self.cells:
            for node in self.examined.detaching.intersection(cells.nodes):
                names.update(*(last_guests(wwid, node, self.examined.evidence_of_use) for wwid in cells.luns))
        if not names or self.verdict[0] == "error":  # that names its users
            return detail
        guests = listed(in_order(names))
        return f"{detail.removesuffix('.')}. It may hold disks of {guests}, so pathfleet does not forget it."

    def _captured(self) -> Iterator[str]:
        """Yield the evidence that only the captures of an audit have."""
        captures = self.examined.captures or {}
        for node in self.whole.nodes[:_CAPTURES_NAMED]:
            if node in captures and (evidence := captures[node].evidence.get(self.rule.code)):
                yield evidence({wwid for cells in self.cells if node in cells.nodes for wwid in cells.luns})

    def _action(self) -> str:
        if self.cause and self.whole.kind == "cause":
            return self.whole.action or action_of(self.cause)
        action = step(self.whole.action or self.rule.action)
        if action.needs_agent and self.examined.is_audit:
            return ""
        return worded([action], self.whole.placeholders, for_agent=self._first_cell)


def users_clause(rule: Rule, cells: Iterable[Concerned], examined: Examined) -> str:
    """Return a clause with the users of these cells, if the problems of this rule name them."""
    if USERS not in rule.groups:
        return ""
    victims = Victims(luns_by_node(cells), examined)
    return used_by(victims.running, victims.incomplete_nodes)


def records_of(found: Iterable[tuple[Rule, Match]], examined: Examined) -> Iterator[ProblemRecord]:
    """Yield the records of these matches. A cause belongs to the first one that is the same problem."""
    causes, by_code = {subject_of(cause): cause for cause in examined.causes}, dict[str, tuple[Rule, list[Match]]]()
    for rule, match in found:
        if not match.is_repeated:
            by_code.setdefault(rule.code, (rule, []))[1].append(match)
    for rule, of_rule in by_code.values():
        for whole, matches in _joined(rule, of_rule, examined):
            ids = {"store": ["store"], "node": [f"daemon:{whole.subject}", f"report:{whole.subject}"], None: []}
            same = [whole.subject] if whole.kind == "cause" else ids[rule.cause]
            cause = next((causes.pop(name) for name in same if name in causes), None)
            yield ProblemRecord(rule, whole, matches, cause, examined)


def _joined(rule: Rule, matches: Iterable[Match], examined: Examined) -> Iterator[tuple[Match, list[Match]]]:
    """Yield one match for each id, with those that it joins. Those about single LUNs become one by mute and key."""
    by_id, of_luns = defaultdict[str, list[Match]](list), defaultdict[object, list[Match]](list)
    for match in matches:
        if match.broken:
            yield match, [match]
        elif match.kind == "lun":
            of_luns[rule.is_advice or match.is_advice, match.mute, match.key].append(match)
        else:
            by_id[match.key or match.subject].append(match)
    yield from ((_as_one(rule, of, examined) if of[1:] else of[0], of) for of in by_id.values())
    yield from ((_as_cells(rule, of, examined), of) for of in of_luns.values())


def _worst(rule: Rule, matches: Iterable[Match]) -> Severity:
    return min((each.severity or rule.severity for each in matches), key=SEVERITIES.index)


def _as_one(rule: Rule, matches: Sequence[Match], examined: Examined) -> Match:
    """Return one match with the evidence and nodes of all. It is muted only if all are."""
    first, nodes = matches[0], tuple(in_order({node for each in matches for node in each.nodes}))
    seen = "; ".join(dict.fromkeys(each.seen for each in matches))
    mute = first.mute if all(each.mute for each in matches) else None
    whole = replace(first, seen=seen, nodes=nodes, severity=_worst(rule, matches), mute=mute)
    if first.kind == "node" and nodes[1:]:
        return rule.with_remedy(replace(whole, kind="cluster", subject="cluster", remedy=None, steps=()), examined)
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
    whole = replace(whole, severity=_worst(rule, matches), is_advice=first.is_advice, names=names, key=first.key)
    if all(match.meaning == first.meaning for match in matches):
        whole = replace(whole, meaning=first.meaning)
    return rule.with_remedy(whole, examined)
