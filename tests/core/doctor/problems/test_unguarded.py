"""A command that can hang or fail I/O is in the remedy of a rule, or its text states the condition."""

import ast
import re
from pathlib import Path

import pathfleet
from pathfleet.core.fabric.guards import GUARDS, Hazard

SOURCE = Path(pathfleet.__file__).parent
#: Their texts get the preconditions. A leftover waits for its paths by itself.
GUARDED = (
    "core/doctor/rules/",
    "core/doctor/problems/",
    "core/facts/vendors.py",
    "core/config/rollout/leftover_texts.py",
)
CONDITIONS = {
    Hazard.STRANDED: "all maps have a path|has no disk left, first reconnect one",
    Hazard.BLOCKING: "no I/O is queued or stalled|while it has a usable path|repair failed paths; only then",
}
ONLY_NAMED = "`vgs` failed", "exists on this node (`vgs`)", "`multipath`, `lvm`"
#: The other commands need no warning in an unknown state. A flush, for example, refuses a map that is in use.
HARMFUL = {
    re.compile(rf"(`|&& )({guard.commands})[ `]"): CONDITIONS.get(guard.hazard) for guard in GUARDS if guard.if_unknown
}


def texts(source):
    nodes = list(ast.walk(ast.parse(source)))
    skipped = {node.value for node in nodes if isinstance(node, ast.Expr)}
    for node in nodes:
        if isinstance(node, ast.JoinedStr):
            skipped.update(node.values)
            yield "".join(part.value if isinstance(part, ast.Constant) else "NAME" for part in node.values)
        elif isinstance(node, ast.Constant) and isinstance(node.value, str) and node not in skipped:
            yield node.value


def lacks_condition(text):
    if any(words in text for words in ONLY_NAMED):
        return False
    conditions = (condition for command, condition in HARMFUL.items() if command.search(text))
    return not all(condition and re.search(condition, text) for condition in conditions)


def test_no_harmful_command_is_printed_without_its_condition():
    assert lacks_condition("run `multipathd reconfigure` there")
    lacking = []
    for file in SOURCE.rglob("*.py"):
        name, source = str(file.relative_to(SOURCE)), file.read_text()
        unwrapped = re.sub(r'"\n +f?"', "", source)
        if not name.startswith(GUARDED) and any(command.search(unwrapped) for command in HARMFUL):
            lacking += [(name, text) for text in texts(source) if lacks_condition(text)]
    assert lacking == []
