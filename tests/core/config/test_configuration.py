from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config.configuration import (
    Configuration,
    add_wwid,
    combined_digest,
    digest,
    parse,
    remove_wwid,
    set_defaults,
    set_wwid,
)
from pathfleet.core.wire.sections import Problem
from pathfleet.errors import BadValue, NotFound

GOLDEN = (Path(__file__).parents[2] / "data/config/multipath.cfg").read_text()
A = "36000000000000000000000000000000a"
B = "36000000000000000000000000000000b"
TEXT = f"""\
# ours
defaults: defaults
\tprio alua
\tof-a-newer-version 7

wwid: {A}
\talias data

future: thing
\tx y

wwid: {B}

"""


def test_configuration_is_parsed() -> None:
    assert parse(GOLDEN) == Configuration(
        {
            "path-grouping-policy": "group_by_prio",
            "polling-interval": "5",
            "prio": "alua",
            "no-path-retry": "12",
            "eh-deadline": "30",
            "rr-min-io-rq": "1",
        },
        {
            "3600a098038303053453f463045727a41": {
                "alias": "data",
                "no-path-retry": "queue",
                "path-grouping-policy": "group_by_tpg",
            },
            "eui.0025388b710116a1": {},
            "1ATA_disk\\x22_of_'27'": {"prio": "weightedpath", "prio-args": 'hbtl "1:.:.:." 2'},
        },
        has_defaults=True,
    )


def test_luns_keep_the_order_of_the_file() -> None:
    assert list(parse(f"wwid: {B}\n\nwwid: {A}\n").wwids) == [B, A]


def test_empty_text_is_an_empty_configuration() -> None:
    assert parse("").empty
    assert parse("# nothing\n\nfuture: thing\n").empty
    assert not parse(f"wwid: {A}\n").empty
    assert not parse("defaults: defaults\n\tof-a-newer-version 7\n").empty


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("nonsense\n", 1, "outside"),
        ("defaults: other\n", 1, "`defaults: defaults`"),
        ("wwid: defaults\n", 1, "not `defaults`"),
        ("wwid: a/b\n", 1, "wwid"),
        ("defaults: defaults\n\tprio alua\n\tpolling-interval 0\n", 3, "a number from 1"),
        ("defaults: defaults\n\tpolling-interval\n", 2, "a number from 1"),
        ("defaults: defaults\n\tprio alua\n\tprio const\n", 3, "repeated"),
        (f"wwid: {A}\n\talias {B}\n", 2, "alias"),
        (f"wwid: {A}\n\nwwid: {A}\n", 1, "line 3"),
        (f"wwid: {A}\n\talias x\n\nwwid: {B}\n\talias x\n", 4, f"LUN {A} already has the alias"),
    ],
)
def test_invalid_lines_are_reported(text: str, line: int, words: str) -> None:
    (problem,) = parse(text).problems
    assert problem.line == line
    assert words in problem.message


@pytest.mark.parametrize(
    ("text", "line", "words"),
    [
        ("future: thing\n\tx y\n", 1, "sections `future`"),
        ("defaults: defaults\n\tof-a-newer-version 7\n", 2, "no property `of-a-newer-version`"),
        ("defaults: defaults\n\talias x\n", 2, "no property `alias` for the defaults"),
        ("defaults: defaults\n\tpoling-interval 5\n", 2, "did you mean polling-interval"),
        (f"wwid: {A}\n\talias x\n\tfast-io-fail-tmo 5\n", 3, "no property `fast-io-fail-tmo` for a LUN"),
        (f"wwid: {A}\n\tpath-selector smart 0\n\talias x\n", 2, "does not support `path-selector smart 0`"),
    ],
)
def test_settings_of_newer_releases_are_skipped_and_reported(text: str, line: int, words: str) -> None:
    found = parse(text)
    assert found.problems == ()
    (skipped,) = found.skipped
    assert (skipped.line, words in skipped.message) == (line, True)
    assert "x" in {*found.aliases.values()} or not found.wwids


