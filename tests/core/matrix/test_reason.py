from __future__ import annotations

import pytest

from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.matrix.reason import expecting, of_absence, of_word
from pathfleet.core.text.words import shortened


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
