"""What an admin should know before a maintenance window starts: its ports, and what will keep it from ending."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence

from pathfleet.core.fabric.impact.impact import needing
from pathfleet.core.fabric.maintenance.window_status import MISSING_NAMED, MaintenanceWindow
from pathfleet.core.fabric.model.graph import Graph, Part, members
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import Names, port_with_address
from pathfleet.core.report.fabric import is_nvme_over_ip
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import first_few, listed


def ports(parts: Sequence[Part], graph: Graph, names: Names) -> tuple[str, ...]:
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


def warnings(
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