@pytest.mark.parametrize(
    "line", ["alias a/b", "no-path-retry always", "features 9", "skip-kpartx maybe", "reservation-key 0", "nodes -"]
)
def test_invalid_value_of_a_known_property_is_a_problem(line: str) -> None:
    found = parse(f"wwid: {A}\n\t{line}\n")
    assert (len(found.problems), found.skipped) == (1, ())


def test_alias_identifies_a_lun() -> None:
    text = f"wwid: {A}\n\talias db\n\n"
    assert parse(set_wwid(text, "db", {"prio": "alua"})).wwids == {A: {"alias": "db", "prio": "alua"}}
    assert parse(set_wwid(text, "db", {"alias": "data"})).aliases == {A: "data"}
    assert parse(remove_wwid(text, "db")).wwids == {}


@pytest.mark.parametrize("alias", ["db-part1", "control"])
def test_alias_cannot_look_like_a_partition(alias: str) -> None:
    with pytest.raises(BadValue, match="alias"):
        set_wwid(f"wwid: {A}\n", A, {"alias": alias})
    with pytest.raises(BadValue, match="alias"):
        add_wwid("", A, {"alias": alias})


def test_problems_are_sorted_by_line() -> None:
    lines = [problem.line for problem in parse("wwid: x\n\ty 1\n\nfoo: x\n\nwwid: x\n\tz 1\n").problems]
    assert lines == sorted(lines) != []


def test_invalid_value_does_not_affect_others() -> None:
    found = parse(f"defaults: defaults\n\tpolling-interval 0\n\tprio alua\n\nwwid: {A}\n\tprio no\n\talias x\n")
    assert (found.defaults, found.wwids) == ({"prio": "alua"}, {A: {"alias": "x"}})


def test_first_lun_keeps_a_shared_alias() -> None:
    assert parse(f"wwid: {A}\n\talias x\n\nwwid: {B}\n\talias x\n").wwids == {A: {"alias": "x"}, B: {}}


def test_unknown_section_does_not_replace_a_lun() -> None:
    assert parse(f"wwid: {A}\n\nfuture: {A}\n").wwids == {A: {}}


def test_changed_default_changes_one_line() -> None:
    assert set_defaults(TEXT, {"prio": "const"}) == TEXT.replace("prio alua", "prio const")


def test_new_default_is_sorted_in() -> None:
    text = "defaults: defaults\n\tfailback 5\n\t# the array's own\n\tprio alua\n\n"
    assert set_defaults(text, {"path-checker": "tur", "verbosity": "3"}) == (
        "defaults: defaults\n\tfailback 5\n\tpath-checker tur\n\t# the array's own\n\tprio alua\n\tverbosity 3\n\n"
    )


def test_first_default_creates_the_section() -> None:
    text = f"wwid: {A}\n\n"
    assert set_defaults(text, {"prio": "alua"}) == text + "defaults: defaults\n\tprio alua\n\n"


def test_booleans_are_written_as_yes_and_no() -> None:
    assert set_defaults("", {"detect-prio": "0"}) == "defaults: defaults\n\tdetect-prio no\n\n"


def test_empty_defaults_section_is_removed() -> None:
    text = f"# ours\ndefaults: defaults\n\tprio alua\n\nwwid: {A}\n\n"
    assert set_defaults(text, {}, ["prio"]) == f"# ours\nwwid: {A}\n\n"


def test_unknown_properties_keep_the_defaults_section() -> None:
    assert set_defaults(TEXT, {}, ["prio"]) == TEXT.replace("\tprio alua\n", "")


@pytest.mark.parametrize("text", ["", TEXT])
def test_unset_property_can_be_deleted(text: str) -> None:
    assert set_defaults(text, {}, ["failback"]) == text


