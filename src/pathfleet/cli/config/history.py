"""`pathfleet config history` and `revert`: who changed the configuration, and how to undo it."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.config.change import How, carry_out, change_options, print_text
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import revert as config_revert
from pathfleet.core.config.record import Change


@click.command()
@click.argument("number", metavar="[ID]", type=int, required=False)
@render.output_option()
@click.pass_context
def history(ctx: click.Context, number: int | None, output: str) -> None:
    """Show who changed configuration, storages and tokens. With ID, show the difference of one change."""
    if number is None:
        found = this_node.in_store(ctx, config_revert.changes, writing=False)
        render.show(found, output, lambda: _print(found))
        return
    detail = this_node.in_store(ctx, lambda store: config_revert.detail(store, number), writing=False)

    def show() -> None:
        _print((detail.change,))
        print_text(["the files of this change are no longer kept"] if detail.diff is None else detail.diff)

    render.show(detail, output, show)


def _print(changes: tuple[Change, ...]) -> None:
    if not changes:
        render.print_line("no change is recorded yet")
        return
    rows = [
        (
            str(change.id),
            render.moment(change.time),
            change.author or "unknown",
            change.node or "-",
            change.summary or "-",
            _comment(change),
        )
        for change in changes
    ]
    render.print_table(("ID", "TIME", "AUTHOR", "NODE", "CHANGE", "COMMENT"), rows)


def _comment(change: Change) -> str:
    if change.is_action:
        return "-"
    return change.comment or ("-" if change.author else "changed without pathfleet, or by an earlier release")


@click.command()
@click.argument("number", metavar="ID", type=int)
@change_options
@click.pass_context
def revert(ctx: click.Context, number: int, how: How) -> None:
    """Undo a change of the configuration. Later changes stay.

    If a later change concerns the same settings, nothing is changed: revert that one first. One node applies
    the result first, as with every change. `--digest` is the one that `pathfleet config status` shows.
    """
    carry_out(ctx, lambda store: config_revert.plan(store, number, digest=how.digest), how)
