"""How often the cause that is named is the part that broke. `make causes` prints it.

Each part of each topology is broken alone, then 300 random pairs of each. An answer is `exact`, or `looks the same`:
other parts, no more of them, with which every node would publish exactly this. Anything else is `wrong`.
"""

from __future__ import annotations

import random
import sys
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.report.fabric import DOWN, UP
from pathfleet.lab.fabric.fabric import Fabric, Nexus
from pathfleet.lab.fabric.topology import Topology
from tests.core.fabric.reports import causes
from tests.core.fabric.san import TOPOLOGIES, Fault, San, pair_of, topology

PAIRS = 300
EXACT, SAME, WRONG = "exact", "looks the same", "wrong"


def faults(san: Topology) -> Iterator[Fault]:
    """Yield each fault of one part, and of one LUN at each of its places."""
    fabric = Fabric(san)
    nexuses = [nexus for each in fabric.nexuses.values() for nexus in each]
    wired = {part: None for nexus in nexuses for part in nexus.parts}
    for part in wired:
        yield Fault("break", part)
    for nexus in nexuses:
        yield Fault("logout", nexus.name)
        yield Fault("marginal", nexus.name)
    for part in {end: None for nexus in nexuses for end in (nexus.initiator.name, nexus.target.name)}:
        yield Fault("logout", part)
        yield Fault("marginal", part)
    for lun in san.luns:
        if lun.listed:
            yield from _of_lun(
                lun.name, [nexus for nexus in nexuses if fabric.luns[lun.name] in fabric.luns_over(nexus)]
            )


def _of_lun(lun: str, nexuses: Sequence[Nexus]) -> Iterator[Fault]:
    yield Fault("unmap", "", lun)
    for host in dict.fromkeys(nexus.host for nexus in nexuses):
        yield Fault("unmap", host, lun)
    for controller in dict.fromkeys(nexus.controller for nexus in nexuses):
        yield Fault("unavailable", controller, lun)
    for nexus in nexuses[:4]:
        yield Fault("offline", nexus.name, lun)


def expected(san: San, graph: Graph, fault: Fault) -> frozenset[str]:
    """Return the ids of the causes that are this fault: several for a controller of an array without ALUA."""
    if fault.kind == "unmap":
        wwid = san.fabric.lun(fault.lun).wwid
        return frozenset([f"lun:{wwid}" + (f"@node:{fault.component}" if fault.component else "")])
    through = san.fabric.through(fault.component)
    parts = {_part(san, graph, fault.component, nexus) for nexus in through}
    if not fault.lun:
        return frozenset(parts)
    kind = "path" if fault.kind == "offline" else "lun"
    return frozenset(f"{kind}:{san.fabric.lun(fault.lun).wwid}@{part}" for part in parts)


def _part(san: San, graph: Graph, component: str, nexus: Nexus) -> str:
    """Return the id of the part that a component of the lab is for a connection through it."""
    near, far = pair_of(nexus)
    array, letter = graph.array_of[far], graph.fabric_of[far]
    port = component.removeprefix("cable:")
    if ">" in port:
        return f"connection:{nexus.host}/{near}>{far}"
    match san.fabric.kinds[port]:
        case "hba":
            return f"host-port:{nexus.host}/{near}"
        case "controller" if nexus.array.alua:
            names = [controller.name for controller in nexus.array.controllers]
            return f"controller:{array}/{names.index(component) + 1}"
        case "target" | "controller":
            return f"array-port:{far}"
        case "array":
            return f"array:{array}"
        case "switch" if nexus.transport == "fc":
            return f"switch:{letter}/{[switch.name for switch in san.topology.switches].index(component) + 1}"
    return f"fabric:{letter}"


def judged(topology: Topology, broken: Sequence[Fault]) -> str:
    """Return whether the causes named are the faults, look the same, or are wrong."""
    san = San(topology, broken)
    graph = san.graph()
    found = causes(graph)
    meant = frozenset[str]().union(*(expected(san, graph, fault) for fault in broken))
    if {cause.id.removeprefix("unsteady:") for cause in found} == meant:
        return EXACT
    return SAME if len(found) <= len(meant) and explains(graph, found) else WRONG


def explains(graph: Graph, found: Iterable[Cause]) -> bool:
    """Return whether every node would publish exactly this with these causes."""
    found = [*found]
    parts = [
        cause for cause in found if cause.part and cause.kind not in ("lun", "path") and cause.state != "unsteady"
    ]
    down = 0
    for cause in parts:
        assert cause.part is not None
        down |= cause.part.through & graph.current
    return down == graph.down and _fits_links(graph, parts) and _fits_luns(graph, down, found)


def _fits_links(graph: Graph, found: Iterable[Cause]) -> bool:
    first = 0
    for cause in found:
        if cause.part and cause.state == "down":
            first |= cause.part.first
    links = [connection.link for connection in graph.connections]
    return all((first >> number & 1) == (link == DOWN) for number, link in enumerate(links) if link in (UP, DOWN))


def _fits_luns(graph: Graph, down: int, found: Iterable[Cause]) -> bool:
    alone = [cause for cause in found if cause.kind in ("lun", "path")]
    shaky = 0
    for cause in found:
        if cause.state == "unsteady":
            shaky |= cause.through
    for group in graph.luns:
        for wwid in group.luns:
            fails = down
            for cause in alone:
                if wwid in cause.luns:
                    fails |= cause.part.through if cause.part else -1
            if group.paths & ~fails != group.usable or group.marginal != group.usable & shaky:
                return False
    return True


def run(names: Iterable[str] = TOPOLOGIES, *, pairs: int = PAIRS) -> dict[tuple[str, int], Counter[str]]:
    """Return the judgements by topology and number of faults; prints what is wrong."""
    found: dict[tuple[str, int], Counter[str]] = {}
    for name in names:
        san = topology(name)
        single = [*faults(san)]
        chance = random.Random(name)
        for count, cases in (
            (1, [[fault] for fault in single]),
            (2, [chance.sample(single, 2) for _ in range(pairs)]),
        ):
            judgements = Counter[str]()
            for case in cases:
                judgement = judged(san, case)
                judgements[judgement] += 1
                if judgement == WRONG:
                    named = ", ".join(cause.id for cause in causes(San(san, case).graph()))
                    print(f"wrong in {name}: {' and '.join(map(str, case))} is named {named or 'nothing'}")
            found[name, count] = judgements
    return found


def main() -> None:
    """Print a line for each topology and number of faults."""
    print(f"{'SAN':18} {'faults':>6} {'cases':>6} {'exact':>7} {'looks the same':>15} {'wrong':>6}")
    wrong = 0
    for (name, count), judgements in run().items():
        total = judgements.total()
        share = {each: f"{judgements[each] / total:.1%}" for each in (EXACT, SAME)}
        print(f"{name:18} {count:6} {total:6} {share[EXACT]:>7} {share[SAME]:>15} {judgements[WRONG]:6}")
        wrong += judgements[WRONG]
    sys.exit(1 if wrong else 0)


if __name__ == "__main__":
    main()
