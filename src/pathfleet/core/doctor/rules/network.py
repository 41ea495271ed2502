"""Rules about the IP networks of a node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import REBOOT, TOGETHER, Examined, Match, on_cluster, on_node, rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.failover import ARP_SETTINGS, StorageNetwork
from pathfleet.core.report.fabric import DOWN, UP
from pathfleet.core.text.remedy import is_plain, step, verbatim
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import shortened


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
        report = examined.fabric_report(node)
        clauses: list[str] = []
        for port in report.initiators if report else ():
            detours = port.detours or ()
            clauses += (f"{port.name} reaches {listed(route.portals)} through {route.interface}" for route in detours)
        if clauses:
            yield on_node(node, "; ".join(map(shortened, clauses)))


@rule(
    "bond-member-down",
    "warning",
    "An interface of a bond has lost its link. The paths still work, but the bond has less redundancy.",
    "Check the cable and the switch port of this interface on NODE. If you no longer use it, take it out of the bond.",
    title="A bond of {nodes} has lost an interface",
    action="check the cable and the switch port",
    groups=(REBOOT, TOGETHER),
)
def bond_member_down(examined: Examined) -> Iterator[Match]:
    for node, column in examined.columns.items():
        report = column.published.fabric
        if report is None or not column.online:
            continue
        working_by_lost = {}
        for port in report.initiators:
            for member in port.physical or ():
                if member.lost and member.link == DOWN:
                    working_by_lost[member.name] = [other.name for other in port.physical or () if other.link == UP]
        for name, working in working_by_lost.items():
            # a bond without any link is a cause
            if working and (node, name) not in examined.planned.interfaces:
                match = on_node(node, f"{shortened(name, 100)} has no link; the bond runs on {listed(working)}")
                yield replace(match, key=f"{node}/{shortened(name, 100)}")


def _arp_remedy(interfaces: Iterable[str]) -> str:
    # with slashes, the name of a VLAN can have a dot
    lines = " ".join(f"$i/{name}={value}" for name, value in ARP_SETTINGS.items())
    file = "/etc/sysctl.d/99-storage-arp.conf"
    return (
        f"run `for i in {' '.join(interfaces)}; do printf 'net/ipv4/conf/%s\\n' {lines}; done >> {file} && "
        f"sysctl -p {file}`. Or give each interface its own subnet."
    )


@rule(
    "interfaces-share-subnet",
    "warning",
    "Two interfaces are in one storage subnet, and ARP lets one stand in for the other. The array can learn one MAC "
    "address for both, at the latest after a failover. A path then fails although its cable works.",
    f"On NODE, {_arp_remedy(['INTERFACES'])}",
    title="Interfaces of {nodes} share a storage subnet with unsafe ARP settings",
    action="set `arp_ignore`, `arp_announce` and `rp_filter`",
    is_advice=True,
)
def interfaces_share_subnet(examined: Examined) -> Iterator[Match]:
    for node, result in examined.results.items():
        # `arp` has the harmful sysctls of an interface, and is None if no other interface is in its subnet
        unsafe = (network for network in result.networks if any(interface.arp for interface in network.interfaces))
        networks = [network for network in unsafe if network.name not in _with_detours(examined, node)]
        if not networks:
            continue
        match = on_node(node, "; ".join(map(_arp_evidence, networks)))
        names = [nic.name for network in networks for nic in network.interfaces if nic.arp is not None]
        if all(map(is_plain, names)):
            match = match.with_wording(steps=(step("On NODE,"), verbatim(_arp_remedy(names))))
        yield match


def _with_detours(examined: Examined, node: str) -> set[str | None]:
    """Return the networks that `route-leaves-elsewhere` covers. Its remedy has the sysctls too."""
    report = examined.fabric_report(node)
    return {port.fabric for port in (report.initiators if report else ()) if port.detours}


def _arp_evidence(network: StorageNetwork) -> str:
    """Return the interfaces that share a network, and their unsafe ARP settings."""
    sharing = [interface for interface in network.interfaces if interface.arp is not None]
    values = defaultdict[str, list[str]](list)
    for interface in sharing:
        for name, value in sorted((interface.arp or {}).items()):
            values[f"{name} is {value}"].append(interface.name)
    settings = " and ".join(f"{text} on {listed(names)}" for text, names in values.items())
    return f"{listed(interface.name for interface in sharing)} are in {network.name}, and {settings}"


def _mtu_remedy(where: str, mtu: str, size: str) -> str:
    return (
        f"Check that the switches and the array use an MTU of {mtu}. Then run {where}. To keep it, add `mtu {mtu}` to "
        "the interface in /etc/network/interfaces, or set it in the network manager of the node. A bond, bridge or "
        f"VLAN needs it on the interfaces below too. Test it with `ping -M do -s {size} PORTAL`."
    )


@rule(
    "mtu-differs",
    "warning",
    "The interfaces in one storage network have different MTUs, so some do not match the switches or the array. With "
    "one that is too large, logins and path checks can pass while large requests hang.",
    _mtu_remedy("`ip link set dev INTERFACE mtu BYTES` on each node that differs", "BYTES", "SIZE"),
    action="set one MTU in the network",
    is_advice=True,
    needs=("cluster",),
)
def mtu_differs(examined: Examined) -> Iterator[Match]:
    by_network = defaultdict[str, dict[int, list[tuple[str, str]]]](dict)
    for node, result in examined.results.items():
        for network in result.networks:
            for interface in network.interfaces:
                if interface.mtu:
                    by_network[network.name].setdefault(interface.mtu, []).append((node, interface.name))
    return (_mtu_match(name, by_mtu) for name, by_mtu in sorted(by_network.items()) if len(by_mtu) > 1)


def _mtu_match(network: str, by_mtu: dict[int, list[tuple[str, str]]]) -> Match:
    """Return the match that sets the most common MTU in a network. `by_mtu` has pairs of node and interface."""
    usual = max(by_mtu, key=lambda mtu: (len(by_mtu[mtu]), -mtu))  # a smaller one loses no packet
    odd = sorted(place for mtu, places in by_mtu.items() if mtu != usual for place in places)
    seen = "; ".join(f"{mtu} on {listed(in_order(map('/'.join, by_mtu[mtu])))}" for mtu in sorted(by_mtu))
    steps = (f"`ip link set dev {nic if is_plain(nic) else 'INTERFACE'} mtu {usual}` on {node}" for node, nic in odd)
    ping_header_bytes = 48 if ":" in network else 28  # IPv6 or IPv4, and ICMP
    remedy = _mtu_remedy(listed(steps), str(usual), str(usual - ping_header_bytes))
    match = replace(on_cluster(f"{network}: {seen}", {node for node, _ in odd}), key=network)
    return match.with_wording(title=f"The MTU differs in {network}", remedy=remedy)
