"""Compare the text, JSON, metrics and alerts of generated histories between a commit and the working tree.

Each runs its own `tests/truth`, where a changed history is a difference too. A new JSON field is only listed.
"""

import argparse
import difflib
import gzip
import json
import os
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterable, Iterator
from pathlib import Path

REPOSITORY = Path(__file__).parents[1]
_CACHE = Path(os.environ.get("XDG_CACHE_HOME") or Path.home() / ".cache") / "pathfleet" / "outputs"
_LINES_SHOWN = 12


def _checkout(name: str) -> Path:
    """Return a directory with the source and the tests of a commit. Its outputs stay there for later runs."""
    commit = subprocess.check_output(["git", "rev-parse", "--verify", name], cwd=REPOSITORY, text=True).strip()
    directory = _CACHE / commit
    if not directory.exists():
        _CACHE.mkdir(parents=True, exist_ok=True)
        partial = Path(tempfile.mkdtemp(dir=_CACHE))
        archive = subprocess.check_output(["git", "archive", commit, "src", "tests"], cwd=REPOSITORY)
        subprocess.run(["tar", "-x"], input=archive, cwd=partial, check=True)
        partial.rename(directory)
    return directory


def _record(source: Path, directory: Path, seeds: Iterable[int]) -> None:
    if missing := [str(seed) for seed in seeds if not (directory / f"{seed}.gz").exists()]:
        environment = {**os.environ, "PYTHONPATH": str(source / "src"), "PYTHONHASHSEED": "0", "TZ": "UTC"}
        command = [sys.executable, "-m", "tests.truth.outputs", str(directory), *missing]
        subprocess.run(command, cwd=source, env=environment, check=True)


def differences(old: object, new: object, place: str) -> Iterator[tuple[str, str | None]]:
    """Yield each place at which two JSON values differ, with the changed lines, or None for a new field."""
    if old == new:
        return
    if isinstance(old, dict) and isinstance(new, dict) and old.keys() <= new.keys():
        for key, value in new.items():
            yield from differences(old[key], value, f"{place} .{key}") if key in old else [(f"{place} .{key}", None)]
    elif isinstance(old, list) and isinstance(new, list) and len(old) == len(new):
        for pair in zip(old, new, strict=True):
            yield from differences(*pair, place)
    else:
        texts = (value if isinstance(value, str) else json.dumps(value, indent=0) for value in (old, new))
        lines = [*difflib.unified_diff(*(text.split("\n") for text in texts), n=0, lineterm="")]
        yield place, "\n".join(lines[3 : 3 + _LINES_SHOWN]) or f"-{old!r}\n+{new!r}"


def _compared(*files: Path) -> Iterator[tuple[str, str, str | None]]:
    """Yield the differences of one history, each with its step."""
    old, new = (json.loads(gzip.decompress(file.read_bytes())) for file in files)
    for (step, name, before), (*heading, after) in zip(old, new, strict=True):
        if heading != [step, name]:
            yield step, "the course of the history", f"+{heading}"
            return
        yield from ((step, *found) for found in differences(before, after, name))


def main() -> int:
    """Print the first difference at each place, and count all."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("commit")
    parser.add_argument("count", type=int, nargs="?", default=200)
    parser.add_argument("--first", type=int, default=0)
    options = parser.parse_args()
    base, seeds = _checkout(options.commit), range(options.first, options.first + options.count)
    changed, added = Counter[str](), set[str]()
    _record(base, base, seeds)
    with tempfile.TemporaryDirectory() as directory:
        _record(REPOSITORY, Path(directory), seeds)
        for seed in seeds:
            for step, place, lines in _compared(base / f"{seed}.gz", Path(directory, f"{seed}.gz")):
                if lines is None:
                    added.add(place)
                    continue
                if place not in changed:
                    print(f"history {seed}, after '{step}': {place}\n{lines}\n")
                changed[place] += 1
    for line in (*(f"new: {place}" for place in sorted(added)), *(f"{n} times: {at}" for at, n in changed.items())):
        print(line)
    print(f"{len(seeds)} histories, {changed.total()} differences")
    return int(bool(changed))


if __name__ == "__main__":
    sys.exit(main())
