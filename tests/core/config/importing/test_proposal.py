from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config import configuration
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.importing import merge
from pathfleet.core.config.importing.proposal import Proposal, propose
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.node_setup import NodeFiles, Source

LUN = "3600a098038314c6c6e3f4b6f4c6c5a30"
OTHER = "3600a098038314c6c6e3f4b6f4c6c5a31"


def main(text: str) -> Source:
    return Source("/etc/multipath.conf", text)


def made(text: str = "", *, wwids: str | None = None, bindings: str | None = None, without: str = "") -> Proposal:
    files = NodeFiles(
        (main(text),),
        None if wwids is None else Source("wwids", wwids),
        None if bindings is None else Source("bindings", bindings),
    )
    return propose(files, without=(without,))


def test_defaults_become_properties() -> None:
    found = made('defaults {\n\tno_path_retry 12\n\tpath_selector "round-robin 0"\n\tchecker_timeout 60\n}\n')
    assert found.defaults == {"no-path-retry": "12", "path-selector": "round-robin 0", "checker-timeout": "60"}
    assert found.left == ()


def test_last_file_wins() -> None:
    files = NodeFiles(
        (main("defaults {\n\tfailback manual\n}\n"), Source("z", "defaults {\n\tfailback immediate\n}\n"))
    )
    assert propose(files).defaults == {"failback": "immediate"}


def test_second_name_of_a_keyword_is_imported() -> None:
    assert made("defaults {\n\tchecker tur\n}\n").defaults == {"path-checker": "tur"}


def test_only_differing_fixed_properties_are_reported() -> None:
    found = made("defaults {\n\tfind_multipaths on\n\tuser_friendly_names yes\n}\n")
    assert found.defaults == {"find-multipaths": "yes"}
    (left,) = found.left
    assert (left.file, left.line, left.what) == ("/etc/multipath.conf", 3, "user_friendly_names 'yes'")
    assert "only `no`" in left.why
    assert made("defaults {\nuser_friendly_names 0\n}").left == ()


@pytest.mark.parametrize(
    ("line", "why"),
    [
        ("polling_interval abc", "is invalid"),
        ("uid_attribute ID_X", "stays effective"),
        ("udev_dir /dev", "multipathd ignores it"),
        ("reservation_key 0x1", "fence_mpath"),
        ('prio_args "devname sda 5"', "paths of this node"),
    ],
)
def test_settings_that_cannot_be_imported_are_reported(line: str, why: str) -> None:
    found = made(f"# first\ndefaults {{\n\t{line}\n}}\n")
    (left,) = found.left
    assert (left.line, left.what.split()[0]) == (3, line.split(maxsplit=1)[0])
    assert why in left.why
    assert found.defaults == {}


def test_multipath_sections_become_luns() -> None:
    found = made(f"multipaths {{\n\tmultipath {{\n\t\twwid {LUN}\n\t\talias db\n\t\tno_path_retry queue\n\t}}\n}}\n")
    assert found.wwids == {LUN: {"alias": "db", "no-path-retry": "queue"}}


def test_section_without_wwid_is_reported() -> None:
    (left,) = made("multipaths {\n\tmultipath {\n\t\talias db\n\t}\n}\n").left
    assert (left.line, left.why) == (2, "it has no wwid")


def test_wwids_file_becomes_the_allowlist() -> None:
    found = made(wwids=f"# Multipath wwids, Version : 1.0\n# Valid WWIDs:\n/{LUN}/\n/{OTHER}/\nnonsense\n")
    assert found.wwids == {LUN: {}, OTHER: {}}
    assert [(left.file, left.line) for left in found.left] == [("wwids", 5)]


FRIENDLY = "defaults {\n\tuser_friendly_names yes\n}\n"


def test_friendly_names_become_aliases() -> None:
    found = made(FRIENDLY, wwids=f"/{LUN}/\n", bindings=f"# Multipath bindings\nmpatha {LUN}\n")
    assert found.wwids == {LUN: {"alias": "mpatha"}}


def test_bindings_are_ignored_without_friendly_names() -> None:
    found = made("", wwids=f"/{LUN}/\n", bindings=f"mpatha {LUN}\n")
    assert found.wwids == {LUN: {}}


def test_friendly_names_can_be_set_for_one_lun() -> None:
    text = f"{FRIENDLY}multipaths {{\n\tmultipath {{\n\t\twwid {LUN}\n\t\tuser_friendly_names no\n\t}}\n}}\n"
    assert made(text, bindings=f"mpatha {LUN}\n").wwids == {LUN: {}}


