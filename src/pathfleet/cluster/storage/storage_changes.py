"""Add, change and remove a storage, each after its plan."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from functools import partial

from msgspec.structs import replace

from pathfleet.cluster.change import typos
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config.node_lists import resolved
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage.storages import Current, edited, read, unchanged, write
from pathfleet.cluster.storage.stranding import find_harm
from pathfleet.core.config.record import changed_values
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import Refused
from pathfleet.store import Store


def _in_words(storage: Storage) -> dict[str, str]:
    """Return the properties of a storage for a plan, with the meaning of those that are unset."""
    values = {"nodes": "all", **storage.properties}
    for name in ("disable", "nozero", "saferemove"):
        values[name] = "yes" if values.get(name) == "1" else "no"
    return values


def _identity(storage: Storage) -> tuple[str, ...]:
    """Return what distinguishes a storage from a later one with its name. No change of a storage alters it."""
    return storage.kind, storage.vgname or "", storage.base or ""


async def add_multipath(
    store: Store, nodes: Nodes, name: str, values: Mapping[str, str], consent: Consent, *, digest: str | None = None
) -> Current:
    """Add a multipath storage, and return the file. Raises BadRequest, Conflict, StoreError, Refused on Proxmox VE."""
    if platform_of(store).owns_storages:
        raise Refused(
            "Proxmox VE does not support multipath storages and would delete this one; use the LUN directly:"
            " `pathfleet storage add lvm ID --base WWID --vgname GROUP`"
        )
    warnings: list[str] = []
    values = {"content": "images"} | await resolved(store, values, warnings.append)
    current = await unchanged(store, digest)
    if current.has("multipath", name, values):
        consent.allows(ChangePlan(no_change=f"storage {name} exists with these properties"))
        return current
    edit = partial(storagecfg.add, kind="multipath", name=name, properties=values)
    edited(store, current, edit)  # only to see whether it raises
    if not consent.allows(ChangePlan(changes=(f"add multipath storage {name}",), warnings=tuple(warnings))):
        return current
    return await write(store, nodes, edit, digest=digest)


async def change(
    store: Store,
    nodes: Nodes,
    name: str,
    values: Mapping[str, str],
    consent: Consent,
    *,
    delete: Collection[str] = (),
    digest: str | None = None,
) -> Current:
    """Set and unset properties of a storage, and return the file. Raises BadRequest, NotFound, Refused, Conflict."""
    warnings: list[str] = []
    values = await resolved(store, values, warnings.append)
    edit = partial(storagecfg.change, name=name, values=values, delete=delete)

    async def plan() -> ChangePlan:
        current = await unchanged(store, digest)
        after = storagecfg.parse(edited(store, current, edit)).storages[name]
        before = current.storages.storages[name]
        if before.content == after.content and current.has(after.kind, name, after.properties):
            return ChangePlan(no_change=f"storage {name} has these properties")
        harm = await find_harm(store, nodes, before, after)
        return replace(
            harm,
            changes=(f"change storage {name}: {', '.join(changed_values(_in_words(before), _in_words(after)))}",),
            warnings=(*warnings, *harm.warnings),
            question=f"Change storage {name}?" if harm.objections or harm.affected else None,
            identity=_identity(before),
        )

    if not await consent.allows_current(plan):  # without the lock, which a node that hangs would outlast
        return await read(store)
    return await write(store, nodes, edit, digest=digest)


async def remove(store: Store, nodes: Nodes, name: str, consent: Consent, *, digest: str | None = None) -> Current:
    """Remove a storage, and return the file. Its data stays. Raises Unfit, Refused, Conflict, StoreError."""
    edit = partial(storagecfg.remove, name=name)

    async def plan() -> ChangePlan:
        current = await unchanged(store, digest)
        known = current.storages.storages
        if name not in known:
            hint = await typos.hint_for_gone(store, "storage", name, known)
            return ChangePlan(no_change=f"storage {name[:63]!r} does not exist{hint}")
        edit(current.text)  # only to see whether it raises
        what = f"remove storage {name}{' and its permissions' if await proxmox.configures(store) else ''}"
        return replace(
            await find_harm(store, nodes, known[name], None),
            changes=(f"{what}; its data stays, but guests with a disk in it can no longer start or migrate",),
            question=f"Remove storage {name}?",
            identity=_identity(known[name]),
        )

    if not await consent.allows_current(plan):
        return await read(store)
    await typos.note_removal(store, "storage", name)
    return await write(store, nodes, edit, digest=digest)
