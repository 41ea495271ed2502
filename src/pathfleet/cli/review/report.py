"""`pathfleet report`: redundancy, availability, trends and capacity for a time range."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

import click

from pathfleet import saved
from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric.impact import complete_component, component_id
from pathfleet.cli.history.history import Moment
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import STYLES, Line
from pathfleet.errors import PathfleetError
from pathfleet.features.review.core import page
from pathfleet.features.review.core.document import SanReport
from pathfleet.features.review.core.outline import Table
from pathfleet.features.review.core.sections import outline

_PATH: Final = ("cluster", "multipath", "report")
#: The agent may read 13 months, and ask other nodes.
_DEADLINE_SECONDS: Final = 120.0
_EXIT_INCOMPLETE: Final = 3
_ROWS: Final = 5
_INDENT: Final = ("  ", "")


@click.command()
@click.argument("component", required=False, shell_complete=complete_component)
@click.option("--since", type=Moment(), is_eager=True, help="Start at a time, or 90d ago. By default, cover 30 days.")
@click.option("--until", type=Moment(), help="End at a time, or 7d ago.")
@click.option(
    "--html", type=click.Path(dir_okay=False, path_type=Path), help="Also write a page with charts that opens offline."
)
@click.option(
    "--save", type=click.Path(dir_okay=False, path_type=Path), help="Instead, pack a case for the vendor as tar.gz."
)
@render.output_option()
@click.pass_context
def report(
    ctx: click.Context,
    *,
    component: str | None,
    since: int | None,
    until: int | None,
    html: Path | None,
    save: Path | None,
    output: str,
) -> None:
    """Report on redundancy, availability, trends and capacity.

    With COMPONENT, such as an array, a fabric or a node, cover only it and what belongs to it. Time that was not
    recorded is stated, and never counts as available. A date means its start.

    Exit code: 0; 3 if nothing was recorded in the range, some of the history cannot be read, or a case is
    incomplete; 69 if the agent does not respond, the component is unknown, or the file cannot be written.
    """
    if since is not None and since >= min(time.time() if until is None else until, time.time()):
        raise click.UsageError("--since must be in the past, and before --until")
    current = this_node.settings(ctx)
    if save:
        if not component or since is None or html or output != "table":
            raise click.UsageError("--save needs COMPONENT and --since, and excludes --html and --output")
        from pathfleet.cli.review import case  # noqa: PLC0415 - only a case needs the store and the nodes

        end = int(time.time()) if until is None else until
        is_complete = case.save(current, component_id(current, component), since, end, save)
        ctx.exit(0 if is_complete else _EXIT_INCOMPLETE)
    asked = {"component": component and component_id(current, component), "since": since, "until": until}
    query = {name: value for name, value in asked.items() if value is not None}
    review = Client(current.api_socket_file, deadline_seconds=_DEADLINE_SECONDS).get(_PATH, SanReport, query)
    if html:
        _write_page(review, html)
    render.show(review, output, lambda: render.print_lines(lines(review, render.terminal_width())))
    if review.unread or _has_no_record(review):
        ctx.exit(_EXIT_INCOMPLETE)


def _has_no_record(review: SanReport) -> bool:
    return review.availability is None or not review.availability.recorded_seconds


def _write_page(review: SanReport, file: Path) -> None:
    """Write the page of a report. It replaces only an empty file or an earlier page. Raises PathfleetError."""
    start = page.START.encode()
    with suppress(OSError):  # the write reports that
        if file.is_file():
            with file.open("rb") as stream:
                if stream.read(len(start)) not in (b"", start):
                    raise PathfleetError(f"{file} exists already; choose another name, or remove it")
    saved.write(file, page.page(review).file.encode())


def lines(review: SanReport, width: int | None) -> Iterator[Line]:
    """Yield a brief report for a terminal of this width, or for a pipe. It has no charts."""
    worded = outline(review, _ROWS, is_brief=True)
    yield from render.paragraph(worded.title, "bold", width)
    for section in worded.sections:
        yield [(section.title, "bold")]
        for block in section.blocks:
            if isinstance(block, str):
                yield from render.paragraph(block, "", width, [_INDENT])
            elif isinstance(block, Table):
                yield from _table(block, width)


def _table(table: Table, width: int | None) -> Iterator[Line]:
    rows = [[(cell, STYLES.get(cell, "")) for cell in row] for row in table.rows]
    for line in render.table([head.upper() for head in table.heads], rows, width and width - len(_INDENT[0])):
        yield [_INDENT, *line]
