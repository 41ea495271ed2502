"""`pathfleet name`: the names that a site uses for its cluster, its LUNs and the parts of its SAN."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress

import click

from pathfleet.cli._client import this_node
from pathfleet.cli._config.change import heed
from pathfleet.cli._fabric.impact import complete_component
from pathfleet.cli._terminal import confirm, render
from pathfleet.cluster._fabric import notes
from pathfleet.cluster._view import live
from pathfleet.core._fabric.answers import edits
from pathfleet.core._fabric.model.graph import Graph
from pathfleet.core._fabric.notes import LUN, Notes
from pathfleet.core._fabric.san import Fabric
from pathfleet.core._text.typed_names import LunNames, UnknownLun, in_order
from pathfleet.core._view.lun_status import namesakes
from pathfleet.errors import Malformed
from pathfleet.store import Store


@click.group()
def name() -> None:
    """Name the cluster, LUNs, switches, arrays and ports."""


@name.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show all names with the ids of their components and LUNs."""
    san = this_node.in_store(ctx, live.look, writing=False).fabric
    if san.trouble:
        raise Malformed(san.trouble)
    render.show(san.own_names, output, lambda: _print(san))


@name.command("set")
@click.argument("part", metavar="COMPONENT", shell_complete=complete_component)
@click.argument("text", metavar="NAME")
@confirm.yes_option
@click.pass_context
def set_(ctx: click.Context, part: str, text: str, *, yes: bool = False) -> None:
    """Give a component or a LUN a name. It appears in all texts and works wherever its id does.

    COMPONENT is `cluster`, a LUN or NVMe namespace, or a fabric, switch, array, controller, adapter or port from
    `pathfleet impact`. If a component and a LUN have the same name, write `lun:` before that of the LUN.

    The name of a LUN renames no device and changes no node. Commands that change a LUN do not accept it: use the WWID.
    If it is the storage or the label of another LUN, the command warns, and asks on a terminal.
    """
    view = this_node.in_store(ctx, live.look).view
    with suppress(UnknownLun):  # the change reports it with a hint
        after = edits.named(view.fabric.graph(view.fabric.stored_notes), part, text, view.known_luns())
        wwids = (owner.removeprefix(LUN) for owner in after.owners(text) if owner.startswith(LUN))
        heed(tuple(filter(None, (namesakes(view, text, wwid) for wwid in wwids))), "Set this name anyway?", yes=yes)
    _print(_change(ctx, lambda graph, luns: edits.named(graph, part, text, luns)))


@name.command()
@click.argument("part", metavar="COMPONENT", shell_complete=complete_component)
@click.pass_context
def remove(ctx: click.Context, part: str) -> None:
    """Remove the name of a component or a LUN."""
    _print(_change(ctx, lambda graph, luns: edits.unnamed(graph, part, luns)))


def _change(ctx: click.Context, edit: Callable[[Graph, LunNames], Notes]) -> Fabric:
    async def work(store: Store) -> Fabric:
        seen = await live.look(store)
        await notes.change(store, seen.fabric, lambda graph: edit(graph, seen.view.known_luns()))
        return (await live.look(store)).fabric

    return this_node.in_store(ctx, work)


def _print(san: Fabric) -> None:
    if names := san.own_names:
        render.print_table(None, (render.component_head(), "NAME"), [(part, names[part]) for part in in_order(names)])
    else:
        render.print_line("no component has a name")
