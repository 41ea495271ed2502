"""`pathfleet inspect`: the health of the maps in saved output of one host."""

from __future__ import annotations

import time as clock

import click
from msgspec.structs import replace

from pathfleet import saved
from pathfleet.cli.maps.maps import exit_code, print_maps, warn_unchecked
from pathfleet.cli.terminal import render
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import report
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.features.audit import replay
from pathfleet.features.audit.bundle.model import LACKS, SIZE_LIMIT, Capture
from pathfleet.features.audit.outputs import recognition

#: The lacks that can make a broken path count as usable.
_SHOWN = ("checker", "ana")
_UNKNOWN = 3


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
    capture = _capture(file)
    is_unread = capture.unread or (capture.trouble and (output == "wire" or not capture.luns))
    snapshot = (
        NodeReading(Daemon.NOT_RESPONDING, capture.trouble)
        if is_unread
        else replay.snapshot(capture, replay.PeerFacts())
    )
    lacks = (f"not examined: {LACKS[key][0]}" for key in _SHOWN if key in capture.lacks)
    found = replace(snapshot.answer(), unchecked=() if is_unread else (*(each.why for each in capture.doubts), *lacks))
    if output != "wire":
        render.show(found, output, lambda: print_maps(found))
        if output == "table":
            warn_unchecked(found)
    elif snapshot.daemon is Daemon.RUNNING:
        value = report.plain(report.summarise(snapshot.verdicts), int(clock.time()) if at is None else at)
        click.echo(value.decode())
    else:
        click.echo(f"pathfleet: nothing would be published: {snapshot.reason}", err=True)
    ctx.exit(exit_code(found) or (_UNKNOWN if capture.trouble else 0))


def _capture(file: str) -> Capture:
    try:
        capture, *others = recognition.read(saved.read_bytes(file, SIZE_LIMIT, dash=True), "the file")
    except saved.Unreadable as error:
        return Capture(file, "unreadable", trouble=str(error))
    several = "the file has the output of several hosts; use `pathfleet audit`"
    return Capture(file, "unreadable", trouble=several) if others else capture
