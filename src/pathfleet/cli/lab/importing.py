"""`pathfleet lab import`: write the topology of a real SAN."""

from __future__ import annotations

import asyncio
import shlex
from pathlib import Path

import click

from pathfleet import saved
from pathfleet.agent.maps import own_maps
from pathfleet.cli.client import this_node
from pathfleet.cluster.view import live
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import CannotTell, PathfleetError, SettingsError, StoreError
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.survey import survey
from pathfleet.settings import Settings
from pathfleet.store import open_store


@click.command("import")
@click.option("--to", type=click.Path(dir_okay=False, path_type=Path), help="Write to this file instead of stdout.")
@click.pass_context
def import_(ctx: click.Context, to: Path | None) -> None:
    """Write a topology file of the SAN that this node sees. `pathfleet demo --topology FILE` simulates it.

    The ports come from this node's own paths. Other nodes in the cluster store become hosts that see the LUNs they
    reported.
    """
    current = this_node.settings(ctx)
    snapshot, others = asyncio.run(_snapshots(current))
    if not snapshot.luns.verdicts:
        raise CannotTell(snapshot.reason or "cannot make a topology: multipathd has no maps")
    topology = survey(current.node, snapshot, others)
    text = san_file.dump(topology)
    if to is None:
        click.echo(text, nl=False)
        return
    try:
        saved.write(to, text.encode())
    except PathfleetError as error:
        raise SettingsError(str(error)) from error.__cause__
    start = f"`pathfleet demo --topology {shlex.quote(str(to))}`"
    click.echo(f"wrote {len(topology.luns)} LUNs; start the lab with {start}")


async def _snapshots(current: Settings) -> tuple[NodeReading, list[Column]]:
    """Return this node's snapshot and the reports of the other nodes."""
    snapshot = await own_maps.collector(current).collect()
    try:
        async with open_store(current.store_url) as store:
            return snapshot, [*(await live.look(store)).columns.values()]
    except StoreError as error:
        click.echo(f"pathfleet: the topology has only this node: {error}", err=True)
        return snapshot, []
