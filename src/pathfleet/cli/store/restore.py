"""`pathfleet store restore`: bring back a backup."""

from __future__ import annotations

from pathlib import Path

import click

from pathfleet import saved
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config.change import no_canary_option, print_step
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.config.effects import Changed
from pathfleet.cluster.store import backup, losses, restore
from pathfleet.errors import Refused
from pathfleet.store import Store


@click.command("restore")
@click.argument("file", type=click.Path(path_type=Path, dir_okay=False, allow_dash=True))
@click.option(
    "--tokens",
    "with_tokens",
    is_flag=True,
    help="Also restore the tokens of another store.",
)
@confirm.changes(force="Restore despite a known danger, or a check that did not finish.")
@no_canary_option
@render.output_option()
@click.pass_context
def restore_(
    ctx: click.Context, file: Path, output: str, *, with_tokens: bool, no_canary: bool, consent: Asking
) -> None:
    """Restore a backup of any store into this one.

    Shows the difference and the effect on each node, and asks. What was added since the backup is removed, but removed
    tokens and notification targets do not return. If the command is interrupted, run it again.

    `-` is standard input. Exit code: 0, 64 or 69.
    """
    try:
        found = backup.decode(saved.read_text(file, backup.SIZE_LIMIT, dash=True), str(file))
    except saved.Unreadable as error:
        raise Refused(str(error)) from error

    def show(planned: Changed) -> None:
        if output == "table":
            render.say(f"backup of {render.moment(found.time)}, made by pathfleet {found.release}")
            render.print_text(planned.diff)

    async def work(opened: Store) -> Changed:
        # an old store lacks the latest removals, so the backup would bring their tokens back
        await losses.refuse_outdated(opened, found.files)
        nodes = ClusterNodes(this_node.settings(ctx))
        return await restore.restore(
            opened, nodes, found, consent, print_step, show=show, with_tokens=with_tokens, no_canary=no_canary
        )

    outcome = this_node.in_store(ctx, work, writing=not consent.dry_run)
    render.show(outcome, output, lambda: _print_restored(outcome))


def _print_restored(outcome: Changed) -> None:
    if outcome.written:
        render.say("restored; `pathfleet config status` shows whether all nodes use the configuration")
