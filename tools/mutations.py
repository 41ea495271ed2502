"""Plant a seeded sample of small bugs, and count those that the quick tests catch: `make mutations`.

Cosmic Ray makes the bugs. They change a copy of the source, never the checkout. Each first meets its nearest tests.
The survivors then meet all quick tests together, and halving finds those that made a test fail.
"""

import argparse
import ast
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator, Sequence
from pathlib import Path
from random import Random
from tempfile import NamedTemporaryFile, TemporaryDirectory
from typing import NamedTuple

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.plugins import get_operator

REPOSITORY = Path(__file__).parents[1]
SOURCE = REPOSITORY / "src/pathfleet"

#: Patterns of the modules that decide. Each area gets the same share of the bugs.
AREAS = {
    "rules": ("core/doctor/rules/**/*.py",),
    "guards": (
        "cluster/change/consent.py",
        "cluster/storage/guard.py",
        "cluster/storage/in_use.py",
        "cluster/storage/retire_plan.py",
        "cluster/storage/stranding.py",
        "cluster/config/map_users.py",
        "executor/storage/*_tasks.py",
        "executor/config/stranded_maps.py",
        "executor/config/verify.py",
    ),
    "alerts": ("core/alerts/**/*.py", "cluster/alerts/*.py"),
    "agent": ("agent/**/*.py",),
}
#: Slips that people make. Most other operators, such as `+` to `<<`, fail at once and would flatter the tests.
OPERATORS = (
    *("AddNot", "ReplaceUnaryOperator_Delete_Not", "ReplaceAndWithOr", "ReplaceOrWithAnd"),
    *("ReplaceTrueWithFalse", "ReplaceFalseWithTrue", "ReplaceBreakWithContinue", "ReplaceContinueWithBreak"),
    *(f"ReplaceBinaryOperator_{pair}" for pair in ("Add_Sub", "Sub_Add", "BitAnd_BitOr")),
    *(f"ReplaceComparisonOperator_{pair}" for pair in ("Lt_LtE", "LtE_Lt", "Gt_GtE", "GtE_Gt")),
    *(f"ReplaceComparisonOperator_{pair}" for pair in ("Eq_NotEq", "NotEq_Eq", "Is_IsNot", "IsNot_Is")),
)
QUICK = ("-m", "(quick or not system) and not real", "--timeout=60")


class Bug(NamedTuple):
    """Another text for one line of a module."""

    module: str
    line: int
    text: str


def places(module: Path) -> Iterator[tuple[Path, str, int]]:
    """Yield each use of an operator in a module, except in the options of a class, such as `frozen=True`."""
    text = module.read_text()
    lines = text.splitlines()
    nodes = list(ast_nodes(get_ast(text)))
    for name in OPERATORS:
        operator = get_operator(f"core/{name}")()
        starts = [start for node in nodes for start, _ in operator.mutation_positions(node)]
        for occurrence, (line, _) in enumerate(starts):
            if not lines[line - 1].startswith(("class ", "@dataclass", "if TYPE_CHECKING")):
                yield module, name, occurrence


def bug_at(module: Path, operator: str, occurrence: int) -> Bug | None:
    """Return None if the result is not Python, such as `not` before `x := y`. Any test would catch that."""
    original = module.read_text()
    mutated = mutate_code(original, get_operator(f"core/{operator}")(), occurrence)
    try:
        ast.parse(mutated)
    except SyntaxError:
        return None
    pairs = enumerate(zip(original.splitlines(), mutated.splitlines(), strict=False), 1)
    return next(Bug(str(module.relative_to(SOURCE)), line, new) for line, (old, new) in pairs if old != new)


def drawn(patterns: Sequence[str], count: int, seed: int) -> list[Bug]:
    """Return bugs in different lines of these modules."""
    modules = sorted(module for pattern in patterns for module in SOURCE.glob(pattern))
    population = [place for module in modules for place in places(module)]
    Random(seed).shuffle(population)
    bugs: dict[tuple[str, int], Bug] = {}
    while population and len(bugs) < count:
        if bug := bug_at(*population.pop()):
            bugs[bug.module, bug.line] = bug
    return list(bugs.values())


def nearest_tests(bug: Bug) -> list[str]:
    """Return the test files in the folder that mirrors that of the module, those with its name first."""
    module = Path(bug.module)
    folder = next(
        REPOSITORY / "tests" / parent for parent in module.parents if (REPOSITORY / "tests" / parent).is_dir()
    )
    files = sorted(folder.rglob("test_*.py"), key=lambda file: (module.stem not in file.stem, file))
    return [str(file.relative_to(REPOSITORY)) for file in files]


def failures(bugs: Sequence[Bug], arguments: Sequence[str]) -> list[str]:
    """Run pytest on a copy of the source with these bugs, and return the tests that fail."""
    with TemporaryDirectory() as directory, NamedTemporaryFile("r") as failed:
        copy = shutil.copytree(SOURCE, Path(directory, "pathfleet"))
        for bug in bugs:
            file = copy / bug.module
            lines = file.read_text().splitlines()
            lines[bug.line - 1] = bug.text
            file.write_text("\n".join(lines) + "\n")  # the new time outdates the bytecode
        environment = {**os.environ, "PYTHONPATH": directory, "PATHFLEET_FAILED_TESTS": failed.name}
        command = [REPOSITORY / ".venv/bin/pytest", "-q", "--tb=no", "-p", "no:cacheprovider", *arguments]
        ran = subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)
        tests = sorted({line.removeprefix("FAILED ") for line in failed.read().splitlines()})
    if ran.returncode and not tests:
        sys.exit(f"{ran.stdout}{ran.stderr}pytest could not run")
    return tests


def culprits(bugs: Sequence[Bug], failed: Sequence[str]) -> dict[Bug, str]:
    """Return each bug that alone makes one of the tests fail which fail with all of them, with such a test."""
    if not failed:
        return {}
    if len(bugs) == 1:
        return {bugs[0]: failed[0]}
    found: dict[Bug, str] = {}
    for half in bugs[: len(bugs) // 2], bugs[len(bugs) // 2 :]:
        until_first = ["-x"] if len(half) == 1 else []
        found |= culprits(half, failures(half, [*QUICK, *until_first, *failed]))
    return found


def main() -> None:
    """Draw a sample, check that the tests pass without it, and print what catches each bug."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--below", help="only this folder, such as core/fabric")
    options = parser.parse_args()
    areas = [(f"{options.below}/**/*.py",)] if options.below else list(AREAS.values())
    bugs = [bug for patterns in areas for bug in drawn(patterns, options.count // len(areas), options.seed)]
    all_quick_tests = [*QUICK, "-n", "auto", "--dist", "worksteal"]
    if failed := failures([], all_quick_tests):
        sys.exit(f"{failed[0]} fails without a bug")

    caught: dict[Bug, str] = {}
    for bug in bugs:
        caught |= culprits([bug], failures([bug], [*QUICK, "-x", *nearest_tests(bug)]))
    suspects = all_quick_tests
    while survivors := [bug for bug in bugs if bug not in caught]:
        failed = failures(survivors, suspects)
        found = culprits(survivors, failed)
        if not found:
            break
        caught |= found
        suspects = [*QUICK, *failed]  # one bug can hide another in the same test

    for bug in bugs:
        print(f"{bug.module}:{bug.line} {bug.text.strip()}\n    {caught.get(bug, 'SURVIVED')}")
    print(f"{len(caught)} of {len(bugs)} caught with seed {options.seed}")


if __name__ == "__main__":
    main()
