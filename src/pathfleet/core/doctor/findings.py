"""The form of a rule: the facts that it examines, the matches that it returns, and how all outputs treat them.

The rules are in `core.doctor.rules`, one function each. Text from nodes is untrusted. It is shortened, and becomes
part of a command only if it is a plain name.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final, Literal, TypedDict, Unpack

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.boot.forecast import forecast, with_earlier
from pathfleet.core.boot.outlook import NextBoot
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.doctor import traits
from pathfleet.core.doctor.broken import Broken, Effects, broken, effects
from pathfleet.core.doctor.mutes import OF_CAUSES, Affected, Mute
from pathfleet.core.fabric.causes import LOGIN
from pathfleet.core.fabric.document import OF_UNKNOWN, CauseEntry
from pathfleet.core.fabric.maintenance import Planned
from pathfleet.core.fabric.notes import NO_NOTES, Notes
from pathfleet.core.fabric.redundancy import Weakness
from pathfleet.core.fabric.report import NO_PATH, profiles_of
from pathfleet.core.fabric.users import Blocking
from pathfleet.core.facts import NodeFacts
from pathfleet.core.matrix.column import Column, reported_luns
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.leaving import Demand
from pathfleet.core.matrix.matrix import Cell
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.report import examination, proxmox
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.storage.storagecfg import Storages
from pathfleet.core.typed import in_order
from pathfleet.core.unfinished import Run

Severity = Literal["error", "warning", "info"]
Kind = Literal["cluster", "node", "lun", "storage", "cause"]
Plugin = Literal["CRITICAL", "WARNING", "UNKNOWN", "OK"]
#: What a rule needs: facts of a node, or the reports of the whole `cluster`. `answers`: the ids that disks gave.
Need = Literal["maps", "disks", "lvm", "files", "wwids", "effective", "answers", "cluster"]

SEVERITIES: tuple[Severity, ...] = ("error", "warning", "info")

SUBJECT_LIMIT = 256
_SEEN_LIMIT = 600
_NAMES_SHOWN = 6
#: How `accept` ends a problem without a date. `baseline`: the node expects fewer paths or maps. `controller`: the same
#: for all namespaces that lack paths. `follows`: a mute, which a lower baseline also sets. `unwatched`: a mute that
#: stays after the problem, because agents cannot see its end. `dropped`: its record is deleted.
Accepted = Literal["mute", "baseline", "controller", "follows", "unwatched", "dropped"]

# The groups of rules.
REBOOT = "reboot"  # it is planned if its node is in maintenance
PATHS = "paths"  # one loss of paths can turn from one of these into another
PROXMOX = "proxmox"  # Proxmox VE 9.3 reports it itself
TOGETHER = "together"  # it often begins on many nodes, which share a message
SILENCE = "silence"  # it ends when the agent reports again, even if that cannot tell the state of LUNs
REDUNDANCY = "redundancy"  # the loss of any further path can hide it; others hide only if no path is left
USERS = "users"  # its detail names the users of its LUNs
ON_DEMAND = "on-demand"  # a plug-in that detaches LUNs can be the reason
AGENT = "agent"  # it is about the agent, so an audit leaves it out for a host whose capture has a trouble
#: The doctor prints these remedies for each finding, because they have the exact commands.
_OWN_REMEDIES: Final = (
    "nvme-controller-gone",
    "interfaces-share-subnet",
    "mtu-differs",
    "array-setting-harmful",
    "work-unfinished",
)
#: Names that are safe to paste into a root shell.
_PLAIN: Final = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._:+-]{0,127}")
#: The placeholders that a published match can fill. Any other capital word may be an option or a unit.
_FILLED_BY_NODES: Final = ("DEV", "GROUP", "VOLUME", "SECONDS", "WATCHDOG", "MSGWAIT", "STONITH")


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


class _Advised(Struct, frozen=True, kw_only=True):
    """Fields by keyword, so that those of subclasses keep their positions."""

    advice: bool = False
    name: str | None = None


class Finding(_Advised, frozen=True, rename="kebab"):
    """A problem with its evidence, meaning and remedy. `subject`: a node, WWID, storage, cause or `cluster`.

    `alias`: the name of the LUN, if all nodes use the same one. `advice`: it has not lost redundancy or endangered
    data yet, so it sends no alert. `name`: what an admin called the LUN.
    """

    code: str
    severity: Severity
    kind: Kind
    subject: str
    nodes: tuple[str, ...]
    seen: str
    meaning: str
    remedy: str
    alias: str | None = None

    @property
    def heading(self) -> tuple[str, ...]:
        """What findings share that are listed together. Causes and some rules have a remedy for each finding."""
        is_own = self.kind == "cause" or self.code in _OWN_REMEDIES
        return self.severity, self.code, self.remedy if is_own else ""


class NodeMap(Struct, frozen=True):
    """A map on a node. `name` None: unknown."""

    node: str
    wwid: str
    name: str | None
    size: int | None
    active: int
    total: int
    flags: tuple[str, ...]


class Noticed(Struct, frozen=True):
    """What stands out in a matrix, so that rules can skip all healthy maps.

    `cells`, by node and WWID, are not optimal, have flags or have one path. Nodes disagree on `disputed` LUNs. `luns`
    has all of them.
    """

    cells: dict[str, dict[str, Cell]] = {}
    disputed: set[str] = set()
    aliases: dict[str, str] = {}
    luns: set[str] = set()


class LostPort(Struct, frozen=True):
    """A target port that a host port reached earlier in this boot. `reached_by`: other nodes, unless its own does."""

    initiator: str
    target: str
    is_unlinked: bool
    reached_by: tuple[str, ...]


class Captured(Struct, frozen=True):
    """A node of an audit. `trouble`: why its capture cannot be used, and `earlier_trouble` its earlier one."""

    time: int | None = None
    trouble: str | None = None
    earlier_trouble: str | None = None
    lost: tuple[LostPort, ...] = ()


class Examined(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """Everything that the rules examine, at `now` (epoch seconds).

    `columns`: what nodes published. `causes`: what broke in the SAN. `facts`: what nodes examined for the doctor,
    newer and with more detail. `digest`: of the configuration that nodes must apply, None without one, "" if unknown.
    `on_proxmox`: the store is that of Proxmox VE. `by_proxmox`: Proxmox VE configures multipath instead of pathfleet.
    `store_trouble`: why the store does not work. `mutes`: active ones, acceptances and those that end last first.
    `is_rolling`: the configuration is new. `captured`: nodes that are judged at a time of their own. `defects`: checks
    that failed. `warnings`: about the cluster, without a rule of their own. `damaged`: files of the store.
    """

    now: int
    columns: Mapping[str, Column] = {}
    causes: tuple[CauseEntry, ...] = ()
    facts: Mapping[str, NodeFacts] = {}
    configuration: Configuration = Configuration()
    overrides: str = ""
    digest: str | None = None
    quorate: bool = True
    on_proxmox: bool = False
    by_proxmox: bool = False
    storages: Storages = Storages({})
    expectations: Expectations = {}
    store_trouble: str | None = None
    mutes: tuple[Mute, ...] = ()
    is_rolling: bool = False
    captured: Mapping[str, int] = {}
    defects: tuple[str, ...] = ()
    noticed: Noticed | None = None
    warnings: tuple[str, ...] = ()
    damaged: tuple[str, ...] = ()
    planned: Planned = Planned()
    #: The number of voting members of etcd, if known.
    voters: int | None = None
    #: Where nodes have less redundancy than their peers.
    weaknesses: tuple[Weakness, ...] = ()
    #: The nodes of an audit, None for a cluster with agents.
    captures: Mapping[str, Captured] | None = None
    #: Tells the stopped guests that need LUNs, None unless their configurations were read.
    blocking: Blocking | None = None
    #: While a node examines itself, its last result.
    earlier: Examination | None = None
    #: The members of a Proxmox VE cluster whose agent was removed.
    forgotten: tuple[str, ...] = ()
    #: The routes that alerts do not reach, each with the reason.
    failing_routes: tuple[tuple[str, str], ...] = ()
    notes: Notes = NO_NOTES
    #: The work of several steps that has begun and is not finished.
    runs: tuple[Run, ...] = ()

    def is_on_demand(self, node: str, wwid: str) -> bool:
        """Return whether a LUN that a node has or had comes on demand."""
        return Demand(self.notes, self.expectations).covers(node, wwid, _targets(self.columns.get(node), wwid))

    @cached_property
    def results(self) -> Mapping[str, Examination]:
        """The facts that nodes compare, by node: as examined now, or else as published."""
        published = {node: found for node, each in self.columns.items() if (found := each.published.examination)}
        return published | {node: traits.traits_of(facts) for node, facts in self.facts.items()}

    @cached_property
    def next_boots(self) -> Mapping[str, NextBoot]:
        """What returns after a boot of each node that has looked: as examined now, or else as published."""
        found, demand = {}, Demand(self.notes, self.expectations)
        for node in self.nodes:
            last = self.earlier or (self.columns[node].published.examination if node in self.columns else None)
            boot = last.boot if last else None
            if facts := self.facts.get(node):
                boot = with_earlier(forecast(facts, self.storages, demand, self.configuration.wwids), facts, boot)
            if boot is not None:
                found[node] = boot
        return found

    @cached_property
    def published(self) -> Mapping[str, list[tuple[str, LocalMatch]]]:
        """The published matches with their nodes, by code. Current facts replace those that they can judge."""
        found: dict[str, list[tuple[str, LocalMatch]]] = {}
        for node, column in self.columns.items():
            lacks = lacking(self.facts[node]) if node in self.facts else None
            for each in column.published.examination.matches if column.published.examination else ():
                if lacks is None or not lacks.isdisjoint(each.used):
                    found.setdefault(each.code, []).append((node, each))
        return found

    @cached_property
    def weak(self) -> Effects:
        """The LUNs on each node that have a single point of failure, unlike on its peers. None in an audit."""
        found: dict[str, set[str]] = {}
        for each in self.weaknesses if self.captures is None else ():
            found.setdefault(each.node, set()).update(each.luns if each.part else ())
        return found

    @cached_property
    def luns(self) -> Collection[str]:
        """The WWIDs of all LUNs that a node has or had."""
        if self.noticed:
            return self.noticed.luns
        examined = (map_.wwid for facts in self.facts.values() for map_ in facts.maps or ())
        return set(examined).union(*(of for each in self.columns.values() for of in (each.maps, each.had)))

    @cached_property
    def _marked(self) -> Mapping[str, str | None]:
        found: dict[str, str | None] = {}
        for wwid in self.luns:
            mark = examination.mark(wwid)
            found[mark] = None if mark in found else wwid
        return found

    def luns_of(self, marks: Iterable[str]) -> list[str]:
        """Return the LUNs with these marks, without those that are unknown or share their mark."""
        return [wwid for mark in marks if (wwid := self._marked.get(mark))]

    def answers(self, trait: str, *, differing: bool = False) -> dict[str, traits.Answers]:
        """Return the values of a trait with their nodes by WWID, or only those for which nodes are `differing`."""
        found = traits.answers(self.results, trait, differing=differing)
        return {wwid: values for mark, values in found.items() for wwid in self.luns_of([mark])}

    @cached_property
    def unlisted(self) -> Mapping[str, Collection[str]]:
        """For each node whose `wwids` file was read, the LUNs of its maps that the file lacks."""
        texts = ((node, each.traits.get(examination.UNLISTED)) for node, each in self.results.items())
        return {node: self.luns_of(examination.split(text.partition("=")[0])) for node, text in texts if text}

    @cached_property
    def broken(self) -> tuple[Broken, ...]:
        """Every LUN that a node cannot fully use, unless a cause explains it."""
        known = self.noticed.cells if self.noticed else None
        return tuple(broken(self.columns, self.facts, self.expectations, (*self.causes, self.planned), known))

    @cached_property
    def provided(self) -> frozenset[str]:
        """The LUNs that need no entry: those of Proxmox VE's storages, and NVMe namespaces."""
        reported = reported_luns(self.columns.values())
        return self.namespaces.union(lun.wwid for luns in reported for lun in luns if lun.storages or lun.native)

    @cached_property
    def namespaces(self) -> frozenset[str]:
        """The LUNs whose paths the kernel of some node handles itself."""
        return frozenset[str]().union(
            *(of for each in self.columns.values() for of in (each.nvme.maps, each.nvme.had))
        )

    @cached_property
    def proxmox_nodes(self) -> list[str]:
        """The nodes on which Proxmox VE configures multipath."""
        return proxmox.active_on({node: column.published.values for node, column in self.columns.items()})

    def causes_of(self, code: str) -> Iterator[CauseEntry]:
        """Yield the causes with this finding."""
        return (cause for cause in self.causes if cause.kind not in OF_UNKNOWN and code_of(cause) == code)

    @cached_property
    def explained(self) -> Effects:
        """The LUNs on each node that have fewer paths because of a cause."""
        return effects((*self.causes, self.planned), "fewer-paths", "no-path")

    def affected(self, code: str, subject: str | None) -> tuple[Affected, ...]:
        """Return the LUNs and nodes of a finding. `subject` None: all of them, but a cause must be named."""
        if code in OF_CAUSES:
            causes = (cause for cause in self.causes_of(code) if subject_of(cause) == subject)
            return tuple(Affected(frozenset(cause.nodes), frozenset(cause.luns)) for cause in causes)
        nodes: dict[str, set[str]] = {}
        for each in self.broken:
            if each.code == code and subject in (None, "cluster", each.wwid, each.node):
                nodes.setdefault(each.wwid, set()).add(each.node)
        groups: dict[frozenset[str], set[str]] = {}
        for wwid, of in nodes.items():
            groups.setdefault(frozenset(of), set()).add(wwid)
        return tuple(Affected(of, frozenset(luns)) for of, luns in groups.items())

    @property
    def nodes(self) -> list[str]:
        """The names of all nodes with any data."""
        return in_order({*self.columns, *self.facts})

    def maps(self, luns: Collection[str] | None = None) -> Iterator[NodeMap]:
        """Yield the maps of these LUNs on every node, as examined there or else as reported. Skips doubtful reports.

        Without `luns`, it may skip those on which all nodes agree.
        """
        chosen = self.noticed.disputed if luns is None and self.noticed else luns
        ordered = None if chosen is None else sorted(chosen)
        for node in self.nodes:
            facts, column = self.facts.get(node), self.columns.get(node)
            if facts is not None and facts.maps is not None:
                known = (each for each in facts.maps if each.listed is not None)
                for each in (each for each in known if chosen is None or each.wwid in chosen):
                    yield NodeMap(
                        node, each.wwid, each.name, each.size, each.paths_active, each.paths_total, each.flags
                    )
            for source in column.sources if column else ():
                is_examined = column and source is column.dm and facts is not None and facts.maps is not None
                if column and source.doubt is None and not is_examined:
                    wanted = source.maps if ordered is None else ordered
                    yield from _reported(column, filter(source.maps.__contains__, wanted))

    def flagged(self, flag: str, but: Mapping[str, Collection[str]] = {}) -> Iterator[NodeMap]:
        """Yield every map with a flag, `but` not those of these LUNs by node."""
        if self.noticed is None:
            yield from (each for each in self.maps() if flag in each.flags and each.wwid not in but.get(each.node, ()))
            return
        for node, column in sorted(self.columns.items()):
            luns = {wwid for wwid, cell in self.noticed.cells.get(node, {}).items() if flag in cell.flags}
            yield from _reported(column, sorted(luns.difference(but.get(node, ()))))

    def aliases(self) -> dict[str, str]:
        """Return the names of LUNs by WWID, if all nodes use the same name."""
        return self.noticed.aliases if self.noticed else self._aliases

    @cached_property
    def labels(self) -> Mapping[str, str]:
        """What texts call LUNs, by WWID: the name that an admin gave, or else the alias."""
        given = self.notes.lun_names
        return self.aliases() | given if given else self.aliases()

    @cached_property
    def _aliases(self) -> dict[str, str]:
        names: dict[str, set[str]] = {}
        for map_ in self.maps():
            if map_.name:
                names.setdefault(map_.wwid, set()).add(map_.name)
        return {wwid: min(of) for wwid, of in names.items() if len(of) == 1 and of != {wwid}}


