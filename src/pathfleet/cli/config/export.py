"""`pathfleet config export`: the configuration as one YAML file."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.terminal import render
from pathfleet.cluster.config import export as config_export
from pathfleet.core.config import description


@click.command()
@click.pass_context
def export(ctx: click.Context) -> None:
    """Print the configuration and the names as one YAML file.

    The file has no reservation keys, so you can keep it in git. `pathfleet config load` reads it.
    """
    files, notes = this_node.in_store(ctx, config_export.read_to_export, writing=False)
    for problem in (*files.configuration.problems, *files.configuration.skipped):
        render.warn(f"not exported: multipath.cfg, line {problem.line}: {problem.message}")
    # bytes, so that the file is the same in every locale
    click.echo(description.text(config_export.described(files, notes)).encode(), nl=False)
