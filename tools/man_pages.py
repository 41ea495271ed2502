"""Man pages made from the help of the commands: pathfleet(1), and one page for each command."""

from __future__ import annotations

import inspect
from collections.abc import Iterator

import click

from pathfleet import __version__
from pathfleet.cli import COMMANDS, pathfleet

FILES = {
    "/etc/pathfleet/pathfleet.toml": "The settings of this node.",
    "/usr/share/doc/pathfleet/guide.md": "The guide. The other pages of the documentation are beside it.",
    "/usr/share/doc/pathfleet/examples/": "Example settings, and a drop-in that turns storage tasks off.",
    "/usr/share/pathfleet/monitoring/": "Alert rules for Prometheus, a dashboard for Grafana and a Zabbix template.",
}


def pages() -> Iterator[tuple[str, str]]:
    """Return the name and the text of each page."""
    root = click.Context(pathfleet, info_name="pathfleet", **pathfleet.context_settings)
    commands = [f".SS {title}\n" + "".join(map(_entry, group.items())) for title, group in COMMANDS.items()]
    own_page = "Each command has its own page, for example pathfleet-status(1).\n"
    files = map(_entry, FILES.items())
    yield "pathfleet", _page(root, [f".SH COMMANDS\n{_text(own_page)}", *commands, ".SH FILES\n", *files])
    for name in pathfleet.list_commands(root):
        command = pathfleet.get_command(root, name)
        assert command is not None
        context = click.Context(command, parent=root, info_name=name)
        yield f"pathfleet-{name}", _page(context, list(_subcommands(context)))


def _page(context: click.Context, rest: list[str]) -> str:
    command = context.command
    name = context.command_path.replace(" ", "-")
    summary = inspect.cleandoc(command.help or "").partition(".")[0]
    related = "multipath (8)" if name == "pathfleet" else "pathfleet (1)"
    head = [
        f'.TH {name.upper()} 1 "" "pathfleet {__version__}"\n',
        f".SH NAME\n{_text(name)} \\- {_text(summary)}\n",
        f".SH SYNOPSIS\n{_usage(context)}",
        f".SH DESCRIPTION\n{_help(command)}",
    ]
    return "".join([*head, *_options(context, ".SH OPTIONS\n"), *rest, f".SH SEE ALSO\n.BR {related}\n"])


def _subcommands(context: click.Context) -> Iterator[str]:
    """Return a section for each command below a group, at any depth."""
    group = context.command
    if not isinstance(group, click.Group):
        return
    for name in group.list_commands(context):
        command = group.get_command(context, name)
        assert command is not None
        below = click.Context(command, parent=context, info_name=name)
        yield f".SH {_text(below.command_path).upper()}\n{_usage(below)}.PP\n{_help(command)}"
        yield from _options(below, "")
        yield from _subcommands(below)


def _usage(context: click.Context) -> str:
    pieces = " ".join(context.command.collect_usage_pieces(context))
    return f".B {_text(context.command_path)}\n{_text(pieces)}\n"


def _help(command: click.Command) -> str:
    paragraphs = inspect.cleandoc(command.help or "").split("\n\n")
    return ".PP\n".join(_text(paragraph) + "\n" for paragraph in paragraphs)


def _options(context: click.Context, title: str) -> Iterator[str]:
    records = [parameter.get_help_record(context) for parameter in context.command.params]
    if options := [record for record in records if record and record[0].startswith("-")]:
        yield title + "".join(map(_entry, options))


def _entry(item: tuple[str, str]) -> str:
    return f".TP\n.B {_text(item[0])}\n{_text(item[1])}\n"


def _text(text: str) -> str:
    """Return text without characters that roff interprets."""
    text = text.replace("\\", "\\e").replace("-", "\\-")
    return "\n".join(f"\\&{line}" if line.startswith((".", "'")) else line for line in text.split("\n"))
