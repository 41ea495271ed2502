from __future__ import annotations

import base64
import tracemalloc
import zlib
from collections.abc import Mapping

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.core.matrix import column
from pathfleet.core.matrix.column import Column, Published, WrongClock
from pathfleet.core.report import report
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.fabric import Target
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import Users
from pathfleet.core.wire import wire
from tests.core import hostile
from tests.core.matrix.reports import DISKS, MAP, NAMESPACE, NVME, STALL, agent, cabled, host, pve

NOW = 1_751_546_766
WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
#: Of /cluster/san/status: base64 of a zlib stream of JSON.
PROXMOX = base64.b64encode(zlib.compress(b'{"luns":[],"time":1751546766}'))
MAPS = {WWID: MapReport("optimal", 2, 2)}


def value(maps: Mapping[str, MapReport] = MAPS, *, age: int = 0) -> bytes:
    return report.plain(maps, NOW - age)


def info(multipathd: str = "running", *, age: int = 0, reason: str | None = None) -> bytes:
    versions = {"pathfleet": "0.1.0", "multipath-tools": "0.9.4"}
    return wire.stamp({"multipathd": multipathd, "reason": reason, "start": 0, "versions": versions}, NOW - age)


def had(*, age: int = 0) -> dict[str, bytes]:
    last = MapReport("failed", 0, 2, since=NOW - 500, name="vm1", array="NETAPP LUN")
    return {"pathfleet-expected": report.plain({WWID: last}, NOW - age)}


def detail(*, age: int = 0, **more: object) -> bytes:
    return wire.stamp({"maps": {WWID: {"name": "vm1", "flags": ["suspended"]}}, **more}, NOW - age)


def seen(values: Mapping[str, bytes], online: bool | None = True, before: Published | None = None) -> Column:
    return column.judge("n1", online, column.read(values, before), NOW)


def packed(*, age: int = 0, state: str = "failed") -> dict[str, bytes]:
    contents = report.contents({f"{number:x}": MapReport(state, 0, 4) for number in range(99)}, limit=300)
    assert len(contents) > 2
    return {key: wire.stamp(content, NOW - age) for key, content in contents.items()}


