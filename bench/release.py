"""Earlier releases, to measure them beside the current code."""

from __future__ import annotations

import compileall
import os
import shutil
import subprocess
import sys
from pathlib import Path

_REPOSITORY = Path(__file__).parents[1]
_COMMITS = {"0.3": "bad5276", "0.4": "b36002b4", "0.5": "262db778", "0.6": "100426b9"}


def _unpack(release: str, directory: Path) -> None:
    archive = subprocess.check_output(["git", "archive", _COMMITS.get(release, release)], cwd=_REPOSITORY)
    directory.mkdir(parents=True, exist_ok=True)
    subprocess.run(["tar", "-x", "--no-same-owner", "-C", directory], input=archive, check=True)


def with_web_ui(directory: Path) -> Path:
    """Build release 0.4 in a directory, and return its source tree."""
    _unpack("0.4", directory)
    uv = shutil.which("uv") or _REPOSITORY / ".uv/bin/uv"
    subprocess.run([uv, "build", "--quiet", "--wheel", "--python", sys.executable, directory], check=True)
    return directory / "src"


def sources(directory: Path, release: str = "0.3") -> dict[str, Path]:
    """Unpack a release or commit into a directory. Return both source trees, compiled, for PYTHONPATH."""
    _unpack(release, directory)
    found = {release: directory / "src", "now": _REPOSITORY / "src"}
    for each in found.values():
        compileall.compile_dir(each, quiet=2)
    return found


def sources_with_chosen(directory: Path, release: str) -> dict[str, Path]:
    """Return the `sources`, and the tree of the commit in `PATHFLEET_BENCH_COMMIT` if that is set."""
    commit = os.environ.get("PATHFLEET_BENCH_COMMIT")
    chosen = sources(directory / "chosen", commit) if commit else {}
    return sources(directory / release, release) | chosen
