"""`pathfleet config`: show, check and change the cluster configuration, and compare the nodes with it."""

from __future__ import annotations

from collections.abc import Mapping

import click
from msgspec import Struct

from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import Peers
from pathfleet.cli.config import rollout
from pathfleet.cli.config.change import alias as alias_
from pathfleet.cli.config.change import clear, lun, print_text, set_, unset
from pathfleet.cli.config.history import history, revert
from pathfleet.cli.config.importing import import_
from pathfleet.cli.config.lun_settings import show_lun
from pathfleet.cli.config.luns import list_
from pathfleet.cli.config.migrate import migrate
from pathfleet.cli.config.overrides import lint, overrides
from pathfleet.cli.maps.maps import complete_wwid
from pathfleet.cli.terminal import render
from pathfleet.cli.view.words import short
from pathfleet.cluster.config import config_files as cluster_config
from pathfleet.cluster.config import drift
from pathfleet.cluster.config.drift import ClusterDrift, NodeDrift, Standing
from pathfleet.core.config import properties
from pathfleet.core.config.rollout.map_changes import some


class _Commands(click.Group):
    """Imports `apply` late, because it needs 130 ms for modules of the executor."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return sorted([*super().list_commands(ctx), "apply"])

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name == "apply":
            from pathfleet.cli.config.apply import apply  # noqa: PLC0415 - see above

            return apply
        return super().get_command(ctx, cmd_name)


@click.group(cls=_Commands)
def config() -> None:
    """Show, check and change the multipath configuration.

    One node applies a change first. If multipathd and all paths work there, the other nodes follow.
    """


for command in (set_, unset, lun, alias_, overrides, clear, history, revert, lint, import_, migrate):
    config.add_command(command)
lun.add_command(list_)


class LunRow(Struct, frozen=True, rename="kebab"):
    """A LUN of the allowlist with its properties."""

    wwid: str
    properties: Mapping[str, str]


class Shown(Struct, frozen=True, rename="kebab"):
    """The whole configuration, with the digest of each file."""

    digest: str
    overrides_digest: str
    combined_digest: str
    defaults: Mapping[str, str]
    wwids: list[LunRow]
    overrides: str
    problems: list[str]
    skipped: list[str]


@config.command("show")
@click.argument("name", metavar="[LUN]", required=False, shell_complete=complete_wwid)
@click.option("--node", help="Show the settings of the LUN only on this node.")
@render.output_option()
@click.pass_context
def show(ctx: click.Context, output: str, name: str | None = None, node: str | None = None) -> None:
    """Show the configuration, or the effective settings of a LUN.

    Without LUN, shows the defaults, the allowlist and the custom configuration. `--digest` of a change takes the
    digest shown here. With LUN, shows its times of failover and queueing, and the section and file that give each
    setting.

    Exit code: 0; 3 if the settings of the LUN on a node are unknown.
    """
    if name is not None:
        show_lun(ctx, name, node, output)
        return
    if node is not None:
        raise click.UsageError("--node needs a LUN")
    current = this_node.in_store(ctx, cluster_config.read_to_show, writing=False)
    found = current.configuration
    shown = Shown(
        current.digest,
        current.overrides_digest,
        current.combined_digest,
        current.defaults,
        [LunRow(wwid, values) for wwid, values in found.wwids.items()],
        current.overrides,
        [f"line {problem.line}: {problem.message}" for problem in found.problems],
        [f"line {problem.line}: {problem.message}" for problem in found.skipped],
    )
    render.show(shown, output, lambda: _print(shown))


def _print(shown: Shown) -> None:
    if not (shown.defaults or shown.wwids or shown.overrides):
        render.say(
            "nothing is configured, so nodes use only their own files; "
            "see `pathfleet config import` and `pathfleet config set`"
        )
    if shown.defaults:
        render.print_table(("DEFAULT", "VALUE"), list(shown.defaults.items()))
    if shown.wwids:
        rows = [(row.wwid, row.properties.get("alias", "-"), _others(row.properties) or "-") for row in shown.wwids]
        render.print_table(("WWID", "ALIAS", "PROPERTIES"), rows)
    print_text(shown.overrides.splitlines())
    for problem in shown.problems:
        render.say(f"invalid, so nodes do not apply the file: multipath.cfg, {problem}")
    for problem in shown.skipped:
        render.say(f"left out: multipath.cfg, {problem}")
    digests = (("multipath.cfg", short(shown.digest)), ("overrides", short(shown.overrides_digest)))
    render.print_table(("FILE", "DIGEST"), digests)


def _others(values: Mapping[str, str]) -> str:
    return " ".join(f"{name}={value}" for name, value in values.items() if name != "alias")


@config.command("properties")
@render.output_option("markdown")
def properties_(output: str) -> None:
    """Show all properties with their values and defaults."""
    if output == "markdown":
        click.echo(properties.reference(), nl=False)
        return
    found = sorted(properties.PROPERTIES, key=lambda row: row.name)
    rows = [(row.name, properties.scope(row), row.allowed, row.default or "-", row.since or "-") for row in found]
    columns = ("PROPERTY", "FOR", "VALUES", "DEFAULT", "SINCE")
    render.show(found, output, lambda: render.print_table(columns, rows))


@config.command("diff")
@render.output_option()
@click.pass_context
def diff(ctx: click.Context, output: str) -> None:
    """Show effective values that differ from the configuration.

    Also names the LUNs whose device entry outranks a default. Queries other nodes through the agent of this one. For a
    node that does not respond, it compares only the digest.

    Exit code: 0 if all nodes have applied the configuration, 1 if a node has not or its values differ, 3 if the state
    of a node is unknown.
    """
    effective = Peers(this_node.settings(ctx)).effective
    found = this_node.in_store(ctx, lambda store: drift.look(store, effective), writing=False)
    render.show(found, output, lambda: _print_diff(found))
    ctx.exit(_exit_code(found))


@config.command("status")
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
    effective = Peers(this_node.settings(ctx)).effective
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
    render.say(f"configuration: {short(found.digest) if found.digest else nothing}{by_proxmox}")
    if found.nodes:
        render.print_table(("NODE", "STATE", "DIGEST", "AGE", "REMARK"), (_row(node, found) for node in found.nodes))
    else:
        render.say("no node has reported yet; start the service pathfleet-agent on each node")


def _row(node: NodeDrift, found: ClusterDrift) -> tuple[str, ...]:
    state = "unconfigured" if node.state is Standing.APPLIED and found.digest is None else node.state
    age = f"{node.age} s" if node.age is not None else "-"
    left_out = node.left_out and f"left out: {node.left_out}"
    remark = "; ".join(filter(None, (node.error, node.reason, left_out, some(list(map(str, node.kept))))))
    return node.node, state, short(node.digest) if node.digest else "-", age, remark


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
