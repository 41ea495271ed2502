"""What an admin says about the SAN, as changes of the notes."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.causes import UNSTEADY
from pathfleet.core.fabric.flapping import KEPT_SECONDS
from pathfleet.core.fabric.graph import Graph, Part
from pathfleet.core.fabric.lookup import find
from pathfleet.core.fabric.notes import Notes
from pathfleet.core.fabric.parts import DIRECT_CABLES
from pathfleet.core.wire import STALE
from pathfleet.errors import BadRequest

_LETTER: Final = re.compile(r"[A-Z]{1,2}")
_LETTER_IN_ID: Final = re.compile(r"\A((?:fabric|switch|switch-link):)([A-Z]+)")


def lettered(graph: Graph, fabric: str, letter: str) -> Notes:
    """Give a fabric a letter. A fabric that has this letter gets the former one. Raises BadRequest, NotFound."""
    new, name = letter.strip().upper(), fabric.strip()
    if not _LETTER.fullmatch(new):
        raise BadRequest({"letter": f"{letter!r} is not one or two letters from A to Z"})
    old = _part(graph, f"fabric:{name}" if _LETTER.fullmatch(name.upper()) else name, "fabric").name
    swap = {old: new, new: old}
    return replace(
        graph.notes,
        letters={mark: swap.get(each, each) for mark, each in graph.notes.letters.items()},
        replaced={
            _LETTER_IN_ID.sub(lambda found: found[1] + swap.get(found[2], found[2]), part): time
            for part, time in graph.notes.replaced.items()
        },
    )


def joined(graph: Graph, arrays: Sequence[str]) -> Notes:
    """Make arrays part of the first one. Raises BadRequest, NotFound."""
    first, *others = dict.fromkeys(_part(graph, name, "array").name for name in arrays)
    if not others:
        raise BadRequest({"array": f"these are one array already, array:{first}"})
    before = {name: first if whole in others else whole for name, whole in graph.notes.joined.items()}
    return replace(graph.notes, joined=before | dict.fromkeys(others, first))


def split(graph: Graph, array: str) -> Notes:
    """Separate all arrays that were joined with this one. Raises BadRequest, NotFound."""
    name = _part(graph, array, "array").name
    if name not in graph.notes.joined.values():
        raise BadRequest({"array": f"no array was joined with array:{name}"})
    return replace(graph.notes, joined={each: whole for each, whole in graph.notes.joined.items() if whole != name})


def replaced(graph: Graph, component: str, now: int) -> Notes:
    """Stop counting the losses that a part had so far, also on a node whose clock is ahead. Raises NotFound."""
    part = _part(graph, component.strip().removeprefix(UNSTEADY))
    losses = (each.start for each in graph.outages if each.over & part.through and each.start <= now + STALE)
    recent = {name: time for name, time in graph.notes.replaced.items() if now - time < KEPT_SECONDS}
    return replace(graph.notes, replaced=recent | {part.id: max([now, *losses])})


def _part(graph: Graph, name: str, kind: str | None = None) -> Part:
    part, *others = find(graph, name)
    if others:
        raise BadRequest({kind or "component": f"{name!r} names several ports: use an id such as {part.id}"})
    if kind and (part.kind != kind or part.id == DIRECT_CABLES):
        raise BadRequest({kind: f"{part.id} is no {kind}: see `pathfleet fabric list`"})
    return part