class TestANodeThat:
    def test_is_healthy_has_no_doubt(self) -> None:
        found = seen({"multipath": value(age=3), "pathfleet": info(), "multipath-detail": detail()})
        assert (found.online, found.daemon, found.doubt, found.maps) == (True, "running", None, MAPS)
        assert (found.spoke_at, found.published.warnings) == (NOW - 3, ())
        assert found.published.details[WWID].name == "vm1"

    def test_has_no_maps_has_no_doubt(self) -> None:
        found = seen({"pathfleet": info(age=7)})
        assert (found.daemon, found.maps, found.doubt, found.spoke_at) == ("no-maps", {}, None, NOW - 7)

    def test_reports_an_empty_list_of_maps_has_none(self) -> None:
        assert seen({"pathfleet": info(), "multipath": value({})}).daemon == "no-maps"

    def test_is_offline_keeps_its_last_report(self) -> None:
        found = seen({"multipath": value(), "pathfleet": info()}, online=False)
        assert (found.doubt, found.maps, found.daemon) == (
            "the node is offline, or its agent does not run",
            MAPS,
            "running",
        )

    def test_has_an_unknown_online_state_is_in_doubt(self) -> None:
        assert "no quorum" in (seen({"multipath": value()}, online=None).doubt or "")

    def test_has_an_unresponsive_multipathd_keeps_its_last_report(self) -> None:
        found = seen({"multipath": value(age=50), "pathfleet": info("not-responding", reason="it hangs")})
        assert (found.doubt, found.daemon, found.maps) == (
            "multipathd is not responding: it hangs",
            "not-responding",
            MAPS,
        )

    def test_has_an_unresponsive_multipathd_for_long_keeps_that_reason(self) -> None:
        found = seen({"multipath": value(age=500), "pathfleet": info("not-responding", reason="it hangs")})
        assert found.doubt == "multipathd is not responding: it hangs"

    def test_has_an_unresponsive_multipathd_may_have_no_reason(self) -> None:
        assert seen({"pathfleet": info("not-responding")}).doubt == "multipathd is not responding: no reason reported"

    def test_has_a_newer_report_than_its_information_has_no_doubt(self) -> None:
        assert seen({"multipath": value(), "pathfleet": info("not-responding", age=500)}).doubt is None

    def test_has_a_stopped_multipathd_is_in_doubt(self) -> None:
        found = seen({"pathfleet": info("not-running", reason="it was stopped")})
        assert (found.daemon, found.doubt) == ("not-running", "it was stopped")
        assert seen({"pathfleet": info("not-running")}).doubt == "multipathd is not running"

    def test_has_a_stopped_multipathd_and_an_old_report_is_in_doubt(self) -> None:
        found = seen({"multipath": value(age=50), "pathfleet": info("not-running", age=40)})
        assert (found.doubt, found.maps) == ("multipathd is not running", MAPS)

    def test_started_multipathd_again_has_no_doubt(self) -> None:
        assert seen({"multipath": value(age=30), "pathfleet": info("not-running", age=40)}).doubt is None

    def test_never_had_multipathd_has_no_doubt(self) -> None:
        found = seen({"pathfleet": info("not-installed")})
        assert (found.daemon, found.doubt) == ("not-installed", None)

    def test_removed_multipathd_but_had_maps_is_in_doubt(self) -> None:
        assert "no longer installed" in (seen({"pathfleet": info("not-installed"), **had()}).doubt or "")

    def test_has_no_information_has_an_unknown_multipathd(self) -> None:
        found = seen({"multipath": value(age=3)})
        assert (found.daemon, found.maps, found.doubt) == ("unknown", MAPS, None)

    def test_reports_an_unknown_state_has_an_unknown_multipathd(self) -> None:
        assert seen({"pathfleet": info("resting")}).daemon == "unknown"

    @pytest.mark.parametrize("values", [{}, {"multipath-apply": b'{"digest":null,"error":null,"time":1751546766}'}])
    def test_has_no_report_is_in_doubt(self, values: dict[str, bytes]) -> None:
        found = seen(values)
        assert (found.daemon, found.maps, found.spoke_at) == ("unknown", {}, None)
        assert found.doubt == "no report: the agent may not be running"


class TestTheReport:
    def test_under_pathfleets_own_key_has_precedence(self) -> None:
        own = {"pathfleet-report": value(age=3), "pathfleet": info()}
        for other in (PROXMOX, value({"other": MapReport("failed", 0, 4)}), b"garbage"):
            found = seen({**own, "multipath": other})
            assert (found.maps, found.doubt, found.spoke_at) == (MAPS, None, NOW - 3)

    def test_of_proxmox_ve_counts_without_one_of_pathfleet(self) -> None:
        for values in ({}, {"pathfleet": info()}, {"pathfleet": info(age=500), "pathfleet-report": value(age=500)}):
            found = seen({"multipath": PROXMOX, **values})
            assert (found.maps, found.doubt, found.proxmox_reports) == ({}, None, True)

    def test_of_proxmox_ve_can_be_invalid(self) -> None:
        found = seen({"multipath": PROXMOX[:24]})
        assert "Proxmox" in (found.doubt or "") or "invalid" in (found.doubt or "")

    @pytest.mark.parametrize(
        ("word", "doubt"), [("not-running", "multipathd is not running"), ("not-installed", None)]
    )
    def test_is_not_needed_without_multipathd(self, word: str, doubt: str | None) -> None:
        found = seen({"multipath": PROXMOX, "pathfleet": info(word)})
        assert (found.daemon, found.doubt) == (word, doubt)

    def test_can_have_numbers_as_text(self) -> None:
        text = b'{"maps":{"%s":{"state":"optimal","paths-active":"2","paths-total":"2"}},"time":"%d"}'
        assert seen({"multipath": text % (WWID.encode(), NOW)}).maps == MAPS