def lacking(facts: NodeFacts) -> frozenset[str]:
    """Return the needs of rules that these facts do not meet, or only in part."""
    unread = {each.what for each in facts.unexamined}
    asked = [disk for disk in facts.disks or () if disk.map and disk.device.startswith("sd")]
    lacks: Mapping[Need, object] = {
        "maps": facts.maps is None,
        "disks": facts.disks is None or "disks" in unread,
        "lvm": "LVM" in unread or facts.lvm_skipped,
        "files": any(what.endswith((".conf", "conf.d")) for what in unread),
        "wwids": facts.wwids is None,
        "effective": facts.effective is None,
        "answers": facts.disks is None or (asked and not any(disk.answered for disk in asked)),
    }
    return frozenset(need for need, is_lacking in lacks.items() if is_lacking)


def code_of(cause: CauseEntry) -> str:
    """Return the code of the finding about a cause."""
    if cause.kind in ("lun", "path"):
        return "lun-not-served"
    if cause.kind == LOGIN:
        return "not-logged-in"
    if any(each.effect == "stalled" for each in cause.cells):
        return "io-stalled"
    if cause.slowness:
        return "part-slow"
    return "part-unsteady" if cause.state == "unsteady" else "part-down"


def subject_of(cause: CauseEntry) -> str:
    """Return the subject of the finding about a cause."""
    return shortened(cause.id, SUBJECT_LIMIT)


