"""One decision answers for a single part and for the list of all parts."""

import pytest

from pathfleet.core.fabric.answers.verdict import decide
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report import node
from tests.core.fabric.published import NOW, PORT, SWITCH, columns, values


def followed(faults=(), silent=(), in_maintenance=(), store="sound"):
    fabric = Fabric()
    fabric.follow(columns(values()), NOW)
    if in_maintenance:
        fabric.windows = (fabric.completed(Window(1, tuple(in_maintenance), "", NOW, NOW + 600, "")),)
    if store == "damaged notes":
        fabric.note(b"{")
    if store == "damaged windows":
        fabric.plan(b"{")
    fabric.follow(columns(values(faults), *silent), NOW + 1, SanInputs(is_store_lost=store == "lost"))
    return fabric


@pytest.mark.parametrize(
    ("by_paths", "was_needed", "has_doubt", "answer"),
    [
        ("yes", False, False, "yes"),
        ("without-spare", False, False, "without-spare"),
        ("cannot-tell", False, False, "cannot-tell"),
        ("yes", False, True, "cannot-tell"),
        ("yes", True, False, "no"),
        ("cannot-tell", True, True, "no"),
        ("no", False, True, "no"),
    ],
)
def test_a_refusal_comes_before_a_doubt_and_that_before_a_permission(by_paths, was_needed, has_doubt, answer):
    assert decide(by_paths, was_needed=was_needed, has_doubt=has_doubt) == answer


@pytest.mark.parametrize("store", ["sound", "lost", "damaged notes", "damaged windows"])
@pytest.mark.parametrize("in_maintenance", [(), ["node:pve1"], ["switch:A/1"]], ids=str)
@pytest.mark.parametrize("silent", [(), ["pve1"]], ids=str)
@pytest.mark.parametrize("faults", [(), [PORT], [SWITCH]], ids=["healthy", "port", "switch"])
def test_the_list_agrees_with_the_answer_for_each_part(faults, silent, in_maintenance, store):
    fabric = followed(faults, silent, in_maintenance, store)
    listed = fabric.document(with_answers=True).answers
    assert listed
    assert listed == {part: fabric.effect([part]).answer for part in listed}


def test_both_doubt_a_part_that_a_silent_node_in_maintenance_needs_since_its_last_report():
    fabric = followed(in_maintenance=["node:pve1"])
    last_report = values()["pve1"]
    del last_report[node.KEY]  # so its users are unknown
    fabric.follow(columns(values([SWITCH]) | {"pve1": last_report}, "pve1"), NOW + 2)
    listed = fabric.document(with_answers=True).answers
    assert "cannot-tell" in listed.values()
    assert listed == {part: fabric.effect([part]).answer for part in listed}


@pytest.mark.parametrize(
    ("store", "silent", "part", "answer", "reason"),
    [
        ("lost", (), "node:pve2", "cannot-tell", "store is not available"),
        ("lost", ["pve1"], "fabric:A", "cannot-tell", "store is not available"),
        ("damaged notes", (), "fabric:A", "cannot-tell", "other letters"),
        ("damaged notes", ["pve1"], "fabric:A", "cannot-tell", "not report"),
        ("damaged notes", (), "node:pve2", "yes", ""),
    ],
)
def test_a_failure_of_the_store_is_the_reason_where_it_matters(store, silent, part, answer, reason):
    effect = followed(silent=silent, store=store).effect([part])
    assert effect.answer == answer
    assert reason in effect.reason
