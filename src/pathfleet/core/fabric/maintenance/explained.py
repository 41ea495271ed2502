"""Which outages, causes and degraded LUNs are planned, because maintenance windows explain them.

A *cause* is a failure in the SAN, and its *entry* is what the admin reads about it.
A *placed* window is a stored window with its parts and connections in the present graph. The *placement* has them all.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.maintenance.placement import PlacedWindow, Placement
from pathfleet.core.fabric.maintenance.window_status import PLANNED, STOP_REMEDY
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph
from pathfleet.core.fabric.model.ids import LOGIN
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.report.users import GROUP

_UNDO_ACTION: Final = "stop its maintenance, and bring it back"


def split_outage(outage: ConnectionOutage, placement: Placement) -> Iterator[ConnectionOutage]:
    """Yield the planned and the unplanned share of an outage.

    The loss of a connection is planned if it began while a window for that connection was active.
    """
    in_maintenance = 0
    window_id = None
    for placed in placement.windows:
        window = placed.window
        active_until = min(window.until, window.ended or math.inf)
        covered = placed.planned_down | placed.maybe_through_parts
        if window.start <= outage.start <= active_until and outage.over & covered:
            in_maintenance |= covered
            window_id = window.id
    planned = outage.over & in_maintenance
    unplanned = outage.over & ~in_maintenance
    if planned:
        yield replace(outage, over=planned, found=True, window=window_id)  # `found` does not count as flapping
    if unplanned:
        yield replace(outage, over=unplanned)


def planned_cells(placement: Placement) -> Iterator[Cells]:
    """Yield the LUNs that are degraded only because of active maintenance windows.

    A LUN must keep a working path, unless its whole node is in maintenance.
    This reads the paths, because a cause can end before its paths have returned.
    """
    if not placement.active:
        return
    graph = placement.graph
    for group in graph.luns:
        lacking = path_states.lacking(group, graph)
        if not lacking:
            continue
        unplanned = lacking & ~placement.planned_down
        if unplanned or group.marginal:  # these LUNs have a fault besides the maintenance
            continue
        if path_states.working(group, graph):
            yield Cells("fewer-paths", (group.node,), group.luns)
        elif group.node in placement.window_by_node:
            yield Cells("no-path", (group.node,), group.luns)


def mark_node_problem(entry: CauseEntry, placement: Placement, endangered_nodes: Collection[str]) -> CauseEntry:
    """Return a missing report or a broken multipathd as planned if its node is in maintenance, else unchanged.

    `endangered_nodes`: silent nodes whose guests may have no path, so that their silence is not harmless.
    """
    if entry.kind not in ("report", "daemon"):
        return entry
    if any(node in endangered_nodes for node in entry.nodes):
        return entry
    placed = placement.window_by_node.get(entry.nodes[0])
    return _as_planned(entry, placed.window) if placed else entry


def mark_cause(entry: CauseEntry, cause: Cause, placement: Placement, parts_seen_down: Collection[str]) -> CauseEntry:
    """Return the entry of a cause as planned if active windows explain all of it and it does no harm.

    Otherwise it keeps its severity, but an error about a part in maintenance mentions the window.
    `parts_seen_down` has the ids of the parts in maintenance that have been down. For example, if a switch has
    rebooted and one of its ports stays down, that port is marked as `not_back`.
    """
    explaining = _explaining_window(cause, placement)
    if explaining and _is_harmless(entry, placement):
        if _is_left_behind(cause, explaining, placement.graph, parts_seen_down):
            entry = replace(entry, not_back=True)
        return _as_planned(entry, explaining.window)
    window = _window_for_part(cause, placement)
    if window and entry.severity == "error":
        remedy = f"It is in maintenance. {STOP_REMEDY} {entry.remedy}"
        return replace(entry, action=_UNDO_ACTION, remedy=remedy, note=records.entry(window).purpose, in_window=True)
    return entry


def _window_for_part(cause: Cause, placement: Placement) -> Window | None:
    """Return the first active window that was started for the failed part itself, or for the fabric of a switch."""
    for placed in placement.active:
        if cause.part in placed.parts:
            return placed.window
        fabrics = [part.name for part in placed.parts if part.kind == "fabric"]
        if cause.part and cause.part.kind == "switch" and cause.part.of in fabrics:
            return placed.window
    return None


def _explaining_window(cause: Cause, placement: Placement) -> PlacedWindow | None:
    """Return the first active window that explains a cause, or None if any of its failures is unplanned."""
    if cause.state == "unsteady":  # a window plans only that parts are down
        return None
    planned = placement.planned_down
    if cause.part and _window_for_part(cause, placement):
        # work on a part can also take connections that hosts did not see run through it
        planned |= cause.part.maybe
    unplanned = cause.through & ~planned
    if unplanned:
        return None
    return next((placed for placed in placement.active if _explains(placed, cause)), None)


def _explains(placed: PlacedWindow, cause: Cause) -> bool:
    """Return whether the work of a maintenance window accounts for a cause."""
    is_for_all_luns = not cause.luns
    if is_for_all_luns and cause.part in placed.parts:  # the part in maintenance is itself down
        return True
    if cause.through & placed.failed_on_demand:  # a connection to LUNs on demand failed during the window
        return True
    return _worked_at_start(placed, cause)


def _worked_at_start(placed: PlacedWindow, cause: Cause) -> bool:
    """Return whether a failed path of a cause is taken out by a window, and still worked when that window began."""
    is_for_all_luns = not cause.luns
    failed_luns = set(cause.luns)
    failed_in_window = cause.through & placed.planned_down
    for paths_at_start, luns in placed.window.worked:
        concerns_luns = is_for_all_luns or not failed_luns.isdisjoint(luns)
        if concerns_luns and placed.connections_at(paths_at_start) & failed_in_window:
            return True
    return False


def _is_harmless(entry: CauseEntry, placement: Placement) -> bool:
    """Return whether a cause is harmless enough to be shown as planned.

    A warning always is. An error is harmless if it only cuts off unused LUNs on nodes in maintenance.
    """
    if entry.severity != "error":
        return True
    # a volume group alone does no I/O
    has_user_without_path = any(user.effect == "no-path" and user.kind != GROUP for user in entry.users)
    has_stall = any(cells.effect == "stalled" for cells in entry.cells)
    if has_user_without_path or has_stall or entry.disks:
        return False
    nodes_without_path: set[str] = set()
    for cells in entry.cells:
        if cells.effect == "no-path":
            nodes_without_path.update(cells.nodes)
    if not nodes_without_path:  # the error has another reason, such as a stall of unknown LUNs
        return False
    if nodes_without_path.intersection(entry.users_unknown):  # these nodes may still use the LUNs
        return False
    return all(node in placement.window_by_node for node in nodes_without_path)


def _is_left_behind(cause: Cause, placed: PlacedWindow, graph: Graph, parts_seen_down: Collection[str]) -> bool:
    """Return whether a cause stays down after a part of the window is back, such as a port of a rebooted switch."""
    if cause.part in placed.parts:
        return False
    up = graph.current & ~graph.down
    returned_parts = [part for part in placed.parts if part.id in parts_seen_down and part.through & up]
    return any(cause.through & part.through for part in returned_parts)


def _as_planned(entry: CauseEntry, window: Window) -> CauseEntry:
    """Return the entry of a cause as information about a window, with the command that ends the window."""
    end_window = f"run `pathfleet maintenance end {window.id}`."
    if entry.kind == LOGIN:
        remedy = f"{entry.remedy} Then {end_window}"
    elif entry.not_back:
        remedy = f"It has not come back. {entry.remedy} Then {end_window}"
    else:
        remedy = f"This is planned. After the work, {end_window} If it stays down: {entry.remedy}"
    return replace(
        entry,
        severity="info",
        title=PLANNED + entry.title,
        remedy=remedy,
        maintenance=window.id,
        note=records.entry(window).purpose,
    )
