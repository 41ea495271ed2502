"""The steps to repair a cause: a first check for each mode of failure, and the steps that some cases add."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final, Literal

from pathfleet.core.fabric.causes import signs, slow
from pathfleet.core.fabric.causes.causes import Cause, shows_only_sessions
from pathfleet.core.fabric.causes.lun_failures import awaiting_failover
from pathfleet.core.fabric.causes.on_demand import lacks_iscsi_session, on_demand
from pathfleet.core.fabric.model import path_states, untried
from pathfleet.core.fabric.model.graph import Graph, Part, members, set_of
from pathfleet.core.fabric.model.ids import LOGIN, LUN_KINDS
from pathfleet.core.fabric.model.naming import Names, omitted_address, part_name, place_of, plugged_into, port_label
from pathfleet.core.fabric.model.parts import AT_NODE, DIRECT_CABLES
from pathfleet.core.maps import nvme
from pathfleet.core.matrix.causes import REMOVE_DELETED, RESCAN_EMPTY
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.remedy import step, verbatim, worded
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

#: What connects nodes and array: a Fibre Channel fabric, an IP network, or direct cables.
_Medium = Literal["fc", "ip", "cable"]

#: What to check, by the kind of the cause.
_CHECKS: Final = {
    "host-port": "Check the cable, the SFP and the switch port.",
    "interface": "Check the cable, the SFP and the switch port.",
    "adapter": "See `dmesg` on the node; reseat or replace the adapter.",
    "node": "Check what the ports of the node share: adapter, patch panel, zoning.",
    "array-port": "Check the cable and the SFP, then the log of the array.",
    "controller": "See the log of the array: is it a failure or an upgrade?",
    "array": "See the log of the array: is it a failure or an upgrade?",
    "switch": "Check its power and its log.",
    "fabric": "Check the power of its switches.",
    "switch-link": "Check the links between the switches.",
    "access": "Check zoning and the entry of the host on the array.",
    "connection": "Check zoning.",
    "scattered": "Look for congestion or a change of zones.",
}
_OVER_IP: Final = {
    "node": "Check what the ports of the node share: adapter, network settings, firewall.",
    "array-port": "Check the target service and the link on the array, then VLAN, route and firewall.",
    "array": "Check the target service and the log of the array, then route and firewall.",
    "access": "Check the target service and the entry of the host on the array, then VLAN, route and firewall.",
    "connection": "Check route and firewall, then log in again.",
    "scattered": "Look for congestion, a wrong MTU or a changed firewall.",
}
_OVER_CABLE: Final = {
    "host-port": "Check the cable, and the target port at its other end.",
    "node": "Check the adapter of the node and its cables to the array.",
    "array-port": "Check the cable, then the log of the array.",
    "access": "Check the cables, and the entry of the host on the array.",
    "connection": "Check the cable, and the entry of the host on the array.",
    "scattered": "See the log of the array.",
}
#: The checks that replace those of `_CHECKS`.
_CHECKS_BY_MEDIUM: Final = {"fc": {}, "ip": _OVER_IP, "cable": _OVER_CABLE}
#: For a part with link, by the medium.
_CHECKS_WITH_LINK: Final = {
    "fc": "Check zoning and login.",
    "ip": "Check address, VLAN, route and firewall, and the target service on the array.",
    "cable": "Check the entry of the host on the array.",
}
_OF_SESSIONS: Final = (
    "Check that the portal answers and accepts the login: target service, access list and authentication, then link, "
    "VLAN, route and firewall."
)
_OF_FLAPPING_SESSIONS: Final = "Check the target service and the log of the array, then MTU, links and firewall."
#: The kinds whose usual first step is about hardware.
_OF_HARDWARE: Final = ("host-port", "interface", "adapter", "fabric", "array-port")
_HANGING: Final = (
    "Check the log and the load of the array, then errors and congestion at the switch. If other paths work, disable "
    "the port at the switch: I/O then fails over."
)
_ARRAY_HOLDS_LUN: Final = (
    "The array answered other commands while the requests of this LUN waited. Check the LUN, its pool and its "
    "controller there. Take no path out. The kernel's error recovery can drop sessions, which stops other LUNs too."
)
_ARRAY_HOLDS_REQUESTS: Final = (
    "The array may be holding the requests. Check its log and its load: is a takeover or a change of the ALUA state "
    "in progress? Take no path out."
)
_UNANSWERED: Final = (
    "The paths fail because requests hang, not because the array refuses them. Check the LUN, its pool and its "
    "controller on the array. Remove no map and no disk."
)
_OF_NVME_ON_FC: Final = (
    "Fibre Channel reaches the target port, but the NVMe connection has failed. Check the NVMe service, the subsystem "
    "and the host NQN on the array, and `dmesg` on the node."
)
_OF_PORT_FAULT: Final = (
    "With lpfc or qla2xxx, the adapter has failed, is in reset or is disabled, so see `dmesg` on the node first. "
    "With other drivers, also check the cable and the switch port."
)
_MOST_CONNECTS: Final = 4


def remedy(cause: Cause, causes: Iterable[Cause], graph: Graph | None = None, names: Names | None = None) -> str:
    """Return the steps to repair a cause. `causes` are all current ones, which can add a warning.

    Without `graph` and `names`, the steps are the general ones for Fibre Channel, and name no other part.
    """
    has_agents = names is None or names.has_agents
    if names:
        names = names.for_remedy()
    if cause.kind == LOGIN and graph:
        node = graph.first_of(cause.through).node
        return untried.remedy(node, graph.left_out[node])
    if cause.kind in LUN_KINDS:
        return _lun_remedy(cause, graph, names)
    if cause.hangs:
        return _hanging_remedy(cause, graph)
    if cause.slowness and cause.part and graph and names:
        return slow.remedy(cause.slowness, cause.part, cause.also_possible, graph, names)
    if cause.state == "unsteady" and cause.part:
        steps = [_unsteady_remedy(cause, cause.part, graph, names)]
        if has_agents:
            steps += _follow_up(cause, cause.part)
        return " ".join(steps)
    return _down_remedy(cause, causes, graph, names)


def is_replaced(cause: Cause, graph: Graph) -> bool:
    """Return whether a cause has only taken paths that newer ones have replaced. It may be the end of a move."""
    return cause.state != "unsteady" and not cause.hangs and graph.is_replaced(cause.through)


def finish_move(cause: Cause, graph: Graph) -> Iterator[str]:
    """Yield the step for replaced paths. It comes before the repair, which would undo the move."""
    if not is_replaced(cause, graph):
        return
    decommission = _decommission(cause)
    dead_disks = (path_states.failed(group) & ~group.gone for group in graph.groups_near(cause.through))
    if not any(paths & cause.through for paths in dead_disks):
        finish = decommission
    elif cause.kind in LUN_KINDS:
        finish = "delete their disks, as with `echo 1 > /sys/block/DISK/device/delete`"
    else:
        finish = f"close their sessions or delete their disks, and {decommission}"
    yield f"Newer paths have replaced these. If you removed them on purpose, {finish}. Otherwise:"


def _decommission(cause: Cause) -> str:
    return f"run `pathfleet accept {argument(cause.id, 'ID')} --decommission`"


def special_action(cause: Cause, graph: Graph) -> str:
    """Return the action of a cause if the usual one for its kind does not fit, else nothing."""
    if is_replaced(cause, graph):
        return "if planned, remove the old paths"
    if signs.port_faults(cause, graph):
        return "check `dmesg` and the adapter"
    return _reconnect_action(cause, graph) or session_action(cause, graph)


def _reconnect_action(cause: Cause, graph: Graph) -> str:
    """Return the action if links are up but no host retries. Only a new attempt shows whether a fault remains."""
    if cause.state == "unsteady" or cause.kind == LOGIN or not shows_only_sessions(cause, graph):
        return ""
    if signs.without_nvme_controller(cause, graph) == cause.through:
        return "try `nvme connect` first"
    are_logged_out = all(lacks_iscsi_session(set_of([number]), graph) for number in members(cause.through))
    return "try an iSCSI login first" if are_logged_out and not on_demand(cause.through, graph) else ""


def session_action(cause: Cause, graph: Graph) -> str:
    """Return the action for failed sessions if the usual one would blame hardware without evidence, else nothing."""
    if signs.lacks_only_nvme(cause, graph):
        return "check NVMe on the array"
    if cause.state == "isolated" or cause.kind in ("controller", "array") or not shows_only_sessions(cause, graph):
        return ""
    if cause.state == "unsteady":
        return "check the array and the network"
    return "check the portal and the login" if cause.kind in (*_OF_HARDWARE, "node") else ""


def after_reason(cause: Cause, graph: Graph, names: Names) -> Iterator[str]:
    """Yield the steps that still apply once a log has given the reason of a cause."""
    if cause.state != "unsteady":
        yield from _suggest_failover(cause, graph)
        yield from _reconnect_nvme(cause, graph, names)
    elif cause.part and names.has_agents:
        yield from _follow_up(cause, cause.part)


def rescan_empty_paths(cause: Cause, graph: Graph) -> Iterator[str]:
    """Yield the quicker way back for LUNs to which a cause has left only paths of size 0."""
    nodes = set()
    for group in graph.groups_near(cause.through):
        is_cut_off = group.paths & cause.through and not path_states.working(group, graph)
        connected_with_size_0 = group.empty & ~graph.down
        if is_cut_off and connected_with_size_0:
            nodes.add(group.node)
    if nodes:
        yield f"The remaining paths on {listed(in_order(nodes))} have size 0. First run there {RESCAN_EMPTY}."
        yield "That works once the array presents the LUNs at these ports."


def port_address(part: Part | None, graph: Graph, names: Names) -> Iterator[str]:
    """Yield the WWPN or address of an initiator port, also that of a connection, if its name leaves that out."""
    if part and part.kind == "connection":
        part = graph.parts[f"host-port:{part.of}/{graph.first_of(part.through).initiator}"]
    if part is None or part.kind != "host-port":
        return
    address = omitted_address(part, graph, names)
    if address:
        is_fc = graph.initiators[part.of or "", part.name].transport in ("fc", "nvme-fc")
        label = port_label(part, graph, names.for_remedy())
        yield f"The {'WWPN' if is_fc else 'address'} of {label} is {address}."


def locate_cable(part: Part, graph: Graph, names: Names) -> Iterator[str]:
    """Yield a sentence for each known end of the cable of an initiator port."""
    place = place_of(part, graph)
    if place:
        yield f"The port is {place}."
    far_end = plugged_into(part, graph, names.for_remedy())
    if far_end:
        yield f"Its cable leads to {far_end}."


def _lun_remedy(cause: Cause, graph: Graph | None, names: Names | None) -> str:
    """Return the steps for LUNs that fail over working connections. If disks are gone, a rescan comes first."""
    if cause.hangs:
        return _ARRAY_HOLDS_LUN
    if graph and signs.lacks_only_nvme(cause, graph):
        return " ".join((_OF_NVME_ON_FC, *_reconnect_nvme(cause, graph, names)))
    if graph and names and signs.is_unanswered(cause, graph, names):
        return _UNANSWERED
    has_agents = names is None or names.has_agents
    map_name = _only_map(cause, graph, names) if graph and names and not has_agents else ""
    check = _lun_check(cause, map_name, has_agents=has_agents)
    if graph is None or not _lacks_disks(cause, graph):
        return check
    rescan = "`pathfleet storage rescan`" if has_agents else "`rescan-scsi-bus.sh`"
    accept = "If you removed the paths on purpose, run `pathfleet baseline accept WWID` on each node instead."
    steps = (
        f"Disks are gone, but their connections work. Unless a program attaches the LUNs, first run {rescan}. "
        f"If that adds no path: {check}"
    )
    return f"{steps} {accept}" if has_agents else steps


def _only_map(cause: Cause, graph: Graph, names: Names) -> str:
    """Return the name of the map of a cause's only LUN, if all its nodes use that name, else nothing."""
    if len(cause.luns) != 1:
        return ""
    map_names = {names.map_name(node, cause.luns[0]) or "" for node in signs.nodes_of(cause, graph)}
    return map_names.pop() if len(map_names) == 1 else ""


