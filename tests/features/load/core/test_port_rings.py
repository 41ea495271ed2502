"""The I/O of ports over time, on one node and in the cluster."""

import pytest

from pathfleet.core.traffic.rates import Rates
from pathfleet.errors import Malformed
from pathfleet.features.load.core.port_history import (
    SCALES,
    IoHistory,
    NodeIoHistory,
    PortIoHistory,
    RecordedPort,
    last_latency,
    merged,
)
from pathfleet.features.load.core.port_rings import Rings
from tests.core.tables import table

NOW = 1_800_000_000
A, B = ("hba", "port-a"), ("hba", "port-b")


def reads(iops, ms=1):
    return Rates(iops, iops * 4096, 0, ms)


def last_points(rings, now=NOW, span="hour"):
    return {port.address: (port.series[-1], port.states[-1]) for port in rings.history(span, now).ports}


@table(
    ("samples", "point"),
    {
        "its connections add up": ([({A: reads(100), B: reads(50)}, [])], (reads(150), "up")),
        "latency counts by requests": ([({A: reads(300, 1)}, []), ({A: reads(100, 9)}, [])], (reads(200, 3), "up")),
        "one connection is down": ([({A: reads(100)}, [B])], (reads(100), "degraded")),
        "all are down": ([({}, [A, B])], (None, "down")),
        "the worst state stays": ([({}, [A]), ({A: reads(100)}, [])], (reads(100), "down")),
    },
)
def test_a_point_has_the_mean_rates_and_the_worst_state_of_its_samples(samples, point):
    rings = Rings()
    for number, (load, failed) in enumerate(samples):
        rings.add(NOW + 10 * number, load, failed)
    assert last_points(rings)["hba"] == last_points(Rings(rings.content()), span="day")["hba"] == point


def test_an_old_sample_does_not_return_when_the_ring_comes_round():
    rings = Rings()
    rings.add(NOW, {A: reads(100)})
    assert last_points(rings, NOW + 3600) == {}
    assert last_points(rings, NOW + 3600, "day")["hba"] == (None, None)


def test_a_new_port_displaces_only_one_that_is_gone():
    rings = Rings()
    full = {("hba", f"port-{number}"): reads(1) for number in range(128)}
    rings.add(NOW, full)
    rings.add(NOW, full | {A: reads(1)})
    assert (rings.left_out, "port-a" in last_points(rings)) == (1, False)

    del full["hba", "port-7"]
    rings.add(NOW, full | {A: reads(1)})
    assert rings.left_out == 0
    assert last_points(rings).keys() == {"hba", "port-a", *(port for _, port in full)}


def test_a_file_that_was_cut_off_is_rejected():
    rings = Rings()
    rings.add(NOW, {A: reads(100)})
    with pytest.raises(Malformed):
        Rings(rings.content()[:-1])


def test_a_target_port_has_the_sum_of_the_nodes_that_use_it():
    def node(rates, state):
        return NodeIoHistory(0, 20, (RecordedPort("target", "port-a", (rates,), (state,)),))

    nodes = {"n1": node(reads(100), "up"), "n2": node(reads(50), "up"), "n3": node(None, "down")}
    ids = {(name, "target", "port-a"): "array-port:a" for name in nodes}

    (port,) = merged(nodes | {"other": node(reads(9), "up")}, ids, 0, SCALES["hour"])

    assert (port.series[:2], port.states[:2]) == ((reads(150), None), ("degraded", None))


@table(
    ("series", "states", "expected"),
    {
        "the last point": ((reads(9, 1), reads(9, 2)), ("up", "degraded"), (120, 2)),
        "not that in which it failed": ((reads(9, 1), reads(9, 5000)), ("up", "down"), (100, 1)),
        "not an idle one": ((reads(9, 1), reads(0, None)), ("up", "up"), (100, 1)),
        "it never had I/O": ((None, None), ("up", "down"), None),
    },
)
def test_the_last_latency_of_a_port_is_from_a_time_when_it_worked(series, states, expected):
    history = IoHistory(100, 20, (PortIoHistory("port", series, states),), {}, {})
    assert last_latency(history, "port") == expected
    assert last_latency(history, "other") is None
