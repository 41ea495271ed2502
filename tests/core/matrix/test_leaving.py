from __future__ import annotations

import pytest

from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.matrix.leaving import Demand, Leaving, fate
from pathfleet.core.report.notes import Notes


@pytest.mark.parametrize(
    ("lun", "found"),
    [
        pytest.param(Leaving(), "lost", id="no evidence"),
        pytest.param(Leaving(had_path=True), "released", id="removed with a working path"),
        pytest.param(Leaving(kept_disks=True), "released", id="its disks still work"),
        pytest.param(Leaving(had_path=False, kept_disks=True), "lost", id="its disks returned after the loss"),
        pytest.param(Leaving(is_used=False), "lost", id="unused"),
        pytest.param(Leaving(is_detached=True, is_used=False), "released", id="detached and unused"),
        pytest.param(Leaving(is_detached=True), "lost", id="detached with unknown users"),
        pytest.param(Leaving(is_on_demand=True, is_used=False), "released", id="on demand and unused"),
        pytest.param(Leaving(is_on_demand=True, is_used=True), "lost", id="on demand and used"),
        pytest.param(Leaving(is_on_demand=True), "lost", id="on demand with unknown users"),
    ],
)
def test_a_lun_that_left_is_lost_without_evidence_of_a_release(lun, found):
    assert fate(lun) == found


@pytest.mark.parametrize(
    ("target", "expected", "covered"),
    [
        pytest.param("0x1", {}, True, id="declared array"),
        pytest.param("0x2", {}, False, id="another array"),
        pytest.param("0x1", {"w": Expected(frozenset({"n1"}))}, False, id="expected here"),
        pytest.param("0x1", {"w": Expected(frozenset({"n2"}))}, True, id="expected elsewhere"),
    ],
)
def test_a_lun_of_a_declared_array_comes_on_demand_unless_a_file_expects_it(target, expected, covered):
    notes = Notes(arrays={"0x1": "a", "0x2": "b"}, on_demand=("array:a",))
    assert Demand(notes, expected).covers("n1", "w", [target]) is covered
