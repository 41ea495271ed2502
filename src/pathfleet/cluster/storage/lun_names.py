"""Find the LUN that a typed name stands for, and name a LUN. This builds the view."""

from __future__ import annotations

import re
from shlex import quote
from typing import Final

from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config import config_files
from pathfleet.cluster.storage.lun_list import Ask, given_names, seen
from pathfleet.cluster.storage.storages import luns_below, read
from pathfleet.cluster.view import live
from pathfleet.core.fabric.answers.lookup import find_lun, label_hint
from pathfleet.core.report import notes
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.errors import Refused
from pathfleet.store import Store

_PIECE_OF_WWID: Final = re.compile(r"[0-9a-fA-F]{6}")


async def wwid_of(store: Store, name: str) -> str:
    """Return the WWID of the LUN that a typed WWID, name or device path stands for, or an unknown name unchanged.

    Raises BadRequest if several LUNs have the name, StoreError.
    """
    return typed_names.lun(name, await known_names(store))


async def spelled(store: Store, wwid: str) -> str:
    """Return a typed WWID as the cluster spells it, for the removal of a LUN from all nodes.

    Raises Refused if the text is the name of a LUN, because names are too easy to confuse for that.
    """
    known = await wwid_of(store, wwid)
    if known not in dict(await known_names(store)):  # no map and no alias matches, so try the names from admins
        known = typed_names.lun(known, (await given_names(store)).items())
    is_typed_as_wwid = typed_names.lun(wwid, [(known, None)]) == known  # it matches without any name
    if not is_typed_as_wwid:
        raise Refused(f"{wwid} is the name of LUN {known}; to remove it from all nodes, enter its WWID")
    return known


async def hint(store: Store, name: str) -> str:
    """Return a clause with the nearest match, for the error about an unknown LUN. A known LUN gets none.

    Raises StoreError.
    """
    known = await known_names(store)
    if name in dict(known):
        return ""
    view = (await live.look(store)).view
    given = view.fabric.stored_notes.lun_names
    if name in given:
        return ""
    if (wwid := typed_names.lun(name, given.items())) in given:
        return f" (a given name does not work for changes; did you mean {wwid}?)"
    return label_hint(name, view.matrix.labels) or typed_names.lun_hint(name, known)


async def known_names(store: Store) -> list[tuple[str, str | None]]:
    """Return each LUN with the names of its maps, and with its alias unless a map has that name. Raises StoreError."""
    columns = (await live.look(store)).columns.values()
    maps = {(wwid, column.name_of(wwid)) for column in columns for wwid in (*column.maps, *column.had)}
    taken = {name for _, name in maps}
    aliases = (
        (wwid, values.get("alias")) for wwid, values in (await config_files.read(store)).configuration.wwids.items()
    )
    return [*maps, *((wwid, None if alias in taken else alias) for wwid, alias in aliases)]


async def title(store: Store, wwid: str) -> str:
    """Return a LUN as `NAME (WWID)`, or as its WWID if it has no name. Raises StoreError."""
    names = sorted({name for known, name in await known_names(store) if known == wwid and name} - {wwid})
    return f"{', '.join(names[:3])} ({wwid})" if names else wwid


async def lun_named(store: Store, nodes: Nodes, name: str, node: str) -> str:
    """Return the LUN of the lvm storage `name`, or the LUN with this WWID or name if there is no such storage.

    Raises Refused unless the storage has exactly one LUN, BadRequest if several LUNs have the name, and the executor's
    PathfleetError.
    """
    known = (await read(store)).storages.storages
    if name not in known or known[name].kind != "lvm":
        return await wwid_of(store, name)
    below = await luns_below(nodes, known, known[name], node)
    if len(below) != 1:
        raise Refused(f"storage {name} has several LUNs or none ({', '.join(below) or 'none'}); give the WWID instead")
    return below[0]


async def without_map(store: Store, ask: Ask, name: str) -> str | None:
    """Return the explanation for a LUN that has disks but no map, with the next step. None for any other name.

    This queries every node, so it is tried only for a name that looks like a WWID or is an alias. Raises BadRequest
    for several LUNs, StoreError.
    """
    if not _PIECE_OF_WWID.search(name) and name not in (await config_files.read(store)).configuration.aliases.values():
        return None
    cluster = await seen(store, ask)
    with_disks = {lun.wwid: lun for lun in cluster.luns if any(there.disks for there in lun.nodes.values())}
    wwid = find_lun(name, [(wwid, lun.alias) for wwid, lun in with_disks.items()], notes.NO_NOTES, by_piece=True)
    if wwid is None:
        return None
    lun = with_disks[wwid]
    step = f"to give it one, run `pathfleet storage add lun {quote(wwid)}`"
    if lun.allowed:
        step = "it is on the allowlist, so see `pathfleet config status`"
    elif any(there.holds for there in lun.nodes.values()):  # such as a boot disk
        step = "`pathfleet config lun list` shows what they hold"
    where = listed((node for node, there in lun.nodes.items() if there.disks), 6)
    silent = f"; {listed(cluster.silent)} did not respond" if cluster.silent else ""
    return f"LUN {wwid} has disks on {where}, but no node reports a map of it{silent}; {step}"
