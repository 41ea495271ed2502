"""The previous release, to measure it beside the current code."""

from __future__ import annotations

import compileall
from pathlib import Path

from tests.upgrade import previous

VERSION = previous.VERSION


def sources(directory: Path) -> dict[str, Path]:
    """Unpack the release into a directory. Return both source trees, compiled, for PYTHONPATH."""
    trees = {VERSION: previous.unpack(directory), "now": previous.REPOSITORY / "src"}
    for tree in trees.values():
        compileall.compile_dir(tree, quiet=2)
    return trees
