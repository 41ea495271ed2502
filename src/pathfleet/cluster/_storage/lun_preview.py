"""Preview growing or retiring a LUN: the steps on each node, and the reasons against it. Changes nothing."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster._client.node_tasks import Nodes, Step, ask, named, names
from pathfleet.cluster._config import config_files
from pathfleet.cluster._storage import lun_list
from pathfleet.cluster._storage.bad_time import cautions
from pathfleet.cluster._storage.grow import lacks_paths, without_map
from pathfleet.cluster._storage.retire import (
    Scope,
    refuse_known,
    refuse_storages,
    scope_of,
    storages_on,
    users_of,
    warnings_of,
)
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.cluster._view import live
from pathfleet.core._storage import tasks
from pathfleet.core._storage.tasks import MapUse
from pathfleet.core._text.quantities import size_text
from pathfleet.core._text.words import count
from pathfleet.errors import PathfleetError
from pathfleet.store import Store


class Outlook(Struct, frozen=True, rename="kebab"):
    """The use of a LUN on each node, the storages on it, and the planned steps.

    `cannot_tell` has the errors of nodes that did not respond, `against` the reasons why the change would be refused.
    `warnings` names open maintenance windows, LUNs that lack paths, nodes that are left out, and possible guests and
    mounts. `place`: the array and the number of a LUN to retire, as far as they are known.
    """

    wwid: str
    nodes: Mapping[str, MapUse]
    cannot_tell: Mapping[str, str]
    storages: tuple[str, ...]
    steps: tuple[Step, ...]
    against: tuple[str, ...]
    warnings: tuple[str, ...] = ()
    place: str | None = None


async def of_growing(
    store: Store, nodes: Nodes, wwid: str, *, first: str | None = None, without: Collection[str] = ()
) -> Outlook:
    """Preview growing a LUN. The new size is known only after a rescan. Raises Unfit, StoreError."""
    uses, errors = seen = await ask(nodes, await names(store, without), tasks.Holders(wwid))
    having = {node: use for node, use in uses.items() if use.device is not None}
    against = [f"node {node}: {why}" for node, why in without_map(uses).items()]
    against += (f"node {node}: {why}" for node, use in having.items() if (why := lacks_paths(use)))
    if not having and not errors:
        against.append(f"no node has a map of LUN {wwid}{await lun_list.hint(store, wwid)}")
    leader = first if first in having else next(iter(having), None)
    warnings = *await cautions(store, wwid), *unchecked(without)
    return await _outlook(store, wwid, seen, _growing(having, leader), against, warnings=warnings)


async def of_retiring(
    store: Store,
    nodes: Nodes,
    wwid: str,
    *,
    without: Collection[str] = (),
    force: bool = False,
    only: Collection[str] = (),
) -> Outlook:
    """Preview retiring a LUN. Raises Unfit, StoreError."""
    scope = await scope_of(store, wwid, without=without, only=only)
    usage = await users_of(store, nodes, wwid, scope)
    uses, _ = seen = usage.uses, usage.silent
    against = []
    try:
        await refuse_storages(store, wwid, scope)
    except PathfleetError as error:
        against.append(str(error))
    try:
        # --force does not help against a storage, so the refusals that offer it would mislead
        await refuse_known(store, usage, scope, force=force or bool(against))
    except PathfleetError as error:
        against.append(str(error))
    current = await config_files.read(store)
    steps = _retiring(scope, uses, by_proxmox=current.by_proxmox, has_entry=wwid in current.configuration.wwids)
    warnings = *await cautions(store), *unchecked(scope.without), *(() if against else warnings_of(usage))
    found = await _outlook(store, wwid, seen, steps, against, warnings=warnings)
    return replace(found, place=await _place(store, wwid))


async def _place(store: Store, wwid: str) -> str | None:
    view = (await live.look(store)).view
    lun, array = view.matrix.lun(wwid, 0), view.fabric.array_name(wwid)
    number = f"number {lun.number} " if lun and lun.number is not None else ""
    return array and f"{number}on array {array}"


async def _outlook(
    store: Store,
    wwid: str,
    seen: tuple[Mapping[str, MapUse], Mapping[str, PathfleetError]],
    steps: Iterator[Step],
    against: list[str],
    *,
    warnings: tuple[str, ...],
) -> Outlook:
    uses, errors = seen
    based = (await config_files.consumers(store)).get(wwid, [])
    storages = tuple(dict.fromkeys((*based, *await storages_on(store, uses))))
    silent = {node: str(error) for node, error in errors.items()}
    reasons = *map(named, silent, silent.values()), *against
    return Outlook(wwid, uses, silent, storages, tuple(steps), reasons, warnings)


def _growing(having: Mapping[str, MapUse], leader: str | None) -> Iterator[Step]:
    for node, use in having.items():
        yield Step(node, f"rescan {count(len(use.paths), 'path')}; all must have the same size")
    for node, use in having.items():
        size = "an unknown size" if use.size is None else size_text(use.size)
        yield Step(node, f"resize the map from {size} to the size of its paths")
    if leader is not None:
        yield Step(leader, "resize LVM's physical volume, if there is a volume group")
        for node in having:
            if node != leader:
                yield Step(node, "reread the group and check its new size")


def _retiring(scope: Scope, uses: Mapping[str, MapUse], *, by_proxmox: bool, has_entry: bool) -> Iterator[Step]:
    if by_proxmox and has_entry and not (scope.keeping or scope.leaves_entry):
        yield Step(None, "remove the entry of Proxmox VE, and wait until all nodes have applied that")
    for node, use in uses.items():
        if use.device is not None:
            yield Step(node, f"flush map {use.device} with {count(len(use.paths), 'path')}")
    for node in scope.where:
        yield Step(node, "delete the path devices of the LUN")
    if scope.keeping and not scope.leaves_entry:
        yield Step(None, f"if the LUN is on the allowlist, set its nodes to {','.join(scope.keeping)}")
    elif not scope.leaves_entry and (has_entry or by_proxmox):  # there each node has a list of its own
        yield Step(None, "remove the LUN from the allowlist")
    where = ", ".join(scope.where) if scope.keeping or scope.without else "all nodes"
    yield Step(None, f"stop expecting the LUN on {where}")
    for node in scope.where:
        if node not in scope.on_demand:
            yield Step(node, "give the LUN no map until it is allowed again")
