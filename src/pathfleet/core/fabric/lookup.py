"""Find the part that an admin means."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from pathfleet.core import typed
from pathfleet.core.fabric.components import known_as
from pathfleet.core.fabric.graph import Graph, Part, controller_id
from pathfleet.core.fabric.report import portal_of
from pathfleet.errors import NotFound

_NAMED: Final = ("host-port", "array-port", "node", "array")


def find(graph: Graph, name: str, nodes: Collection[str] = ()) -> list[Part]:
    """Return the part with an id, a former id or a name, or all array ports at an IP address. Raises NotFound.

    `nodes`: all nodes, because those without connections are not in the graph.
    """
    parts = {**{f"node:{node}": Part(f"node:{node}", "node", node, None, 0, 0) for node in nodes}, **graph.parts}
    names = {part.id: part.name if part.kind in _NAMED else None for part in parts.values()}
    text = name.strip()
    node = typed.node(text.removeprefix("node:"), nodes)
    ids = (_current_id(graph, each) for each in (text, f"node:{node}", f"array:{text}", *graph.notes.owners(text)))
    for spelling in (name, *ids):
        found = typed.parts(spelling, names)
        if len(found) > 1:
            raise NotFound(f"{name!r} names {len(found)} parts: use one of {', '.join(found)}")
        if found:
            return [parts[found[0]]]
    ports = {part.id: part.name for part in parts.values() if part.kind == "array-port"}
    fabrics = [
        part.id for part in parts.values() if part.kind == "fabric" and typed.part_key(text) in known_as(part, graph)
    ]
    if found := fabrics or typed.behind_portal(portal_of(text), ports):
        return [parts[each] for each in found]
    hint = typed.hint(name, (*names, *names.values(), *graph.notes.names.values()))
    raise NotFound(f"the SAN has no part {name!r}{hint}: `pathfleet impact` lists all parts")


def _current_id(graph: Graph, former: str) -> str:
    """Return an id with the names that its array or array port has now."""
    kind, _, rest = former.partition(":")
    match kind:
        case "array" | "access":
            node, slash, array = rest.partition("/") if kind == "access" else ("", "", rest)
            return f"{kind}:{node}{slash}{graph.aliases.get(array, array)}"
        case "controller":
            return controller_id(former, graph.aliases)
        case "array-port" | "connection":
            near, sign, far = rest.rpartition(">")
            return f"{kind}:{near}{sign}{_port(graph, far)}"
    return former


def _port(graph: Graph, name: str) -> str:
    return graph.notes.ports.get(portal_of(name), name)
