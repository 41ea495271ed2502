"""The state of a `Fabric`: what an update keeps, what a copy shares, and what callers can set."""

import weakref
from copy import copy

import pytest

from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.fabric.windows import Window
from pathfleet.core.wire.wire import STALE
from tests.core.fabric.published import HOSTS, NOW, PORT, SWITCH, columns, values


def during_work(kind=Fabric):
    """Return a SAN with a failed switch, and a window for a node."""
    fabric = kind()
    fabric.windows = (Window(1, ("node:pve4",), "pve4", NOW, NOW + 600, ""),)
    fabric.follow(columns(values([SWITCH])), NOW)
    return fabric


def answers(fabric):
    return fabric.causes(NOW), fabric.rechecked, fabric.document(with_answers=True), fabric.impact(["fabric:B"])


def test_only_a_changed_column_is_read_again():
    healthy = columns(values())
    before = Nodes().updated(healthy, NOW)
    assert before.updated(dict(healthy), NOW + 1) is before
    after = before.updated(healthy | {"pve1": columns(values([PORT]))["pve1"]}, NOW + 1)
    assert [node for node in HOSTS if after.hosts[node] is not before.hosts[node]] == ["pve1"]
    assert [node for node in HOSTS if after.reported_connections[node] is not before.reported_connections[node]] == [
        "pve1"
    ]


def test_the_connections_of_an_unchanged_column_become_stale():
    healthy = columns(values())
    nodes = Nodes().updated(healthy, NOW)
    assert [nodes.updated(healthy, NOW + age).unknown for age in (STALE, STALE + 1)] == [(), HOSTS]


def test_results_outlive_an_idle_update_of_a_copy():
    fabric = during_work()
    updated = copy(fabric)
    updated.follow(columns(values([SWITCH])), NOW + 1)
    assert updated.causes(NOW + 1) is fabric.causes(NOW)
    assert updated.planned is fabric.planned


def test_a_copy_does_not_disturb_the_original():
    fabric = during_work()
    before = answers(fabric)
    updated = copy(fabric)
    updated.plan(b"{")
    updated.follow(columns(values([PORT]), "pve2"), NOW + 1, SanInputs(forgotten={"pve9": True}))
    assert answers(updated) != before
    assert answers(fabric) == before
    assert fabric.causes(NOW) is before[0]


def test_an_update_frees_the_earlier_state():
    fabric = during_work()
    answers(fabric)
    earlier = [weakref.ref(state) for state in (fabric, fabric.san_state.nodes, fabric.san_state.maintenance)]
    fabric = copy(fabric)
    fabric.follow(columns(values([PORT])), NOW + 1)
    answers(fabric)
    assert [reference() for reference in earlier] == [None, None, None]


@pytest.mark.parametrize(("read", "trouble"), [("note", "trouble"), ("plan", "windows_trouble")])
def test_a_damaged_file_counts_without_an_update(read, trouble):
    fabric = during_work()
    before = repr(fabric.impact(["switch:A/1"]))
    getattr(fabric, read)(b"{")
    assert getattr(fabric, trouble) not in before
    assert getattr(fabric, trouble) in repr(fabric.impact(["switch:A/1"]))


@pytest.mark.parametrize(
    "inputs", [SanInputs(forgotten={"EXAMPLE": True}), SanInputs(last_users={"pve9": ("EXAMPLE",)})]
)
def test_new_inputs_count_although_no_column_has_changed(inputs):
    fabric = during_work()
    assert "EXAMPLE" not in repr(fabric.impact(["switch:A/1"]))
    fabric.follow(fabric.columns, NOW, inputs)
    assert "EXAMPLE" in repr(fabric.impact(["switch:A/1"]))
