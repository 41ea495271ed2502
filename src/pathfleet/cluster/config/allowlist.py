"""Add a LUN to the allowlist by WWID or name, and expect it on the nodes that see it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.storage import lun_list
from pathfleet.cluster.storage.lun_list import Ask, LunsSeen
from pathfleet.cluster.view import live
from pathfleet.core.config import configuration
from pathfleet.core.fabric.answers.lookup import refuse_label
from pathfleet.core.text import typed_names
from pathfleet.core.text.words import listed
from pathfleet.errors import BadRequest
from pathfleet.store import Store


class Unseen(BadRequest, code="lun-unseen"):
    """No node sees the LUN, so its name may be misspelled."""


async def plan_addition(
    store: Store,
    ask: Ask,
    name: str,
    properties: Mapping[str, str],
    *,
    others: Sequence[str] = (),
    digest: str | None = None,
    may_be_unseen: bool = False,
) -> Plan:
    """Plan to add a LUN, given its WWID, its alias, or the name of its map on a node, and perhaps `others`.

    If every node responds and only some see the LUN, sets `nodes` to those. A LUN that no node sees is a danger if it
    `may_be_unseen`, and otherwise raises Unseen. Also raises what `config_files.plan` does.
    """
    seen = await lun_list.seen(store, ask)
    current = await config_files.read(store)
    allowed = current.configuration.wwids
    new: dict[str, dict[str, str]] = {}
    notes, unseen = [], []
    for typed in (name, *others):
        wwid = await _wwid(store, seen, typed)
        if wwid in allowed and properties.items() <= allowed[wwid].items():
            continue  # its entry has these properties already
        new[wwid] = dict(properties)
        having = _nodes_with_lun(seen, wwid)
        if not having:
            if wwid == typed:  # it is no alias and no name of a map, but may be a label
                refuse_label(typed, (await live.look(store)).labels)
            unseen.append(_unseen_text(seen, typed))
        elif "nodes" not in properties:
            nodes, note = _nodes_property(seen, having)
            new[wwid] |= {"nodes": nodes} if nodes else {}
            notes.append(note)
    if not new:
        return Plan(current, current, no_change=f"LUN {', '.join((name, *others))} is already on the allowlist")

    def edit(text: str) -> str:
        for wwid, values in new.items():
            text = configuration.add_wwid(text, wwid, values)
        return text

    planned = await config_files.plan(store, edit, digest=digest)
    if unseen and not may_be_unseen:
        raise Unseen({"wwid": unseen[0]})
    warnings = *planned.warnings, *dict.fromkeys(filter(None, notes))
    return replace(planned, warnings=warnings, dangers=(*planned.dangers, *unseen))


async def check_seen(
    store: Store, ask: Ask, added: Mapping[str, Mapping[str, str]], warn: Callable[[str], None]
) -> dict[str, str]:
    """Check that nodes see the LUNs which a loaded file adds, and warn of those that only some nodes see.

    The LUNs that no node sees may be misspelled. They share one danger, which is returned under the first WWID.
    """
    if not added:
        return {}
    seen = await lun_list.seen(store, ask)
    unseen = []
    partly_seen: dict[str, list[str]] = {}
    for wwid, values in added.items():
        having = _nodes_with_lun(seen, wwid)
        if not having:
            unseen.append(wwid)
        elif "nodes" not in values and (nodes := _nodes_property(seen, having)[0]):
            partly_seen.setdefault(nodes, []).append(wwid)
    for nodes, wwids in partly_seen.items():
        warn(f"only {nodes} can see {listed(wwids)}; if that is intended, add `nodes: {nodes}` to the file")
    if not unseen:
        return {}
    others = f". The same applies to {listed(unseen[1:])}" if len(unseen) > 1 else ""
    return {unseen[0]: _unseen_text(seen, unseen[0]) + others}


async def _wwid(store: Store, seen: LunsSeen, name: str) -> str:
    """Return the WWID for a WWID, an alias in the configuration, or the name of a map."""
    names = [(lun.wwid, lun.alias) for lun in seen.luns]
    if not any(name in pair for pair in names):  # neither a WWID nor an alias, so try the maps in the reports
        for values in (await store.all_values()).values():
            names += lun_list.map_names(values).items()
    return typed_names.lun(name, names)


def _nodes_with_lun(seen: LunsSeen, wwid: str) -> list[str]:
    """Return the nodes that have a disk or a map of the LUN."""
    by_node = next((lun.nodes for lun in seen.luns if lun.wwid == wwid), {})
    return [node for node, there in by_node.items() if there.disks or there.map]


def _unseen_text(seen: LunsSeen, name: str) -> str:
    """Return the message for a LUN that no node sees, with a similar name and the nodes that did not respond."""
    silent = f"; {', '.join(seen.silent)} did not respond" if seen.silent else ""
    hint = typed_names.lun_hint(name, ((lun.wwid, lun.alias) for lun in seen.luns if not lun.allowed))
    return (
        f"no node sees a LUN {name[:127]!r}{hint}{silent}. `pathfleet config lun list` lists the LUNs that nodes see,"
        " and `pathfleet storage rescan` finds more"
    )


def _nodes_property(seen: LunsSeen, having: list[str]) -> tuple[str | None, str | None]:
    """Return the `nodes` that limit a new entry to the nodes `having` its LUN, and a note for the admin.

    The value is None if all nodes see the LUN, or if a node did not respond and so may see it too.
    """
    if seen.silent:
        node, why = next(iter(seen.silent.items()))
        others = f" ({len(seen.silent) - 1} more did not respond)" if len(seen.silent) > 1 else ""
        return None, f"the LUN is not limited to certain nodes, because node {node} did not respond: {why}{others}"
    if len(having) == len(seen.nodes):
        return None, None
    nodes = ",".join(having)
    return nodes, f"`nodes` is set to {nodes} because only these nodes see the LUN; each one expects it from now on"
