"""Find the part that explains each past outage, and keep that result while its evidence stays the same.

The *concerned* connections are those that the caller asks about, such as the ones that keep failing. Only parts that
they may use are suspects. The connections that an outage took down are `outage.over`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import groupby

from msgspec import Struct

from pathfleet.core.fabric.causes.cover import Suspect
from pathfleet.core.fabric.causes.replay import History, outdated, replay, with_link_state
from pathfleet.core.fabric.causes.suspects import Symptoms, are_own_links, culprits, suspects
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, Part, union
from pathfleet.core.fabric.model.parts import ConnectionSet


class Blame(Struct, frozen=True):
    """The part that explains a loss, and `others` that would too.

    `partly`: only something in it failed that hosts cannot see, such as a controller. `isolated`: it kept its link.
    """

    part: Part
    others: tuple[Part, ...] = ()
    partly: bool = False
    isolated: bool = False


class _Topology(Struct, frozen=True):
    """All of a graph on which a blame depends, apart from its history."""

    parts: Mapping[str, Part]
    physical_ports: Mapping[tuple[str, str], str]
    port_groups: Mapping[str, int | None]
    with_link_state: ConnectionSet


def _topology(graph: Graph) -> _Topology:
    return _Topology(
        parts=graph.parts,
        physical_ports={key: port.parent for key, port in graph.initiators.items() if port.parent},
        port_groups={name: target.group for name, target in graph.targets.items()},
        with_link_state=with_link_state(graph),
    )


class Blames(Struct, frozen=True):
    """The blames for outages of the `concerned` connections, with the inputs from which they follow."""

    by_outage: Mapping[ConnectionOutage, tuple[Blame, ...]]
    concerned: ConnectionSet
    history: History
    topology: _Topology

    def holds_for(self, graph: Graph) -> bool:
        """Return whether a graph has the same history and topology."""
        return self.history == History(graph.outages, graph.watched) and self.topology == _topology(graph)

    def grouped(
        self, outages: Iterable[ConnectionOutage], replaced: Mapping[str, int]
    ) -> dict[Blame, list[ConnectionOutage]]:
        """Return these outages by their blame.

        `replaced`: by id, when an admin replaced a part. Earlier outages no longer count against it.
        """
        by_blame = defaultdict[Blame, list[ConnectionOutage]](list)
        # thousands of outages in a row can have the same blames
        for blames, run in groupby(outages, key=self.by_outage.__getitem__):
            run_outages = list(run)
            # several ports of one array can each lead to the same blame
            for blame in dict.fromkeys(blames):
                counted = _since_replacement(run_outages, blame, replaced)
                if counted:
                    by_blame[blame] += counted
        return by_blame


def _since_replacement(
    outages: Iterable[ConnectionOutage], blame: Blame, replaced: Mapping[str, int]
) -> list[ConnectionOutage]:
    """Return the outages that began after the last replacement of any part that a blame names."""
    replaced_at = max(replaced.get(part.id, -1) for part in (blame.part, *blame.others))
    return [outage for outage in outages if outage.start > replaced_at]


def blamed_parts(
    graph: Graph, outages: Iterable[ConnectionOutage], concerned: ConnectionSet
) -> dict[Blame, list[ConnectionOutage]]:
    """Return the outages of the `concerned` connections by the part that explains them, unless it was replaced."""
    relevant = [outage for outage in outages if outage.over & concerned]
    return follow_blames(None, graph, relevant, concerned).grouped(relevant, graph.notes.replaced)


def follow_blames(
    before: Blames | None, graph: Graph, outages: Iterable[ConnectionOutage], concerned: ConnectionSet
) -> Blames:
    """Return the blames for these outages of the `concerned` connections. `before` only saves work."""
    history = History(graph.outages, graph.watched)
    topology = _topology(graph)
    by_outage = {}
    if before and before.topology == topology:
        by_outage = _still_valid(before, history, concerned)
    unexplained = [outage for outage in outages if outage not in by_outage]
    if unexplained:
        by_outage |= _blame_outages(graph, unexplained, concerned)
    return Blames(by_outage, concerned, history, topology)


def _still_valid(
    before: Blames, history: History, concerned: ConnectionSet
) -> dict[ConnectionOutage, tuple[Blame, ...]]:
    """Return the former blames that can be reused with a new history and new `concerned` connections."""
    valid = dict(before.by_outage)
    for outage in outdated(before.history, history):
        valid.pop(outage, None)
    if concerned == before.concerned:
        return valid
    # an outage keeps its suspects if all its connections were concerned before, and still are
    still_concerned = concerned & before.concerned
    return {outage: blames for outage, blames in valid.items() if (outage.over & still_concerned) == outage.over}


def _blame_outages(
    graph: Graph, outages: Iterable[ConnectionOutage], concerned: ConnectionSet
) -> dict[ConnectionOutage, tuple[Blame, ...]]:
    """Return the blames for each outage, among the parts that the `concerned` connections may use."""
    parts_by_node = defaultdict[str | None, list[Part]](list)
    for part in _possibly_used(graph.parts.values(), concerned):
        parts_by_node[part.node].append(part)
    shared_parts = parts_by_node[None]

    by_outage = {}
    by_symptoms: dict[tuple[ConnectionSet, Symptoms], tuple[Blame, ...]] = {}
    for outage, symptoms in replay(graph, outages):
        key = outage.over, symptoms
        if key not in by_symptoms:
            parts = _possibly_used(parts_by_node[outage.node] + shared_parts, outage.over)
            by_symptoms[key] = tuple(_blame_loss(graph, parts, outage.over, symptoms))
        by_outage[outage] = by_symptoms[key]
    return by_outage


def _possibly_used(parts: Iterable[Part], connections: ConnectionSet) -> list[Part]:
    """Return the parts through which any of these connections runs, or may run."""
    return [part for part in parts if (part.through | part.maybe) & connections]


def _blame_loss(graph: Graph, parts: Iterable[Part], lost: ConnectionSet, symptoms: Symptoms) -> Iterator[Blame]:
    """Yield the fewest parts that explain the `lost` connections of one node.

    Hosts cannot see every switch and controller. For example, two ports of an array that fail together probably share
    an unseen controller. Then the array is blamed `partly`, in place of each port.
    """
    all_suspects = list(suspects(graph, parts, symptoms))
    candidates = [suspect for suspect in all_suspects if suspect.covers & lost]
    explainable = union(suspect.covers for suspect in candidates)
    for culprit, alternatives in culprits(graph, explainable, candidates, symptoms):
        fabric_or_array = _enclosing_part(graph, culprit.part)
        failed_there = fabric_or_array.through & symptoms.down if fabric_or_array else 0
        if fabric_or_array and failed_there & ~culprit.covers and not are_own_links(graph, failed_there, symptoms):
            if fabric_or_array.kind == "array" and _may_end_at_failed_controller(culprit.covers, all_suspects):
                continue  # that controller explains the loss of this port
            yield Blame(fabric_or_array, partly=True)
        else:
            yield Blame(culprit.part, alternatives, isolated=culprit.isolated)


def _may_end_at_failed_controller(connections: ConnectionSet, failed: Iterable[Suspect]) -> bool:
    """Return whether all these connections have an unknown controller, in an array with a failed one.

    A port without LUNs shows no port group, so it is taken to belong to the controller with which it fails.
    """
    controllers = [suspect.part for suspect in failed if suspect.part.kind == "controller"]
    may_use_them_unseen = union(controller.maybe for controller in controllers)
    return not connections & ~may_use_them_unseen


def _enclosing_part(graph: Graph, part: Part) -> Part | None:
    """Return the fabric or array in which an unseen switch or controller can take down this part and others.

    That is the fabric of a link between switches, or the array of a target port or direct cable whose controller is
    unknown. Other parts have none.
    """
    if part.kind == "switch-link":
        return graph.parts[f"fabric:{part.of}"]
    is_cabled_to_array = part.kind == "host-port" and part.through & graph.cabled
    if part.kind != "array-port" and not is_cabled_to_array:
        return None
    target = graph.first_of(part.through).target
    array = graph.array_of[target]
    # an array that shows only one port group has no controller part, because that group can be the whole array
    has_known_controller = f"controller:{array}/{graph.targets[target].group}" in graph.parts
    return None if has_known_controller else graph.parts[f"array:{array}"]
