"""Released names that moved, or that newer code replaced, still answer."""

import subprocess
import sys
from importlib import import_module

import pytest
from msgspec.structs import replace

from pathfleet._released import MOVED
from pathfleet.cli.remarks import remarks
from pathfleet.core.alerts.conditions import of_causes
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.fabric.document import CauseEntry
from pathfleet.core.matrix.matrix import AgedCell, Document, Lun, NodeRow, State, without_explained_flags

SWITCH = CauseEntry("switch:A/1", "switch", "down", True, "warning", "t", "e", "r", 1, nodes=("a",), luns=("w",))
CELL = AgedCell(State.DEGRADED, 1, 2, "a path failed", ("single-domain",))
MATRIX = Document([Lun("w", None, State.DEGRADED, nodes={"a": CELL})], [NodeRow("a", True, "running")])


@pytest.mark.parametrize("row", MOVED)
def test_a_star_imports_a_moved_name_beside_those_that_stayed(row):
    module, _, name = f"pathfleet.{row}".partition(":")
    imported = {}
    exec(f"from {module} import *", imported)
    held = {each for each in vars(import_module(module)) if not each.startswith("_")}
    assert name not in held
    # a module that lists its exports has always given only those
    assert imported.keys() >= {*vars(import_module(module)).get("__all__", (name, *held))}


def test_another_name_is_still_unknown():
    with pytest.raises(AttributeError, match=r"'pathfleet\.cli\.remarks' has no attribute 'Explained'"):
        _ = import_module("pathfleet.cli.remarks").Explained


def test_an_adapter_loads_only_when_its_name_is_used():
    loaded = "print([each.split('.')[2] for each in sys.modules if each.startswith('pathfleet._released.')])"
    code = f"import sys, pathfleet.cli.remarks as old; {loaded}; old.Remark; {loaded}"
    printed = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert printed.splitlines() == ["['modules']", "['modules', 'matrix']"]


def test_causes_become_conditions():
    causes = [SWITCH, replace(SWITCH, id="report:a", kind="report")]
    found = of_causes(causes, [Mute("node-not-reporting", 9, "")])
    assert [(each.id, each.delay, each.muted) for each in found] == [(SWITCH.id, 120, False), ("report:a", 120, True)]


def test_a_state_without_a_cause_is_a_remark():
    assert remarks(MATRIX)[0].word == "degraded"


def test_only_a_cause_explains_a_flag():
    assert without_explained_flags(MATRIX) == MATRIX
    assert without_explained_flags(replace(MATRIX, causes=(SWITCH,))).luns[0].nodes["a"].flags == ()
