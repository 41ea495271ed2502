"""A rule sees the same in every output, and no name changes its remedy."""

from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cluster.doctor.diagnosis import _diagnosis
from pathfleet.core.doctor import rules
from pathfleet.core.doctor.diagnosis import run
from pathfleet.core.doctor.findings import Examined, Match, Rule, per_lun
from pathfleet.core.doctor.harm import _KINDS
from pathfleet.core.text.remedy import step, verbatim, worded
from tests.core.examined import OTHER, WWID, facts, healthy, map_, missed_by_shortcuts, of_matches

REMEDY = "On NODE, run `flush WWID`. Then run `pathfleet storage retire WWID --node NODE`."


def made(find, **more):
    return Rule("made", "warning", "It is made up.", REMEDY, find, "{luns} on {nodes}", **more)


def problem_of(rule, examined):
    (problem,) = of_matches(run(examined, [rule])[0], examined)
    return problem


def test_a_rule_over_all_maps_misses_none_in_a_view():
    assert not missed_by_shortcuts(healthy(), [made(lambda examined: per_lun(examined.maps(), "seen"))])
    assert missed_by_shortcuts(healthy(), [made(lambda examined: per_lun(examined.disputed_maps(), "seen"))])


def test_a_view_finds_a_lun_that_has_an_alias_on_one_node_only():
    assert not missed_by_shortcuts(healthy(facts={"a": facts("a", maps=(map_(WWID, "data"),))}), rules.RULES)


def test_no_rule_reads_what_the_shortcuts_are_made_of():
    assert not [file.name for file in Path(rules.__file__).parent.rglob("*.py") if ".noticed" in file.read_text()]


def test_the_harm_of_each_rule_has_a_sentence():
    assert {rule.harm for rule in rules.RULES} <= {None, *_KINDS}


@pytest.mark.parametrize("node", ["a", "NODE", "WWID", "NODE-1"])
def test_commands_of_pathfleet_name_the_first_cell_whatever_it_is_called(node):
    rule = made(lambda _: (Match("lun", wwid, "seen", (node, "z")) for wwid in (WWID, OTHER)))
    assert problem_of(rule, Examined(0)).remedy == (
        f"On each of these nodes, run `flush {WWID}`. Then run `pathfleet storage retire {WWID} --node {node}`. "
        "Do the same for the other LUNs and nodes."
    )


def test_a_name_is_inserted_once_and_only_if_it_is_plain():
    steps = step("On NODE, run `vgchange GROUP DEV`."), verbatim("Unmount /srv/NODE.")
    names = {"GROUP": "NODE", "NODE": "GROUP", "DEV": "a; b"}
    assert worded(steps, names) == "On GROUP, run `vgchange NODE DEV`. Unmount /srv/NODE."


@pytest.mark.parametrize(("action", "in_audit"), [("run `pathfleet top`", ""), ("run `top`", "run `top`")])
def test_an_audit_has_no_action_that_needs_an_agent(action, in_audit):
    rule = made(lambda _: [Match("node", "a", "seen", ("a",))], action=action)
    assert problem_of(rule, Examined(0)).action == action
    assert problem_of(rule, Examined(0, captures={})).action == in_audit


def test_different_releases_of_multipath_do_not_fail_an_audit():
    mixed = healthy(facts={"a": facts("a"), "b": facts("b", version="0.10.4")})
    rule = rules.BY_CODE["version-spread"]
    audited = problem_of(rule, replace(mixed, captures={}))
    assert (problem_of(rule, mixed).severity, audited.severity, audited.plugin) == ("warning", "info", "OK")


def test_each_finding_of_the_doctor_names_its_problem():
    single = facts("a", maps=tuple(map_(wwid, None, wwid, paths_active=1, paths_total=1) for wwid in (WWID, OTHER)))
    found = _diagnosis(healthy(facts={"a": replace(single, wwids=None), "b": facts("b", daemon="not-running")}), [])
    assert found.problem_ids == ("daemon-not-running:b", "single-path", "single-path")
