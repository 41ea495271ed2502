"""The commands in the manual parse, and those of the first steps run against the demo."""

from __future__ import annotations

import asyncio
import re
import shlex
from collections.abc import Iterator, Sequence
from pathlib import Path

import click
import pytest

from pathfleet.cli import pathfleet
from tests.cli.commands import spawn
from tests.cli.test_demo import started

ROOT = Path(__file__).parents[1]
PAGES = [ROOT / "README.md", *sorted(ROOT.glob("docs/*.md"))]
BLOCK = re.compile(r"^ *```(console|sh)\n(.*?)^ *```", re.MULTILINE | re.DOTALL)
#: Quoted text, a comment, a redirection, an operator, or any other character.
PIECE = re.compile(r"""'[^']*'|"(?:\\.|[^"\\])*"|\\.|(?<!\S)#.*|(?:(?<!\S)\d)?[<>]+&? *[^\s;|]+|[|&;()]|.""")
SUBSTITUTION = re.compile(r"\$\(([^()]*)\)")
#: The program, and what can stand before it.
PROGRAM = re.compile(
    r"\s*(?:(?:\w+=\S*|if|then|else|while|until|do|!|\{|time|watch|uv run|sudo(?: -u \S+)?|ssh(?: -\w)* \S+) +)*"
    r"(?:\S*bin/)?pathfleet(?!\S)"
)
PLACEHOLDER = re.compile(r"\b[A-Z]{2,}\b|^[A-Z]$|[$…]")
#: Commands that change nothing, and options with which they would write or wait.
READERS = {
    *("status", "causes", "doctor", "doctor explain", "doctor mutes", "impact", "maps", "node", "history", "top"),
    *("alerts", "alerts list", "alerts routes", "baseline show", "fabric list", "name list", "maintenance list"),
    *("config show", "config status", "config diff", "config history", "config lun list", "storage list"),
    *("storage status", "storage content", "store check", "token list", "lab show", "lab faults"),
}
NOT_RUN = {"--watch", "--wait", "--write"}


def commands(text: str) -> Iterator[tuple[str, ...]]:
    """Yield the arguments of each call of pathfleet in the blocks of a page."""
    for kind, block in BLOCK.findall(text):
        for line in map(str.strip, block.replace("\\\n", " ").splitlines()):
            if kind == "sh":
                yield from calls(line)
            elif line.startswith(("# ", "$ ")):
                yield from calls(line[2:])


def calls(line: str) -> Iterator[tuple[str, ...]]:
    """Yield the arguments of each call of pathfleet in a line of the shell."""
    for inner in SUBSTITUTION.findall(line):
        yield from calls(inner)
    simple = [""]
    for piece in PIECE.findall(SUBSTITUTION.sub("$OUTPUT", line)):
        if piece in "|&;()":
            simple.append("")
        elif not re.match(r"#.|#$|\d?[<>]", piece):
            simple[-1] += piece
    for command in simple:
        if program := PROGRAM.match(command):
            yield tuple(shlex.split(command[program.end() :]))
        elif command.split()[:1] == ["ssh"]:
            yield from calls(shlex.split(command)[-1] if command.rstrip()[-1] in "'\"" else "")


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
    for arguments in commands(page.read_text()):
        try:
            parse(arguments)
        except click.UsageError as error:
            wrong[shlex.join(arguments)] = error.format_message()
    assert wrong == {}


@pytest.mark.parametrize(
    "line",
    [
        "lab repair", "status --nonsense", "status -o xml", "status a b", "node", "name set PART", "config",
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
    assert [*commands(page)] == expected


def only_reads(arguments: Sequence[str]) -> bool:
    """Return whether a command changes nothing, exits at once, and can run as it is printed."""
    return parse(arguments) in READERS and not any(word in NOT_RUN or PLACEHOLDER.search(word) for word in arguments)


@pytest.mark.slow
async def test_the_reading_commands_run_against_the_demo(tmp_path: Path) -> None:
    """The pages show other clusters and faults, so any health is fine, and so is 69 for a name that the demo lacks."""
    text = "".join((ROOT / "docs" / page).read_text() for page in ("first-hour.md", "troubleshooting.md"))
    chosen = sorted({each for each in commands(text) if only_reads(each)})
    assert {("status",), ("doctor",)} <= {*chosen}
    turns = asyncio.Semaphore(2)

    async def check(arguments: tuple[str, ...]) -> str | None:
        async with turns:
            ran = await spawn(*arguments, PATHFLEET_CONFIG=str(tmp_path / "pve1.toml"))
        codes = {0} if arguments == ("status",) else {0, 1, 2, 3, 69}
        is_fine = ran.code in codes and "Traceback" not in ran.err
        return None if is_fine else f"pathfleet {shlex.join(arguments)}: exit code {ran.code}: {ran.err}"

    async with started("--directory", str(tmp_path), seconds=300) as (demo, _):
        assert [*filter(None, await asyncio.gather(*map(check, chosen)))] == []
        assert demo.returncode is None
