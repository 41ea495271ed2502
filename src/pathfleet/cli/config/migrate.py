"""`pathfleet config migrate`: move the configuration to Proxmox VE."""

from __future__ import annotations

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config.change import (
    FORCE_HELP,
    print_preview,
    print_step,
)
from pathfleet.cli.terminal import confirm, render
from pathfleet.cluster.config import migration
from pathfleet.cluster.config.migration import Planned
from pathfleet.core.config.renames import Rename


class Migrated(Struct, frozen=True):
    """The migration, or its preview if `done` is false. `ending` are settings that Proxmox VE does not support."""

    done: bool
    diff: list[str]
    ending: tuple[str, ...]
    nodes: tuple[str, ...]
    staying: dict[str, str]
    warnings: tuple[str, ...] = ()
    renames: tuple[Rename, ...] = ()


@click.command()
@confirm.changes(force=FORCE_HELP)
@render.output_option()
@click.pass_context
def migrate(ctx: click.Context, *, consent: confirm.Asking, output: str) -> None:
    """Move the configuration to Proxmox VE.

    Run it after an upgrade to version 9.3, on one node.

    Proxmox VE gets the settings of all LUNs and the names of their maps. Then each node removes the files of
    pathfleet. A node on which a map would fail, or get a name that the preview does not list, keeps them. You can
    run the command again.

    The entry of a LUN goes if no node sees it or it comes on demand, and gets `nodes` if only some nodes see it.
    """
    nodes = ClusterNodes(this_node.settings(ctx))

    def show(planned: Planned) -> None:
        if output == "table":
            print_preview(planned.plan.diff(), planned.change_plan, consent)

    planned, done = this_node.in_store(
        ctx, lambda store: migration.carry_out(store, nodes, consent, print_step, show), writing=not consent.dry_run
    )
    found = Migrated(
        done=done,
        diff=planned.plan.diff(),
        ending=planned.migration.ending,
        nodes=planned.nodes,
        staying=planned.staying,
        warnings=planned.cautions,
        renames=planned.renames,
    )
    render.show(found, output, lambda: render.say(planned.outcome if done else "nothing was changed"))
