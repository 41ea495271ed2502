"""The last known paths of nodes whose paths are unknown now. They can forbid work on a part, but never allow it.

A map is *unreadable* if the node has or had it, but the node's last report of its paths lacks the WWID.
A *path pattern* has the path states of a LUN, one letter for each connection: `uu` is two usable paths.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.causes.flapping import flapping
from pathfleet.core.fabric.impact.answer import Answer, Impact, harmful_losses, nodes_of
from pathfleet.core.fabric.impact.impact import answers, impact
from pathfleet.core.fabric.impact.removal import nodes_in_maintenance
from pathfleet.core.fabric.impact.residents import last_disks, last_users, luns_used_by, narrowed_to
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, ReportedSan, members, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.lun_groups import group_of, with_empty_paths
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.examination import mark, split
from pathfleet.core.report.fabric import FabricReport, path_patterns_of
from pathfleet.core.report.report import NO_MAP, MapReport
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed


class LastKnown:
    """The LUNs and disks that the graph leaves out, because their node is silent or cannot read them now.

    Each of the `nodes` comes with the maps that it had. On a node in maintenance, only the LUNs in use matter.
    """

    def __init__(
        self,
        graph: Graph,
        nodes: Iterable[tuple[ReportedSan, Host, Mapping[str, MapReport]]],
        causes: Sequence[Cause],
        now: float,
    ) -> None:
        """Build a second graph from the last reports of `nodes`, so that the usual impact check can run on it."""
        in_maintenance = nodes_in_maintenance(graph)
        groups: list[LunGroup] = []
        disks: list[tuple[UsedDisk, ConnectionSet]] = []
        treated_as_current = graph.current
        for reported, host, former_maps in nodes:
            connections = graph.of_node(host.node)
            if not connections:
                continue
            treated_as_current |= connections
            last_groups = _last_groups(reported, host, former_maps, graph)
            if host.node in in_maintenance:
                groups += _only_in_use(last_groups, host)
            else:
                groups += last_groups
            if not reported.current:  # otherwise the graph has its disks already
                disks += last_disks(host.node, reported.report.bare, graph)

        self._causes = causes
        #: The SAN with only these LUNs and disks, as if their reports were current. None if there are none.
        self._graph: Graph | None = None
        if groups or disks:
            as_if_current = replace(graph, current=treated_as_current)
            unsteady = _last_unsteady(as_if_current, now)
            self._graph = replace(as_if_current, luns=tuple(groups), disks=tuple(disks), gaps=(), unsteady=unsteady)

    def refusals(self, parts: Iterable[Part]) -> Mapping[str, Answer]:
        """Return the answer `no` for each of these parts that the LUNs need, by id."""
        if self._graph is None:
            return {}
        by_part = answers(self._graph, parts, self._causes, unknown=())
        return {part_id: answer for part_id, answer in by_part.items() if answer == "no"}

    def added_to(self, found: Impact, parts: Sequence[Part]) -> Impact:
        """Return the answer `found` with the losses of these LUNs, if they forbid the work."""
        if self._graph is None:
            return found
        by_last_reports = impact(self._graph, parts, self._causes)
        if by_last_reports.answer != "no":
            return found
        return replace(
            found,
            answer="no",
            reason=found.reason if found.answer == "no" else _as_last_reported(by_last_reports),
            lost=found.lost + by_last_reports.lost,
            standby=found.standby + by_last_reports.standby,
            unsteady=found.unsteady + by_last_reports.unsteady,
            pathless=found.pathless + by_last_reports.pathless,
            disks=found.disks + by_last_reports.disks,
            repair_first=tuple(dict.fromkeys(found.repair_first + by_last_reports.repair_first)),
        )


def _as_last_reported(refusal: Impact) -> str:
    """Return the reason of a refusal, with the nodes on whose old reports it rests."""
    nodes = nodes_of(harmful_losses(refusal)) | {disk.node for disk in refusal.disks}
    source = f" by {listed(in_order(nodes))}" if nodes else ""
    return f"{refusal.reason} (as last reported{source})"


def _last_unsteady(graph: Graph, now: float) -> ConnectionSet:
    """Return the connections that flap, or were slow when they were last measured."""
    through_flapping_parts = union(part.through for part in flapping(graph, now))
    return through_flapping_parts | graph.last_slow


def _only_in_use(groups: Iterable[LunGroup], host: Host) -> Iterable[LunGroup]:
    """Return the groups with only the LUNs that the node last used, or unchanged if its users are unknown."""
    users = last_users(host)
    return groups if users is None else narrowed_to(luns_used_by(users), groups)


def _last_groups(
    reported: ReportedSan, host: Host, former_maps: Mapping[str, MapReport], graph: Graph
) -> Iterator[LunGroup]:
    """Yield the LUNs of a node that the graph leaves out, grouped by their last reported paths."""
    first_connection = next(members(graph.of_node(host.node)))
    for path_pattern, luns in _left_out_path_patterns(reported, host, former_maps):
        group = group_of(host.node, path_pattern, luns, first_connection)
        group = replace(group, returning=0)  # an old report cannot promise that a path is about to return
        yield from with_empty_paths(group, reported, first_connection)


def _left_out_path_patterns(
    reported: ReportedSan, host: Host, former_maps: Mapping[str, MapReport]
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield pairs of a path pattern and its WWIDs, for the LUNs of a stale report and for unreadable maps."""
    report = reported.report
    is_report_in_graph = reported.current and reported.wwids is not None
    if not is_report_in_graph:
        yield from path_patterns_of(report, reported.wwids or ())

    unreadable = _unreadable_maps(reported, {**former_maps, **host.maps})
    if not unreadable:
        return
    if _may_know_unreadable_maps(reported):
        yield from _last_path_patterns(unreadable, report)
    elif host.is_silent:
        # assume the best case: work that harms the maps even then must be refused
        all_paths_usable = "u" * len(report.nexuses)
        yield all_paths_usable, tuple(sorted(unreadable.values()))


def _unreadable_maps(reported: ReportedSan, maps: Mapping[str, MapReport]) -> dict[str, str]:
    """Return the WWIDs of the maps that a node's report of paths does not cover, by their marks (checksums)."""
    mapped = {wwid for wwid, map_ in maps.items() if map_.state != NO_MAP}
    return {mark(wwid): wwid for wwid in mapped.difference(reported.wwids or ())}


def _last_path_patterns(
    wwid_by_mark: Mapping[str, str], report: FabricReport
) -> Iterator[tuple[str, tuple[str, ...]]]:
    """Yield the path states that a node remembers of these unreadable maps, each as a path pattern with its WWIDs.

    A report names the LUNs of a path pattern by marks: checksums of WWIDs.
    """
    for path_pattern, marks in report.last:
        luns = sorted(wwid_by_mark[lun_mark] for lun_mark in split(marks) if lun_mark in wwid_by_mark)
        if luns or not marks:  # a path pattern without marks can belong to any of them
            yield path_pattern, tuple(luns)


def _may_know_unreadable_maps(reported: ReportedSan) -> bool:
    """Return whether a node may know the path states of its unreadable maps."""
    if reported.wwids is None:
        return True  # any path pattern in its report can belong to them
    has_remembered_states = bool(reported.report.last)
    is_report_incomplete = bool(reported.report.omitted)
    return has_remembered_states or is_report_incomplete
