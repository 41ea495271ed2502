"""A LUN is optimal only if nothing is wrong with it, from multipathd's reply to the cell."""

from __future__ import annotations

import pytest

from pathfleet.core.config import configuration
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge_all
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.stalls import Stalls
from pathfleet.core.matrix import column
from pathfleet.core.matrix.clock import wrong_clock
from pathfleet.core.matrix.expectation import Expected, expectations
from pathfleet.core.matrix.heads import node_head
from pathfleet.core.report.node_reading import NodeReading, contents
from pathfleet.core.storage.storagecfg import Storages
from pathfleet.core.wire import wire
from tests.core.matrix.columns import NOW, OPTIMAL, node, rows
from tests.replies import group, map_, path, reply

A, B = path("sda"), path("sdb")
PLAIN = map_("w", group(A, B))
SUSPENDED = map_("w", group(A, B), dm_st="suspend")
STANDBY = map_("w", group(path("sda", chk="ghost"), path("sdb", chk="ghost")))
AVOIDED = map_("w", group(path("sda", pri=10), pri=10), group(path("sdb", marginal_st="marginal"), dm="enabled"))
BRIEF = Facts(brief=frozenset("w"))


def snapshot(facts, *listed):
    return NodeReading(maps.Daemon.RUNNING, None, judge_all(maps.decode(reply(*listed)), facts), facts)


def published(found):
    values = {key: wire.stamp(content, NOW) for key, content in contents(found).items() if content}
    assert max(map(len, values.values())) < wire.VALUE_LIMIT
    return column.judge("n1", True, column.read(values), NOW)


@pytest.mark.parametrize(("listed", "facts", "state", "total", "flag"), [
    (PLAIN, Facts(baseline={"w": 4}), "degraded", 4, "below-expected"),
    (PLAIN, Facts(ports={"sda": Port(hctl="1:0:0:1"), "sdb": Port(hctl="1:0:0:2")}), "degraded", 2, "duplicate-wwid"),
    (SUSPENDED, Facts(), "degraded", 2, "suspended"),
    (SUSPENDED, BRIEF, "optimal", 2, "suspended"),
    (STANDBY, Facts(), "degraded", 2, "standby-only"),
    (STANDBY, BRIEF, "optimal", 2, "standby-only"),
    (AVOIDED, Facts(), "optimal", 2, "marginal"),
    (map_("w", group(A, path("sdb", pri=10))), Facts(), "optimal", 2, "mixed-priorities"),
    (map_("w", group(A, B), write_prot="ro"), Facts(), "optimal", 2, "read-only"),
])  # fmt: skip
def test_matrix_and_listing_correct_a_report_that_keeps_its_bytes(listed, facts, state, total, flag):
    found = snapshot(facts, listed)
    told = published(found)
    cell, row = rows(told)["w"].nodes["n1"], found.answer().maps[0]
    assert (cell.state, cell.paths_total, {*cell.flags} - {"single-domain"}) == (state, total, {flag})
    assert (row.health, row.paths_expected or row.paths_total, row.flags) == (state, total, cell.flags)
    assert told.published.values["multipath"] == (
        b'{"maps":{"w":{"paths-active":2,"paths-total":2,"state":"optimal"}},"time":%d}' % NOW
    )


@pytest.mark.parametrize(("paths", "state"), [(2, "optimal"), (6, "degraded")])
def test_the_configured_number_of_paths_replaces_the_baseline(paths, state):
    found = snapshot(Facts(baseline={"w": 4}), PLAIN)
    cell = rows(published(found), expected={"w": Expected(paths=paths)})["w"].nodes["n1"]
    assert (cell.state, cell.paths_total, found.answer({"w": paths}).maps[0].health) == (state, paths, state)


def test_lost_paths_count_even_if_the_details_do_not_fit():
    baseline = {f"3600{number:029x}": 4 if number % 3 else 2 for number in range(1000)}
    told = published(snapshot(Facts(baseline=baseline), *(map_(wwid, group(A, B)) for wwid in baseline)))
    assert told.published.cut
    assert {wwid: lun.nodes["n1"].paths_total for wwid, lun in rows(told).items()} == baseline


@pytest.mark.parametrize(("prefix", "warnings"), [("", 0), ("lun", 1)], ids=["no names", "names"])
def test_details_that_do_not_fit_need_attention_only_if_something_is_lost(prefix, warnings):
    baseline = {f"3600{number:029x}": 4 for number in range(1000)}
    listed = ({**map_(wwid, group(A, B)), "name": prefix + wwid} for wwid in baseline)
    first = published(snapshot(Facts(baseline=baseline), *listed))
    repeated = column.judge("n1", True, column.read(first.published.values, first.published), NOW)
    for told in (first, repeated):
        assert told.published.cut
        assert len(told.published.warnings) == warnings
        assert len([*BY_CODE["node-warning"].matches(Examined(NOW, columns={"n1": told}))]) == warnings


@pytest.mark.parametrize("listed", [SUSPENDED, STANDBY])
def test_a_stall_is_brief_for_30_seconds_after_a_known_start(listed):
    stalls = Stalls()
    readings = [(0, listed), (1, PLAIN), (2, listed), (31, listed), (32, listed), (900, listed)]
    assert [now for now, each in readings if stalls.brief(maps.decode(reply(each)), now)] == [2, 31]


@pytest.mark.parametrize("proxmox_configures", [True, False])
def test_only_on_proxmox_an_entry_without_nodes_expects_the_lun_everywhere(proxmox_configures):
    configured = configuration.Configuration(wwids={"w": {}})
    expected = expectations(Storages({}), configured, proxmox_configures=proxmox_configures)
    lun = rows(node("n1", {"w": OPTIMAL}), node("n2", {}), expected=expected)["w"]
    assert lun.cluster_state == ("missing" if proxmox_configures else "optimal")


@pytest.mark.parametrize(("ages", "blamed"), [
    ((5, 600, 650), True),
    ((5, -600, -550, -560), True),
    ((5, 600), False),
    ((5, 20, 600), False),
    ((5, 600, 9000), False),
    ((600, 600, 600), False),
])  # fmt: skip
def test_a_node_blames_its_own_clock_if_most_nodes_agree_on_another_time(ages, blamed):
    columns = [node(f"n{place}", {"w": OPTIMAL}, age=age) for place, age in enumerate(ages)]
    own, *others = (column.again(each, NOW, wrong_clock("n0", columns, NOW)) for each in columns)
    assert {own.is_clock_wrong, bool(node_head(own).warnings), *(each.is_misjudged for each in others)} == {blamed}
    assert rows(own, *others)["w"].cluster_state == "unknown"
