"""`pathfleet ready`: whether a node can take guests.

The answer of an agent needs neither the store nor the view, so they are imported late.
"""

from __future__ import annotations

import time
from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

import click

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import CURRENT_SECONDS
from pathfleet.cli.client import this_node
from pathfleet.cli.doctor.problem_lines import problem_lines
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.arguments import Duration
from pathfleet.cli.terminal.render import Line
from pathfleet.cli.view.node_names import complete_node
from pathfleet.core.fabric.answers.messages import Lack
from pathfleet.core.text.words import and_more
from pathfleet.core.view.known_node import NodeReadiness
from pathfleet.errors import NotFound, StoreError
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.store import Store

_EXIT: Final = {"ready": 0, "not-ready": 2, "cannot-tell": 3}
_STYLES: Final = {"ready": "green", "not-ready": "bold red", "cannot-tell": "magenta"}


@click.command()
@click.argument("node", required=False, shell_complete=complete_node)
@click.option("--wait", type=Duration(), default="0s", help="Wait up to this long for the node to become ready.")
@click.option("--guest", metavar="VMID", type=int, help="Check only the LUNs of this guest of Proxmox VE.")
@render.output_option()
@click.pass_context
def ready(ctx: click.Context, node: str | None, wait: int, guest: int | None, output: str) -> None:
    """Check whether a node can take guests.

    A node is ready if it has the LUNs and paths that it had, that it needs and that the other nodes have, and if these
    have worked for 30 s. Use it after a reboot, for a new node, and after replacing an HBA. Without NODE, check this
    node.

    With --guest, a node is not ready only if a LUN that the guest needs has no path there. That is for a hook script.

    Exit code: 0 ready; 2 not ready; 3 cannot tell, because the node does not report or the cluster store fails; 69 no
    such node.
    """
    current = this_node.settings(ctx)
    name = current.node if node is None else node
    deadline = time.monotonic() + wait
    told = ""
    while True:
        started = time.monotonic()
        try:
            readiness = _asked(current, name) if guest is None else _for_guest(current, name, str(guest))
        except NotFound as error:  # a new node appears with its first report
            if time.monotonic() >= deadline:
                raise
            readiness = _unknown(name, str(error))
        else:
            if readiness.answer == "ready" or time.monotonic() >= deadline:
                break
        progress = readiness.lacks[0].text + and_more(len(readiness.lacks) - 1, "; ")
        if progress != told:
            render.tell(f"waiting: {progress}")
        told = progress
        time.sleep(max(1, time.monotonic() - started))  # a slow reading loads the store of a large cluster
    render.show(readiness, output, lambda: render.print_lines(_lines(readiness)))
    ctx.exit(_EXIT[readiness.answer])


def _asked(current: Settings, node: str) -> NodeReadiness:
    """Return the answer of the agent, or else that of the store. Raises NotFound."""

    async def of_store(store: Store) -> NodeReadiness:
        from pathfleet.cluster.view import known_node, live  # noqa: PLC0415

        return known_node.readiness_of(await live.look(store, node=current.node), node, current.node)

    try:
        readiness = Asker(current).ask("ready", NodeReadiness, of_store, {"node": node}, more_seconds=CURRENT_SECONDS)
    except StoreError as error:  # after a boot, the store can come up later than the shell
        return _unknown(node, str(error))
    return _if_since_boot(readiness, current)


def _for_guest(current: Settings, node: str, guest: str) -> NodeReadiness:
    """Return the answer of the agent. In the store, the last report of a killed agent counts for minutes."""
    told = Asker(current).of_agent("ready", NodeReadiness, {"node": node, "guest": guest})
    return _if_since_boot(told, current) if told else _unknown(node, "the agent does not answer for it")


def _if_since_boot(readiness: NodeReadiness, current: Settings) -> NodeReadiness:
    # after a reset, the store still has the last report, which can count as current for minutes
    booted_at = time.time() - time.clock_gettime(time.CLOCK_BOOTTIME)
    if readiness.node == current.node and readiness.reported and readiness.reported < booted_at:
        return _unknown(current.node, "it has not reported since its boot")
    return readiness


def _unknown(node: str, why: str) -> NodeReadiness:
    return NodeReadiness(node, "cannot-tell", (Lack("unknown", why),))


def _lines(readiness: NodeReadiness) -> Iterator[Line]:
    """Yield the answer, each thing that the node lacks, and the problems with their remedies."""
    width = render.terminal_width()
    yield [(readiness.headline, _STYLES[readiness.answer])]
    for lack in readiness.lacks:
        yield from render.hanging([(f"  {lack.text}", "")], width, 4)
    if readiness.problems:
        yield []
        yield from problem_lines(readiness.problems, (), width, details=True)
