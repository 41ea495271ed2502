"""Where guests can go as far as multipath is concerned: the other nodes with working paths to all their LUNs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.impact.impact import needing
from pathfleet.core.fabric.impact.removal import node_names
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, members, set_of, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.maps.health import Flag, Health
from pathfleet.core.maps.nvme import is_namespace
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.leaving import Demand, plugin_luns
from pathfleet.core.report.cause_users import Destinations
from pathfleet.core.report.examination import mark
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.guests.located import Located
from pathfleet.core.use.stale_devices import blocked_guests
from pathfleet.core.use.writers import current_contents


class _Reason(Struct, frozen=True):
    """A reason against a node. `is_able`: whether it can take the guest all the same, None if that is unknown."""

    is_able: bool | None
    text: str


#: The gravest first.
_REASONS: Final[Mapping[str, _Reason]] = {
    "no-storage": _Reason(False, "its storage is not enabled there"),
    "no-path": _Reason(False, "no working path"),
    "no-map": _Reason(False, "no map"),
    "no-array": _Reason(False, "does not reach the array"),
    "stalled": _Reason(False, "I/O is stalled"),
    "other-lun": _Reason(False, "a path leads to another LUN"),
    "read-only": _Reason(False, "read-only"),
    "other-name": _Reason(False, "the map has another name"),
    "stale-device": _Reason(False, "a stale device has the name of its volume"),
    "maintenance": _Reason(False, "in maintenance"),
    "no-report": _Reason(None, "no current report"),
    "standby": _Reason(None, "only standby paths"),
    "unsteady": _Reason(None, "only flapping or faulty paths"),
    "no-ports": _Reason(None, "its paths may be in maintenance"),
    "no-session": _Reason(None, "not connected to the array now"),
    "lun-fails": _Reason(None, "the LUN itself may have failed"),
    "detached": _Reason(None, "the array of a detached disk is not known"),
    "luns-unknown": _Reason(None, "not all LUNs of the guest are known"),
    "last-path": _Reason(True, "one path"),
    "fewer-paths": _Reason(True, "degraded"),
    "": _Reason(True, ""),
}
_RANKS: Final = {reason: rank for rank, reason in enumerate(_REASONS)}
_MOST_SENTENCES: Final = 6
_MOST_NAMED: Final = 4
ONLY_MULTIPATH: Final = "This covers only multipath, not memory, networks or other storage."


class Candidates(Struct, frozen=True):
    """The state of the nodes that could take a guest.

    `unheard`: those whose reports do not count, with or without a column. `unsteady`: the connections that are slow,
    or come and go.
    """

    columns: Mapping[str, Column]
    graph: Graph
    expectations: Expectations = {}
    unheard: Collection[str] = ()
    unsteady: ConnectionSet = 0


def destinations(
    guests: Iterable[Located], candidates: Candidates, without: Sequence[Part] = ()
) -> tuple[Destinations, ...]:
    """Return for each guest which other nodes can take it, once the parts `without` are taken out."""
    obstacles = _Obstacles(candidates, without)
    nodes = in_order({*candidates.columns, *candidates.unheard} - node_names(without))
    entries = []
    for guest in guests:
        if guest.luns or guest.detached or guest.is_partial:  # it has LUNs, or may have unknown ones
            reasons = {node: obstacles.gravest_reason(guest, node) for node in nodes if node != guest.node}
            entries.append(_entry(guest, reasons))
    return tuple(entries)


def _entry(guest: Located, reasons: Mapping[str, str]) -> Destinations:
    """Return the destinations of a guest, given the reason against each other node."""
    nodes_by_ability: dict[bool | None, list[str]] = {True: [], False: [], None: []}
    for node, reason in reasons.items():
        nodes_by_ability[_REASONS[reason].is_able].append(node)
    return Destinations(
        guest.name,
        guest.node,
        guest.state,
        able=tuple(nodes_by_ability[True]),
        unable=tuple(nodes_by_ability[False]),
        unknown=tuple(nodes_by_ability[None]),
        reasons={node: reason for node, reason in reasons.items() if reason},
    )


class _Obstacles:
    """The reasons against moving guests to other nodes. Each is a key of `_REASONS`, and "" stands for none."""

    def __init__(self, candidates: Candidates, without: Sequence[Part]) -> None:
        graph = candidates.graph
        self._candidates = candidates
        self._graph = graph
        self._demand = Demand(graph.notes, candidates.expectations, plugin_luns(candidates.columns.values()))
        self._untrusted_nodes = candidates.unheard
        parts_in_maintenance = [part for _window, part in graph.held]
        missing_parts = [*without, *parts_in_maintenance]
        self._nodes_out_of_service = node_names(missing_parts)
        self._connections_out_of_service = _connections_needing(graph, missing_parts)
        self._groups_by_node = defaultdict[str, list[LunGroup]](list)
        for group in (*graph.luns, *graph.last_luns):
            self._groups_by_node[group.node].append(group)
        self._blocked_by_device = blocked_guests(current_contents(candidates.columns.values()))
        self._lun_reasons: dict[Hashable, str] = {}

    def gravest_reason(self, guest: Located, node: str) -> str:
        """Return the gravest reason against running a guest on a node."""
        if self._lacks_storage(guest, node):
            return "no-storage"
        if node in self._nodes_out_of_service:
            return "maintenance"
        column = self._candidates.columns.get(node)
        if column is None or node in self._untrusted_nodes:
            return "no-report"
        reasons = ["luns-unknown" if guest.is_partial else ""]
        if (guest.name, node) in self._blocked_by_device:
            reasons.append("stale-device")
        for wwid in guest.luns | guest.fixed | guest.detached:  # those in use, and those in its configuration
            reasons.append(self._lun_reason(wwid, guest, column))
            if wwid in column.maps and column.maps[wwid].state == Health.DEGRADED:
                reasons.append("fewer-paths")
            is_opened_by_name = wwid in guest.map_names and wwid in column.maps
            if is_opened_by_name and column.name_of(wwid) != guest.map_names[wwid]:
                reasons.append("no-report" if column.doubt else "other-name")
        return min(reasons, key=_RANKS.__getitem__)

    def _lacks_storage(self, guest: Located, node: str) -> bool:
        """Return whether a storage of a guest is not enabled on a node. Without a configuration, its LUNs tell."""
        for wwid in guest.luns - guest.fixed:
            expected = self._candidates.expectations.get(wwid)
            if expected and expected.storages and expected.nodes is not None and node not in expected.nodes:
                return True
        return guest.lacks_storage_on(node)

    def _lun_reason(self, wwid: str, guest: Located, column: Column) -> str:
        """Return the reason against using one LUN on the node of a column. It is cached, because guests share LUNs."""
        is_in_configuration = wwid in guest.fixed
        key = (wwid, guest.node, column.node, is_in_configuration)
        if key not in self._lun_reasons:
            if wwid in column.maps:
                self._lun_reasons[key] = self._map_reason(wwid, guest, column) or self._map_paths_reason(wwid, column)
            else:
                self._lun_reasons[key] = self._missing_map_reason(wwid, guest, column)
        return self._lun_reasons[key]

    def _map_reason(self, wwid: str, guest: Located, column: Column) -> str:
        """Return the reason against the map of a LUN on the node of a column, whatever its single paths do.

        A read-only map is no obstacle if the map on the present node of the guest is read-only too.
        """
        report = column.nvme if wwid in column.nvme.maps else column.dm  # native NVMe multipath, or multipathd
        if report.doubt:
            return "no-report"
        state = column.maps[wwid].state
        if state == Health.FAILED:
            return "no-path"
        if state not in (Health.OPTIMAL, Health.DEGRADED):
            return "no-report"
        flags = _flags(column, wwid)
        if wwid in column.stalled or Flag.SUSPENDED in flags:
            return "stalled"
        has_path_to_other_lun = bool(column.misled) and mark(wwid) in column.misled
        if has_path_to_other_lun:
            return "other-lun"
        flags_at_origin = _flags(self._candidates.columns.get(guest.node), wwid)
        if Flag.READ_ONLY in flags and Flag.READ_ONLY not in flags_at_origin:
            return "read-only"
        return ""

    def _map_paths_reason(self, wwid: str, column: Column) -> str:
        """Return the reason against the paths of a map: by their connections if known, else by its counts."""
        group = self._group(wwid, column.node)
        if group and group.paths & self._graph.current:
            return self._paths_reason(group, if_none_works="no-path")
        # the node does not report which connections the map uses
        if self._connections_out_of_service:  # so any work on hardware could take its paths away
            return "no-ports"
        if Flag.STANDBY_ONLY in _flags(column, wwid):
            return "standby"
        return "last-path" if column.maps[wwid].paths_active == 1 else ""

    def _missing_map_reason(self, wwid: str, guest: Located, column: Column) -> str:
        """Return the reason against a node that reports no map of a LUN.

        A storage plug-in attaches a LUN on demand when its guest comes, so such a LUN needs no map yet.
        """
        if _may_have_unreported_map(column, wwid):
            return "no-report"
        has_lost_map = wwid in column.had
        is_never_attached_on_demand = wwid in guest.fixed
        if has_lost_map or is_never_attached_on_demand:
            return "no-map"
        targets = self._target_ports(wwid, guest.node)
        if not self._demand.covers(column.node, wwid, targets):
            return "no-map"
        if wwid in guest.detached:
            return "detached"
        reason = self._on_demand_reason(wwid, column.node, targets)
        if _REASONS[reason].is_able and self._fails_despite_connections(wwid, guest.node):
            return "lun-fails"
        return reason

    def _fails_despite_connections(self, wwid: str, node: str) -> bool:
        """Return whether a LUN has no working path on a node, although one of its connections is up."""
        graph, group = self._graph, self._group(wwid, node)
        if group is None or path_states.working(group, graph):
            return False
        return bool(group.paths & graph.current & ~graph.down)

    def _on_demand_reason(self, wwid: str, node: str, targets: Iterable[str]) -> str:
        """Return the reason against attaching a LUN to a node, from the array with these target ports.

        Each session of the node with that array counts as a future path of the LUN.
        """
        sessions = _connections_to_arrays(self._graph, node, targets)
        if not sessions:  # a plug-in may log in when the guest comes
            return "no-session"
        once_attached = LunGroup(node, (wwid,), paths=sessions, usable=sessions, marginal=0, returning=0)
        return self._paths_reason(once_attached, if_none_works="no-array")

    def _paths_reason(self, group: LunGroup, if_none_works: str) -> str:
        """Return the reason against the paths that these LUNs keep during the maintenance."""
        graph = self._graph
        working = path_states.working(group, graph) & ~self._connections_out_of_service
        if not working:
            return if_none_works
        unsteady = self._candidates.unsteady | graph.held_up
        steady = working & path_states.steady(group, graph, unsteady)
        if not steady:
            do_all_hang = not (working & ~graph.hanging)
            return "stalled" if do_all_hang else "unsteady"
        reliable = working & path_states.reliable(group, graph, unsteady)
        if not reliable:  # the steady paths all need a failover
            return "standby"
        return "last-path" if steady.bit_count() == 1 else ""

    def _target_ports(self, wwid: str, node: str) -> list[str]:
        """Return the target port of each path that a node has to a LUN."""
        group = self._group(wwid, node)
        if group is None:
            return []
        return [self._graph.connections[number].target for number in members(group.paths)]

    def _group(self, wwid: str, node: str) -> LunGroup | None:
        """Return the group of a LUN on a node, current or as last reported."""
        return next((group for group in self._groups_by_node[node] if wwid in group.luns), None)


def _connections_needing(graph: Graph, parts: Iterable[Part]) -> ConnectionSet:
    """Return the connections that need or may need these parts. Whole nodes do not count."""
    hardware = [part for part in parts if part.kind != "node" and part.through]
    if not hardware:
        return 0
    possibly_needing = union(part.maybe for part in hardware)  # hosts cannot see the whole route
    return needing(graph, hardware) | possibly_needing


def _connections_to_arrays(graph: Graph, node: str, targets: Iterable[str]) -> ConnectionSet:
    """Return the connections that a node now reports to the arrays with these target ports."""
    arrays = {graph.array_of[target] for target in targets}
    numbers = members(graph.of_node(node) & graph.current)
    return set_of(number for number in numbers if graph.array_of.get(graph.connections[number].target) in arrays)


def _may_have_unreported_map(column: Column, wwid: str) -> bool:
    """Return whether a node can have a LUN that its report lacks, under multipathd or native NVMe multipath."""
    if column.absence_doubt(native=False):
        return True
    return is_namespace(wwid) and bool(column.absence_doubt(native=True))


def _flags(column: Column | None, wwid: str) -> tuple[str, ...]:
    """Return the flags of a map, or none if its node reports no details of it."""
    return column.details[wwid].flags if column and wwid in column.details else ()


def sentences(found: Iterable[Destinations]) -> Iterator[str]:
    """Yield where guests can go: one sentence for all with the same answer, and last a note on what is not checked."""
    guests_by_answer = _guests_by_answer(found)
    answers = list(guests_by_answer)
    for answer in answers[:_MOST_SENTENCES]:
        yield f"Migration targets for {listed(guests_by_answer[answer], _MOST_NAMED)}: {answer}."
    unlisted = sum(len(guests_by_answer[answer]) for answer in answers[_MOST_SENTENCES:])
    if unlisted:
        yield f"{count(unlisted, 'further guest')} not listed."
    if answers:
        yield ONLY_MULTIPATH


def _guests_by_answer(entries: Iterable[Destinations]) -> dict[str, list[str]]:
    """Return the names of guests by their answer in words. Running guests with the fewest choices come first."""
    guests_by_answer = defaultdict[str, list[str]](list)
    for entry in sorted(entries, key=lambda entry: (entry.state != "running", len(entry.able))):
        has_other_nodes = entry.able or entry.unable or entry.unknown
        if has_other_nodes:
            name = f"stopped {entry.guest}" if entry.state == "stopped" else entry.guest
            guests_by_answer[_answer(entry)].append(name)
    return guests_by_answer


def remedy(found: Collection[Destinations]) -> Iterator[str]:
    """Yield the sentences for guests that have no path on their own node."""
    for text in sentences(found):
        yield text.replace("`", "'")  # a remedy has its commands in backticks
    if any(guest.able for guest in found):
        yield "Start a guest elsewhere only after its process here has ended: its queued writes can still arrive."


def _answer(guest: Destinations) -> str:
    """Return all other nodes of a guest in words, such as `pve2; not pve3 (no map)`."""
    no_node = "none known" if guest.unknown else "none"
    clauses = [with_reasons(guest, guest.able) or no_node]
    if guest.unable:
        clauses.append(f"not {with_reasons(guest, guest.unable)}")
    if guest.unknown:
        clauses.append(f"cannot tell for {with_reasons(guest, guest.unknown)}")
    return "; ".join(clauses)


def with_reasons(guest: Destinations, nodes: Iterable[str]) -> str:
    """Return some nodes of a guest in words, such as `pve2 and pve3 (no working path)`."""
    nodes_by_text = defaultdict[str, list[str]](list)
    for node in nodes:
        reason = _REASONS[guest.reasons.get(node, "")]
        nodes_by_text[reason.text].append(node)
    phrases = []
    for text in sorted(nodes_by_text):
        names = listed(nodes_by_text[text], _MOST_NAMED)
        phrases.append(f"{names} ({text})" if text else names)
    return ", ".join(phrases)
