"""Rules about the IP networks of a node."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core.doctor.findings import Examined, Match, listed, on_node, rule
from pathfleet.core.matrix.reason import shortened
from pathfleet.core.typed import in_order


@rule(
    "route-leaves-elsewhere",
    "warning",
    "A connection leaves through another interface than the one with its local address, so it fails with that "
    "interface. This happens with two ports in one subnet, because an address alone does not select a port.",
    "Give each port of NODE its own subnet, or a routing rule for its address. Or bind each connection to its "
    "interface, with `nvme connect --host-iface` or `iface.net_ifacename` of iSCSI. In one subnet, also set the "
    "sysctls `arp_ignore=1` and `arp_announce=2`.",
    title="Storage traffic of {nodes} leaves through the wrong interface",
    action="check its routes",
    delay=120,
)
def route_leaves_elsewhere(examined: Examined) -> Iterator[Match]:
    for node in in_order(examined.columns):
        report = examined.columns[node].published.fabric
        seen = [
            shortened(f"{port.name} reaches {listed(each.portals)} through {each.interface}", 200)
            for port in (report.initiators if report else ())
            for each in port.detours or ()
        ]
        if seen:
            yield on_node(node, "; ".join(seen))