def _lacks_disks(cause: Cause, graph: Graph) -> bool:
    """Return whether the kernel has removed disks of a cause's SCSI LUNs, while other paths of these LUNs work.

    Then a rescan can help. Had the array unmapped a LUN, its disk would stay and fail.
    """
    scsi_luns = {wwid for wwid in cause.luns if not nvme.is_namespace(wwid)}
    for group in graph.groups_near(cause.through):
        gone_disks = group.gone & cause.through
        if gone_disks and path_states.passing(group) and not scsi_luns.isdisjoint(group.luns):
            return True
    return False


def _lun_check(cause: Cause, map_name: str, *, has_agents: bool) -> str:
    """Return the check for LUNs that an access state blocks, that fail on one path, or that seem unmapped."""
    if cause.access:
        them = "it" if len(cause.luns) == 1 else "them"
        # the kernel keeps the last state of a LUN that no longer reports one (`alua_rtpg`)
        return (
            f"See on the array why the port group is not active for {them}: a failover, an upgrade or replication?"
            " If none applies, check the LUN mapping and the pool."
        )
    if cause.kind == "path" and cause.part:
        if not has_agents:
            return "Check the mapping of the LUN at this target port, and `dmesg` on the node."
        node = cause.part.of or ""
        return f"Run `pathfleet status {argument(node, 'NODE')} --all`."
    return _map_again(cause, map_name, has_agents=has_agents)


