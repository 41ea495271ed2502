"""`pathfleet config status` and `diff`: compare the nodes with the configuration."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cli.config import rollout
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import drift
from pathfleet.cluster.config.drift import ClusterDrift, NodeDrift, Standing
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.text.words import SHORT_DIGEST


@click.command("diff")
@render.output_option()
@click.pass_context
def diff(ctx: click.Context, output: str) -> None:
    """Show effective values that differ from the configuration.

    Also names the LUNs whose device entry outranks a default. Queries other nodes through the agent of this one. For a
    node that does not respond, it compares only the digest.

    Exit code: 0 if all nodes have applied the configuration, 1 if a node has not or its values differ, 3 if the state
    of a node is unknown.
    """
    effective = ClusterNodes(this_node.settings(ctx)).effective
    found = this_node.in_store(ctx, lambda store: drift.look(store, effective), writing=False)
    render.show(found, output, lambda: _print_diff(found))
    ctx.exit(_exit_code(found))


@click.command("status")
@click.option(
    "--wait",
    type=click.IntRange(0, 86400),
    is_flag=False,
    flag_value=rollout.WAIT_SECONDS,
    metavar="[SECONDS]",
    help=f"First wait until the rollout has ended, by default for up to {rollout.WAIT_SECONDS} seconds.",
)
@render.output_option()
@click.pass_context
def status(ctx: click.Context, output: str, wait: int | None = None) -> None:
    """Show which nodes have applied the configuration.

    Exit code: the same as `diff`, but effective values that differ are only a remark, unless they outlast a
    change.
    """
    if wait:
        this_node.in_store(ctx, lambda store: rollout.wait(store, wait), writing=False)
    effective = ClusterNodes(this_node.settings(ctx)).effective
    found = this_node.in_store(ctx, lambda store: drift.look(store, effective, briefly=True), writing=False)

    def print_it() -> None:
        _print_status(found)
        is_unchecked = any(node.state is Standing.APPLIED and node.outranked is None for node in found.nodes)
        if (found.digest or found.by_proxmox) and is_unchecked:
            render.say("a device entry can outrank an applied setting; `pathfleet config diff` checks that")

    render.show(found, output, print_it)
    ctx.exit(_exit_code(found))


def _print_status(found: ClusterDrift) -> None:
    nothing = "none" if found.by_proxmox else "none, so nodes have no files of pathfleet"
    by_proxmox = ", applied by Proxmox VE" if found.by_proxmox else ""
    render.say(f"configuration: {found.digest[:SHORT_DIGEST] if found.digest else nothing}{by_proxmox}")
    if found.nodes:
        render.print_table(("NODE", "STATE", "DIGEST", "AGE", "REMARK"), (_row(node, found) for node in found.nodes))
    else:
        render.say("no node has reported yet; start the service pathfleet-agent on each node")


def _row(node: NodeDrift, found: ClusterDrift) -> tuple[str, ...]:
    state = "unconfigured" if node.state is Standing.APPLIED and found.digest is None else node.state
    age = f"{node.age} s" if node.age is not None else "-"
    left_out = node.left_out and f"left out: {node.left_out}"
    remark = "; ".join(filter(None, (node.error, node.reason, left_out, some(list(map(str, node.kept))))))
    return node.node, state, node.digest[:SHORT_DIGEST] if node.digest else "-", age, remark


def _print_diff(found: ClusterDrift) -> None:
    _print_status(found)
    for node in found.nodes:
        if node.differences:
            rows = [(d.section, d.keyword, d.wanted, d.effective or "(not set)") for d in node.differences]
            columns = ("SECTION", "KEYWORD", "CONFIGURED", "EFFECTIVE")
            render.print_table(columns, rows, title=f"{node.node}: effective values that differ")
        elif node.differences is None:
            render.say(f"{node.node}: the effective values are unknown")
        elif node.outranked == []:
            render.say(f"{node.node}: no effective value differs")
    nodes: dict[str, list[str]] = {}
    for node in found.nodes:
        for setting in node.outranked or ():
            nodes.setdefault(str(setting), []).append(node.node)
    for text, names in nodes.items():
        render.say(f"{', '.join(names)}: {text}")


def _exit_code(found: ClusterDrift) -> int:
    states = {node.state for node in found.nodes}
    if states & {Standing.PENDING, Standing.FAILED, Standing.DRIFTED}:
        return 1
    return 3 if Standing.UNKNOWN in states or not states else 0
