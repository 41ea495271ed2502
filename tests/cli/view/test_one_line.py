from __future__ import annotations

import re

import pytest
from hypothesis import given
from hypothesis import strategies as st
from msgspec.structs import replace

from pathfleet.cli.view.one_line import unreadable, verdict
from pathfleet.core.matrix.matrix import Document
from tests.cli.documents import applied, broken_switch, cell, document, lun, node, status_of

GOOD = lun("1", "good", a=cell())
HALF = lun("2", "half", a=cell("degraded", 2))
DEAD = lun("3", "dead", a=cell("failed", 0))
GONE = lun("4", "gone", a=cell("missing", None, None))
DARK = lun("5", "dark", a=cell("unknown", 4))
LINE = re.compile(r"PATHFLEET (OK|WARNING|CRITICAL|UNKNOWN) - [^|\n]+( \| [a-z]+=[0-9]+;[0-9]*;[0-9]*;0(;[0-9]+)?.*)?")


def verdict_of(matrix):
    return verdict(status_of(matrix))


@pytest.mark.parametrize(
    ("found", "code", "says"),
    [
        (document(GOOD), 0, "OK - 1 LUN optimal on 1 node"),
        (document(GOOD, HALF), 1, "WARNING - LUN half has lost paths on a"),
        (document(GOOD, HALF, DEAD), 2, "CRITICAL - LUN dead has no working path on a; LUN half has lost paths"),
        (document(GOOD, GONE), 2, "CRITICAL - LUN gone is missing on a"),
        (document(lun("6", "lost", a=cell("missing", None, None, since=86400 * 2))), 2,
         "CRITICAL - LUN lost is missing on a since 1970-01-0"),
        (document(GOOD, DARK), 3, "UNKNOWN - LUN dark is in an unknown state on a"),
        (document(HALF, DARK), 1, "WARNING - LUN half has lost paths on a; LUN dark is in an unknown state on a"),
        (document(), 3, "UNKNOWN - no node has reported yet"),
        (document(nodes=[node("a", daemon="no-maps")]), 0, "OK - no LUNs on 1 node"),
        (document(nodes=[node("a", daemon="not-installed", reason="none")]), 0, "OK - no LUNs on 1 node"),
        (document(GOOD, nodes=[node("a", online=False)]), 3, "UNKNOWN - a does not report"),
        (document(nodes=[node("a", daemon="not-responding", reason="hangs")]), 3,
         "UNKNOWN - multipathd does not respond on a"),
        (document(nodes=[node("a", online=None), node("b", online=None)]), 3,
         "UNKNOWN - The state of a is unknown; The state of b is unknown"),
        (document(nodes=[node("a", reason="the report is stale")]), 3,
         "UNKNOWN - The state of a is unknown"),
        (document(nodes=[node("a", daemon="unknown", age=None)]), 3,
         "UNKNOWN - The state of a is unknown"),
        (document(nodes=[node("a", reason="its clock is ahead", age=-500)]), 3,
         "UNKNOWN - The state of a is unknown"),
        (document(nodes=[node("a", daemon="unknown", reason="garbage")]), 3,
         "UNKNOWN - The state of a is unknown"),
        (document(GOOD, nodes=[node("a", daemon="unknown")]), 0, "OK - 1 LUN optimal"),
        (document(nodes=[node("a", daemon="not-running", reason="x")]), 1, "WARNING - multipathd does not run on a"),
        (document(nodes=[node("a", apply=applied(None, "no"))]), 1,
         "WARNING - a has not applied the cluster configuration"),
        (
            document(lun("1", "x", a=cell("optimal", 2, 2, "", "below-expected"))),
            1,
            "WARNING - LUN x has fewer paths than expected on a",
        ),
        (document(lun("1", "x", a=cell("optimal", 2, 2, "", "single-domain"))), 0, "OK - 1 LUN optimal"),
    ],
)  # fmt: skip
def test_the_worst_state_decides(found: Document, code: int, says: str) -> None:
    given_ = verdict_of(found)
    assert given_.code == code
    assert says in given_.line
    assert LINE.fullmatch(given_.line)


def test_a_node_that_does_not_report_is_named_beside_a_failed_lun() -> None:
    found = verdict_of(document(DEAD, nodes=[node("a"), node("b", online=False)]))
    assert found.code == 2
    assert "b does not report" in found.line


def test_performance_data_has_each_state_with_thresholds_and_bounds() -> None:
    line = verdict_of(document(GOOD, HALF, DEAD)).line
    assert line.partition(" | ")[2].split() == [
        "luns=3;;;0", "optimal=1;;;0;3", "unknown=0;;;0;3", "degraded=1;0;;0;3", "missing=0;;0;0;3", "failed=1;;0;0;3",
        "nodes=1;;;0", "online=1;;;0;1",
    ]  # fmt: skip


def test_many_names_are_shortened() -> None:
    line = verdict_of(document(*[lun(f"{place:02}", a=cell("failed", 0)) for place in range(40)])).line
    assert "40 LUNs have no working path on a: 00, 01, 02, 03, 04, 05 and 34 more |" in line


@given(st.text(min_size=1), st.text(min_size=1))
def test_hostile_names_do_not_break_the_line(name: str, reason: str) -> None:
    found = document(
        lun("1", name, a=cell("failed", 0, 4, reason)), nodes=[node(name, online=False)], warnings=(reason,)
    )
    assert verdict_of(found).line.count("|") == 1
    assert verdict_of(found).line.isprintable()
    assert "|" not in unreadable(reason).line
    assert unreadable(reason).line.isprintable()


def test_a_cause_replaces_the_flags_that_follow_from_it_but_no_others() -> None:
    luns = (
        lun("1", "x", a=cell("optimal", 2, 2, "", "below-expected", "single-domain")),
        lun("2", "y", a=cell("degraded", 2, 4, "", "suspended")),
    )
    found = verdict_of(replace(document(*luns), causes=(broken_switch("1", "2"),)))
    text = found.line.partition(" | ")[0]
    assert text == (
        "PATHFLEET WARNING - Switch 1 of fabric A is down: They have half their paths; LUN y is suspended on a"
    )
