"""Findings of the doctor: the facts that a rule examines and the findings that it returns.

The rules are in `core.doctor.rules`, one function each. Text from nodes is untrusted. It is shortened, and becomes
part of a command only if it is a plain name.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.doctor.broken import Broken, Effects, broken, effects
from pathfleet.core.doctor.mutes import OF_CAUSES, Affected, Mute
from pathfleet.core.fabric.document import OF_UNKNOWN, CauseEntry
from pathfleet.core.fabric.maintenance import Planned
from pathfleet.core.facts import NodeFacts
from pathfleet.core.matrix.column import Column, reported_luns
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.matrix import Cell
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.report import proxmox
from pathfleet.core.storage.storagecfg import Storages
from pathfleet.core.typed import in_order

Severity = Literal["error", "warning", "info"]
Kind = Literal["cluster", "node", "lun", "storage", "cause"]

SEVERITIES: tuple[Severity, ...] = ("error", "warning", "info")

SUBJECT_LIMIT = 256
_SEEN_LIMIT = 600
_NAMES_SHOWN = 6
#: Findings that are one alert, so that a mute of one covers the others.
_MUTED_TOGETHER = (
    ("daemon-not-running", "daemon-cannot-tell"),
    ("node-not-reporting", "report-stale", "node-unknown"),
)
#: Findings about a node that stops or starts.
_OF_REBOOT = (*_MUTED_TOGETHER[0], *_MUTED_TOGETHER[1], "executor-not-running", "last-report-failed")
#: For NVMe namespaces, these replace remedies with commands for SCSI or multipathd.
_NVME_REMEDIES = {
    "luns-failed": "Run `pathfleet node NODE --paths` to see the controllers and ANA states. Check network and array.",
    "luns-missing": "Check that the array maps the namespace to the host NQN of NODE, and that `nvme list-subsys` "
    "there has its subsystem. If you removed the namespace on purpose, run `pathfleet baseline accept WWID`.",
    "luns-read-only": "If that is not intended, remove the write protection on the array.",
    "size-differs": "Run `pathfleet storage grow WWID`.",
}
#: Names that are safe to paste into a root shell.
_PLAIN = re.compile(r"[A-Za-z0-9_][A-Za-z0-9._:+-]{0,127}")


class Match(Struct, frozen=True):
    """One match of a rule. `subject`: a node, WWID, storage, cause or `cluster`. `seen`: the evidence.

    `names` has values for placeholders of the remedy, such as `DEV`. `mute` is set by rules about several LUNs and
    about causes. A cause has its own `severity` and `remedy`. `broken`: the cells of a rule about several LUNs.
    `detail`: its evidence without their number and nodes. `is_planned`: a maintenance window explains it.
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


class Finding(Struct, frozen=True, rename="kebab"):
    """A problem with its evidence, meaning and remedy. `subject`: a node, WWID, storage, cause or `cluster`.

    `alias`: the name of the LUN, if all nodes use the same one.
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
        """What findings share that are listed together. Each cause and each NVMe connect has its own remedy."""
        is_own = self.kind == "cause" or self.code == "nvme-controller-gone"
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

    `cells`, by node and WWID, are not optimal or have flags. Nodes disagree on `disputed` LUNs.
    """

    cells: dict[str, dict[str, Cell]] = {}
    disputed: set[str] = set()
    aliases: dict[str, str] = {}