@pytest.mark.parametrize("name", ["not-in-the-file", "alias", "digest", ""])
def test_unknown_property_cannot_be_deleted(name: str) -> None:
    with pytest.raises(BadValue, match="the properties of the defaults"):
        set_defaults(TEXT, {}, [name])


def test_property_cannot_be_set_and_deleted_together() -> None:
    with pytest.raises(BadValue, match="either to set or to delete"):
        set_defaults(TEXT, {"prio": "alua"}, ["prio"])


def test_invalid_default_is_rejected() -> None:
    with pytest.raises(BadValue, match="polling-interval: '0' is invalid"):
        set_defaults(TEXT, {"polling-interval": "0"})


def test_contradicting_default_is_rejected() -> None:
    text = "defaults: defaults\n\tmax-polling-interval 10\n\n"
    with pytest.raises(BadValue, match="at least polling-interval"):
        set_defaults(text, {"polling-interval": "20"})
    assert "polling-interval 20" in set_defaults(text, {"polling-interval": "20"}, ["max-polling-interval"])


def test_existing_contradiction_does_not_prevent_other_changes() -> None:
    text = "defaults: defaults\n\tmax-polling-interval 10\n\tpolling-interval 20\n\n"
    assert set_defaults(text, {"prio": "alua"}) == text[:-1] + "\tprio alua\n\n"


def test_new_lun_is_appended() -> None:
    assert add_wwid(TEXT, "eui.1", {"alias": "more", "prio": "ana"}) == (
        TEXT + "wwid: eui.1\n\talias more\n\tprio ana\n\n"
    )
    assert add_wwid("", A) == f"wwid: {A}\n\n"


@pytest.mark.parametrize(
    ("wwid", "properties"),
    [(A, {}), ("defaults", {}), ("a b", {}), ("eui.1", {"alias": "data"}), ("eui.1", {"polling-interval": "5"})],
)
def test_invalid_lun_is_not_added(wwid: str, properties: dict[str, str]) -> None:
    with pytest.raises(BadValue):
        add_wwid(TEXT, wwid, properties)


def test_changed_lun_does_not_affect_others() -> None:
    assert set_wwid(TEXT, A, {"prio": "alua"}, ["alias"]) == TEXT.replace("\talias data\n", "\tprio alua\n")


def test_lun_without_properties_stays_on_the_allowlist() -> None:
    assert parse(set_wwid(TEXT, A, {}, ["alias"])).wwids == {A: {}, B: {}}


def test_alias_can_be_set_and_changed() -> None:
    assert parse(set_wwid(TEXT, B, {"alias": "more"})).wwids[B] == {"alias": "more"}
    assert set_wwid(TEXT, A, {"alias": "data"}) == TEXT
    assert set_wwid(TEXT, A, {"alias": "other"}) == TEXT.replace("alias data", "alias other")


def test_alias_of_another_lun_is_rejected() -> None:
    with pytest.raises(BadValue, match=f"LUN {A} has this one"):
        set_wwid(TEXT, B, {"alias": "data"})
    with pytest.raises(BadValue, match="LUN eui has this one"):
        set_wwid(add_wwid(TEXT, "eui"), B, {"alias": "eui"})


def test_removing_a_lun_does_not_affect_others() -> None:
    assert remove_wwid(TEXT, A) == TEXT.replace(f"wwid: {A}\n\talias data\n\n", "")


def test_removing_a_repeated_lun_removes_all_its_sections() -> None:
    assert remove_wwid(f"wwid: {A}\n\nwwid: {A}\n", A) == ""


@pytest.mark.parametrize(
    "change",
    [
        lambda text: set_wwid(text, "eui.1", {}),
        lambda text: remove_wwid(text, "eui.1"),
        lambda text: remove_wwid(text, "defaults"),
    ],
)
def test_unknown_lun_is_not_found(change: Callable[[str], str]) -> None:
    with pytest.raises(NotFound, match="has the WWID or alias"):
        change(TEXT)


