from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.config.rollout.stages import (
    Go,
    Repair,
    Roll,
    Stopped,
    Wait,
    begun,
    decode,
    encode,
    failed,
    given_back,
    resumed,
    turn,
)

WELL = {"b": Applied(1, "new")}
TROUBLED = {"b": Applied(1, "new", "it went wrong")}
OLD = {"b": Applied(1, "old")}


@pytest.mark.parametrize("applied", [{}, OLD, TROUBLED, {"a": Applied(1, "new")}])
def test_rollout_needs_a_canary_node(applied: dict[str, Applied]) -> None:
    assert turn("new", "a", None, applied) == Wait()
    assert turn("new", "a", None, applied, has_lock=True) == Go()


def test_other_nodes_follow_a_successful_node() -> None:
    assert turn("new", "a", None, WELL) == Go()
    assert turn("new", "a", Roll("new"), {**OLD, "c": Applied(1, "new")}) == Go()


def test_failure_stops_all_nodes() -> None:
    for first in (False, True):
        decision = turn("new", "a", Roll("new", failed={"b": "multipathd ended"}), WELL, has_lock=first)
        assert isinstance(decision, Stopped)
        assert decision.reason.startswith("not applied, because node b failed")
        assert "--retry" in decision.reason


def test_no_other_canary_node_while_the_first_has_not_reported() -> None:
    known = begun(Roll("new"), "new", "b")
    assert turn("new", "a", known, TROUBLED, has_lock=True) == Wait()
    assert turn("new", "b", known, {}, has_lock=True) == Go()
    assert turn("new", "a", known, WELL) == Go()
    assert turn("newer", "a", known, {}, has_lock=True) == Go()


def test_failed_node_repeats_its_error() -> None:
    assert turn("new", "a", Roll("new", failed={"a": "mine", "b": "theirs"}), WELL) == Stopped("mine")


def test_failure_stops_a_rollout_without_canary() -> None:
    assert turn("new", "a", Roll("new", no_canary=True), {}) == Go()
    assert isinstance(turn("new", "a", Roll("new", no_canary=True, failed={"b": "x"}), {}), Stopped)


def test_failures_of_another_configuration_are_ignored() -> None:
    assert turn("new", "a", Roll("old", no_canary=True, failed={"b": "x"}), WELL) == Go()
    assert turn("new", "a", Roll("old", no_canary=True), {}) == Wait()


def test_only_the_canary_node_proves_a_removal() -> None:
    nothing = {"b": Applied(1, None)}
    assert turn(None, "a", Roll(None, first="b"), nothing) == Go()
    assert turn(None, "a", Roll(None, first="b"), {"b": Applied(1, None, "not installed")}) == Wait()
    assert turn(None, "a", Roll(None, first="c"), nothing, has_lock=True) == Wait()
    for known in (None, Roll(None), Roll("old", first="b")):
        assert turn(None, "a", known, nothing) == Wait()
        assert turn(None, "a", known, nothing, has_lock=True) == Go()


def test_only_the_canary_node_can_give_up_its_role() -> None:
    known = begun(Roll("new", no_canary=True), "new", "b")
    assert given_back(known, "new", "b") == Roll("new", no_canary=True)
    for other in (None, Roll("new"), Roll("newer", first="b"), Roll("new", first="a")):
        assert given_back(other, "new", "b") == (other or Roll("new"))


def test_failures_accumulate_for_one_configuration() -> None:
    roll = failed(None, "new", "a", "x")
    assert roll == Roll("new", failed={"a": "x"})
    assert failed(Roll("new", no_canary=True, failed={"a": "x"}), "new", "b", "y") == Roll(
        "new", no_canary=True, failed={"a": "x", "b": "y"}
    )
    assert failed(roll, "newer", "b", "y") == Roll("newer", failed={"b": "y"})


@given(st.none() | st.text(), st.booleans(), st.dictionaries(st.text(), st.text()))
def test_rollout_survives_encoding(digest: str | None, no_canary: bool, failures: dict[str, str]) -> None:
    assert decode(encode(Roll(digest, no_canary, failures))) == Roll(digest, no_canary, failures)


@given(st.binary())
def test_any_bytes_can_be_decoded(content: bytes) -> None:
    decode(content)
    assert decode(None) is None
    assert decode(b'{"digest":') is None


AWAITING = Roll("new", failed={"a": "lost", "b": "bad"}, awaited={"a": Repair(1, 600)}, retries={"a": 1})


def test_a_repair_lets_only_its_node_try_again_and_counts_the_retry():
    assert resumed(AWAITING, "new", "a") == Roll("new", failed={"b": "bad"}, retries={"a": 2})


@pytest.mark.parametrize(("digest", "node"), [("new", "b"), ("newer", "a")])
def test_a_repair_changes_nothing_for_another_failure_or_rollout(digest, node):
    assert resumed(AWAITING, digest, node) == AWAITING
