"""`pathfleet storage free`: remove a volume."""

from __future__ import annotations

import click

from pathfleet.cli.storage.changing import Follower, without_option
from pathfleet.cli.storage.volumes import change_here
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.features.volumes import removal as volume_removal


@click.command()
@click.argument("volume")
@without_option
@confirm.changes(force="Free it even if a stopped guest, a mount or a node that was not checked may need it.")
@render.output_option()
@click.pass_context
def free(ctx: click.Context, volume: str, without: tuple[str, ...], output: str, consent: Asking) -> None:
    """Free a volume that is active on no other node. A storage with saferemove overwrites it with zeros first."""
    tell = Follower(output).tell
    steps = change_here(ctx, consent, lambda here: volume_removal.free(here, volume, consent, tell, without=without))
    render.show(steps, output)
