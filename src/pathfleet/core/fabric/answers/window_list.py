"""List the maintenance windows with their progress and warnings, and prepare new ones."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.answers.part_list import parts_named
from pathfleet.core.fabric.impact.impact import needing
from pathfleet.core.fabric.impact.past_outages import PastOutages
from pathfleet.core.fabric.maintenance import outages, records
from pathfleet.core.fabric.maintenance.window_status import MISSING_NAMED, MaintenanceWindow, Planned
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, Part, members, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import Names, part_name, port_with_address
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report.fabric import is_nvme_over_ip
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import first_few, listed
from pathfleet.errors import Malformed


def planned(san: SanState) -> Planned:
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


def all_windows(san: SanState, open_windows: Iterable[MaintenanceWindow]) -> list[MaintenanceWindow]:
    """Return the open windows, then the ended ones from the latest on. Raises Malformed."""
    if san.windows_trouble:
        raise Malformed(san.windows_trouble)
    names = san.names
    ended = [
        replace(
            records.entry(window),
            outages=outages.named(window.outages, names),
            harmless_losses=outages.named(window.harmless_losses, names),
        )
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


def _unreliable_paths(san: SanState, window: MaintenanceWindow) -> tuple[str, ...]:
    """Return warnings about paths that are back, but that `impact` does not accept as spares."""
    if window.missing:
        return ()
    graph = san.graph
    through_parts = union(graph.parts[part_id].through for part_id in window.components if part_id in graph.parts)
    slow = union(cause.through for cause in san.seen.causes if cause.slowness)
    flapping = union(cause.through for cause in san.seen.causes if cause.flapping)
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


def completed(san: SanState, window: Window) -> Window:
    """Fill in a window before it starts: its parts in words, and the paths that must return. Raises NotFound."""
    parts = parts_named(san, window.parts)
    subject = listed(part_name(part, san.graph, san.names) for part in parts)
    return records.with_paths(replace(window, subject=subject), san.graph, parts, san.nodes.hosts)


def ports_and_warnings(san: SanState, window: MaintenanceWindow) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the ports that a window covers, and the warnings before its start."""
    parts = parts_named(san, window.components)
    ports = _covered_ports(parts, san.graph, san.names)
    warnings = _warnings_before_start(window, parts, san.graph, san.nodes.hosts)
    return ports, tuple(warnings)


def _covered_ports(parts: Sequence[Part], graph: Graph, names: Names) -> tuple[str, ...]:
    """Return the names of the ports that lose all their connections when these parts are taken out.

    For example, a switch gives its initiator and target ports. Work on a node gives only initiator ports.
    """
    lost = needing(graph, parts)
    connected_parts = [part for part in graph.parts.values() if part.through]
    cut_off = [part for part in connected_parts if (part.through & lost) == part.through]
    cut_off_ports = [part for part in cut_off if part.kind == "host-port"]
    is_work_on_nodes = all(part.node for part in parts)
    if not is_work_on_nodes:
        cut_off_ports += [part for part in cut_off if part.kind == "array-port"]
    return tuple(port_with_address(port, graph, names) for port in cut_off_ports)


def _warnings_before_start(
    window: MaintenanceWindow, parts: Sequence[Part], graph: Graph, hosts: Mapping[str, Host]
) -> Iterator[str]:
    """Yield the warnings about a window that is about to start."""
    rebooting = {part.name for part in parts if part.kind == "node"}
    yield from _warn_of_missing_paths(window, rebooting)
    old_agents = in_order(node for node in rebooting if node in hosts and not hosts[node].boot)
    if old_agents:
        yield f"pathfleet on {listed(old_agents)} reports no boot id, so a restart of its agent counts as the reboot"
    nvme_nodes = _nodes_reconnecting_manually(parts, graph) - rebooting  # a boot connects again
    yield from _warn_of_nvme_timeout(window, {node: hosts[node].ctrl_loss_tmo for node in nvme_nodes})


def _warn_of_missing_paths(window: MaintenanceWindow, rebooting: Collection[str]) -> Iterator[str]:
    """Warn if anything is missing before the work, except the report of a node that the window takes out."""
    texts = []
    for missing in window.missing:
        lacks_only_report = not missing.initiator and not missing.paths
        if lacks_only_report and missing.node in rebooting:
            continue
        texts.append(missing.text)
    if texts:
        yield f"`end` will also wait for what is missing already: {first_few(texts, MISSING_NAMED, '; ', '; ')}"


def _nodes_reconnecting_manually(parts: Sequence[Part], graph: Graph) -> set[str]:
    """Return the nodes that need these parts for NVMe connections which the kernel can give up for good."""
    nodes = set()
    for number in members(needing(graph, parts)):
        connection = graph.connections[number]
        port = graph.initiators[connection.node, connection.initiator]
        if is_nvme_over_ip(port, graph.targets[connection.target]):
            nodes.add(connection.node)
    return nodes


def _warn_of_nvme_timeout(window: MaintenanceWindow, timeouts: Mapping[str, int | None]) -> Iterator[str]:
    """Warn if a node would give up its NVMe controllers before the window ends. `timeouts`: seconds by node."""
    duration = window.until - window.start
    too_short = {node: seconds for node, seconds in timeouts.items() if seconds is not None and seconds < duration}
    if too_short:
        yield (
            f"the window outlasts `ctrl_loss_tmo` on {listed(in_order(too_short))}: after a downtime of"
            f" {min(too_short.values())} s, NVMe paths need a new `nvme connect`; to prevent that, run there"
            " `echo -1 | tee /sys/class/nvme/nvme*/ctrl_loss_tmo`"
        )
