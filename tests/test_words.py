"""One thing has one word in all texts for people. Codes, fields and options keep the words of their release."""

from __future__ import annotations

import ast
import re
from collections.abc import Iterator
from pathlib import Path

import click

import pathfleet
from pathfleet import cli

#: The term to use, and the phrases that it replaces. Each is allowed as a piece of a name.
TERMS = {
    "problem": r"findings?|flag(s|ged)?",
    "initiator port, target port": r"(host|array) ports?|ports? of the array",
    "component": r"parts? of the SAN|(a|the|this|no|one|any|all|their|these|(an)?other|next|several) parts?(?! of)",
    "flapping": r"comes? and go(es)?|came and went|(unsteady|unreliable) paths?",
    "stalled, queued": r"(stands?|stood) still|I/O (still )?waits?",
    "acknowledge, decommission": r"accept(ed)? (an? |the )?(problem|error|loss)s?|problem (is|was) accepted",
    "impact, notified, ongoing": r"(worst|their|its|of) harm|was told|not over",
    "downgraded to warning": r"no longer an error",
    "without redundancy": r"(without a|no|as a) spare",
    "not presented": r"not served?",
    "guests and mounts": r"(its|their|the|these|unknown|further) users",
    "notification target": r"(alert|a|no|all|each|this|add|remove) routes?(?! to host)|the routes",
    "cluster store": r"the store",
    "custom configuration": r"the overrides(?! section)",
    "SFP": r"transceivers?",
}
OLD = re.compile(rf"(?<![\w`=/.-])({'|'.join(TERMS.values())})(?![\w`=/-])", re.IGNORECASE)
#: Older releases test the first two, and scripts read the next in a pipe. The last is from the kernel's log.
KEPT = re.compile(
    r"^the store does not accept this node's reports|^cannot read the routes$|^yes, without a spare$"
    r"| flags (\(\?:)?0x"
)
OLD_HEADS = {"FLAGS", "HOST PORT", "PART", "PARTS", "PACE", "IO/S"}
OLD_LABELS = {"Part", "Parts", "Harm", "Route", "Routes", "Overrides", "Pace", "Requests", "unreliable"}
UI = Path(__file__).parents[1] / "ui"


def helps(command: click.Command, parent: click.Context | None = None) -> Iterator[str]:
    context = click.Context(command, parent, info_name=command.name, **command.context_settings)
    yield " ".join(command.get_help(context).split())
    if isinstance(command, click.Group):
        for name in command.list_commands(context):
            yield from helps(command.get_command(context, name), context)


def texts(source: str) -> Iterator[str]:
    """Yield the strings of a module that are no docstrings."""
    docstrings = set()
    for node in ast.walk(ast.parse(source)):
        if isinstance(node, ast.Expr):
            docstrings.add(node.value)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in docstrings:
            yield node.value


def test_no_help_has_an_old_word() -> None:
    assert [text for text in helps(cli.pathfleet) if OLD.search(text)] == []


def has_old_word(text: str) -> bool:
    return " " in text and OLD.search(KEPT.sub("", text)) is not None


def test_no_rule_message_or_table_has_an_old_word() -> None:
    files = Path(pathfleet.__file__).parent.rglob("*.py")
    strings = [(file.name, text) for file in files for text in texts(file.read_text())]
    assert [(name, text) for name, text in strings if text not in OLD_HEADS and has_old_word(text)] == []
    assert {text for _, text in strings if text in OLD_HEADS} == {"PACE"}, "the manual promises it in a pipe"


def test_no_description_of_the_api_has_an_old_word() -> None:
    descriptions = re.findall(r'"(?:description|summary)": "(.*)"', (UI / "openapi.json").read_text())
    assert descriptions
    assert [text for text in descriptions if has_old_word(text.replace("\\n", " "))] == []


def test_no_text_of_the_web_ui_has_an_old_word() -> None:
    quoted = re.findall(r"""(["`])(.*?)\1""", (UI / "src/lib/texts.ts").read_text())
    without_names = [re.sub(r"\$\{[^\"}]*", "", text) for _, text in quoted]
    assert [text for text in without_names if text in OLD_LABELS or has_old_word(text)] == []
