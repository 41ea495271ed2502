"""The steps from one state to the next."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.causes import watch
from pathfleet.core.fabric.causes.troubles import NodeTrouble
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.model.graph import Connection, Graph, members
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.column import Column

#: The number of ended causes whose connections are kept, to determine later whether they were repaired.
_FORMER_KEPT: Final = 100


def with_columns(san: SanState, columns: Mapping[str, Column], now: float, inputs: SanInputs) -> SanState:
    """Return a state with these nodes and inputs. It still has the old graph and causes."""
    nodes = san.nodes.updated(columns, now)
    return replace(
        san,
        followed_at=now,
        inputs=inputs,
        store_lost_at=(san.store_lost_at or now) if inputs.is_store_lost else None,
        nodes=nodes,
        troubles=tuple(nodes.troubles(is_store_lost=inputs.is_store_lost)),
    )


def is_outdated(san: SanState) -> bool:
    """Return whether time or the clocks of nodes can have changed the causes, although no path has changed."""
    now = san.followed_at
    have_windows_changed = not san.maintenance.holds_at(now)
    have_causes_expired = now >= san.seen.until
    if have_windows_changed or have_causes_expired:
        return True
    if san.nodes.clock_offsets == san.graph.clock_offsets:
        return False
    # with the new offsets, the outages of several flapping parts may coincide, and so have one common cause
    flapping = [cause for cause in san.seen.causes if cause.flapping is not None]
    return len(flapping) > 1


def with_graph(san: SanState, graph: Graph, windows: tuple[Window, ...], *, is_first: bool) -> SanState:
    """Return a state with this graph, these windows and their causes. If `is_first`, no cause has a known start."""
    maintenance = Maintenance(windows, graph, san.followed_at)
    graph_with_windows = maintenance.applied()
    causes_before = None if is_first else san.seen
    causes_now = watch.follow(causes_before, graph_with_windows, san.followed_at, _trouble_ids(san))
    san = replace(san, graph=graph_with_windows, windows=windows, maintenance=maintenance, seen=causes_now)
    return replace(san, failed_connections=_failed_connections(san))


def _trouble_ids(san: SanState) -> list[str]:
    """Return the ids of the causes that lie in nodes or in the store, so that their start times are kept.

    A failed store hides the silence of a node. That silence stays in the list, or it would later seem to be new.
    """
    cause_ids = [trouble.id for trouble in san.troubles]
    for node in san.nodes.unknown:
        silence_id = NodeTrouble(node, reason="").id
        was_silent_before = silence_id in san.seen.since
        is_hidden_by_store_failure = san.nodes.columns[node].is_unheard
        if was_silent_before and is_hidden_by_store_failure:  # its silence has not ended
            cause_ids.append(silence_id)
    return cause_ids


def _failed_connections(san: SanState) -> dict[str, tuple[Connection, ...]]:
    """Return the connections of the latest former causes and of the current ones, by the id of the cause."""
    current = {}
    for cause in san.seen.causes:
        current[cause.id] = tuple(san.graph.connections[number] for number in members(cause.through))
    former_ids = [cause_id for cause_id in san.failed_connections if cause_id not in current]
    former = {cause_id: san.failed_connections[cause_id] for cause_id in former_ids[-_FORMER_KEPT:]}
    return former | current


def with_array_names(san: SanState) -> SanState:
    """Return a state in which each array has the vendor and product that a node reports for one of its LUNs.

    An array keeps its name while no node reports one.
    """
    graph = san.graph
    arrays_to_name = set(graph.array_of.values())
    names = dict(san.array_names)
    for group in graph.luns:
        if not arrays_to_name:
            break
        if not group.paths:
            continue
        array = graph.array_of[graph.first_of(group.paths).target]
        if not array or array not in arrays_to_name:
            continue
        if name := san.nodes.columns[group.node].array_of(group.luns[0]):
            names[array] = name
            arrays_to_name.remove(array)
    return replace(san, array_names=names)
