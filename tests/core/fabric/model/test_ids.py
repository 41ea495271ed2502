"""Ids of parts and causes as values."""

import pytest
from hypothesis import example, given
from hypothesis import strategies as st

from pathfleet.core.fabric.model.ids import CauseId, Mode, PartId, nodes_among, without_kind

WORDS = ["node", "slow", "unsteady", "stalled", "lun", "later-kind", "fd00", "@", "a/1", ""]


@given(st.lists(st.sampled_from(WORDS), max_size=5).map(":".join) | st.text())
@example("node:")
@example(":pve1")
@example("slow:unsteady:")
def test_each_id_survives_a_round_trip(text):
    assert str(PartId.parse(text)) == str(CauseId.parse(text)) == text


@pytest.mark.parametrize(
    ("text", "mode", "kind", "wwid", "part_id"),
    [
        ("switch:A/1", Mode.DOWN, "switch", "", "switch:A/1"),
        ("slow:array-port:[fd00::1]:3260", Mode.SLOW, "array-port", "", "array-port:[fd00::1]:3260"),
        ("unsteady:node:slow", Mode.UNSTEADY, "node", "", "node:slow"),
        ("stalled:array-port:iqn.a:b@10.0.0.1", Mode.STALLED, "array-port", "", "array-port:iqn.a:b@10.0.0.1"),
        ("lun:3600a", Mode.DOWN, "lun", "3600a", ""),
        ("path:3600a@connection:n/a>iqn@ip", Mode.DOWN, "path", "3600a", "connection:n/a>iqn@ip"),
        ("slow", Mode.DOWN, "slow", "", "slow"),
    ],
)
def test_the_id_of_a_cause_says_what_fails_and_how(text, mode, kind, wwid, part_id):
    cause = CauseId.parse(text)
    assert (cause.mode, cause.kind, cause.wwid, cause.part_id) == (mode, kind, wwid, part_id)


def test_only_whole_nodes_count_as_nodes():
    assert nodes_among(["host-port:pve1/a", "node:pve2", "nodes:pve3", "node"]) == ["pve2"]


@pytest.mark.parametrize(("typed", "name"), [("node:a", "a"), ("a", "a"), ("node", "node"), ("fabric:A", "fabric:A")])
def test_a_node_can_be_typed_with_its_kind_or_without(typed, name):
    assert without_kind(typed, "node") == name
