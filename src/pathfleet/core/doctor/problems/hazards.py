"""The states of a node in which some commands do harm. Tasks of the executor refuse them, and remedies name them."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from typing import TYPE_CHECKING

from pathfleet.core.fabric.guards import Hazard
from pathfleet.core.maps.health import Flag, is_stranded
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.examination import mark, split

if TYPE_CHECKING:
    from pathfleet.core.facts.node_facts import NodeFacts
    from pathfleet.core.matrix.column import Column
    from pathfleet.core.matrix.matrix import Cell


#: The WWIDs of the LUNs of one node, by their hazard.
Hazards = Mapping[Hazard, Collection[str]]


def of_node(column: Column | None, facts: NodeFacts | None, troubled: Mapping[str, Cell]) -> Hazards | None:
    """Return the hazards that the report or the facts of a node show, None if its state is unknown."""
    if _is_unknown(column, facts):
        return None
    hazards = defaultdict[Hazard, set[str]](set)
    with_disks = _luns_with_disks(column, facts)
    for wwid, active, total, flags in _luns(column, facts, troubled):
        is_map = column is None or wwid not in column.nvme.maps
        if is_map and Flag.QUEUEING in flags:
            hazards[Hazard.QUEUEING].add(wwid)
            if is_stranded(total, has_disk=wwid in with_disks):
                hazards[Hazard.STRANDED].add(wwid)
        if Flag.QUEUEING in flags or Flag.SUSPENDED in flags:
            hazards[Hazard.BLOCKING].add(wwid)
        if is_map and active < total:
            hazards[Hazard.FAILED_PATH].add(wwid)
        if active == 1 or Flag.SINGLE_DOMAIN in flags:
            hazards[Hazard.LAST_PORT].add(wwid)
    if column and column.stalled:
        hazards[Hazard.BLOCKING].update(column.stalled)
        hazards[Hazard.STALLED] = set(column.stalled).difference(hazards.get(Hazard.QUEUEING, ()), column.nvme.maps)
    if pathless := _pathless_without_daemon(column, facts) - with_disks:
        hazards[Hazard.MAYBE_STRANDED] = pathless
    return dict(hazards)


def _pathless_without_daemon(column: Column | None, facts: NodeFacts | None) -> set[str]:
    """Return the LUNs whose maps have outlived multipathd, and have no disk or were last seen without a path."""
    if facts is not None:
        maps = facts.maps if facts.daemon == Daemon.NOT_RUNNING else None
        disks = {disk.device for disk in facts.disks or ()}
        return {map_.wwid for map_ in maps or () if disks.isdisjoint(map_.slaves)}
    if column is None or column.daemon != Daemon.NOT_RUNNING:
        return set()
    if column.published.info is None or not column.published.info.unchecked_maps:
        return set()
    failed_since = set(split(column.published.fabric.pathless)) if column.published.fabric else set()
    reports = {**column.dm.had, **column.dm.maps}
    return {wwid for wwid, report in reports.items() if not report.paths_active or mark(wwid) in failed_since}


def _is_unknown(column: Column | None, facts: NodeFacts | None) -> bool:
    if facts is not None and facts.daemon != Daemon.NOT_RESPONDING:
        return False
    if column is None:
        return facts is not None
    # multipathd ends all queueing when it stops (queue_without_daemon)
    return bool(column.doubt) and column.daemon not in (Daemon.NOT_RUNNING, Daemon.NOT_INSTALLED)


def _luns(
    column: Column | None, facts: NodeFacts | None, troubled: Mapping[str, Cell]
) -> Iterator[tuple[str, int, int, tuple[str, ...]]]:
    """Yield WWID, working paths, listed paths and flags of the LUNs that may have a hazard."""
    if facts:
        for map_ in facts.maps or ():
            if map_.flags or map_.paths_active < max(map_.paths_total, 2):
                yield map_.wwid, map_.paths_active, map_.paths_total, map_.flags
    if column:
        for wwid, cell in troubled.items():
            if report := column.maps.get(wwid):  # a cell also counts the paths that are gone
                yield wwid, report.paths_active, report.paths_total, cell.flags


def _luns_with_disks(column: Column | None, facts: NodeFacts | None) -> set[str | None]:
    """Return LUNs that are known to have a disk, even if their map lists none."""
    if facts and facts.disks is not None:
        return {disk.map or disk.wwid for disk in facts.disks}
    examination = column.published.examination if column else None
    matches = examination.matches if examination else ()
    return {match.subject for match in matches if match.code == "disk-outside-map"}
