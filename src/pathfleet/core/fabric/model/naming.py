"""Names of LUNs and parts of the SAN in texts."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Graph, Part, members
from pathfleet.core.fabric.model.parts import DIRECT, DIRECT_CABLES, OfNode
from pathfleet.core.maps.nvme import Association
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.fabric import NAMESPACES, NO_ROOM, UNNAMED, UNREADABLE, Initiator, portal_of
from pathfleet.core.report.notes import LUN, labeled, port_name
from pathfleet.core.report.users import Users
from pathfleet.core.text.typed_names import natural
from pathfleet.core.text.words import listed

#: The reason of a gap: a node reports its connections, but not which LUNs use them.
UNPLACED: Final = "unplaced"
#: A list of ports in a text has up to this number.
PORTS_NAMED: Final = 24
_GAPS: Final = {
    NAMESPACES: "NVMe namespaces whose paths are not reported",
    UNNAMED: "paths whose ports have no name",
    NO_ROOM: "LUNs or connections that do not fit into the report",
    UNREADABLE: "disks without a map whose guests and mounts cannot be read",
    UNPLACED: "LUNs whose paths are not reported now",
}


class Names(Struct, frozen=True):
    """The names of LUNs by WWID and of arrays by id. Others keep their WWID or id.

    `own`: the names that admins gave to parts and LUNs, by id. `users`: those of LUNs, by node. Without `has_agents`,
    a text names no command of pathfleet.
    """

    name_of: Callable[[str], str | None]
    arrays: Mapping[str, str]
    own: Mapping[str, str] = {}
    users: Mapping[str, Users] = {}
    has_agents: bool = True
    #: A `users.Blocking`, whose module imports this one. None unless the configurations of guests were read.
    blocking: Callable[..., Any] | None = None
    #: Whether a node has a map of a LUN.
    has_map: Callable[[str, str], bool] = lambda _node, _wwid: True
    #: Whether requests of a node to a LUN get no answer.
    hangs: Callable[[str, str], bool] = lambda _node, _wwid: False
    #: The NVMe controllers that a node has lost.
    given_up: Callable[[str], Iterable[Association]] = lambda _node: ()
    #: The name of a node's map of a LUN.
    map_name: Callable[[str, str], str | None] = lambda _node, _wwid: None
    #: Whether it is an error that nodes cannot use LUNs. It takes each node with its LUNs.
    is_error: Callable[[Iterable[tuple[str, frozenset[str]]]], bool] = lambda _cells: True
    #: The only node that texts can speak of, if the others are unknown.
    only_node: str | None = None

    def for_remedy(self) -> Names:
        """Return the names without backticks, because outputs show what stands between these as a command."""
        return replace(self, own={part: name.replace("`", "'") for part, name in self.own.items()})

    def host_port(self, node: str, port: str) -> str:
        """Return the name of an initiator port."""
        return port_name(port, self.own.get(f"host-port:{node}/{port}"))

    def array_port(self, port: str) -> str:
        """Return the name of a target port."""
        return port_name(port, self.own.get(f"array-port:{port}"))

    def fabric(self, letter: str | None) -> str:
        """Return the name of a fabric."""
        return self.own.get(f"fabric:{letter}", letter or "")

    def ends(self, part: Part) -> tuple[str, str]:
        """Return the names of the two ends of a connection, or of a link between switches."""
        if part.kind == "connection":
            initiator, _, target = part.name.partition(">")
            return self.host_port(part.of or "", initiator), self.array_port(target)
        lower, higher = (self.own.get(f"switch:{part.of}/{domain}", domain) for domain in part.name.split("-"))
        return lower, higher

    def labeled(self, part: str) -> str:
        """Return the id of a part with its name."""
        return labeled(part, self.own.get(part))

    def lun(self, wwid: str) -> str:
        """Return the name of a LUN."""
        return self._lun_name(wwid) or wwid

    def _lun_name(self, wwid: str) -> str | None:
        """Return the name that an admin gave to a LUN, or else its label. None if it has only its WWID."""
        return self.own.get(LUN + wwid) or self.name_of(wwid)

    def luns(self, wwids: Iterable[str], most: int = 3) -> str:
        """Return the names of LUNs as a list in a sentence: chosen names, then generated ones, then WWIDs."""
        chosen = []
        generated = []
        unnamed = []
        for wwid in dict.fromkeys(wwids):
            name = self._lun_name(wwid)
            if not name:
                unnamed.append(wwid)
            elif "#" in name or "~" in name:  # such as `array#3`, or a name with `~` and the end of its WWID
                generated.append(name)
            else:
                chosen.append(name)
        return listed(sorted(chosen) + sorted(generated) + sorted(unnamed), most)

    def array(self, array: str, written: Callable[[str], str] = port_name) -> str:
        """Return the name of an array; the id too where two arrays share the name. `written` formats the id."""
        given_name = self.own.get(f"array:{array}")
        if given_name:
            return given_name
        name = self.arrays.get(array)
        if name is None:
            return written(array)
        is_ambiguous = list(self.arrays.values()).count(name) > 1
        return f"{name} ({written(array)})" if is_ambiguous else name


#: The kinds of parts that are named like `pve3 host2`.
PORTS_OF_NODE: Final = ("host-port", "interface")
_PARTS = {
    "adapter": "adapter {name} in {of}",
    "array-port": "target port {name} of array {array}",
    "controller": "controller {name} of array {array}",
    "array": "array {array}",
    "switch": "switch {name} of fabric {of}",
    "switch-link": "the link between switches {name} of fabric {of}",
    "fabric": "fabric {name}",
    "access": "the access of {of} to array {array}",
    "connection": "the connection of {of} from {name}",
    "node": "{name}",
}


def part_name(part: Part, graph: Graph, names: Names, *, with_node: bool = True) -> str:
    """Return a part for use within a sentence. `with_node`: say on which node a port or an interface is."""
    if part.id == DIRECT_CABLES:
        return "the direct cables"
    if part.kind in PORTS_OF_NODE:
        label = port_label(part, graph, names) if with_node else _name_in_node(part, graph, names)
        return _with_remarks(label, _fabric_remark(part, graph, names))
    if part.kind == "connection":
        name = " to ".join(connection_ends(part, graph, names))
    elif part.kind == "switch-link":
        name = " and ".join(names.ends(part))
    else:
        name = port_name(part.name, names.own.get(part.id))
    # `part.of` is the node, array or fabric to which it belongs
    owner = names.fabric(part.of) if part.kind in ("switch", "switch-link") else part.of
    return _PARTS[part.kind].format(name=name, of=owner, array=names.array(_array_of(part, graph)))


def port_label(port: Part, graph: Graph, names: Names) -> str:
    """Return a port without its fabric or array, such as `pve3 host2` or `target port ct0-a`."""
    if port.kind == "array-port":
        return f"target port {names.array_port(port.name)}"
    return f"{port.of} {_name_in_node(port, graph, names)}"


def id_with_array_name(part: Part, given_names: Mapping[str, str]) -> str:
    """Return the id of an array or controller with the given name of the array, such as `controller:flash/1`."""
    array = part.name if part.kind == "array" else part.of
    return part.id.replace(f":{array}", f":{given_names.get(f'array:{array}', array)}", 1)


def port_with_address(port: Part, graph: Graph, names: Names) -> str:
    """Return the name of a port with its WWPN or address, which the switch and the array show."""
    address = omitted_address(port, graph, names)
    if port.kind == "array-port":
        return _with_remarks(part_name(port, graph, names), address)
    return _with_remarks(port_label(port, graph, names), _fabric_remark(port, graph, names), address)


def omitted_address(part: Part, graph: Graph, names: Names) -> str:
    """Return the WWPN or address of a port, unless its name shows that. Other parts have none."""
    if part.kind not in ("host-port", "array-port"):
        return ""
    address = port_name(part.name)
    return "" if address in port_label(part, graph, names).split() else address


def initiator_name(node: str, address: str, graph: Graph, names: Names) -> str:
    """Return the given name of an initiator port, else its device, else its address.

    A boot can renumber the devices, so no id, checksum or printed command may contain the result.
    """
    port = graph.initiators.get((node, address))
    device = device_of(port) if port else None
    if not device or f"host-port:{node}/{address}" in names.own:
        return names.host_port(node, address)
    others = {graph.connections[number].initiator for number in members(graph.of_node(node))} - {address}
    is_shared = any(device_of(graph.initiators[node, other]) == device for other in others)
    return f"{device} {port_name(address)}" if is_shared else device


def short_port_name(port_id: str, graph: Graph, names: Names) -> str:
    """Return the name of a port within its node or array, even if it is no longer reported."""
    kind, _, address = port_id.partition(":")
    if kind == "array-port":
        return port_name(portal_of(address), names.own.get(port_id))
    node, _, address = address.partition("/")
    return initiator_name(node, address, graph, names)


def device_of(port: Initiator) -> str | None:
    """Return the SCSI host or the network interfaces of a port, such as `host2` or `ens1+ens2`."""
    if port.host:
        return port.host
    interfaces = [interface.name for interface in port.physical or () if interface.name]
    return "+".join(interfaces) or None


def connection_ends(connection: Part, graph: Graph, names: Names) -> tuple[str, str]:
    """Return the names of the initiator port and the target port of a connection."""
    initiator, _, target = connection.name.partition(">")
    return initiator_name(connection.of or "", initiator, graph, names), names.array_port(target)


def route_name(node: str, initiator: str | None, target: str, graph: Graph, names: Names) -> str:
    """Return a pair of ports, such as `from host2 to target port ct0-a of array flash`, or only the target port."""
    port = port_name(portal_of(target), names.own.get(f"array-port:{target}"))
    to_target = f"to target port {port} of array {names.array(graph.array_of[target])}"
    if initiator is None:
        return to_target
    return f"from {initiator_name(node, initiator, graph, names)} {to_target}"


def _name_in_node(port: Part, graph: Graph, names: Names) -> str:
    return port.name if port.kind == "interface" else initiator_name(port.of or "", port.name, graph, names)


def _fabric_remark(port: Part, graph: Graph, names: Names) -> str:
    """Return `fabric B`. A direct cable has no fabric, and an interface can carry several."""
    if port.kind == "interface":
        return ""
    letter = graph.fabric_of[f"{port.of}/{port.name}"]
    return "" if letter == DIRECT else f"fabric {names.fabric(letter)}"


def _with_remarks(name: str, *remarks: str) -> str:
    text = ", ".join(filter(None, remarks))
    return f"{name} ({text})" if text else name


def _array_of(part: Part, graph: Graph) -> str:
    """Return the array that the name of a part mentions, empty if it mentions none."""
    if part.kind == "array-port":
        return graph.array_of.get(part.name, "")
    if part.kind == "controller":
        return part.of or ""
    return part.name if part.kind in ("array", "access") else ""


def place_of(part: Part, graph: Graph) -> str:
    """Return how to find an initiator port in its node, such as `host3, slot 2, PCI 0000:41:00`."""
    if part.kind != "host-port":
        return ""
    port = graph.initiators[part.of or "", part.name]
    hints = []
    if port.host:
        hints.append(port.host)
    if port.parent:
        hints.append(f"NPIV on {port_name(port.parent)}")
    if port.physical:
        hints.extend(interface.name for interface in port.physical if interface.name)
    if port.slot:
        hints.append(f"slot {port.slot}")
    if port.adapter:
        hints.append(f"PCI {port.adapter}")
    return ", ".join(hints)


def ports_of(part: Part, graph: Graph, names: Names, *, with_addresses: bool = True) -> list[str]:
    """Return the ports of a controller or at a switch with their names, those of arrays first. Others have none.

    `with_addresses`: an initiator port also has its address.
    """
    if part.kind not in ("controller", "switch"):
        return []
    connections = [graph.connections[number] for number in members(part.through)]
    targets = {connection.target for connection in connections}
    if part.kind == "controller":
        return _target_labels(targets, graph, names)
    initiators = {(connection.node, connection.initiator) for connection in connections}
    targets_at_switch = [port for port in targets if str(graph.targets[port].switch) == part.name]
    initiators_at_switch = [port for port in initiators if str(graph.initiators[port].switch) == part.name]
    of_nodes = _initiator_labels(initiators_at_switch, graph, names, with_addresses=with_addresses)
    return _target_labels(targets_at_switch, graph, names) + of_nodes


def _target_labels(ports: Iterable[str], graph: Graph, names: Names) -> list[str]:
    """Return the addresses of target ports by array, each with the name that an admin gave to it."""
    ordered = sorted(ports, key=lambda port: (natural(names.array(graph.array_of[port])), natural(port)))
    return [labeled(port_name(portal_of(port)), names.own.get(f"array-port:{port}")) for port in ordered]


def _initiator_labels(ports: Iterable[OfNode], graph: Graph, names: Names, *, with_addresses: bool) -> list[str]:
    """Return the names of initiator ports by node."""
    labels = []
    for _, address, node in sorted((natural(node), address, node) for node, address in ports):
        port = graph.parts[f"host-port:{node}/{address}"]
        remark = omitted_address(port, graph, names) if with_addresses else ""
        labels.append(_with_remarks(port_label(port, graph, names), remark))
    return labels


def plugged_into(part: Part, graph: Graph, names: Names | None = None) -> str:
    """Return the fabric of an initiator port with its WWN or network and its switch. Other parts have none."""
    if part.kind != "host-port":
        return ""
    letter = graph.fabric_of[f"{part.of}/{part.name}"]
    if letter == DIRECT:
        return ""
    port = graph.initiators[part.of or "", part.name]
    switch_or_fabric = graph.parts.get(f"switch:{letter}/{port.switch}") or graph.parts[f"fabric:{letter}"]
    name = part_name(switch_or_fabric, graph, names or Names(name_of=str, arrays={}))
    return f"{name} ({port_name(port.fabric)})" if port.fabric else name


def gap_name(reason: str) -> str:
    """Return what the graph does not hold, for use within a sentence."""
    return _GAPS.get(reason, "disks that are not reported")


def disk_use(disk: UsedDisk) -> str:
    """Return what uses a disk without a map: `/mnt on pve1 uses only sda`."""
    users = listed(disk.users) or "a program"
    if not disk.users:
        verb = "may use"
    elif len(disk.users) == 1:
        verb = "uses"
    else:
        verb = "use"
    return f"{users} on {disk.node} {verb} only {disk.device}"
