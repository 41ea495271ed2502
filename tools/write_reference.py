"""Write the generated sections of docs/reference/. Run this after you change a command, a rule or an operation."""

from __future__ import annotations

import inspect
import re
import textwrap
from collections import Counter
from collections.abc import Callable, Iterator
from pathlib import Path

import click
import msgspec

from pathfleet.api.server.operation import Operation
from pathfleet.cli import COMMANDS, pathfleet
from pathfleet.core.config.properties import PROPERTIES
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.fabric.guards import with_conditions
from pathfleet.core.logs.hints import KINDS_AND_HINTS
from pathfleet.routes import OPERATIONS

REFERENCE = Path(__file__).parents[1] / "docs/reference"
BEGIN = "<!-- tools/write_reference.py generates the text from here to the next mark. -->\n"
END = "<!-- End of the generated text. -->\n"
#: An option of this many commands is described once.
_COMMON = 4
#: The heading for each role of a message.
_ROLES = {
    "answer": "Why the array fails a request",
    "reason": "Why a connection, path or map fails",
    "harm": "Errors that reach a user",
    "symptom": "Symptoms, which a normal failover can have too",
}
#: The heading for each tag of an operation, in the order of the page.
_TAGS = {
    "cluster": "Cluster health",
    "alerts": "Alerts",
    "nodes": "Nodes",
    "config": "Configuration",
    "storage": "Storage",
    "access": "Sessions",
    "metrics": "Monitoring",
    "api": "Schema",
    "internal": "Between nodes",
}


def commands() -> Iterator[str]:
    """Yield the paragraphs about all commands, in the order of `pathfleet --help`."""
    root = click.Context(pathfleet, info_name="pathfleet", **pathfleet.context_settings)
    found = {title: [each for name in group for each in _tree(root, name)] for title, group in COMMANDS.items()}
    counts = Counter(option for group in found.values() for context in group for option in _options(context))
    common: dict[str, str] = {}
    for (name, text), count in counts.most_common():
        if count >= _COMMON:
            common.setdefault(name, text)
    yield "## Common options"
    yield "These options come before the command:"
    yield "\n".join(map(_item, _options(root)))
    yield "These options come after the commands that list them:"
    yield "\n".join(map(_item, common.items()))
    for title, group in found.items():
        yield f"## {title}"
        for context in group:
            yield from _command(context, common)


def _tree(parent: click.Context, name: str) -> Iterator[click.Context]:
    """Yield the context of a command, and those of the commands below it."""
    assert isinstance(parent.command, click.Group)
    command = parent.command.get_command(parent, name)
    assert command is not None
    context = click.Context(command, parent=parent, info_name=name)
    yield context
    if isinstance(command, click.Group):
        for below in command.list_commands(context):
            yield from _tree(context, below)


def _command(context: click.Context, common: dict[str, str]) -> Iterator[str]:
    level = "###" if context.parent is context.find_root() else "####"
    yield f"{level} {context.command_path}"
    if arguments := [piece for each in context.command.params for piece in each.get_usage_pieces(context)]:
        yield f"`{context.command_path} {' '.join(arguments)}`"
    yield from map(_filled, inspect.cleandoc(context.command.help or "").split("\n\n"))
    options = _options(context)
    items = [_item(option) for option in options if option not in common.items()]
    if shared := [re.findall(r"--[\w-]+", name)[0] for name, text in options if common.get(name) == text]:
        items.append(_filled(f"- Common options: {', '.join(f'`{name}`' for name in shared)}", "  "))
    if items:
        yield "\n".join(items)


def _options(context: click.Context) -> list[tuple[str, str]]:
    records = (each.get_help_record(context) for each in context.command.params if isinstance(each, click.Option))
    return [record for record in records if record]


def _item(option: tuple[str, str]) -> str:
    return _filled(f"- `{option[0]}`: {option[1]}", "  ")


def problems() -> Iterator[str]:
    """Yield the paragraphs about all rules, by code."""
    for rule in sorted(RULES, key=lambda rule: rule.code):
        yield f"### `{rule.code}`"
        yield _filled(f"**{rule.severity.capitalize()}{', advice' * rule.is_advice}.** {rule.meaning}")
        yield _filled(f"Remedy: {with_conditions(rule.remedy)}")
        others = {
            "For an NVMe namespace": rule.for_nvme,
            "Without a cluster configuration": rule.without_allowlist,
            "With a cluster configuration": rule.if_managed,
        }
        yield from (_filled(f"{case}: {with_conditions(remedy)}") for case, remedy in others.items() if remedy)


def messages() -> Iterator[str]:
    """Yield a table of the known messages for each role, and the names of its hints."""
    for role, title in _ROLES.items():
        yield f"## {title}"
        kinds = [kind for kind in KINDS_AND_HINTS if kind.role == role]
        rows = (f"| `{kind.name}` | {kind.meaning} |" for kind in kinds if not kind.pasted)
        yield "\n".join(["| kind | meaning |", "|---|---|", *rows])
        if hints := [f"`{kind.name}`" for kind in kinds if kind.pasted]:
            yield _filled(f"Hints: {', '.join(hints)}.")


def routes() -> Iterator[str]:
    """Yield a table of operations for each tag."""
    assert {each.tag for each in OPERATIONS} == {*_TAGS}, "give each tag a heading in _TAGS"
    for tag, title in _TAGS.items():
        yield f"### {title}"
        operations = sorted((each for each in OPERATIONS if each.tag == tag), key=lambda each: each.path)
        yield "\n".join(["| route | role | purpose | parameters |", "|---|---|---|---|", *map(_route, operations)])


def _route(operation: Operation) -> str:
    structs = filter(None, (operation.query, operation.body))
    names = [field.encode_name for struct in structs for field in msgspec.structs.fields(struct)]
    properties = {row.name for row in PROPERTIES}
    if "no-path-retry" in names:
        parameters = [*(f"`{name}`" for name in names if name not in properties), "[properties](properties.md)"]
    else:
        parameters = [f"`{name}`" for name in names]
    _, _, details = " ".join((operation.description or "").split()).partition(". ")  # its start repeats the summary
    purpose = f"{operation.summary}. {details}".strip().replace("|", "\\|")
    cells = (f"`{operation.method} {operation.path}`", operation.needs or "none", purpose, ", ".join(parameters))
    return f"| {' | '.join(cells)} |"


def _filled(text: str, indent: str = "") -> str:
    words = " ".join(text.split())
    return textwrap.fill(words, 120, subsequent_indent=indent, break_long_words=False, break_on_hyphens=False)


PAGES: dict[str, Callable[[], Iterator[str]]] = {
    "cli.md": commands,
    "findings.md": problems,
    "api.md": routes,
    "messages.md": messages,
}


def current(name: str) -> str:
    """Return the text of a page, with its generated section as the code has it now."""
    before, _, rest = (REFERENCE / name).read_text().partition(BEGIN)
    _, end, after = rest.partition(END)
    assert end, f"{name} lacks the marks of its generated section"
    return "\n".join([before + BEGIN, *(f"{paragraph}\n" for paragraph in PAGES[name]()), END + after])


if __name__ == "__main__":
    for page in PAGES:
        (REFERENCE / page).write_text(current(page))
