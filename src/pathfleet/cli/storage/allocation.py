"""`pathfleet storage allocate` and `resize`: create or enlarge a volume."""

from __future__ import annotations

import time
from typing import Final

import click

from pathfleet.cli.storage.changing import without_option
from pathfleet.cli.storage.volumes import change_here
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.client.node_tasks import Step, Tell
from pathfleet.errors import PathfleetError
from pathfleet.features.volumes import allocation as volume_allocation
from pathfleet.features.volumes.allocation import Wanted
from pathfleet.features.volumes.listing import Volume, logical

_QUIET_SECONDS: Final = 5.0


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

    The volume reads as zeros.
    """
    wanted = Wanted(size, volume, vmid)
    made = change_here(ctx, consent, lambda here: volume_allocation.allocate(here, name, wanted, consent, _progress()))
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

    The added space reads as zeros.
    """
    grown = change_here(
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
