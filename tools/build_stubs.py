"""The hatchling hook for wheels: the web UI, and stubs for the old names of modules.

Type checkers do not see the finder in `pathfleet._released`. An editable installation gets no stubs, so that mypy
rejects old names in the source.
"""

from __future__ import annotations

import ast
import runpy
import sys
from collections.abc import Iterator
from importlib import import_module
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Any

_TOOLS = Path(__file__).parent
_SOURCE = _TOOLS.parent / "src"


# hatchling runs only one custom hook for a target, and cannot import from this folder.
class WheelHook(runpy.run_path(str(_TOOLS / "build_ui.py"))["PageHook"]):
    """Builds the web UI, and adds the stubs to the wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        """Write the stubs to a temporary directory."""
        super().initialize(version, build_data)
        if version == "editable":
            return
        self._directory = TemporaryDirectory()
        for name, text in stubs():
            file = Path(self._directory.name, name)
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
            build_data["force_include"][str(file)] = f"pathfleet/{name}"


def stubs() -> Iterator[tuple[str, str]]:
    """Yield the path and the text of each stub."""
    sys.path.insert(0, str(_SOURCE))
    released = import_module("pathfleet._released")
    packages = {old.rpartition(".")[0] for old in released.MODULES}
    for old, new in released.MODULES.items():
        lines = [*_imports_of_all(new)] if new else []
        for name in released.moved_from(f"pathfleet.{old}"):
            home, _, new_name = released.MOVED[f"{old}:{name}"].partition(":")
            lines.append(f"from pathfleet.{home} import {new_name or name} as {name}")
        text = "".join(f"{line}\n" for line in lines)
        if old in packages:  # also a private one, whose folder dpkg would else try to remove while it has bytecode
            yield f"{old.replace('.', '/')}/__init__.pyi", text
        elif "._" not in f".{old}":
            yield f"{old.replace('.', '/')}.pyi", text


def _imports_of_all(module: str) -> Iterator[str]:
    """Yield the imports of a module's public names. `*` would give only those in its `__all__`."""
    tree = ast.parse((_SOURCE / "pathfleet" / f"{module.replace('.', '/')}.py").read_bytes())
    names = {name for statement in tree.body for name in _offered(statement) if not name.startswith("_")}
    for name in sorted(names):
        yield f"from pathfleet.{module} import {name} as {name}"


def _offered(statement: ast.stmt) -> list[str]:
    """Return the names that a statement at the top of a module defines or exports."""
    match statement:
        case ast.FunctionDef(name) | ast.AsyncFunctionDef(name) | ast.ClassDef(name) | ast.AnnAssign(ast.Name(name)):
            return [name]
        case ast.Assign([ast.Name("__all__")], value):
            return ast.literal_eval(value)
        case ast.Assign(targets):
            return [each.id for target in targets for each in ast.walk(target) if isinstance(each, ast.Name)]
        case ast.ImportFrom(names=aliases):
            return [alias.name for alias in aliases if alias.asname == alias.name]
    return []
