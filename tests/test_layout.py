"""Modules are in folders by subject. Each test file can be read, changed and deleted alone, and a target runs it."""

import re
from pathlib import Path

from tests.real_parts import PARTS

TESTS = Path(__file__).parent
SOURCE = TESTS.parent / "src/pathfleet"
LAYERS = ("agent", "api", "cli", "cluster", "core", "executor", "features", "lab", "store", "system")
#: These refer to tests, not to their rigs: one repeats them on a fake store, and one lists them by threat.
ABOUT_OTHER_TESTS = {"test_fakes.py", "test_threat_model.py"}
IMPORT_OF_TESTS = re.compile(r"^\s*(from|import) tests\b.*\b(test_\w+|conftest)\b", re.MULTILINE)


def folders(top):
    return {file.parent for file in top.rglob("*.py")}


def test_each_module_of_a_layer_is_in_the_folder_of_a_subject():
    files = (file.relative_to(SOURCE / layer) for layer in LAYERS for file in (SOURCE / layer).rglob("*.py"))
    modules = [file for file in files if file.name not in ("__init__.py", "agent_parts.py")]

    assert [file for file in modules if not re.fullmatch(r"[a-z]\w+(/[a-z]\w*)+\.py", str(file))] == []


def test_no_folder_or_module_starts_with_an_underscore():
    assert [file for file in SOURCE.rglob("*.py") if re.search(r"/_[a-z]", f"/{file.relative_to(SOURCE)}")] == []


def test_a_folder_has_at_most_30_modules_and_says_what_belongs_there():
    for folder in folders(SOURCE):
        assert len([*folder.glob("[a-z]*.py")]) <= 30, folder
        assert (folder / "__init__.py").read_text().startswith('"""'), folder


def test_the_folders_of_tests_are_those_of_the_source():
    for layer in LAYERS:
        mirrored = {str(each.relative_to(SOURCE)) for each in folders(SOURCE / layer)}

        assert {str(each.relative_to(TESTS)) for each in folders(TESTS / layer)} - mirrored == set()


def test_shared_rigs_come_from_support_modules():
    importers = (file for file in TESTS.rglob("*.py") if IMPORT_OF_TESTS.search(file.read_text()))

    assert {str(file.relative_to(TESTS)) for file in importers} == ABOUT_OTHER_TESTS


def test_each_real_test_is_in_a_folder_that_a_target_runs():
    covered = {part.tests.removeprefix("tests/") for part in PARTS.values()}
    real = (file for file in TESTS.rglob("test_*.py") if re.search(r"mark\.real\b", file.read_text()))

    assert {str(file.parent.relative_to(TESTS)) for file in real} - covered == set()
