"""`make test-real`, with parts that take no time."""

import re
import subprocess

import yaml

from tests import real_parts
from tests.levels import REAL_FOLDERS

MAKEFILE = """
test-real: $(PART)
good:
\techo >> runs; echo '=== 2 passed in 0.1s ==='
flaky:
\ttest -e repaired; code=$$?; echo '=== 1 passed in 0.1s ==='; exit $$code
skipped:
\techo '=== 3 skipped in 0.1s ==='
writer:
\techo '=== 1 passed in 0.1s ===' | timeout 30 tee pipe
reader:
\ttimeout 30 cat pipe
"""


def passed(directory, *parts, processors=1):
    (directory / "Makefile").write_text(MAKEFILE)
    results = real_parts.run(directory, dict.fromkeys(parts, 1), directory / "results", processors)
    return [line.split()[0] for line in real_parts.table(results) if line.split()[1] == "passed"]


def test_it_goes_on_after_a_failure_and_then_repeats_only_that(tmp_path):
    assert passed(tmp_path, "flaky", "good") == ["good"]

    (tmp_path / "repaired").touch()

    assert passed(tmp_path, "flaky", "good") == ["flaky", "good"]
    assert (tmp_path / "runs").read_text() == "\n"


def test_a_part_that_skips_all_its_tests_has_not_passed(tmp_path):
    assert passed(tmp_path, "skipped") == []


def test_parts_overlap_if_the_processors_allow_it(tmp_path):
    subprocess.run(["mkfifo", tmp_path / "pipe"], check=True)

    assert passed(tmp_path, "writer", "reader", processors=2) == ["writer", "reader"]


def test_an_edit_makes_another_source_and_an_ignored_file_does_not(tmp_path):
    subprocess.run(["git", "init", "-q", tmp_path], check=True)
    sources = []
    for name, text in ((".gitignore", "built"), ("built", "a"), ("code", "a"), ("code", "b")):
        (tmp_path / name).write_text(text)
        sources.append(real_parts.source_of(tmp_path))

    assert [*map(sources.index, sources)] == [0, 0, 2, 3]


def test_the_manual_lists_every_part():
    page = (real_parts.REPOSITORY / "docs/development/tests.md").read_text()

    assert {*re.findall(r"(?m)^\| `([a-z]+)` \|", page)} == {*real_parts.PARTS}


def test_the_weekly_workflow_runs_every_part():
    workflow = yaml.safe_load((real_parts.REPOSITORY / ".github/workflows/weekly.yml").read_text())

    assert workflow["jobs"]["real"]["strategy"]["matrix"]["part"] == sorted(real_parts.PARTS)


def test_each_file_with_real_tests_belongs_to_a_part():
    def is_in(part, name):
        ignored = re.findall(r"--ignore (\S+)", part.options)
        return name.startswith(part.tests) and name not in ignored

    without_part = []
    for file in (real_parts.REPOSITORY / "tests").rglob("test_*.py"):
        name = str(file.relative_to(real_parts.REPOSITORY))
        is_real = name.removeprefix("tests/").startswith(REAL_FOLDERS) or re.search(r"mark\.real\b", file.read_text())
        if is_real and not any(is_in(part, name) for part in real_parts.PARTS.values()):
            without_part.append(name)

    assert without_part == []
