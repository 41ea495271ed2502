"""Names and letters that admins give."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.answers.edit_plans import plan_edit
from pathfleet.core.fabric.causes.flapping import KEPT_SECONDS
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report import notes
from pathfleet.core.report.fabric import Outage
from pathfleet.core.report.notes import Notes
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import BadRequest, NotFound
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed

NODES = [node("n1", fc())]


@pytest.mark.parametrize(
    ("component", "name", "error"),
    [
        ("node:n1", "left", "cannot have a name"),
        ("fabric:A", "12", "looks like an id"),
        ("fabric:A", "--all", "looks like an id"),
        ("fabric:A", "Switch:left", "looks like an id"),
        ("mpatha", "lun:data", "looks like an id"),
        ("fabric:A", "c", "is a letter"),
        ("fabric:A", "n1", "stands for node:n1"),
        ("mpatha", "mpathb", "stands for lun:wwid2"),
    ],
)
def test_an_ambiguous_name_is_refused(component, name, error):
    with pytest.raises(BadRequest, match=error):
        edits.named(build(NODES), component, name, [("wwid1", "mpatha"), ("wwid2", "mpathb")])


@pytest.mark.parametrize(("before", "after"), [("switch:A/1", "switch:B/1"), ("fabric:B", "fabric:A")])
def test_a_name_stays_with_its_part_when_fabrics_swap_letters(before, after):
    stored = edits.named(build(NODES), before, "left")
    assert edits.lettered(build(NODES, notes=stored), "a", "b").names == {after: "left"}


LUNS = [("wwid1", "mpatha")]


def three_arrays(**stored):
    return build([node(f"n{name}", fc(array=name), {name: "uuuu"}) for name in "xyz"], Notes(**stored))


@pytest.mark.parametrize(
    ("edit", "arguments", "error"),
    [
        (edits.lettered, ("A", "ABC"), "not one or two letters"),
        (edits.lettered, ("node:nx", "C"), "is no fabric"),
        (edits.on_demand, ("fabric:A",), "neither `cluster` nor an array"),
        (edits.named, ("x", "Cluster"), "looks like an id"),
    ],
)
def test_an_edit_that_makes_no_sense_is_refused(edit, arguments, error):
    with pytest.raises(BadRequest, match=error):
        edit(three_arrays(), *arguments)


def test_joined_arrays_stay_together():
    graph = three_arrays(joined={"z": "y", "v": "w"})
    assert edits.joined(graph, ["x", "y"]).joined == {"y": "x", "z": "x", "v": "w"}
    assert edits.split(graph, "y").joined == {"v": "w"}


def test_joined_controllers_stay_together():
    left = ("controller:x/1", "controller:y/1")
    right = ("controller:x/2", "controller:y/2")
    graph = three_arrays(controllers=(left, right))
    assert edits.joined(graph, [left[0], "controller:z/1"]).controllers == (right, (*left, "controller:z/1"))
    assert edits.split(graph, left[0]).controllers == (right,)


def test_a_swap_of_letters_leaves_other_names():
    names = {"array:A": "big", "fabric:C": "old"}
    assert edits.lettered(three_arrays(names=names), "A", "B").names == names


@pytest.mark.parametrize(
    ("component", "name", "names"),
    [
        pytest.param("Cluster", "eu", {"array:gone": "big", "cluster": "eu"}, id="the cluster"),
        pytest.param("x", "big", {"array:x": "big"}, id="a replacement"),
        pytest.param("x", "mpatha", {"array:gone": "big", "array:x": "mpatha"}, id="a part like an alias"),
        pytest.param("mpatha", "data", {"array:gone": "big", "lun:wwid1": "data"}, id="a LUN"),
    ],
)
def test_a_free_name_is_given(component, name, names):
    assert edits.named(three_arrays(names={"array:gone": "big"}), component, name, LUNS).names == names


@pytest.mark.parametrize(
    ("component", "owner"),
    [
        ("array:gone", "array:gone"),
        ("big", "array:gone"),
        ("wwid9", "lun:wwid9"),
    ],
)
def test_the_name_of_something_that_is_gone_can_be_removed(component, owner):
    names = {"array:gone": "big", "lun:wwid9": "data"}
    assert set(edits.unnamed(three_arrays(names=names), component).names) == set(names) - {owner}


@pytest.mark.parametrize(
    ("component", "hint"),
    [
        ("mpathaa", "did you mean"),
        ("qqq", "status --all"),
    ],
)
def test_an_unknown_owner_of_a_name_gets_a_hint(component, hint):
    with pytest.raises(NotFound, match=hint):
        edits.named(build(NODES), component, "data", LUNS)


def test_luns_on_demand_are_declared_for_an_array_or_the_cluster():
    graph = three_arrays(on_demand=("array:gone",))
    assert edits.on_demand(graph, "x").on_demand == ("array:gone", "array:x")
    assert edits.on_demand(graph, "cluster").on_demand == ("array:gone", "cluster")
    assert edits.on_demand(graph, "gone", undo=True).on_demand == ()


def planned(graph, edit, *arguments, namesake=None, **options):
    names = Names({}.get, {"x": "ACME Flash"}, {"array:y": "vault"})
    return plan_edit(graph.notes, edit(graph, *arguments, **options), names, lambda *_: namesake)


@pytest.mark.parametrize(
    ("edit", "arguments"),
    [
        (edits.joined, (["x", "array:x"],)),
        (edits.joined, (["controller:x/1"] * 2,)),
        (edits.split, ("x",)),
        (edits.split, ("controller:x/1",)),
        (edits.unnamed, ("a-former-name",)),
        (edits.lettered, ("A", "A")),
    ],
)
def test_an_edit_that_is_done_is_no_change(edit, arguments):
    assert planned(three_arrays(), edit, *arguments).no_change


@pytest.mark.parametrize(
    ("edit", "arguments", "change"),
    [
        (edits.lettered, ("A", "Z"), "fabric A becomes fabric Z"),
        (edits.joined, (["x", "y"],), "treat array vault as a part of array ACME Flash"),
        (edits.named, ("x", "left"), "give array:x the name left"),
        (edits.on_demand, ("x",), "expect the LUNs of array:x only while something uses them"),
        (edits.replaced, ("x", 5), "stop counting the past losses of array:x"),
    ],
)
def test_the_plan_of_an_edit_names_it_and_asks_nothing(edit, arguments, change):
    plan = planned(three_arrays(), edit, *arguments)
    assert (plan.changes, plan.question) == ((change,), None)


def test_a_name_that_stands_for_another_lun_too_asks():
    plan = planned(three_arrays(), edits.named, "wwid1", "data", LUNS, namesake="data is a storage")
    assert plan.warnings == ("data is a storage",)
    assert plan.question


@pytest.mark.parametrize(
    ("connection", "start", "replaced_at"),
    [
        pytest.param(0, NOW - 9, NOW, id="an earlier outage"),
        pytest.param(0, NOW + STALE, NOW + STALE, id="a clock that is ahead"),
        pytest.param(0, NOW + STALE + 1, NOW, id="a clock that is far ahead"),
        pytest.param(2, NOW + 9, NOW, id="another port"),
    ],
)
def test_a_replacement_covers_all_outages_so_far(connection, start, replaced_at):
    reported = node("n1", fc(), outages=(Outage((connection,), start, start + 1),))
    graph = build([replace(reported, report=replace(reported.report, time=start + 1))])
    assert edits.replaced(graph, PORT_A, NOW).replaced == {PORT_A: replaced_at}


@pytest.mark.parametrize(("start", "replaced_at"), [(NOW - 9, NOW - 9), (NOW - 8, NOW)], ids=["repeat", "new loss"])
def test_a_second_replacement_changes_something_only_after_a_further_outage(start, replaced_at):
    graph = build([node("n1", fc(), outages=(Outage((0,), start, start + 1),))], Notes(replaced={PORT_A: NOW - 9}))
    assert edits.replaced(graph, PORT_A, NOW).replaced == {PORT_A: replaced_at}


def test_a_replacement_is_forgotten_in_time_or_on_request():
    graph = build(NODES, Notes(replaced={"fabric:A": NOW - KEPT_SECONDS, PORT_B: NOW - 1}))
    assert edits.replaced(graph, PORT_A, NOW).replaced == {PORT_A: NOW, PORT_B: NOW - 1}
    assert edits.not_replaced(graph, "fabric:A").replaced == {PORT_B: NOW - 1}


def test_new_ids_are_stored_once():
    fabric = followed(column())
    assert fabric.has_new_ids
    fabric.note(notes.encode(fabric.graph(fabric.stored_notes).notes))
    assert not fabric.has_new_ids
