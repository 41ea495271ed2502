"""`pathfleet status`: the matrix of the whole cluster, or one LUN on all nodes.

Monitoring runs `--one-line` every minute, so each way imports only what it needs.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

from typing import TYPE_CHECKING

import click
from click.shell_completion import CompletionItem

from pathfleet.api.client.ask import Asker
from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cli.view import one_line
from pathfleet.core.fabric.answers.messages import Mention, Summary
from pathfleet.errors import PathfleetError, StoreError
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.cli.view.overview import Choice
    from pathfleet.core.view.status import Status

#: The last outage and the prompt follow the page.
_LINES_BELOW = 3


def _complete_lun(ctx: click.Context, _: click.Parameter, incomplete: str) -> list[CompletionItem]:
    from pathfleet.core.view.status import Status

    try:
        found = Asker(this_node.settings(ctx)).of_agent("status", Status)
    except PathfleetError:
        return []
    luns = found.luns if found else ()
    names = {name: lun.cluster_state.value for lun in luns for name in (lun.name, lun.alias, lun.wwid) if name}
    return render.completions(names, incomplete)


@click.command()
@click.argument("lun", metavar="[NAME]", required=False, shell_complete=_complete_lun)
@click.option("--node", help="Look up NAME on this node.")
@click.option(
    "--all", "everything", is_flag=True, help="Show all LUNs and nodes. For a node, show the paths of all maps."
)
@click.option("--problems", is_flag=True, help="Show only LUNs and nodes with problems.")
@click.option(
    "--details", is_flag=True, help="Show the meaning, evidence and remedy of each problem, and all WWPNs of paths."
)
@click.option(
    "--watch", "watching", is_flag=True, help="Update the page within a second of each change, until Ctrl-C."
)
@click.option("--one-line", "is_plugin", is_flag=True, help="Print one line and exit like a Nagios plug-in.")
@click.option("--skip-known", is_flag=True, help="With --one-line, do not count muted problems and a running rollout.")
@render.output_option()
@click.pass_context
def status(
    ctx: click.Context,
    output: str,
    *,
    everything: bool,
    problems: bool,
    watching: bool,
    is_plugin: bool,
    skip_known: bool = False,
    details: bool = False,
    lun: str | None = None,
    node: str | None = None,
) -> None:
    """Show the health of every LUN on every node. Starts with each problem and its impact.

    With a NAME, show that object with its LUNs, guests, ports and problems. NAME is a LUN, storage, guest, volume,
    mount, node, port or switch. It can also be a kernel name such as `dm-2`, `sdc`, `1:0:0:1`, `8:32` or `host2`, or
    a line of the kernel log in quotes. Kernel names mean this node, unless you write `NODE/NAME`. For a
    storage, one line tells whether it is usable on all its nodes. --one-line prints only that.

    The ID of a current problem or advice shows its meaning, evidence and remedy. That of a past problem or alert
    shows its incident. So does a line of the log that has its date.

    Asks the agent on this node, or else reads the cluster store. With many LUNs or nodes, healthy ones are only
    counted. Without the cluster store, it still shows the LUNs that this node has lost.

    Exit code: 0; 64 if several LUNs have the name; 69 if the cluster store cannot be read, or no single object has it.
    With --one-line: 0 OK, 1 WARNING (degraded or another problem), 2 CRITICAL (an error), 3 UNKNOWN (unknown,
    a node does not report, or the cluster store cannot be read).
    """
    _check_page_options(output, everything=everything, problems=problems, watching=watching, is_plugin=is_plugin)
    if details and is_plugin:
        raise click.UsageError("--one-line excludes --details")
    if skip_known and not is_plugin:
        raise click.UsageError("--skip-known needs --one-line")
    if node is not None and lun is None:
        raise click.UsageError("--node needs a NAME; `pathfleet status NODE` shows a node")
    if lun is not None:
        if is_plugin and not (node or skip_known):
            _answer_for_storage(ctx, lun)
        if problems or watching or is_plugin:
            raise click.UsageError("--problems, --watch and --one-line show the whole cluster, and take no LUN")
        from pathfleet.cli.view import lun_status

        lun_status.show(this_node.settings(ctx), lun, output, everything=everything, details=details, node=node)
        return
    if is_plugin:
        _answer_monitoring(ctx, skip_known=skip_known)
    from pathfleet.cli.view.overview import Choice

    _show_cluster(this_node.settings(ctx), Choice(everything, problems, details=details), output, watching=watching)


def _check_page_options(output: str, *, everything: bool, problems: bool, watching: bool, is_plugin: bool) -> None:
    """Raise UsageError if the options choose several pages, or a format that the page does not have."""
    has_several_pages = sum((everything, problems, is_plugin)) > 1
    if has_several_pages or (is_plugin and watching):
        raise click.UsageError("--all, --problems and --one-line exclude each other, and --one-line excludes --watch")
    if output != "table" and (watching or is_plugin):
        raise click.UsageError(
            "--watch and --one-line have no other output format; `pathfleet events -o json` prints changes as JSON"
        )


def _show_cluster(current: Settings, choice: Choice, output: str, *, watching: bool) -> None:
    """Print the status. Raises StoreError, after printing the lost LUNs of this node."""
    from pathfleet.cli.view.overview import for_screen, overview
    from pathfleet.cli.view.words import print_last_outage
    from pathfleet.core.view.status import Status

    asker = Asker(current)

    def print_page(document: Status) -> None:
        if width := render.terminal_width():
            render.print_lines(for_screen(document, choice, width, render.terminal_height() - _LINES_BELOW))
        else:
            render.print_lines(overview(document, choice, None))

    def show(document: Status) -> None:
        render.show(document, output, lambda: print_page(document))

    try:
        found = asker.ask("status", Status, asker.status)
    except StoreError:
        if own := asker.own_status():
            show(own)
        raise
    if watching:
        _watch(current, choice, found)
        return
    show(found)
    if output == "table":
        print_last_outage(asker)


def _watch(current: Settings, choice: Choice, first: Status) -> None:
    from pathfleet.cli.view.following import until_interrupted
    from pathfleet.cli.view.watch import watch
    from pathfleet.store import open_store

    until_interrupted(watch(open_store(current.store_url), choice, first.problems))


def _for_monitoring(asker: Asker, *, skip_known: bool) -> Summary | Status:
    """Return the state of the cluster, or without the store the lost LUNs of this node. Raises StoreError."""
    try:
        return asker.ask("summary", Summary, asker.status, {"skip-known": int(skip_known)})
    except StoreError:
        if own := asker.own_status():
            return own
        raise


def _answer_monitoring(ctx: click.Context, *, skip_known: bool) -> None:
    """Print the line and exit. An error is UNKNOWN, so that monitoring always gets a valid result."""
    try:
        found = _for_monitoring(Asker(this_node.settings(ctx)), skip_known=skip_known)
        if isinstance(found, Summary):
            verdict = one_line.worded(found)
        else:
            verdict = one_line.verdict(found, skip_known=skip_known)
    except PathfleetError as error:
        verdict = one_line.unreadable(str(error))
    render.print_line(verdict.line)
    ctx.exit(verdict.code)


def _answer_for_storage(ctx: click.Context, name: str) -> None:
    """Print the line of a storage and exit. Return if no storage has this name."""
    from pathfleet.cli.lookup.describe import Lookup

    try:
        storage = Lookup(this_node.settings(ctx), name).matches().storage
    except StoreError as error:
        verdict = one_line.unreadable(str(error))
    else:
        if storage is None:
            return
        usable = sum(node.state in ("usable", "degraded") for node in storage.nodes)
        performance = f"usable={usable};;;0;{len(storage.nodes)}"
        verdict = one_line.worded(Summary(storage.plugin, (Mention(storage.text),), "", performance))
    render.print_line(verdict.line)
    ctx.exit(verdict.code)
