"""`pathfleet name`: the names that a site uses for its cluster and the parts of its SAN."""

from __future__ import annotations

import click

from pathfleet.cli import fabric, local, render
from pathfleet.cli.impact import complete_component
from pathfleet.cluster import live
from pathfleet.core.fabric import edits
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.typed import in_order
from pathfleet.errors import Malformed


@click.group()
def name() -> None:
    """Name the cluster, fabrics, switches, arrays and ports."""


@name.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show all names with the ids of their parts."""
    san = local.in_store(ctx, live.look, writing=False).fabric
    if san.trouble:
        raise Malformed(san.trouble)
    render.show(san.own_names, output, lambda: _print(san))


@name.command("set")
@click.argument("part", shell_complete=complete_component)
@click.argument("text", metavar="NAME")
@click.pass_context
def set_(ctx: click.Context, part: str, text: str) -> None:
    """Give a part a name. It appears in all texts and works wherever its id does.

    PART is `cluster`, or a fabric, switch, array, controller, adapter or port from `pathfleet impact`.
    """
    _print(fabric.change(ctx, lambda graph: edits.named(graph, part, text)))


@name.command()
@click.argument("part", shell_complete=complete_component)
@click.pass_context
def remove(ctx: click.Context, part: str) -> None:
    """Remove the name of a part."""
    _print(fabric.change(ctx, lambda graph: edits.unnamed(graph, part)))


def _print(san: Fabric) -> None:
    if names := san.own_names:
        render.print_table(None, ("COMPONENT", "NAME"), [(part, names[part]) for part in in_order(names)])
    else:
        render.print_line("no part has a name")
