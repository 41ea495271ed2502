"""Turn pathfleet's own configuration into one for Proxmox VE 9.3 that keeps the names of all maps."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping

from msgspec import Struct

from pathfleet.core.config import configuration, map_names, proxmox, proxmox_rules
from pathfleet.core.config.node_setup import DropIns, Setup
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.config.rollout.map_changes import some


class Fit(Struct, frozen=True):
    """By WWID: why a LUN is `left_out`, and the `nodes` of an entry.

    `doubt` names the silent nodes, if they could change the result.
    """

    left_out: Mapping[str, str] = {}
    nodes: Mapping[str, str] = {}
    doubt: str | None = None
    warnings: tuple[str, ...] = ()


#: Returns the changes for entries, which it gets by WWID.
_Fitting = Callable[[Mapping[str, Mapping[str, str]]], Fit]


class Migration(Struct, frozen=True):
    """The files of Proxmox VE afterward. `ending`: settings that Proxmox VE cannot express.

    `renames` are maps by node that get another name, because Proxmox VE cannot give them their current one.
    `remarks`: why entries go or get `nodes`. `left_out`: the LUNs that get no entry.
    """

    content: str
    overrides: str
    ending: tuple[str, ...] = ()
    renames: Mapping[str, tuple[Kept, ...]] = {}
    remarks: tuple[str, ...] = ()
    left_out: tuple[str, ...] = ()


def migration(text: str, overrides: str, setups: Mapping[str, Setup], fit: _Fitting | None = None) -> Migration:
    """Return the migration of both files. `setups` are those of the nodes. Raises BadValue for an alias in use.

    `fit` limits each entry to the nodes that have its LUN.
    """
    before, ending = text, [*proxmox.ignored(configuration.parse(text).wwids)]
    text = proxmox.without(text, ending)
    text, overrides = proxmox.edited(text, overrides, lambda shown: shown)
    if any(setup.names.ours.baseline for setup in setups.values()):
        overrides = proxmox.with_safe_default(overrides)
    for _ in range(2):  # without the configured alias, a local file can name the map
        for wwid, name in [*_needed(text, overrides, setups)]:
            text = _named(text, wwid, name)
    changes = fit(configuration.parse(text).wwids) if fit else Fit()
    for wwid in changes.left_out:
        text = configuration.remove_wwid(text, wwid)
    for wwid, nodes in changes.nodes.items():
        text = configuration.set_wwid(text, wwid, {"nodes": nodes})
    if not configuration.parse(text).wwids and changes.left_out.keys().isdisjoint(configuration.parse(before).wwids):
        text = before  # Proxmox VE writes the file only with an entry, and ignores the rest of it
    renames = {node: found for node, found in _renames(text, overrides, setups).items() if found}
    return Migration(
        text, overrides, tuple(map(str, ending)), renames, tuple(_remarks(changes)), tuple(changes.left_out)
    )


def _remarks(changes: Fit) -> Iterator[str]:
    for wwid, why in changes.left_out.items():
        yield f"LUN {wwid} will have no entry, because {why}"
    if changes.nodes:
        yield f"these LUNs get `nodes`, because only some nodes see them: {some(sorted(changes.nodes))}"
    if changes.doubt:
        yield f"{changes.doubt}, so LUNs that other nodes lack stay expected everywhere; run this again later"
    yield from changes.warnings


def cause(text: str, node: str, kept: Kept) -> str:
    """Return why a map gets another name with this multipath.cfg of Proxmox VE."""
    luns = proxmox.as_read(text)
    if not proxmox_rules.accepts("alias", kept.name) and kept.name != kept.wwid:
        return "Proxmox VE does not accept its name as an alias"
    if kept.wwid not in luns.wwids and not proxmox.can_add(kept.wwid):
        return "Proxmox VE does not accept its WWID"
    if kept.wwid in luns.wwids.keys() - proxmox.on_node(luns, node).wwids.keys():
        return "Proxmox VE applies an alias only on the `nodes` of the LUN"
    return "other nodes or a local file use another name"


def _named(text: str, wwid: str, name: str) -> str:
    """Return the text in which a LUN has this name."""
    entry = configuration.parse(text).wwids.get(wwid)
    if entry is None:
        return configuration.add_wwid(text, wwid, {"alias": name})
    if name == wwid and "alias" in entry:
        return configuration.set_wwid(text, wwid, {}, ["alias"])
    return configuration.set_wwid(text, wwid, {"alias": name})


def _needed(text: str, overrides: str, setups: Mapping[str, Setup]) -> Iterator[tuple[str, str]]:
    """Yield the LUNs whose maps would get another name, with the current one, if an alias can keep it on all nodes."""
    used: defaultdict[str, set[str]] = defaultdict(set)
    for setup in setups.values():
        for wwid, name in setup.names.maps.items():
            used[wwid].add(name)
    renamed = {kept.wwid for found in _renames(text, overrides, setups).values() for kept in found}
    entries = proxmox.as_read(text).wwids
    for wwid in sorted(renamed):
        name, *others = used[wwid]
        if not others and proxmox_rules.accepts("alias", name) and (wwid in entries or proxmox.can_add(wwid)):
            yield wwid, name


def _renames(text: str, overrides: str, setups: Mapping[str, Setup]) -> dict[str, tuple[Kept, ...]]:
    """Return the maps that get another name once the drop-ins of pathfleet are gone."""
    configured = proxmox.as_read(text)
    return {
        node: map_names.misnamed(
            proxmox.without_drop_ins(setup.names), DropIns(proxmox.settings_of(configured, overrides, node))
        )
        for node, setup in setups.items()
    }
