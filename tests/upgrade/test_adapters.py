"""Functions of release 0.2 that the list of problems replaced still answer."""

from msgspec.structs import replace

from pathfleet.cli.remarks import remarks
from pathfleet.core.alerts.conditions import of_causes
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.fabric.document import CauseEntry
from pathfleet.core.matrix.matrix import AgedCell, Document, Lun, NodeRow, State, without_explained_flags

SWITCH = CauseEntry("switch:A/1", "switch", "down", True, "warning", "t", "e", "r", 1, nodes=("a",), luns=("w",))
CELL = AgedCell(State.DEGRADED, 1, 2, "a path failed", ("single-domain",))
MATRIX = Document([Lun("w", None, State.DEGRADED, nodes={"a": CELL})], [NodeRow("a", True, "running")])


def test_causes_become_conditions():
    causes = [SWITCH, replace(SWITCH, id="report:a", kind="report")]
    found = of_causes(causes, [Mute("node-not-reporting", 9, "")])
    assert [(each.id, each.delay, each.muted) for each in found] == [(SWITCH.id, 120, False), ("report:a", 120, True)]


def test_a_state_without_a_cause_is_a_remark():
    assert remarks(MATRIX)[0].word == "degraded"


def test_only_a_cause_explains_a_flag():
    assert without_explained_flags(MATRIX) == MATRIX
    assert without_explained_flags(replace(MATRIX, causes=(SWITCH,))).luns[0].nodes["a"].flags == ()
