import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.window_outages import WindowOutage
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report import notes
from tests.core.fabric.published import NOW, columns, values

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
        "No. During window 1 for switch 1 of fabric A, LUN 3600a had no path on pve1 and pve2; remove the cause, then"
        " run `pathfleet accept maintenance-outage:window-1 --decommission`."
    )


def test_it_forbids_the_component_and_those_that_include_it():
    assert refused(after_work("switch:A/1")) == {"switch:A/1", "fabric:A"}
    assert refused(after_work("node:pve3")) == {"node:pve3"}


def test_it_forbids_a_fabric_that_went_down_too_but_no_port():
    port = next(part for part in after_work("fabric:A").parts if part.startswith("host-port:"))
    outage = replace(OUTAGE, also_down=("fabric:B", port))
    assert refused(after_work("switch:A/1", outage)) == {"switch:A/1", "fabric:A", "fabric:B"}


def test_it_follows_its_fabric_to_another_letter():
    fabric = after_work("switch:A/1")
    fabric.note(notes.encode(edits.lettered(fabric.graph(fabric.stored_notes), "A", "B")))
    assert refused(fabric.under(fabric.windows, NOW)) == {"switch:B/1", "fabric:B"}


@pytest.mark.parametrize("fields", [{"cleared": NOW}, {"outages": ()}, {"ended": None}], ids=str)
def test_only_an_uncleared_outage_of_an_ended_window_counts(fields):
    fabric = after_work("switch:A/1", **fields)
    assert (refused(fabric), fabric.planned.past_outages) == (set(), ())


def test_the_forced_restart_of_a_whole_array_leaves_nothing_to_clear():
    array = next(part for part in after_work("fabric:A").parts if part.startswith("array:"))
    assert after_work(array, forced=True).planned.past_outages == ()
