"""The values that maps get before and after a change, in the order of libmultipath/propsel.c."""

import pytest

from pathfleet.core.config import effects
from pathfleet.core.config.effects import Configured
from pathfleet.core.config.node_setup import DropIns, Seen, Setup

PURE, NETAPP = "3624a93700000000000000001", "3600a098038314c6c6e3f4b6f4c6c5a31"
BUILT_IN = "devices {\ndevice {\nvendor PURE\nproduct Flash\nfailback immediate\n}\n}\n"


def section(name, line="failback 10"):
    return f"{name} {{\n{line}\n}}\n"


def device(vendor, line="failback 10"):
    return section("devices", f'device {{\nvendor "{vendor}"\nproduct ".*"\n{line}\n}}')


def lun(wwid, line="failback 10"):
    return section("multipaths", f"multipath {{\nwwid {wwid}\n{line}\n}}")


def changed(before, after, **local):
    setup = Setup(
        Seen({PURE: "pure", NETAPP: "netapp"}, **local),
        arrays={PURE: ("PURE", "FlashArray"), NETAPP: ("NETAPP", "LUN C-Mode")},
        effective=section("defaults", "failback manual") + BUILT_IN + before,
    )
    old, new = (Configured(DropIns(overrides=text), frozenset()) for text in (before, after))
    return effects.of(setup, old, new, confirmed={})


@pytest.mark.parametrize(
    ("before", "after", "values"),
    [
        ("", section("defaults"), {NETAPP: ("manual", "10")}),
        ("", device("PURE"), {PURE: ("immediate", "10")}),
        ("", device("OTHER"), {}),
        ("", section("overrides"), {PURE: ("immediate", "10"), NETAPP: ("manual", "10")}),
        (section("overrides"), section("overrides") + device("PURE", "failback 20"), {}),
        (section("overrides"), section("overrides") + lun(PURE, "failback 20"), {PURE: ("10", "20")}),
        (section("overrides"), "", {PURE: ("10", "immediate"), NETAPP: ("10", "manual")}),
        (section("defaults"), "", {NETAPP: ("10", "manual")}),
        (device("PURE"), "", {PURE: ("10", "immediate")}),
        (
            device("NET") + device("APP", "failback 20"),
            device("APP", "failback 20") + device("NET"),
            {NETAPP: ("20", "10")},
        ),
        ("", section("defaults", "failback manual"), {}),
    ],
)
def test_each_map_gets_the_value_of_the_first_section_that_has_one(before, after, values):
    found = changed(before, after)
    assert {wwid: (value.before, value.after) for value in found.values for wwid in value.wwids} == values
    assert found.steered == values.keys()


def test_a_local_file_outranks_the_cluster_only_if_it_is_read_later():
    local = (section("overrides", "failback immediate"),)
    before = section("overrides", "failback immediate")
    assert changed(before, section("overrides"), later=local).values == ()
    assert changed(before, section("overrides"), earlier=local).steered == {PURE, NETAPP}


def test_any_change_applies_the_local_lines_that_multipathd_has_not_read():
    found = changed("", section("defaults", "verbosity 3"), earlier=(device("PURE", "path_grouping_policy multibus"),))
    assert "path_grouping_policy multibus instead of failover for pure" in [effect.what for effect in found.effects]
    assert found.steered == {PURE}


def test_a_removed_device_entry_can_uncover_a_built_in_one_of_its_name():
    found = changed(device("NETAPP", "failback manual"), "")
    (effect,) = [effect for effect in found.effects if effect.about == "values"]
    assert effect.what == "failback can change for netapp; a built-in device entry may give them another value"


def test_a_previous_change_that_the_node_has_not_applied_is_shown_but_needs_no_second_consent():
    setup = Setup(Seen({PURE: "pure"}), effective=section("defaults", "no_path_retry 12"))
    old, new = (
        Configured(DropIns(section("defaults", f"no_path_retry 7\nverbosity {level}")), frozenset())
        for level in (2, 3)
    )
    found = effects.of(setup, old, new, confirmed={})
    assert [(value.keyword, value.after) for value in found.values] == [("no_path_retry", "7"), ("verbosity", "3")]
    assert (found.steered, found.alters_queueing) == (frozenset(), False)


@pytest.mark.parametrize("place", ["earlier", "later"])
def test_an_unread_local_line_that_ends_queueing_needs_consent_in_any_file(place):
    seen = Seen({PURE: "pure"}, **{place: (section("overrides", "no_path_retry fail"),)})
    setup = Setup(seen, effective=section("defaults", "no_path_retry 12"))
    old, new = (
        Configured(DropIns(section("defaults", f"no_path_retry 12\nverbosity {level}")), frozenset())
        for level in (2, 3)
    )
    found = effects.of(setup, old, new, confirmed={})
    assert (found.steered, found.alters_queueing) == ({PURE}, True)


@pytest.mark.parametrize(
    ("before", "after", "is_sure"),
    [
        ("", device("PURE", "uid_attribute ID_WWN"), {PURE: True}),
        (section("overrides", "uid_attribute ID_WWN"), "", {PURE: True, NETAPP: True}),
        (device("PURE", "uid_attribute ID_WWN"), "", {PURE: False}),
        ("", device("PURE", "uid_attribute ID_SERIAL"), {}),
        (device("PURE", "uid_attribute ID_SERIAL"), "", {}),
        ("", device("OTHER", "uid_attribute ID_WWN"), {}),
    ],
)
def test_another_source_of_the_wwid_hides_a_map(before, after, is_sure):
    assert {wwid: cause.is_sure for wwid, cause in changed(before, after).hidden.items()} == is_sure


@pytest.mark.parametrize("side", ["earlier", "later"])
def test_a_local_line_in_a_section_that_lacks_its_keyword_has_no_effect(side):
    queueing = section("overrides", "no_path_retry 18")
    misplaced = {side: (device("PURE", "polling_interval 10"), lun(PURE, "path_checker readsector0"))}
    for change in "verbosity 3", "polling_interval 1":
        after = queueing + section("defaults", change)
        assert changed(queueing, after, **misplaced).effects == changed(queueing, after).effects
    assert any("19 s instead of 91 s" in effect.what for effect in changed(queueing, after, **misplaced).effects)