class TestMapsThatANodeHad:
    def test_are_kept_beside_its_report(self) -> None:
        found = seen({"multipath": value({}), "pathfleet": info(), **had()})
        assert (found.doubt, found.had[WWID].since) == (None, NOW - 500)
        assert found.name_of(WWID) == "vm1"
        assert found.array_of(WWID) == "NETAPP LUN"

    def test_are_a_doubt_if_they_cannot_be_read(self) -> None:
        values = {"multipath": value(), "pathfleet": info(), **had()}
        found = seen({**values, "pathfleet-expected": b"garbage"}, before=column.read(values))
        assert "pathfleet-expected" in (found.doubt or "")
        assert WWID in found.had

    def test_are_shared_if_only_the_time_changed(self) -> None:
        before = column.read(had(age=60))
        after = column.read(had(), before)
        assert after.had is not None
        assert before.had is not None
        assert (after.had.time, after.had.maps is before.had.maps) == (NOW, True)


def test_equal_details_are_one_object_under_the_wwids_of_the_report() -> None:
    wwids = ("3600a", "3600b")
    maps = dict.fromkeys(wwids, report.MapReport(state="optimal", paths_active=2, paths_total=2))
    flagged = wire.stamp({"maps": {wwid: {"flags": ["marginal"]} for wwid in wwids}}, NOW)
    found = column.read({report.KEY: report.plain(maps, NOW), "multipath-detail": flagged})
    assert found.details == dict.fromkeys(wwids, MapDetail(("marginal",)))
    assert found.details["3600a"] is found.details["3600b"]
    assert [*map(id, found.details)] == [*map(id, found.report.maps)]


class TestAge:
    @pytest.mark.parametrize("age", [180, 0, -180])
    def test_up_to_180_s_is_no_doubt(self, age: int) -> None:
        assert seen({"multipath": value(age=age)}).doubt is None

    @pytest.mark.parametrize("age", [181, 9999])
    def test_above_180_s_is_stale(self, age: int) -> None:
        found = seen({"multipath": value(age=age)})
        assert found.doubt == "stale: the last report is more than 180 s old"
        assert found.maps == MAPS

    @pytest.mark.parametrize("key", ["multipath", "pathfleet"])
    def test_above_180_s_ahead_is_a_wrong_clock(self, key: str) -> None:
        said = {"multipath": value(age=-181), "pathfleet": info(age=-181)}[key]
        assert seen({key: said}).doubt == "the node's clock is more than 180 s ahead of this node's"

    @pytest.mark.parametrize(("age", "doubt"), [(180, None), (181, "stale"), (-181, "ahead")])
    def test_of_a_node_without_maps_is_that_of_its_information(self, age: int, doubt: str | None) -> None:
        found = seen({"pathfleet": info(age=age)}).doubt
        assert found is None if doubt is None else doubt in (found or "")


class TestJudgedAgain:
    def test_an_unchanged_column_is_the_same_object(self) -> None:
        fresh = seen({"multipath": value()})
        assert column.again(fresh, NOW + 180) is fresh

    def test_a_report_becomes_stale(self) -> None:
        fresh = seen({"multipath": value()})
        assert column.again(fresh, NOW + 181) == column.judge("n1", True, fresh.published, NOW + 181)

    def test_a_clock_that_is_ahead_stays_a_doubt_until_the_next_report(self) -> None:
        ahead = seen({"multipath": value(age=-200)})
        assert column.again(ahead, NOW + 60) is ahead
        assert "stale" in (column.again(ahead, NOW + 381).doubt or "")


