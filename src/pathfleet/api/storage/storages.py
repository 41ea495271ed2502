"""Operations on the cluster's storages."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from msgspec import UNSET, Meta, Struct, UnsetType

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, Force, operation
from pathfleet.api.storage.luns import Names
from pathfleet.cluster.client.node_tasks import Step, planned_steps
from pathfleet.cluster.storage import storage_changes
from pathfleet.cluster.storage import storages as storages_
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Content, Id, NodeNames, Storage, Unfit
from pathfleet.core.storage.volumes import GroupName

Digest = Annotated[str, Meta(description="The file's digest when you read it. Fails with 409 if it has changed.")]
Base = Annotated[
    str, Meta(max_length=200, description="The WWID or name of a LUN. With several multipath storages, STORAGE:WWID.")
]
_AS_DELETE = {"allowed": "content, disable, nodes, nozero or saferemove, separated by commas"}
Delete = Annotated[str, Meta(pattern=r"^(content|disable|nodes|nozero|saferemove|[,; ])*$(?!\n)", extra=_AS_DELETE)]


class NewStorage(Struct, frozen=True, kw_only=True, rename="kebab", forbid_unknown_fields=True):
    """A new storage. The node that receives the request creates an lvm storage on the LUN `base`.

    It checks whether any other node uses the LUN, except those in `without`. With `add-base`, a cluster that needs a
    multipath storage and has none gets one first.
    """

    storage: Id
    type: Literal["multipath", "lvm"]
    base: Base | UnsetType = UNSET
    vgname: GroupName | UnsetType = UNSET
    nodes: NodeNames | UnsetType = UNSET
    content: Content | UnsetType = UNSET
    saferemove: bool = False
    add_base: bool = False
    without: Names | UnsetType = UNSET
    digest: Digest | UnsetType = UNSET
    force: Force | UnsetType = UNSET
    dry_run: DryRun = False


class StorageChange(Struct, frozen=True, kw_only=True, rename="kebab", forbid_unknown_fields=True):
    """The properties to set, and in `delete` those to unset, separated by commas. All others stay."""

    nodes: NodeNames | UnsetType = UNSET
    content: Content | UnsetType = UNSET
    disable: bool | UnsetType = UNSET
    nozero: bool | UnsetType = UNSET
    saferemove: bool | UnsetType = UNSET
    delete: Delete = ""
    digest: Digest | UnsetType = UNSET
    dry_run: DryRun = False
    force: Force = False

    @property
    def values(self) -> dict[str, str]:
        """The properties to set, as text."""
        given = {key: getattr(self, key) for key in storagecfg.SETTABLE}
        return {
            key: str(int(value)) if isinstance(value, bool) else value
            for key, value in given.items()
            if value is not UNSET
        }


class RemovalQuery(Struct, frozen=True, rename="kebab"):
    """`digest`: the file's digest when you read it."""

    digest: Digest | None = None
    dry_run: DryRun = False
    force: Force = False


@operation("GET", "/storage", needs=Role.AUDITOR, summary="List the storages of the cluster", tag="storage")
async def storages(call: Call) -> list[dict[str, str]]:
    """Return each storage with its properties in storage.cfg, and the file's `digest`. Only admins get secrets."""
    current = await storages_.read(call.service.store)
    return [_entry(storage, current.digest, call) for storage in current.storages.storages.values()]


@operation("GET", "/storage/{storage}", needs=Role.AUDITOR, summary="Show a storage of the cluster", tag="storage")
async def one_storage(call: Call, storage: str) -> dict[str, str]:
    """Return the storage with its properties in storage.cfg, and the file's `digest`. Only admins get secrets."""
    current = await storages_.read(call.service.store)
    return _entry(storagecfg.found(current.storages.storages, storage), current.digest, call)


def _entry(storage: Storage, file_digest: str, call: Call) -> dict[str, str]:
    shown = storage.properties if call.principal.role.includes(Role.ADMIN) else storage.public
    properties = {key: shown.get(key, "(hidden)") for key in storage.properties}
    return {**properties, "storage": storage.id, "type": storage.kind, "digest": file_digest}


@operation("POST", "/storage", needs=Role.ADMIN, summary="Add a storage, or create one on a LUN", tag="storage")
async def add(call: Call, body: NewStorage) -> dict[str, str]:
    """Add a storage. Refuses a LUN that has data, is in use, is not on the allowlist, or has a single path."""
    store, digest = call.service.store, body.digest or None
    given = {
        key: value for key in ("base", "vgname", "nodes", "content") if (value := getattr(body, key)) is not UNSET
    }
    added = {"storage": body.storage, "type": body.type}
    if body.type == "lvm":
        if missing := [key for key in ("base", "vgname") if key not in given]:
            raise Unfit(dict.fromkeys(missing, "is required"))
        new = NewLvm(body.storage, node=call.asked_node, saferemove=body.saferemove, adds_base=body.add_base, **given)
        made = await add_lvm(store, Executors(call), new, call.consent, digest=digest, without=body.without or ())
        if made and made.warnings:
            added["warning"] = "; ".join(made.warnings)
    else:
        await storage_changes.add_multipath(store, Executors(call), body.storage, given, call.consent, digest=digest)
    return added


@operation("PUT", "/storage/{storage}", needs=Role.ADMIN, summary="Change a storage", tag="storage")
async def change(call: Call, storage: str, body: StorageChange) -> None:
    """Change the given properties. The base and the volume group cannot change."""
    delete = [key for key in re.split(r"[,;\s]+", body.delete) if key]
    await storage_changes.change(
        call.service.store,
        Executors(call),
        storage,
        body.values,
        call.consent,
        delete=delete,
        digest=body.digest or None,
    )


@operation("DELETE", "/storage/{storage}", needs=Role.ADMIN, summary="Remove a storage", tag="storage")
async def remove(call: Call, storage: str, query: RemovalQuery) -> list[Step] | None:
    """Remove a storage from the configuration. Its data stays. Refuses the base of another storage.

    Only a dry run returns steps. They name its guests and the active volumes.
    """
    await storage_changes.remove(call.service.store, Executors(call), storage, call.consent, digest=query.digest)
    return planned_steps(call.consent.plan) if query.dry_run else None


OPERATIONS = (storages, one_storage, add, change, remove)
