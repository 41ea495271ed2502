"""The source of release 0.3, to measure it beside the current code."""

from __future__ import annotations

import compileall
import subprocess
from pathlib import Path

_REPOSITORY = Path(__file__).parents[1]
_RELEASE = "bad5276"


def sources(directory: Path) -> dict[str, Path]:
    """Unpack the release into a directory. Return both source trees, compiled, for PYTHONPATH."""
    archive = subprocess.run(["git", "archive", _RELEASE, "src"], cwd=_REPOSITORY, stdout=subprocess.PIPE, check=True)
    directory.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "--no-same-owner", "-C", directory], input=archive.stdout, check=True)
    found = {"0.3": directory / "src", "now": _REPOSITORY / "src"}
    for each in found.values():
        compileall.compile_dir(each, quiet=2)
    return found
