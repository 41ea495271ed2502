"""`pathfleet impact`: whether parts of the SAN can be taken out now.

The answer of an agent needs neither the store nor the SAN, so they are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

import re
import time
from collections.abc import Iterator, Sequence
from pathlib import Path
from typing import TYPE_CHECKING

import click
from click.shell_completion import CompletionItem

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import CURRENT_SECONDS
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.arguments import Duration
from pathfleet.cli.terminal.render import Line
from pathfleet.core.fabric.answers.messages import Advised
from pathfleet.errors import PathfleetError
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.core.fabric.impact.answer import Impact
    from pathfleet.core.fabric.san import Fabric
    from pathfleet.core.view.view import View
    from pathfleet.store import Store

EXIT = {"yes": 0, "without-spare": 1, "no": 2, "cannot-tell": 3}
#: After the store failed, its reports are those from before until the agents have written again.
_RENEW_SECONDS = 15.0
_ANSWERS = {
    "yes": ("yes", "green"),
    "without-spare": ("yes, without a spare", "yellow"),
    "no": ("no", "bold red"),
    "cannot-tell": ("cannot tell", "magenta"),
}

details_option = click.option(
    "--details", is_flag=True, help="Also show the LUNs, guests, mounts and ports, as in a pipe."
)
partner_option = click.option(
    "--partner-online",
    is_flag=True,
    help="Confirm that the array shows the other controller as online, and not taken over. All other checks stay.",
)


def complete_component(ctx: click.Context, _parameter: click.Parameter, incomplete: str) -> list[CompletionItem]:
    """Return the ids of parts for the shell."""
    try:
        san = _stored(this_node.settings(ctx))
    except PathfleetError:
        return []
    return [CompletionItem(name) for name in (*san.parts, *san.own_names.values()) if name.startswith(incomplete)]


@click.command()
@click.argument("components", metavar="[COMPONENT]...", nargs=-1, shell_complete=complete_component)
@click.option("--wait", is_flag=True, help="Wait until the answer is yes.")
@click.option("--timeout", type=Duration(), default="15min", show_default=True, help="Wait no longer than this.")
@partner_option
@details_option
@render.output_option()
@click.pass_context
def impact(
    ctx: click.Context,
    components: tuple[str, ...],
    output: str,
    *,
    wait: bool = False,
    timeout: int = 0,
    partner_online: bool = False,
    details: bool = False,
) -> None:
    """Check whether a port, switch, array or node can be taken out.

    COMPONENT is the id of a component, or the name of a port, a node or an array. Several components are taken out
    together.
    Without COMPONENT, list all components, with the ports of controllers and switches. In a pipe, that list has only
    the kind and the id of each; `-o json` has everything. For a LUN, see `pathfleet status`.

    Exit code: 0 every LUN that loses a path keeps two independent ones; 1 it keeps another one; 2 a LUN would lose its
    last reliable path, or has none; 3 not everything that may depend on the component is known. With two ports in each
    host, a switch gives 1 at best. The list also exits with 0, so in a script, quote a variable: `impact "$PART"`.

    A node also gives 2 while it runs guests, while a reboot would lose a mount or a LUN that it needs, and while
    another node lacks LUNs that it needs. It gives 3 if its guests are unknown.
    """
    if not components and (wait or partner_online):
        raise click.UsageError("--wait and --partner-online need a COMPONENT")
    current = this_node.settings(ctx)
    if not components:
        print_parts(_stored(current), output)
        return
    components = tuple(component_id(current, name) for name in components)
    asker, deadline, told = Asker(current), time.monotonic() + timeout, ""
    renewed_at = 0.0
    while True:
        waits = wait and time.monotonic() < deadline
        answer = _asked(asker, components, output, waits=waits, partner_online=partner_online)
        pause = 1.0
        if not isinstance(answer, Advised):
            san = answer.fabric
            answer = _worked_out(answer, components, current, waits=waits, partner_online=partner_online)
            pause = max(1, len(san.parts) / 1000)  # a reading of 1,000 nodes loads the store for seconds
            renewed_at = time.monotonic() + _RENEW_SECONDS if san.is_store_lost else renewed_at
        if not waits or (answer.is_safe and time.monotonic() >= renewed_at):
            break
        if answer.reason != told and not answer.is_safe:
            click.echo(render.clean(f"waiting: {answer.reason}"), err=True)
        told = answer.reason
        time.sleep(pause)
    render.show(getattr(answer, "impact", None), output, lambda: render.print_lines(_lines(answer, details=details)))
    ctx.exit(EXIT[answer.answer])


def component_id(current: Settings, name: str) -> str:
    """Return the id of this node's port for a name such as `host2` or `ens1`, and any other name as it is."""
    is_nic = re.fullmatch(r"[\w.-]{1,15}", name, re.ASCII) and Path(current.sysfs, "class/net", name).exists()
    if not (is_nic or re.fullmatch(r"host[0-9]+", name)):
        return name
    from pathfleet.cli.lookup.describe import Lookup

    try:
        matches = Lookup(current, name).matches().matches
    except PathfleetError:  # the command has its own answer to that
        return name
    return matches[0].name if [match.kind for match in matches] == ["component"] else name