def _map_again(cause: Cause, map_name: str, *, has_agents: bool) -> str:
    """Return the steps for LUNs that the array no longer serves."""
    them = "it" if len(cause.luns) == 1 else "them"
    their = "its" if len(cause.luns) == 1 else "their"
    where = "there" if cause.part else "to the nodes"
    is_nvme = all(map(nvme.is_namespace, cause.luns))
    access = "ANA" if is_nvme else "ALUA"
    check = f"Map {them} {where} again on the array, or check {their} {access} state and the space in {their} pool."
    if has_agents and not is_nvme:  # the kernel does not scan by itself for a new LUN number
        return f"{check} After mapping, run `pathfleet storage rescan`."
    may_be_deleted = cause.part is None or cause.part.kind == "node"
    if may_be_deleted and not is_nvme:
        return worded([verbatim(check), step(REMOVE_DELETED)], {"MAP": map_name})
    return check


def _hanging_remedy(cause: Cause, graph: Graph | None) -> str:
    """Return the steps for a part that hangs. If all its connections answer, the array holds the requests."""
    if graph is None:
        return _HANGING
    unanswered = cause.through & graph.silent
    if not unanswered and _medium(cause, graph) == "ip":
        return f"{_ARRAY_HOLDS_REQUESTS} Also check the MTU: a wrong one lets only small packets through."
    if not unanswered:
        return _ARRAY_HOLDS_REQUESTS
    if any(connection & cause.through for _, connection in graph.disks):
        return f"{_HANGING} A disk without a map cannot fail over, so its I/O then fails."
    return _HANGING


