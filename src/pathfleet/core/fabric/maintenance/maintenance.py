"""Maintenance windows in the present SAN: which losses they explain, and which paths are not back.

A *window* announces work on parts or nodes. It is *open* until it is ended. An open one is *active* until it expires.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.maintenance import downtime, explained
from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement
from pathfleet.core.fabric.maintenance.progress import progress
from pathfleet.core.fabric.maintenance.records import NO_HOSTS
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.fabric.model.graph import Graph, Outage, Part, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.ids import node_id
from pathfleet.core.fabric.model.naming import UNPLACED, Names
from pathfleet.core.fabric.windows import Window
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.fabric import NO_ROOM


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
        outages: list[Outage] = []
        for outage in self._graph.outages:
            outages += explained.split_outage(outage, self._placement)
        return replace(self._graph, held=tuple(absent_parts), outages=tuple(outages))

    def unplanned(self, outage: Outage) -> list[Outage]:
        """Return the share of an outage that no window explains."""
        return [share for share in explained.split_outage(outage, self._placement) if share.window is None]

    def without_work(self, outages: Sequence[Outage]) -> set[int]:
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
            windows=tuple(progress(placed, placement, reports, names) for placed in placement.open),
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
