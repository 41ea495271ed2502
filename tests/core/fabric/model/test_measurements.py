"""Which measurements of a node count. Its connections have the numbers 1 to 4."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.report.fabric import Impaired
from tests.core.fabric.reports import NOW, fc, node

FIRST_NODE = node("n0", fc()[:1])


@pytest.mark.parametrize(
    ("state", "impaired", "last_slow", "fast"),
    [
        pytest.param({}, [1, 2, 3], [], [4], id="all LUNs are reported"),
        pytest.param({"lacks": "unplaced"}, [1, 3], [2], [], id="only the first path is known"),
        pytest.param({"current": False}, [], [1, 2], [], id="the node is offline"),
    ],
)
def test_latency_needs_known_paths_and_error_counters_do_not(state, impaired, last_slow, fast):
    verdicts = Impaired(0, NOW, 9), Impaired(1, NOW, 9), Impaired(2, NOW, counter="crc")
    graph = build([FIRST_NODE, replace(node("n1", fc(), {"lun": "u---"}, impaired=verdicts, even=(3,)), **state)])
    assert [verdict.over for verdict in graph.impaired] == impaired
    assert ([*members(graph.last_slow)], [*members(graph.even)]) == (last_slow, fast)
