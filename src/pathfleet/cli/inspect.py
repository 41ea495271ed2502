"""`pathfleet inspect`: the health of the maps in a saved reply of multipathd."""

from __future__ import annotations

import re
import time as clock

import click

from pathfleet import saved
from pathfleet.agent.collect import Snapshot
from pathfleet.cli import render
from pathfleet.cli.maps import exit_code, print_maps
from pathfleet.core.paths import maps
from pathfleet.core.paths.health import Facts, judge
from pathfleet.core.paths.maps import Daemon
from pathfleet.core.report import report
from pathfleet.errors import CannotTell

#: The limit of multipathd's own clients.
SIZE_LIMIT = 32 * 1024 * 1024
#: Maps, path groups and paths together. A reply of multipathd exceeds the size first.
OBJECTS_LIMIT = 100_000
MAPS_LIMIT = 20_000
#: multipathd prints the outer braces on lines of their own, which a mail or a wiki may indent.
_START = re.compile(rb"(?:^|multipathd>) *+(?=\{\s*+\")", re.MULTILINE)
_END = re.compile(rb"(?s:.*)[\]}]\s*+\}")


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
    """Show the health of maps in a saved multipathd reply.

    Save the reply with `multipathd show maps json`. `-` reads standard input. Prompts before and after the reply are
    ignored.

    Sizes and transports are missing, because the reply does not contain them. `--output wire` prints the report as
    the agent would publish it.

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
        found = maps.decode(_reply(saved.read_bytes(file, SIZE_LIMIT, dash=True)))
    except (CannotTell, saved.Unreadable) as error:
        return Snapshot(Daemon.NOT_RESPONDING, str(error))
    if len(found) > MAPS_LIMIT:
        return Snapshot(Daemon.NOT_RESPONDING, f"the file has more than {MAPS_LIMIT} maps, which is the limit")
    return Snapshot(Daemon.RUNNING, None, tuple(judge(map_, Facts()) for map_ in found))


def _reply(content: bytes) -> bytes:
    """Return a saved reply as multipathd sent it. Raises CannotTell."""
    if content.count(b"{") > OBJECTS_LIMIT:
        raise CannotTell(f"the file has more than {OBJECTS_LIMIT} maps, path groups and paths, which is the limit")
    text = saved.decoded(content, "", errors="replace").encode().replace("\xa0".encode(), b" ")
    if text.count(b'"major_version"') > 1:
        raise CannotTell("the file has several replies of multipathd; save each in a file of its own")
    start, end = _START.search(text), _END.match(text)
    # fields outside these braces belong to a reply that is cut short
    if start and end and not re.search(rb'" ?:', text[: start.end()] + text[end.end() :]):
        return text[start.end() : end.end()]
    return text
