"""Each command that pathfleet suggests exists, and quotes a name from a user or a device."""

import ast
import re
from pathlib import Path

import click

from pathfleet.cli import pathfleet

SOURCE = Path(__file__).parents[1] / "src/pathfleet"
OPEN_COMMAND = re.compile(r"`(pathfleet|multipathd?|dmsetup|wipefs|chmod|chown|mv|rm|[lp]v[a-z]+|vg[a-z]+) [^`]*\Z")
#: Words of pathfleet itself, and names that were checked or quoted before.
PLAIN = {
    ("api/client/forward.py", "rule"),
    ("cli/fabric/maintenance_start.py", "window.id"),
    ("core/view/window_start.py", "number"),
    ("core/fabric/maintenance/explained.py", "window.id"),
    ("cli/view/overview.py", "option"),
    ("core/config/hiding.py", "wwids"),
    ("cli/store/store.py", "copy"),
    ("cli/storage/luns.py", "wwid"),
    ("executor/config/holding.py", "self.edit"),
    ("system/services/pvesh.py", "path"),
    ("cli/alerts/alerts.py", "name"),
    ("core/doctor/rules/nvme.py", "cell.paths_active"),
    ("core/config/properties.py", "row.name"),
    ("core/doctor/rules/upkeep.py", "NO_TARGET"),
}


def values_in_commands(text):
    for node in ast.walk(ast.parse(text)):
        before = ""
        for part in node.values if isinstance(node, ast.JoinedStr) else ():
            if isinstance(part, ast.Constant):
                before += part.value
            elif OPEN_COMMAND.search(before):
                yield ast.unparse(part.value)


def test_values_in_printed_commands_are_quoted():
    found = {
        (str(file.relative_to(SOURCE)), value)
        for file in SOURCE.rglob("*.py")
        if re.search(r'f".*`', text := file.read_text())
        for value in values_in_commands(text)
    }
    assert len(found) > len(PLAIN)
    assert {each for each in found if not re.match(r"(shlex\.)?(quote|join|argument)\(", each[1])} - PLAIN == set()


def exists(words):
    command = pathfleet
    for word in words:
        if isinstance(command, click.Group):
            command = command.get_command(click.Context(command), word)
    return command is not None


def test_printed_commands_exist():
    texts = (file.read_text() for file in SOURCE.rglob("*.py"))
    lines = {line for text in texts for line in re.findall(r"`pathfleet((?: [a-z][a-z-]*)+)(?=[` ])", text)}
    assert len(lines) > 50
    assert {line for line in lines if not exists(line.split())} == set()
