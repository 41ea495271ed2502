"""The paths of one LUN on all nodes, with the parts that they run through."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

from pathfleet.core.fabric.answers.components import controller_behind, switch_id
from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, members, union
from pathfleet.core.fabric.model.ids import node_id
from pathfleet.core.fabric.model.naming import device_of
from pathfleet.core.fabric.model.parts import ConnectionSet

_State = Literal["usable", "standby", "unsteady", "returning", "down", "unknown"]


class LunPath(Struct, frozen=True, rename="kebab"):
    """A path from an `initiator` to a `target` port, with the names that admins gave to these.

    The other fields are ids of components. `unsteady`: it works now, but is marginal, slow or flapping.
    `returning`: its connection is back, but the path is not usable yet. `maintenance`: the window that covers it.
    `initiator-device`: the SCSI host or the network interfaces of the initiator port.
    """

    state: _State
    initiator: str
    target: str
    initiator_name: str | None
    target_name: str | None
    host_port: str
    array_port: str
    fabric: str
    controller: str | None
    switches: tuple[str, ...]
    maintenance: int | None
    initiator_device: str | None = None


def paths_of(wwid: str, graph: Graph, causes: Iterable[Cause]) -> dict[str, tuple[LunPath, ...]]:
    """Return the paths of a LUN by node. Those of a node that is not current are the last reported ones."""
    slow_or_flapping = union(cause.through for cause in causes if cause.state == "unsteady")
    paths_by_node = {}
    for group in (*graph.luns, *graph.last_luns):
        if wwid in group.luns:
            paths_by_node[group.node] = tuple(
                _path(number, group, graph, slow_or_flapping | graph.held_up) for number in members(group.paths)
            )
    return paths_by_node


def _path(number: int, group: LunGroup, graph: Graph, slow_or_flapping: ConnectionSet) -> LunPath:
    """Return the path of a group of LUNs over the connection with this number."""
    connection = graph.connections[number]
    initiator = graph.initiators[connection.node, connection.initiator]
    target = graph.targets[connection.target]
    letter = graph.fabric_of[connection.target]
    switches = [switch_id(letter, initiator.switch)]
    if target.switch != initiator.switch:
        switches.append(switch_id(letter, target.switch))
    path: ConnectionSet = 1 << number
    return LunPath(
        state=_state(path, group, graph, slow_or_flapping),
        initiator=initiator.name,
        target=target.name,
        initiator_name=graph.notes.initiator_name(connection.node, initiator.name),
        target_name=graph.notes.target_name(target.name),
        host_port=f"host-port:{connection.node}/{initiator.name}",
        array_port=f"array-port:{target.name}",
        fabric=f"fabric:{letter}",
        controller=controller_behind(target, graph),
        switches=tuple(switch for switch in switches if switch),
        maintenance=_covering_window(path, connection.node, graph),
        initiator_device=device_of(initiator),
    )


def _state(path: ConnectionSet, group: LunGroup, graph: Graph, slow_or_flapping: ConnectionSet) -> _State:
    """Return the state of one path, which is given as a set of one connection."""
    if not path & graph.current:  # its node does not report
        return "unknown"
    if path & path_states.returning(group, graph):
        return "returning"
    if not path & path_states.working(group, graph):
        return "down"
    if not path & path_states.steady(group, graph, slow_or_flapping):
        return "unsteady"
    return "usable" if path & path_states.active(group, graph) else "standby"


def _covering_window(path: ConnectionSet, node: str, graph: Graph) -> int | None:
    """Return the number of the first open window that takes out a path or its node."""
    for window_number, part_in_maintenance in graph.held:
        if part_in_maintenance.through & path or part_in_maintenance.id == node_id(node):
            return window_number
    return None
