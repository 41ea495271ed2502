"""The harm during a maintenance window: LUNs that lost their last path, or failed I/O.

Each source misses something, so the window stores what any of them has shown:

| source                     | it shows                       | it misses                             |
|----------------------------|--------------------------------|---------------------------------------|
| the outages of connections | short and past losses          | paths that fail on a live connection  |
| the present state of maps  | a loss for any reason          | a loss between two readings           |
| the failed I/O of a node   | errors, also on working paths  | queued I/O, and failures of long ago  |

A loss is *harmless*, and no outage, if nothing needs its LUNs, or if it has ended within their failover time.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.core.fabric.maintenance.downtime import outages_since_start
from pathfleet.core.fabric.maintenance.placement import PlacedWindow, Placement
from pathfleet.core.fabric.maintenance.window_status import NamedOutage
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import ConnectionOutage, LunGroup, members, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.window_outages import WindowOutage
from pathfleet.core.report.boot import BOOT_SECONDS
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import STALE

#: A window keeps its first outages, because one is enough to stop further work.
_MOST_KEPT: Final = 20
#: Nodes and sources see one event within this time.
_TOGETHER_SECONDS: Final = 10
#: A map shows a path as failed until its next check, and the window sees that only with its next look.
_LOOK_SECONDS: Final = 10
#: The default timeout of a disk in Linux. A longer stall can harm a guest, however long the timers of its paths are.
_GUEST_TIMEOUT_SECONDS: Final = 30
#: A node that closes its connections in a shutdown is silent after this time.
_SHUTDOWN_SECONDS: Final = 45
_ONGOING: Final = math.inf
#: The kinds of parts that can stand for lost connections, the widest first.
_WIDEST_FIRST: Final = ("fabric", "switch", "array", "controller", "adapter", "host-port", "array-port")


class _Harm(Struct, frozen=True):
    """Harm to the same LUNs on all its nodes."""

    kind: Literal["no-path", "failed-io"]
    nodes: frozenset[str]
    luns: frozenset[str]
    start: int
    end: float
    also_down: tuple[str, ...] = ()
    is_harmless: bool = False


def outages_during(
    placed: PlacedWindow, placement: Placement, hosts: Mapping[str, Host], names: Names
) -> tuple[list[WindowOutage], list[WindowOutage]]:
    """Return the outages and the harmless losses that an open window has stored, or that the reports show."""
    evidence = _Evidence(placed, placement, hosts)
    harms = [*evidence.failed_io()]
    for loss in (*evidence.lost_connections(), *evidence.failed_maps()):
        luns = loss.luns - _found_harmless(loss, placed.window.harmless_losses)
        is_needed = bool(luns) and names.is_error((node, luns) for node in loss.nodes)
        harms.append(replace(loss, is_harmless=not is_needed or evidence.was_failover(loss)))

    seen = tuple(harms)
    for outage in placed.window.harmless_losses:
        harm = _continued(outage, seen, placement.now)
        harms.append(replace(harm, is_harmless=True))
    for outage in placed.window.outages:
        harm = _continued(outage, seen, placement.now)
        # a loss counts as an outage while it lasts, so only its end can show that it was a failover
        has_just_recovered = outage.end is None and evidence.are_back(harm)
        until_now = replace(harm, end=placement.now)  # the connections can be back long before the paths
        was_failover = has_just_recovered and evidence.was_failover(until_now, margin_seconds=_LOOK_SECONDS)
        harms.append(replace(harm, is_harmless=was_failover))

    joined = _joined(harms)
    outages = [harm for harm in joined if not harm.is_harmless][:_MOST_KEPT]
    harmless = [harm for harm in joined if harm.is_harmless][:_MOST_KEPT]
    return [_stored(harm, evidence) for harm in outages], [_stored(harm, evidence) for harm in harmless]


def _found_harmless(loss: _Harm, harmless_losses: Iterable[WindowOutage]) -> set[str]:
    """Return the LUNs for which a loss was stored as harmless after its end. Their later use changes nothing."""
    luns = set[str]()
    for stored in harmless_losses:
        includes_time = stored.end is not None and stored.start <= loss.start and loss.end <= stored.end
        if includes_time and loss.nodes.issubset(stored.nodes):
            luns.update(stored.luns)
    return luns


def _stored(harm: _Harm, evidence: _Evidence) -> WindowOutage:
    return WindowOutage(
        kind=harm.kind,
        nodes=tuple(in_order(harm.nodes)),
        luns=tuple(sorted(harm.luns)),
        start=harm.start,
        end=None if harm.end == _ONGOING else int(harm.end),
        also_down=evidence.parts_down_at(harm.start) or harm.also_down,
    )


def named(outages: Iterable[WindowOutage], names: Names) -> tuple[NamedOutage, ...]:
    """Return outages with their texts."""
    return tuple(NamedOutage(**asdict(outage), text=_text(outage, names)) for outage in outages)


def _text(outage: WindowOutage, names: Names) -> str:
    are_several = len(outage.luns) > 1
    luns = f"{'LUNs' if are_several else 'LUN'} {names.luns(outage.luns)}"
    nodes = listed(outage.nodes)
    if outage.kind == "failed-io":
        return f"I/O to {luns} failed on {nodes}"
    if outage.end is None:
        return f"{luns} {'have' if are_several else 'has'} no path on {nodes}"
    return f"{luns} had no path for {duration_text(max(outage.end - outage.start, 1))} on {nodes}"


class _Evidence:
    """The reports of the nodes, as far as they are about the time of one window."""

    def __init__(self, placed: PlacedWindow, placement: Placement, hosts: Mapping[str, Host]) -> None:
        self._placed = placed
        self._placement = placement
        self._graph = placement.graph
        self._hosts = hosts
        self._worked_before: dict[str, ConnectionSet] = {}
        for hex_set, luns in placed.window.worked:
            self._worked_before |= dict.fromkeys(luns, placed.connections_at(hex_set))
        self._outages_by_node = defaultdict[str, list[ConnectionOutage]](list)
        for outage in outages_since_start(placed.window, self._graph, connections=-1):
            if not self._is_past(outage):
                self._outages_by_node[outage.node].append(outage)

    def lost_connections(self) -> Iterator[_Harm]:
        """Yield the times at which all connections of LUNs were down."""
        for group in (*self._graph.luns, *self._graph.last_luns):
            outages = self._outages_by_node.get(group.node, ())
            working = path_states.working(group, self._graph)
            if working and not any(_were_down(working, outages, outage.start) for outage in outages):
                continue
            for paths, luns in self._working_at_start(group).items():
                for start, end in _all_down(paths | working, outages):
                    if not self._has_window(group.node, start) and not self._was_booting(group.node, start):
                        yield _Harm("no-path", frozenset([group.node]), frozenset(luns), start, end)

    def failed_maps(self) -> Iterator[_Harm]:
        """Yield the maps that had a path at the start, and have none now."""
        now = int(self._placement.now)
        for group in self._graph.luns:
            node = group.node
            host = self._hosts.get(node)
            if path_states.passing(group) or host is None or host.is_silent:
                continue
            if self._has_window(node, now) or self._was_booting(node, now):
                continue
            logout = self._logout_time(group, host)
            if logout is not None and abs(now - logout) < _SHUTDOWN_SECONDS:  # the clock can step back
                continue
            for luns in self._working_at_start(group).values():
                if mapped := host.maps.keys() & luns:  # a LUN without a map was removed on purpose
                    yield _Harm("no-path", frozenset([node]), frozenset(mapped), logout or now, _ONGOING)

    def failed_io(self) -> Iterator[_Harm]:
        """Yield the failures of I/O that began during the window."""
        for node, host in self._hosts.items():
            if host.failed_io is None:
                continue
            for series in host.failed_io.all_series:
                for stage in series.stages:
                    failure = stage if self._is_in_window(node, stage.start) else stage.last
                    if failure is None or not self._is_in_window(node, failure.start):
                        continue
                    if not self._has_window(node, failure.start):
                        end = max(failure.start, failure.end)
                        yield _Harm("failed-io", frozenset([node]), failure.luns, failure.start, end)

    def are_back(self, loss: _Harm) -> bool:
        """Return whether the LUNs of a loss have a path again. It also ends if their maps or reports are gone."""
        for node in loss.nodes:
            host = self._hosts.get(node)
            if host is None or host.is_silent:
                return False
            if not all(wwid in host.maps and host.maps[wwid].paths_active for wwid in loss.luns):
                return False
        return True

    def was_failover(self, loss: _Harm, margin_seconds: int = 0) -> bool:
        """Return whether a loss has ended within the shortest failover time of its paths. An unknown time is 0."""
        if loss.end == _ONGOING:
            return False
        paths = union(self._worked_before.get(wwid, 0) for wwid in loss.luns)
        paths &= union(map(self._graph.of_node, loss.nodes))
        failover_seconds = min((self._graph.pauses.get(number) or 0 for number in members(paths)), default=0)
        return loss.end - loss.start < min(failover_seconds + margin_seconds, _GUEST_TIMEOUT_SECONDS)

    def parts_down_at(self, time: int) -> tuple[str, ...]:
        """Return the ids of a few parts that explain the connections which failed beside those of the window."""
        down = 0
        for outages in self._outages_by_node.values():
            for outage in outages:
                if not outage.found and outage.start - _TOGETHER_SECONDS <= time <= outage.end:
                    down |= outage.over
        unexplained = down & ~self._placed.planned_down
        own_kinds = [part.kind for part in self._placed.parts if part.kind in _WIDEST_FIRST]
        part_ids = []
        for kind in dict.fromkeys((*own_kinds, *_WIDEST_FIRST)):
            for part in self._graph.parts.values():
                if part.kind == kind and part.through & unexplained and not part.through & self._graph.current & ~down:
                    part_ids.append(part.id)
                    unexplained &= ~part.through
        return tuple(part_ids[:_MOST_KEPT])

    def _working_at_start(self, group: LunGroup) -> Mapping[ConnectionSet, list[str]]:
        """Return the LUNs of a group that had a path at the start, by the connections of these paths."""
        of_node = self._graph.of_node(group.node)
        luns_by_paths = defaultdict[ConnectionSet, list[str]](list)
        for wwid in group.luns:
            if paths := self._worked_before.get(wwid, 0) & of_node:
                luns_by_paths[paths].append(wwid)
        return luns_by_paths

    def _is_past(self, outage: ConnectionOutage) -> bool:
        """Return whether an outage had ended before the window. A step of the clock can date its end much later."""
        if outage.over & self._placed.possibly_affected or outage.end == _ONGOING:
            return False  # the window has noted which outages of its own connections had ended
        if not self._is_in_window(outage.node, outage.end):
            return True
        return not self._is_in_window(outage.node, outage.start) and bool(outage.over & self._placed.worked_at_start)

    def _is_in_window(self, node: str, time: float) -> bool:
        """Return whether a time by the clock of a node is within the window so far."""
        offset = self._graph.clock_offsets.get(node, 0)
        return self._placed.window.start <= time - offset <= self._placement.now + STALE

    def _has_window(self, node: str, time: int) -> bool:
        """Return whether a node was in maintenance at a time."""
        if node in self._placed.window.nodes:
            return True
        windows = (placed.window for placed in self._placement.windows if node in placed.window.nodes)
        return any(window.start <= time <= (window.ended or _ONGOING) for window in windows)

    def _was_booting(self, node: str, time: int) -> bool:
        boot = self._hosts[node].boot if node in self._hosts else None
        return boot is not None and boot.new and boot.start <= time < boot.start + BOOT_SECONDS

    def _logout_time(self, group: LunGroup, host: Host) -> int | None:
        """Return when LUNs lost their last connection, by our clock. None unless their node has closed one itself.

        Such an outage is `found`. So is one that the agent sees when it starts, which does count.
        A logout before the window is not the reason for a loss in it.
        """
        outages = [outage for outage in self._outages_by_node.get(group.node, ()) if outage.over & group.paths]
        lasting = [outage for outage in outages if outage.end == _ONGOING]
        if not any(outage.found and outage.start > (host.start or 0) + _TOGETHER_SECONDS for outage in lasting):
            return None
        last_loss = max(outage.start for outage in lasting) - self._graph.clock_offsets.get(group.node, 0)
        return int(last_loss) if last_loss >= self._placed.window.start else None


def _all_down(paths: ConnectionSet, outages: Sequence[ConnectionOutage]) -> Iterator[tuple[int, float]]:
    """Yield the start and the end of each time at which a failure took the last of these connections of a node."""
    outages = [outage for outage in outages if outage.over & paths]
    for start in {outage.start for outage in outages if not outage.found}:
        if _were_down(paths, outages, start):
            yield start, min(outage.end for outage in outages if _includes(outage, start))


def _were_down(connections: ConnectionSet, outages: Iterable[ConnectionOutage], time: int) -> bool:
    return not connections & ~union(outage.over for outage in outages if _includes(outage, time))


def _includes(outage: ConnectionOutage, time: int) -> bool:
    """Return whether an outage lasted at a time. A loss for less than a second ends when it starts."""
    return outage.start <= time < outage.end or (outage.start == time and not outage.found)


def _continued(stored: WindowOutage, seen: Collection[_Harm], now: float) -> _Harm:
    """Return a stored outage. One without an end lasts as long as the reports show it."""
    harm = _Harm(stored.kind, frozenset(stored.nodes), frozenset(stored.luns), stored.start, 0, stored.also_down)
    if stored.end is not None:
        return replace(harm, end=stored.end)
    same = (other for other in seen if other.kind == harm.kind and other.luns & harm.luns)
    end = max((other.end for other in same if other.end >= harm.start), default=now)
    return replace(harm, end=max(end, harm.start))


def _joined(harms: Iterable[_Harm]) -> list[_Harm]:
    """Return the harm of each LUN once for all nodes that had it together, the earliest first."""
    by_luns = defaultdict[tuple[str, frozenset[str]], list[_Harm]](list)
    for harm in harms:
        by_luns[harm.kind, harm.luns].append(harm)
    by_lun = defaultdict[tuple[str, str], list[_Harm]](list)
    for (kind, luns), alike in by_luns.items():  # most nodes have the same LUNs, so this leaves few for each LUN
        events = _events(alike)
        for wwid in luns:
            by_lun[kind, wwid] += events
    luns_by_event = defaultdict[_Harm, set[str]](set)
    for (_kind, wwid), of_lun in by_lun.items():
        for event in _events(of_lun):
            luns_by_event[event].add(wwid)
    joined = [replace(event, luns=frozenset(luns)) for event, luns in luns_by_event.items()]
    return sorted(joined, key=lambda harm: (harm.start, harm.kind, min(harm.luns)))


def _events(harms: Iterable[_Harm]) -> list[_Harm]:
    """Join the harms of one kind that no pause separates. The results have no LUNs."""
    events: list[_Harm] = []
    for harm in sorted(harms, key=lambda harm: harm.start):
        if not events or harm.start > events[-1].end + _TOGETHER_SECONDS:
            events.append(replace(harm, luns=frozenset()))
            continue
        last = events[-1]
        events[-1] = replace(
            last,
            nodes=last.nodes | harm.nodes,
            end=max(last.end, harm.end),
            also_down=last.also_down or harm.also_down,
            is_harmless=last.is_harmless and harm.is_harmless,
        )
    return events
