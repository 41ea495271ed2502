"""Collect what a node has published about its next boot.

The `examination` is the node's own check of its setup, and includes the prediction.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator

from pathfleet.core.fabric.impact.reboot import LossSinceBoot, RebootingNode
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.fabric.model.untried import with_luns
from pathfleet.core.matrix.column import Column
from pathfleet.core.report import proxmox
from pathfleet.core.report.examination import Examination, mark, split


def next_boot(column: Column, graph: Graph) -> RebootingNode:
    """Return a node's prediction for its next boot, with the logins, maps and paths that it lacks already."""
    examination = column.published.examination
    wwids = {*column.maps, *column.had}
    return RebootingNode(
        node=column.node,
        luns=wwids,
        boot=examination.boot if examination else None,
        doubt=_doubt(column),
        left_out=_without_login(examination, wwids) if examination else None,
        unmapped=list(_without_map(examination, wwids)) if examination else [],
        down=_luns_with_lost_paths(column.node, graph),
        is_managed=_is_managed(column),
    )


def _is_managed(column: Column) -> bool:
    applied = column.published.applied
    return bool(applied and applied.digest) or bool(proxmox.active_on({column.node: column.published.values}))


def _doubt(column: Column) -> str:
    """Return why the prediction of a node is missing or may be outdated, empty if it is reliable."""
    examination = column.published.examination
    info = column.published.info
    if not column.online or column.is_unheard or column.has_stopped or column.proxmox_reports:
        return "no agent reports"
    if examination is None and info and not info.outdated:
        return "the first examination has not finished"
    if examination is None or examination.boot is None:
        return "its release of pathfleet does not examine that, or cannot read its files"
    missing_logins = examination.not_logged_in
    if missing_logins and missing_logins.changed:  # their setup was repaired, but not tried
        return "some paths are missing since its last restart, and only a login shows whether they work"
    return ""


def _without_login(examination: Examination, wwids: Collection[str]) -> LossSinceBoot | None:
    """Return the LUNs that lack paths because the last boot skipped logins, which the next boot will skip too.

    Return None if it skipped none, or if the setup was repaired since.
    """
    missing_logins = examination.not_logged_in
    if missing_logins is None:
        return None
    is_setup_repaired = missing_logins.changed
    if is_setup_repaired:
        return None
    wwid_checksums = (login.luns for login in missing_logins.lacking)
    luns = _wwids_with_marks(wwids, wwid_checksums)
    return LossSinceBoot(luns, missing_logins.faults)


def _without_map(examination: Examination, wwids: Collection[str]) -> Iterator[LossSinceBoot]:
    """Yield the LUNs that got no map at the last boot and will get none at the next, grouped by their faults."""
    for unmapped in examination.not_mapped:
        wwid_checksums = unmapped.luns
        luns = _wwids_with_marks(wwids, [wwid_checksums])
        yield LossSinceBoot(luns, with_luns(unmapped.faults, luns))


def _wwids_with_marks(wwids: Collection[str], joined_marks: Iterable[str]) -> tuple[str, ...]:
    """Return the WWIDs whose marks, which are short checksums, occur in any of these strings."""
    marks = set[str]()
    for text in joined_marks:
        marks.update(split(text))
    return tuple(sorted(wwid for wwid in wwids if mark(wwid) in marks))


def _luns_with_lost_paths(node: str, graph: Graph) -> list[str]:
    """Return the WWIDs that have a path on this node which needs a repair."""
    wwids = set[str]()
    for group in graph.groups_near(graph.of_node(node)):
        if path_states.lost(group, graph):
            wwids.update(group.luns)
    return sorted(wwids)
