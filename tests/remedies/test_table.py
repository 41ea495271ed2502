"""Each command that a remedy can print has one row, and each row is true."""

from pathlib import Path

import pytest

from pathfleet.core.doctor.rules import RULES
from tests.remedies.printed import commands_in, form_of, forms
from tests.remedies.table import InGuest, Own, rows

TESTS = Path(__file__).parents[1]
pytestmark = pytest.mark.xdist_group("printed-commands")


def test_each_command_has_one_row():
    listed = [form for form, _ in rows(object)]
    assert forms() - {*listed} == set(), "add a case or a row to tests/remedies/table.py"
    assert {*listed} - forms() == set(), "nothing prints these any more"
    assert len(listed) == len({*listed})


def test_the_list_has_the_commands_that_rules_assemble():
    texts = (f"{rule.remedy} {rule.for_nvme} {rule.without_agent} {rule.if_managed}" for rule in RULES)
    assert [line for text in texts for line in commands_in(text) if not form_of(line)] == []


def test_each_named_case_exists():
    for _, check in rows(InGuest):
        file, _, case = check.test.partition("::")
        name, _, variant = case.removesuffix("]").partition("[")
        before, definition, _ = (TESTS / "vm" / file).read_text().partition(f"def {name}(")
        decorators = before.rpartition("\n\n")[2]
        assert definition, check
        assert f'"{variant}"' in decorators if variant else "parametrize" not in decorators, check


def test_each_other_named_test_exists():
    for form, check in rows(Own):
        file, _, name = check.test.partition("::")
        source = (TESTS / file).read_text()
        assert f"def {name}(" in source, check
        assert form.split()[-1] in source, form


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("run `sg_reset -d /dev/sda` or `newtool fix`", [None, None]),
        ("run `multipathd del path sda`", [None]),
        ("set `no_path_retry 30` in `overrides`, and run `multipath -f data`", ["multipath -f …"]),
        ("run `echo 1 > /sys/block/sda/device/rescan`", ["echo 1 > /sys/block/…/device/rescan"]),
        ("run `pathfleet storage retire 36001 --node a`", ["pathfleet storage retire"]),
    ],
)
def test_a_new_command_fits_no_row(text, expected):
    assert [form_of(line) for line in commands_in(text)] == expected
