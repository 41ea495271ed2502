"""Which time counts as the last failover of a part, and what is said about it."""

from pathfleet.features.failover.core.document import PathChange, Pause
from pathfleet.features.failover.core.evidence import Evidence, pause_text
from pathfleet.features.history.core.document import Outage
from tests.core.fabric.small_cluster import PORT_A, PORT_B, column, followed
from tests.core.tables import table

SAN = followed(column())
OVER_A = frozenset((way.initiator, way.target) for way in SAN.connections([SAN.parts[PORT_A]]))
NONE = frozenset()


def down(start, cause=PORT_A):
    return Outage(cause, "cause", "", start, start + 100, ("n1",), cause, None)


def lost(time, *bounds):
    return PathChange(time, OVER_A, NONE, Pause(*bounds) if bounds else None)


def back(time, *bounds):
    return PathChange(time, NONE, OVER_A, Pause(*bounds))


UNSEEN, IDLE = (f"not measured on n1 ({reason})" for reason in ("no sample shows the loss", "no I/O ran"))


@table(
    ("outages", "changes", "expected"),
    {
        "the last one": ([down(1000), down(2000)], [lost(1005, 9, 10), lost(2005, 0, 1)], (2000, "at most 1 s")),
        "the return counts": ([down(1000)], [lost(1005, 0, 1), back(1105, 3, 5)], (1000, "between 3 and 5 s")),
        "an unseen end": ([down(1000)], [lost(1005, 20, None)], (1000, "at least 20 s")),
        "idle": ([down(1000)], [lost(1005), back(1105, 0, 1)], (1000, IDLE)),
        "with I/O before idle": ([down(1000), down(2000)], [lost(1005, 0, 1), lost(2005)], (1000, "at most 1 s")),
        "only the return was seen": ([down(1000)], [back(1105, 0, 1)], (1000, UNSEEN)),
        "an old figure is not reused": ([down(1000), down(2000)], [lost(1005, 0, 1)], (2000, UNSEEN)),
        "it began with a stall": (
            [down(900, f"stalled:{PORT_A}"), down(1000)],
            [lost(910, 32, 33)],
            (900, "between 32 and 33 s"),
        ),
        "another port": ([down(1000, PORT_B)], [], None),
        "the whole node": ([down(1000, "node:n1")], [lost(1005, 0, 1)], None),
        "only slow": ([down(1000, f"slow:{PORT_A}")], [], None),
    },
)
def test_the_last_failover_of_a_port(outages, changes, expected):
    failovers = Evidence(SAN, outages, {"n1": changes}, {}).of_parts([PORT_A])
    assert [(failover.start, pause_text(failover)) for failover in failovers.last] == [expected] * bool(expected)
    assert (PORT_A in failovers.never_tested) is (expected is None)


def test_a_node_without_samples_gives_its_reason():
    (failover,) = Evidence(SAN, [down(1000)], {}, {"n1": "io-sampling is off"}).of_parts([PORT_A]).last
    assert pause_text(failover) == "not measured on n1 (io-sampling is off)"
