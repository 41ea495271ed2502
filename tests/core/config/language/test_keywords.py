from __future__ import annotations

import re

import pytest

from pathfleet.core.config import properties
from pathfleet.core.config.language.keywords import (
    ALIASES,
    IDENTITY,
    KEYWORDS,
    PLACES,
    RENAMED,
    Place,
    canonical,
    places_of,
)
from pathfleet.core.config.language.lint import lint
from pathfleet.errors import BadValue
from tests.core.config.texts import right_values

EVERY = [(place, keyword) for place, keywords in KEYWORDS.items() for keyword in keywords.values()]


def test_every_keyword_accepts_a_value_and_rejects_nonsense() -> None:
    for place, keyword in EVERY:
        assert right_values(keyword), f"{place} {keyword.name}"
        assert keyword.kind.why_not("gr\xf6\xdfe\n") is not None, f"{place} {keyword.name}"
        assert keyword.kind.allowed


def test_other_spellings_lead_to_accepted_values() -> None:
    for _, keyword in EVERY:
        for spelling, meant in keyword.kind.spellings.items():
            assert keyword.kind.why_not(spelling) is None, keyword.name
            assert keyword.kind.why_not(meant) is None, keyword.name
            assert keyword.kind.canonical(meant) == meant


def test_identifying_keywords_exist_in_their_sections() -> None:
    assert set(KEYWORDS) == set(PLACES.values())
    for place, identity in IDENTITY.items():
        assert set(identity) <= set(KEYWORDS[place])


def test_old_names_lead_to_existing_keywords() -> None:
    sections = {place[0] for place in KEYWORDS}
    for old, new in {**RENAMED, **ALIASES}.items():
        assert places_of(new) or new in sections, old


@pytest.mark.parametrize("name", sorted(KEYWORDS[("defaults",)].keys() - {"user_friendly_names"}))
def test_every_default_can_be_set_where_the_errors_suggest(name: str) -> None:
    value = right_values(KEYWORDS[("defaults",)][name])[0]
    ways = properties.ways_to_set(name)
    row = properties.BY_NAME.get(name.replace("_", "-"))
    assert ("config set" in ways) == (row is not None)
    for section in ("overrides", "devices"):
        inner = f"device {{\nvendor a\nproduct b\n{name} {value}\n}}" if section == "devices" else f"{name} {value}"
        refused = [found.message for found in lint(f"{section} {{\n{inner}\n}}") if found.code == "wrong-section"]
        assert bool(refused) == (f"`{section}" not in ways)
        assert all(ways in message for message in refused)
    if row is None:
        with pytest.raises(BadValue, match=re.escape(ways)):
            properties.check(name.replace("_", "-"), value)
    told = [found.message for found in lint(f"defaults {{\n{name} {value}\n}}") if found.code == "defaults-not-here"]
    assert ways in told[0]


def test_marginal_pathgroups_accepts_fpin() -> None:
    assert properties.check("marginal-pathgroups", "fpin") == "fpin"


@pytest.mark.parametrize(
    ("keyword", "value", "printed"),
    [
        ("no_path_retry", "0", "fail"),
        ("no_path_retry", "1", "1"),
        ("find_multipaths", "yes", "on"),
        ("find_multipaths", "no", "off"),
        ("flush_on_last_del", "yes", "always"),
        ("flush_on_last_del", "no", "unused"),
        ("path_selector", "round-robin  0", "round-robin 0"),
        ("skip_kpartx", "1", "yes"),
        ("dev_loss_tmo", "4294967295", "infinity"),
        ("reservation_key", "0x00AB", "0xab"),
        ("fast_io_fail_tmo", "0", "0"),
        ("failback", "0", "0"),
        ("uid", "1000", "01750"),
        ("uid", "01750", "01750"),
        ("gid", "0", "00"),
        ("gid", "root", "00"),
        ("nosuch", "1", "1"),
    ],
)
def test_equivalent_values_have_one_spelling(keyword: str, value: str, printed: str) -> None:
    assert canonical(("defaults",), keyword, value) == printed


@pytest.mark.parametrize("row", [row for row in properties.PROPERTIES if row.rendered], ids=lambda row: row.name)
def test_words_of_a_property_have_different_meanings(row: properties.Property) -> None:
    place: Place = ("defaults",) if row.in_defaults else ("multipaths", "multipath")
    assert len({canonical(place, row.keyword, word) for word in row.words}) == len(row.words)


@pytest.mark.parametrize(
    ("place", "keyword", "bad"),
    [
        (("defaults",), "polling_interval", "0"),
        (("defaults",), "polling_interval", "abc"),
        (("defaults",), "polling_interval", "61"),
        (("defaults",), "user_friendly_names", "on"),
        (("overrides",), "path_selector", "round-robin"),
        (("overrides",), "path_selector", "round-robin 1"),
        (("overrides",), "path_selector", "roundrobin 0"),
        (("overrides",), "path_selector", ""),
        (("overrides",), "features", "1 a b"),
        (("overrides",), "features", "x"),
        (("overrides",), "no_path_retry", "-3"),
        (("overrides",), "no_path_retry", "2147483648"),
        (("overrides",), "no_path_retry", "5 "),
        (("overrides",), "no_path_retry", "\u0665"),
        (("overrides",), "path_grouping_policy", "failoverx"),
        (("overrides",), "marginal_path_err_sample_time", "60"),
        (("multipaths", "multipath"), "alias", ""),
        (("multipaths", "multipath"), "alias", "a/b"),
        (("multipaths", "multipath"), "alias", "a" * 128),
        (("multipaths", "multipath"), "mode", "0999"),
        (("multipaths", "multipath"), "reservation_key", "0"),
        (("multipaths", "multipath"), "reservation_key", "12345678901234567"),
        (("blacklist",), "wwid", "*"),
        (("devices", "device"), "vendor", "!ACME"),
        (("overrides", "protocol"), "type", "scsi"),
    ],
)
def test_ambiguous_value_is_rejected(place: Place, keyword: str, bad: str) -> None:
    assert KEYWORDS[place][keyword].kind.why_not(bad) is not None
