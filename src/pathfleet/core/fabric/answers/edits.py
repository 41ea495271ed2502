"""Edit the notes: the stored names, letters and other facts about the SAN that admins give.

Each edit returns a changed copy of `graph.notes`. `component` is the id or name that the admin typed.
"""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.answers.lookup import find, find_lun
from pathfleet.core.fabric.causes.flapping import KEPT_SECONDS
from pathfleet.core.fabric.model.graph import Graph, Part, controller_id
from pathfleet.core.fabric.model.ids import CauseId, Mode, PartId
from pathfleet.core.fabric.model.parts import DIRECT_CABLES, KINDS
from pathfleet.core.report.notes import CLUSTER, LUN, NAME_LIMIT, Notes
from pathfleet.core.text import typed_names
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import BadRequest, NotFound

_NAMEABLE_KINDS: Final = ("fabric", "switch", "array", "controller", "adapter", "host-port", "array-port", "lun")
_LETTER: Final = re.compile(r"[A-Z]{1,2}")
#: The kinds of parts whose id has the letter of their fabric, as in `switch:A/1`.
_LETTERED_KINDS: Final = ("fabric", "switch", "switch-link")

#: The WWIDs of LUNs, each with an alias or None.
_Luns = Sequence[tuple[str, str | None]]


def lettered(graph: Graph, fabric: str, letter: str) -> Notes:
    """Give a fabric a letter. If another fabric has it, the two swap. Raises BadRequest, NotFound."""
    new_letter = letter.strip().upper()
    if not _LETTER.fullmatch(new_letter):
        raise BadRequest({"letter": f"{letter!r} is not one or two letters from A to Z"})
    name = fabric.strip()
    if _LETTER.fullmatch(name.upper()):  # the admin typed only its current letter
        name = f"fabric:{name}"
    old_letter = _find_one(graph, name, "fabric").name
    swap = {old_letter: new_letter, new_letter: old_letter}
    notes = graph.notes
    return replace(
        notes,
        letters={address: swap.get(stored, stored) for address, stored in notes.letters.items()},
        replaced={_with_swapped_letter(part_id, swap): time for part_id, time in notes.replaced.items()},
        names={_with_swapped_letter(part_id, swap): given for part_id, given in notes.names.items()},
    )


def _with_swapped_letter(part_id: str, swap: Mapping[str, str]) -> str:
    """Return an id with the new letter of its fabric, such as `switch:B/1` for `switch:A/1`."""
    part = PartId.parse(part_id)
    letter, slash, domain = part.name.partition("/")
    if part.kind not in _LETTERED_KINDS or letter not in swap:
        return part_id
    return f"{part.kind}:{swap[letter]}{slash}{domain}"


def joined(graph: Graph, arrays: Sequence[str]) -> Notes:
    """Declare that several arrays are one, or that several controllers are. Raises BadRequest, NotFound.

    `arrays` has the typed names in both cases. The first decides which kind is meant.
    """
    if _find_one(graph, arrays[0]).kind == "controller":
        return _join_controllers(graph, arrays)
    return _join_arrays(graph, arrays)


def _join_arrays(graph: Graph, names: Sequence[str]) -> Notes:
    """Make the other arrays part of the first one, together with all that were joined to them."""
    first, *others = dict.fromkeys(_find_one(graph, name, "array").name for name in names)
    their_members = [member for member, whole in graph.notes.joined.items() if whole in others]
    whole_by_member = dict(graph.notes.joined)
    for member in (*their_members, *others):
        whole_by_member[member] = first
    return replace(graph.notes, joined=whole_by_member)


def _join_controllers(graph: Graph, names: Sequence[str]) -> Notes:
    """Make one group of these controllers and all that were joined to them."""
    ids = {_find_one(graph, name, "controller").id for name in names}
    if len(ids) == 1:
        return graph.notes
    their_groups = _controller_groups(graph, ids)
    other_groups = [group for group in graph.notes.controllers if group not in their_groups]
    merged_group = tuple(sorted(ids.union(*their_groups)))
    return replace(graph.notes, controllers=(*other_groups, merged_group))


def _controller_groups(graph: Graph, ids: set[str]) -> list[tuple[str, ...]]:
    """Return the stored groups of joined controllers that include any of these."""
    groups = []
    for group in graph.notes.controllers:
        current_ids = {controller_id(stored_id, graph.aliases) for stored_id in group}
        if current_ids & ids:
            groups.append(group)
    return groups


