"""`pathfleet storage activate` and `deactivate`: make a volume usable on this node, and end that."""

from __future__ import annotations

import click

from pathfleet.cli.storage.volumes import change_here
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.features.volumes import activation as volume_activation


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
    device = change_here(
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
    change_here(ctx, consent, lambda here: volume_activation.deactivate(here, volume, consent))
