"""The options and the question of commands that destroy something. Scripts get no question."""

from __future__ import annotations

import sys

import click

from pathfleet.cli._terminal import render
from pathfleet.errors import Refused

_ANSWER_COLUMNS = len(" [y/N]: yes")

dry_run_option = click.option("--dry-run", is_flag=True, help="Show the effects and change nothing.")
yes_option = click.option("--yes", is_flag=True, help="Do not ask for confirmation on a terminal.")


def asks(*, yes: bool = False, output: str = "table") -> bool:
    """Return whether a user can read and answer a question, and has not answered it with `--yes`."""
    return not yes and output == "table" and all(each and each.isatty() for each in (sys.stdin, sys.stderr))


def ask(question: str, *, yes: bool = False, output: str = "table") -> None:
    """Ask for confirmation on a terminal. Raises Refused if the user declines."""
    if asks(yes=yes, output=output) and not confirmed(question):
        raise Refused("nothing was changed")


def confirmed(question: str, *, default: bool = False) -> bool:
    """Ask the user a question. At the end of the input, the answer is no."""
    width = render.terminal_width(err=True)
    lines = [line for paragraph in question.split("\n") for line in render.wrapped(paragraph, width, _ANSWER_COLUMNS)]
    try:
        return click.confirm("\n".join(lines), default=default, err=True)
    except click.Abort:
        return False
