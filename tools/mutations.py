"""Plant a seeded sample of small bugs, one at a time, and run the nearest quick tests: `make mutations`.

Cosmic Ray makes the mutations. They change a copy of the source, never the checkout.
"""

import argparse
import ast
import difflib
import os
import shutil
import subprocess
import sys
from collections.abc import Iterator
from dataclasses import dataclass
from itertools import islice
from pathlib import Path
from random import Random
from tempfile import TemporaryDirectory

from cosmic_ray.ast import ast_nodes, get_ast
from cosmic_ray.mutating import mutate_code
from cosmic_ray.plugins import get_operator

REPOSITORY = Path(__file__).parents[1]
SOURCE, TESTS = REPOSITORY / "src/pathfleet", REPOSITORY / "tests"

#: The modules that decide, and their nearest tests. Both are patterns.
NEAREST = {
    # health
    "core/maps/health.py": "core/maps/**/test_*.py",
    "core/maps/nvme.py": "core/maps/**/test_*.py",
    "core/maps/siblings.py": "core/maps/**/test_*.py",
    "core/maps/stalls.py": "core/maps/**/test_*.py",
    "core/matrix/*.py": "core/matrix/**/test_*.py",
    "core/view/summary.py": "core/view/**/test_*.py",
    "core/doctor/io_errors/unchecked_users.py": "core/io_errors/**/test_*.py",
    # causes, impact and windows
    "core/fabric/*/*.py": "core/fabric/**/test_*.py",
    # alerts
    "core/alerts/*.py": "core/alerts/**/test_*.py",
    "core/alerts/text/*.py": "core/alerts/**/test_*.py",
    "cluster/alerts/sender.py": "cluster/alerts/**/test_*.py",
    "cluster/alerts/store_failure.py": "cluster/alerts/**/test_*.py",
    "cluster/alerts/node_*.py": "cluster/alerts/**/test_*.py",
    # guards
    "cluster/storage/guard.py": "cluster/storage/test_guard.py",
    "cluster/storage/in_use.py": "cluster/storage/test_in_use.py",
    "executor/storage/*_tasks.py": "executor/**/test_*.py",
    "executor/config/stranded_maps.py": "executor/**/test_*.py",
    # rollback
    "executor/config/apply.py": "executor/**/test_*.py",
    "executor/config/verify.py": "executor/**/test_*.py",
    "cluster/platform/proxmox_change.py": "cluster/platform/test_proxmox_*.py",
}
#: Slips that people make. Most other operators, such as `+` to `<<`, fail at once and would flatter the tests.
OPERATORS = (
    *("AddNot", "ReplaceUnaryOperator_Delete_Not", "ReplaceAndWithOr", "ReplaceOrWithAnd"),
    *("ReplaceTrueWithFalse", "ReplaceFalseWithTrue", "ReplaceBreakWithContinue", "ReplaceContinueWithBreak"),
    *(f"ReplaceBinaryOperator_{pair}" for pair in ("Add_Sub", "Sub_Add", "BitAnd_BitOr")),
    *(f"ReplaceComparisonOperator_{pair}" for pair in ("Lt_LtE", "LtE_Lt", "Gt_GtE", "GtE_Gt")),
    *(f"ReplaceComparisonOperator_{pair}" for pair in ("Eq_NotEq", "NotEq_Eq", "Is_IsNot", "IsNot_Is")),
)
#: A mutation that makes a test hang for this long is caught.
HUNG_SECONDS = 60


@dataclass(frozen=True)
class Mutation:
    """One use of an operator in a module. `tests`: the pattern of its nearest tests."""

    module: Path
    line: int
    operator: str
    occurrence: int
    tests: str

    def applied(self) -> str:
        """Return the text of the module with this mutation."""
        operator = get_operator(f"core/{self.operator}")()
        return mutate_code((SOURCE / self.module).read_text(), operator, self.occurrence)

    def compiles(self) -> bool:
        """Return whether the result is Python. `not` before `x := y` is not, and any test would catch it."""
        try:
            ast.parse(self.applied())
        except SyntaxError:
            return False
        return True


