"""The SAN of 64 nodes x 1,000 LUNs with faults: the graph, its causes, and what taking a part out would do."""

from __future__ import annotations

import random
from collections.abc import Iterator

from bench.row import Row
from bench.unit import in_units
from pathfleet.core.fabric.causes import causes
from pathfleet.core.fabric.graph import build
from pathfleet.core.fabric.impact import answer, impact
from pathfleet.core.fabric.report import KEY
from pathfleet.lab import san_file
from pathfleet.lab.topology import Topology
from tests.core.fabric.san import Fault, San

_MANY = 20


def rows() -> Iterator[Row]:
    san = san_file.load(san_file.ready()["large"])
    switch = San(san, [Fault("break", "switch-a")])
    scattered = San(san, _many(san))
    told = [*switch.testimonies()]
    one, many = build(told), scattered.graph()
    port = next(part for part in one.parts.values() if part.kind == "array-port")
    works = {
        "the graph, after a changed report": lambda: build(told),
        "causes with a broken switch": lambda: causes(one),
        f"causes with {_MANY} broken ports": lambda: causes(many),
        "impact of a fabric": lambda: impact(one, [one.parts["fabric:B"]]),
        "whether one port can be taken out": lambda: answer(one, port),
    }
    for what, work in works.items():
        yield in_units(what, work, rounds=11, at_most=1.5)
    size = len(switch.values(switch.topology.hosts[0].name, 1)[KEY])
    yield Row("what a node publishes", size, unit="bytes", at_most=1_500)


def _many(san: Topology) -> list[Fault]:
    ports = [port.name for host in san.hosts for port in host.ports]
    return [Fault("break", name) for name in random.Random(1).sample(ports, _MANY)]
