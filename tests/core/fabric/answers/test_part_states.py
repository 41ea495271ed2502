"""The state of one part. It is not shown as down for a failure of other hardware."""

from pathfleet.core.fabric.answers.components import part_state
from tests.core.fabric.failures import PORT, TARGET, san
from tests.core.fabric.reports import NOW, causes
from tests.core.tables import table


@table(
    ("patterns", "part", "expected"),
    {
        "healthy": (["uuuu", "uuuu"], PORT, ("up", "up")),
        "a port without a link": (["XXuu", "uuuu"], PORT, ("down", "down")),
        "a target port that this port reached": (["XXuu", "uuuu"], TARGET, ("up", "up")),
        "the controller of a failed target port": (
            ["xuuu", "xuuu"],
            "controller:array/1",
            ("partly", "partly down"),
        ),
        "a node without any path still runs": (["xxxx", "uuuu"], "node:n1", ("down", "online, no path")),
    },
)
def test_a_part_has_the_state_of_its_own_hardware(patterns, part, expected):
    graph = san(*patterns)
    assert part_state(graph.parts[part], graph, causes(graph, NOW)) == expected