def _unsteady_remedy(cause: Cause, part: Part, graph: Graph | None, names: Names | None) -> str:
    """Return the steps for a part that flaps. If a wider part can be at fault, such as its switch, they name it."""
    wider_parts = [other for other in cause.also_possible if other.through != part.through]
    if wider_parts and graph and names:
        return f"{_first_check(cause, graph)} It can also be {part_name(wider_parts[0], graph, names)}."
    if _points_to_cable(cause, graph):
        return "Replace the cable or the SFP before it fails."
    return _first_check(cause, graph)


def _points_to_cable(cause: Cause, graph: Graph | None) -> bool:
    """Return whether the cable is the likely reason why a part flaps."""
    if cause.kind not in ("host-port", "interface", "array-port"):
        return False
    if _keeps_link(cause) or (graph and shows_only_sessions(cause, graph)):
        return False
    # for example, an array port on an IP network can also flap because of its target service or a firewall
    kinds_with_other_reasons = _CHECKS_BY_MEDIUM[_medium(cause, graph)]
    return cause.kind not in kinds_with_other_reasons


def _follow_up(cause: Cause, part: Part) -> Iterator[str]:
    """Yield the commands that show the losses of an unsteady part, and that reset their count."""
    yield f"`pathfleet history --changes --since 7d --cause {argument(part.id, 'COMPONENT')}` shows when."
    if cause.flapping:
        yield f"After the repair, {_decommission(cause)} to reset the count."


def _down_remedy(cause: Cause, causes: Iterable[Cause], graph: Graph | None, names: Names | None) -> str:
    """Return the steps for a part that is down or isolated."""
    steps = [_first_check(cause, graph)]
    if graph and names:
        steps += _suspect_controller(cause, graph, names)
    if graph:
        steps += _suggest_failover(cause, graph)
        steps += _reconnect_nvme(cause, graph, names)
        steps += _reconnect_iscsi(cause, graph)
    steps += _protect_other_fabric(cause, causes)
    return " ".join(steps)


