"""The options and kinds of output that the commands of `pathfleet maintenance` share."""

from __future__ import annotations

import click

from pathfleet.cli.client import this_node
from pathfleet.cli.fabric import impact
from pathfleet.cli.terminal import render

for_option = click.option("--for", "length", required=True, metavar="DURATION", help="Expire after 30min, 2h or 1d.")
window_argument = click.argument(
    "window",
    required=False,
    callback=lambda ctx, _, name: name and impact.component_id(this_node.settings(ctx), name),
    shell_complete=impact.complete_component,
)


def say(*texts: str) -> None:
    """Print the lines of a result."""
    render.print_lines(line for text in texts for line in impact.folded([(text, "")]))


def tell(text: str) -> None:
    """Print a line about the progress."""
    render.say(text, err=True)


def warn(*texts: str) -> None:
    """Print warnings."""
    for text in texts:
        tell(f"warning: {text}")
