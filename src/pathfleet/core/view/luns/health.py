"""Decide whether a storage is usable on all its nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final, NamedTuple

from msgspec.structs import replace

from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems.outputs import Plugin
from pathfleet.core.doctor.rules.failed_io import failed_cells
from pathfleet.core.maps.health import Flag
from pathfleet.core.matrix.leaving import plugin_luns
from pathfleet.core.matrix.matrix import State
from pathfleet.core.storage.lun_sources import own_users
from pathfleet.core.storage.storagecfg import Storage, nodes_of
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.view.luns.answer import StorageHealth, StorageOnNode, Usability
from pathfleet.core.view.view import View


class _Effect(NamedTuple):
    state: Usability
    plugin: Plugin
    words: str


#: What a kind of harm, or the state or flag of a cell, means for a storage. The first that applies counts.
_EFFECTS: Final[dict[str, _Effect]] = {
    "no-path": _Effect("unusable", "CRITICAL", "has no path"),
    State.FAILED: _Effect("unusable", "CRITICAL", "has no path"),
    "no-map": _Effect("unusable", "CRITICAL", "is missing"),
    "stalled": _Effect("unusable", "CRITICAL", "has stalled I/O"),
    "other-lun": _Effect("unusable", "CRITICAL", "has a path to another LUN"),
    "suspended": _Effect("unusable", "CRITICAL", "is suspended"),
    Flag.READ_ONLY: _Effect("unusable", "CRITICAL", "is read-only"),
    "io-failed": _Effect("unknown", "CRITICAL", "had I/O errors"),
    State.MISSING: _Effect("unusable", "WARNING", "is missing"),
    "standby": _Effect("unusable", "WARNING", "has only standby paths"),
    State.UNKNOWN: _Effect("unknown", "UNKNOWN", "is in an unknown state"),
    State.DEGRADED: _Effect("degraded", "WARNING", "is degraded"),
}
_RESULTS: Final[tuple[Plugin, ...]] = ("CRITICAL", "WARNING", "UNKNOWN")
_WORDS: Final = {"unusable": "not usable", "unknown": "unknown", "degraded": "degraded", "usable": "usable"}


def storage_health(view: View, name: str, now: float) -> StorageHealth | None:
    """Return the storage with this id, None if there is none."""
    storages = view.files.storages.storages
    storage = storages.get(name.strip())
    if storage is None:
        return None
    members, limit = {*view.matrix.columns, *view.forgotten}, nodes_of(storage, storages)
    names = in_order(members if limit is None else members & limit)
    if not names:
        return StorageHealth(storage.id, False, f"Storage {storage.id} is not enabled on any node.", "UNKNOWN")
    shared, attached = _needed_luns(view, storage), _plugin_luns(view, storage)
    needed_on = {node: shared or _own_luns(view, storage, node) for node in names}
    wwids = sorted(attached.union(*needed_on.values()))
    conditions = _conditions(view, {node: luns or attached for node, luns in needed_on.items()}, now)
    nodes, results = [], set[Plugin]()
    for node, needed in needed_on.items():
        if needed and node not in view.matrix.columns:
            conditions[node][State.UNKNOWN] = wwids[0]
        worst = next((condition for condition in _EFFECTS if condition in conditions[node]), None)
        if worst and (needed or worst != State.DEGRADED):
            effect, wwid = _EFFECTS[worst], conditions[node][worst]
            nodes.append(StorageOnNode(node, effect.state, f"LUN {view.matrix.labels.get(wwid, wwid)} {effect.words}"))
            results.add(effect.plugin)
        elif needed:
            nodes.append(StorageOnNode(node, "usable"))
        else:
            nodes.append(StorageOnNode(node, "unknown", _why_unknown(storage)))
            results.add("UNKNOWN")
    is_usable = all(node.state in ("usable", "degraded") for node in nodes)
    text = f"Storage {storage.id} is {_summary(nodes, is_usable=is_usable)}."
    result: Plugin = next((result for result in _RESULTS if result in results), "OK")
    return StorageHealth(storage.id, is_usable, text, result, tuple(nodes), tuple(wwids))


def _needed_luns(view: View, storage: Storage) -> set[str]:
    learned = view.files.storage_luns.get(storage.id)
    expected = {wwid for wwid, where in view.matrix.expectations.items() if storage.id in where.storages}
    return expected.union(learned.luns if learned else ())


def _own_luns(view: View, storage: Storage, node: str) -> set[str]:
    """Return the LUNs of the group, pool or mount that a node has last reported for a storage."""
    column = view.matrix.columns.get(node)
    report = column.published.users if column else None
    luns_of = {(user.kind, user.name): user.luns for user in (*report.ended, *report.users)} if report else {}
    return next((set(luns_of[user]) for user in own_users(storage) if user in luns_of), set())


def _plugin_luns(view: View, storage: Storage) -> set[str]:
    """Return the LUNs of a plug-in's storage that a node has or misses."""
    disks = plugin_luns(view.matrix.columns.values()).values()
    own = {disk.wwid for disk in disks if storage.id in disk.storages}
    return own & view.matrix.labels.keys()


def _why_unknown(storage: Storage) -> str:
    if own_users(storage):
        return "no LUN below it is known"
    if storage.is_plugin:
        return "pathfleet cannot check whether its plug-in can attach a disk"
    return "it expects no particular LUN"


def _conditions(view: View, luns_on: Mapping[str, set[str]], now: float) -> defaultdict[str, dict[str, str]]:
    """Return by node each harm and state of these LUNs, with the first WWID that has it."""
    conditions = defaultdict[str, dict[str, str]](dict)

    def note(node: str, condition: str, luns: Iterable[str]) -> None:
        if own := luns_on.get(node, set()).intersection(luns):
            conditions[node].setdefault(condition, min(own))

    wwids = sorted(set[str]().union(*luns_on.values()))
    for lun in filter(None, (view.matrix.lun(wwid, int(now)) for wwid in wwids)):
        for node, cell in lun.nodes.items():
            note(node, cell.state, [lun.wwid])
            if Flag.READ_ONLY in cell.flags:
                note(node, Flag.READ_ONLY, [lun.wwid])
    # a cell still counts the paths whose loss the path checker has not noticed
    examined = replace(view.examined(now), noticed=view.noticed)
    for problem in view.findings(now).problems:
        for kind, by_node in Harmed(problem, examined).by_kind().items():
            for node, luns in by_node.items():
                note(node, kind, luns)
    for node, wwid in sorted(failed_cells(examined)):
        note(node, "io-failed", [wwid])
    return conditions


def _summary(nodes: Collection[StorageOnNode], *, is_usable: bool) -> str:
    parts = ["usable on all its nodes"] if is_usable else []
    for state, word in _WORDS.items():
        alike = [node for node in nodes if node.state == state]
        if alike and not (is_usable and state == "usable"):
            reasons = listed(dict.fromkeys(node.reason for node in alike if node.reason))
            part = f"{word} on {listed(node.node for node in alike)}"
            parts.append(f"{part} ({reasons})" if reasons else part)
    return "; ".join(parts)
