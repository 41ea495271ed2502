"""The hatchling hook that builds the web UI during `uv sync` and `uv build`.

It runs only after a change of the sources, and needs the Node.js that ui/package.json names. An sdist contains the
built web UI, so it needs neither Node.js nor a network.
"""

from __future__ import annotations

import hashlib
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from hatchling.builders.hooks.plugin.interface import BuildHookInterface

#: The digest of the sources of the last build. A clone does not keep file times.
STAMP = "sources.sha256"
_MADE = frozenset(("node_modules", "schema.d.ts"))


class PageHook(BuildHookInterface):
    """Writes the web UI to src/pathfleet/web/static."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:  # noqa: ARG002 - the hook's signature
        """Build the web UI if its sources have changed."""
        if not self._stale():
            return
        self._npm("ci", "--no-audit", "--no-fund", "--ignore-scripts", "--engine-strict")
        self._npm("run", "build")
        (self._static / STAMP).write_text(digest(self._sources))

    @property
    def _sources(self) -> Path:
        return Path(self.root, "ui")

    @property
    def _static(self) -> Path:
        return Path(self.root, "src", "pathfleet", "web", "static")

    def _stale(self) -> bool:
        if not self._sources.is_dir():
            return False
        stamp = self._static / STAMP
        return not stamp.is_file() or stamp.read_text() != digest(self._sources)

    def _npm(self, *arguments: str) -> None:
        npm = shutil.which("npm")
        if npm is None:
            raise RuntimeError("building the web UI needs Node.js 26 with npm")
        command = [npm, "--loglevel=error", *arguments]
        done = subprocess.run(command, cwd=self._sources, capture_output=True, text=True, check=False)
        if done.returncode:
            raise RuntimeError(f"npm {' '.join(arguments)} in {self._sources}:\n{done.stdout}{done.stderr}")


def digest(sources: Path) -> str:
    """Return a digest of the names and contents of all sources, without generated and hidden files."""
    found = hashlib.sha256()
    for file in _files(sources):
        found.update(f"{file.relative_to(sources).as_posix()}\0{file.stat().st_size}\0".encode())
        found.update(file.read_bytes())
    return found.hexdigest()


def _files(directory: Path) -> Iterator[Path]:
    for entry in sorted(directory.iterdir()):
        if entry.name in _MADE or entry.name.startswith("."):
            continue
        if entry.is_dir():
            yield from _files(entry)
        else:
            yield entry
