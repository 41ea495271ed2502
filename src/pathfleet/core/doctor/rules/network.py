"""Rules about the IP networks of a node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator

from msgspec.structs import replace

from pathfleet.core.doctor.findings import REBOOT, TOGETHER, Examined, Match, Wording, on_node, rule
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
        report = examined.columns[node].published.fabric
        seen = [
            shortened(f"{port.name} reaches {listed(each.portals)} through {each.interface}", 200)
            for port in (report.initiators if report else ())
            for each in port.detours or ()
        ]
        if seen:
            yield on_node(node, "; ".join(seen))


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
        unsafe = [each for each in result.networks if any(interface.arp for interface in each.interfaces)]
        if unsafe and (unsafe := [each for each in unsafe if each.name not in _with_detours(examined, node)]):
            names = [interface.name for each in unsafe for interface in each.interfaces if interface.arp is not None]
            found = on_node(node, "; ".join(map(_arp_evidence, unsafe)))
            yield (
                found.with_wording(steps=(step("On NODE,"), verbatim(_arp_remedy(names))))
                if all(map(is_plain, names))
                else found
            )


def _with_detours(examined: Examined, node: str) -> set[str | None]:
    """Return the networks that `route-leaves-elsewhere` covers. Its remedy has the sysctls too."""
    report = examined.columns[node].published.fabric if node in examined.columns else None
    return {port.fabric for port in (report.initiators if report else ()) if port.detours}


def _arp_evidence(network: StorageNetwork) -> str:
    sharing = [each for each in network.interfaces if each.arp is not None]
    values = defaultdict[str, list[str]](list)
    for each in sharing:
        for name, value in sorted((each.arp or {}).items()):
            values[f"{name} is {value}"].append(each.name)
    told = " and ".join(f"{text} on {listed(names)}" for text, names in values.items())
    return f"{listed(each.name for each in sharing)} are in {network.name}, and {told}"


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
    networks = defaultdict[str, dict[int, list[tuple[str, str]]]](dict)
    for node, result in examined.results.items():
        for network in result.networks:
            for each in network.interfaces:
                if each.mtu:
                    networks[network.name].setdefault(each.mtu, []).append((node, each.name))
    for name, mtus in sorted(each for each in networks.items() if len(each[1]) > 1):
        usual = max(mtus, key=lambda mtu: (len(mtus[mtu]), -mtu))  # a smaller one loses no packet
        odd = sorted(place for mtu, of in mtus.items() if mtu != usual for place in of)
        seen = "; ".join(f"{mtu} on {listed(in_order(map('/'.join, mtus[mtu])))}" for mtu in sorted(mtus))
        steps = (
            f"`ip link set dev {each if is_plain(each) else 'INTERFACE'} mtu {usual}` on {of}" for of, each in odd
        )
        headers = 48 if ":" in name else 28
        yield Match(
            "cluster",
            "cluster",
            f"{name}: {seen}",
            tuple(in_order({node for node, _ in odd})),
            key=name,
            wording=Wording(
                remedy=_mtu_remedy(listed(steps), str(usual), str(usual - headers)), title=f"The MTU differs in {name}"
            ),
        )
