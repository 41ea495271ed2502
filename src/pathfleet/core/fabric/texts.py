"""The texts of a cause: title, effect and remedy."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core.fabric.causes import Cause
from pathfleet.core.fabric.effects import Affected, affected
from pathfleet.core.fabric.graph import Graph, Part, members
from pathfleet.core.fabric.naming import Names, count, listed, part_name

__all__ = ["Affected", "affected", "effect", "ports", "remedy", "title"]

_REMEDIES = {
    "host-port": "Check the cable, the transceiver and the switch port.",
    "adapter": "See `dmesg` on the node; reseat or replace the adapter.",
    "node": "Check what the ports of the node share: adapter, patch panel, zoning.",
    "array-port": "Check the cable and the transceiver, then the log of the array.",
    "controller": "See the log of the array: is it a failure or an upgrade?",
    "array": "See the log of the array: is it a failure or an upgrade?",
    "switch": "Check its power and its log.",
    "fabric": "Check the power of its switches.",
    "switch-link": "Check the links between the switches.",
    "access": "Check zoning and the entry of the host on the array.",
    "connection": "Check zoning. With iSCSI, log in again.",
    "scattered": "Look for congestion or a change of zones.",
}
_ISOLATED = {
    "host-port": "Check zoning and login. With iSCSI, check address and VLAN.",
    "fabric": "Was a zone set changed?",
}


def title(cause: Cause, graph: Graph, names: Names) -> str:
    """Return the title of a cause."""
    text = _of_luns(cause, graph, names) if cause.kind in ("lun", "path") else _of_part(cause, graph, names)
    node = cause.part and (cause.part.name if cause.part.kind == "node" else cause.part.of)
    return text if node and text.startswith(node) else text[:1].upper() + text[1:]


def _of_luns(cause: Cause, graph: Graph, names: Names) -> str:
    luns = ("LUN " if len(cause.luns) == 1 else "LUNs ") + names.luns(cause.luns)
    part = cause.part
    if cause.kind == "path" and part:
        return f"one path of {luns} on {part.of} fails alone"
    verb = "is" if len(cause.luns) == 1 else "are"
    if part is None:
        return f"{luns} {verb} not served to any node"
    if part.kind == "node":
        return f"{luns} {verb} not served to {part.name}"
    return f"{luns} {verb} not served at {part_name(part, graph, names)}"


def _of_part(cause: Cause, graph: Graph, names: Names) -> str:
    part = cause.part
    if part is None:
        return cause.id
    name = part_name(part, graph, names)
    if cause.kind == "scattered":
        return f"{count(cause.through.bit_count(), 'connection')} in {name} fail with nothing in common"
    if cause.state == "unsteady":
        return f"{name} comes and goes"
    if cause.state == "isolated":
        return f"{name}: hosts have link but reach no array port" if part.kind == "fabric" else _isolated(name)
    match part.kind:
        case "node":
            return f"{part.name} has lost all its storage connections"
        case "switch-link":
            return f"nothing passes between switches {part.name.replace('-', ' and ')} of fabric {part.of}"
        case "access":
            return f"{part.of} reaches no port of array {names.array(part.name)}"
        case "connection":
            initiator, _, target = part.name.partition(">")
            return f"{part.of} does not reach {target} from {initiator}; both work otherwise"
    return f"{name} is down"


def _isolated(name: str) -> str:
    return f"{name} has link but reaches no array"


def effect(cause: Cause, found: Affected, names: Names) -> str:
    """Return the effect of a cause on LUNs."""
    if not found.luns:
        return "No LUN uses it."
    if found.lost:
        luns = count(len(found.lost), "LUN") if len(found.lost) > 1 else f"LUN {names.lun(found.lost[0])}"
        verb = "have" if len(found.lost) > 1 else "has"
        return f"{luns} on {listed(found.lost_on)} {verb} no path: I/O fails or is queued."
    nodes = count(len(found.nodes), "node") if len(found.nodes) > 1 else found.nodes[0]
    verb = "run" if len(found.luns) > 1 else "runs"
    if cause.state == "unsteady":
        verb, whose = ("use", "their") if len(found.luns) > 1 else ("uses", "its")
        return f"{count(len(found.luns), 'LUN')} on {nodes} {verb} it, and {whose} I/O is delayed each time."
    paths = "half their paths" if found.halved and len(found.luns) > 1 else "half its paths" if found.halved else ""
    return f"{count(len(found.luns), 'LUN')} on {nodes} {verb} on {paths or 'fewer paths'}."


def remedy(cause: Cause, causes: Iterable[Cause]) -> str:
    """Return the steps to repair one of these causes."""
    part = cause.part
    if cause.state == "unsteady" and part:
        when = f"`pathfleet history --since 7d --cause {part.id}`"
        return f"Replace the cable or the transceiver before it fails. {when} shows when."
    if cause.kind == "path" and part:
        return f"Run `pathfleet node {part.of} --paths`."
    if cause.kind == "lun":
        luns = "it" if len(cause.luns) == 1 else "them"
        return f"Map {luns} there again on the array." if part else f"Map {luns} to the nodes again on the array."
    text = (_ISOLATED if cause.state == "isolated" else {}).get(cause.kind) or _REMEDIES.get(cause.kind, "")
    of_fabrics = [each for each in causes if each.kind in ("switch", "fabric")]
    return f"{text} Leave the other fabric alone." if of_fabrics == [cause] and cause.state == "down" else text


def ports(part: Part | None, graph: Graph) -> tuple[str, ...]:
    """Return the ports of a part."""
    if part is None:
        return ()
    found = set[str]()
    for number in members(part.through):
        connection = graph.connections[number]
        near, far = connection.initiator, connection.target
        if part.kind == "switch":
            domains = {near: graph.initiators[connection.node, near].switch, far: graph.targets[far].switch}
            found |= {port for port, domain in domains.items() if str(domain) == part.name}
        else:
            found |= {port for end, port in (("near", near), ("far", far)) if end in _ends(part.kind)}
    return tuple(sorted(found))


def _ends(kind: str) -> tuple[str, ...]:
    if kind in ("host-port", "adapter", "node"):
        return ("near",)
    if kind in ("array-port", "controller", "array"):
        return ("far",)
    return ("near", "far") if kind in ("fabric", "connection", "access") else ()
