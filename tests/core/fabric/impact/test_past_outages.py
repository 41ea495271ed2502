import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.window_outages import WindowOutage
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report import notes
from tests.core.fabric.published import HOSTS, NOW, SWITCH, columns, values

OUTAGE = WindowOutage("no-path", ("pve1", "pve2"), ("3600a",), NOW - 90, NOW - 60)


def after_work(part, outage=OUTAGE, **fields):
    fabric = Fabric()
    fabric.follow(columns(values()), NOW)
    window = fabric.completed(Window(1, (part,), "", NOW - 100, NOW + 600, "", outages=(outage,)))
    return fabric.under((replace(records.closed(window, NOW - 10, None), **fields),), NOW)


def refused(fabric):
    """Return the parts that an outage forbids. The list of all parts must agree with each answer."""
    listed = fabric.document(with_answers=True).answers
    effects = {part: fabric.effect([part]) for part in listed}
    assert listed == {part: effect.answer for part, effect in effects.items()}
    assert all(effect.answer == "no" for effect in effects.values() if effect.past_outages)
    return {part for part, effect in effects.items() if effect.past_outages and not part.startswith("array:")}


def test_the_answer_names_the_outage_and_the_next_step():
    assert after_work("switch:A/1").impact(["switch:A/1"]).summary == (
        "No. During window 1 for switch 1 of fabric A, LUN 3600a had no path on pve1 and pve2; this work could"
        " repeat that, so first remove the cause, then run"
        " `pathfleet accept maintenance-outage:window-1 --decommission`."
    )
    assert after_work("switch:A/1").impact(["switch:B/2"]).summary.endswith("window-1 --decommission`.")


SWITCHES = {"switch:A/1", "fabric:A", "switch:B/2", "fabric:B"}
PARTS = after_work("fabric:A").parts


def of_kind(kind, node=None):
    return {part.id for part in PARTS.values() if part.kind == kind and node in (None, part.node)}


def hitting(node, **fields):
    """Return an outage of all LUNs of a node."""
    return replace(OUTAGE, nodes=(node,), luns=tuple(after_work("fabric:A").columns[node].maps), **fields)


@pytest.mark.parametrize(
    ("part", "forbidden"),
    [
        ("switch:A/1", SWITCHES),
        ("fabric:A", SWITCHES),
        ("node:pve3", {f"node:{host}" for host in HOSTS}),
    ],
)
def test_it_forbids_the_whole_round_of_work(part, forbidden):
    assert refused(after_work(part)) == forbidden


def test_it_forbids_the_other_controller_but_not_those_of_another_array():
    first = PARTS[min(of_kind("controller"))]
    of_array = {part for part in of_kind("controller") if PARTS[part].of == first.of}
    assert len(of_array) == 2
    assert refused(after_work(first.id)) & of_kind("controller") == of_array


def test_it_forbids_what_carries_the_same_luns_on_the_same_nodes():
    forbidden = refused(after_work("switch:A/1", hitting("pve2")))
    assert forbidden & of_kind("host-port") == of_kind("host-port", "pve2")
    assert forbidden & of_kind("controller")
    assert not forbidden & of_kind("node")


def test_it_forbids_a_fabric_that_went_down_too_but_leaves_such_a_port_to_its_repair():
    broken, *others = sorted(of_kind("host-port", "pve2"))
    assert refused(after_work("switch:A/1", hitting("pve2", also_down=(broken,)))) & of_kind("host-port") == {*others}
    assert "fabric:B" in refused(after_work("node:pve3", replace(OUTAGE, also_down=("fabric:B",))))


def test_it_leaves_a_partner_that_is_down_to_its_repair():
    fabric = after_work("switch:B/2")
    fabric.follow(columns(values([SWITCH])), NOW + 1)
    assert "switch:A/1" not in refused(fabric)


def test_it_follows_its_fabric_to_another_letter():
    fabric = after_work("switch:A/1")
    fabric.follow(columns(values([SWITCH])), NOW + 1)  # so it is forbidden only as the window's own component
    fabric.note(notes.encode(edits.lettered(fabric.graph(fabric.stored_notes), "A", "B")))
    assert refused(fabric.under(fabric.windows, NOW + 1)) >= {"switch:B/1", "fabric:B"}


@pytest.mark.parametrize("fields", [{"cleared": NOW}, {"outages": ()}, {"ended": None}], ids=str)
def test_only_an_uncleared_outage_of_an_ended_window_counts(fields):
    fabric = after_work("switch:A/1", **fields)
    assert (refused(fabric), fabric.planned.past_outages) == (set(), ())


def test_the_forced_restart_of_a_whole_array_leaves_nothing_to_clear():
    array = next(part for part in after_work("fabric:A").parts if part.startswith("array:"))
    assert after_work(array, forced=True).planned.past_outages == ()