class Examined(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """Everything that the rules examine, at `now` (epoch seconds).

    `columns`: what nodes published. `causes`: what broke in the SAN. `facts`: what nodes examined for the doctor,
    newer and with more detail. `digest`: of the configuration that nodes must apply, None without one, "" if unknown.
    `on_proxmox`: the store is that of Proxmox VE. `by_proxmox`: Proxmox VE configures multipath instead of pathfleet.
    `store_trouble`: why the store does not work. `mutes`: active ones, those that end last come first.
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

    def maps(self) -> Iterator[NodeMap]:
        """Yield every map on every node, as examined there or else as reported. Skips doubtful reports."""
        for node in self.nodes:
            facts, column = self.facts.get(node), self.columns.get(node)
            if facts is not None and facts.maps is not None:
                for each in facts.maps:
                    yield NodeMap(
                        node, each.wwid, each.name, each.size, each.paths_active, each.paths_total, each.flags
                    )
            for source in column.sources if column else ():
                is_examined = column and source is column.dm and facts is not None and facts.maps is not None
                if column and source.doubt is None and not is_examined:
                    luns = sorted(self.noticed.disputed) if self.noticed else source.maps
                    yield from _reported(column, filter(source.maps.__contains__, luns))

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
        if self.noticed:
            return self.noticed.aliases
        names: dict[str, set[str]] = {}
        for map_ in self.maps():
            if map_.name:
                names.setdefault(map_.wwid, set()).add(map_.name)
        return {wwid: min(of) for wwid, of in names.items() if len(of) == 1 and of != {wwid}}


def code_of(cause: CauseEntry) -> str:
    """Return the code of the finding about a cause."""
    if cause.kind in ("lun", "path"):
        return "lun-not-served"
    if cause.slowness:
        return "part-slow"
    return "part-unsteady" if cause.state == "unsteady" else "part-down"


def subject_of(cause: CauseEntry) -> str:
    """Return the subject of the finding about a cause."""
    return shortened(cause.id, SUBJECT_LIMIT)


def _reported(column: Column, luns: Iterable[str]) -> Iterator[NodeMap]:
    for wwid in filter(column.maps.__contains__, luns):
        map_, detail = column.maps[wwid], column.details.get(wwid)
        name = column.name_of(wwid) or (wwid if column.published.has_names else None)
        flags = detail.flags if detail else ()
        yield NodeMap(column.node, wwid, name, map_.size, map_.paths_active, map_.paths_total, flags)


class Rule(Struct, frozen=True):
    """A problem that the doctor detects. `remedy` has placeholders, such as NODE and WWID."""

    code: str
    severity: Severity
    meaning: str
    remedy: str
    find: Callable[[Examined], Iterator[Match]]

    def findings(self, examined: Examined, aliases: Mapping[str, str]) -> Iterator[tuple[Finding, Mute | None]]:
        """Yield each finding with its mute. `aliases` are those of `examined`."""
        return ((self.finding(match, aliases), match.mute) for match in self.matches(examined))

    def matches(self, examined: Examined) -> Iterator[Match]:
        """Yield each match with its mute."""
        codes = next((each for each in _MUTED_TOGETHER if self.code in each), (self.code,))
        for match in (self._as_planned(each, examined.planned) for each in self.find(examined)):
            subject = shortened(match.subject, SUBJECT_LIMIT)
            covering = (each for each in examined.mutes for code in codes if each.covers(code, subject, match.nodes))
            yield replace(
                self._for_namespaces(match, examined), subject=subject, mute=match.mute or next(covering, None)
            )

    def _as_planned(self, match: Match, planned: Planned) -> Match:
        """Return a match as `info` if maintenance explains it."""
        nodes: Collection[str] = planned.nodes if self.code in _OF_REBOOT else ()
        if self.code == "nvme-controller-gone":  # the loss of any other controller is also a cause
            nodes = {node for each in planned.cells for node in each.nodes}
        return replace(match, severity="info", is_planned=True) if match.subject in nodes else match

    def _for_namespaces(self, match: Match, examined: Examined) -> Match:
        """Return a match with the remedy for NVMe namespaces, if it has no other LUNs."""
        remedy = _NVME_REMEDIES.get(self.code)
        if remedy and examined.namespaces.issuperset([each.wwid for each in match.broken] or [match.subject]):
            return replace(match, remedy=_filled(remedy, match))
        return match

    def finding(self, match: Match, aliases: Mapping[str, str]) -> Finding:
        """Return the finding of a match."""
        alias = aliases.get(match.subject) if match.kind == "lun" else None
        return Finding(
            self.code,
            match.severity or self.severity,
            match.kind,
            match.subject,
            match.nodes,
            shortened(match.seen, _SEEN_LIMIT),
            self.meaning,
            match.remedy or _filled(self.remedy, match),
            alias and shortened(alias, 128),
        )


def rule(
    code: str, severity: Severity, meaning: str, remedy: str
) -> Callable[[Callable[[Examined], Iterator[Match]]], Rule]:
    """Turn a function that finds matches into a rule."""
    return lambda find: Rule(code, severity, meaning, remedy, find)


def _filled(remedy: str, match: Match) -> str:
    """Replace the placeholders of a remedy with plain names. Others stay."""
    names = dict(match.names)
    if match.kind == "lun":
        names["WWID"] = match.subject
    if len(match.nodes) == 1:
        names["NODE"] = match.nodes[0]
    for placeholder, name in names.items():
        if _PLAIN.fullmatch(name):
            remedy = re.sub(rf"\b{placeholder}\b", name, remedy)
    return remedy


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
