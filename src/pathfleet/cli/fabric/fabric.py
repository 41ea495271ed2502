"""`pathfleet fabric`: what hosts cannot see of the SAN, and an admin knows."""

from __future__ import annotations

import time

import click

from pathfleet.api.client.ask import Asker
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric import causes
from pathfleet.cli.fabric.impact import complete_component, warn_unknown
from pathfleet.cli.fabric.name import edit_notes
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.cells import port_cell
from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.fabric.model.naming import PORTS_NAMED
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.report.notes import labeled
from pathfleet.core.text.words import listed
from pathfleet.errors import Malformed


@click.group()
def fabric() -> None:
    """Set fabric letters, join arrays, or declare LUNs on demand."""


@fabric.command("list")
@render.output_option()
@click.pass_context
def list_(ctx: click.Context, output: str) -> None:
    """Show fabrics, arrays, and the ports of their components."""
    san = Asker(this_node.settings(ctx)).of_store(causes.fabric_in)
    if san.trouble:
        raise Malformed(san.trouble)
    found = san.document()
    shown = {"fabrics": found.fabrics, "arrays": found.arrays, "on-demand": found.on_demand}
    render.show(shown, output, lambda: _print_with_ports(found, san))
    warn_unknown(san)


def _print_with_ports(found: FabricDocument, san: Fabric) -> None:
    _print(san)
    parts = (san.parts[each.id] for each in (*found.switches, *found.controllers))
    rows = [(labeled(part.id, found.names.get(part.id)), listed(san.ports(part), PORTS_NAMED)) for part in parts]
    if rows:
        render.put("")
        render.print_table(("COMPONENT", "PORTS"), rows)


@fabric.command("letter")
@click.argument("name", metavar="FABRIC", shell_complete=complete_component)
@click.argument("letter")
@confirm.changes()
@click.pass_context
def letter_(ctx: click.Context, name: str, letter: str, consent: confirm.Asking) -> None:
    """Give a fabric the letter that your site uses.

    FABRIC is its current letter, its WWN or its IP network. If another fabric has LETTER, the two swap letters. The
    ids of their switches change too.
    """
    edit_notes(ctx, consent, _print, lambda graph, _: edits.lettered(graph, name, letter))


@fabric.command()
@click.argument("array", shell_complete=complete_component)
@click.argument("others", metavar="OTHER...", nargs=-1, required=True, shell_complete=complete_component)
@confirm.changes()
@click.pass_context
def join(ctx: click.Context, array: str, others: tuple[str, ...], consent: confirm.Asking) -> None:
    """Treat virtual arrays or controllers on the same hardware as one.

    Arrays get the id of ARRAY, and their port groups with the same number become one controller. Controllers keep
    their ids, and each stands for all.
    """
    edit_notes(ctx, consent, _print, lambda graph, _: edits.joined(graph, (array, *others)))


@fabric.command()
@click.argument("array", shell_complete=complete_component)
@confirm.changes()
@click.pass_context
def split(ctx: click.Context, array: str, consent: confirm.Asking) -> None:
    """Separate the arrays or controllers that were joined with ARRAY."""
    edit_notes(ctx, consent, _print, lambda graph, _: edits.split(graph, array))


@fabric.command(hidden=True)
@click.argument("component", metavar="COMPONENT", shell_complete=complete_component)
@confirm.changes()
@click.pass_context
def replaced(ctx: click.Context, component: str, consent: confirm.Asking) -> None:
    """Stop counting the past losses of a repaired component.

    The component no longer counts as flapping, and provides redundancy again. The history keeps its losses.
    """

    def print_rest(after: Fabric) -> None:
        render.say(f"the past losses of {component} no longer count")
        for cause in after.causes(time.time()).causes:
            if cause.state == "unsteady":
                render.say(f"still reported: {cause.title}")
        warn_unknown(after)

    edit_notes(ctx, consent, print_rest, lambda graph, _: edits.replaced(graph, component, int(time.time())))


@fabric.command("on-demand")
@click.argument("component", metavar="cluster|ARRAY", shell_complete=complete_component)
@click.option("--undo", is_flag=True, help="Remove the declaration.")
@confirm.changes()
@click.pass_context
def on_demand(ctx: click.Context, component: str, *, undo: bool, consent: confirm.Asking) -> None:
    """Declare that a plug-in attaches and detaches LUNs as needed.

    Such a LUN is expected on a node only while something uses it there. LUNs that a storage or their property `nodes`
    expects stay expected.
    """

    def print_declared(after: Fabric) -> None:
        render.say(_on_demand(after.document()))

    edit_notes(ctx, consent, print_declared, lambda graph, _: edits.on_demand(graph, component, undo=undo))


def _on_demand(found: FabricDocument) -> str:
    return f"LUNs on demand: {', '.join(labeled(each, found.names.get(each)) for each in found.on_demand) or 'none'}"


def _print(san: Fabric) -> None:
    """Print the fabrics, the arrays and the joined controllers."""
    found = san.document()
    known_as = {}
    for each in found.fabrics:
        names = (found.names.get(each.id), *map(port_cell, each.known_as))
        known_as[each.id] = ", ".join(filter(None, names)) or "-"
    for array in found.arrays:
        known_as[array.id] = port_cell(array.name)
    for controller in found.controllers:
        if controller.joined:
            known_as[controller.id] = ", ".join(labeled(other, found.names.get(other)) for other in controller.joined)
    states = {part_id: state for _, part_id, state, *_ in san.listing(for_people=True)}
    rows = [(part_id, states[part_id], names) for part_id, names in known_as.items()]
    render.print_table(("COMPONENT", "STATE", "KNOWN AS"), rows)
    if found.on_demand:
        render.say(_on_demand(found))