def split(graph: Graph, array: str) -> Notes:
    """Undo the joining of an array or a controller. `array` names either. Raises BadRequest, NotFound."""
    part = _find_one(graph, array)
    if part.kind == "controller":
        return _split_controller(graph, part)
    name = _find_one(graph, array, "array").name
    still_joined = {member: whole for member, whole in graph.notes.joined.items() if whole != name}
    return replace(graph.notes, joined=still_joined)


def _split_controller(graph: Graph, controller: Part) -> Notes:
    """Remove the groups of joined controllers that include this one."""
    its_groups = _controller_groups(graph, {controller.id})
    other_groups = tuple(group for group in graph.notes.controllers if group not in its_groups)
    return replace(graph.notes, controllers=other_groups)


def named(graph: Graph, component: str, text: str, luns: typed_names.LunNames = ()) -> Notes:
    """Give the cluster, a part or a LUN a name that stands for nothing else. Raises BadRequest, NotFound."""
    luns = list(luns)
    owner = _find_name_owner(graph, component, luns)
    name = checked_name(owner, text)
    conflicts = _ids_with_name(graph, name, luns, with_aliases=owner.startswith(LUN)) - {owner}
    if conflicts:
        raise BadRequest({"name": f"{name!r} stands for {min(conflicts)} already"})
    # any other owner of this name is gone from the SAN, and passes the name on to its replacement
    former_owners = graph.notes.owners(name)
    names = _names_without(graph.notes, former_owners)
    names[owner] = name
    return replace(graph.notes, names=names)


def checked_name(owner: str, text: str) -> str:
    """Return a name for the cluster, part or LUN with this id, as it is stored. Raises BadRequest."""
    name = typed_names.line(text, "name", NAME_LIMIT)
    part = PartId.parse(owner)
    is_nameable = part.kind in _NAMEABLE_KINDS and part.name and owner != DIRECT_CABLES
    if owner != CLUSTER and not (is_nameable and owner.isprintable()):
        raise BadRequest({"component": f"{owner} cannot have a name; these kinds can: {', '.join(_NAMEABLE_KINDS)}"})
    _refuse_misleading_name(name, part.kind)
    return name


def _refuse_misleading_name(name: str, kind: str) -> None:
    """Raise BadRequest if commands would take the name for a part of this kind as something else."""
    reserved_starts = ["-", *(f"{part_kind}:" for part_kind in KINDS)]
    if kind == "lun":
        reserved_starts.append(LUN)
    lowered = name.lower()
    if name.isdecimal() or lowered == CLUSTER or lowered.startswith(tuple(reserved_starts)):
        raise BadRequest({"name": f"{name!r} looks like an id or an option: choose another name"})
    if kind == "fabric" and _LETTER.fullmatch(name.upper()):
        raise BadRequest({"name": f"{name!r} is a letter: set it with `pathfleet fabric letter`"})


def _ids_with_name(graph: Graph, name: str, luns: _Luns, *, with_aliases: bool) -> set[str]:
    """Return the ids of the cluster, the present parts and the present LUNs for which a name stands.

    `with_aliases`: the WWIDs and aliases of LUNs count too, not only the names that admins gave them.
    """
    cluster_and_luns = {CLUSTER} | {LUN + wwid for wwid, _ in luns}
    ids = cluster_and_luns.intersection(graph.notes.owners(name))
    with suppress(NotFound):
        ids |= {part.id for part in find(graph, name)}
    if with_aliases:
        wwid = find_lun(name, luns, graph.notes)
        if wwid:
            ids.add(LUN + wwid)
    return ids


def unnamed(graph: Graph, component: str, luns: typed_names.LunNames = ()) -> Notes:
    """Remove the name of the cluster, a part or a LUN, even of one that is gone. Raises BadRequest."""
    notes = graph.notes
    if component in notes.names:  # the id of something with a name
        owners = [component]
    elif notes.owners(component):  # the given name itself
        owners = notes.owners(component)
    else:  # another spelling, which can also mean a named LUN that is gone
        named_luns = [(wwid, None) for wwid in notes.lun_names]
        try:
            owners = [_find_name_owner(graph, component, [*luns, *named_luns])]
        except NotFound:  # a name that was removed stands for nothing
            return notes
    return replace(notes, names=_names_without(notes, owners))


def _names_without(notes: Notes, owners: Sequence[str]) -> dict[str, str]:
    """Return the given names by id, except those of these ids."""
    return {owner: name for owner, name in notes.names.items() if owner not in owners}


