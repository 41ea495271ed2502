"""`pathfleet config migrate`: move the configuration to Proxmox VE."""

from __future__ import annotations

import asyncio

import click
from msgspec import Struct

from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._config.change import confirmed, print_review, print_step, print_text, warn
from pathfleet.cli._terminal import render
from pathfleet.cluster._config import migration
from pathfleet.cluster._config.effects import Review
from pathfleet.cluster._config.migration import Planned
from pathfleet.core._config.importing.migration import cause
from pathfleet.core._config.renames import Rename
from pathfleet.errors import Refused
from pathfleet.store import Store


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
@click.option("--dry-run", is_flag=True, help="Only show what changes.")
@click.option("--yes", is_flag=True, help="Migrate without asking, also if maps get other names.")
@render.output_option()
@click.pass_context
def migrate(ctx: click.Context, *, dry_run: bool, yes: bool, output: str) -> None:
    """Move the configuration to Proxmox VE.

    Run it after an upgrade to version 9.3, on one node.

    Proxmox VE gets the settings of all LUNs and the names of their maps. Then each node removes the files of
    pathfleet. A node on which a map would fail, or get a name that the preview does not list, keeps them. You can
    run the command again.

    The entry of a LUN goes if no node sees it or it comes on demand, and gets `nodes` if only some nodes see it.
    """
    nodes = Peers(this_node.settings(ctx))

    async def work(store: Store) -> Migrated:
        planned = await migration.plan(store, nodes)
        diff = await asyncio.to_thread(planned.plan.diff)
        if output == "table":
            _print(planned, diff)
        is_needed = planned.plan.changes or planned.nodes
        if not dry_run and is_needed:
            question = f"Move the configuration to Proxmox VE{', and rename these maps' if planned.renames else ''}?"
            if not (yes or (output == "table" and confirmed(question))):
                raise Refused("nothing was changed; confirm the migration with --yes")
            await migration.migrate(store, nodes, planned, print_step)
        done = not dry_run and bool(is_needed)
        return Migrated(
            done, diff, planned.migration.ending, planned.nodes, planned.staying, planned.cautions, planned.renames
        )

    found = this_node.in_store(ctx, work, writing=not dry_run)
    sentence = "Proxmox VE has the whole configuration" if found.done or not (found.diff or found.nodes) else ""
    if sentence and found.staying:
        sentence += f", but files of pathfleet may still override it on {', '.join(found.staying)}"
    render.show(found, output, lambda: render.say(sentence or "nothing was changed"))


def _print(planned: Planned, diff: list[str]) -> None:
    print_text(diff)
    for caution in planned.cautions:
        warn(caution)
    for setting in planned.migration.ending:
        warn(f"Proxmox VE does not support {setting}, so it ends")
    for node, renames in planned.migration.renames.items():
        for each in renames:
            is_left_out = each.wwid in planned.migration.left_out
            why = "its LUN will have no entry" if is_left_out else cause(planned.migration.content, node, each)
            warn(f"on {node}, map {each.name} gets the name {each.wanted}, because {why}")
    if planned.renames:
        print_review(Review(renames=planned.renames))
        render.say("to keep a name, first set it as `alias` of the LUN in /etc/multipath.conf of the node")
    if planned.nodes:
        render.say(f"remove the files of pathfleet on {', '.join(planned.nodes)}")
    for node, why in planned.staying.items():
        warn(f"{node} keeps its files of pathfleet, if it has any: {why}")
