"""Run the benchmarks and print one table for each: `python -m bench [NAME...]`. No result makes it fail."""

from __future__ import annotations

import argparse
import importlib
import json
import os
import platform
import re
from collections.abc import Callable, Iterator
from pathlib import Path

import msgspec

from bench.row import Row, table

_HERE = Path(__file__).parent


def benches() -> dict[str, Callable[[], Iterator[Row]]]:
    """Return the benchmarks by name: the modules here that have `rows`."""
    names = sorted(file.stem for file in _HERE.glob("*.py") if file.stem != "__main__")
    modules = {name: importlib.import_module(f"bench.{name}") for name in names}
    return {name: module.rows for name, module in modules.items() if hasattr(module, "rows")}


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


def _write(name: str, rows: list[Row]) -> None:
    """Replace the first table in the section of a benchmark, or add one."""
    page = _HERE.parent / "docs/benchmarks.md"
    lines = "".join(f"{line}\n" for line in table(f"at load {os.getloadavg()[0]:.0f}", rows))
    section = re.compile(rf"^(## {name}:.*\n(?:\n*[^|#\n].*\n)*)(?:\n(?:\|.*\n)+)?", re.MULTILINE)
    text, count = section.subn(lambda found: f"{found[1]}\n{lines}", page.read_text("utf-8"))
    if not count:
        raise SystemExit(f"{page} has no section `## {name}: ...`")
    page.write_text(text, "utf-8")


def main() -> None:
    """Run the named benchmarks, or all."""
    known = benches()
    parser = argparse.ArgumentParser(prog="python -m bench", description=__doc__)
    parser.add_argument("names", nargs="*", metavar="NAME", help=", ".join(known))
    parser.add_argument("--json", action="store_true", help="print one JSON document instead of tables")
    parser.add_argument("--write", action="store_true", help="also replace the tables in docs/benchmarks.md")
    chosen = parser.parse_args()
    if unknown := [name for name in chosen.names if name not in known]:
        parser.error(f"no bench {unknown[0]!r}; there are {', '.join(known)}")
    names = chosen.names or list(known)
    document = {"machine": machine()}
    if not chosen.json:
        print(", ".join(f"{key} {value}" for key, value in document["machine"].items()))
    for name in names:
        rows = list(known[name]())
        document[name] = msgspec.to_builtins(rows)
        if chosen.write:
            _write(name, rows)
        if not chosen.json:
            print("", *table(name, rows), sep="\n", flush=True)
    if chosen.json:
        print(json.dumps(document, indent=2))


if __name__ == "__main__":
    main()
