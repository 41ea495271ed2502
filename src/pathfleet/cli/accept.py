"""`pathfleet accept`: one way to accept any problem."""

from __future__ import annotations

import time
from functools import partial

import click

from pathfleet.api.ask import Asker
from pathfleet.cli import EXIT_UNAVAILABLE, confirm, local, render
from pathfleet.cli.peers import Peers
from pathfleet.cluster.accept import Acceptance, Acceptor, described
from pathfleet.core import quantities
from pathfleet.errors import Busy
from pathfleet.store import Store


@click.command()
@click.argument("name", metavar="ID")
@click.option("--reason", help="Why the problem can stay. Others see it with the mute.")
@click.option("--until", metavar="TIME", help="Mute until the end of the day YYYY-MM-DD, until a time, or for 12h.")
@click.option("--days", type=click.IntRange(1, 3650), help="Mute for this number of days.")
@click.option("--undo", is_flag=True, help="Undo the acceptance of this ID. A lower baseline stays.")
@confirm.dry_run_option
@confirm.yes_option
@render.output_option()
@click.pass_context
def accept(
    ctx: click.Context,
    name: str,
    *,
    reason: str | None,
    until: str | None,
    days: int | None,
    undo: bool,
    dry_run: bool,
    yes: bool,
    output: str,
) -> None:
    """Accept a problem that you know, until it gets worse. `status` and `doctor` print its ID.

    Paths and LUNs that are gone from a node are no longer expected, unless their port has no link. A part that came
    and went counts as replaced. Unfinished work stays as it is. Any other problem is muted until it ends or gets
    worse, and is OK in `status --one-line`. With a date, the problem is always muted. An error needs a date, except
    for failed I/O, which is over.

    Exit code: 0 accepted; 69 something remains.
    """
    if until is not None and days is not None:
        raise click.UsageError("enter --days or --until, not both")
    if undo and (until or days or reason):
        raise click.UsageError("--undo takes no date and no reason")
    now = int(time.time())
    end = quantities.end(until, now) if until is not None else now + days * 86400 if days else None
    current = local.settings(ctx)
    peers = Peers(current)
    lower = partial(peers.accept_luns, warn=lambda text: render.say(f"warning: {text}", err=True))

    def on(store: Store) -> Acceptor:
        return Acceptor(store, lambda: Asker(current).view(store), peers.facts, lower)

    if undo:
        shown = local.in_store(ctx, lambda store: on(store).withdraw(name, dry_run=True), writing=False)
        _show(shown, output)
        if not dry_run:
            confirm.ask("End the mute?" if shown.how == "mute" else "Undo it?", yes=yes, output=output)
            shown = local.in_store(ctx, lambda store: on(store).withdraw(shown.id, dry_run=False))
        render.show(shown, output, lambda: render.print_line("nothing changed" if dry_run else "done"))
        return

    plan = local.in_store(ctx, lambda store: on(store).plan(name, end, reason), writing=False)
    _show(described(plan), output)
    if dry_run:
        render.show(described(plan), output, lambda: render.print_line("nothing changed"))
        return
    if plan.needs_date and end is None:
        raise click.UsageError("an error is only muted until a date: add --days or --until")
    confirm.ask("Accept it?", yes=yes, output=output)

    async def carry_out(store: Store) -> Acceptance:
        acceptor = on(store)
        again = await acceptor.plan(name, end, reason)
        if (again.steps, again.luns, again.mute) != (plan.steps, plan.luns, plan.mute):
            raise Busy("the problem has changed meanwhile, so nothing was accepted; run the command again")
        return await acceptor.carry_out(again, reason)

    result = local.in_store(ctx, carry_out)
    lines = ["done"] if result.done else ["not done", *(f"  {each}" for each in result.steps[len(plan.steps) :])]
    render.show(result, output, lambda: render.print_lines([(line, "")] for line in lines))
    ctx.exit(0 if result.done else EXIT_UNAVAILABLE)


def _show(found: Acceptance, output: str) -> None:
    if output == "table":
        render.print_lines([[(found.title, "bold")], *([(f"  {step}", "")] for step in found.steps)])
