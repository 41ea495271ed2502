"""`pathfleet inspect`: the health of the maps in saved output of one host."""

from __future__ import annotations

import time as clock

import click

from pathfleet import saved
from pathfleet.agent.collect import Snapshot
from pathfleet.capture import replay, texts
from pathfleet.capture.model import MAPS_LIMIT, OBJECTS_LIMIT, SIZE_LIMIT
from pathfleet.cli import render
from pathfleet.cli.maps import exit_code, print_maps
from pathfleet.core.paths.maps import Daemon
from pathfleet.core.report import report

__all__ = ["MAPS_LIMIT", "OBJECTS_LIMIT", "SIZE_LIMIT", "inspect"]


@click.command()
@click.argument("file", type=click.Path(dir_okay=False, allow_dash=True))
@click.option(
    "--time",
    "at",
    type=click.IntRange(min=0),
    metavar="N",
    help="Set the time in the wire form to N epoch seconds instead of now.",
)
@render.output_option("wire")
@click.pass_context
def inspect(ctx: click.Context, file: str, at: int | None, output: str) -> None:
    """Show the health of maps in saved output of one host.

    FILE has the output of `multipath -ll`, `multipathd show maps json` or `nvme list-subsys`, with or without prompts.
    `-` reads standard input.

    Sizes are rounded or missing, as in that output. `--output wire` prints the report as the agent would publish it.

    Exit code by the worst map: 0 optimal or no maps, 1 degraded, 2 failed, 3 unknown or an invalid reply.
    """
    snapshot = _snapshot(file)
    found = snapshot.answer()
    if output != "wire":
        render.show(found, output, lambda: print_maps(found))
    elif snapshot.daemon is Daemon.RUNNING:
        value = report.plain(report.summarise(snapshot.verdicts), int(clock.time()) if at is None else at)
        click.echo(value.decode())
    else:
        click.echo(f"pathfleet: nothing would be published: {snapshot.reason}", err=True)
    ctx.exit(exit_code(found))


def _snapshot(file: str) -> Snapshot:
    try:
        capture, *others = texts.read(saved.read_bytes(file, SIZE_LIMIT, dash=True), "the file")
    except saved.Unreadable as error:
        return Snapshot(Daemon.NOT_RESPONDING, str(error))
    trouble = "the file has the output of several hosts; use `pathfleet audit`" if others else capture.trouble
    return Snapshot(Daemon.NOT_RESPONDING, trouble) if trouble else replay.snapshot(capture, replay.Peers())
