"""`pathfleet storage status`, `content` and `path`: the volumes of a storage on this node."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeVar

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.config import namespaces
from pathfleet.cluster.storage import storages as cluster_storage
from pathfleet.core.maps.listing import MapRow
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.errors import CannotTell
from pathfleet.features.volumes.listing import StorageStatus, Volume, Volumes, volume_named
from pathfleet.settings import Settings
from pathfleet.store import Store
from pathfleet.system.process.deadlines import begun

T = TypeVar("T")


class StatusRow(Struct, frozen=True, rename="kebab"):
    """A storage on this node, sizes in bytes. `reason` explains why it is not active, or what is unknown."""

    storage: str
    type: str
    active: bool
    total: int | None = None
    used: int | None = None
    free: int | None = None
    reason: str | None = None


@click.command()
@click.argument("name", metavar="[STORAGE]", required=False)
@render.output_option()
@click.pass_context
def status(ctx: click.Context, name: str | None, output: str) -> None:
    """Show the state and free space of storages on this node.

    Exit code: 0; 1 if a storage that is enabled for this node cannot be used.
    """
    current = this_node.settings(ctx)

    async def find(store: Store) -> tuple[list[Storage], dict[str, StorageStatus]]:
        known = (await cluster_storage.read(store)).storages.storages
        chosen = [await cluster_storage.on_node(store, name, current.node)] if name else [*known.values()]
        places = [each for each in chosen if each.kind in storagecfg.KINDS]
        usable = [each for each in places if each.serves(current.node)]
        return places, await _volumes(store, current).statuses(usable, lambda: _maps(current))

    places, statuses = this_node.in_store(ctx, find, writing=False)
    rows = [_status_row(each, statuses.get(each.id), current.node) for each in places]
    columns = ("STORAGE", "TYPE", "ACTIVE", "TOTAL", "USED", "FREE", "REASON")
    cells = [_status_cells(row) for row in rows]
    render.show(rows, output, lambda: render.print_table(columns, cells))
    ctx.exit(0 if all(each.active for each in statuses.values()) else 1)


def _status_cells(row: StatusRow) -> tuple[str, ...]:
    active = "yes" if row.active else "no"
    used_and_free = (render.size(row.used), render.size(row.free)) if row.type == "lvm" else ("-", "-")
    return row.storage, row.type, active, render.size(row.total), *used_and_free, row.reason or ""


def _status_row(each: Storage, found: StorageStatus | None, node: str) -> StatusRow:
    if found is None:
        reason = "disabled" if each.disabled else f"not available on node {node}"
        return StatusRow(each.id, each.kind, active=False, reason=reason)
    return StatusRow(each.id, each.kind, found.active, found.total, found.used, found.avail, found.reason)


async def _maps(current: Settings) -> list[MapRow]:
    """Return this node's maps. Raises CannotTell."""
    from pathfleet.cli.maps.maps import current_maps  # noqa: PLC0415 - only a multipath storage needs it

    found, _ = await begun(lambda: current_maps(current))
    if found.answer not in ("maps", "no-maps"):
        raise CannotTell(f"the maps of node {current.node} are unknown: {found.reason or found.answer}")
    return found.maps


@click.command()
@click.argument("name", metavar="STORAGE")
@render.output_option()
@click.pass_context
def content(ctx: click.Context, name: str, output: str) -> None:
    """List the volumes of a storage. These are LUNs with their health, or logical volumes."""
    current = this_node.settings(ctx)

    async def find(store: Store) -> list[Volume]:
        place = await cluster_storage.on_node(store, name, current.node)
        return await _volumes(store, current).content(place, lambda: _maps(current))

    rows = this_node.in_store(ctx, find, writing=False)
    columns = ("VOLUME", "NAME", "SIZE", f"STATE ON {current.node}", "STORAGES", "PATH", "FORMAT")
    render.show(rows, output, lambda: render.print_table(columns, map(_cells, rows)))


def _cells(row: Volume) -> tuple[str, ...]:
    state = row.health or ("active" if row.active else "not active")
    form = row.kind if row.kind and row.kind != "plain" else row.format
    return row.volid, row.name, render.size(row.size), state, " ".join(row.storages) or "-", row.path, form


@click.command(hidden=True)
@click.argument("volume")
@click.pass_context
def path(ctx: click.Context, volume: str) -> None:
    """Print the device path of a volume. VOLUME is STORAGE:WWID or STORAGE:NAME. All nodes have the same path."""

    async def find(store: Store) -> str:
        volid = await volume_named(store, volume)
        native = await namespaces.is_native(store, volid.partition(":")[2])
        return cluster_storage.path_of((await cluster_storage.read(store)).storages.storages, volid, native=native)

    render.print_line(this_node.in_store(ctx, find, writing=False))


def change_here(ctx: click.Context, consent: Asking, work: Callable[[Volumes], Awaitable[T]]) -> T:
    """Return the result of a change of volumes from this node. Raises what `work` does, StoreError."""
    current = this_node.settings(ctx)
    return this_node.in_store(ctx, lambda store: work(_volumes(store, current)), writing=not consent.dry_run)


def _volumes(store: Store, current: Settings) -> Volumes:
    return Volumes(store, ClusterNodes(current), current.node)
