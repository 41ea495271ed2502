"""`pathfleet causes`: what broke in the SAN, its effect on LUNs, and the fix.

The answer of an agent needs no view, so it is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import time
from collections.abc import Iterable, Iterator, Sequence
from functools import partial
from typing import TYPE_CHECKING

import click

from pathfleet.api.client.ask import Asker
from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.problem_lines import STYLES, problem_lines
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.render import Line
from pathfleet.core.doctor.problems.outputs import Problem, ProblemImpact
from pathfleet.core.doctor.problems.short_ids import with_short_ids
from pathfleet.core.fabric.causes.actions import action_of
from pathfleet.core.matrix.causes import CauseEntry, CausesDocument
from pathfleet.core.text.words import count, listed
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.core.wire.wire import SEVERITIES
from pathfleet.errors import StoreError

if TYPE_CHECKING:
    from pathfleet.cluster.view.live import Live
    from pathfleet.core.fabric.san import Fabric
    from pathfleet.store import Store


_EXIT = {"error": 2, "warning": 1, "info": 1}
_EXIT_UNKNOWN = 3
_ERRORS_SHOWN = 5


@click.command()
@render.output_option()
@click.pass_context
def causes(ctx: click.Context, output: str) -> None:
    """Name what broke in the SAN, its effect and the fix.

    All nodes report the state of their ports, sessions and paths. From these, the fewest components are found that
    explain all failures. A cause is "not settled yet" while reports of a failure still arrive.

    Exit code: 0 no component is broken; 1 every LUN still has a path, also during planned work or I/O errors on
    working paths; 2 a LUN has no path on a node; 3 nothing found, but a node does not report; 69 the cluster store
    cannot be read.
    """
    asker = Asker(this_node.settings(ctx))
    found = asker.ask("causes", CausesDocument, partial(asker.document, "causes", CausesDocument, _causes))
    render.show(
        found, output, lambda: render.print_lines([*lines(found.causes, render.terminal_width()), *_end(found)])
    )
    ctx.exit(_exit_code(found))


def _exit_code(document: CausesDocument) -> int:
    if document.causes:
        return max(_EXIT[cause.severity] for cause in document.causes)
    if document.unknown:
        return _EXIT_UNKNOWN
    return _EXIT["warning"] if document.io_errors else 0


def _causes(cluster: Live) -> CausesDocument:
    return reporting(cluster).view.causes(time.time())


async def fabric_in(store: Store) -> Fabric:
    """Return the SAN as the store has it now. Raises StoreError, also if no node has reported yet."""
    from pathfleet.cluster.view import live

    return reporting(await live.look(store)).fabric


def reporting(found: Live) -> Live:
    """Return a view that has a report. Raises StoreError for an empty one."""
    if not found.columns:
        raise StoreError("no node has reported yet; start the service pathfleet-agent on each node")
    return found


def lines(
    found: Iterable[CauseEntry], width: int | None, *, details: bool = True, impacts: Sequence[ProblemImpact] = ()
) -> Iterator[Line]:
    """Yield the line of each cause, and with `details` its effect and the fix."""
    worst_first = sorted(map(_as_problem, found), key=lambda problem: SEVERITIES.index(problem.severity))
    return problem_lines(with_short_ids(worst_first), (), width, impacts=impacts, details=details)


def _as_problem(cause: CauseEntry) -> Problem:
    return Problem(
        code="",
        severity=cause.severity,
        kind="cause",
        subject=cause.id,
        nodes=cause.nodes,
        seen="",
        meaning="",
        remedy=cause.remedy,
        id=cause.id,
        title=cause.title,
        detail=cause.effect,
        plugin="OK",
        silent=cause.is_silent,
        since=cause.since,
        settled=cause.settled,
        action=action_of(cause),
        note=cause.note,
        events=cause.events,
    )


def _end(found: CausesDocument) -> Iterator[Line]:
    if errors := found.other_errors:
        yield [(f"`pathfleet status` has {count(len(errors), 'error')} of another kind:", STYLES["error"])]
        for title in errors[:_ERRORS_SHOWN]:
            yield from render.hanging([("  ", ""), (title, "")], render.terminal_width(), 4)
    elif not found.causes:
        yield [("nothing is broken" + (" as far as is known" if found.unknown else ""), "")]
        yield [("this covers only paths; for other problems: `pathfleet status`", "dim")]
    if found.unknown:
        nodes = listed(found.unknown) if found.unknown[SMALL:] else ", ".join(found.unknown)
        yield [("unknown ", "magenta"), (f"state of the paths of {nodes}", "")]
