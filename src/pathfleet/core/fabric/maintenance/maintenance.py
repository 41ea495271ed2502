"""Maintenance windows in the present SAN: which losses they explain, and which paths are not back.

A *window* announces work on parts or nodes. It is *open* until it is ended. An open one is *active* until it expires.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.evidence import Grounds
from pathfleet.core.fabric.maintenance import downtime, explained, outages, records
from pathfleet.core.fabric.maintenance.expected_paths import PathCount
from pathfleet.core.fabric.maintenance.missing import Shortfall
from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement
from pathfleet.core.fabric.maintenance.records import NO_HOSTS
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow, Planned
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, Part, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.ids import node_id
from pathfleet.core.fabric.model.naming import UNPLACED, Names, part_name
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.fabric import NO_ROOM
from pathfleet.core.text.words import listed


class Maintenance:
    """All windows in one graph. Its answers are valid from `now` `until` the next window expires."""

    def __init__(self, windows: Sequence[Window], graph: Graph, now: float) -> None:
        self._graph = graph
        self._placement = Placement(windows, graph, now)
        self.until = min((placed.window.until for placed in self._placement.active), default=math.inf)

    def holds_at(self, now: float) -> bool:
        """Return whether the answers are still valid: no window has expired, and the clock was not set back.

        A clock that goes back by a second or more can make an open window active again.
        """
        is_clock_set_back = now <= self._placement.now - 1
        if self._placement.open and is_clock_set_back:
            return False
        return now < self.until

    def returns(self, number: int) -> frozenset[float]:
        """Return the times at which connections or nodes of the open window with this number came back."""
        [placed] = [placed for placed in self._placement.open if placed.window.id == number]
        return downtime.return_times(placed, self._graph)

    def applied(self) -> Graph:
        """Return the graph with the parts of open windows as `held`, and with planned outages marked as such."""
        if not self._placement.windows:
            return self._graph
        absent_parts: list[tuple[int, Part]] = []
        for placed in self._placement.open:
            absent_parts += [(placed.window.id, part) for part in _absent_parts(placed)]
        outages: list[ConnectionOutage] = []
        for outage in self._graph.outages:
            outages += explained.split_outage(outage, self._placement)
        return replace(self._graph, held=tuple(absent_parts), outages=tuple(outages))

    def unplanned(self, outage: ConnectionOutage) -> list[ConnectionOutage]:
        """Return the share of an outage that no window explains."""
        return [share for share in explained.split_outage(outage, self._placement) if share.window is None]

    def without_work(self, outages: Sequence[ConnectionOutage]) -> set[int]:
        """Return the numbers of the windows whose parts were down neither at once nor in turn."""
        numbers = set()
        for placed in self._placement.windows:
            window = placed.window
            if window.down == ():
                lost = union(outage.over for outage in outages if outage.window == window.id)
                if placed.planned_down & ~lost:
                    numbers.add(window.id)
        return numbers

    def marked(
        self, found: CauseEntry, cause: Cause | None, cut_off: Collection[str] = (), were_down: Collection[str] = ()
    ) -> CauseEntry:
        """Return the problem `found`, marked as planned if active windows explain all of it.

        `cause`: the failure in the SAN behind the problem. It is None for a node's problem, such as a missing report.
        `cut_off`: silent nodes whose guests may have lost all paths. Their silence stays a problem during a window.
        `were_down`: the ids of parts that have had their planned outage. For example, a switch has rebooted, and one
        of its ports stays down. That port is marked as "not back".
        """
        if not self._placement.active:
            return found
        if cause is None:
            return explained.mark_node_problem(found, self._placement, cut_off)
        return explained.mark_cause(found, cause, self._placement, were_down)

    def planned(
        self, names: Names, nodes: Collection[str], unknown: Collection[str], hosts: Mapping[str, Host] = NO_HOSTS
    ) -> Planned:
        """Return the open windows with their progress. Of all `nodes`, the `unknown` ones do not report."""
        placement = self._placement
        partly_reporting = {gap.node for gap in self._graph.gaps if gap.reason in (UNPLACED, NO_ROOM)}
        reports = NodeReports(nodes, silent_nodes=frozenset(unknown) | partly_reporting, hosts=hosts)
        parts = [part for placed in placement.open for part in placed.parts]
        return Planned(
            windows=tuple(_with_progress(placed, placement, reports, names) for placed in placement.open),
            cells=tuple(explained.planned_cells(placement)),
            nodes=frozenset(placement.window_by_node),
            interfaces=frozenset(interface for part in parts for interface in part.interfaces),
        )


def _absent_parts(placed: PlacedWindow) -> Iterator[Part]:
    """Yield the parts that count as gone while a window is open: its hardware, its nodes, and its connections."""
    for part in placed.parts:
        if part.kind != "node":
            yield part
    for node in placed.window.nodes:  # without connections, because a node in maintenance may still use its paths
        yield Part(id=node_id(node), kind="node", name=node, of=None, through=0, first=0)
    # A part can get another id during the work, and is then missing above. The window has also stored its
    # connections, so a placeholder part makes these count as gone.
    stored_connections = placed.planned_down & ~placed.node_connections
    yield Part(id="", kind="connection", name="", of=None, through=stored_connections, first=0)


def _with_progress(
    placed: PlacedWindow, placement: Placement, reports: NodeReports, names: Names
) -> MaintenanceWindow:
    """Return an open window with its progress."""
    window = placed.window
    paths = PathCount(placed, placement, reports)
    shortfall = Shortfall(placed, placement, reports, paths, names)
    missing = shortfall.missing()
    seen_down = [part_id for part_id in window.parts if downtime.was_down(part_id, placed, placement, reports)]
    # the evidence is complete once every part was seen down
    outage_evidence = Grounds.of(window.parts, "no outage of").seeing(seen_down)
    is_work_done = outage_evidence.is_complete() and not missing
    harmful, harmless = outages.outages_during(placed, placement, reports.hosts, names)
    return replace(
        records.entry(window),
        subject=_present_subject(placed, placement.graph, names),
        state="overdue" if _is_overdue(placed, placement, is_work_done) else "active",
        paths=paths.expected,
        paths_back=paths.back,
        missing=missing,
        steady_since=None if missing else _last_return(placed, placement),
        was_down=outage_evidence.is_complete(),
        never_down=outage_evidence.missing(),
        warnings=shortfall.warnings(),
        unchecked_nodes=shortfall.unchecked_nodes(),
        unverified=shortfall.unverified(),
        outages=outages.named(harmful, names),
        harmless_losses=outages.named(harmless, names),
    )


def _present_subject(placed: PlacedWindow, graph: Graph, names: Names) -> str:
    """Return the parts of a window by their present names, or by the stored ones if any part is gone."""
    if len(placed.parts) < len(placed.window.parts):
        return placed.window.subject
    return listed([part_name(part, graph, names) for part in placed.parts])


def _is_overdue(placed: PlacedWindow, placement: Placement, is_work_done: bool) -> bool:
    """Return whether a window has expired with its work unfinished, or was started while the clock was far ahead."""
    if placed in placement.active:
        return False
    # a window that is not active although it has time left ends implausibly far in the future
    was_clock_ahead = placed.window.until > placement.now
    return was_clock_ahead or not is_work_done


def _last_return(placed: PlacedWindow, placement: Placement) -> int:
    """Return when the last connection or node of a window came back, or 0 if none did."""
    latest = max(downtime.return_times(placed, placement.graph), default=0)
    return int(min(latest, placement.now))  # the clock of a node can be ahead
