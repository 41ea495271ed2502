"""Parts that work badly: the verdicts of all nodes on their connections, traced to the fewest parts.

The *siblings* of a path are the other paths of its LUN. A connection is *slow* if its paths take much longer than
their siblings, and *fast* if they are measured to keep up. A port is *lossy* if one of its error counters grows.
A *verdict* is the report of a node that one connection is slow or has a lossy port.
"""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Sequence
from typing import Final, NamedTuple

from pathfleet.core.fabric.causes.cover import Suspect, explained, suspect
from pathfleet.core.fabric.model.graph import Graph, Part, set_of
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.fabric.model.parts import DIRECT_CABLES, ConnectionSet
from pathfleet.core.matrix.causes import Slowness
from pathfleet.core.report.fabric import Impaired
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed

#: All siblings of a path share these, so a comparison cannot point to them.
_KINDS_SHARED_BY_SIBLINGS: Final = ("node", "access", "array")


class SlowPart(NamedTuple):
    """A slow or lossy part, other parts that would explain the same, and the evidence."""

    part: Part
    alternatives: tuple[Part, ...]
    slowness: Slowness


def slow_parts(graph: Graph) -> Iterator[SlowPart]:
    """Yield the lossy ports, and then the parts that explain the remaining slow connections."""
    verdicts = _verdicts_on(~graph.down, graph.impaired)
    latency_verdicts = [verdict for verdict in verdicts if not verdict.counter]
    errors_by_port = _errors_by_port(graph, verdicts)
    unexplained = set_of(verdict.over for verdict in latency_verdicts)
    for port_id, errors in errors_by_port.items():
        port = graph.parts[port_id]
        # the errors of a port also explain its slow connections, unless one of its connections is fast
        has_fast_connection = port.through & graph.even
        slowed_by_errors = 0 if has_fast_connection else port.through
        unexplained &= ~slowed_by_errors
        yield SlowPart(port, (), _slowness(graph, errors + _verdicts_on(slowed_by_errors, latency_verdicts)))
    if unexplained:
        yield from _trace_latency(graph, unexplained, latency_verdicts, lossy_ports=errors_by_port)


def _trace_latency(
    graph: Graph, slow: ConnectionSet, verdicts: Sequence[Impaired], lossy_ports: Container[str]
) -> Iterator[SlowPart]:
    """Yield the fewest parts that explain these slow connections, each with its share of the verdicts."""
    candidates = list(_slow_suspects(graph, slow, lossy_ports))
    for culprit, alternatives in explained(slow, candidates):
        slowness = _slowness(graph, _verdicts_on(culprit.covers, verdicts))
        yield SlowPart(culprit.part, alternatives, slowness)


def _verdicts_on(connections: ConnectionSet, verdicts: Iterable[Impaired]) -> list[Impaired]:
    """Return the verdicts that are about one of these connections. `over` is the number of a connection."""
    return [verdict for verdict in verdicts if connections & (1 << verdict.over)]


def _errors_by_port(graph: Graph, verdicts: Iterable[Impaired]) -> dict[str, list[Impaired]]:
    """Return the verdicts that come from an error counter, by the id of its port."""
    by_port: dict[str, list[Impaired]] = {}
    for verdict in verdicts:
        if not verdict.counter:
            continue
        connection = graph.connections[verdict.over]
        if verdict.at_target:
            port_id = f"array-port:{connection.target}"
        else:
            port_id = f"host-port:{connection.node}/{connection.initiator}"
        by_port.setdefault(port_id, []).append(verdict)
    return by_port


def _slow_suspects(graph: Graph, slow: ConnectionSet, lossy_ports: Container[str]) -> Iterator[Suspect]:
    """Yield the parts with a slow connection and no fast one. Lossy ports have their cause already."""
    as_fast_as_siblings = graph.even
    fast = as_fast_as_siblings & ~slow
    for part in graph.parts.values():
        if part.kind in _KINDS_SHARED_BY_SIBLINGS or part.id == DIRECT_CABLES or part.id in lossy_ports:
            continue
        if part.through & slow and not part.through & fast:
            yield suspect(part, part.through & slow)


def _slowness(graph: Graph, verdicts: Sequence[Impaired]) -> Slowness:
    """Return the summary of the verdicts on one part, with their median factor."""
    factors = sorted(verdict.factor for verdict in verdicts if verdict.factor)
    counters = {verdict.counter for verdict in verdicts if verdict.counter}
    return Slowness(
        nodes=tuple(in_order({graph.connections[verdict.over].node for verdict in verdicts})),
        since=min(verdict.since for verdict in verdicts),
        factor=factors[len(factors) // 2] if factors else None,
        counters=tuple(sorted(counters)),
    )


def evidence(slowness: Slowness, now: float) -> str:
    """Return the evidence as a sentence."""
    symptoms = []
    if slowness.factor:
        symptoms.append(f"{slowness.factor} times slower than its siblings")
    if slowness.counters:
        symptoms.append(f"counting errors ({listed(slowness.counters)})")
    minutes = max(1, int(now - slowness.since) // 60)
    duration = count(minutes, "minute") if minutes < 120 else count(minutes // 60, "hour")
    nodes = count(len(slowness.nodes), "node") if len(slowness.nodes) > 1 else slowness.nodes[0]
    return f"It has been {listed(symptoms) or 'slow'} for {duration}, on {nodes}."


def remedy(slowness: Slowness, part: Part, alternatives: tuple[Part, ...], graph: Graph, names: Names) -> str:
    """Return the steps to repair a slow or lossy part."""
    if slowness.counters:
        return "Clean or replace the cable and the SFPs before the link fails."
    if part.kind == "controller":
        first_check = "its load and the log of the array"
    else:
        first_check = "cables, SFPs, CRC errors and link speeds"
    steps = [f"Check {first_check}, then errors and congestion at the switch."]
    hardware = [other for other in alternatives if other.kind in ("host-port", "array-port", "switch", "controller")]
    if hardware:
        steps.append(f"It can also be {part_name(hardware[0], graph, names)}.")
    steps.append("`pathfleet top` shows the latency.")
    return " ".join(steps)
