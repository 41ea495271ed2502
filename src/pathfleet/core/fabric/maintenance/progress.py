"""The progress of an open maintenance window: whether its parts were down, and whether its paths are back."""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core.fabric.evidence import Grounds
from pathfleet.core.fabric.maintenance import downtime, outages, records
from pathfleet.core.fabric.maintenance.expected_paths import PathCount
from pathfleet.core.fabric.maintenance.missing import Shortfall
from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.text.words import listed


def progress(placed: PlacedWindow, placement: Placement, reports: NodeReports, names: Names) -> MaintenanceWindow:
    """Return an open window with its progress."""
    window = placed.window
    paths = PathCount(placed, placement, reports)
    shortfall = Shortfall(placed, placement, reports, paths, names)
    missing = shortfall.missing()
    seen_down = [part_id for part_id in window.parts if downtime.was_down(part_id, placed, placement, reports)]
    # the evidence is complete once every part was seen down
    outage_evidence = Grounds.of(window.parts, "no outage of").seeing(seen_down)
    is_work_done = outage_evidence.is_complete() and not missing
    return replace(
        records.entry(window),
        subject=_present_subject(placed, placement.graph, names),
        state="overdue" if _is_overdue(placed, placement, is_work_done) else "active",
        paths=paths.expected,
        paths_back=paths.back,
        missing=missing,
        steady_since=None if missing else _last_return(placed, placement),
        was_down=outage_evidence.is_complete(),
        never_down=outage_evidence.missing(),
        warnings=shortfall.warnings(),
        unchecked_nodes=shortfall.unchecked_nodes(),
        unverified=shortfall.unverified(),
        outages=outages.named(outages.outages_during(placed, placement, reports.hosts), names),
    )


def _present_subject(placed: PlacedWindow, graph: Graph, names: Names) -> str:
    """Return the parts of a window by their present names, or by the stored ones if any part is gone."""
    if len(placed.parts) < len(placed.window.parts):
        return placed.window.subject
    return listed([part_name(part, graph, names) for part in placed.parts])


def _is_overdue(placed: PlacedWindow, placement: Placement, is_work_done: bool) -> bool:
    """Return whether a window has expired with its work unfinished, or was started while the clock was far ahead."""
    if placed in placement.active:
        return False
    # a window that is not active although it has time left ends implausibly far in the future
    was_clock_ahead = placed.window.until > placement.now
    return was_clock_ahead or not is_work_done


def _last_return(placed: PlacedWindow, placement: Placement) -> int:
    """Return when the last connection or node of a window came back, or 0 if none did."""
    latest = max(downtime.return_times(placed, placement.graph), default=0)
    return int(min(latest, placement.now))  # the clock of a node can be ahead
