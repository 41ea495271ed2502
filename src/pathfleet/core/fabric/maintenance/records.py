"""The stored record of a maintenance window: at its start, during the work, and after its end."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from types import MappingProxyType
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.impact.impact import needing
from pathfleet.core.fabric.maintenance import downtime
from pathfleet.core.fabric.maintenance.placement import connection_ends, interface_links, nodes_with_unnamed_paths
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, members, set_of, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.parts import ConnectionSet, OfNode
from pathfleet.core.fabric.windows import Places, Window
from pathfleet.core.report.fabric import UP
from pathfleet.core.text.typed_names import in_order

NO_HOSTS: Final[Mapping[str, Host]] = MappingProxyType({})


def with_paths(window: Window, graph: Graph, parts: Sequence[Part], hosts: Mapping[str, Host] = NO_HOSTS) -> Window:
    """Return a starting window with the state of the SAN before the work, against which its progress is measured.

    Sets of connections are stored in hexadecimal: `taken` has those that the work takes out, and `up` those of them
    that are logged in. `down` will collect the parts that have had their outage.
    """
    # `maybe` has the connections that may also need a part: array ports at one IP address can share a cable
    at_same_address = union(part.maybe for part in parts if part.kind == "array-port")
    taken = needing(graph, parts) | at_same_address
    possibly_affected = taken | union(part.maybe for part in parts)
    nodes = set(window.nodes) | {part.node for part in parts if part.node}
    return replace(
        window,
        connections=tuple(connection_ends(graph)),
        taken=f"{taken:x}",
        worked=_luns_by_paths(graph, lambda group: _sound_paths(group, graph)),
        rejecting=_luns_by_paths(graph, lambda group: group.rejecting & possibly_affected),
        links=_interfaces_with_link_state(graph, parts),
        past=downtime.past_outage_ends(graph, possibly_affected),
        boots=downtime.boots_of(hosts[node] for node in in_order(nodes) if node in hosts),
        unnamed=tuple(in_order(nodes_with_unnamed_paths(graph, parts))),
        down=(),
        up=f"{_logged_in(taken, graph):x}",
    )


def _sound_paths(group: LunGroup, graph: Graph) -> ConnectionSet:
    """Return the working paths without the marginal ones, so that a window can end while these still are."""
    return path_states.working(group, graph) & path_states.passing_normally(group)


def _luns_by_paths(
    graph: Graph, choose: Callable[[LunGroup], ConnectionSet]
) -> tuple[tuple[Places, tuple[str, ...]], ...]:
    """Return the WWIDs of the LUNs, grouped by the connections of their chosen paths on all nodes."""
    paths_by_lun: dict[str, ConnectionSet] = defaultdict(int)
    for group in graph.luns:
        if chosen := choose(group):
            for wwid in group.luns:
                paths_by_lun[wwid] |= chosen
    luns_by_paths: dict[ConnectionSet, list[str]] = defaultdict(list)
    for wwid, paths in paths_by_lun.items():
        luns_by_paths[paths].append(wwid)
    return tuple((f"{paths:x}", tuple(luns)) for paths, luns in luns_by_paths.items())


def _interfaces_with_link_state(graph: Graph, parts: Sequence[Part]) -> tuple[OfNode, ...]:
    """Return the network interfaces that depend on these parts and report whether they have link."""
    links = interface_links(graph)
    interfaces: set[OfNode] = set()
    for part in parts:
        interfaces.update(interface for interface in part.interfaces if links.get(interface))
    return tuple(sorted(interfaces))


def _logged_in(connections: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return those of the connections whose session is reported as up."""
    not_down = connections & graph.current & ~graph.down
    return set_of(number for number in members(not_down) if graph.connections[number].session == UP)


def with_outages(window: Window, found: MaintenanceWindow) -> Window:
    """Return a window that stores the parts and LUNs that were down by its progress, because reports drop them."""
    down = tuple(part for part in window.parts if part not in found.never_down)
    outages = tuple(outage.stored for outage in found.outages)
    harmless_losses = tuple(loss.stored for loss in found.harmless_losses)
    return replace(window, down=down, outages=outages, harmless_losses=harmless_losses)


def closed(window: Window, now: int, author: str | None, *, abandoned: bool = False) -> Window:
    """Return an ended window. Of the state at its start, it keeps only the connections whose losses it excuses.

    These are the ones in `taken`, a hexadecimal set of indexes into `connections`, which is renumbered to match.
    """
    taken_out_indexes = set(members(int(window.taken, 16)))
    kept = tuple(ends for stored_index, ends in enumerate(window.connections) if stored_index in taken_out_indexes)
    all_kept = (1 << len(kept)) - 1
    ended_outages = tuple(replace(outage, end=outage.end or now) for outage in window.outages)
    ended_losses = tuple(replace(loss, end=loss.end or now) for loss in window.harmless_losses)
    return replace(
        window,
        ended=now,
        ended_by=author,
        abandoned=abandoned,
        connections=kept,
        taken=f"{all_kept:x}",
        worked=(),
        rejecting=(),
        links=(),
        past=None,
        boots=(),
        unnamed=(),
        up="0",
        outages=ended_outages,
        harmless_losses=ended_losses,
    )


def entry(window: Window) -> MaintenanceWindow:
    """Return a stored window as the API shows it, without its progress."""
    seen_down = window.down or ()
    never_down = tuple(part for part in window.parts if part not in seen_down)
    tracks_outages = window.down is not None
    return MaintenanceWindow(
        id=window.id,
        state="active" if window.ended is None else "ended",
        components=window.parts,
        subject=window.subject,
        start=window.start,
        until=window.until,
        reason=window.reason,
        author=window.author,
        forced=window.forced,
        ended=window.ended,
        ended_by=window.ended_by,
        abandoned=window.abandoned,
        was_down=not never_down,
        never_down=never_down if tracks_outages else (),
        cleared=window.cleared,
    )