def _first_check(cause: Cause, graph: Graph | None) -> str:
    """Return the most specific check for a part that is down, is isolated or flaps."""
    if graph and (faults := signs.port_faults(cause, graph)):
        return f"The state of the HBA port is {' or '.join(faults)}. {_OF_PORT_FAULT}"
    if graph and signs.lacks_only_nvme(cause, graph):
        return _OF_NVME_ON_FC
    medium = _medium(cause, graph)
    if not _keeps_link(cause):
        if graph and cause.kind in _OF_HARDWARE and shows_only_sessions(cause, graph):
            return _OF_FLAPPING_SESSIONS if cause.state == "unsteady" else _OF_SESSIONS
        general_check = _CHECKS.get(cause.kind, "")
        return _CHECKS_BY_MEDIUM[medium].get(cause.kind, general_check)
    if medium == "fc" and cause.kind not in AT_NODE:  # a whole switch or fabric has link, and reaches nothing
        return "Was a zone set changed?"
    return _CHECKS_WITH_LINK[medium]


def _keeps_link(cause: Cause) -> bool:
    """Return whether the link of a part stays up while its connections fail or flap."""
    flaps_with_link = cause.flapping is not None and cause.flapping.blame.isolated
    return cause.state == "isolated" or flaps_with_link


def _medium(cause: Cause, graph: Graph | None) -> _Medium:
    """Return the medium of the first connection of a cause. Without a graph, assume Fibre Channel."""
    if graph is None:
        return "fc"
    connection = graph.first_of(cause.through)
    fabric_id = f"fabric:{graph.fabric_of[connection.target]}"
    if fabric_id == DIRECT_CABLES:
        return "cable"
    initiator = graph.initiators[connection.node, connection.initiator]
    return "fc" if "fc" in initiator.transport else "ip"


def _suspect_controller(cause: Cause, graph: Graph, names: Names) -> Iterator[str]:
    """Name the controller of a failed target port, if another failure hides the state of its other ports."""
    port = cause.part
    if port is None or port.kind != "array-port":
        return
    # a controller is a suspect only if none of its ports is known to work
    for suspect in cause.also_possible:
        has_other_ports = suspect.through != port.through
        if suspect.kind == "controller" and has_other_ports:
            yield f"It can also be {part_name(suspect, graph, names)}."


def _suggest_failover(cause: Cause, graph: Graph) -> Iterator[str]:
    """Suggest a failover of the array, if LUNs that use the part wait for one."""
    with_alua_failures = (group for group in graph.luns if group.refused and group.paths & cause.through)
    if any(awaiting_failover(group, graph) for group in with_alua_failures):
        yield "Other paths are in standby, so a failover of the array can also help."


def _reconnect_iscsi(cause: Cause, graph: Graph) -> Iterator[str]:
    """Advise a login, because iscsid retries only the sessions that exist. Plug-ins open their own sessions."""
    permanent = cause.through & ~on_demand(cause.through, graph)
    if not lacks_iscsi_session(permanent, graph):
        return
    yield f"After the repair, run {untried.ISCSI_LOGIN} on each node that still lacks a session."
    if cause.kind == "array-port" and not is_replaced(cause, graph):
        yield f"If you removed this portal for good, {_decommission(cause)}."


def _reconnect_nvme(cause: Cause, graph: Graph, names: Names | None) -> Iterator[str]:
    """Advise `nvme connect`, if the kernel has removed an NVMe controller and so stopped its retries."""
    gone = signs.without_nvme_controller(cause, graph)
    if not gone:
        return
    nodes = signs.nodes_of(cause, graph)
    node = next(node for node in nodes if gone & graph.of_node(node))
    commands = signs.connect_commands(cause, node, graph, names) if names else []
    quoted = " and ".join(f"`{command}`" for command in commands[:_MOST_CONNECTS])
    connect = f"{quoted} on {node}" if commands else "`nvme connect`"
    if _medium(cause, graph) == "ip":
        yield f"The kernel has given up, so run {connect} after the repair."
        yield "A boot connects only to the ports in /etc/nvme/discovery.conf."
    elif signs.lacks_only_nvme(cause, graph):  # udev acts only when a port returns
        yield f"The kernel has given up, so run {connect} after the repair."
    else:
        yield f"{nvme.ENDED_ON_FC} If not, run {connect}."
    if commands and (len(nodes) > 1 or len(commands) > _MOST_CONNECTS):
        yield "The problem nvme-controller-gone has the commands for all nodes and controllers."


def _protect_other_fabric(cause: Cause, causes: Iterable[Cause]) -> Iterator[str]:
    """Warn if a switch or fabric is down and nothing else has failed, because I/O now depends on the other fabric."""
    is_fabric_down = cause.kind in ("switch", "fabric") and cause.state == "down"
    if not is_fabric_down:
        return
    failures = [other for other in causes if other.state != "unsteady"]
    if failures == [cause]:
        yield "Leave the other fabric alone."
