"""What counts as a change, and which changes are one."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.matrix.matrix import Cell, NodeHead, State
from pathfleet.core.report.node import Versions
from pathfleet.features.history.core.changes import (
    Group,
    completed,
    grouped,
    lun_changes,
    node_changes,
    of_cell,
    of_head,
    steps,
)
from pathfleet.features.history.core.document import Change


def cell(state: str, active: int | None = 4, *flags: str, reason: str = "") -> Cell:
    return Cell(State(state), active, 4, reason, flags)


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (cell("optimal"), cell("optimal", reason="another one"), None),
        (cell("optimal"), cell("degraded", 2), ("optimal", "degraded", "2 of 4 paths")),
        (cell("degraded", 2), cell("degraded", 1), ("degraded", "degraded", "1 of 4 paths, before 2 of 4")),
        (cell("optimal"), cell("optimal", 4, "marginal"), ("optimal", "optimal", "now marginal")),
        (cell("optimal", 4, "marginal"), cell("optimal"), ("optimal", "optimal", "no longer marginal")),
        (cell("optimal"), cell("unknown"), ("optimal", "unknown", "")),
        (None, cell("optimal"), (None, "optimal", "4 of 4 paths")),
        (cell("optimal", 4, "marginal"), None, ("optimal", None, "")),
    ],
)
def test_a_lun_changes_its_state_paths_or_flags(
    before: Cell | None, after: Cell | None, expected: tuple[str | None, str | None, str] | None
) -> None:
    found = [*lun_changes(of_cell(before), of_cell(after))]
    assert [(change.before, change.after, change.text) for change in found] == ([expected] if expected else [])


def test_paths_that_fail_one_after_the_other_are_one_change_for_ten_seconds() -> None:
    four, three, two, none = (
        of_cell(cell(State.DEGRADED if active else State.FAILED, active)) for active in (4, 3, 2, 0)
    )
    assert steps(four, [(1, three), (5, two), (11, none)]) == [(11, none)], "it had a path until then"
    assert steps(four, [(1, three), (11, two)]) == [(1, two)]
    assert steps(four, [(1, three), (5, two), (12, none)]) == [(1, two), (12, none)]


def head(
    *, online: bool | None = True, daemon: str = "running", digest: str = "", error: str | None = None
) -> NodeHead:
    applied = Applied(1, digest, error) if digest else None
    return NodeHead("a", online, daemon, apply=applied, versions=Versions("1.0", "0.9.4"))


def test_a_stopped_multipathd_keeps_its_release() -> None:
    stopped = of_head(replace(head(), versions=Versions("1.0")))
    assert completed(of_head(head()), stopped) == of_head(head())
    assert [completed(before, stopped) for before in (None, stopped)] == [stopped, stopped]


@pytest.mark.parametrize(
    ("before", "after", "expected"),
    [
        (head(), head(), []),
        (None, head(), [("", None, "online")]),
        (head(), None, [("", "online", None)]),
        (head(), head(online=False, daemon="not-running"), [
            ("", "online", "offline"), ("multipathd", "running", "not-running")
        ]),
        (head(digest="0123456789"), head(digest="abcdef0123"), [
            ("configuration", "01234567 applied", "abcdef01 applied")
        ]),
        (head(), head(digest="0123456789", error="refused"), [("configuration", None, "refused")]),
    ],
)  # fmt: skip
def test_each_changed_fact_of_a_node_is_a_change(
    before: NodeHead | None, after: NodeHead | None, expected: list[tuple[str, str | None, str | None]]
) -> None:
    found = [*node_changes(of_head(before), of_head(after))]
    assert [(change.text, change.before, change.after) for change in found] == expected


@pytest.mark.parametrize(
    ("active", "expected"),
    [
        ([3, 2, 1], [(1, 1)]),
        ([3, 2, 3, 4], [(1, 2), (3, 4)]),
        ([2, 4, 2, 4], [(1, 2), (2, 4), (3, 2), (4, 4)]),
        ([None, 4], [(2, 4)]),
        ([2, None], [(1, 2), (2, None)]),
        ([2, None, 1], [(1, 1)]),
    ],
)
def test_paths_that_fail_one_after_the_other_are_one_change(
    active: list[int | None], expected: list[tuple[int, int | None]]
) -> None:
    facts = {
        number: of_cell(cell("unknown" if number is None else "degraded", number)) for number in (None, *range(5))
    }
    found = steps(facts[4], [(time, facts[number]) for time, number in enumerate(active, 1)])
    assert found == [(time, facts[number]) for time, number in expected]


def test_luns_and_nodes_that_change_alike_are_one_change() -> None:
    lost, back = Change("lun", "", "optimal", "degraded"), Change("lun", "", "degraded", "optimal")
    offline = Change("node", "", "online", "offline")
    found = grouped([
        (2, "l1", "a", lost), (3, "l2", "a", lost), (1, "l2", "b", lost), (4, "l1", "b", lost), (5, "l1", "c", lost),
        (6, "l1", "a", back), (7, "", "c", offline), (16, "l1", "a", lost), (17, "l1", "b", back),
    ])  # fmt: skip
    assert found == [
        Group(1, lost, ("a", "b"), ("l1", "l2")),
        Group(5, lost, ("c",), ("l1",)),
        Group(6, back, ("a",), ("l1",)),
        Group(7, offline, ("c",)),
        Group(16, lost, ("a",), ("l1",)),
        Group(17, back, ("b",), ("l1",)),
    ]
