"""The form of a rule: the matches that it returns, and how all outputs treat them.

The rules are in `core.doctor.rules`, one function each. Text from nodes is untrusted. It is shortened, and becomes
part of a command only if it is a plain name.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from itertools import chain, product
from typing import TYPE_CHECKING, Final, Literal, TypedDict, Unpack

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor import rescan
from pathfleet.core.doctor.broken_luns import Broken
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.examined import SUBJECT_LIMIT, Need, NodeMap
from pathfleet.core.doctor.problems.examined import Examined as Examined  # noqa: PLC0414 - rules import it from here
from pathfleet.core.doctor.problems.outputs import Concerned, Finding, Kind, Plugin, listed
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report import examination
from pathfleet.core.report.examination import LocalMatch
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
ALLOWLISTED = "allowlisted"  # a match that a node published ends when its LUN leaves the allowlist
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


class MatchEvidence(Struct, frozen=True):
    """What shows a match, in addition to its sentence `seen`."""

    #: `seen` without the nodes and the number of LUNs. A problem shows it instead, because its title has these.
    detail: str = ""
    #: `seen` without the nodes, if there is no `detail`. A node publishes it once for many LUNs.
    common: str = ""
    #: The logged messages that show the match or its reason.
    events: tuple[LogEvent, ...] = ()
    #: Routine work can look the same for this long, so the alert waits.
    ambiguous_seconds: int = 0


class Wording(Struct, frozen=True):
    """The texts in which a match differs from its rule. For an empty one, outputs use that of the rule."""

    title: str = ""
    meaning: str = ""
    #: The first step of the remedy, in a few words.
    action: str = ""
    #: The remedy, with placeholders.
    steps: Steps = ()
    #: The remedy as finished text. `Rule.with_remedy` makes it from the `steps`, if there are any.
    remedy: str | None = None
    #: Text that a user typed.
    note: str = ""

    @property
    def has_remedy(self) -> bool:
        """Whether the match has a remedy of its own."""
        return bool(self.steps or self.remedy)


class FailedIoDetails(Struct, frozen=True):
    """The incident of failed I/O that a match is about."""

    incident_id: str
    #: The ids of the arrays that have refused its requests.
    arrays: tuple[str, ...] = ()
    #: The parts that took all paths, as a clause.
    went_down: str = ""


class Match(Struct, frozen=True):
    """One thing that a rule has found. Most rules give only the first four fields, with `on_node` or `per_lun`.

    `subject`: a node, WWID, storage, cause or `cluster`. `seen`: the evidence, as a sentence.
    """

    kind: Kind
    subject: str
    seen: str
    nodes: tuple[str, ...] = ()
    #: The values for placeholders of the remedy, such as `DEV`.
    names: Mapping[str, str] = {}
    #: Matches of a rule with the same key are one problem.
    key: str = ""
    evidence: MatchEvidence = MatchEvidence()
    wording: Wording = Wording()

    # What it affects, besides its subject.
    luns: tuple[str, ...] = ()
    #: Which LUN it has on which node, unless that is each on each.
    cells: tuple[Concerned, ...] = ()
    #: The cells of a match that stands for all LUNs with one problem.
    broken: tuple[Broken, ...] = ()
    #: The cause that is the same problem.
    cause: CauseEntry | None = None
    failed_io: FailedIoDetails | None = None

    # How much it counts, if its rule does not decide that alone.
    severity: Severity | None = None
    is_advice: bool = False
    #: A maintenance window explains it.
    is_planned: bool = False
    #: `Rule.matches` sets it, except for matches of causes and those with `broken` cells.
    mute: Mute | None = None

    # How it relates to other matches.
    #: Another problem shows the same fact, so only the findings of the doctor list this match.
    is_repeated: bool = False
    #: If it is repeated: the code, subject and nodes of the match that has the row for its fact.
    row: tuple[str, str, tuple[str, ...]] | None = None
    #: Once it stands for a whole problem, the matches that it joins.
    parts: tuple[Match, ...] = ()

    def with_wording(self, **texts: str | Steps | None) -> Match:
        """Return a copy in which these fields of its `wording` are replaced."""
        return replace(self, wording=replace(self.wording, **texts))

    def with_evidence(self, **fields: str | int | tuple[LogEvent, ...]) -> Match:
        """Return a copy in which these fields of its `evidence` are replaced."""
        return replace(self, evidence=replace(self.evidence, **fields))

    @property
    def all_luns(self) -> tuple[str, ...]:
        """Its `luns`, or those of the cause that it is about."""
        return self.cause.luns if self.cause and self.kind == "cause" else self.luns

    @property
    def named_luns(self) -> tuple[str, ...]:
        """Its subject if that is a LUN, or else its `luns`."""
        return (self.subject,) if self.kind == "lun" else self.luns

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
        luns = self.named_luns
        if self.broken:
            yield from ((cell.node, (cell.wwid,)) for cell in self.broken)
        elif luns and self.nodes:
            yield from ((node, luns) for node in self.nodes)
        else:
            yield "", ("",)

    def places(self) -> list[tuple[str, str]]:
        """Return the node and the WWID of each of its cells."""
        if self.broken:
            return [(cell.node, cell.wwid) for cell in self.broken]
        return list(product(self.nodes, self.all_luns or [self.subject]))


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
        action = worded([step(match.wording.action or self.action)], match.placeholders)
        scope = match.scope(examined)
        return match.with_wording(remedy=scope.remedy(remedy), action=scope.action(action, remedy))

    def matches(self, examined: Examined) -> Iterator[Match]:
        """Yield each match with its severity, remedy and mute, including those that nodes published."""
        codes = {self.code, *self.muted_with}
        mutes = [mute for mute in examined.mutes if mute.code in codes]
        needs_allowlist = ALLOWLISTED in self.groups
        current = list(self.find(examined))
        for match in chain(current, self._published(current, examined)):
            if needs_allowlist and match.subject not in examined.configuration.wwids:
                continue
            completed = self._completed(match, examined)
            if mutes and not completed.mute:
                completed = replace(completed, mute=self._mute_for(completed, mutes))
            yield completed

    def _completed(self, match: Match, examined: Examined) -> Match:
        """Return a match with the severity and the remedy that fit the state of the whole cluster."""
        match = self.by_harm(match, examined)
        if REBOOT in self.groups and match.subject in examined.planned.nodes:
            match = replace(match, severity="info", is_planned=True)
        subject = shortened(match.subject, SUBJECT_LIMIT)
        if subject != match.subject:
            match = replace(match, subject=subject)
        return self.with_remedy(match, examined)

    def by_harm(self, match: Match, examined: Examined) -> Match:
        """Return an error as a warning if it does no harm. A cause has been judged already."""
        if (match.severity or self.severity) != "error" or match.kind == "cause":
            return match
        if examined.is_error(self.error_if, match.luns_by_node()):
            return match
        warning = replace(match, severity="warning")
        return warning.with_wording(meaning=WITHOUT_USER) if self.error_if == "outage" else warning

    def _published(self, current: Iterable[Match], examined: Examined) -> Iterator[Match]:
        """Yield the matches that nodes published, unless a `current` one has the same subject and node."""
        known = {(match.subject, node) for match in current for node in match.nodes}
        of_many_luns = []
        for node, local in examined.published.get(self.code, ()):
            if local.luns:
                of_many_luns.append((node, local))
            elif (local.subject, node) not in known:
                names = {key: name for key, name in local.names.items() if key in FILLED_BY_NODES}
                yield Match(
                    local.kind,
                    local.subject,
                    local.seen,
                    (node,),
                    names,
                    key=local.key,
                    severity=local.severity,
                    is_advice=local.advice,
                )
        yield from _one_match_per_lun(of_many_luns, known, examined)

    def _mute_for(self, match: Match, mutes: Iterable[Mute]) -> Mute | None:
        """Return the first mute or acceptance that covers a match."""
        if match.kind == "cause" or match.broken:  # their rules look for mutes
            return None
        for mute in mutes:
            if mute.accepted is None:
                if mute.covers(mute.code, match.subject, match.nodes) or match.luns == (mute.subject,):
                    return mute
            elif self._is_accepted(match, mute):
                return mute
        return None

    def _is_accepted(self, match: Match, acceptance: Mute) -> bool:
        """Return whether an acceptance is about a match, and the match has not become worse since."""
        names_it = acceptance.is_about(match.key or match.subject) or acceptance.is_about(match.subject)
        if match.kind != "lun" and not names_it:
            return False
        if acceptance.evidence and not self.marks(match.seen).issubset(acceptance.evidence):
            return False
        return acceptance.accepts(self.shown(match.severity), match.nodes, match.named_luns)

    def marks(self, seen: str) -> set[str]:
        """Return the checksums that an acceptance needs to cover this evidence."""
        seen = shortened(seen, _SEEN_LIMIT)
        return set(map(examination.mark, re.split("[,;:] ", seen) if ITEMS in self.groups else [seen]))

    def shown(self, severity: Severity | None) -> Severity:
        """Return the severity of a match outside of the doctor."""
        return max(severity or self.severity, self.ceiling, key=SEVERITIES.index)

    def with_remedy(self, match: Match, examined: Examined) -> Match:
        """Return a match with the remedy that fits its LUNs and the way in which its nodes are configured."""
        if self.adjust:
            match = self.adjust(examined, match)
        if variant := self._remedy_variant(match, examined):
            match = match.with_wording(steps=(step(variant),))
        if len(match.named_luns) == 1 and "MAP" in asked(self.steps(match)):
            match = _with_map_name(match, examined)
        if match.wording.steps:
            match = match.with_wording(remedy=worded(match.wording.steps, match.placeholders))
        if RESCAN in self.groups and examined.unscanned:
            match = self._with_rescan(match, examined)
        return match

    def _remedy_variant(self, match: Match, examined: Examined) -> str:
        """Return the variant of the rule's remedy that a match needs, or an empty text if it keeps its remedy."""
        if self.without_allowlist and not examined.is_managed and match.key != RETIRING:
            variant = self.without_allowlist
        elif self.for_nvme and _has_only_namespaces(match, examined):
            variant = self.for_nvme
        else:
            variant = ""
        if match.wording.has_remedy:
            return variant
        if examined.is_managed:
            return variant or self.if_managed
        if examined.is_audit and (not variant or step(variant).needs_agent):
            return self.without_agent
        return variant

    def _with_rescan(self, match: Match, examined: Examined) -> Match:
        """Return a match whose remedy begins with a scan, if that can help. Other LUNs still need the usual one."""
        cells = match.places()
        unscanned = examined.unscanned
        helped = [node for node, wwid in cells if node in unscanned and wwid in unscanned[node].luns]
        if not helped:
            return match
        steps = tuple(rescan.steps(set(helped), examined))
        if len(helped) == len(cells):
            steps += (step(rescan.MAPPING),)
            match = match.with_wording(action=rescan.ACTION)
        else:
            steps += (step("If paths are still missing:"), *self.steps(match))
        return match.with_wording(steps=steps, remedy=worded(steps, match.placeholders))

    def titled(self, luns: Sequence[str], nodes: Iterable[str], subject: str = "", seen: str = "") -> str:
        """Return the title for the LUNs with these names."""
        if len(luns) == 1:
            words = {"luns": f"LUN {listed(luns)}", "have": "has", "are": "is"}
        else:
            words = {"luns": f"{len(luns)} LUNs", "have": "have", "are": "are"}
        return self.title.format(**words, nodes=listed(nodes), subject=subject, seen=seen)

    def steps(self, match: Match) -> Steps:
        """Return the remedy of a match: its own, or else that of the rule."""
        own = match.wording
        if own.steps:
            return own.steps
        return (verbatim(own.remedy) if own.remedy else step(self.remedy),)

    def remedy_of(self, match: Match) -> str:
        """Return the `steps` of a match as a text with its names."""
        return match.wording.remedy or worded(self.steps(match), match.placeholders)

    def finding(self, match: Match, examined: Examined) -> Finding:
        """Return a match as the doctor lists it."""
        finding = Finding(
            code=self.code,
            severity=match.severity or self.severity,
            kind=match.kind,
            subject=match.subject,
            nodes=match.nodes,
            seen=shortened(match.seen, _SEEN_LIMIT),
            meaning=match.wording.meaning or self.meaning,
            remedy=self.remedy_of(match),
            advice=self.is_advice or match.is_advice,
        )
        if match.kind != "lun":
            return finding
        wwid = match.subject
        alias = examined.aliases().get(wwid)
        name = examined.notes.lun_name(wwid)
        return replace(finding, alias=alias and shortened(alias, 128), label=examined.labels.get(wwid), name=name)