def mutations_of(module: Path, tests: str) -> Iterator[Mutation]:
    """Yield all mutations of a module, except those of the options of a class, such as `frozen=True`."""
    text = (SOURCE / module).read_text()
    lines, nodes = text.splitlines(), list(ast_nodes(get_ast(text)))
    for name in OPERATORS:
        operator = get_operator(f"core/{name}")()
        starts = [start for node in nodes for start, _ in operator.mutation_positions(node)]
        for occurrence, (line, _) in enumerate(starts):
            if not lines[line - 1].startswith(("class ", "@dataclass", "if TYPE_CHECKING")):
                yield Mutation(module, line, name, occurrence, tests)


def all_mutations() -> Iterator[Mutation]:
    """Yield the mutations of all modules, always in the same order."""
    for pattern, tests in NEAREST.items():
        for file in sorted(SOURCE.glob(pattern)):
            yield from mutations_of(file.relative_to(SOURCE), tests)


def run_tests(copy: Path, files: list[Path]) -> subprocess.CompletedProcess[str]:
    """Run the quick tests of some files with the copy of the source, until the first failure."""
    options = [
        "-xq",
        "-m",
        "(quick or not system) and not real",
        f"--timeout={HUNG_SECONDS}",
        "-p",
        "no:cacheprovider",
    ]
    command = [REPOSITORY / ".venv/bin/pytest", *options, *files]
    environment = {**os.environ, "PYTHONPATH": str(copy.parent)}
    return subprocess.run(command, cwd=REPOSITORY, env=environment, capture_output=True, text=True, check=False)


def replace_module(file: Path, text: str) -> None:
    """Write a module, and remove its bytecode, which Python would keep for the same size and second."""
    file.write_text(text)
    for compiled in file.parent.glob(f"__pycache__/{file.stem}.*"):
        compiled.unlink()


def is_caught(copy: Path, mutation: Mutation) -> bool:
    """Try a mutation. Print the test that caught it, or else the change."""
    file = copy / mutation.module
    original = file.read_text()
    mutated = mutation.applied()
    namesakes_first = sorted(TESTS.glob(mutation.tests), key=lambda test: (file.stem not in test.stem, test))
    replace_module(file, mutated)
    result = run_tests(copy, namesakes_first)
    replace_module(file, original)
    if result.returncode:
        verdict = "caught"
        details = [line for line in result.stdout.splitlines() if line.startswith(("FAILED ", "ERROR tests"))]
    else:
        verdict = "SURVIVED"
        details = [line for line in difflib.ndiff(original.splitlines(), mutated.splitlines()) if line[0] in "+-"]
    print(f"{verdict} {mutation.module}:{mutation.line} {mutation.operator}", *details, sep="\n    ", flush=True)
    return result.returncode != 0


def main() -> None:
    """Draw a sample, check that its tests pass without a mutation, and try each one."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", type=int)
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--below", default="", help="only this folder, such as core/fabric")
    options = parser.parse_args()
    population = [mutation for mutation in all_mutations() if mutation.module.is_relative_to(options.below)]
    if not 0 < options.count <= len(population):
        parser.error(f"the count must be from 1 to {len(population)}")
    Random(options.seed).shuffle(population)
    sample = list(islice(filter(Mutation.compiles, population), options.count))
    with TemporaryDirectory() as directory:
        copy = shutil.copytree(SOURCE, Path(directory, "pathfleet"))
        unchanged = run_tests(copy, sorted({file for mutation in sample for file in TESTS.glob(mutation.tests)}))
        if unchanged.returncode:
            sys.exit(f"{unchanged.stdout}{unchanged.stderr}the tests fail without a mutation")
        caught = sum(is_caught(copy, mutation) for mutation in sample)
    print(f"{caught} of {len(sample)} caught; seed {options.seed} drew them from {len(population)}")


if __name__ == "__main__":
    main()