class TestAnInvalidValue:
    @pytest.mark.parametrize(
        "garbage",
        [
            b"",
            b"null",
            b"[]",
            b"\xff\xfe",
            b'{"maps":{},"time":-1}',
            b'{"maps":{},"time":1e99}',
            b'{"maps":{"x":{"state":"optimal","paths-active":-1,"paths-total":2}},"time":1}',
            b'{"maps":{"x":{"state":1,"paths-active":1,"paths-total":2}},"time":1}',
            b'{"maps":{"\\ud800":{"state":"","paths-active":1,"paths-total":2}},"time":1}',
            b'{"time":1751546766}',
            b"[" * 100_000,
            b'{"chunks":1,"digest":"x","packed":"!","time":1}',
            b'{"chunks":1,"digest":"x","packed":"AAAA","time":1}',
        ],
    )
    def test_in_a_report_is_a_doubt_and_keeps_the_last_valid_report(self, garbage: bytes) -> None:
        values = {"multipath": value(), "pathfleet": info()}
        found = seen({**values, "multipath": garbage})
        assert (found.maps, found.daemon) == ({}, "running")
        assert found.doubt
        found = seen({**values, "multipath": garbage}, before=column.read(values))
        assert found.maps == MAPS
        assert found.doubt
        assert seen(values, before=found.published).doubt is None

    def test_in_other_values_is_a_warning(self) -> None:
        found = seen(
            {"multipath": value(), "pathfleet": b"{", "multipath-detail": b"\xff", "multipath-apply": b'{"time":"x"}'}
        )
        assert (found.maps, found.doubt, found.daemon) == (MAPS, None, "unknown")
        assert [warning.split(":")[0] for warning in found.published.warnings] == [
            f"the value of `{key}` is invalid" for key in ("multipath-detail", "pathfleet", "multipath-apply")
        ]

    def test_long_reasons_are_cut(self) -> None:
        found = seen({"pathfleet": info("not-responding", reason="x" * 30_000)})
        assert len(found.doubt or "") < 300

    def test_maps_without_a_wwid_are_left_out(self) -> None:
        assert seen({"multipath": value({"": MapReport("optimal", 1, 1), **MAPS})}).maps == MAPS

    @given(
        st.dictionaries(
            st.sampled_from(["multipath", "multipath.1", "pathfleet", "multipath-detail", "multipath-apply", "x"]),
            st.binary(max_size=60)
            | st.from_regex(
                rb'\A\{("(maps|time|chunks|packed|digest|multipathd)":([0-9]{1,30}|"[a-z]*"|\{\}),?){1,4}\}\Z'
            ),
        ),
        st.sampled_from([True, False, None]),
    )
    def test_of_any_kind_does_not_raise(self, values: dict[str, bytes], online: bool | None) -> None:
        assert seen(values, online, before=column.read(packed())).node == "n1"

    @given(st.data())
    def test_in_a_packed_report_is_never_healthy(self, data: st.DataObject) -> None:
        values = packed()
        key = data.draw(st.sampled_from(sorted(values)))
        place = data.draw(st.integers(0, len(values[key]) - 1))
        values[key] = values[key][:place] + data.draw(st.binary(max_size=2)) + values[key][place + 1 :]
        found = seen(values)
        assert found.doubt or {each.state for each in found.maps.values()} == {"failed"}


class TestANodeAboveTheLimitOfMaps:
    @pytest.mark.parametrize("form", ["packed", "plain"])
    def test_is_in_doubt_without_much_work(self, form: str) -> None:
        plain = {"multipath": value({f"{place}": MapReport("", 0, 0) for place in range(5001)})}
        values = hostile.values(NOW) if form == "packed" else plain
        tracemalloc.start()
        found = seen({**values, "pathfleet": info()})
        kept, peak = tracemalloc.get_traced_memory()
        tracemalloc.stop()
        assert (found.maps, found.doubt) == (
            {}, "the report exceeds the limit of 5000 maps for one node"
        )  # fmt: skip
        assert kept < 1 << 20
        assert peak < 8 << 20

    def test_is_read_up_to_the_limit(self) -> None:
        assert len(seen(hostile.values(NOW, 5000)).maps) == 5000


class TestDetail:
    def test_of_another_time_than_the_report_is_left_out_with_a_warning(self) -> None:
        found = seen({"multipath": value(), "multipath-detail": detail(age=200)})
        assert (found.published.details, found.doubt) == ({}, None)
        assert "different times" in found.published.warnings[0]

    def test_that_was_cut_is_a_warning(self) -> None:
        found = seen({"multipath": value(), "multipath-detail": detail(cut=7)})
        assert found.published.cut == 7
        assert "exceed the size limit" in found.published.warnings[0]


class TestAReportThatIsBeingWritten:
    @pytest.mark.parametrize("how", ["missing", "of another generation"])
    def test_is_torn_and_in_doubt(self, how: str) -> None:
        values = packed()
        if how == "missing":
            del values["multipath.1"]
        else:
            values["multipath.1"] = wire.stamp({"digest": "0" * 16, "packed": "AAAA"}, NOW)
        found = seen(values)
        assert found.published.torn
        assert "being written" in (found.doubt or "")
        assert not found.maps

    def test_is_not_torn_after_it_is_complete(self) -> None:
        found = seen(packed())
        assert (len(found.maps), found.doubt, found.published.torn) == (99, None, False)


