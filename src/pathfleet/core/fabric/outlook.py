"""What an admin should know before a maintenance window starts: its ports, and what will keep it from ending."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence

from pathfleet.core.fabric.graph import Graph, Part, members
from pathfleet.core.fabric.host import Host
from pathfleet.core.fabric.impact import needing
from pathfleet.core.fabric.maintenance import MaintenanceWindow
from pathfleet.core.fabric.naming import Names, listed, part_name
from pathfleet.core.typed import in_order


def ports(parts: Sequence[Part], graph: Graph, names: Names) -> tuple[str, ...]:
    """Return in words the ports of nodes and arrays that have no connection without these parts."""
    taken = needing(graph, parts)
    kinds = {"host-port": "", "array-port": ""}
    if all(part.node for part in parts):
        del kinds["array-port"]
    found = [
        each for each in graph.parts.values() if each.kind in kinds and each.through and not each.through & ~taken
    ]
    return tuple(part_name(each, graph, names) for kind in kinds for each in found if each.kind == kind)


def warnings(
    window: MaintenanceWindow, parts: Sequence[Part], graph: Graph, hosts: Mapping[str, Host]
) -> Iterator[str]:
    """Yield the warnings about a window that is about to start."""
    if broken := [
        each.text for each in window.missing if each.initiator or f"node:{each.node}" not in window.components
    ]:
        more = f"; and {len(broken) - 3} more" if broken[3:] else ""
        yield f"`end` will also wait for what is missing already: {'; '.join(broken[:3])}{more}"
    if old := [part.name for part in parts if part.kind == "node" and not hosts[part.name].boot]:
        yield f"pathfleet on {listed(old)} reports no boot id, so a restart of its agent counts as the reboot"
    rebooted = {part.name for part in parts if part.kind == "node"}  # they connect anew
    connections = (graph.connections[number] for number in members(needing(graph, parts)))
    nodes = {each.node for each in connections if graph.initiators[each.node, each.initiator].transport in _BY_HAND}
    limits = {node: seconds for node in nodes - rebooted if (seconds := _gives_up_after(hosts[node]))}
    if short := in_order(node for node, seconds in limits.items() if seconds < window.until - window.start):
        yield (
            f"the window outlasts `ctrl_loss_tmo` on {listed(short)}: after an outage of {min(limits.values())} s,"
            " NVMe paths need a new `nvme connect`; `pathfleet doctor` shows how to turn the timer off"
        )


#: The kernel never connects such a controller again. Fibre Channel finds a port that returns by itself.
_BY_HAND = ("nvme-tcp", "nvme-rdma")


def _gives_up_after(host: Host) -> int | None:
    """Return the shortest `ctrl_loss_tmo` that a node found when it examined itself."""
    found = host.examination
    texts = (each.seen for each in (found.matches if found else ()) if each.code == "nvme-ctrl-loss-tmo")
    return min((int(each) for text in texts for each in re.findall(r"(\d+) s\b", text)), default=None)