def _one_match_per_lun(
    published: Iterable[tuple[str, LocalMatch]], known: Collection[tuple[str, str]], examined: Examined
) -> Iterator[Match]:
    """Yield a match for each LUN of the published matches that name many, except for `known` pairs of LUN and node.

    Nodes with the same evidence share a match, because 1,000 nodes can have it for all their LUNs.
    """
    alike: dict[tuple[str, Severity, bool], dict[str, list[str]]] = {}
    for node, local in published:
        nodes_by_mark = alike.setdefault((local.seen, local.severity, local.advice), {})
        for mark in examination.split(local.luns):
            nodes_by_mark.setdefault(mark, []).append(node)
    for (detail, severity, is_advice), nodes_by_mark in alike.items():
        evidence = MatchEvidence(detail=detail)
        for mark, all_nodes in nodes_by_mark.items():
            for wwid in examined.luns_of([mark]):
                if nodes := tuple(node for node in all_nodes if (wwid, node) not in known):
                    seen = f"{detail} on {listed(nodes)}"
                    yield Match("lun", wwid, seen, nodes, evidence=evidence, severity=severity, is_advice=is_advice)


def _has_only_namespaces(match: Match, examined: Examined) -> bool:
    return examined.namespaces.issuperset([cell.wwid for cell in match.broken] or [match.subject])


