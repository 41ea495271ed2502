import pytest

from pathfleet.core.fabric.impact.takeover import takeover
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import BareDisk
from tests.core.fabric.reports import fc, node
from tests.core.fabric.work import n1, n2
from tests.core.tables import table


@pytest.mark.parametrize(
    ("pattern", "part", "partners"),
    [
        ("uuuu", "fabric:A", ["fabric:B"]),
        ("uuuu", "host-port:pve1/a", ["host-port:pve1/b"]),
        ("usus", "array-port:array-a1", ["array-port:array-b1"]),
        ("uuuu", "array-port:array-a1", []),  # three ports are too many to name
        ("uuss", "fabric:A", []),
        ("uuuu", "node:pve1", []),
    ],
)
def test_the_parts_with_the_remaining_active_paths_take_over(pattern, part, partners):
    graph = build([node("pve1", fc(), {"lun": pattern})])
    assert [partner.id for partner in takeover(graph, [graph.parts[part]], ()).through] == partners


@table(
    ("nodes", "unknown", "is_all", "is_everywhere"),
    {
        "all alike": ([n1(), n2()], (), True, True),
        "a node that loses nothing": ([n1(), n2("dduu")], (), True, False),
        "a silent node": ([n1()], ("n2",), True, False),
        "a truncated report": ([n1(cut=1)], (), False, True),
        "a LUN without an active path": ([node("n1", fc(), {"lun": "uuuu", "other": "--ss"})], (), False, True),
        "a disk without a map": ([n1(bare=(BareDisk("sda", 0),))], (), False, True),
        "such a disk on another node": ([n1(), node("n2", fc(), {}, bare=(BareDisk("sda", 0),))], (), True, False),
    },
)
def test_all_io_is_promised_only_if_all_is_known(nodes, unknown, is_all, is_everywhere):
    graph = build(nodes)
    result = takeover(graph, [graph.parts["fabric:A"]], unknown)
    assert result.through == (graph.parts["fabric:B"],)
    assert (result.is_all, result.is_everywhere) == (is_all, is_everywhere)
