"""Find the commands that remedies, previews, errors and help texts can print.

The form of a command has `…` for each value. That of pathfleet's own commands has no arguments at all.
"""

import ast
import re
from functools import cache
from pathlib import Path

import click

from pathfleet import cli
from pathfleet.core.facts.boot import outlook
from pathfleet.features.audit.bundle.model import LACKS

SOURCE = Path(cli.__file__).parents[1]
#: Texts that only look like commands, or that recognize commands in captures.
_NOT_PRINTED = {
    "async with",
    "dmsetup is not installed in …; …",
    "dmsetup status printed unknown text: …",
    "iscsiadm --login",
    "iscsiadm -m fw|nvme show-nbft -o json",
    "iscsiadm -m session -P ?[123]",
    "multipath -[tT]",
    "pathfleet ",
}
#: Capitals that are no part of a udev rule or of an option.
PLACEHOLDER = r"\b(?!ALL\b|KILL\b|CDB\b)(?<![,+])([A-Z]{3,}|ID|N)\b(?![={*,])"
_VALUE = re.compile(rf"{PLACEHOLDER}|(?<![$A-Z])\{{\w*\}}")
#: Several words in backticks are a command, unless they begin like this.
_NO_COMMAND = re.compile(
    r"[^a-z/]|[\w.]+ [={]|\w+: |(?!sg_)[a-z]+_\w+ "
    r"|(devices|failback|mtu|permission|product|property|shared|show|status|vendor|wwid) "
)
#: One word in backticks is a name, unless it is one of these.
_WITHOUT_ARGUMENTS = re.compile(r"dmesg|lsblk|[lp]vs|vgs|timedatectl|iscsi-iname|update-\w+|[\w-]+\.sh")
#: A text that gets its backticks later.
_BARE = re.compile(
    r"(dmsetup|echo|ha-manager|iscsiadm|[lv][vg]change|nvme|pathfleet|printf|qm|sed|systemctl|update-\w+) [^`(]*"
    r"|(firewall-cmd|pct) [^`(]*|(apt|dnf|zypper) install …|multipath -[^`|]*|multipathd \w+( (map|path) \S+)"
)
#: The whole commands for the pieces in the source.
_ASSEMBLED = {
    "iscsiadm -m node … …": ("iscsiadm -m node -T … -p … -I … --login", "iscsiadm -m node -T … -p … -I … -o delete"),
    "iscsiadm -m node -T … -p … -o update": (),
    "lvchange --setactivationskip n …/…": ("lvchange --setactivationskip n …",),
    "nvme connect": ("nvme connect", "nvme connect --transport=… --ctrl-loss-tmo=-1"),
}


def commands_in(text):
    """Return what a text has in backticks, without settings and names."""
    spans = re.findall("`([^`]+)`", text)
    return [
        span for span in spans if _WITHOUT_ARGUMENTS.fullmatch(span) or (" " in span and not _NO_COMMAND.match(span))
    ]


def name_of(line):
    """Return the words of one of pathfleet's command lines that name the command."""
    command, names = cli.pathfleet, []
    for word in line.split()[1:]:
        if not (isinstance(command, click.Group) and (command := command.get_command(click.Context(command), word))):
            break
        names.append(word)
    return " ".join(names)


def commands_by_file():
    """Yield each command in the texts of the source, after its file."""
    for file in SOURCE.rglob("*.py"):
        for text in _texts(ast.parse(file.read_text())):
            yield from ((file, line) for line in ([text] if _BARE.fullmatch(text) else commands_in(text)))


@cache
def forms():
    """Return the form of each command in the source."""
    lines = [command for _, _, command in outlook._KINDS.values() if command]
    lines += [command.removeprefix("sudo ") for _, command in LACKS.values() if not command.startswith("--")]
    lines += [line for _, line in commands_by_file()]
    pieces = {_without_values(line) for line in lines} - _NOT_PRINTED
    return {form for piece in pieces for form in _ASSEMBLED.get(piece, [piece])}


def form_of(line):
    """Return the most specific form that fits a printed command, None if none does."""
    if line.startswith("pathfleet "):
        line = _without_values(line)
    fitting = (form for form in forms() if re.fullmatch(re.escape(form).replace("…", ".+"), line))
    return max(fitting, key=len, default=None)


def _without_values(line):
    if line.startswith("pathfleet "):
        return f"pathfleet {name_of(line)}"
    return re.sub("…+", "…", _VALUE.sub("…", line))


def _texts(node):
    """Yield the strings below a node, without docstrings."""
    if isinstance(node, ast.Constant) and isinstance(node.value, str):
        yield node.value
        return
    children = ast.iter_child_nodes(node)
    if isinstance(node, ast.JoinedStr):
        yield "".join(part.value if isinstance(part, ast.Constant) else "…" for part in node.values)
        children = (part for part in node.values if not isinstance(part, ast.Constant))
    for child in children:
        if not (isinstance(child, ast.Expr) and isinstance(child.value, ast.Constant)):
            yield from _texts(child)
