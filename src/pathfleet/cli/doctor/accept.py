"""`pathfleet accept`: acknowledge a problem, or decommission what is gone for good."""

from __future__ import annotations

import time
from functools import partial

import click

from pathfleet.api.client.ask import Asker
from pathfleet.cli import EXIT_UNAVAILABLE
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.doctor.examination import diagnose_all
from pathfleet.cli.terminal import confirm, render
from pathfleet.cluster.doctor.accept import NEEDS_DATE, Acceptance, Acceptor
from pathfleet.core.doctor.accepting import Action, Plan
from pathfleet.core.text import quantities
from pathfleet.errors import BadRequest, Refused
from pathfleet.store import Store


@click.command()
@click.argument("name", metavar="ID")
@click.option("--acknowledge", is_flag=True, help="Silence the problem, and change no health.")
@click.option("--decommission", is_flag=True, help="Stop expecting paths, LUNs or an array that are gone for good.")
@click.option("--reason", help="Why the problem can stay. Others see it with the problem.")
@click.option(
    "--until", metavar="TIME", help="Acknowledge until the end of the day YYYY-MM-DD, until a time, or for 12h."
)
@click.option("--days", type=click.IntRange(1, 3650), help="Acknowledge for this number of days.")
@click.option("--undo", is_flag=True, help="Undo the acknowledgment of this ID. A lower baseline stays.")
@confirm.changes()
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
    consent: confirm.Asking,
    output: str,
    acknowledge: bool = False,
    decommission: bool = False,
) -> None:
    """Acknowledge a problem, or decommission what is gone.

    `status` and `doctor` print the ID. An acknowledged problem stays visible, and its LUNs keep their state. Until it
    ends or gets worse, it sends no alert and is OK in `status --one-line`. An error needs a date, except for failed
    I/O.

    Decommissioning ends the problem. Paths and LUNs that are gone are no longer expected, which cannot be undone. An
    array without LUNs is forgotten. A flapping component counts as replaced. Unfinished work is given up. The cause of
    an outage during maintenance counts as gone.

    The default is to acknowledge. `pathfleet acknowledge` is another name of this command.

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
    peers = ClusterNodes(current)
    lower = partial(peers.accept_luns, warn=render.warn)

    async def work(store: Store) -> Acceptance:
        diagnose = partial(diagnose_all, current, store)
        acceptor = Acceptor(store, lambda: Asker(current).view(store), diagnose, lower, peers.forget_ports)
        if undo:
            return await acceptor.withdraw(name, consent)
        action: Action = "decommission" if decommission else "acknowledge"
        has_chosen = acknowledge or decommission or end is not None
        if consent.can_ask and not has_chosen:
            action = _offer_both(await acceptor.plan(name, end, reason, action))
        return await acceptor.accept(name, end, reason, action, consent)

    try:
        result = this_node.in_store(ctx, work, writing=not consent.dry_run)
    except BadRequest as error:
        if error.errors.get("until") == NEEDS_DATE:
            raise click.UsageError("to silence an error, give --days or --until") from None
        raise
    render.show(result, output, lambda: _print(result, consent))
    if not (result.done or consent.dry_run):
        ctx.exit(EXIT_UNAVAILABLE)


def _end(until: str | None, days: int | None) -> int | None:
    """Return the end of a mute in epoch seconds, None without a date."""
    if until is not None and days is not None:
        raise click.UsageError("enter --days or --until, not both")
    now = int(time.time())
    if until is not None:
        return quantities.end(until, now)
    return now + days * 86400 if days else None


def _offer_both(plan: Plan) -> Action:
    """Return the action that the user wants. Raises Refused at the end of the input."""
    if not plan.can_decommission:
        return "acknowledge"
    render.tell(plan.problem.title)
    render.tell("  a  acknowledge: silence it until the repair; you can undo that")
    render.tell("  d  decommission: it is gone for good, so stop reporting it")
    try:
        letter = click.prompt("Action", type=click.Choice(["a", "d"], case_sensitive=False), default="a", err=True)
    except click.Abort:
        raise Refused("nothing was changed") from None
    return "decommission" if letter == "d" else "acknowledge"


def _print(result: Acceptance, consent: confirm.Asking) -> None:
    """Print the result, with the steps that no question has shown."""
    plan = consent.plan
    if consent.dry_run or plan is None or plan.no_change:
        return
    lines = [result.title, *(f"  {step}" for step in result.steps)]
    if consent.yes or not plan.question:
        render.say(*plan.changes)
    render.print_line("done" if result.done else "not done")
    render.say(*lines[len(plan.changes) :])
