"""The names, joins and LUNs on demand in the file of `pathfleet config export` and `load`.

Ids of components that the SAN lacks are valid, because a stored name also outlasts its component.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.config.description import Description
from pathfleet.core.fabric.answers.edits import checked_name
from pathfleet.core.fabric.answers.lookup import FOUND_BY_NAME
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.report.notes import CLUSTER, LUN, Notes
from pathfleet.core.text import typed_names
from pathfleet.core.text.placed_yaml import BadLine, at, line_of
from pathfleet.core.text.words import listed
from pathfleet.errors import Conflict


def described(notes: Notes) -> Description:
    """Return the sections of the file that the notes have."""
    members: dict[str, list[str]] = {}
    for member, whole in sorted(notes.joined.items()):
        members.setdefault(whole, []).append(member)
    arrays = [[f"array:{name}" for name in (whole, *others)] for whole, others in members.items()]
    groups = sorted([*arrays, *map(list, notes.controllers)])
    return Description(names=dict(notes.names), on_demand=sorted(notes.on_demand), joined=groups)


def matches(notes: Notes, file: Description) -> bool:
    """Return whether the notes already have the sections of a file."""
    now = described(notes)
    return (
        file.names in (None, now.names)
        and file.on_demand in (None, now.on_demand)
        and file.joined in (None, now.joined)
    )


def moved_on(before: Notes, after: Notes, graph: Graph) -> Notes:
    """Return the current notes with the sections of `after`. Raises Conflict unless they have those of `before`."""
    now = graph.notes
    if described(now) != described(before) or not before.letters.items() <= now.letters.items():
        raise Conflict("the names or other notes about the SAN have changed meanwhile; load the file again")
    return replace(
        now, names=after.names, on_demand=after.on_demand, joined=after.joined, controllers=after.controllers
    )


def loaded(graph: Graph, file: Description, luns: typed_names.LunNames) -> Notes:
    """Return the notes with the sections that a file has. Raises BadLine."""
    notes = graph.notes
    if file.names is not None:
        notes = replace(notes, names=_names(graph, file.names, luns))
    if file.on_demand is not None:
        for scope in file.on_demand:
            if scope != CLUSTER and not scope.startswith("array:"):
                raise BadLine(line_of(scope), f"{scope[:127]!r} is neither `cluster` nor an id such as `array:NAME`")
        notes = replace(notes, on_demand=tuple(sorted({*map(str, file.on_demand)})))
    if file.joined is not None and file.joined != described(notes).joined:
        notes = _with_groups(notes, file.joined)
    return notes


def _names(graph: Graph, given: Mapping[str, str], luns: typed_names.LunNames) -> dict[str, str]:
    names = {str(owner): str(name) for owner, name in given.items()}
    new = [owner for owner, name in given.items() if graph.notes.names.get(owner) != name]
    for owner in new:
        with at(owner):
            names[owner] = checked_name(owner, names[owner])
    counts = Counter(name.casefold() for name in names.values())
    # tables, because a lookup for each of 1,000 names takes seconds
    parts = {typed_names.part_key(part.name): part.id for part in graph.parts.values() if part.kind in FOUND_BY_NAME}
    wwids = {name.casefold(): wwid for wwid, alias in luns for name in (wwid, alias) if name}
    for owner in new:
        name = names[owner]
        meant = set()
        if counts[name.casefold()] > 1:
            meant |= {other for other in names if names[other].casefold() == name.casefold()}
        if owner.startswith(LUN) and name.casefold() in wwids:
            meant.add(LUN + wwids[name.casefold()])
        if part := parts.get(typed_names.part_key(name)):
            meant.add(part)
        if others := meant - {owner}:
            raise BadLine(line_of(owner), f"{name!r} stands for {min(others)} already")
    return names


def _with_groups(notes: Notes, groups: Sequence[Sequence[str]]) -> Notes:
    arrays: dict[str, str] = {}
    controllers = []
    counts = Counter(part for group in groups for part in group)
    for group in filter(None, groups):
        parts = [PartId.parse(part) for part in group]
        is_valid = len(group) > 1 and all(counts[part] == 1 for part in group)
        if is_valid and all(part.kind == "array" and part.name for part in parts):
            arrays |= {member.name: parts[0].name for member in parts[1:]}
        elif is_valid and all(part.kind == "controller" and part.name for part in parts):
            controllers.append(tuple(sorted(map(str, group))))
        else:
            why = "a group needs the ids of several arrays or of several controllers, and none of them can repeat"
            raise BadLine(line_of(group[0]), why)
    return replace(notes, joined=arrays, controllers=tuple(controllers))


def absent(graph: Graph, file: Description, luns: typed_names.LunNames) -> Iterator[str]:
    """Yield a warning if the file has new ids that stand for nothing in this cluster."""
    known = {CLUSTER, *graph.parts, *(LUN + wwid for wwid, _ in luns), *_ids(described(graph.notes))}
    if unknown := [part for part in _ids(file) if part not in known]:
        hint = typed_names.part_hint(unknown[0], known)
        parts = listed(f"{part[:127]} (line {line_of(part)})" for part in unknown)
        yield f"the cluster has no {parts}{hint}; such an entry takes effect when its component or LUN appears"


def _ids(file: Description) -> list[str]:
    """Return the ids of all components that a file names, lists as on demand, or joins."""
    joined = (part for group in file.joined or () for part in group)
    return [*(file.names or ()), *(file.on_demand or ()), *joined]