def on_demand(graph: Graph, component: str, *, undo: bool = False) -> Notes:
    """Declare that the LUNs of the cluster or an array come on demand, or undo that. Raises BadRequest, NotFound."""
    notes = graph.notes
    scope = _find_on_demand_scope(graph, component)
    if scope != CLUSTER and PartId.parse(scope).kind != "array":
        raise BadRequest({"component": f"{scope} is neither `cluster` nor an array: see `pathfleet fabric list`"})
    if undo:
        return replace(notes, on_demand=_other_on_demand_scopes(notes, scope))
    scopes = sorted([*_other_on_demand_scopes(notes, scope), scope])
    return replace(notes, on_demand=tuple(scopes))


def _other_on_demand_scopes(notes: Notes, scope: str) -> tuple[str, ...]:
    """Return the ids declared to have LUNs on demand, except `scope` and the arrays joined with it."""
    return tuple(other for other in notes.on_demand if notes.whole(other) != notes.whole(scope))


def _find_on_demand_scope(graph: Graph, component: str) -> str:
    """Return the id that an admin means. Declared ids come first, because no node sees an array without LUNs."""
    text = component.strip()
    for spelling in (text, f"array:{text}", *graph.notes.owners(component)):
        if spelling in graph.notes.on_demand:
            return spelling
    return _find_cluster_or_part(graph, component)


def replaced(graph: Graph, component: str, now: int) -> Notes:
    """Note that a part was replaced, so that its outages so far no longer count as flapping. Raises NotFound.

    `component` can also be the id of its flapping cause. Replacements that are too old to matter are dropped.
    """
    name = component.strip()
    cause = CauseId.parse(name)
    part = _find_one(graph, cause.subject if cause.mode is Mode.UNSTEADY else name)
    replaced_at = {part_id: time for part_id, time in graph.notes.replaced.items() if now - time < KEPT_SECONDS}
    outage_starts = [outage.start for outage in graph.outages if outage.over & part.through]
    if part.id in replaced_at and max(outage_starts, default=0) <= replaced_at[part.id]:
        return graph.notes  # a repeat changes nothing, which also tells a client that its lost request was done
    replaced_at[part.id] = _replacement_time(outage_starts, now)
    return replace(graph.notes, replaced=replaced_at)


def _replacement_time(outage_starts: list[int], now: int) -> int:
    """Return `now`, or the start of the part's last outage if a clock that is a little ahead has dated that later."""
    plausible_starts = [start for start in outage_starts if start <= now + STALE]
    return max([now, *plausible_starts])


def not_replaced(graph: Graph, part: str) -> Notes:
    """Forget that the part with this id was replaced, so that its earlier outages count again."""
    replaced_at = {part_id: time for part_id, time in graph.notes.replaced.items() if part_id != part}
    return replace(graph.notes, replaced=replaced_at)


def _find_name_owner(graph: Graph, component: str, luns: _Luns) -> str:
    """Return the id of the cluster, part or LUN that an admin means. A part wins over a LUN with the same name."""
    try:
        return _find_cluster_or_part(graph, component)
    except NotFound as error:
        wwid = find_lun(component, luns, graph.notes, by_piece=True)
        if wwid:
            return LUN + wwid
        hint = typed_names.lun_hint(component.removeprefix(LUN), luns)
        if hint:
            raise typed_names.UnknownLun(
                f"the cluster has no component or LUN {component[:127]!r}{hint}", component
            ) from None
        # the error ends with "... lists all components"
        raise typed_names.UnknownLun(f"{error}, and `pathfleet status --all` all LUNs", component) from None


def _find_cluster_or_part(graph: Graph, component: str) -> str:
    """Return `cluster` for this word or the name of the cluster, and else the id of a part."""
    is_cluster = component.strip().lower() == CLUSTER or CLUSTER in graph.notes.owners(component)
    return CLUSTER if is_cluster else _find_one(graph, component).id


def _find_one(graph: Graph, name: str, kind: str | None = None) -> Part:
    """Return the only part with this name, which must be of `kind` if that is given. Raises BadRequest, NotFound."""
    part, *others = find(graph, name)
    if others:
        raise BadRequest({kind or "component": f"{name!r} names several ports: use an id such as {part.id}"})
    if kind and (part.kind != kind or part.id == DIRECT_CABLES):  # these are only listed like a fabric
        raise BadRequest({kind: f"{part.id} is no {kind}: see `pathfleet fabric list`"})
    return part
