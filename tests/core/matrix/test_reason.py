from __future__ import annotations

import pytest

from pathfleet.core._matrix.expectation import Expected
from pathfleet.core._matrix.reason import expecting, of_absence, of_doubt, of_report, of_word, shortened
from pathfleet.core._report.detail import MapDetail
from pathfleet.core._report.report import MapReport
from pathfleet.core.matrix.reason import common_reason


def test_unknown_luns_of_a_node_have_one_cause() -> None:
    maps = (MapReport("optimal", 4, 4), MapReport("failed", 0, 2))
    assert {common_reason(of_doubt("the node is offline", map_)) for map_ in maps} == {"the node is offline"}


@pytest.mark.parametrize(
    "reason",
    [
        of_report(MapReport("failed", 0, 0), MapDetail()),
        of_word("novel"),
        of_absence("running", "expected by storage vg1", lost=False, reported=True),
        "",
    ],
)
def test_a_reason_without_a_last_state_is_unchanged(reason: str) -> None:
    assert common_reason(reason) == reason


@pytest.mark.parametrize(("text", "shown"), [("abcd", "abcd"), ("abcde", "abc…")])
def test_a_text_is_cut_only_above_its_limit(text, shown):
    assert shortened(text, 4) == shown


@pytest.mark.parametrize(
    ("expected", "text"),
    [
        pytest.param(Expected(frozenset({"n1"}), ("a", "b")), "expected by storage a, b", id="storage here"),
        pytest.param(Expected(frozenset({"n2"}), ("a",)), "", id="storage elsewhere"),
        pytest.param(Expected(everywhere=True), "expected by its entry in multipath.cfg", id="entry for all nodes"),
    ],
)
def test_only_the_files_that_expect_a_lun_on_the_node_are_named(expected, text):
    assert expecting("n1", expected) == text


def test_a_lun_is_a_map_unless_it_is_called_a_namespace():
    assert "only root" in of_word("unknown")
    assert of_absence("running", "", lost=True, reported=True).endswith("the map")