def _targets(column: Column | None, wwid: str) -> Iterator[str]:
    """Yield the target ports at which a node has or had a LUN."""
    if column and (report := column.published.fabric) and (wwids := column.counted_by(report)):
        for profile in (profile for profile, luns in profiles_of(report, wwids) if wwid in luns):
            over = zip(report.nexuses, profile, strict=True)
            yield from (report.targets[target].name for (_, target, _), letter in over if letter != NO_PATH)


def _reported(column: Column, luns: Iterable[str]) -> Iterator[NodeMap]:
    for wwid in filter(column.maps.__contains__, luns):
        map_, detail = column.maps[wwid], column.details.get(wwid)
        name = column.name_of(wwid) or (wwid if column.published.has_names else None)
        flags = detail.flags if detail else ()
        yield NodeMap(column.node, wwid, name, map_.size, map_.paths_active, map_.paths_total, flags)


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
    #: The remedy while the allowlist is empty, if it differs.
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
    #: The result of `status --one-line` and the seconds before an alert, if they do not follow from the severity.
    plugin: Plugin | None = None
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

    def findings(self, examined: Examined, aliases: Mapping[str, str]) -> Iterator[tuple[Finding, Mute | None]]:
        """Yield each finding with its mute. `aliases` are those of `examined`."""
        return ((self.finding(match, aliases, examined.notes), match.mute) for match in self.matches(examined))

    def matches(self, examined: Examined) -> Iterator[Match]:
        """Yield each match with its mute, including those that nodes published."""
        codes = {self.code, *self.muted_with}
        mutes = [each for each in examined.mutes if each.code in codes]
        for match in self._found(examined):
            if self.is_of_allowlist and match.subject not in examined.configuration.wwids:
                continue
            planned = self._as_planned(match, examined.planned)
            subject = shortened(match.subject, SUBJECT_LIMIT)
            found = self.with_remedy(
                planned if subject == match.subject else replace(planned, subject=subject), examined
            )
            covering = (each for each in mutes if self._is_covered(found, each))
            yield replace(found, mute=found.mute or next(covering, None)) if mutes else found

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
                names = {key: name for key, name in each.names.items() if key in _FILLED_BY_NODES}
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
        is_same = not mute.evidence or examination.mark(shortened(match.seen, _SEEN_LIMIT)) in mute.evidence
        return is_meant and is_same and mute.accepts(self.shown(match.severity), match.nodes, luns)

    def shown(self, severity: Severity | None) -> Severity:
        """Return the severity of a match outside of the doctor."""
        return max(severity or self.severity, self.ceiling, key=SEVERITIES.index)

    def _as_planned(self, match: Match, planned: Planned) -> Match:
        """Return a match as `info` if maintenance explains it."""
        nodes: Collection[str] = planned.nodes if REBOOT in self.groups else ()
        if self.code == "nvme-controller-gone":  # the loss of any other controller is also a cause
            nodes = {node for each in planned.cells for node in each.nodes}
        return replace(match, severity="info", is_planned=True) if match.subject in nodes else match

    def with_remedy(self, match: Match, examined: Examined) -> Match:
        """Return a match with the remedy for an audit, or for NVMe namespaces if it has no other LUNs."""
        luns = [each.wwid for each in match.broken] or [match.subject]
        remedy = self.for_nvme if self.for_nvme and examined.namespaces.issuperset(luns) else ""
        if self.without_allowlist and not examined.configuration.wwids:
            remedy = self.without_allowlist
        if examined.captures is not None and not match.remedy and not (remedy and "`pathfleet " not in remedy):
            remedy = self.without_agent
        return replace(match, remedy=filled(remedy, match)) if remedy else match

    def finding(self, match: Match, aliases: Mapping[str, str], notes: Notes = NO_NOTES) -> Finding:
        """Return the finding of a match."""
        alias = aliases.get(match.subject) if match.kind == "lun" else None
        return Finding(
            self.code,
            match.severity or self.severity,
            match.kind,
            match.subject,
            match.nodes,
            shortened(match.seen, _SEEN_LIMIT),
            match.meaning or self.meaning,
            match.remedy or filled(self.remedy, match),
            alias and shortened(alias, 128),
            advice=self.is_advice or match.is_advice,
            name=notes.lun_name(match.subject) if match.kind == "lun" else None,
        )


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


def rule(
    code: str, severity: Severity, meaning: str, remedy: str, **more: Unpack[RuleOptions]
) -> Callable[[Callable[[Examined], Iterator[Match]]], Rule]:
    """Turn a function that finds matches into a rule."""
    return lambda find: Rule(code, severity, meaning, remedy, find, **more)


def filled(remedy: str, match: Match) -> str:
    """Replace the placeholders of a remedy with plain names. Others stay."""
    names = dict(match.names)
    if match.kind == "lun":
        names["WWID"] = match.subject
    if len(match.nodes) == 1:
        names["NODE"] = match.nodes[0]
    for placeholder, name in names.items():
        if placeholder.isupper() and placeholder.isalnum() and is_plain(name):
            remedy = re.sub(rf"\b{placeholder}\b", name, remedy)
    return remedy


def is_plain(name: str) -> bool:
    """Return whether a name is safe to paste into a root shell."""
    return _PLAIN.fullmatch(name) is not None


def listed(names: Iterable[str]) -> str:
    """Join names with commas. A long list is cut."""
    names = [shortened(name, 100) for name in names]
    more = len(names) - _NAMES_SHOWN
    return ", ".join(names[:_NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")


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
