"""Choose between parts that explain the same failure, by the last reports of silent nodes.

For example, a switch fails, and then all nodes but one fall silent. The port of that node would explain all that is
reported now, but the others had lost the switch too. A last report never creates a cause.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.causes.cover import Explanation, Suspect
from pathfleet.core.fabric.causes.replay import TOGETHER_SECONDS
from pathfleet.core.fabric.causes.suspects import Symptoms, suspects
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, members, set_of, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.fabric import GONE

#: A report proves that a part outlasted a failure only after this time, because detection and clocks differ.
_OUTLASTED_SECONDS: Final = 60


def is_cleared(graph: Graph, candidate: Suspect) -> bool:
    """Return whether a node that is silent now still used a part well after all failures that it would explain."""
    unreported = candidate.part.through & ~graph.current & ~graph.last_down
    if not unreported:
        return False
    lasting = [outage for outage in graph.outages if outage.end == math.inf and outage.over & candidate.covers]
    undated = candidate.covers & ~union(outage.over for outage in lasting)
    if undated:
        return False
    began = max(outage.start for outage in lasting)
    users = {group.node for group in graph.last_luns if path_states.passing(group) & unreported}
    spans = (graph.watched[node] for node in users if node in graph.watched)
    return any(reported_at >= began + _OUTLASTED_SECONDS for _, reported_at in spans)


def widened(
    graph: Graph, explanations: Iterable[Explanation], candidates: Iterable[Suspect], symptoms: Symptoms
) -> Iterable[Explanation]:
    """Return the explanations. A culprit gives way to a candidate that also explains the losses of silent nodes."""
    if not graph.last_down:
        return explanations
    shared = [candidate for candidate in candidates if candidate.part.through & graph.last_down]
    by_id: dict[str, Explanation] = {}
    for explanation in explanations:
        widest = _widest(graph, explanation, shared, symptoms)
        by_id.setdefault(widest.culprit.part.id, widest)
    return by_id.values()


def _widest(graph: Graph, explanation: Explanation, shared: Iterable[Suspect], symptoms: Symptoms) -> Explanation:
    """Return the suspect that explains the failures of a culprit, and most of those in last reports."""
    culprit, alternatives = explanation
    rivals = {rival.part.id: rival for rival in shared if not culprit.covers & ~rival.covers}
    if not rivals:
        return explanation
    with_last = _with_last_reports(graph, culprit.covers, symptoms)
    possible = suspects(graph, (rival.part for rival in rivals.values()), with_last)
    confirmed = [rival for rival in possible if rival.covers & graph.last_down]
    best = min(confirmed, key=lambda rival: (-rival.covers.bit_count(), rival.order), default=culprit)
    if best.part is culprit.part:
        return explanation
    others = tuple(part for part in (culprit.part, *alternatives) if part is not best.part)
    return Explanation(rivals[best.part.id], others)


def _with_last_reports(graph: Graph, failed: ConnectionSet, symptoms: Symptoms) -> Symptoms:
    """Add the symptoms of the silent nodes that still reported when these connections failed."""
    lasting = [outage for outage in graph.outages if outage.end == math.inf]
    began = max((outage.start for outage in lasting if outage.over & failed), default=0)
    witnesses = 0
    for node, (_, reported_at) in graph.watched.items():
        connections = graph.of_node(node) & ~graph.current
        # a node can notice a failure earlier than others, but a healthy report from that time proves nothing
        margin = -TOGETHER_SECONDS if connections & graph.last_down else TOGETHER_SECONDS
        if reported_at >= began + margin:
            witnesses |= connections
    # a node that shuts down closes its sessions
    lost_later = witnesses & union(outage.over for outage in lasting if outage.start > began + TOGETHER_SECONDS)
    witnesses &= ~set_of(number for number in members(lost_later) if graph.connections[number].session == GONE)
    down = witnesses & graph.last_down
    return replace(symptoms, down=symptoms.down | down, works=symptoms.works | (witnesses & ~down))