def test_alias_outranks_a_binding() -> None:
    text = f"{FRIENDLY}multipaths {{\n\tmultipath {{\n\t\twwid {LUN}\n\t\talias db\n\t}}\n}}\n"
    assert made(text, bindings=f"mpatha {LUN}\n").wwids == {LUN: {"alias": "db"}}


def test_binding_without_a_lun_is_reported() -> None:
    left = made(FRIENDLY, bindings=f"mpatha {LUN}\n").left[-1]
    assert (left.file, left.line) == ("bindings", 1)


def test_first_imported_lun_keeps_a_shared_alias() -> None:
    lun = "\tmultipath {{\n\t\twwid {}\n\t\talias db\n\t}}\n"
    found = made(f"multipaths {{\n{lun.format(LUN)}{lun.format(OTHER)}}}\n")
    assert found.wwids == {LUN: {"alias": "db"}, OTHER: {}}
    assert f"the alias 'db' of {OTHER}" in [left.what for left in found.left]


def test_excluded_lun_is_reported() -> None:
    found = made(FRIENDLY, wwids=f"/{LUN}/\n", bindings=f"mpatha {LUN}\n", without=LUN)
    assert found.wwids == {}
    assert [left.why for left in found.left if LUN in left.what] == ["you left it out"]


def test_other_sections_become_merged_overrides() -> None:
    text = 'blacklist {\n\tdevnode "^sda$"\n}\n'
    files = NodeFiles(
        (main(text), Source("z", text + 'overrides {\n\tno_path_retry fail\n}\nblacklist {\n\twwid ".x"\n}\n'))
    )
    found = propose(files)
    assert found.overrides == 'blacklist {\n\tdevnode "^sda$"\n\twwid ".x"\n}\noverrides {\n\tno_path_retry fail\n}\n'
    assert found.left == ()


def test_only_the_invalid_line_of_a_device_is_left_out() -> None:
    device = '\tdevice {\n\t\tvendor "A"\n\t\tproduct "B"\n\t\tfrobnicate 3\n\t\tprio alua\n\t}\n'
    found = made(f"devices {{\n{device}}}\n")
    assert found.overrides == "devices {\n" + device.replace("\t\tfrobnicate 3\n", "") + "}\n"
    assert [(left.line, left.what) for left in found.left] == [(5, "frobnicate '3'")]


@pytest.mark.parametrize(
    ("text", "line"),
    [
        ('blacklist {\n\tdevnode "^(sd[a"\n}\n', 2),
        ('devices {\n\tdevice {\n\t\tvendor "A"\n\t}\n}\n', 2),
        ("blacklist {\n\tnonsense x\n}\n", 2),
    ],
)
def test_invalid_sections_are_not_imported(text: str, line: int) -> None:
    found = made(text)
    assert found.overrides == ""
    assert [left.line for left in found.left] == [line]


def test_misread_line_is_reported() -> None:
    assert 1 in [left.line for left in made("defaults {\n\tfailback manual\n").left]


LINES = """defaults {|blacklist {|devices {|device {|multipaths {|multipath {|overrides {|protocol {|}|{|#|"|
wwid x|wwid y|alias x|alias y|devnode "("|no_path_retry 12|vendor a|product b|type scsi:fcp|fast_io_fail_tmo 3|
dev_loss_tmo 3|user_friendly_names yes|polling_interval 30|max_polling_interval 20""".replace("\n", "").split("|")


@given(st.lists(st.sampled_from(LINES), max_size=30))
def test_proposal_from_any_files_can_be_written(lines: list[str]) -> None:
    found = made("\n".join(lines), wwids="/x/\n", bindings="m x\n")
    for there in ("", "wwid: y\n\talias x\n\n", "defaults: defaults\n\tmax-polling-interval 10\n\n"):
        merged = merge.merge(found, configuration.parse(there), "")
        assert configuration.parse(merge.text(merged, there)).problems == ()
    assert [each for each in lint(found.overrides) if each.severity == "error"] == []


THERE = Configuration({"failback": "manual"}, {LUN: {"alias": "db"}}, (), has_defaults=True)


def test_existing_cluster_settings_stay() -> None:
    proposal = Proposal(
        {"failback": "immediate", "no-path-retry": "12"}, {LUN: {"alias": "mpatha", "prio": "alua"}}, ""
    )
    merged = merge.merge(proposal, THERE, "")
    assert merged.defaults == {"no-path-retry": "12"}
    assert merged.wwids == {LUN: {"prio": "alua"}}
    assert [left.what for left in merged.left] == ["failback 'immediate'", f"alias 'mpatha' of LUN {LUN}"]


