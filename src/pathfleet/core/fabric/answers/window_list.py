"""List the maintenance windows with their progress and warnings, and prepare new ones."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core.fabric.answers.part_list import parts_named
from pathfleet.core.fabric.impact.past_outages import PastOutages
from pathfleet.core.fabric.maintenance import outages, outlook, records
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow, Planned
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import union
from pathfleet.core.fabric.model.naming import part_name
from pathfleet.core.fabric.state.snapshot import Snapshot
from pathfleet.core.fabric.windows import Window
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.errors import Malformed


def planned(san: Snapshot) -> Planned:
    """Return the open windows with their progress, and the `nodes` that are expected to be silent.

    For example, a node may be silent while it reboots in a window. But its silence stays a problem if other work
    has cut all paths of a LUN that it uses, because its guests may still run.
    """
    has_outage = any(window.has_uncleared_outage for window in san.windows)
    past_outages = PastOutages(san.graph, san.windows).all(san.names) if has_outage else ()
    if all(window.ended is not None for window in san.windows):
        return Planned(past_outages=past_outages)
    progress = san.maintenance.planned(san.names, san.nodes.columns, san.nodes.unknown, san.nodes.hosts)
    nodes_without_paths = san.silent_in_maintenance().cut_off()
    return replace(progress, nodes=progress.nodes - nodes_without_paths, past_outages=past_outages)


def all_windows(san: Snapshot, open_windows: Iterable[MaintenanceWindow]) -> list[MaintenanceWindow]:
    """Return the open windows, then the ended ones from the latest on. Raises Malformed."""
    if san.windows_trouble:
        raise Malformed(san.windows_trouble)
    names = san.names
    ended = [
        replace(records.entry(window), outages=outages.named(window.outages, names))
        for window in reversed(san.windows)
        if window.ended is not None
    ]
    still_open = [
        replace(window, warnings=(*window.warnings, *_unreliable_paths(san, window))) for window in open_windows
    ]
    windows = [*still_open, *ended]
    if warnings := san.forgotten_warnings():
        return [replace(window, warnings=(*window.warnings, *warnings)) for window in windows]
    return windows


def _unreliable_paths(san: Snapshot, window: MaintenanceWindow) -> tuple[str, ...]:
    """Return warnings about paths that are back, but that `impact` does not accept as spares."""
    if window.missing:
        return ()
    graph = san.graph
    through_parts = union(graph.parts[part_id].through for part_id in window.components if part_id in graph.parts)
    slow = union(cause.through for cause in san.seen.causes if cause.slowness)
    flapping = union(cause.through for cause in san.seen.causes if cause.flapping) | graph.unsteady
    nodes_by_fault = defaultdict[str, set[str]](set)
    for group in graph.luns:
        paths_by_fault = {
            "are slow or lossy": slow,
            "are flapping": flapping,
            "are marginal": group.marginal,
            "have size 0 or reject requests": group.rejecting,
        }
        for fault, paths in paths_by_fault.items():
            if paths & through_parts & path_states.passing(group):
                nodes_by_fault[fault].add(group.node)
    return tuple(
        f"paths on {listed(in_order(nodes))} {fault}, so further work cannot rely on them; see `pathfleet doctor`"
        for fault, nodes in nodes_by_fault.items()
    )


def completed(san: Snapshot, window: Window) -> Window:
    """Fill in a window before it starts: its parts in words, and the paths that must return. Raises NotFound."""
    parts = parts_named(san, window.parts)
    subject = listed(part_name(part, san.graph, san.names) for part in parts)
    return records.with_paths(replace(window, subject=subject), san.graph, parts, san.nodes.hosts)


def ports_and_warnings(san: Snapshot, window: MaintenanceWindow) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the ports that a window covers, and the warnings before its start."""
    parts = parts_named(san, window.components)
    ports = outlook.ports(parts, san.graph, san.names)
    warnings = outlook.warnings(window, parts, san.graph, san.nodes.hosts)
    return ports, tuple(warnings)
