"""A group that imports only the subcommand that runs, because imports take most of a command's time."""

from __future__ import annotations

from collections.abc import Mapping
from importlib import import_module
from typing import Any

import click


class LazyGroup(click.Group):
    """A group with further subcommands in `lazy`: by name, each as `MODULE:FUNCTION` below `pathfleet.cli`."""

    def __init__(self, name: str, *, lazy: Mapping[str, str], **options: Any) -> None:  # noqa: ANN401 - click's
        super().__init__(name, **options)
        self._lazy = lazy

    def list_commands(self, ctx: click.Context) -> list[str]:
        """Return the names of all subcommands."""
        return sorted([*super().list_commands(ctx), *self._lazy])

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        """Return a subcommand, None for an unknown name."""
        if cmd_name not in self._lazy:
            return super().get_command(ctx, cmd_name)
        module, function = self._lazy[cmd_name].split(":")
        command: click.Command = getattr(import_module(f"pathfleet.cli.{module}"), function)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        """Find the subcommand in the arguments. Raises NoSuchCommand with similar names."""
        try:
            return super().resolve_command(ctx, args)
        except click.NoSuchCommand as error:  # click suggests only commands that are loaded
            names = [*self.commands, *self._lazy]
            raise click.NoSuchCommand(error.command_name, possibilities=names, ctx=ctx) from None