def test_contradicting_defaults_are_not_imported() -> None:
    merged = merge.merge(Proposal({"max-polling-interval": "20", "polling-interval": "30"}, {}, ""), THERE, "")
    assert merged.defaults == {"polling-interval": "30"}
    assert "at least polling-interval, which is 30 seconds" in merged.left[0].why


def test_alias_of_another_cluster_lun_is_not_imported() -> None:
    merged = merge.merge(Proposal({}, {OTHER: {"alias": "db"}}, ""), THERE, "")
    assert merged.wwids == {OTHER: {}}
    assert [left.why for left in merged.left] == [f"it already has this name for LUN {LUN}, which stays"]


def test_alias_like_a_partition_is_not_imported() -> None:
    proposal = made(f"multipaths {{\n\tmultipath {{\n\t\twwid {LUN}\n\t\talias db-part1\n\t}}\n}}\n")
    merged = merge.merge(proposal, Configuration(), "")
    assert merged.wwids == {LUN: {}}
    assert merged.left[-1].what == f"alias 'db-part1' of LUN {LUN}"
    assert configuration.parse(merge.text(merged, "")).aliases == {}


def test_existing_overrides_stay() -> None:
    merged = merge.merge(Proposal({}, {}, "a"), Configuration(), "b")
    assert merged.overrides == "b"
    assert len(merged.left) == 1
    assert merge.merge(Proposal({}, {}, "a"), Configuration(), "a").left == ()


def test_second_import_changes_nothing() -> None:
    proposal = Proposal({"failback": "manual"}, {LUN: {"alias": "db"}, OTHER: {}}, "")
    once = merge.text(proposal, "")
    assert merge.text(merge.merge(proposal, configuration.parse(once), ""), once) == once


def test_many_imported_luns_have_the_same_text_as_single_ones() -> None:
    luns: dict[str, dict[str, str]] = {f"{LUN}{number}": {"alias": f"db{number}"} for number in range(3)}
    one_by_one = there = "wwid: x\n\tprio alua\n"
    for wwid, properties in luns.items():
        one_by_one = configuration.add_wwid(one_by_one, wwid, properties)
    assert merge.text(Proposal({}, luns, ""), there) == one_by_one


def test_key_of_a_lun_stays_local():
    found = made(
        f"defaults {{\nreservation_key file\n}}\nmultipaths {{\nmultipath {{\nwwid {LUN}\nreservation_key 0x1\n}}\n}}"
    )
    assert (found.defaults, found.wwids) == ({"reservation-key": "file"}, {LUN: {}})


def test_earlier_value_does_not_replace_one_that_stays_local():
    assert made("defaults {\nreservation_key file\nreservation_key 0x1\n}").defaults == {}


def test_device_is_imported_as_multipathd_reads_it():
    found = made('\ufeffdevices {\n\xa0device {\nvendor "A",\nproduct \u201cB\u201d\nprio emc\nprio alua\n}\n}')
    assert found.overrides.split() == [
        "devices",
        "{",
        "device",
        "{",
        "vendor",
        '"A"',
        "product",
        "B",
        "prio",
        "alua",
        "}",
        "}",
    ]


def test_blacklist_is_imported_only_with_its_exceptions():
    text = 'blacklist {\ndevice {\nvendor ".*"\n}\n}\nblacklist_exceptions {\ndevice {\nvendor "%s"\n}\n}'
    assert made(text % "ACME").overrides.count('product ".*"') == 2
    assert made(text % "(ACME").overrides == ""


def test_current_words_are_stored_as_all_releases_know_them():
    found = made("defaults {\nflush_on_last_del always\nmarginal_pathgroups off\n}")
    assert found.defaults == {"flush-on-last-del": "yes", "marginal-pathgroups": "no"}


def test_wwids_with_notes_and_spaces():
    found = made(wwids=f"/{LUN}/ # database\n/1ACME  02/\n")
    assert found.wwids == {LUN: {}}
    assert "keeps its map" in found.left[0].why


def test_invalid_policy_does_not_hide_the_effective_one():
    assert made("defaults {\nfind_multipaths no\nfind_multipaths 'yes'\n}").defaults == {"find-multipaths": "no"}


def test_overrides_get_only_words_that_all_nodes_know():
    files = NodeFiles((main("overrides {\nflush_on_last_del never\n}"),))
    assert propose(files, oldest=(0, 9, 4)).overrides == ""
    assert "never" in propose(files, oldest=(0, 9, 9)).overrides
