"""`pathfleet config`: its subcommands. Those that need the store have their own modules."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cli.terminal.lazy_group import LazyGroup
from pathfleet.core.config import properties


@click.group(
    cls=LazyGroup,
    lazy={
        "alias": "config.change:alias",
        "apply": "config.apply:apply",
        "clear": "config.change:clear",
        "diff": "config.status:diff",
        "export": "config.export:export",
        "history": "config.files:history",
        "import": "config.importing:import_",
        "lint": "config.lint:lint",
        "load": "config.load:load",
        "migrate": "config.migrate:migrate",
        "revert": "config.change:revert",
        "set": "config.change:set_",
        "status": "config.status:status",
        "unset": "config.change:unset",
    },
)
def config() -> None:
    """Show, check and change the multipath configuration.

    One node applies a change first. If multipathd and all paths work there, the other nodes follow.
    """


@config.command("show")
@click.argument("name", metavar="[LUN]", required=False, shell_complete=this_node.complete_wwid)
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
        from pathfleet.cli.config.lun_settings import show_lun  # noqa: PLC0415 - the two forms share no module

        show_lun(ctx, name, node, output)
        return
    if node is not None:
        raise click.UsageError("--node needs a LUN")
    from pathfleet.cli.config.files import show_files  # noqa: PLC0415 - likewise

    show_files(ctx, output)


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


@config.group(
    cls=LazyGroup,
    lazy={
        "add": "config.change:add",
        "list": "config.luns:list_",
        "remove": "config.change:remove",
        "set": "config.change:lun_set",
    },
)
def lun() -> None:
    """Manage the allowlist, the LUNs that get maps.

    `pathfleet storage add lun` adds a LUN to it.
    """


@config.group(
    cls=LazyGroup,
    lazy={
        "edit": "config.overrides:edit",
        "set": "config.overrides:set_",
        "show": "config.files:show_overrides",
    },
)
def overrides() -> None:
    """Manage custom multipath.conf text for all nodes."""