class TestARefresh:
    @pytest.mark.parametrize("values", [{"multipath": value(age=60)}, packed(age=60)], ids=["plain", "packed"])
    def test_shares_everything_but_the_time(self, values: dict[str, bytes]) -> None:
        values["multipath-detail"] = detail(age=60)
        before = column.read(values)
        later = {key: said.replace(b"%d}" % (NOW - 60), b"%d}" % NOW) for key, said in values.items()}
        after = column.read(later, before)
        assert after.report is not None
        assert before.report is not None
        assert after.report.time == NOW
        assert after.report.maps is before.report.maps
        assert after.details is before.details
        assert after.report == report.Report(column.read(later).report.maps, NOW)  # type: ignore[union-attr]

    def test_with_another_order_of_keys_is_shared(self) -> None:
        before = column.read({"multipath": value()})
        after = column.read({"multipath": b'{"time":5,' + value()[1:].rpartition(b",")[0] + b"}"}, before)
        assert after.report == report.Report(MAPS, 5)
        assert after.report.maps is before.report.maps  # type: ignore[union-attr]

    @given(
        st.binary(max_size=30) | st.sampled_from([b'{"maps":{},"time":5}', b'{"time":5,"maps":{}}', value()]),
        st.binary(max_size=30)
        | st.sampled_from([b'{"maps":{},"time":05}', b'{"maps":{},"time":0}', b'{"maps":{},"time":1751546766}x']),
    )
    def test_is_read_like_a_first_value(self, old: bytes, new: bytes) -> None:
        alone, after = (
            column.read({"multipath": new}),
            column.read({"multipath": new}, column.read({"multipath": old})),
        )
        assert (alone.trouble, alone.warnings) == (after.trouble, after.warnings)
        assert alone.trouble or alone.report == after.report

    def test_of_an_invalid_value_is_invalid(self) -> None:
        before = column.read({"multipath": b'{"maps":1,"time":5}'}, column.read({"multipath": value()}))
        assert column.read({"multipath": b'{"maps":1,"time":6}'}, before).trouble

    def test_equal_maps_are_one_object(self) -> None:
        maps = column.read(packed()).report.maps  # type: ignore[union-attr]
        assert len({id(map_) for map_ in maps.values()}) == 1


OLD_MAP, OLD_NVME = replace(MAP, time=NOW - 600), Published(replace(NAMESPACE, time=NOW - 600))
NO_DAEMON, HANGING, STOPPED = agent("not-running"), agent("not-responding"), agent(stopped=True, age=16)
FAST_CLOCK = WrongClock("n2", is_ahead=True)


@pytest.mark.parametrize(
    ("found", "kind"),
    [
        pytest.param(host(agent(stopped=True, age=15)), None, id="agent may be restarting"),
        pytest.param(host(STOPPED), "stopped", id="agent did not return"),
        pytest.param(
            host(agent("not-responding", age=180), report=MAP), "not-responding", id="hang reported 180 s ago"
        ),
        pytest.param(host(agent("not-responding", age=181), report=MAP), None, id="hang reported 181 s ago"),
        pytest.param(host(NO_DAEMON, report=MAP), "not-running", id="multipathd stopped in the second of the report"),
        pytest.param(host(agent("not-installed"), report=MAP), "not-installed", id="multipathd was removed"),
        pytest.param(host(agent("not-installed", age=1), report=MAP), None, id="multipathd was installed since"),
        pytest.param(host(NO_DAEMON, had=DISKS), None, id="kernel has no maps"),
        pytest.param(host(NO_DAEMON, had=DISKS, report=MAP), "not-running", id="kernel has other maps"),
        pytest.param(host(report=OLD_MAP, clock=FAST_CLOCK), "misjudged", id="own clock is ahead"),
        pytest.param(
            host(report=OLD_MAP, clock=WrongClock("n2", is_ahead=False)),
            "stale",
            id="a slow clock explains no old report",
        ),
        pytest.param(host(online=False, clock=FAST_CLOCK), "offline", id="a clock explains no offline node"),
    ],
)
def test_why_the_luns_of_a_node_are_unknown(found, kind):
    assert found.doubt_kind == kind
    assert (found.has_stopped, found.is_misjudged) == (kind == "stopped", kind == "misjudged")


