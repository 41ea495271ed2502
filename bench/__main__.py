"""Run the benchmarks and print one table for each: `python -m bench [NAME...]`."""

from __future__ import annotations

import argparse
import compileall
import json
import os
import platform
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from contextlib import ExitStack, nullcontext
from pathlib import Path

import msgspec

from bench import run
from bench.row import Row, table

_HERE = Path(__file__).parent
_PAGE = _HERE.parent / "docs/development/benchmarks.md"
#: They watch idle services for 17 minutes, so they run beside the others.
_BESIDE = ("cluster_node", "services_idle")


def benches() -> list[str]:
    """Return the names of the benchmarks: the modules here that have `rows`."""
    return sorted(file.stem for file in _HERE.glob("*.py") if "\ndef rows(" in file.read_text("utf-8"))


def machine() -> dict[str, object]:
    """Return the properties of the machine that affect the results."""
    cpu = next((line for line in Path("/proc/cpuinfo").read_text("utf-8").splitlines() if "model name" in line), "")
    return {
        "cpu": cpu.partition(":")[2].strip() or platform.machine(),
        "cores": os.cpu_count(),
        "kernel": platform.release(),
        "python": platform.python_version(),
        "msgspec": msgspec.__version__,
        "load": os.getloadavg()[0],
    }


def with_table(page: str, name: str, rows: list[Row]) -> str:
    """Return the page with another table in the section of a benchmark. Add what is missing."""
    lines = "".join(f"{line}\n" for line in table("measurement", rows))
    section = re.compile(rf"^(## {name}:.*\n(?:\n*[^|#\n].*\n)*)(?:\n(?:\|.*\n)+)?", re.MULTILINE)
    text, count = section.subn(lambda found: f"{found[1]}\n{lines}", page)
    return text if count else f"{text}\n## {name}:\n\n{lines}"


def _results(names: list[str]) -> Iterator[tuple[str, list[Row], float]]:
    """Yield the rows and the seconds of each benchmark that succeeds."""
    with ExitStack() as stack:
        beside = {name: stack.enter_context(run.started(name)) for name in names if name in _BESIDE}
        first = time.monotonic()
        for name in sorted(names, key=lambda name: name in beside):
            began = first if name in beside else time.monotonic()
            with nullcontext(beside[name]) if name in beside else run.started(name) as result:
                try:
                    yield name, result(), time.monotonic() - began
                except subprocess.SubprocessError as error:
                    print(f"{name} failed: {error}", file=sys.stderr)


def main() -> None:
    """Run the named benchmarks, or all."""
    known = benches()
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(known))
    parser.add_argument("--json", action="store_true", help="print one JSON document instead of tables")
    parser.add_argument(
        "--write", action="store_true", help="also replace the tables in docs/development/benchmarks.md"
    )
    parser.add_argument("--skip", action="append", default=[], metavar="NAME", help="leave this one out")
    chosen = parser.parse_args()
    if unknown := [name for name in chosen.names + chosen.skip if name not in known]:
        parser.error(f"no bench {unknown[0]!r}; there are {', '.join(known)}")
    names = [name for name in chosen.names or known if name not in chosen.skip]
    compileall.compile_dir(_HERE.parent / "src", quiet=2)  # as installed; compiling would count as time and memory
    os.environ.pop("PYTHONDONTWRITEBYTECODE", None)  # likewise for the dependencies, in an uncounted first run
    document = {"machine": machine()}
    if not chosen.json:
        print(", ".join(f"{key} {value}" for key, value in document["machine"].items()))
    for name, rows, seconds in _results(names):
        document[name] = msgspec.to_builtins(rows)
        if chosen.write:
            _PAGE.write_text(with_table(_PAGE.read_text("utf-8"), name, rows), "utf-8")
        if not chosen.json:
            print("", *table(f"{name} ({seconds:.0f} s)", rows), sep="\n", flush=True)
    if chosen.json:
        print(json.dumps(document, indent=2))
    if failed := [name for name in names if name not in document]:
        raise SystemExit(f"failed, without a new table: {' '.join(failed)}")


if __name__ == "__main__":
    main()
