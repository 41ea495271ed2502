"""`pathfleet maintenance start`: check that components can be taken out, and open their window."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Final

import click
from msgspec import Struct

from pathfleet.api.client.roll_call import roll_call
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.fabric import causes, impact
from pathfleet.cli.fabric.maintenance_wait import for_option
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.arguments import Duration
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.fabric import maintenance as windows
from pathfleet.cluster.fabric.window_start import Start
from pathfleet.cluster.platform.ha_maintenance import StartWithHa
from pathfleet.cluster.storage import in_use
from pathfleet.cluster.view import live
from pathfleet.core.fabric.ha.plan import Obstacle
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow, cancel_command
from pathfleet.core.fabric.model.naming import PORTS_NAMED
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.text.words import listed
from pathfleet.core.view.window_start import Work, WorkCheck
from pathfleet.store import Store

_NUMBERED: Final = ("switch:", "fabric:", "controller:")


class Started(Struct, frozen=True):
    """The result for scripts. `window` is null if none was started. `obstacles`: why the work must not begin.

    `ports`: those that the window covers. `guests`: in words, which run or may run on its nodes. `overdue`: the
    expired windows whose parts still count as gone. `moved`: the guests that HA moves.
    """

    impact: Impact
    window: MaintenanceWindow | None
    ports: tuple[str, ...]
    guests: tuple[str, ...]
    warnings: tuple[str, ...]
    overdue: tuple[int, ...]
    moved: tuple[str, ...]
    obstacles: tuple[Obstacle, ...]


@click.command()
@click.argument("parts", metavar="COMPONENT...", nargs=-1, required=True, shell_complete=impact.complete_component)
@for_option
@click.option("--reason", required=True, help="Tell other admins why.")
@click.option("--no-guests", is_flag=True, help="Keep the check for guests even with --force.")
@click.option("--ha", "with_ha", is_flag=True, help="Let Proxmox VE's HA manager move its guests off the node.")
@click.option("--timeout", type=Duration(), default="15min", show_default=True, help="Wait this long with --ha.")
@impact.partner_option
@impact.details_option
@confirm.changes(force="Start even if it is not safe.")
@render.output_option()
@click.pass_context
def start(
    ctx: click.Context,
    *,
    parts: tuple[str, ...],
    length: str,
    reason: str,
    no_guests: bool,
    with_ha: bool,
    timeout: int,
    partner_online: bool,
    details: bool,
    consent: Asking,
    output: str,
) -> None:
    """Open a maintenance window if the components can be taken out.

    From now on they count as gone for other checks, and their loss sends no warning. No path is changed. A node must
    run no guest, a reboot must not take away a LUN or a mount that it needs, and no other node may lack a needed LUN.

    If no path proves that the partner of a controller works, check that on the array. Then confirm it at the question,
    or with --partner-online; --yes does not.

    With --ha, root turns on HA's maintenance mode of one node if all nodes that HA may choose reach the LUNs of its
    guests, and waits for them to leave. After a timeout the window stays open, and the same command continues.

    Exit code: 0 the window is open; 2 not safe; 3 cannot tell; 69 a component is unknown or has a window for other
    work.
    """
    seconds = windows.seconds_of(length)
    reason = windows.reason_of(reason)
    current = this_node.settings(ctx)
    components = tuple(impact.component_id(current, name) for name in parts)
    work = Work(components, seconds, reason, no_guests=no_guests, partner_online=partner_online)
    shown: list[str] = []

    async def run(store: Store) -> Start:
        seen = causes.reporting(await live.look(store, node=store.node))
        peers = ClusterNodes(current)
        call_roll = partial(roll_call, store, seen, lambda text: render.tell(f"waiting: {text}"))

        async def show(checked: WorkCheck) -> None:
            shown.extend(checked.warnings)
            if output == "table":
                await _print_check(checked, seen.fabric, peers, details=details)

        ask = confirm.confirmed if consent.can_ask else None
        starting = Start(store, seen, work, consent, nodes=peers, call_roll=call_roll, show=show, ask=ask)
        if with_ha:
            starting = StartWithHa(
                store,
                seen,
                work,
                consent,
                nodes=peers,
                call_roll=call_roll,
                show=show,
                tell=render.tell,
                timeout=timeout,
            )
        with suppress(Dangerous):  # its reasons are a result, with exit codes of their own
            await starting.run()
        return starting

    starting = this_node.in_store(ctx, run, writing=not consent.dry_run)
    checked = starting.checked
    is_repeated = bool(consent.plan and consent.plan.no_change)
    render.warn(*(text for text in checked.warnings if is_repeated or text not in shown))
    result = Started(
        impact=checked.answer,
        window=starting.opened or (checked.same if is_repeated else None),
        ports=checked.ports,
        guests=checked.guests,
        warnings=(*(obstacle.text for obstacle in checked.of_reboot), *checked.warnings),
        overdue=checked.overdue,
        moved=checked.moved,
        obstacles=starting.refusals,
    )
    lines = () if is_repeated else _outcome(result, with_ha=with_ha)
    render.show(result, output, lambda: render.say(*lines))
    ctx.exit(min((impact.EXIT[obstacle.answer] for obstacle in result.obstacles), default=0))


async def _print_check(checked: WorkCheck, san: Fabric, peers: ClusterNodes, *, details: bool) -> None:
    """Print whether the parts can go. Only their ports identify hardware that pathfleet has numbered itself."""
    found = checked.answer
    if found.leaving or san.use_without_maps(found.components):
        found = await in_use.with_use(found, san, peers)
    render.print_lines(impact.lines(found, san, has_warnings=True, details=details))
    unnamed = (name for name in found.components if name not in san.own_names)
    if details or not render.terminal_width() or any(name.startswith(_NUMBERED) for name in unnamed):
        covers = f"covers {listed(checked.ports, PORTS_NAMED)}" if checked.ports else "covers no known port"
        render.print_paragraph(covers)
    if checked.moved and not checked.of_ha:
        render.say(f"HA will move {listed(checked.moved, len(checked.moved))}.")


def _outcome(result: Started, *, with_ha: bool) -> Sequence[str]:
    """Return the last lines of a start, with the way out of its obstacles."""
    reasons = [obstacle.text for obstacle in result.obstacles]
    window = result.window
    if window is None:
        lines = [f"not started: {reason}" for reason in reasons or ["this is a dry run"]]
        if reasons and result.impact.partner_question:
            lines.append("To confirm that check, see `pathfleet maintenance start --help`.")
        return lines
    if reasons:
        return [
            *(f"not ready: {reason}" for reason in reasons),
            "See `ha-manager status` and the tasks of Proxmox VE. To continue, run the same command again.",
            f"To cancel, run `{cancel_command(window.id)}`.",
        ]
    lines = [f"started window {window.id} for {window.subject}, until {render.moment(window.until)}"]
    if with_ha:
        lines.append(f"{window.subject} is in HA's maintenance mode, and HA runs no guest there.")
        lines.append(f"After the work, run `pathfleet maintenance end {window.id}`.")
    return lines