@pytest.mark.parametrize(
    ("found", "kind", "unknown"),
    [
        pytest.param(host(report=MAP, nvme=NVME), None, (), id="healthy"),
        pytest.param(host(HANGING, report=MAP, nvme=NVME), None, ("w",), id="multipathd hangs"),
        pytest.param(host(report=MAP, nvme=NVME, online=False), "offline", ("eui.1", "w"), id="offline"),
        pytest.param(host(STOPPED, report=MAP, nvme=NVME), "stopped", ("eui.1", "w"), id="agent stopped"),
        pytest.param(
            host(report=MAP, nvme=NVME, trouble="rejected", trouble_kind="unaccepted"),
            "unaccepted",
            ("eui.1", "w"),
            id="store rejects reports",
        ),
        pytest.param(host(report=MAP, nvme=NVME, trouble="invalid"), None, ("w",), id="invalid maps"),
        pytest.param(
            host(report=MAP, nvme=replace(NVME, trouble="invalid")), "error", ("eui.1",), id="invalid namespaces"
        ),
        pytest.param(
            host(agent(nvme_error="denied"), report=MAP, nvme=NVME), "error", ("eui.1",), id="sysfs is unreadable"
        ),
        pytest.param(host(report=MAP, nvme=OLD_NVME), "stale", ("eui.1",), id="old namespaces"),
        pytest.param(host(agent(age=181), report=MAP, nvme=NVME), "stale", ("eui.1",), id="old information"),
        pytest.param(host(report=MAP), "no-namespaces", (), id="agent reads no namespaces"),
    ],
)
def test_maps_and_namespaces_are_in_doubt_independently(found, kind, unknown):
    assert (found.namespaces_doubt_kind, found.unknown_luns) == (kind, unknown)
    assert bool(found.doubt) is bool(unknown)


@pytest.mark.parametrize(
    ("found", "is_nvme_only", "misses_users"),
    [
        pytest.param(host(NO_DAEMON, nvme=NVME), True, False, id="namespaces"),
        pytest.param(host(NO_DAEMON, nvme=Published(had=NAMESPACE)), True, False, id="lost namespaces"),
        pytest.param(host(NO_DAEMON, nvme=Published(trouble="invalid")), True, False, id="invalid namespaces"),
        pytest.param(
            host(agent("not-running", nvme_error="denied"), nvme=Published()), True, False, id="unreadable namespaces"
        ),
        pytest.param(host(NO_DAEMON, nvme=Published()), False, True, id="no namespaces"),
        pytest.param(host(agent("not-installed")), False, False, id="no storage at all"),
        pytest.param(host(NO_DAEMON, nvme=NVME, report=MAP), False, True, id="also maps"),
        pytest.param(host(NO_DAEMON, nvme=NVME, had=MAP), False, True, id="also lost maps"),
        pytest.param(
            host(agent("not-running", unchecked_maps=1), nvme=NVME), False, True, id="also maps in the kernel"
        ),
        pytest.param(host(HANGING, nvme=NVME), False, True, id="multipathd hangs"),
        pytest.param(host(nvme=NVME), False, False, id="multipathd runs"),
    ],
)
def test_a_node_with_only_namespaces_needs_no_multipathd(found, is_nvme_only, misses_users):
    assert (found.is_nvme_only, found.misses_users) == (is_nvme_only, misses_users)


@pytest.mark.parametrize(
    ("found", "broken", "is_unheard"),
    [
        pytest.param(host(report=MAP), None, False, id="runs"),
        pytest.param(host(HANGING), "not-responding", False, id="hangs"),
        pytest.param(host(HANGING, online=False), None, False, id="offline"),
        pytest.param(host(HANGING, online=None), None, True, id="no quorum"),
        pytest.param(
            host(HANGING, trouble="rejected", trouble_kind="unaccepted"), None, True, id="store rejects reports"
        ),
        pytest.param(host(agent("not-running", stopped=True, age=16)), None, False, id="agent stopped"),
        pytest.param(host(agent("not-running", age=600)), None, False, id="stale"),
        pytest.param(host(agent("not-running", age=600), clock=FAST_CLOCK), None, False, id="wrong clock"),
    ],
)
def test_multipathd_counts_as_broken_only_by_a_current_report(found, broken, is_unheard):
    assert (found.broken_daemon, found.is_unheard) == (broken, is_unheard)


