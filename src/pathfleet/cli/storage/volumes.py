"""`pathfleet storage status`, `content`, `allocate`, `free` …: the volumes of a storage on this node."""

from __future__ import annotations

import time
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

import click
from msgspec import Struct

from pathfleet import library
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import Peers
from pathfleet.cli.storage.luns import Follower, without_option
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import Step, Tell
from pathfleet.cluster.config import namespaces
from pathfleet.cluster.storage import lun_list, volume_activation, volume_allocation, volume_removal
from pathfleet.cluster.storage import storages as cluster_storage
from pathfleet.cluster.storage.volume_allocation import Wanted
from pathfleet.cluster.storage.volumes import Volume, Volumes, logical
from pathfleet.core.maps.listing import MapRow
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.errors import CannotTell, PathfleetError
from pathfleet.settings import Settings
from pathfleet.store import Store

T = TypeVar("T")

_QUIET_SECONDS: Final = 5.0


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
    render.show(rows, output, lambda: render.print_table(columns, cells))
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
        volid = await lun_list.volume_named(store, volume)
        native = await namespaces.is_native(store, volid.partition(":")[2])
        return cluster_storage.path_of((await cluster_storage.read(store)).storages.storages, volid, native=native)

    render.print_line(this_node.in_store(ctx, find, writing=False))


@click.command()
@click.argument("name", metavar="STORAGE")
@click.argument("size")
@click.option("--name", "volume", help="Name of the volume. Default: vm-ID-disk-N.")
@click.option("--vmid", type=click.IntRange(100, 999_999_999), help="ID of the guest that uses the volume.")
@confirm.changes()
@render.output_option()
@click.pass_context
def allocate(
    ctx: click.Context, name: str, size: str, *, volume: str | None, vmid: int | None, output: str, consent: Asking
) -> None:
    """Create an inactive volume in an LVM storage. SIZE is a number such as 32G.

    Outside Proxmox VE, the volume reads as zeros.
    """
    wanted = Wanted(size, volume, vmid)
    made = _change(ctx, consent, lambda here: volume_allocation.allocate(here, name, wanted, consent, _progress()))
    _print_size(logical(name, made), output, dry_run=consent.dry_run)


@click.command()
@click.argument("volume")
@click.argument("size")
@without_option
@confirm.changes()
@render.output_option()
@click.pass_context
def resize(
    ctx: click.Context, volume: str, size: str, *, without: tuple[str, ...], output: str, consent: Asking
) -> None:
    """Enlarge a volume on all nodes. SIZE is the new size, such as 64G. Volumes cannot shrink.

    Outside Proxmox VE, the added space reads as zeros.
    """
    grown = _change(
        ctx, consent, lambda here: volume_allocation.resize(here, volume, size, consent, _progress(), without=without)
    )
    _print_size(logical(volume.partition(":")[0], grown), output, dry_run=consent.dry_run)


def _progress() -> Tell:
    """Return a function that prints steps, but not those of work that ends at once."""
    loud_from = time.monotonic() + _QUIET_SECONDS

    def tell(step: Step) -> None:
        if time.monotonic() >= loud_from:
            render.tell(str(step))

    return tell


def _print_size(row: Volume, output: str, *, dry_run: bool) -> None:
    if dry_run:
        render.show(row, output)
        return
    text = f"{row.volid} has {render.size(row.size)}"
    try:
        render.show(row, output, lambda: render.print_line(text))
    except OSError as error:
        raise PathfleetError(f"{text}, but the output cannot be written: {error.strerror}") from error


@click.command()
@click.argument("volume")
@without_option
@confirm.changes(force="Free it even if a stopped guest, a mount or a node that was not checked may need it.")
@render.output_option()
@click.pass_context
def free(ctx: click.Context, volume: str, without: tuple[str, ...], output: str, consent: Asking) -> None:
    """Free a volume that is active on no other node. A storage with saferemove overwrites it with zeros first."""
    tell = Follower(output).tell
    steps = _change(ctx, consent, lambda here: volume_removal.free(here, volume, consent, tell, without=without))
    render.show(steps, output)


@click.command()
@click.argument("volume")
@click.option("--shared", is_flag=True, help="Let other nodes have it open, for a live migration or a shared disk.")
@click.option("--fenced", is_flag=True, help="Confirm that offline nodes are off or fenced, for a failover.")
@confirm.changes(force="Activate it even if another node has it open or cannot be checked.")
@click.pass_context
def activate(ctx: click.Context, volume: str, *, shared: bool, fenced: bool, consent: Asking) -> None:
    """Activate a volume on this node and print its path. Waits for its LUN.

    Refuses while another node has the volume open.
    """
    device = _change(
        ctx, consent, lambda here: volume_activation.activate(here, volume, consent, shared=shared, fenced=fenced)
    )
    if not consent.dry_run:
        render.print_line(device)


@click.command()
@click.argument("volume")
@confirm.changes()
@click.pass_context
def deactivate(ctx: click.Context, volume: str, consent: Asking) -> None:
    """Deactivate a volume on this node, unless it is in use. The map of a LUN stays."""
    _change(ctx, consent, lambda here: volume_activation.deactivate(here, volume, consent))


def _change(ctx: click.Context, consent: Asking, work: Callable[[Volumes], Awaitable[T]]) -> T:
    current = this_node.settings(ctx)
    return this_node.in_store(ctx, lambda store: work(_volumes(store, current)), writing=not consent.dry_run)


def _volumes(store: Store, current: Settings) -> Volumes:
    return Volumes(store, Peers(current), current.node)
