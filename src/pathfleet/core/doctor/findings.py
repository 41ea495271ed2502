"""The form of a rule: the matches that it returns, and how all outputs treat them.

The rules are in `core.doctor.rules`, one function each. Text from nodes is untrusted. It is shortened, and becomes
part of a command only if it is a plain name.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import product
from typing import TYPE_CHECKING, Final, Literal, TypedDict, Unpack

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor import rescan
from pathfleet.core.doctor.broken_luns import Broken
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.examined import SUBJECT_LIMIT, Need, NodeMap
from pathfleet.core.doctor.problems.examined import Examined as Examined  # noqa: PLC0414 - rules import it from here
from pathfleet.core.doctor.problems.outputs import Concerned, Finding, Kind, Plugin, listed
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report import examination
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.text.remedy import Names, Steps, asked, is_plain, step, verbatim, worded
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import shortened
from pathfleet.core.wire.reasons import ErrorIf
from pathfleet.core.wire.wire import SEVERITIES as SEVERITIES  # noqa: PLC0414 - also a name of this module
from pathfleet.core.wire.wire import Severity as Severity  # noqa: PLC0414 - rules import it from here

if TYPE_CHECKING:
    from pathfleet.core.doctor.problems.preconditions import Scope


_SEEN_LIMIT = 600
#: Nodes follow a resize or a rename one after the other.
FOLLOW_SECONDS: Final = 600
#: How `accept` ends a problem without a date. `baseline`: the node expects fewer paths or maps. `controller`: the same
#: for all namespaces that lack paths. `follows`: a mute, which a lower baseline also sets. `unwatched`: a mute that
#: stays after the problem, because agents cannot see its end. `dropped`: its record is deleted. `cleared`: the
#: outage of its maintenance window no longer counts.
Accepted = Literal["mute", "baseline", "controller", "follows", "unwatched", "dropped", "cleared"]
#: The meaning of an outage that is only a warning.
WITHOUT_USER: Final = "The node cannot use the LUN, which has no known user there. With one, this becomes an error."

# The groups of rules.
REBOOT = "reboot"  # it is planned if its node is in maintenance
PATHS = "paths"  # one loss of paths can turn from one of these into another
TOGETHER = "together"  # it often begins on many nodes, which share a message
SILENCE = "silence"  # it ends when the agent reports again, even if that cannot tell the state of LUNs
REDUNDANCY = "redundancy"  # the loss of any further path can hide it; others hide only if no path is left
RESCAN = "rescan"  # a scan is its first step for LUNs that lack paths over working connections
PARTS = "parts"  # its evidence lists disks or portals, and an acceptance covers no other list
ITEMS = "items"  # its evidence lists settings, and an acceptance covers no further one
USERS = "users"  # its detail names the users of its LUNs
ON_DEMAND = "on-demand"  # a plug-in that detaches LUNs can be the reason
COMPARED = "compared"  # only the reports of all its nodes together show it
AGENT = "agent"  # it is about the agent, so an audit leaves it out for a host whose capture has a trouble
#: The key of a match whose LUNs are being retired. Its remedy is the same in every cluster.
RETIRING: Final = "retiring"
#: The placeholders that a published match can fill. Any other capital word may be an option or a unit.
FILLED_BY_NODES: Final = (
    "DEV",
    "GROUP",
    "POOL",
    "VOLUME",
    "SECONDS",
    "WATCHDOG",
    "MSGWAIT",
    "STONITH",
    "WWID",
    "LIMIT",
    "OTHER",
)


class Match(Struct, frozen=True):
    """One match of a rule. `subject`: a node, WWID, storage, cause or `cluster`. `seen`: the evidence.

    `names` has values for placeholders of the remedy, such as `DEV`. `mute` is set by rules about several LUNs and
    about causes. A cause has its own `severity` and `remedy`. `broken`: the cells of a rule about several LUNs.
    `detail`: its evidence without their number and nodes. `is_planned`: a maintenance window explains it.
    `luns`: those of a match about something else. Matches with one `key` are one problem. `is_advice`: this match
    is only advice, although its rule is not. `note`: text that a user typed. `is_repeated`: another problem has the
    same, so only the findings of the doctor list it. `meaning`: its own, if that of its rule does not fit.
    """

    kind: Kind
    subject: str
    seen: str
    nodes: tuple[str, ...] = ()
    names: Mapping[str, str] = {}
    mute: Mute | None = None
    severity: Severity | None = None
    remedy: str | None = None
    broken: tuple[Broken, ...] = ()
    detail: str = ""
    is_planned: bool = False
    title: str = ""
    action: str = ""
    luns: tuple[str, ...] = ()
    key: str = ""
    is_advice: bool = False
    note: str = ""
    is_repeated: bool = False
    meaning: str = ""
    #: Its own remedy. `remedy` is only the text, in which nothing is replaced.
    steps: Steps = ()
    #: Which LUN it has on which node, unless that is each on each.
    cells: tuple[Concerned, ...] = ()
    #: `seen` without its nodes, if it has no `detail`. A node publishes that once for many LUNs.
    common: str = ""
    #: The messages that show it or its reason.
    events: tuple[LogEvent, ...] = ()
    #: Its alert waits at least this long, because routine work can look the same for a while.
    delay: int = 0
    #: If it is repeated: the code, subject and nodes of the match that has the row for its fact.
    row: tuple[str, str, tuple[str, ...]] | None = None
    #: The id of its incident of failed I/O, and those of the arrays that have refused its requests.
    incident: str = ""
    arrays: tuple[str, ...] = ()
    #: Of failed I/O, the parts that took all paths, as a clause.
    went_down: str = ""
    #: The cause that is the same problem.
    cause: CauseEntry | None = None
    #: Once it stands for a whole problem, the matches that it joins.
    parts: tuple[Match, ...] = ()

    @property
    def all_luns(self) -> tuple[str, ...]:
        """Its `luns`, or those of the cause that it is about."""
        return self.cause.luns if self.cause and self.kind == "cause" else self.luns

    @property
    def placeholders(self) -> Names:
        """The names for its remedy."""
        names = dict(self.names)
        if self.kind == "lun":
            names["WWID"] = self.subject
        if len(self.nodes) == 1:
            names["NODE"] = self.nodes[0]
        return names

    def scope(self, examined: Examined) -> Scope:
        """Return where its remedy runs, which decides about the preconditions."""
        from pathfleet.core.doctor.problems.preconditions import Scope  # noqa: PLC0415 - `status` loads rules only to print

        if self.kind == "lun":
            return Scope(examined, self.nodes, (self.subject,))
        return Scope(examined, self.nodes, self.all_luns or {cell.wwid for cell in self.broken})

    def luns_by_node(self) -> Iterator[tuple[str, Collection[str]]]:
        """Yield its cells as nodes with LUNs. An empty name stands for unknown ones, whose use is unknown too."""
        luns = (self.subject,) if self.kind == "lun" else self.luns
        if self.broken:
            yield from ((cell.node, (cell.wwid,)) for cell in self.broken)
        elif luns and self.nodes:
            yield from ((node, luns) for node in self.nodes)
        else:
            yield "", ("",)

    def places(self) -> list[tuple[str, str]]:
        """Return the node and the WWID of each of its cells."""
        return [(cell.node, cell.wwid) for cell in self.broken] or [
            *product(self.nodes, self.all_luns or [self.subject])
        ]


class Rule(Struct, frozen=True):
    """A kind of problem, and how all outputs treat it. Texts have placeholders, such as NODE and WWID."""

    code: str
    severity: Severity
    meaning: str
    remedy: str
    find: Callable[[Examined], Iterator[Match]]
    #: It can name {luns} with their verbs {have} and {are}, {nodes}, {subject} and {seen}.
    title: str = ""
    #: The first step of the remedy, in a few words.
    action: str = ""
    #: The remedies in an audit, and for NVMe namespaces, if they differ.
    without_agent: str = ""
    for_nvme: str = ""
    #: The remedy while the cluster has no configuration, if it differs.
    without_allowlist: str = ""
    #: It counts only in the doctor and in an audit, and sends no alert.
    is_advice: bool = False
    needs: tuple[Need, ...] = ()
    #: Each node runs it on its own facts, and publishes the matches that name only this node, without their remedies.
    is_local: bool = False
    #: It is about LUNs of the allowlist, so a match that a node published ends when its LUN leaves that.
    is_of_allowlist: bool = False
    #: The highest severity outside of the doctor, and the severity in an audit if that differs.
    ceiling: Severity = "error"
    in_audit: Severity | None = None
    #: The result of `status --one-line` if states cannot be seen. Otherwise that follows the severity.
    plugin: Plugin | None = None
    #: The seconds before an alert, if they do not follow from the severity.
    delay: int | None = None
    #: Whose cause is the same problem.
    cause: Literal["node", "store"] | None = None
    groups: tuple[str, ...] = ()
    #: The codes that are the same alert, so that their mutes cover it.
    muted_with: tuple[str, ...] = ()
    #: The reason for its `ceiling`.
    milder: str = ""
    #: What it does to its LUNs: one of the kinds in `core.doctor.harm`.
    harm: str | None = None
    accepted: Accepted = "mute"
    #: It can end without a repair: by `accept`, `storage retire`, `cluster leave`, or a LUN on demand.
    may_leave: bool = False
    #: For a problem about past events, which ends by itself. Returns marks that change with each further event.
    events: Callable[[Examined], tuple[str, ...]] | None = None
    #: Returns a match, also a published or joined one, with the step or `is_repeated` that the whole view calls for.
    adjust: Callable[[Examined, Match], Match] | None = None
    #: The kinds of events that show it.
    in_log: tuple[str, ...] = ()
    #: The remedy on a managed node, if the usual one changes a local file.
    if_managed: str = ""
    #: The harm without which none of its matches is an error.
    error_if: ErrorIf | None = None

    def guarded(self, match: Match, examined: Examined) -> Match:
        """Return a match with its remedy and action as they are printed: with names and preconditions."""
        remedy = self.remedy_of(match)
        action = worded([step(match.action or self.action)], match.placeholders)
        scope = match.scope(examined)
        return replace(match, remedy=scope.remedy(remedy), action=scope.action(action, remedy))

    def matches(self, examined: Examined) -> Iterator[Match]:
        """Yield each match with its mute, including those that nodes published."""
        codes = {self.code, *self.muted_with}
        mutes = [each for each in examined.mutes if each.code in codes]
        for match in self._found(examined):
            if self.is_of_allowlist and match.subject not in examined.configuration.wwids:
                continue
            planned = self._as_planned(self.by_harm(match, examined), examined.planned)
            subject = shortened(match.subject, SUBJECT_LIMIT)
            found = self.with_remedy(
                planned if subject == match.subject else replace(planned, subject=subject), examined
            )
            covering = (each for each in mutes if self._is_covered(found, each))
            yield replace(found, mute=found.mute or next(covering, None)) if mutes else found

    def by_harm(self, match: Match, examined: Examined) -> Match:
        """Return an error as a warning if it does no harm. A cause has been judged already."""
        if (match.severity or self.severity) != "error" or match.kind == "cause":
            return match
        if examined.is_error(self.error_if, match.luns_by_node()):
            return match
        return replace(match, severity="warning", meaning=WITHOUT_USER if self.error_if == "outage" else match.meaning)

    def _found(self, examined: Examined) -> Iterator[Match]:
        found = [*self.find(examined)]
        yield from found
        known = {(each.subject, node) for each in found for node in each.nodes}
        alike: dict[tuple[str, Severity, bool], dict[str, list[str]]] = {}
        for node, each in examined.published.get(self.code, ()):
            if each.luns:
                nodes = alike.setdefault((each.seen, each.severity, each.advice), {})
                for mark in examination.split(each.luns):
                    nodes.setdefault(mark, []).append(node)
            elif (each.subject, node) not in known:
                names = {key: name for key, name in each.names.items() if key in FILLED_BY_NODES}
                told = each.kind, each.subject, each.seen, (node,), names
                yield Match(*told, severity=each.severity, key=each.key, is_advice=each.advice)
        for (detail, severity, is_advice), nodes in alike.items():  # 1,000 nodes can have the same for all their LUNs
            for wwid, of in ((wwid, of) for mark, of in nodes.items() for wwid in examined.luns_of([mark])):
                if new := tuple(node for node in of if (wwid, node) not in known):
                    seen = f"{detail} on {listed(new)}"
                    yield Match("lun", wwid, seen, new, severity=severity, detail=detail, is_advice=is_advice)

    def _is_covered(self, match: Match, mute: Mute) -> bool:
        if match.kind == "cause" or match.broken:  # their rules look for mutes
            return False
        if mute.accepted is None:
            return mute.covers(mute.code, match.subject, match.nodes) or match.luns == (mute.subject,)
        luns = (match.subject,) if match.kind == "lun" else match.luns
        is_meant = match.kind == "lun" or mute.is_about(match.key or match.subject) or mute.is_about(match.subject)
        is_same = not mute.evidence or self.marks(match.seen).issubset(mute.evidence)
        return is_meant and is_same and mute.accepts(self.shown(match.severity), match.nodes, luns)

    def marks(self, seen: str) -> set[str]:
        """Return the checksums that an acceptance needs to cover this evidence."""
        seen = shortened(seen, _SEEN_LIMIT)
        return set(map(examination.mark, re.split("[,;:] ", seen) if ITEMS in self.groups else [seen]))

    def shown(self, severity: Severity | None) -> Severity:
        """Return the severity of a match outside of the doctor."""
        return max(severity or self.severity, self.ceiling, key=SEVERITIES.index)

    def _as_planned(self, match: Match, planned: Planned) -> Match:
        """Return a match as `info` if maintenance explains it."""
        nodes: Collection[str] = planned.nodes if REBOOT in self.groups else ()
        return replace(match, severity="info", is_planned=True) if match.subject in nodes else match

    def with_remedy(self, match: Match, examined: Examined) -> Match:
        """Return a match with the remedy for an audit, or for NVMe namespaces if it has no other LUNs."""
        match = self.adjust(examined, match) if self.adjust else match
        luns = [each.wwid for each in match.broken] or [match.subject]
        variant = self.for_nvme if self.for_nvme and examined.namespaces.issuperset(luns) else ""
        if self.without_allowlist and not examined.is_managed and match.key != RETIRING:
            variant = self.without_allowlist
        if examined.is_managed and not (variant or match.remedy or match.steps):
            variant = self.if_managed
        if examined.is_audit and not (match.remedy or match.steps) and (not variant or step(variant).needs_agent):
            variant = self.without_agent
        steps = (step(variant),) if variant else match.steps
        own_luns = (match.subject,) if match.kind == "lun" else match.luns
        if len(own_luns) == 1 and "MAP" in asked(steps or self.steps(match)):
            names = {examined.map_name(node, own_luns[0]) for node in match.nodes}
            match = replace(match, names={**match.names, "MAP": names.pop() if len(names) == 1 else ""})
        match = replace(match, steps=steps, remedy=worded(steps, match.placeholders)) if steps else match
        return self._with_rescan(match, examined) if RESCAN in self.groups and examined.unscanned else match

    def _with_rescan(self, match: Match, examined: Examined) -> Match:
        """Return a match whose remedy begins with a scan, if that can help. Other LUNs still need the usual one."""
        cells = match.places()
        short = [node for node, wwid in cells if node in examined.unscanned and wwid in examined.unscanned[node].luns]
        if not short:
            return match
        is_all = len(short) == len(cells)
        rest = (step(rescan.MAPPING),) if is_all else (step("If paths are still missing:"), *self.steps(match))
        steps, action = (*rescan.steps({*short}, examined), *rest), rescan.ACTION if is_all else match.action
        return replace(match, steps=steps, remedy=worded(steps, match.placeholders), action=action)

    def titled(self, luns: Sequence[str], nodes: Iterable[str], subject: str = "", seen: str = "") -> str:
        """Return the title for the LUNs with these names."""
        which, have, are = (
            (f"LUN {listed(luns)}", "has", "is") if len(luns) == 1 else (f"{len(luns)} LUNs", "have", "are")
        )
        return self.title.format(luns=which, have=have, are=are, nodes=listed(nodes), subject=subject, seen=seen)

    def steps(self, match: Match) -> Steps:
        """Return the remedy of a match: its own, or else that of the rule."""
        return match.steps or (verbatim(match.remedy) if match.remedy else step(self.remedy),)

    def remedy_of(self, match: Match) -> str:
        """Return the `steps` of a match as a text with its names."""
        return match.remedy or worded(self.steps(match), match.placeholders)

    def finding(self, match: Match, examined: Examined) -> Finding:
        """Return a match as the doctor lists it."""
        finding = Finding(
            code=self.code,
            severity=match.severity or self.severity,
            kind=match.kind,
            subject=match.subject,
            nodes=match.nodes,
            seen=shortened(match.seen, _SEEN_LIMIT),
            meaning=match.meaning or self.meaning,
            remedy=self.remedy_of(match),
            advice=self.is_advice or match.is_advice,
        )
        if match.kind != "lun":
            return finding
        wwid = match.subject
        alias = examined.aliases().get(wwid)
        name = examined.notes.lun_name(wwid)
        return replace(finding, alias=alias and shortened(alias, 128), label=examined.labels.get(wwid), name=name)


class RuleOptions(TypedDict, total=False):
    """The optional fields of a Rule."""

    title: str
    action: str
    without_agent: str
    for_nvme: str
    without_allowlist: str
    is_advice: bool
    needs: tuple[Need, ...]
    is_local: bool
    is_of_allowlist: bool
    ceiling: Severity
    milder: str
    in_audit: Severity
    plugin: Plugin
    delay: int
    cause: Literal["node", "store"]
    groups: tuple[str, ...]
    muted_with: tuple[str, ...]
    harm: str
    accepted: Accepted
    may_leave: bool
    events: Callable[[Examined], tuple[str, ...]]
    adjust: Callable[[Examined, Match], Match]
    in_log: tuple[str, ...]
    if_managed: str
    error_if: ErrorIf


def rule(
    code: str, severity: Severity, meaning: str, remedy: str, **more: Unpack[RuleOptions]
) -> Callable[[Callable[[Examined], Iterator[Match]]], Rule]:
    """Turn a function that finds matches into a rule."""
    return lambda find: Rule(code, severity, meaning, remedy, find, **more)


def filled(remedy: str, match: Match) -> str:
    """Replace the placeholders of a remedy with plain names. Others stay."""
    names = {placeholder: name for placeholder, name in match.placeholders.items() if is_plain(name)}
    return worded([step(remedy)], names, in_words=names)


def by_lun(maps: Iterable[NodeMap]) -> dict[str, list[NodeMap]]:
    """Group maps by WWID."""
    found: dict[str, list[NodeMap]] = {}
    for map_ in maps:
        found.setdefault(map_.wwid, []).append(map_)
    return found


def of_lun(wwid: str, maps: Iterable[NodeMap], seen: str) -> Match:
    """Return the match of a LUN on the nodes of these maps."""
    return Match("lun", wwid, seen, tuple(in_order({map_.node for map_ in maps})))


def per_lun(maps: Iterable[NodeMap], seen: str) -> Iterator[Match]:
    """Yield a match for each LUN of these maps. The names of its nodes follow `seen`."""
    for wwid, of in by_lun(maps).items():
        yield replace(of_lun(wwid, of, f"{seen} on {listed(map_.node for map_ in of)}"), detail=seen)


def on_node(node: str, seen: str) -> Match:
    """Return the match of a node."""
    return Match("node", node, seen, (node,))
