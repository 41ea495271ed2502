"""The state of a `Fabric`: what an update keeps, what a copy shares, and what callers can set or override."""

import weakref
from copy import copy

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.successor import CLOSED
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.fabric.windows import Window
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import NotFound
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
    assert [node for node in HOSTS if after.testimonies[node] is not before.testimonies[node]] == ["pve1"]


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
    updated.forgotten = {"pve9": True}
    updated.follow(columns(values([PORT]), "pve2"), NOW + 1)
    assert answers(updated) != before
    assert answers(fabric) == before
    assert fabric.causes(NOW) is before[0]


def test_an_update_frees_the_earlier_state():
    fabric = during_work()
    answers(fabric)
    earlier = [weakref.ref(state) for state in (fabric, fabric._snapshot.nodes, fabric._snapshot.maintenance)]
    fabric = copy(fabric)
    fabric.follow(columns(values([PORT])), NOW + 1)
    answers(fabric)
    assert [reference() for reference in earlier] == [None, None, None]


@pytest.mark.parametrize(
    ("attribute", "value"),
    [
        ("trouble", "EXAMPLE"),
        ("windows_trouble", "EXAMPLE"),
        ("forgotten", {"EXAMPLE": True}),
        ("last_users", {"pve9": ("EXAMPLE",)}),
    ],
)
def test_a_set_attribute_counts_without_an_update(attribute, value):
    fabric = during_work()
    assert "EXAMPLE" not in repr(fabric.impact(["switch:A/1"]))
    setattr(fabric, attribute, value)
    assert "EXAMPLE" in repr(fabric.impact(["switch:A/1"]))


def test_overridden_names_reach_causes_and_titles():
    class Renamed(Fabric):
        @property
        def names(self):
            return replace(super().names, own={"fabric:A": "Left"})

    fabric = during_work(Renamed)
    assert "Left" in fabric.causes(NOW).causes[0].title
    assert "Left" in fabric.as_if_open(["fabric:A"], 60, NOW).subject


def test_overridden_causes_reach_the_changes():
    class Filtered(Fabric):
        def causes(self, now):
            return replace(super().causes(now), causes=())

    assert Filtered().follow(columns(values([SWITCH])), NOW) == ((), ())
    assert during_work(Filtered).impact(["fabric:B"]) != during_work().impact(["fabric:B"])


def test_an_overridden_lookup_reaches_impact_and_windows():
    class WithRacks(Fabric):
        parts_command = "racks list"

        def named(self, name):  # as release 0.4 had it
            return super().named("node:pve2" if name == "rack" else name)

    fabric = during_work(WithRacks)
    assert fabric.impact(["rack"]).components == ("node:pve2",)
    assert "pve2" in fabric.as_if_open(["rack"], 60, NOW).subject
    with pytest.raises(NotFound, match="racks list"):
        fabric.impact(["nothing"])


def test_an_overridden_effect_reaches_impact_and_open_windows():
    class Frozen(Fabric):
        def effect(self, components, **options):
            return replace(super().effect(components, **options), answer="no", reason="changes are frozen")

    fabric = during_work(Frozen)
    assert fabric.impact(["node:pve2"]).answer == "no"
    assert [number for number, _ in fabric.rechecked.unsafe] == [1]


@pytest.mark.parametrize(
    ("member", "override", "question", "answer"),
    [
        ("unknown", ("pve2",), lambda fabric: fabric.causes(NOW).unknown, ("pve2",)),
        ("unknown", ("pve2",), lambda fabric: fabric.impact(["fabric:A"]).answer, "cannot-tell"),
        ("is_store_lost", True, lambda fabric: fabric.impact(["fabric:A"]).answer, "cannot-tell"),
        ("planned", Planned(), lambda fabric: fabric.all_windows(), []),
        ("own_names", {"fabric:A": "Left"}, lambda fabric: fabric.names.fabric("A"), "Left"),
        ("successor", lambda *_: "fabric:B", lambda fabric: fabric.unresolved("switch:B/2"), CLOSED),
    ],
)
def test_an_override_reaches_the_answers_that_build_on_it(member, override, question, answer):
    assert question(during_work()) != answer
    assert question(during_work(type("Custom", (Fabric,), {member: override}))) == answer