def test_a_wrong_clock_is_not_blamed_on_other_nodes():
    assert not host(clock=FAST_CLOCK).is_clock_wrong


def test_a_column_is_the_current_report_of_an_agent_by_default():
    found = Column("n1", True, Published(MAP, proxmox=pve()), "not-running")
    assert (found.report, found.broken_daemon, column.reported_luns([found])) == (MAP, "not-running", ((),))


USERS = Users(start=5)


@pytest.mark.parametrize(
    ("wwids", "fits"),
    [
        pytest.param(("eui.1", "w"), True, id="all"),
        pytest.param(("w",), True, id="only maps"),
        pytest.param(("eui.1",), True, id="only namespaces"),
        pytest.param(("v",), False, id="other LUNs"),
    ],
)
def test_connections_count_the_luns_of_the_sources_that_work(wwids, fits):
    assert host(report=MAP, nvme=NVME).counted_by(cabled(wwids)) == (wwids if fits else None)


@pytest.mark.parametrize(
    ("found", "hides"),
    [
        pytest.param(host(fabric=cabled("", transport="nvme-tcp")), True, id="NVMe connection without LUNs"),
        pytest.param(host(fabric=cabled("w", transport="nvme-tcp")), False, id="NVMe under dm-multipath"),
        pytest.param(host(fabric=cabled("")), False, id="SCSI connection without LUNs"),
        pytest.param(
            host(agent(nvme_error="denied"), fabric=cabled("", transport="nvme-tcp"), nvme=NVME),
            False,
            id="agent reads namespaces",
        ),
    ],
)
def test_an_agent_that_reads_no_namespaces_may_hide_luns(found, hides):
    assert bool(found.gap) is hides


def test_a_nic_that_also_carries_iscsi_may_hide_namespaces():
    report = replace(cabled("", transport="iscsi"), targets=(Target("10.0.0.1:4420", "nqn.box"),))
    assert host(fabric=report).gap


@pytest.mark.parametrize(
    ("found", "proxmox_reports", "daemon"),
    [
        pytest.param(host(STOPPED, report=MAP, proxmox=pve({"wwid": "w"})), True, "running", id="agent stopped"),
        pytest.param(
            host(agent(age=600), report=OLD_MAP, proxmox=pve(age=600)), False, "running", id="both are stale"
        ),
        pytest.param(host(None, proxmox=pve()), True, "no-maps", id="no maps"),
        pytest.param(host(None, proxmox=pve(other_maps=1)), True, "running", id="only other maps"),
        pytest.param(
            host(None, proxmox=pve(error="multipath-tools is not installed")),
            True,
            "not-installed",
            id="not installed",
        ),
        pytest.param(host(None, proxmox=pve(error="timeout")), True, "unknown", id="other error"),
    ],
)
def test_proxmox_ve_speaks_for_a_node_without_an_agent(found, proxmox_reports, daemon):
    assert (found.proxmox_reports, found.daemon) == (proxmox_reports, daemon)


def test_nothing_of_a_dead_agent_counts_beside_the_report_of_proxmox_ve():
    found = host(agent(age=600), report=OLD_MAP, nvme=OLD_NVME, fabric=STALL, proxmox=pve({"wwid": "w"}, age=3))
    assert (found.spoke_at, found.doubt, found.stalled, [*found.maps]) == (NOW - 3, None, frozenset(), ["w"])
    assert "only the LUNs that it manages" in found.absence_doubt(native=True)


def test_a_map_that_is_back_has_its_current_name():
    lost = replace(MAP, maps={"w": MapReport("failed", 0, 2, name="old")})
    assert host(report=MAP, had=lost, details={"w": MapDetail(name="new")}).name_of("w") == "new"
