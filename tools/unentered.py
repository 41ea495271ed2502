"""Run tests, and list the functions of `core/` that they never enter, by folder and by name.

    .venv/bin/python tools/unentered.py tests/core -m 'quick or not system'

All arguments go to pytest. Only this process is watched, so `-n` would hide every call.
"""

import ast
import sys
from collections import Counter
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from types import CodeType

import pytest

SOURCE = Path(__file__).resolve().parents[1] / "src"
CORE = SOURCE / "pathfleet/core"


@dataclass(frozen=True)
class Function:
    """A function in the source."""

    file: Path
    first_line: int
    name: str

    @property
    def folder(self) -> str:
        """Return the subject, such as `doctor`."""
        return self.file.relative_to(CORE).parts[0]


def functions_below(parent: ast.AST, file: Path, prefix: str = "") -> Iterator[Function]:
    """Yield each `def`, including methods and inner functions."""
    for node in ast.iter_child_nodes(parent):
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef):
            start = node.decorator_list[0] if node.decorator_list else node  # as in `co_firstlineno`
            yield Function(file, start.lineno, prefix + node.name)
        if isinstance(node, ast.FunctionDef | ast.AsyncFunctionDef | ast.ClassDef):
            yield from functions_below(node, file, f"{prefix}{node.name}.")
        else:
            yield from functions_below(node, file, prefix)


def watch_calls() -> set[tuple[str, int, str]]:
    """Return a set that from now on gets the file, first line and name of each function that starts."""
    entered: set[tuple[str, int, str]] = set()

    def note(code: CodeType, _offset: int) -> object:
        entered.add((code.co_filename, code.co_firstlineno, code.co_name))
        return sys.monitoring.DISABLE  # later calls cost nothing

    tool = sys.monitoring.COVERAGE_ID
    sys.monitoring.use_tool_id(tool, "unentered")
    sys.monitoring.register_callback(tool, sys.monitoring.events.PY_START, note)
    sys.monitoring.set_events(tool, sys.monitoring.events.PY_START)
    return entered


def print_report(functions: list[Function], unentered: list[Function]) -> None:
    """Print the names, and then the count of each folder."""
    for function in unentered:
        print(f"core/{function.file.relative_to(CORE)}:{function.first_line} {function.name}")
    totals = Counter(function.folder for function in functions)
    for folder, count in Counter(function.folder for function in unentered).most_common():
        print(f"{count:5} of {totals[folder]:4} in {folder}")
    print(f"{len(unentered):5} of {len(functions):4} functions were never entered")


def main() -> int:
    """Run the tests, print the report, and return the exit code of pytest."""
    functions: list[Function] = []
    for file in sorted(CORE.rglob("*.py")):
        functions += functions_below(ast.parse(file.read_text()), file)

    sys.path.insert(0, str(SOURCE))  # a copy of the repository measures its own source
    entered = watch_calls()
    exit_code = pytest.main(["-q", *sys.argv[1:]])

    unentered = []
    for function in functions:
        short_name = function.name.rpartition(".")[2]
        if (str(function.file), function.first_line, short_name) not in entered:
            unentered.append(function)
    print_report(functions, unentered)
    return exit_code


if __name__ == "__main__":
    sys.exit(main())
