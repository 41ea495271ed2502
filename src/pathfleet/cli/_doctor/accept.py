"""`pathfleet accept`: acknowledge a problem, or decommission what is gone for good."""

from __future__ import annotations

import time
from collections.abc import Callable
from functools import partial

import click

from pathfleet.api._client.ask import Asker
from pathfleet.cli import EXIT_UNAVAILABLE
from pathfleet.cli._client import this_node
from pathfleet.cli._client.peers import Peers
from pathfleet.cli._terminal import confirm, render
from pathfleet.cluster._doctor.accept import Acceptance, Acceptor, described, implied_action
from pathfleet.core._doctor.accepting import Action, Plan
from pathfleet.core._text import quantities
from pathfleet.errors import Busy, Refused
from pathfleet.store import Store


@click.command()
@click.argument("name", metavar="ID")
@click.option("--acknowledge", is_flag=True, help="Silence the problem, and change no health.")
@click.option("--decommission", is_flag=True, help="Stop expecting paths or LUNs that are gone for good.")
@click.option("--reason", help="Why the problem can stay. Others see it with the problem.")
@click.option(
    "--until", metavar="TIME", help="Acknowledge until the end of the day YYYY-MM-DD, until a time, or for 12h."
)
@click.option("--days", type=click.IntRange(1, 3650), help="Acknowledge for this number of days.")
@click.option("--undo", is_flag=True, help="Undo the acknowledgment of this ID. A lower baseline stays.")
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
    acknowledge: bool = False,
    decommission: bool = False,
) -> None:
    """Acknowledge a problem, or decommission what is gone.

    `status` and `doctor` print the ID. An acknowledged problem stays visible, and its LUNs keep their state. Until it
    ends or gets worse, it sends no alert and is OK in `status --one-line`. An error needs a date, except for failed
    I/O.

    Decommissioning ends the problem. Paths and LUNs that are gone are no longer expected, which cannot be undone. A
    flapping component counts as replaced. Unfinished work is given up.

    On a terminal, the default is to acknowledge. Without a terminal, with --yes or with JSON output, a call with
    neither option prints a warning, and may decommission unless it has a date. `pathfleet acknowledge` is another
    name of this command, with which the default is always to acknowledge.

    Exit code: 0 done; 69 something remains.
    """
    if sum((acknowledge, decommission, undo)) > 1:
        raise click.UsageError("enter only one of --acknowledge, --decommission and --undo")
    acknowledge = acknowledge or (ctx.info_name == "acknowledge" and not decommission)
    if undo and (until or days or reason):
        raise click.UsageError("--undo takes no date and no reason")
    end = _end(until, days)
    if decommission and end is not None:
        raise click.UsageError("--decommission takes no date; to wait for a repair, use --acknowledge")
    current = this_node.settings(ctx)
    peers = Peers(current)
    lower = partial(peers.accept_luns, warn=lambda text: render.say(f"warning: {text}", err=True))

    def on(store: Store) -> Acceptor:
        return Acceptor(store, lambda: Asker(current).view(store), peers.facts, lower)

    if undo:
        _undo(ctx, on, name, dry_run=dry_run, yes=yes, output=output)
        return

    action = _action(acknowledge=acknowledge, decommission=decommission, yes=yes, output=output)
    plan = this_node.in_store(ctx, lambda store: on(store).plan(name, end, reason, action), writing=False)
    has_chosen = acknowledge or decommission or end is not None
    if action is None:
        render.say(f"warning: {implied_action(plan)}; add --acknowledge or --decommission", err=True)
    elif plan.can_decommission and not has_chosen:
        action = _offer_both(plan, may_ask=not dry_run)
        plan = this_node.in_store(ctx, lambda store: on(store).plan(name, end, reason, action), writing=False)
    _show(described(plan), output)
    if dry_run:
        render.show(described(plan), output, lambda: render.print_line("nothing changed"))
        return
    if plan.needs_date and end is None:
        raise click.UsageError("to silence an error, give --days or --until")
    confirm.ask("Acknowledge it?" if plan.how == "mute" else "Decommission it?", yes=yes, output=output)

    result = this_node.in_store(
        ctx, lambda store: _carry_out(on(store), plan, name, end=end, reason=reason, action=action)
    )
    lines = ["done"] if result.done else ["not done", *(f"  {each}" for each in result.steps[len(plan.steps) :])]
    render.show(result, output, lambda: render.print_lines([(line, "")] for line in lines))
    ctx.exit(0 if result.done else EXIT_UNAVAILABLE)


def _end(until: str | None, days: int | None) -> int | None:
    """Return the end of a mute in epoch seconds, None without a date."""
    if until is not None and days is not None:
        raise click.UsageError("enter --days or --until, not both")
    now = int(time.time())
    if until is not None:
        return quantities.end(until, now)
    return now + days * 86400 if days else None


def _undo(
    ctx: click.Context, on: Callable[[Store], Acceptor], name: str, *, dry_run: bool, yes: bool, output: str
) -> None:
    shown = this_node.in_store(ctx, lambda store: on(store).withdraw(name, dry_run=True), writing=False)
    _show(shown, output)
    if not dry_run:
        confirm.ask("Undo the acknowledgment?" if shown.how == "mute" else "Undo it?", yes=yes, output=output)
        shown = this_node.in_store(ctx, lambda store: on(store).withdraw(shown.id, dry_run=False))
    render.show(shown, output, lambda: render.print_line("nothing changed" if dry_run else "done"))


async def _carry_out(
    acceptor: Acceptor, confirmed: Plan, name: str, *, end: int | None, reason: str | None, action: Action | None
) -> Acceptance:
    current = await acceptor.plan(name, end, reason, action)
    if not current.has_effect_of(confirmed):
        raise Busy("the problem has changed meanwhile, so nothing was done; run the command again")
    return await acceptor.carry_out(current, reason)


def _action(*, acknowledge: bool, decommission: bool, yes: bool, output: str) -> Action | None:
    """Return the chosen action, or the default of a terminal. A script has no default."""
    if decommission:
        return "decommission"
    if acknowledge or confirm.asks(yes=yes, output=output):
        return "acknowledge"
    return None


def _offer_both(plan: Plan, *, may_ask: bool) -> Action:
    """Return the action that the user wants. Raises Refused at the end of the input."""
    if not may_ask:
        render.say("This acknowledges the problem. For what is gone for good, add --decommission.", err=True)
        return "acknowledge"
    render.say(plan.problem.title, err=True)
    render.say("  a  acknowledge: silence it until the repair; you can undo that", err=True)
    render.say("  d  decommission: it is gone for good, so stop reporting it", err=True)
    try:
        letter = click.prompt("Action", type=click.Choice(["a", "d"], case_sensitive=False), default="a", err=True)
    except click.Abort:
        raise Refused("nothing was changed") from None
    return "decommission" if letter == "d" else "acknowledge"


def _show(found: Acceptance, output: str) -> None:
    if output == "table":
        render.print_lines(render.hanging([(found.title, "bold")], render.terminal_width(), 0))
        for step in found.steps:
            render.say(f"  {step}")
