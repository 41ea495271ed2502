"""`pathfleet storage status`, `content`, `allocate`, `free` …: the volumes of a storage on this node."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import TypeVar

import click
from msgspec import Struct

from pathfleet import library
from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._config.change import heed, warn
from pathfleet.cli._storage.luns import Follower, without_option
from pathfleet.cli._terminal import confirm, render
from pathfleet.cluster._config import namespaces
from pathfleet.cluster._storage import storages as cluster_storage
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.cluster._storage.volumes import Volume, Volumes, Wanted, logical
from pathfleet.core._maps.listing import MapRow
from pathfleet.core._storage import storagecfg, volumes
from pathfleet.core._storage.storagecfg import Storage
from pathfleet.core._text import quantities
from pathfleet.errors import CannotTell, PathfleetError
from pathfleet.settings import Settings
from pathfleet.store import Store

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

    Exit code: 0; 1 if a storage cannot be used.
    """
    current = this_node.settings(ctx)

    async def find(store: Store) -> list[StatusRow]:
        known = (await cluster_storage.read(store)).storages.storages
        chosen = [await cluster_storage.on_node(store, name, current.node)] if name else [*known.values()]
        return [await _status(store, current, each) for each in chosen if each.kind in storagecfg.KINDS]

    rows = this_node.in_store(ctx, find, writing=False)
    columns = ("STORAGE", "TYPE", "ACTIVE", "TOTAL", "USED", "FREE", "REASON")
    cells = [
        (
            row.storage, row.type, "yes" if row.active else "no",
            render.size(row.total),
            *(render.size(each) if row.type == "lvm" else "-" for each in (row.used, row.free)),
            row.reason or "",
        )
        for row in rows
    ]  # fmt: skip
    render.show(rows, output, lambda: render.print_table(None, columns, cells))
    ctx.exit(0 if all(row.active for row in rows) else 1)


async def _status(store: Store, current: Settings, each: Storage) -> StatusRow:
    if each.disabled or (each.nodes is not None and current.node not in each.nodes):
        reason = "disabled" if each.disabled else f"not available on node {current.node}"
        return StatusRow(each.id, each.kind, active=False, reason=reason)
    found = await _volumes(store, current).status(each, lambda: _maps(current))
    return StatusRow(each.id, each.kind, found.active, found.total, found.used, found.avail, found.reason)


async def _maps(current: Settings) -> list[MapRow]:
    """Return this node's maps. Raises CannotTell."""
    found = await library.maps_of(current)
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
    render.show(rows, output, lambda: render.print_table(None, columns, map(_cells, rows)))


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
        volid = await cluster_storage.volume_named(store, volume)
        native = await namespaces.is_native(store, volid.partition(":")[2])
        return cluster_storage.path_of((await cluster_storage.read(store)).storages.storages, volid, native=native)

    render.print_line(this_node.in_store(ctx, find, writing=False))


@click.command()
@click.argument("name", metavar="STORAGE")
@click.argument("size")
@click.option("--name", "volume", help="Name of the volume. Default: vm-ID-disk-N.")
@click.option("--vmid", type=click.IntRange(100, 999_999_999), help="ID of the guest that uses the volume.")
@confirm.yes_option
@render.output_option()
@click.pass_context
def allocate(
    ctx: click.Context, name: str, size: str, *, volume: str | None, vmid: int | None, output: str, yes: bool = False
) -> None:
    """Create a volume in an LVM storage. SIZE is a number such as 32G. The volume is empty and inactive."""
    wanted = Wanted(_size(size, output, yes=yes), volume, vmid)
    _print_size(logical(name, _on_volumes(ctx, lambda here: here.allocate(name, wanted))), output)


@click.command()
@click.argument("volume")
@click.argument("size")
@without_option
@confirm.yes_option
@render.output_option()
@click.pass_context
def resize(
    ctx: click.Context, volume: str, size: str, without: tuple[str, ...], output: str, *, yes: bool = False
) -> None:
    """Enlarge a volume on all nodes. SIZE is the new size, such as 64G. Volumes cannot shrink.

    For a disk of a guest of Proxmox VE, it prints the command to use instead, and asks on a terminal.
    """
    wanted = _size(size, output, yes=yes)
    _, warnings = _on_volumes(ctx, lambda here: here.resizing(volume, wanted), writing=False)
    heed(unchecked(without, what="volume"), None)
    heed(warnings, "Resize only the volume anyway?", yes=yes, output=output)
    grown = _on_volumes(ctx, lambda here: here.resize(volume, wanted, without=without))
    _print_size(logical(volume.partition(":")[0], grown), output)


def _size(text: str, output: str, *, yes: bool) -> int:
    size = volumes.size_in(text)
    if quantities.lacks_unit(text):
        warn(f"a size without a unit is in bytes; for GiB, write {text.strip()}G")
        confirm.ask(f"Continue with {text.strip()} bytes?", yes=yes, output=output)
    return size


def _print_size(row: Volume, output: str) -> None:
    text = f"{row.volid} has {render.size(row.size)}"
    try:
        render.show(row, output, lambda: render.print_line(text))
    except OSError as error:
        raise PathfleetError(f"{text}, but the output cannot be written: {error.strerror}") from error


@click.command()
@click.argument("volume")
@without_option
@click.option("--force", is_flag=True, help="Free it even if a left-out or forgotten node last reported a user.")
@confirm.dry_run_option
@confirm.yes_option
@render.output_option()
@click.pass_context
def free(
    ctx: click.Context, volume: str, without: tuple[str, ...], output: str, *, dry_run: bool = False,
    yes: bool = False, force: bool = False,
) -> None:  # fmt: skip
    """Free a volume that is active on no node. A storage with saferemove overwrites it with zeros first.

    On a terminal, it asks for confirmation. To continue after an interruption, free the volume del-NAME.
    """
    follower = Follower(output)
    if dry_run or confirm.asks(yes=yes, output=output):
        planned = _on_volumes(ctx, lambda here: here.freeing(volume, without=without, force=force), writing=False)
        render.show(planned, output, lambda: follower.plan(planned))
    if dry_run:
        return
    confirm.ask(f"Free volume {volume}?", yes=yes, output=output)
    _on_volumes(ctx, lambda here: here.free(volume, follower.tell, without=without, force=force))
    render.show(follower.steps, output, lambda: None)


@click.command()
@click.argument("volume")
@click.pass_context
def activate(ctx: click.Context, volume: str) -> None:
    """Activate a volume on this node and print its path. Waits for its LUN."""
    render.print_line(_on_volumes(ctx, lambda here: here.activate(volume)))


@click.command()
@click.argument("volume")
@click.pass_context
def deactivate(ctx: click.Context, volume: str) -> None:
    """Deactivate a volume on this node, unless it is in use. The map of a LUN stays."""
    _on_volumes(ctx, lambda here: here.deactivate(volume))


def _on_volumes(ctx: click.Context, work: Callable[[Volumes], Awaitable[T]], *, writing: bool = True) -> T:
    current = this_node.settings(ctx)
    return this_node.in_store(ctx, lambda store: work(_volumes(store, current)), writing=writing)


def _volumes(store: Store, current: Settings) -> Volumes:
    return Volumes(store, Peers(current), current.node)
