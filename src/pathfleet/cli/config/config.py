"""`pathfleet config`: show, check and change the cluster configuration, and compare the nodes with it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import click
from msgspec import Struct

from pathfleet.api.client.client import Client
from pathfleet.cli.client import this_node
from pathfleet.cli.client.peers import Peers
from pathfleet.cli.config import rollout
from pathfleet.cli.config.change import (
    FORCE_HELP,
    How,
    carry_out,
    change_options,
    clear,
    lun,
    print_preview,
    print_step,
    print_text,
    set_,
    unset,
)
from pathfleet.cli.config.change import alias as alias_
from pathfleet.cli.config.importing import import_
from pathfleet.cli.config.luns import list_
from pathfleet.cli.config.overrides import lint, overrides
from pathfleet.cli.maps.maps import complete_wwid
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.view.words import short
from pathfleet.cluster.config import config_files as cluster_config
from pathfleet.cluster.config import drift, migration
from pathfleet.cluster.config import revert as config_revert
from pathfleet.cluster.config.drift import ClusterDrift, NodeDrift, Standing
from pathfleet.cluster.config.migration import Planned
from pathfleet.core.config import properties
from pathfleet.core.config.lun_settings import LunSettings, SettingsOnNodes
from pathfleet.core.config.record import Change
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.maps.timers import Stall
from pathfleet.core.text.words import count, listed

_LUN_SECONDS: Final = 90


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


for command in (set_, unset, lun, alias_, overrides, clear, lint, import_):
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
        _show_lun(ctx, name, node, output)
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


def _show_lun(ctx: click.Context, name: str, node: str | None, output: str) -> None:
    """Print the settings, and exit with 3 if those of a node are unknown. Raises PathfleetError."""
    client = Client(this_node.settings(ctx).api_socket_file, deadline_seconds=_LUN_SECONDS)
    query = {"name": name} | ({"node": node} if node else {})
    lun = client.get(("cluster", "multipath", "lun", "settings"), LunSettings, query)
    render.show(lun, output, lambda: _print_lun_settings(lun))
    ctx.exit(3 if lun.unknown or not lun.groups else 0)


def _print_lun_settings(lun: LunSettings) -> None:
    render.say(f"LUN {lun.wwid}" if lun.label == lun.wwid else f"LUN {lun.label} ({lun.wwid})")
    for group in lun.groups:
        render.print_line("")
        _print_group(group)
    for node, reason in lun.unknown.items():
        render.say(f"the settings on {node} are unknown: {reason}")
    if not (lun.groups or lun.unknown):
        render.say("no node has a map of it")
    if lun.unasked:
        render.say(f"not queried: {count(lun.unasked, 'node')}; choose one with --node")


def _print_group(group: SettingsOnNodes) -> None:
    stall = group.stall
    render.say(f"on {listed(group.nodes, 8)}")
    render.say(f"failover: {_failover(stall)}")
    render.say(f"queueing: {_queueing(stall)}")
    if stall.timers:
        render.say("timers:   " + " ".join(f"{name}={value}" for name, value in stall.timers.items()))
    if stall.limit:
        render.say(stall.limit)
    if not group.settings:
        render.say("NVMe native multipath does not use multipath.conf")
        return
    rows = [(row.keyword, row.value or "-", "; ".join((row.source, *row.remarks))) for row in group.settings]
    render.print_table(("KEYWORD", "VALUE", "SOURCE"), rows)


def _failover(stall: Stall) -> str:
    if not stall.has_spare:
        return "not possible, because fewer than two paths work"
    return "unknown" if stall.pause is None else f"if one path drops, I/O pauses for {stall.pause} s"


def _queueing(stall: Stall) -> str:
    if stall.hold:
        return str(stall.hold)
    if stall.queues:
        return "if all paths drop, I/O is queued indefinitely"
    return "unknown" if stall.fails_after is None else f"if all paths drop, I/O fails after {stall.fails_after} s"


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


@config.command()
@click.argument("number", metavar="[ID]", type=int, required=False)
@render.output_option()
@click.pass_context
def history(ctx: click.Context, number: int | None, output: str) -> None:
    """Show who changed configuration, storages and tokens. With ID, show the difference of one change."""
    if number is None:
        found = this_node.in_store(ctx, config_revert.changes, writing=False)
        render.show(found, output, lambda: _print_changes(found))
        return
    detail = this_node.in_store(ctx, lambda store: config_revert.detail(store, number), writing=False)

    def show() -> None:
        _print_changes((detail.change,))
        print_text(["the files of this change are no longer kept"] if detail.diff is None else detail.diff)

    render.show(detail, output, show)


def _print_changes(changes: tuple[Change, ...]) -> None:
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


@config.command()
@click.argument("number", metavar="ID", type=int)
@change_options
@click.pass_context
def revert(ctx: click.Context, number: int, how: How) -> None:
    """Undo a change of the configuration. Later changes stay.

    If a later change concerns the same settings, nothing is changed: revert that one first. One node applies
    the result first, as with every change. `--digest` is the one that `pathfleet config status` shows.
    """
    carry_out(ctx, lambda store: config_revert.plan(store, number, digest=how.digest), how)


class Migrated(Struct, frozen=True):
    """The migration, or its preview if `done` is false. `ending` are settings that Proxmox VE does not support."""

    done: bool
    diff: list[str]
    ending: tuple[str, ...]
    nodes: tuple[str, ...]
    staying: dict[str, str]
    warnings: tuple[str, ...] = ()
    renames: tuple[Rename, ...] = ()


@config.command()
@confirm.changes(force=FORCE_HELP)
@render.output_option()
@click.pass_context
def migrate(ctx: click.Context, *, consent: confirm.Asking, output: str) -> None:
    """Move the configuration to Proxmox VE.

    Run it after an upgrade to version 9.3, on one node.

    Proxmox VE gets the settings of all LUNs and the names of their maps. Then each node removes the files of
    pathfleet. A node on which a map would fail, or get a name that the preview does not list, keeps them. You can
    run the command again.

    The entry of a LUN goes if no node sees it or it comes on demand, and gets `nodes` if only some nodes see it.
    """
    nodes = Peers(this_node.settings(ctx))

    def show(planned: Planned) -> None:
        if output == "table":
            print_preview(planned.plan.diff(), planned.change_plan, consent)

    planned, done = this_node.in_store(
        ctx, lambda store: migration.carry_out(store, nodes, consent, print_step, show), writing=not consent.dry_run
    )
    found = Migrated(
        done=done,
        diff=planned.plan.diff(),
        ending=planned.migration.ending,
        nodes=planned.nodes,
        staying=planned.staying,
        warnings=planned.cautions,
        renames=planned.renames,
    )
    render.show(found, output, lambda: render.say(planned.outcome if done else "nothing was changed"))
