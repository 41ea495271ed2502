"""Build the graph of the SAN from the reports of all nodes, and reuse what has not changed since the last graph.

The *share* of a node is what its reported connections and LUNs add to the graph.
Connections are numbered node by node. For example, if the first node has four, the second has the `start` 4.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from itertools import chain
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.cabling import Cabling, target_names
from pathfleet.core.fabric.model.connections import connected_initiators, node_connections, with_parents
from pathfleet.core.fabric.model.graph import (
    ConnectionOutage,
    Gap,
    Graph,
    LunGroup,
    ReportedSan,
    Reusable,
    set_of,
    union,
)
from pathfleet.core.fabric.model.lun_groups import gaps, lun_groups
from pathfleet.core.fabric.model.parts import Connection, ConnectionSet
from pathfleet.core.fabric.model.timeline import Timeline, node_outages, watched_spans
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.examination import mark, split
from pathfleet.core.report.fabric import Impaired
from pathfleet.core.report.notes import NO_NOTES, Notes

_Item = TypeVar("_Item")


class _Measurements(Struct, frozen=True):
    """The share of one node in the fields of `Graph` with these names."""

    current: ConnectionSet = 0
    impaired: tuple[Impaired, ...] = ()
    last_slow: ConnectionSet = 0
    even: ConnectionSet = 0
    stalled: ConnectionSet = 0
    silent: ConnectionSet = 0
    stuck: tuple[tuple[str, ConnectionSet], ...] = ()
    pauses: tuple[tuple[int, int | None], ...] = ()
    waiting_disks: tuple[tuple[str, str], ...] = ()
    resumed: tuple[tuple[int, int], ...] = ()
    replaced: ConnectionSet = 0


class _NodeShare(Struct, frozen=True):
    """The share of one node in the graph. `start` is the number of its first connection."""

    reported: ReportedSan
    start: int
    connections: tuple[Connection, ...]
    groups: tuple[LunGroup, ...]
    disks: tuple[tuple[UsedDisk, ConnectionSet], ...]
    gaps: tuple[Gap, ...]
    outages: tuple[ConnectionOutage, ...]
    measurements: _Measurements


class _Pieces(Reusable):
    """The pieces of one graph. They never change and refer to no graph, so old graphs are freed."""

    def __init__(self, cabling: Cabling, shares: Mapping[str, _NodeShare], timeline: Timeline) -> None:
        self.cabling = cabling
        self.shares = shares
        self.timeline = timeline


def build(
    reported_connections: Iterable[ReportedSan], notes: Notes = NO_NOTES, *, previous: Graph | None = None
) -> Graph:
    """Return the graph of all published connections.

    `previous` only saves time, and can be any graph. If no part has changed, both graphs share one `parts` object.
    """
    if previous and isinstance(previous.reusable, _Pieces):
        before = previous.reusable
    else:
        before = _Pieces(Cabling(), {}, Timeline())
    cabling = before.cabling.updated(sorted(reported_connections, key=lambda reported: reported.node), notes)
    shares = _node_shares(cabling, before)
    timeline = before.timeline.updated({node: share.outages for node, share in shares.items()})
    return _assemble(_Pieces(cabling, shares, timeline))


def _node_shares(cabling: Cabling, before: _Pieces) -> dict[str, _NodeShare]:
    """Return the share of each node. Unchanged shares are reused, but a renamed target port rebuilds all."""
    names = target_names(cabling.ports)
    old_names = target_names(before.cabling.ports)
    has_renamed_port = any(names[portal] != old_names[portal] for portal in names.keys() & old_names.keys())
    reusable = {} if has_renamed_port else before.shares
    shares = {}
    start = 0
    for reported in cabling.reported_connections:
        share = reusable.get(reported.node)
        if share is None or share.reported is not reported or share.start != start:
            share = _node_share(reported, start, names, share)
        shares[reported.node] = share
        start += len(share.connections)
    return shares


def _node_share(reported: ReportedSan, start: int, names: Mapping[str, str], old: _NodeShare | None) -> _NodeShare:
    """Return the share of a node whose first connection has the number `start`. `names`: those of target ports."""
    groups = tuple(lun_groups(reported, start))
    disks = []
    for disk in reported.report.bare:
        connection = 1 << (start + disk.over)
        disks.append((UsedDisk(reported.node, disk.device, disk.users, disk.wwid), connection))
    outages = tuple(node_outages(reported, start))
    if old and old.outages == outages:  # the timeline keeps the old objects, so a copy would only take memory
        outages = old.outages
    return _NodeShare(
        reported=reported,
        start=start,
        connections=tuple(node_connections(reported, names)),
        groups=groups,
        disks=tuple(disks),
        gaps=tuple(gaps(reported, start)),
        outages=outages,
        measurements=_measurements(reported, groups, start),
    )


def _assemble(pieces: _Pieces) -> Graph:
    """Return the graph that joins the cabling, the shares of all nodes and their outages."""
    ports = pieces.cabling.ports
    reported_connections = pieces.cabling.reported_connections
    current_reports = [reported for reported in reported_connections if reported.current]
    shares = pieces.shares.values()
    current_shares = [share for share in shares if share.reported.current]
    measured = [share.measurements for share in shares]
    return Graph(
        # cabling
        connections=_concatenate(share.connections for share in shares),
        parts=pieces.cabling.parts,
        initiators=with_parents(connected_initiators(reported_connections, ports.fabric_of)),
        targets=ports.targets,
        fabric_of=ports.fabric_of,
        array_of=ports.array_of,
        aliases=ports.aliases,
        notes=ports.notes,
        # storage
        luns=_concatenate(share.groups for share in current_shares),
        last_luns=_concatenate(share.groups for share in shares if not share.reported.current),
        disks=_concatenate(share.disks for share in current_shares),
        gaps=_concatenate(share.gaps for share in current_shares),
        left_out={reported.node: reported.left_out for reported in current_reports if reported.left_out},
        waiting={reported.node: reported.stalled for reported in current_reports if reported.stalled},
        stall_ages={reported.node: reported.report.stall_age for reported in current_reports},
        replaced=union(node.replaced for node in measured),
        # measurements
        current=union(node.current for node in measured),
        impaired=_concatenate(node.impaired for node in measured),
        last_slow=union(node.last_slow for node in measured),
        even=union(node.even for node in measured),
        stalled=union(node.stalled for node in measured),
        silent=union(node.silent for node in measured),
        stuck=_concatenate(node.stuck for node in measured),
        waiting_disks=frozenset(_concatenate(node.waiting_disks for node in measured)),
        pauses=dict(_concatenate(node.pauses for node in measured)),
        resumed=dict(_concatenate(node.resumed for node in measured)),
        # the past
        outages=pieces.timeline.outages,
        watched=watched_spans(reported_connections),
        reusable=pieces,
    )


def _concatenate(lists: Iterable[Iterable[_Item]]) -> tuple[_Item, ...]:
    """Return the items of all lists in their order."""
    return tuple(chain.from_iterable(lists))


def _measurements(reported: ReportedSan, groups: Iterable[LunGroup], start: int) -> _Measurements:
    """Return what a node has measured, with its connections numbered from `start` as in the graph.

    A *verdict* says that a connection is slow, or that an error `counter` of one of its ports grows.
    Error counters count while the node reports. Slowness is measured on paths, so it also needs known paths.
    A slow connection whose paths are unknown now goes to `last_slow`.
    """
    report = reported.report
    verdicts = [replace(verdict, over=start + verdict.over) for verdict in report.impaired]
    slow = set_of(verdict.over for verdict in verdicts if not verdict.counter)
    if not reported.current:
        return _Measurements(last_slow=slow)

    connections = set_of(range(len(report.nexuses))) << start
    reports_all_luns = not reported.lacks
    with_known_paths = connections if reports_all_luns else union(group.paths for group in groups)
    valid_verdicts = [verdict for verdict in verdicts if verdict.counter or with_known_paths & (1 << verdict.over)]
    as_fast_as_siblings = set_of(report.even) << start
    waiting_marks = set(split(report.waiting))
    waiting_disks = tuple((reported.node, disk.device) for disk in report.bare if mark(disk.device) in waiting_marks)
    return _Measurements(
        current=connections,
        impaired=tuple(valid_verdicts),
        last_slow=slow & ~with_known_paths,
        even=as_fast_as_siblings & with_known_paths,
        stalled=set_of(report.stalled) << start,
        silent=set_of(report.silent) << start,
        stuck=tuple((lun.wwid, set_of(lun.over) << start) for lun in report.stuck if lun.wwid in reported.stalled),
        pauses=tuple(enumerate(report.pauses, start)),
        waiting_disks=waiting_disks,
        resumed=tuple((start + place, age) for place, age in report.resumed),
        replaced=set_of(report.replaced) << start,
    )
