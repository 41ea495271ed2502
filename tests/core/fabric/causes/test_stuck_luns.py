"""A LUN is blamed for a stall if its array holds no other."""

from msgspec.structs import replace

from pathfleet.core.fabric.causes.successor import successor
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import StuckLun
from tests.core.fabric.failures import host, ids
from tests.core.fabric.reports import causes
from tests.core.tables import table

DB, ALL = "stalled:lun:db", (0, 1, 2, 3)


def waiting(name, *luns, stuck=(), **fields):
    verdicts = (StuckLun(luns[0], stuck),) if stuck else ()
    return replace(host(name, web="uuuu", stuck=verdicts, **{"stalled": stuck, **fields}), stalled=frozenset(luns))


STUCK = waiting("n1", "db", stuck=ALL)
DEAF_PORT = waiting("n2", "web", stalled=(0,), silent=(0, 1))


@table(
    ("nodes", "expected"),
    {
        "an idle node": ([STUCK, host("n2")], [DB]),
        "a node with one request": ([STUCK, waiting("n2", "db", stalled=(0,))], [DB]),
        "error recovery holds up another LUN": ([waiting("n1", "db", "web", stuck=ALL, silent=(0,))], [DB]),
        "another stuck LUN": ([STUCK, waiting("n2", "web", stuck=ALL)], ["stalled:array:array"]),
        "the array holds another LUN": ([STUCK, waiting("n2", "web", stalled=ALL)], ["stalled:array:array"]),
        "a second fault": ([STUCK, DEAF_PORT], ["stalled:host-port:n2/a", DB]),
        "an old report": ([replace(STUCK, current=False), host("n2")], []),
    },
)
def test_the_blame(nodes, expected):
    assert ids(build(nodes)) == expected


@table(
    ("former", "nodes", "expected"),
    {
        "it was no port": ("stalled:array-port:array-a1", [STUCK], DB),
        "it spreads": (DB, [STUCK, waiting("n2", "web", stuck=ALL)], "stalled:array:array"),
        "it ends beside another stall": (DB, [host("n1"), DEAF_PORT], None),
        "its requests fail with the last path": (DB, [host("n1", "xxxx")], "access:n1/array"),
    },
)
def test_the_successor(former, nodes, expected):
    graph = build(nodes)
    assert successor(former, causes(graph), graph) == expected
