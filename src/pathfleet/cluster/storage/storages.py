"""Read and write the cluster's storages in storage.cfg. `storage_changes` has the plans."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from shlex import quote

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store.losses import refuse_lost
from pathfleet.core.config import configuration
from pathfleet.core.config.record import changed_values
from pathfleet.core.storage import proxmox_tasks, storagecfg, tasks, volumes
from pathfleet.core.storage.storagecfg import Storage, Storages, Unfit
from pathfleet.core.text import typed_names
from pathfleet.core.wire.losses import BLANK
from pathfleet.errors import BadRequest, Conflict, NotFound, Refused
from pathfleet.store import Store


class Current(Struct, frozen=True):
    """The current content of storage.cfg. A missing file counts as an empty one."""

    content: bytes
    revision: str | None

    @property
    def text(self) -> str:
        """The text for a change, which keeps bytes that are not UTF-8."""
        return self.content.decode(errors="surrogateescape")

    @property
    def storages(self) -> Storages:
        """The storages in the file."""
        return storagecfg.parse(self.content.decode(errors="replace"))

    @property
    def digest(self) -> str:
        """The digest that a change can require."""
        return configuration.digest(self.content)

    def has(self, kind: str, name: str, values: Mapping[str, str]) -> bool:
        """Return whether a storage exists with exactly these properties."""
        known = self.storages.storages.get(name)
        if known is None:
            return False
        return storagecfg.meaning(known.kind, known.properties) == storagecfg.meaning(kind, values)


async def read(store: Store) -> Current:
    """Return the current file. Raises Lost, StoreError."""
    file = await store.read(storagecfg.FILE)
    if not (file and file.content):
        await refuse_lost(store, [storagecfg.FILE])
    return Current(file.content if file else b"", file.revision if file else None)


async def write(store: Store, nodes: Nodes, edit: Callable[[str], str], *, digest: str | None = None) -> Current:
    """Change the file with a function of its text. Where Proxmox VE 9.3 runs, its own command changes the file.

    Raises Conflict if `digest` is outdated, the errors of `edit`, StoreError.
    """
    if await proxmox.configures(store):
        return await _changed_by_proxmox(store, nodes, edit, digest)
    async with store.lock(storagecfg.FILE):
        before = await unchanged(store, digest)
        text = edited(store, before, edit)
        content = text.encode(errors="surrogateescape")
        if content == before.content:
            return before
        content = content or BLANK[storagecfg.FILE]
        async with noted(store, _summary(before, text)):
            return Current(content, await store.swap(storagecfg.FILE, content, before.revision))


async def _changed_by_proxmox(store: Store, nodes: Nodes, edit: Callable[[str], str], digest: str | None) -> Current:
    """Let Proxmox VE make an edit on one node, with a command for each changed storage. Return the new file."""
    before = await unchanged(store, digest)
    text = edited(store, before, edit)
    node = await proxmox.able_node(store)
    if changes := _changes(before, text):
        async with noted(store, _summary(before, text)):
            for change in changes:
                await nodes.do(node, replace(change, digest=before.digest if change.takes_digest else None))
    return await read(store)


def edited(store: Store, before: Current, edit: Callable[[str], str]) -> str:
    """Return the changed text. Raises BadValue on Proxmox VE for a new value that it rejects."""
    text = edit(before.text)
    if platform_of(store).owns_storages:
        for change in _changes(before, text):
            storagecfg.check_for_proxmox(change.values, change.id, is_9_3=store.has_proxmox_multipath)
    return text


def _changes(before: Current, text: str) -> list[proxmox_tasks.ChangeProxmox]:
    """Return the commands of Proxmox VE that turn the storages of `before` into those of `text`."""
    old, new = before.storages.storages, storagecfg.parse(text).storages
    return [*proxmox_tasks.changes("storage", _properties(old), _properties(new))]


def _summary(before: Current, text: str) -> str:
    """Return a change for the record. A removed storage has its properties there, so that it can be added again."""
    old, new = _properties(before.storages.storages), _properties(storagecfg.parse(text).storages)
    clauses = []
    for name, values in (old | new).items():
        if name not in old or name not in new:
            shown = ", ".join(f"{key} {value}" for key, value in values.items())
            clauses.append(f"{'added' if name in new else 'removed'} storage {name} ({shown})")
        elif old[name] != values:
            clauses.append(f"storage {name}: {', '.join(changed_values(old[name], values))}")
    return "; ".join(clauses) or f"edited {storagecfg.FILE}"


def _properties(storages: Mapping[str, Storage]) -> dict[str, dict[str, str]]:
    return {name: {"type": storage.kind, **storage.properties} for name, storage in storages.items()}


async def unchanged(store: Store, digest: str | None) -> Current:
    """Return the current file for a change. Raises Conflict if it has another digest; Lost."""
    # a write would replace the nodes' copies of an outdated file; readers go on, so that guests can start
    await refuse_lost(store, [storagecfg.FILE])
    current = await read(store)
    if digest is not None and digest != current.digest:
        raise Conflict(
            f"{storagecfg.FILE} has changed since you read it (digest {current.digest}, not {digest}), nothing was"
            " changed; read it again, merge your change, and retry"
        )
    return current


async def on_node(store: Store, name: str, node: str) -> Storage:
    """Return a storage that is available on a node. Raises NotFound, BadRequest, StoreError."""
    storage = storagecfg.found((await read(store)).storages.storages, name)
    if storage.disabled:
        raise BadRequest(
            {"storage": f"{name} is disabled; enable it with `pathfleet storage set {quote(name)} disable=0`"}
        )
    refuse_elsewhere(name, storage.nodes, node)
    return storage


def refuse_elsewhere(name: str, nodes: frozenset[str] | None, node: str) -> None:
    """Raise BadRequest unless a node is one of those of a storage."""
    if nodes is not None and node not in nodes:
        raise BadRequest(
            {"storage": f"{name} is not available on node {node}, only on {', '.join(typed_names.in_order(nodes))}"}
        )


async def luns_below(nodes: Nodes, storages: Mapping[str, Storage], storage: Storage, node: str) -> tuple[str, ...]:
    """Return the LUNs of an lvm storage: its base, or the disks of its group as LVM on `node` lists them.

    Raises the executor's PathfleetError.
    """
    # only the base in a multipath storage is a WWID; an iscsi storage names its volumes by address
    if base := storagecfg.lun_below(storages, storage.base):
        return (base,)
    group = await nodes.do(node, tasks.GroupStatus(group_of(storage)))
    return tuple(sorted({disk.wwid for disk in group.disks if disk.wwid}))


def path_of(storages: Mapping[str, Storage], volid: str, *, native: bool = False) -> str:
    """Return the path of a volume, which is the same on every node. `native`: a namespace. Raises Unfit, NotFound."""
    storage, name = split(storages, volid)
    if storage.kind == "multipath":
        return volumes.map_path(name, native=native)
    return volumes.volume_path(group_of(storage), name)


def split(storages: Mapping[str, Storage], volid: str) -> tuple[Storage, str]:
    """Return the storage and the volume name in a volume id. Raises Unfit, NotFound."""
    volume = storagecfg.volume(volid)
    if volume is None:
        raise NotFound(f"volume {volid[:100]!r} does not exist; use STORAGE:NAME or STORAGE:WWID")
    storage = storagecfg.found(storages, volume.storage)
    if storage.kind not in storagecfg.KINDS:
        raise Unfit({"storage": f"{storage.id} has type {storage.kind}; pathfleet supports multipath and lvm"})
    return storage, volume.name


def group_of(storage: Storage) -> str:
    """Return the volume group of an lvm storage. Raises Refused for another type."""
    if storage.kind != "lvm" or storage.vgname is None:
        raise Refused(
            f"storage {storage.id} has type {storage.kind}, not lvm, so pathfleet cannot allocate, resize, free or"
            " snapshot volumes in it; create a storage on a LUN with `pathfleet storage add lvm`"
        )
    return storage.vgname
