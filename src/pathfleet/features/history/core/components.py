"""What a component includes in the history: its parts, also those that no longer exist, and their faults."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import cache

from msgspec import Struct

from pathfleet.core.fabric.model.graph import Graph, controller_id
from pathfleet.core.fabric.model.ids import CauseId, PartId, node_id
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.report.fabric import Initiator, portal_of
from pathfleet.core.report.notes import Notes
from pathfleet.features.history.core.last_labels import LastLabels


class RecordedNames(Struct, frozen=True):
    """The `names` in the history, among them the ids of causes. `arrays`: by WWID, the id of each LUN's array."""

    names: frozenset[str] = frozenset()
    arrays: Mapping[str, str] = {}
    labels: LastLabels = LastLabels()


class Component(Struct, frozen=True):
    """A component as a filter. `names`: those to find in the history. `parts`: its own id and those of its parts.

    `luns`: the WWIDs of an array, also those that are retired.
    """

    names: tuple[str, ...] = ()
    parts: frozenset[str] = frozenset()
    luns: frozenset[str] = frozenset()


def with_parts(ids: Collection[str], san: Fabric, recorded: RecordedNames) -> Component:
    """Return the component with these ids."""
    graph = san.graph(san.stored_notes)
    arrays = {**recorded.arrays, **{wwid: array for wwid, (array, _) in san.lun_arrays().items()}}

    @cache
    def is_part(part_id: str) -> bool:
        return part_id in ids or any(map(is_part, set(_owners(part_id, graph, san.stored_notes)) - {part_id}))

    luns = frozenset(wwid for wwid, array in arrays.items() if is_part(array))
    known = map(CauseId.parse, sorted(recorded.names))
    causes = [cause for cause in known if cause.wwid in luns or is_part(cause.part_id)]
    parts = filter(is_part, (*ids, *graph.parts, *(cause.part_id for cause in causes)))
    return Component(tuple(dict.fromkeys((*ids, *map(str, causes)))), frozenset(parts), luns)


def _owners(part_id: str, graph: Graph, notes: Notes) -> Iterator[str]:
    """Yield the components that a part belongs to, and the address of a port, by which admins name it.

    Of a part that is gone, only its id and the notes show them.
    """
    part = PartId.parse(part_id)
    owner, _, name = part.name.partition("/")
    match part.kind:
        case "adapter" | "daemon" | "report" | "login" | "interface" | "host-port" | "access" | "connection":
            yield node_id(owner)
            yield from _owners_on_node(part.kind, owner, name, graph)
        case "array-port":
            yield part.name
            yield from notes.arrays_of([part.name])
            if letter := notes.letters.get(portal_of(part.name)):
                yield f"fabric:{letter}"
            yield from _owners_of_target(part.name, graph)
        case "controller":
            yield controller_id(part_id, graph.aliases)
            yield f"array:{part.name.rpartition('/')[0]}"
        case "array":
            yield f"array:{graph.aliases.get(part.name, part.name)}"
        case "switch":
            yield f"fabric:{owner}"
        case "switch-link":
            yield from (f"switch:{owner}/{switch}" for switch in name.split("-"))


def _owners_on_node(kind: str, node: str, name: str, graph: Graph) -> Iterator[str]:
    if kind == "access":
        yield f"array:{name}"
    elif kind == "connection":
        initiator, _, target = name.partition(">")
        yield from (f"host-port:{node}/{initiator}", f"array-port:{target}")
    elif kind == "host-port":
        yield name
        if port := graph.initiators.get((node, name)):
            yield from _owners_of_initiator(node, port, graph.fabric_of[f"{node}/{name}"])
    elif kind == "interface":
        ports = (port for (owner, _), port in graph.initiators.items() if owner == node)
        interfaces = (interface for port in ports for interface in port.physical or ())
        yield from (f"adapter:{node}/{interface.adapter}" for interface in interfaces if interface.name == name)


def _owners_of_initiator(node: str, port: Initiator, fabric: str) -> Iterator[str]:
    yield f"fabric:{fabric}"
    if port.switch is not None:
        yield f"switch:{fabric}/{port.switch}"
    if port.parent:
        yield f"host-port:{node}/{port.parent}"
    adapters = {port.adapter, *(interface.adapter for interface in port.physical or ())}
    yield from (f"adapter:{node}/{adapter}" for adapter in adapters if adapter)


def _owners_of_target(name: str, graph: Graph) -> Iterator[str]:
    if (port := graph.targets.get(name)) is None:
        return
    array, fabric = graph.array_of[name], graph.fabric_of[name]
    yield from (f"array:{array}", f"fabric:{fabric}")
    if port.group is not None:
        yield f"controller:{array}/{port.group}"
    if port.switch is not None:
        yield f"switch:{fabric}/{port.switch}"