def _with_map_name(match: Match, examined: Examined) -> Match:
    """Return the match of one LUN with a value for MAP. That is empty unless all its nodes use the same name."""
    names = {examined.map_name(node, match.named_luns[0]) for node in match.nodes}
    return replace(match, names={**match.names, "MAP": names.pop() if len(names) == 1 else ""})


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
    maps_by_wwid: dict[str, list[NodeMap]] = {}
    for map_ in maps:
        maps_by_wwid.setdefault(map_.wwid, []).append(map_)
    return maps_by_wwid


def of_lun(wwid: str, maps: Iterable[NodeMap], seen: str) -> Match:
    """Return the match of a LUN on the nodes of these maps."""
    return Match("lun", wwid, seen, tuple(in_order({map_.node for map_ in maps})))


def per_lun(maps: Iterable[NodeMap], seen: str) -> Iterator[Match]:
    """Yield a match for each LUN of these maps. The names of its nodes follow `seen`."""
    evidence = MatchEvidence(detail=seen)
    for wwid, lun_maps in by_lun(maps).items():
        nodes = listed(map_.node for map_ in lun_maps)
        yield replace(of_lun(wwid, lun_maps, f"{seen} on {nodes}"), evidence=evidence)


def on_node(node: str, seen: str) -> Match:
    """Return the match of a node."""
    return Match("node", node, seen, (node,))


def on_cluster(seen: str, nodes: Iterable[str] = ()) -> Match:
    """Return the match of the whole cluster, which concerns these nodes."""
    return Match("cluster", "cluster", seen, tuple(in_order(nodes)))


def on_nodes(nodes: Sequence[str], seen: str, key: str) -> Match:
    """Return the match of one node, or that of the cluster with this key if there are several."""
    if len(nodes) == 1:
        return on_node(nodes[0], seen)
    return Match("cluster", "cluster", seen, tuple(nodes), key=key)
