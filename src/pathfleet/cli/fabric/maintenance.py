"""`pathfleet maintenance`: planned work on components of the SAN."""

from __future__ import annotations

import click

from pathfleet.cli.terminal.lazy_group import LazyGroup


@click.group(
    cls=LazyGroup,
    lazy={
        "plan": "fabric.maintenance_plan:plan",
        "start": "fabric.maintenance_start:start",
        "list": "fabric.windows:list_",
        "extend": "fabric.windows:extend",
        "wait": "fabric.maintenance_wait:wait",
        "end": "fabric.maintenance_end:end",
    },
)
def maintenance() -> None:
    """Announce work on a component, and wait until its paths are back."""
