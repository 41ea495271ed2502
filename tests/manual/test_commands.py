"""The commands in the manual parse."""

from __future__ import annotations

import re
import shlex
from collections.abc import Sequence
from pathlib import Path

import click
import pytest

from pathfleet.cli import pathfleet
from tests.manual.pages import PAGES, lines, matches, steps

PLACEHOLDER = re.compile(r"\b[A-Z]{2,}\b|^[A-Z]$|[$…]")
#: The other programs of the manual. They need a real node, so no test runs them from there.
NOT_RUN = {
    *("apt", "dnf", "zypper", "make", "python3", "pip", "systemctl", "journalctl"),
    *("cat", "cp", "echo", "export", "jq", "ln", "mkdir", "sed", "set", "ssh", "tar"),
    *("ansible", "ha-manager", "iscsiadm", "nvme", "pvesh", "pvesm"),
}


def parse(arguments: Sequence[str], command: click.Command = pathfleet, parent: click.Context | None = None) -> str:
    """Return the name of the command that would run, such as `config set`. Raises click.UsageError.

    Unlike `make_context`, this accepts placeholders and files that do not exist, and runs no callback.
    """
    context = click.Context(command, parent, **command.context_settings)
    values, rest, _ = command.make_parser(context).parse_args([*arguments])
    if values.get("help") is True or values.get("version") is True:
        return ""
    for parameter in command.params:
        value = values.get(parameter.name)
        words = [each for each in (value if isinstance(value, list | tuple) else [value]) if isinstance(each, str)]
        if parameter.required and not words:
            raise click.MissingParameter(ctx=context, param=parameter)
        for word in words:
            if not isinstance(parameter.type, click.Path | click.File) and not PLACEHOLDER.search(word):
                parameter.type.convert(word, parameter, context)
    if not isinstance(command, click.Group):
        if rest:
            raise click.UsageError(f"extra arguments: {rest}")
        return ""
    if not rest:
        if not command.invoke_without_command:
            raise click.UsageError("missing command")
        return ""
    name, below, rest = command.resolve_command(context, rest)
    assert below is not None
    return f"{name} {parse(rest, below, context)}".strip()


@pytest.mark.parametrize("page", PAGES, ids=lambda page: page.name)
def test_every_command_of_a_page_parses(page: Path) -> None:
    wrong = {}
    for arguments, _ in steps(page.read_text()):
        try:
            parse(arguments)
        except click.UsageError as error:
            wrong[shlex.join(arguments)] = error.format_message()
    assert wrong == {}


@pytest.mark.parametrize(
    "line",
    [
        "lab repair", "status --nonsense", "status -o xml", "status one extra", "node", "name set PART", "config",
        "maintenance start PART --reason WHY", "impact --timeout soon", "history --since",
    ],
)  # fmt: skip
def test_a_wrong_command_does_not_parse(line: str) -> None:
    with pytest.raises(click.UsageError):
        parse(line.split())


def test_commands_are_found_in_pipes_loops_and_substitutions_but_not_in_output() -> None:
    page = """
```console
# pathfleet maps 'a | b' 2>&1 | head   # or; pathfleet comment
pathfleet output
```
```sh
apt install pathfleet
until ssh pve1 pathfleet impact \\
  pve2; do sleep 1; done
ssh pve1 'pathfleet top' && sudo .venv/bin/pathfleet node "$(pathfleet causes)" > file
```
"""
    expected = [("maps", "a | b"), ("impact", "pve2"), ("causes",), ("top",), ("node", "$OUTPUT")]
    assert [each.arguments for each in steps(page)] == expected


def test_all_other_programs_are_listed() -> None:
    used = {Path(line.split()[0]).name for page in PAGES for line, _ in lines(page.read_text())}
    assert used - NOT_RUN == {"pathfleet"}


@pytest.mark.parametrize(
    ("shown", "is_right"),
    [
        ("a  is down, 9 s\nb 2/4\nc", True), ("a is down…\nc", True), ("…\nb 2/4\n…", True), ("…", True),
        ("", False), ("a is down, 9 s\nb 2/4", False), ("b 2/4\n…", False), ("…\nb 2/4", False),
        ("…\nb 4/4\n…", False), ("…\nc\n…\nb 2/4\n…", False), ("a is up…", False),
    ],
)  # fmt: skip
def test_shown_output_may_differ_only_in_times_gaps_and_marked_omissions(shown: str, is_right: bool) -> None:
    assert matches(shown, "a is down, 25 s\nb   2/4\nc\n") == is_right
