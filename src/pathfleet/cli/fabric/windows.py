"""`pathfleet maintenance list` and `extend`: the open windows, and more time for one."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.fabric.maintenance_wait import for_option, window_argument
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.fabric import maintenance as windows
from pathfleet.cluster.platform import ha_maintenance
from pathfleet.cluster.view import live
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.san import Fabric
from pathfleet.store import Store


@click.command("list")
@click.option("--all", "everything", is_flag=True, help="Show ended windows too.")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str, *, everything: bool) -> None:
    """Show the open windows and their working paths."""

    async def work(store: Store) -> Fabric:
        san = (await live.look(store)).fabric
        render.warn(*await ha_maintenance.left_on(store, san))
        return san

    san = this_node.in_store(ctx, work, writing=False)
    found = [each for each in san.all_windows() if everything or each.ended is None]
    rows = [
        (
            str(each.id),
            each.state,
            each.subject,
            render.moment(each.ended or each.until),
            _paths(each),
            each.purpose,
        )
        for each in found
    ]
    heads = ("WINDOW", "STATE", "COMPONENTS", "UNTIL", "PATHS", "REASON")
    nothing = "no maintenance window is open"
    render.show(found, output, lambda: render.print_table(heads, rows) if rows else render.say(nothing))
    # a certain loss can be newer than the forced start, so only a doubt counts as overridden
    overridden = {window.id for window in found if window.forced} - dict(san.window_warnings("no")).keys()
    for window_id, warning in san.window_warnings("no", "cannot-tell"):
        if output == "table" and render.terminal_width():
            start, style = ("Started with --force.", "yellow") if window_id in overridden else ("Stop.", "bold red")
            render.print_paragraph(f"{start} {warning}", style)
        else:  # a filter must not hide it
            render.warn(warning)


def _paths(found: MaintenanceWindow) -> str:
    text = "missing" if found.abandoned else "back" if found.ended else f"{found.paths_back}/{found.paths}"
    if found.outages:
        return f"{text}, outage"
    return f"{text}, never down" if found.never_down and not (found.missing or found.abandoned) else text


@click.command()
@window_argument
@for_option
@confirm.changes()
@render.output_option()
@click.pass_context
def extend(ctx: click.Context, *, window: str | None, length: str, consent: Asking, output: str) -> None:
    """Give an open window more time, counted from now. A window that lasts longer keeps its end."""
    seconds = windows.seconds_of(length)

    async def work(store: Store) -> MaintenanceWindow:
        seen = await live.look(store, node=store.node)
        return await windows.extend(store, seen, windows.find(seen.fabric, window).id, seconds, consent)

    found = this_node.in_store(ctx, work, writing=not consent.dry_run)
    text = f"window {found.id} lasts until {render.moment(found.until)}"
    render.show(found, output, lambda: None if consent.dry_run else render.say(text))
