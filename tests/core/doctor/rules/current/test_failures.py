"""Current failures come first. Each cause is one finding, and so are LUNs with a problem that no cause explains."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Finding
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from tests.core.doctor.findings import look
from tests.core.doctor.published import NODES, cause, of, published
from tests.core.examined import NOW, OTHER, SIZE, WWID, column, facts, healthy, info, map_

LUNS = tuple(f"36001405{number:025x}" for number in range(989))


def findings_of(examined: Examined) -> list[Finding]:
    """Return all findings in their order."""
    findings, failed = look(examined)
    assert failed == []
    return [finding for finding, _ in findings]


def test_a_lun_that_failed_on_all_nodes_is_one_finding() -> None:
    dead = MapReport("failed", 0, 4, SIZE)
    findings = findings_of(published(*(of((WWID,), dead, name=name) for name in NODES)))
    assert [(each.code, each.severity, each.subject, each.nodes) for each in findings] == [
        ("luns-failed", "error", WWID, NODES)
    ]
    assert findings[0].seen == "on a, b, c, d: 0 of 4 paths usable"


def test_a_cause_is_one_finding_for_all_its_luns() -> None:
    half = of(LUNS, MapReport("degraded", 2, 4, SIZE), MapDetail(("single-domain", "below-expected")))
    switch = cause("switch:A/1", *LUNS, nodes=("a",))
    assert findings_of(published(half, causes=(switch,))) == [
        Finding(
            "part-down", "warning", "cause", "switch:A/1", ("a",), "Switch 1 is down. They run on half their paths.",
            BY_CODE["part-down"].meaning, "Check its power.",
        )
    ]  # fmt: skip


def test_luns_without_a_cause_are_one_finding() -> None:
    half = MapReport("degraded", 2, 4, SIZE)
    switch = cause("switch:A/1", *LUNS, nodes=("a", "b"))
    found = findings_of(published(*(of(LUNS, half, name=name) for name in NODES), causes=(switch,)))
    assert [(each.code, each.nodes) for each in found] == [("part-down", ("a", "b")), ("luns-degraded", ("c", "d"))]
    assert found[1].seen.startswith("989 LUNs on c, d: 2 of 4 paths usable. LUNs: ")
    assert found[1].seen.endswith(" and 983 more")


def test_a_failed_lun_is_a_finding_unless_its_cause_leaves_no_path() -> None:
    dead = published(of((WWID,), MapReport("failed", 0, 4, SIZE)))
    harmless, fatal = cause("switch:A/1", WWID), cause("switch:A/1", WWID, severity="error")
    codes = [[each.code for each in findings_of(replace(dead, causes=(each,)))] for each in (harmless, fatal)]
    assert codes == [["luns-failed", "part-down"], ["part-down"]]


def test_causes_have_findings_by_kind_and_the_worst_come_first() -> None:
    found = findings_of(
        published(
            column("a"),
            store_trouble="no answer",
            causes=(
                cause("host-port:a/1", state="unsteady"),
                cause("host-port:a/2", settled=False),
                cause("path:1@connection:a/1>2"),
                cause("lun:1", severity="error"),
            ),
        )
    )
    assert [(each.code, each.severity, each.subject) for each in found] == [
        ("store-unavailable", "error", "cluster"),
        ("lun-not-served", "error", "lun:1"),
        ("part-down", "warning", "host-port:a/2"),
        ("lun-not-served", "warning", "path:1@connection:a/1>2"),
        ("part-unsteady", "warning", "host-port:a/1"),
    ]
    assert found[2].seen.endswith(" Not settled yet.")


def test_different_reasons_are_listed_with_their_number_of_luns() -> None:
    reports = {
        lun: MapReport("degraded", usable, 9, SIZE) for lun, usable in zip(LUNS, (1, 1, 2, 3, 4, 5), strict=False)
    }
    (finding,) = findings_of(published(column(report=Report(reports, NOW - 5))))
    assert "6 LUNs on a: 1 of 9 paths usable (2 LUNs); " in finding.seen
    assert "; and 2 other reasons. LUNs" in finding.seen


def test_a_missing_lun_is_found_on_the_nodes_without_it() -> None:
    expected = {WWID: Expected(None, ("vms",))}
    other = column("b", report=Report({OTHER: MapReport("optimal", 2, 2)}, NOW))
    (finding,) = findings_of(published(column("a"), other, expectations=expected))
    assert (finding.code, finding.subject, finding.nodes) == ("luns-missing", WWID, ("b",))
    assert "expected by storage vms" in finding.seen
    assert "`nodes` in storage.cfg" in finding.remedy
    assert "pathfleet accept" not in finding.remedy


def test_a_lun_that_disappeared_from_a_node_is_missing_there() -> None:
    gone = column("b", report=None, had=Report({WWID: MapReport("failed", 0, 4, since=NOW - 60)}, NOW))
    (finding,) = findings_of(published(column("a"), gone))
    assert (finding.code, finding.nodes) == ("luns-missing", ("b",))


def test_missing_paths_are_found_even_if_all_others_work() -> None:
    flagged = MapDetail(("below-expected",))
    (finding,) = findings_of(published(of(LUNS, MapReport("optimal", 2, 2, SIZE), flagged)))
    assert finding.code == "luns-below-expected"


def test_current_failures_come_before_risks() -> None:
    silent = column("b", online=False, doubt="the node is offline")
    ill = of((WWID,), MapReport("degraded", 1, 2, SIZE), name="c")
    dead = of((WWID,), MapReport("failed", 0, 2, SIZE), name="d")
    hung = column("e", info=info("not-responding", "it hangs"), doubt="multipathd is not responding: it hangs")
    skewed = column("f", report=Report({WWID: MapReport("optimal", 2, 2, 2 * SIZE)}, NOW))
    found = findings_of(published(silent, ill, dead, hung, skewed, store_trouble="no answer"))
    assert [each.code for each in found] == [
        "store-unavailable", "luns-failed", "daemon-cannot-tell", "luns-degraded", "node-not-reporting",
        "size-differs",
    ]  # fmt: skip


def test_examined_facts_override_the_report() -> None:
    """The agent may have stopped after its report."""
    sick = facts("a", maps=(map_(paths_active=0, paths_total=2),))
    (finding,) = findings_of(healthy(columns={"a": column("a")}, facts={"a": sick}))
    assert (finding.code, finding.seen) == ("luns-failed", "on a: 0 of 2 paths usable")
    silent = column("a", online=False, doubt="the node is offline")
    assert [each.code for each in findings_of(healthy(columns={"a": silent}, facts={"a": facts("a")}))] == [
        "node-not-reporting"
    ]


@pytest.mark.parametrize(
    ("state", "flag", "codes"),
    [
        ("optimal", "suspended", ["luns-suspended"]),
        ("degraded", "suspended", ["luns-suspended", "luns-degraded"]),
        ("optimal", "marginal", ["luns-marginal"]),
        ("optimal", "non-preferred-group", ["luns-non-optimal"]),
    ],
)
def test_flags_that_raise_an_alert_are_findings(state: str, flag: str, codes: list[str]) -> None:
    active = 4 if state == "optimal" else 2
    findings = findings_of(published(of((WWID,), MapReport(state, active, 4, SIZE), MapDetail((flag,)))))
    assert [each.code for each in findings] == codes
