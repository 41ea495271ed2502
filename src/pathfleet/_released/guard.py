"""The separate checks for users of release 0.4, on top of `cluster._storage.guard`."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from msgspec.structs import replace

from pathfleet.cluster._storage import guard, retire
from pathfleet.cluster._storage.guard import _holders, _records
from pathfleet.cluster._storage.retire import _EVERYWHERE, Scope, _refuse_state, _refuse_users
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.core._guests.usage import Target, Usage
from pathfleet.core._storage.storagecfg import Storage
from pathfleet.core._storage.tasks import MapUse
from pathfleet.core._text import typed_names
from pathfleet.store import Store


async def refuse_volume(store: Store, storages: Mapping[str, Storage], volume: str, volid: str) -> None:
    """Raise InUse if a guest refers to the logical volume `GROUP/NAME`, CannotTell if one may. Raises StoreError."""
    usage = replace(await _records(store), storages=storages).complete(Usage(Target((), volume=volume)))
    guard.refuse_users(usage, f"volume {volid}", force=True)
    guard.refuse_unread(usage, f"volume {volid}")


async def refuse_lun(
    store: Store,
    wwid: str,
    uses: Mapping[str, MapUse],
    *,
    keeping: str | None = None,
    force: bool | None = None,
    only: Collection[str] = (),
) -> None:
    """Raise InUse if a guest refers to a LUN or a storage offers it to guests, CannotTell if a guest may."""
    usage = (await _records(store)).complete(Usage(Target((wwid,), tuple(only) or None, keeping=keeping), uses))
    guard.refuse_users(usage, f"LUN {wwid}", force=True)
    guard.refuse_unread(usage, f"LUN {wwid}")
    if not force:
        other = "choose another LUN" if force is None else "use --force, because no guest has this LUN now"
        guard.refuse_offered(usage, other)


async def freeing(
    store: Store, volid: str, luns: Collection[str], without: Collection[str], *, force: bool
) -> tuple[str, ...]:
    """Return the warnings against freeing a volume. Unless `force`, raises InUse if a node `without` may use it."""
    records = await _records(store)
    where = tuple(typed_names.node(name, records.view.columns) for name in without)
    usage = records.complete(Usage(Target(tuple(luns), where, volume=f"/{volid.partition(':')[2]}")))
    guard.refuse_users(usage, f"volume {volid}", force=force)
    return *unchecked(without, what="volume"), *usage.warnings


async def refuse(
    store: Store, wwid: str, uses: Mapping[str, MapUse], *, force: bool, scope: Scope = _EVERYWHERE
) -> None:
    """Raise InUse, CannotTell or Refused if a LUN cannot be retired."""
    target = scope.target(wwid)
    usage = (await _records(store)).complete(Usage(target, uses, holders=_holders(target, [uses])))
    await retire.refuse_known(store, usage, scope, force=force)


def refuse_used(wwid: str, uses: Mapping[str, MapUse], storages: tuple[str, ...], *, force: bool) -> None:
    """Raise InUse if any node uses the LUN, and Refused if any of its maps is cut off from its array."""
    target = Target((wwid,))
    _refuse_users(Usage(target, uses, holders=_holders(target, [uses])), force=force)
    _refuse_state(wwid, uses, storages, force=force)
