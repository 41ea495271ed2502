from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config.configuration import Configuration, combined_digest, parse
from pathfleet.core.config.language import syntax
from pathfleet.core.config.language.syntax import Section
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.properties import BY_NAME, check, check_wwid
from pathfleet.core.config.render import BASELINE_FILE, OVERRIDES_FILE, Wanted, render, wanted
from pathfleet.errors import BadValue, Refused

DATA = Path(__file__).parents[2] / "data/config"
DIGEST = "0123456789abcdef0123456789abcdef01234567"


@pytest.mark.parametrize("version", ["0.8.5", "0.11.1", "0.15.0"])
def test_drop_ins_match_the_release(version: str) -> None:
    configuration = parse((DATA / "multipath.cfg").read_text())
    found = render(configuration, (DATA / "multipath-overrides.conf").read_text(), DIGEST, version=version)
    assert found.baseline == (DATA / f"baseline-{version}.conf").read_text()
    assert found.overrides == (DATA / "overrides.conf").read_text()


def test_expected_nodes_and_paths_are_not_rendered() -> None:
    plain, expecting = (
        render(parse(f"wwid: 36001\n{more}\nwwid: 36002\n\talias db\n{more}"), "", DIGEST)
        for more in ("", "\tnodes pve1,pve2\n\tpaths-expected 4\n")
    )
    assert expecting == plain


def test_unsupported_properties_are_left_out_and_reported() -> None:
    configuration = parse(
        "defaults: defaults\n\trr-weight uniform\n\nwwid: 36001\n\tpath-grouping-policy group_by_tpg\n"
    )
    (told,) = render(configuration, "", DIGEST, version="0.9.4").left_out
    why = "it requires multipath-tools 0.9.6, and this node has 0.9.4"
    assert told == f"36001: `path-grouping-policy group_by_tpg` is left out: {why}"
    (left_out,) = render(configuration, "", DIGEST, version="0.15.0").left_out
    why = "multipath-tools 0.15.0 and later ignore it, and this node has 0.15.0"
    assert left_out == f"defaults: `rr-weight uniform` is left out: {why}"


def test_unknown_version_is_treated_as_the_oldest() -> None:
    configuration = parse((DATA / "multipath.cfg").read_text())
    unknown, oldest = (render(configuration, "", DIGEST, version=version) for version in (None, "0.8.5"))
    assert unknown.baseline == oldest.baseline
    assert unknown.left_out[0].endswith("and the version of this node is unknown")


@pytest.mark.parametrize("overrides", ["", "\n", " \t\r\n\n"])
def test_empty_configuration_has_no_files(overrides: str) -> None:
    assert render(Configuration(), overrides, DIGEST) == DropIns(None, None)


def test_overrides_alone_have_no_baseline_file() -> None:
    found = render(Configuration(), "blacklist {\n}\n\n\n", DIGEST)
    assert found.baseline is None
    assert found.overrides is not None
    assert found.overrides.endswith(f"# digest: {DIGEST}\nblacklist {{\n}}\n")


@pytest.mark.parametrize("text", ["wwid: 36001\n", "defaults: defaults\n\tof-a-newer-version 7\n"])
def test_fixed_properties_are_always_rendered(text: str) -> None:
    baseline = render(parse(text), "", DIGEST).baseline
    assert baseline is not None
    assert 'defaults {\n\tuser_friendly_names "no"\n\tfind_multipaths "strict"\n}\n' in baseline
    assert "multipaths {" not in baseline


def test_files_sort_last_with_the_overrides_at_the_end() -> None:
    others = ["00-local.conf", "multipath.conf", "zfs.conf", "z.conf"]
    assert sorted([OVERRIDES_FILE, *others, BASELINE_FILE])[-2:] == [BASELINE_FILE, OVERRIDES_FILE]


PRINTABLE = st.characters(min_codepoint=32, max_codepoint=126)


def assignments(section: Section) -> Iterator[tuple[str, str]]:
    for entry in section.entries:
        if isinstance(entry, Section):
            yield from assignments(entry)
        else:
            yield entry.keyword, entry.value


def read_back(text: str) -> list[tuple[str, str]]:
    tree = syntax.parse(text)
    assert tree.problems == ()
    return [found for section in tree.sections for found in assignments(section)]


def valid(wwid: str, properties: dict[str, str]) -> bool:
    try:
        return all(check(name, value, wwid=check_wwid(wwid)) == value for name, value in properties.items())
    except BadValue:
        return False


LUNS = st.dictionaries(
    st.text(PRINTABLE, min_size=1, max_size=127),
    st.fixed_dictionaries({"prio-args": st.text(PRINTABLE, min_size=1, max_size=255)}),
    min_size=1,
    max_size=4,
)


@given(LUNS)
def test_rendered_values_can_be_parsed(luns: dict[str, dict[str, str]]) -> None:
    luns = {wwid: properties for wwid, properties in luns.items() if valid(wwid, properties)}
    baseline = render(Configuration({"prio": "alua"}, luns, has_defaults=True), "", DIGEST).baseline
    assert baseline is not None
    expected = [("prio", "alua"), ("user_friendly_names", "no"), ("find_multipaths", "strict")]
    for wwid, properties in luns.items():
        expected += [("wwid", wwid), *((BY_NAME[name].keyword, value) for name, value in properties.items())]
    assert read_back(baseline) == expected


