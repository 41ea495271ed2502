from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.core.maps.health import Facts, Health, KernelMap, Verdict, judge
from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.detail import Detail, MapDetail, content, decode, detail_of
from pathfleet.core.wire import wire
from pathfleet.errors import Malformed

TIME = 1751546766
LIMIT = 32 * 1024
WWID = "3600a098038303053453f463045727a41"
UP = Path("sda", "active", "running", "ready")
GHOST = Path("sdb", "active", "running", "ghost")
DOWN = Path("sdc", "failed", "running", "faulty", host_wwpn="0xA", target_wwpn="[unknown]")
NOTHING_KNOWN = Facts()


def verdict(*paths: Path, wwid: str = WWID, name: str | None = None, facts: Facts = NOTHING_KNOWN) -> Verdict:
    return judge(
        Map(
            name=wwid if name is None else name, uuid=wwid, features="0", path_groups=(PathGroup(50, "active", paths),)
        ),
        facts,
    )


def said(*verdicts: Verdict, facts: Facts = NOTHING_KNOWN, limit: int = LIMIT) -> Detail | None:
    """Return the details after encoding and decoding."""
    written = content(verdicts, facts, report="", limit=limit)
    if written is None:
        return None
    value = wire.stamp(written, TIME)
    assert len(value) < limit
    return replace(decode(value), report=None)


def test_optimal_maps_without_an_alias_have_no_detail() -> None:
    assert said(verdict(UP, GHOST), verdict(UP, wwid="other")) is None
    assert said() is None


def test_maps_without_a_detail_are_left_out() -> None:
    assert said(verdict(UP), verdict(UP, wwid="b", name="mpathb")) == Detail(TIME, {"b": MapDetail(name="mpathb")})


def test_a_degraded_map_has_a_detail_only_if_it_has_flags_or_a_name() -> None:
    assert said(verdict(UP, GHOST, DOWN)) is None


def test_the_store_keeps_the_word_of_the_first_release_for_a_group_that_is_not_preferred() -> None:
    map_ = Map(uuid=WWID, path_groups=(PathGroup(10, "active", (UP,)), PathGroup(50, "enabled", (GHOST,))))
    written = content([judge(map_, NOTHING_KNOWN)], NOTHING_KNOWN, report="", limit=LIMIT)
    assert written is not None
    value = wire.stamp(written, TIME)
    assert b'"non-optimal"' in value
    assert "non-preferred-group" in decode(value).maps[WWID].flags


def test_the_value_has_the_documented_format() -> None:
    facts = Facts(ports={"sdc": Port("fc", "0xA", "0x1")}, baseline={WWID: 9})
    written = content([verdict(DOWN, name="mpatha", facts=facts)], facts, report="c0ffee", limit=LIMIT)
    assert written is not None
    assert wire.stamp(written, 5) == (
        b'{"maps":{"' + WWID.encode() + b'":{"expected":9,"flags":["below-expected"],"name":"mpatha"}},'
        b'"report":"c0ffee","time":5}'
    )


def test_an_optimal_map_has_its_flags() -> None:
    suspended = judge(
        Map(name=WWID, uuid=WWID, dm_st="suspend", path_groups=(PathGroup(1, "active", (UP,)),)), NOTHING_KNOWN
    )
    assert said(suspended) == Detail(TIME, {WWID: MapDetail(("suspended",))})


def test_an_unmanaged_map_has_flags_and_no_paths() -> None:
    facts = Facts(kernel={WWID: KernelMap(2, (KernelPath("8:0", active=True), KernelPath("8:16", active=False)))})
    assert detail_of(verdict(facts=facts), facts) == MapDetail(("unmanaged",))


def test_a_map_without_wwid_is_left_out() -> None:
    assert said(verdict(DOWN, wwid="")) is None


def test_of_two_maps_with_one_wwid_the_worse_counts() -> None:
    worse, better = verdict(DOWN, name="worse"), verdict(UP, name="better")
    for pair in ((worse, better), (better, worse)):
        detail = said(*pair)
        assert detail is not None
        assert detail.maps[WWID].name == "worse"


def troubled(count: int) -> list[Verdict]:
    """Every fourth map failed, every fourth degraded, the others optimal."""
    kinds = ((DOWN, DOWN), (UP, DOWN), (UP,), (GHOST,))
    return [verdict(*kinds[number % 4], wwid=f"3600{number:028x}", name=f"lun{number}") for number in range(count)]


@given(st.integers(1, 60), st.integers(80, 9000))
def test_the_value_stays_below_its_limit_and_counts_cut_maps(count: int, limit: int) -> None:
    verdicts = troubled(count)
    whole, cut = said(*verdicts), said(*verdicts, limit=limit)
    assert whole is not None
    assert cut is not None
    assert whole.cut == 0
    assert cut.cut == sum(cut.maps.get(wwid) != detail for wwid, detail in whole.maps.items())
    assert all(whole.maps[wwid] == detail for wwid, detail in cut.maps.items())


def test_the_worst_maps_keep_their_details() -> None:
    verdicts = troubled(400)
    cut = said(*verdicts, limit=4 * 1024)
    assert cut is not None
    assert cut.maps
    assert cut.maps.keys() < {each.map.uuid for each in verdicts if each.health is Health.FAILED}


def test_the_order_of_the_maps_does_not_matter() -> None:
    verdicts = troubled(400)
    assert said(*verdicts) == said(*reversed(verdicts))


@pytest.mark.parametrize("value", [b"", b"{}", b'{"maps":{}}', b'{"maps":{"a":{"flags":[{}]}},"time":1}', b"\xff"])
def test_an_invalid_value_is_malformed(value: bytes) -> None:
    with pytest.raises(Malformed, match="multipath-detail"):
        decode(value)


def test_fields_of_other_releases_are_ignored() -> None:
    assert decode(b'{"maps":{"a":{"down":[{"path":"sdb"}],"flags":["new-flag"],"mood":1}},"time":1,"x":[]}') == Detail(
        1, {"a": MapDetail(("new-flag",))}
    )


def test_the_time_that_io_waits_displaces_no_name() -> None:
    maps = [verdict(DOWN, wwid=f"{number:033}", name=f"lun{number}") for number in range(500)]
    ends = {lun.map.uuid: TIME for lun in maps}
    timed, plain = (content(maps, NOTHING_KNOWN, report="", limit=LIMIT, deadlines=given) for given in (ends, {}))
    assert timed == plain
