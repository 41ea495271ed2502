"""Metrics of this node's I/O by port. Their number does not depend on the number of LUNs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from msgspec import Struct
from prometheus_client.metrics_core import CounterMetricFamily, Metric

from pathfleet.api.metrics.families import label
from pathfleet.api.server.service import Sampled
from pathfleet.core.load.traffic.rates import Stat, added


class PortTotals(Struct, frozen=True):
    """The I/O of this node at a port since the agent started. `side` is `initiator` or `target`."""

    side: str
    name: str
    io: Stat
    errors: Mapping[str, int]


def totals(traffic: Sampled) -> list[PortTotals]:
    """Return the totals of all ports, initiator ports first."""
    over, errors = defaultdict[tuple[str, str], list[Stat]](list), traffic.errors
    for (near, far), stat in traffic.totals.items():
        over["initiator", near].append(stat)
        over["target", far].append(stat)
    return [
        PortTotals(side, name, added(stats), errors[name].values if name in errors else {})
        for (side, name), stats in sorted(over.items())
    ]


def families(ports: Iterable[PortTotals]) -> Iterator[Metric]:
    """Yield the counters of these ports."""
    labels = ("side", "port", "direction")
    requests = CounterMetricFamily("pathfleet_port_requests", "Requests of this node at a port.", labels=labels)
    size = CounterMetricFamily("pathfleet_port_bytes", "Bytes of these requests.", labels=labels)
    time = CounterMetricFamily("pathfleet_port_request_seconds", "Total time of these requests.", labels=labels)
    errors = CounterMetricFamily(
        "pathfleet_port_errors", "Error counters of a Fibre Channel port.", labels=("side", "port", "counter")
    )
    for port in ports:
        names = port.side, label(port.name)
        for direction, (count, moved, ms) in (("read", port.io[:3]), ("write", port.io[3:6])):
            for family, value in ((requests, count), (size, moved), (time, ms / 1000)):
                family.add_metric((*names, direction), value)
        for counter, value in port.errors.items():
            errors.add_metric((*names, counter), value)
    yield from (requests, size, time, errors)
