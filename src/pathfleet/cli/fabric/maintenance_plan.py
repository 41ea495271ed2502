"""`pathfleet maintenance plan`: check several windows in advance, as `maintenance start` would."""

from __future__ import annotations

from typing import Final

import click

from pathfleet.api.client.roll_call import roll_call
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.fabric import causes, impact
from pathfleet.cli.terminal import render
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.fabric import maintenance as windows
from pathfleet.cluster.fabric.window_start import RollCall, Start
from pathfleet.cluster.view import live
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.view.window_start import Work
from pathfleet.core.view.window_steps import Rehearsal, Step, rehearsal, step_of
from pathfleet.errors import Busy
from pathfleet.store import Store

#: The words, style and exit code of each answer.
_ANSWERS: Final = {
    "yes": ("yes", "green", 0),
    "move-guests": ("yes, but", "yellow", 1),
    "no": ("no", "bold red", 2),
    "cannot-tell": ("cannot tell", "magenta", 3),
}


@click.command()
@click.argument("names", metavar="COMPONENT...", nargs=-1, required=True, shell_complete=impact.complete_component)
@click.option("--for", "length", default="1h", show_default=True, metavar="DURATION", help="The length of each step.")
@click.option("--reason", default="", help="Count an open window with this reason as the same work.")
@impact.partner_option
@render.output_option()
@click.pass_context
def plan(
    ctx: click.Context, *, names: tuple[str, ...], length: str, reason: str, partner_online: bool, output: str
) -> None:
    """Check for each step whether `start` would allow it. Changes nothing.

    Each COMPONENT is one step, and is judged alone, with the others back. Commas join the components of one step.
    For HA's own obstacles, run `start --ha --dry-run`.

    Exit code: 0 every step can start; 1 guests must move first; 2 a step is not safe; 3 cannot tell; 69 a component is
    unknown.
    """
    seconds = windows.seconds_of(length)
    reason = reason and windows.reason_of(reason)
    current = this_node.settings(ctx)

    async def run(store: Store) -> Rehearsal:
        seen = causes.reporting(await live.look(store, node=store.node))
        agents: RollCall | None = None

        async def call_roll() -> RollCall:
            nonlocal agents  # one serves all steps, because it can take over a minute
            agents = agents or await roll_call(store, seen, lambda text: render.tell(f"waiting: {text}"))
            return agents

        steps = []
        for name in names:
            components = tuple(impact.component_id(current, part) for part in name.split(","))
            work = Work(components, seconds, reason, partner_online=partner_online)
            start = Start(store, seen, work, Consent(dry_run=True), nodes=ClusterNodes(current), call_roll=call_roll)
            try:
                steps.append(step_of(name, await start.rehearse()))
            except Busy as error:
                steps.append(Step(name, "no", str(error), (Obstacle("no", str(error)),)))
        return rehearsal(steps, [window.subject for window in seen.fabric.planned.windows])

    result = this_node.in_store(ctx, run, writing=False)
    render.show(result, output, lambda: _print(result))
    ctx.exit(_ANSWERS[result.answer][2])


def _print(result: Rehearsal) -> None:
    rows = []
    steps_by_warning: dict[str, list[str]] = {}
    for step in result.steps:
        words, style, _ = _ANSWERS[step.answer]
        rows.append([(step.name, ""), (words, style), (step.reason, "")])
        for warning in step.warnings:
            steps_by_warning.setdefault(warning, []).append(step.name)
    render.print_lines(render.table(("STEP", "ANSWER", "REASON"), rows, render.terminal_width()))
    render.print_paragraph(result.assumption, "dim")
    render.warn(*(f"{', '.join(steps)}: {warning}" for warning, steps in steps_by_warning.items()))
