"""`pathfleet name`: the names that a site uses for its cluster, its LUNs and the parts of its SAN.

Only a change needs the view, so it is imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.fabric.impact import complete_component
from pathfleet.cli.terminal import confirm, render
from pathfleet.cluster.store import losses
from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.report.notes import FILE, Notes, decode
from pathfleet.core.text.typed_names import LunNames, in_order
from pathfleet.migrations.store_files import migrated
from pathfleet.store import Store

if TYPE_CHECKING:
    from pathfleet.core.fabric.san import Fabric


@click.group()
def name() -> None:
    """Name the cluster, LUNs, switches, arrays and ports."""


@name.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show all names with the ids of their components and LUNs."""
    names = this_node.in_store(ctx, _stored_names, writing=False)
    render.show(names, output, lambda: _print_names(names))


async def _stored_names(store: Store) -> Mapping[str, str]:
    """Return the names. Raises Malformed for a damaged or lost file, StoreError."""
    if file := await store.read(FILE):
        return decode(migrated(FILE, file.content)).names
    return decode(b"" if FILE in await losses.listed(store) else None).names


@name.command("set")
@click.argument("part", metavar="COMPONENT", shell_complete=complete_component)
@click.argument("text", metavar="NAME")
@confirm.changes()
@click.pass_context
def set_(ctx: click.Context, part: str, text: str, consent: confirm.Asking) -> None:
    """Give a component or a LUN a name. It appears in all texts and works wherever its id does.

    COMPONENT is `cluster`, a LUN or NVMe namespace, or a fabric, switch, array, controller, adapter or port from
    `pathfleet impact`. If a component and a LUN have the same name, write `lun:` before that of the LUN.

    The name of a LUN renames no device and changes no node. Commands that change a LUN do not accept it: use the WWID.
    """
    edit_notes(ctx, consent, _print, lambda graph, luns: edits.named(graph, part, text, luns))


@name.command()
@click.argument("part", metavar="COMPONENT", shell_complete=complete_component)
@confirm.changes()
@click.pass_context
def remove(ctx: click.Context, part: str, consent: confirm.Asking) -> None:
    """Remove the name of a component or a LUN."""
    edit_notes(ctx, consent, _print, lambda graph, luns: edits.unnamed(graph, part, luns))


def edit_notes(
    ctx: click.Context,
    consent: confirm.Asking,
    show: Callable[[Fabric], None],
    edit: Callable[[Graph, LunNames], Notes],
) -> None:
    """Edit the notes about the SAN, and `show` the SAN afterward unless this is a dry run."""
    from pathfleet.cluster.fabric import notes
    from pathfleet.cluster.view import live

    async def work(store: Store) -> Fabric:
        seen = await live.look(store)
        await notes.edit_by_admin(store, seen, lambda graph: edit(graph, seen.view.known_luns()), consent)
        return (await live.look(store)).fabric

    after = this_node.in_store(ctx, work, writing=not consent.dry_run)
    if not consent.dry_run:
        show(after)


def _print(san: Fabric) -> None:
    _print_names(san.own_names)


def _print_names(names: Mapping[str, str]) -> None:
    if names:
        render.print_table(("COMPONENT", "NAME"), [(part, names[part]) for part in in_order(names)])
    else:
        render.print_line("no component has a name")