def test_longest_line_fits_into_multipathds_buffer() -> None:
    longest = '"' * 255
    baseline = render(Configuration({"prio-args": longest}, {}, has_defaults=True), "", DIGEST).baseline
    assert baseline is not None
    assert check("prio-args", longest) == longest
    assert max(map(len, baseline.split("\n"))) < 1023


CFG = b"defaults: defaults\n\tno-path-retry 7\n\nwwid: 3600a\n\talias db\n"
OVERRIDES = b"overrides {\n\tno_path_retry fail\n}\n"


def test_overrides_with_the_alias_of_another_lun_are_rejected() -> None:
    taken = b"multipaths {\n\tmultipath {\n\t\twwid 3600b\n\t\talias db\n\t}\n}\n"
    with pytest.raises(Refused, match="line 4: db is also the alias of 3600a"):
        wanted(CFG, taken, version="0.9.4")


def test_node_gets_both_files_and_the_luns() -> None:
    plan = wanted(CFG, OVERRIDES, version="0.9.4")
    assert plan.digest == combined_digest(CFG, OVERRIDES)
    assert plan.wwids == {"3600a"}
    for text, part in ((plan.drop_ins.baseline, "no_path_retry"), (plan.drop_ins.overrides, "no_path_retry fail")):
        assert text is not None
        assert part in text
        assert str(plan.digest) in text


def test_settings_of_newer_releases_are_left_out() -> None:
    newer = b"future: thing\n\tx y\n\n" + CFG + b"\tof-a-newer-release 1\n\tprio oracle\n"
    plan, plain = wanted(newer, b"", version="0.9.4"), wanted(CFG, b"", version="0.9.4")
    assert plan.digest == combined_digest(newer, b"")
    assert plan.drop_ins.baseline == (plain.drop_ins.baseline or "").replace(plain.digest or "", plan.digest or "")
    assert [told.partition(":")[0] for told in plan.left_out] == [f"multipath.cfg, line {n}" for n in (1, 9, 10)]
    assert plain.left_out == ()


def test_unsupported_multipath_settings_are_reported() -> None:
    (told,) = wanted(CFG + b"\tpurge-disconnected yes\n", b"", version="0.9.4").left_out
    assert "multipath-tools 0.14.0" in told


@pytest.mark.parametrize(("cluster", "overrides"), [(b"", b""), (b"\n", b""), (b"", b" \n\n")])
def test_node_without_a_configuration_has_no_files(cluster: bytes, overrides: bytes) -> None:
    assert wanted(cluster, overrides, version=None) == Wanted()


@pytest.mark.parametrize(
    ("cluster", "overrides", "why"),
    [
        (b"defaults: defaults\n\tpolling-interval 0\n", b"", r"multipath\.cfg, line 2: .*polling-interval"),
        (b"defaults: defaults\n\tno-path-retry \xff\n", b"", r"multipath\.cfg, line 2: invalid UTF-8"),
        (CFG, b'blacklist {\n\tdevnode "^(sd[a"\n}\n', r"multipath-overrides\.conf, line 2: "),
        (CFG, b"defaults {\n\tpolling_interval 0\n}\n", r"multipath-overrides\.conf, line [12]: "),
    ],
)
def test_dangerous_configuration_is_rejected(cluster: bytes, overrides: bytes, why: str) -> None:
    with pytest.raises(Refused, match=f"{why}.*nothing was applied, correct the file"):
        wanted(cluster, overrides, version="0.11.1")


@pytest.mark.parametrize("keyword", ["getuid_callout", "prio_callout", "multipath_dir"])
def test_node_rejects_overrides_with_programs(keyword: str) -> None:
    for version in (None, "0.8.5", "0.11.1"):
        with pytest.raises(Refused, match=r"line 2: .*nothing was applied"):
            wanted(b"", f'overrides {{\n\t{keyword} "/bin/sh -c id"\n}}\n'.encode(), version=version)


def test_older_releases_get_words_that_they_know_and_rhel_gets_newer_keywords():
    text = "defaults: defaults\n\tflush-on-last-del never\n\tauto-resize grow_only\n"
    rhel, old, new = (
        render(parse(text), "", "0", version=version).baseline for version in ("0.8.7", "0.9.4", "0.11.1")
    )
    assert 'flush_on_last_del "no"' in old
    assert 'flush_on_last_del "never"' in new
    assert 'flush_on_last_del "never"' in rhel
    assert ["auto_resize" in each for each in (rhel, old, new)] == [True, False, True]


@pytest.mark.parametrize(("version", "word"), [("0.8.4", "no"), ("0.8.7", "no"), ("0.11.1", "never")])
def test_a_lun_gets_no_word_that_a_build_may_ignore(version, word):
    configured = parse("wwid: 3600a098038314c6c6e3f4b6f4c6c5a30\n\tflush-on-last-del never\n")
    assert f'flush_on_last_del "{word}"' in render(configured, "", "0", version=version).baseline


@pytest.mark.parametrize(
    ("version", "setting", "values"),
    [
        ("0.8.6", "", ["yes"]),
        ("0.8.5", "", []),
        (None, "", []),
        ("0.11.1", "\trecheck-wwid no\n", ["no"]),
        ("0.11.1", "\trecheck-wwid yes\n", ["yes"]),
    ],
)
def test_returning_paths_are_rechecked_unless_that_is_set_or_unsupported(version, setting, values):
    found = render(parse(f"defaults: defaults\n{setting}\nwwid: 36001\n"), "", DIGEST, version=version)
    lines = [line.split() for line in found.baseline.splitlines()]
    assert [words[1].strip('"') for words in lines if words[0] == "recheck_wwid"] == values
    assert found.left_out == ()