def _asked(
    asker: Asker, components: Sequence[str], output: str, *, waits: bool, partner_online: bool
) -> Advised | View:
    """Return the answer of the agent, else the view of the store. Only JSON and YAML need the `impact`."""
    kind: type[Advised] = Advised
    if output != "table":
        from pathfleet.core.fabric.impact_text import WordedImpact

        kind = WordedImpact
    query = {"component": components, "waits": str(int(waits))}
    if partner_online:
        query["partner-online"] = "1"
    return asker.ask("impact/words", kind, _with_guests, query, more_seconds=CURRENT_SECONDS)


async def _with_guests(store: Store) -> View:
    from pathfleet.cli.fabric.causes import reporting
    from pathfleet.cluster.view import live

    seen = reporting(await live.look(store))
    await seen.read_guests()
    return seen.view


def _stored(current: Settings) -> Fabric:
    from pathfleet.cli.fabric.causes import fabric_in

    return Asker(current).of_store(fabric_in)


def _worked_out(
    view: View, components: Sequence[str], current: Settings, *, waits: bool, partner_online: bool
) -> Advised:
    import asyncio

    from pathfleet.api.client.roll_call import with_refusing_agents
    from pathfleet.cli.client.peers import ClusterNodes
    from pathfleet.cluster.fabric.impact import impact_of
    from pathfleet.core.fabric.impact_text import worded

    san = view.fabric
    found = asyncio.run(impact_of(view, components, ClusterNodes(current), partner_online=partner_online))
    found = asyncio.run(with_refusing_agents(found, san))
    return worded(found if waits and not found.is_safe else with_use(found, san, current), san, time.time())


def print_parts(found: Fabric, output: str) -> None:
    """Print all parts. A pipe gets only the kind and the id of each, for scripts that go through them."""
    heads = ["COMPONENT", "STATE", "FABRIC", "KNOWN AS"]
    rows = [row[1:] for row in found.listing(for_people=True, with_labels=True)]
    if not render.terminal_width():
        heads, rows = ["KIND", "COMPONENT"], [row[:2] for row in found.listing()]
    render.show(found.document(), output, lambda: render.print_table(heads, rows))
    warn_unknown(found)


def warn_unknown(found: Fabric) -> None:
    """Name the nodes that the states of parts do not cover."""
    for why in found.why_unknown(found.unknown):
        click.echo(f"pathfleet: not all paths are known: {render.clean(why)}", err=True)


def lines(found: Impact, san: Fabric, *, has_warnings: bool = False, details: bool = True) -> Iterator[Line]:
    """Return the lines of an answer. `has_warnings`: the caller tells ports and losses by a reboot."""
    from pathfleet.core.fabric.impact_text import worded

    return _lines(worded(found, san, time.time(), has_warnings=has_warnings), details=details)


def _lines(found: Advised, *, details: bool) -> Iterator[Line]:
    """Yield an answer. A pipe gets the long form, whose first word scripts read."""
    word, style = _ANSWERS[found.answer]
    if found.conditional:
        style = "yellow"
    width = render.terminal_width()
    is_for_people = bool(found.summary and width)
    head = [(found.summary, style)] if is_for_people else [(word, style), (f": {found.reason}", "")]
    yield from render.hanging(head, width, 2)
    for sentence in found.brief if is_for_people and not details else found.sentences:
        indent = sentence.indent or 0
        yield from render.hanging([(" " * indent + sentence.text, sentence.style)], width, indent + 2)


def with_use(found: Impact, san: Fabric, current: Settings) -> Impact:
    """Return an answer with the users that executors find on the nodes that are taken out."""
    known = san.use_without_maps(found.components)
    if not (found.leaving or known):
        return found
    import asyncio

    from pathfleet.cli.client.peers import ClusterNodes
    from pathfleet.cluster.storage import in_use

    return asyncio.run(in_use.with_use(found, san, ClusterNodes(current)))
