from __future__ import annotations

import pytest

from pathfleet.core.maps.glossary import OF_NAMESPACES
from pathfleet.core.matrix.cells import cells, common_reason, own_reason
from pathfleet.core.matrix.column import Published
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from tests.core.matrix.columns import DEGRADED, FAILED, NOW, OPTIMAL, node
from tests.core.matrix.reports import DISKS, MAP, MISLED, NAMESPACE, NVME, STALL, agent, host, pve

VG, NATIVE = Expected(None, ("vg",)), Expected(None, ("vg",), native=True)
HANGING, DENIED = agent("not-responding", reason="timeout"), agent(nvme_error="denied")
BY_VG, LAST, HANGS = "expected by storage vg", "last reported: optimal 4/4", "multipathd is not responding: timeout"


@pytest.mark.parametrize(
    ("harm", "flag"),
    [
        pytest.param({"fabric": STALL}, "stalled", id="I/O stands still"),
        pytest.param({"examination": MISLED}, "other-lun", id="path to another LUN"),
    ],
)
@pytest.mark.parametrize(
    ("map_", "state", "flagged"),
    [
        pytest.param(OPTIMAL, "degraded", True, id="optimal"),
        pytest.param(DEGRADED, "degraded", True, id="degraded"),
        pytest.param(FAILED, "failed", False, id="failed"),
    ],
)
def test_harm_that_no_path_shows_degrades_a_working_lun(harm, flag, map_, state, flagged):
    found = cells(host(report=Report({"v": OPTIMAL, "w": map_}, NOW), **harm), {})
    assert (found["v"].state, found["w"].state, flag in found["w"].flags) == ("optimal", state, flagged)


@pytest.mark.parametrize(
    "second",
    [
        pytest.param(MapReport("degraded", 1, 4), id="usable paths"),
        pytest.param(MapReport("degraded", 2, 3), id="all paths"),
        pytest.param(MapReport("unknown", 2, 4), id="state"),
    ],
)
def test_a_lun_that_differs_from_its_neighbor_has_its_own_cell(second):
    cell = cells(node("n1", {"v": DEGRADED, "w": second}), {})["w"]
    assert MapReport(cell.state, cell.paths_active, cell.paths_total) == second


@pytest.mark.parametrize(
    ("details", "expected"),
    [
        pytest.param({"v": MapDetail(("suspended",))}, {}, id="flag"),
        pytest.param({}, {"v": Expected(paths=8)}, id="expected paths"),
        pytest.param({"v": MapDetail(("suspended",))}, {"v": Expected(paths=4)}, id="flag beside enough paths"),
    ],
)
def test_the_problem_of_one_lun_does_not_spread_to_equal_ones(details, expected):
    found = cells(node("n1", dict.fromkeys("uvw", OPTIMAL), details=details), expected)
    assert [found[wwid].state for wwid in "uvw"] == ["optimal", "degraded", "optimal"]


@pytest.mark.parametrize(
    ("column", "expected", "state", "reason"),
    [
        pytest.param(
            host(HANGING, nvme=Published(had=NAMESPACE)),
            Expected(),
            "missing",
            "the node lost all paths and the namespace",
            id="lost",
        ),
        pytest.param(
            host(had=NAMESPACE),
            Expected(),
            "missing",
            "the node lost all paths and the map",
            id="lost under dm-multipath",
        ),
        pytest.param(
            host(HANGING, nvme=Published()),
            NATIVE,
            "missing",
            f"{BY_VG}, but the node does not have the namespace",
            id="native",
        ),
        pytest.param(host(HANGING, nvme=Published()), VG, "unknown", f"{HANGS}; {BY_VG}", id="may be a map"),
        pytest.param(host(DENIED, nvme=Published()), VG, "unknown", f"denied; {BY_VG}", id="may be native"),
    ],
)
def test_a_namespace_is_missing_only_if_each_source_that_could_have_it_works(column, expected, state, reason):
    cell = cells(column, {"eui.1": expected})["eui.1"]
    assert (cell.state, cell.reason) == (state, reason)


@pytest.mark.parametrize(
    ("state", "reason"),
    [
        pytest.param("unknown", OF_NAMESPACES["unknown"].says, id="unknown"),
        pytest.param("novel", "unknown state 'novel' of another release", id="new word"),
    ],
)
def test_an_unknown_namespace_is_not_explained_by_multipathd(state, reason):
    column = host(nvme=Published(Report({"eui.1": MapReport(state, 0, 2)}, NOW)))
    assert cells(column, {})["eui.1"].reason == reason


@pytest.mark.parametrize(
    ("info", "state", "reason"),
    [
        pytest.param(agent(), "missing", "2 running disks, but no map", id="multipathd runs"),
        pytest.param(
            agent("not-running"),
            "missing",
            "2 running disks, but no map, because multipathd does not run",
            id="multipathd is stopped",
        ),
        pytest.param(HANGING, "unknown", HANGS, id="multipathd hangs"),
    ],
)
def test_a_lun_with_disks_but_without_a_map_is_missing(info, state, reason):
    cell = cells(host(info, had=DISKS), {})["w"]
    assert (cell.state, cell.reason.partition(";")[0]) == (state, reason)


UNMAPPED = pve({"wwid": "v", "state": "missing"})


@pytest.mark.parametrize(
    ("column", "states"),
    [
        pytest.param(host(None, proxmox=UNMAPPED), {"v": "missing"}, id="only Proxmox VE reports"),
        pytest.param(host(None, proxmox=UNMAPPED, online=False), {}, id="offline"),
        pytest.param(host(report=MAP, proxmox=UNMAPPED), {"w": "optimal"}, id="an agent reports"),
    ],
)
def test_a_lun_without_a_map_is_missing_while_proxmox_ve_speaks_for_the_node(column, states):
    assert {wwid: cell.state for wwid, cell in cells(column, {}).items()} == states


def test_a_namespace_that_only_proxmox_ve_reports_says_so():
    column = host(report=MAP, proxmox=pve({"wwid": "eui.1", "state": "failed", "native": 1}))
    assert cells(column, {})["eui.1"].reason == "no paths; reported by Proxmox VE"


@pytest.mark.parametrize(
    ("column", "wwid", "common", "own"),
    [
        pytest.param(host(report=MAP), "w", "4 of 4 paths usable", "4 of 4 paths usable", id="healthy"),
        pytest.param(host(HANGING, report=MAP), "w", HANGS, LAST, id="reported before"),
        pytest.param(host(HANGING, had=MAP), "w", HANGS, LAST, id="lost before"),
        pytest.param(host(HANGING), "w", f"{HANGS}; {BY_VG}", BY_VG, id="never reported"),
        pytest.param(host(DENIED, nvme=NVME), "eui.1", "denied", LAST, id="namespace"),
        pytest.param(
            host(DENIED, nvme=NVME, trouble="invalid"),
            "eui.1",
            "denied",
            f"denied; {LAST}",
            id="another doubt than the node",
        ),
    ],
)
def test_a_reason_splits_into_what_luns_share_and_what_the_node_does_not_say(column, wwid, common, own):
    expected = {wwid: VG}
    about = cells(column, expected)[wwid], wwid, column, expected
    assert (common_reason(*about), own_reason(*about)) == (common, own)