def test_digest_matches_proxmox_ve() -> None:
    assert digest(b"") == "da39a3ee5e6b4b0d3255bfef95601890afd80709"
    assert digest(b"abc") == "a9993e364706816aba3e25717850c26c9cd0d89d"


def test_combined_digest_without_overrides_is_that_of_the_configuration() -> None:
    assert combined_digest(b"abc", b"") == digest(b"abc")
    assert combined_digest(b"abc", b"x") == digest(b"abc\0x")


LINES = st.sampled_from(
    [
        *(
            "defaults: defaults",
            "wwid: a",
            "wwid: b",
            "wwid: defaults",
            "future: a",
            "\talias x",
            "\talias y",
            "\tprio alua",
        ),
        *(
            "\tprio",
            "\tpolling-interval 0",
            "\tpolling-interval 5",
            "\tnew 1",
            "# c",
            "",
            "",
            "\t",
            "junk",
            "\talias x\r",
        ),
    ]
)
TEXTS = st.lists(LINES | st.text(max_size=10), max_size=25).map("\n".join)


@given(TEXTS)
def test_any_text_can_be_parsed(text: str) -> None:
    found = parse(text)
    assert [type(problem) for problem in found.problems] == [Problem] * len(found.problems)
    aliases = [properties["alias"] for properties in found.wwids.values() if "alias" in properties]
    assert len(aliases) == len(set(aliases))


@given(TEXTS, st.sampled_from(["alias", "prio", "failback"]), st.sampled_from(["x", "alua", "manual"]))
def test_change_in_any_text_has_only_its_effect(text: str, name: str, value: str) -> None:
    before = parse(text)
    for wwid in before.wwids:
        try:
            changed = parse(set_wwid(text, wwid, {name: value}))
        except BadValue:
            continue
        assert changed.wwids[wwid] == {**before.wwids[wwid], name: value}
        if name != "alias":
            assert {**changed.wwids, wwid: {}} == {**before.wwids, wwid: {}}
            assert changed.defaults == before.defaults


@given(TEXTS)
def test_defaults_can_be_set_in_any_text(text: str) -> None:
    before = parse(text)
    changed = parse(set_defaults(text, {"failback": "30"}))
    assert changed.defaults == {**before.defaults, "failback": "30"}
    assert changed.wwids == before.wwids
    assert "failback" not in parse(set_defaults(text, {}, ["failback"])).defaults


@given(TEXTS, st.sampled_from(["a", "b", "c"]))
def test_luns_can_be_added_and_removed_in_any_text(text: str, wwid: str) -> None:
    before = parse(text)
    if wwid in before.wwids:
        without = parse(remove_wwid(text, wwid))
        assert list(without.wwids) == [other for other in before.wwids if other != wwid]
    else:
        assert list(parse(add_wwid(text, wwid)).wwids) == [*before.wwids, wwid]


def test_only_the_first_unknown_settings_have_a_hint() -> None:
    found = parse("defaults: defaults\n" + "\tpolling-intervall 5\n" * 1000).skipped
    assert len(found) == 1000
    assert "did you mean polling-interval?" in found[0].message
    assert "did you mean" not in found[-1].message


@pytest.mark.parametrize("name", ["no-path-rety", "no_path_retry"])
def test_unknown_property_that_the_file_has_can_be_deleted(name: str) -> None:
    defaults = "defaults: defaults\n\tverbosity 3\n"
    assert set_defaults(f"{defaults}\t{name} 12\n", {}, [name]).strip() == defaults.strip()
    assert set_wwid(f"wwid: 3600a\n\t{name} 12\n", "3600a", {}, [name]).strip() == "wwid: 3600a"


def test_unknown_property_is_blamed_instead_of_its_value() -> None:
    with pytest.raises(BadValue, match=r"'no-path-rety' is invalid.*did you mean no-path-retry"):
        set_defaults(TEXT, {"no-path-rety": "12"})
