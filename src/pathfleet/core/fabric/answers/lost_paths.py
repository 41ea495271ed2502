"""Find the parts whose outages left LUNs without a path at the time of failed I/O."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.answers.recent_failures import blamed_name
from pathfleet.core.fabric.causes.blame import Blame, follow_blames
from pathfleet.core.fabric.causes.replay import TOGETHER_SECONDS
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, union
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.text.words import listed

#: A text names only a few parts, so further nodes would only cost time.
_MOST_FAILURES: Final = 32
_MOST_NAMED: Final = 4


def blames_for(graph: Graph, failures: Sequence[tuple[str, FailedIo]]) -> dict[Blame, ConnectionOutage]:
    """Return the parts that took all paths of the LUNs that failed on some nodes, each with its first outage.

    An outage counts only if no connection was left. So a LUN that the array has unmapped blames no switch.
    """
    graph = replace(graph, outages=tuple(map(_as_loss, graph.outages)))
    outages: dict[ConnectionOutage, None] = {}
    concerned = 0
    for node, failure in failures[:_MOST_FAILURES]:
        of_node = [outage for outage in graph.outages if outage.node == node]
        for group in (*graph.luns, *graph.last_luns):
            if group.node == node and not failure.luns.isdisjoint(group.luns):
                concerned |= group.paths
                outages |= dict.fromkeys(_cutting_off(group.paths, of_node, failure))
    by_outage = follow_blames(None, graph, outages, concerned).by_outage
    shared = union(blame.part.through for blames in by_outage.values() for blame in blames if not blame.part.node)
    first_outages: dict[Blame, ConnectionOutage] = {}
    for outage in sorted(outages, key=lambda outage: outage.start):
        for blame in by_outage[outage]:
            for narrowed in _narrowed(blame, outage, shared, graph):
                first_outages.setdefault(narrowed, outage)
    return first_outages


def _narrowed(blame: Blame, outage: ConnectionOutage, shared: ConnectionSet, graph: Graph) -> Iterator[Blame]:
    """Yield the share of a blame in one outage. `shared`: the connections that parts outside of nodes explain.

    A switch and a cable that fail within seconds look like a whole node or adapter, but only one port is its own.
    """
    part = blame.part
    if part.node and part.kind != "host-port" and part.through & shared:
        unexplained = part.through & outage.over & ~shared
        ports = (port for port in graph.parts.values() if port.kind == "host-port" and port.through & unexplained)
        yield from (Blame(port, isolated=not outage.unlinked) for port in ports)
    elif (part.through | part.maybe) & outage.over:
        yield blame


def _as_loss(outage: ConnectionOutage) -> ConnectionOutage:
    """Return an outage as one that needs a part to explain it, even if it was planned or a link was found down."""
    if outage.found and (outage.window is not None or outage.unlinked):
        return replace(outage, found=False)
    return outage


def _cutting_off(
    paths: ConnectionSet, of_node: Iterable[ConnectionOutage], failure: FailedIo
) -> Iterator[ConnectionOutage]:
    """Yield the outages that together took all these paths during a failure. One clock has dated both."""
    earliest = failure.start - TOGETHER_SECONDS
    near = [outage for outage in of_node if outage.over & paths and outage.start <= failure.end]
    near = [outage for outage in near if outage.end >= earliest]
    for last in near:
        together = [outage for outage in near if outage.start <= last.start <= outage.end]
        if not paths & ~union(outage.over for outage in together):
            yield from together


def in_words(blames: Iterable[tuple[Blame, ConnectionOutage]], graph: Graph, names: Names) -> str:
    """Return a clause such as `switch 1 of fabric A and pve4 host2 went down`, or an empty text without blames."""
    subjects: dict[str, str] = {}
    for blame, outage in blames:
        name = blamed_name(blame, part_name(blame.part, graph, names))
        if blame.isolated and blame.part.kind != "node":
            name = f"the connections of {name}"
        elif blame.part.kind == "host-port" and outage.unlinked:
            name = f"the link of {name}"
        subjects.setdefault(blame.part.id, name if outage.window is None else f"{name} (in maintenance)")
    return f"{listed(subjects.values(), _MOST_NAMED)} went down" if subjects else ""
