from __future__ import annotations

import pytest
from msgspec.structs import replace

from pathfleet.core.matrix.matrix import AgedCell, Document, Lun, NodeRow, State
from pathfleet.core.matrix.worse import worse


def cluster(health=None, paths=None, **of_node):
    luns = [Lun("w", "db", State(health), nodes={"n1": AgedCell(State(health), paths, 4, "")})] if health else []
    return Document(luns, [replace(NodeRow("n1", True, "running"), **of_node)])


HEALTHY = cluster("optimal", 4)


@pytest.mark.parametrize(
    ("before", "now", "why"),
    [
        pytest.param(HEALTHY, cluster("degraded", 2), "db is degraded", id="degraded"),
        pytest.param(HEALTHY, cluster(), "db is missing", id="gone"),
        pytest.param(HEALTHY, cluster("optimal", 2), "db has 2 usable paths instead of 4", id="removed paths"),
        pytest.param(
            HEALTHY, cluster("failed", 0, state=State.UNKNOWN), "db is failed", id="known LUN of a node in doubt"
        ),
        pytest.param(cluster(), cluster(daemon="not-running"), "multipathd is not-running", id="multipathd stopped"),
        pytest.param(
            cluster(), cluster(daemon="not-responding"), "multipathd is not-responding", id="multipathd hangs"
        ),
    ],
)
def test_what_got_worse_is_named_unless_the_node_is_in_maintenance(before, now, why):
    assert [*worse(before, now)] == [f"node n1: {why}"]
    assert [*worse(before, now, away=["n1"])] == []


@pytest.mark.parametrize(
    ("before", "now"),
    [
        pytest.param(cluster("degraded", 2), cluster("degraded", 2), id="unchanged"),
        pytest.param(cluster("missing"), HEALTHY, id="repaired"),
        pytest.param(cluster("failed", 0), cluster(), id="failed map was removed"),
        pytest.param(HEALTHY, cluster("unknown", 0), id="unknown now"),
        pytest.param(cluster("unknown", 4), cluster("failed", 0), id="unknown before"),
        pytest.param(HEALTHY, cluster(state=State.UNKNOWN), id="node without a report"),
        pytest.param(
            cluster(daemon="not-responding"), cluster(daemon="not-running"), id="multipathd was broken before"
        ),
        pytest.param(cluster(), cluster(daemon="not-running", online=False), id="offline node"),
        pytest.param(Document([], []), cluster(daemon="not-running"), id="new node"),
    ],
)
def test_old_and_unknown_problems_are_not_worse(before, now):
    assert [*worse(before, now)] == []


@pytest.mark.parametrize(
    ("excuse", "counts"),
    [
        pytest.param({"without": ["w"]}, False, id="this LUN may go"),
        pytest.param({"without": ["v"]}, True, id="another LUN may go"),
        pytest.param({"planned": [("n1", "w")]}, False, id="planned here"),
        pytest.param({"planned": [("n2", "w")]}, True, id="planned elsewhere"),
    ],
)
def test_an_intended_loss_is_not_worse(excuse, counts):
    assert any(worse(HEALTHY, cluster(), **excuse)) is counts
