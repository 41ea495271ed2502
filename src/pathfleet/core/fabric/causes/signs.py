"""Details in the reports of nodes that change the words and steps of a cause, but not its id."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.graph import Connection, Graph, members, set_of, union
from pathfleet.core.fabric.model.ids import LUN_KINDS, Mode
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.maps.nvme import Association, is_namespace, is_plain_connect
from pathfleet.core.report.fabric import GONE, PORT_FAULTS
from pathfleet.core.text.typed_names import in_order


def _connections(cause: Cause, graph: Graph) -> Iterator[Connection]:
    return (graph.connections[number] for number in members(cause.through))


def _has_lost_connections(cause: Cause) -> bool:
    return bool(cause.through) and cause.mode is Mode.DOWN and not cause.luns


def nodes_of(cause: Cause, graph: Graph) -> list[str]:
    """Return the nodes whose connections a cause explains."""
    return list(in_order({connection.node for connection in _connections(cause, graph)}))


def port_faults(cause: Cause, graph: Graph) -> list[str]:
    """Return the states of the HBA ports of a cause, if each of them points to its adapter."""
    if not _has_lost_connections(cause):
        return []
    faults = set()
    for connection in _connections(cause, graph):
        fault = graph.initiators[connection.node, connection.initiator].fault or ""
        if fault not in PORT_FAULTS:
            return []
        faults.add(fault)
    return sorted(faults)


def lacks_only_nvme(cause: Cause, graph: Graph) -> bool:
    """Return whether NVMe controllers have failed, although Fibre Channel reaches all their target ports."""
    if cause.mode is Mode.DOWN and cause.luns:  # SCSI keeps the connections up, so namespaces seem to fail alone
        return all(map(is_namespace, cause.luns)) and all(
            _has_only_scsi(connection, graph) for connection in _connections(cause, graph)
        )
    return _has_lost_connections(cause) and all(
        connection.target in (graph.initiators[connection.node, connection.initiator].nvme_targets or ())
        for connection in _connections(cause, graph)
    )


def _has_only_scsi(connection: Connection, graph: Graph) -> bool:
    return connection.target in (graph.initiators[connection.node, connection.initiator].without_nvme or ())


def without_nvme_controller(cause: Cause, graph: Graph) -> ConnectionSet:
    """Return the connections of a cause whose NVMe controller the kernel no longer lists."""
    if lacks_only_nvme(cause, graph) and cause.luns:
        luns = frozenset(cause.luns)
        groups = (group for group in graph.groups_near(cause.through) if not luns.isdisjoint(group.luns))
        return cause.through & union(group.gone for group in groups)
    return set_of(number for number in members(cause.through) if _is_gone_nvme(graph.connections[number], graph))


def _is_gone_nvme(connection: Connection, graph: Graph) -> bool:
    return connection.session == GONE and (graph.targets[connection.target].node or "").startswith("nqn.")


def is_unanswered(cause: Cause, graph: Graph, names: Names) -> bool:
    """Return whether all LUNs of a cause fail because their requests hang. The array does not refuse them."""
    if cause.kind not in LUN_KINDS or cause.access:
        return False
    nodes = nodes_of(cause, graph)
    return all(any(names.hangs(node, wwid) for node in nodes) for wwid in cause.luns)


def connect_commands(cause: Cause, node: str, graph: Graph, names: Names) -> list[str]:
    """Return the commands that create the NVMe controllers which a node has lost to a cause."""
    gone = [
        graph.connections[number] for number in members(without_nvme_controller(cause, graph) & graph.of_node(node))
    ]
    commands = (lost.command for lost in names.given_up(node) if any(_is_over(lost, link) for link in gone))
    return list(filter(is_plain_connect, commands))


def _is_over(controller: Association, connection: Connection) -> bool:
    if controller.transport == "fc":
        ends = _wwpn(controller.host_traddr), _wwpn(controller.traddr)
        return ends == (_wwpn(connection.initiator), _wwpn(connection.target))
    address, _, port = connection.target.rpartition(":")
    is_same_target = (address.strip("[]"), port) == (controller.traddr, controller.trsvcid)
    return is_same_target and controller.host_traddr in ("", connection.initiator)


def _wwpn(address: str) -> str:
    """Return the significant digits of a port name, which can follow a node name: `nn-0x20:pn-0x21`."""
    return address.lower().rpartition("pn-")[2].removeprefix("0x").lstrip("0")
