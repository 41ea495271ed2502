"""Find the part that an admin means."""

from __future__ import annotations

import re
from collections.abc import Collection
from typing import Final

from pathfleet.core.fabric.components import known_as
from pathfleet.core.fabric.graph import Graph, Part
from pathfleet.core.fabric.report import portal_of
from pathfleet.errors import NotFound

_NAMED: Final = ("host-port", "array-port", "node", "array")
_WWN: Final = re.compile(r"(0x)?[0-9a-f]{2}([:-]?[0-9a-f]{2}){7}")


def find(graph: Graph, name: str, nodes: Collection[str] = ()) -> Part:
    """Return a part by its id, by a former id, or by the name of a port, node, array or fabric. Raises NotFound.

    `nodes`: all nodes, because those without connections are not in the graph.
    """
    text = name.strip()
    if part := graph.parts.get(text) or graph.parts.get(_current_id(graph, text)):
        return part
    if found := _named(graph, text):
        if len(found) > 1:
            raise NotFound(f"{name!r} names {len(found)} parts: use one of {', '.join(part.id for part in found)}")
        return found[0]
    if part := graph.parts.get(f"array:{graph.aliases.get(text)}"):
        return part
    if (node := text.removeprefix("node:")) in nodes:
        return Part(f"node:{node}", "node", node, None, 0, 0)
    raise NotFound(f"the SAN has no part {name!r}: `pathfleet impact` lists all parts")


def _named(graph: Graph, text: str) -> list[Part]:
    spellings = {text, _port(graph, text)}
    if _WWN.fullmatch(text.lower()):  # as switches print it
        spellings.add("0x" + re.sub("^0x|[:-]", "", text.lower()))
    return [
        part
        for part in graph.parts.values()
        if (part.kind in _NAMED and part.name in spellings)
        or (part.kind == "fabric" and spellings.intersection(known_as(part, graph)))
    ]


def _current_id(graph: Graph, former: str) -> str:
    """Return an id with the names that its array or array port has now."""
    kind, _, rest = former.partition(":")
    match kind:
        case "array" | "access":
            node, slash, array = rest.partition("/") if kind == "access" else ("", "", rest)
            return f"{kind}:{node}{slash}{graph.aliases.get(array, array)}"
        case "controller":
            array, _, group = rest.rpartition("/")
            return f"{kind}:{graph.aliases.get(array, array)}/{group}"
        case "array-port" | "connection":
            near, sign, far = rest.rpartition(">")
            return f"{kind}:{near}{sign}{_port(graph, far)}"
    return former


def _port(graph: Graph, name: str) -> str:
    return graph.notes.ports.get(portal_of(name), name)
