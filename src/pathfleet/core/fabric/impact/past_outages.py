"""The outages during ended maintenance windows, which forbid work that could repeat them until an admin clears them.

Such an outage shows a dependency that hosts cannot see, such as one switch below two fabrics. So it forbids

- the components of its window, and those that include them,
- the next in the same round of work: any other node, switch or fabric, or the other controller,
- all hardware that carries a working path of its LUNs on its nodes, except a port that failed with it.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.dependencies import Dependencies
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, Part, set_of, union
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.window_outages import PastOutage
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed

#: The problem that stands for such a window.
CODE: Final = "maintenance-outage"
#: If one of these went down with the work, it may be the same hardware. A port has more likely failed by itself.
_SHARED_KINDS: Final = ("fabric", "switch", "controller")


class PastOutages:
    """The windows whose outages still count, and the parts that they concern now."""

    def __init__(self, graph: Graph, windows: Iterable[Window]) -> None:
        self._graph = graph
        self._windows = [window for window in windows if window.has_uncleared_outage]

    def all(self, names: Names) -> tuple[PastOutage, ...]:
        """Return the outages of all these windows."""
        return tuple(self._described(window, names) for window in self._windows)

    def forbidding(self, parts: Sequence[Part]) -> Iterator[Window]:
        """Yield the windows whose outage may recur if these parts are taken out."""
        if not self._windows:
            return
        asked = {part.id for part in parts}
        cut = self._dependencies.needing([part for part in parts if part.kind != "node"])
        for window, worked_on in self._worked_on:
            includes_work = any(part.id in asked or (part.through and not part.through & ~cut) for part in worked_on)
            if includes_work or any(self._is_partner(part, window, worked_on) for part in parts):
                yield window

    def added_to(self, found: Impact, parts: Sequence[Part], names: Names) -> Impact:
        """Return the answer `found`, or a refusal if an outage forbids the work."""
        outages = tuple(self._described(window, names) for window in self.forbidding(parts))
        if not outages:
            return found
        reason = found.reason if found.answer == "no" else outages[-1].reason
        return replace(found, answer="no", reason=reason, returning=False, past_outages=outages)

    def _is_partner(self, part: Part, window: Window, worked_on: Sequence[Part]) -> bool:
        """Return whether work on a part outside of a window could repeat its outage."""
        if part.kind == "node":
            return bool(window.nodes)
        connections = self._dependencies.needing([part])
        if not connections & self._graph.current & ~self._graph.down:
            return False  # it is down, and needs its repair
        if any(part.id in outage.also_down for outage in window.outages):
            return part.kind in _SHARED_KINDS
        is_next = any(_are_alike(part, other, self._graph) for other in worked_on)
        return is_next or bool(connections & self._paths_at_risk[window.id])

    @cached_property
    def _paths_at_risk(self) -> dict[int, ConnectionSet]:
        """By window, the working paths of the LUNs of its outages on their nodes."""
        paths = dict.fromkeys((window.id for window in self._windows), 0)
        for window in self._windows:
            for outage in window.outages:
                nodes = set(outage.nodes)
                luns = set(outage.luns)
                hit = (group for group in self._graph.luns if group.node in nodes and not luns.isdisjoint(group.luns))
                paths[window.id] |= union(path_states.working(group, self._graph) for group in hit)
        return paths

    @cached_property
    def _dependencies(self) -> Dependencies:
        return Dependencies(self._graph)

    @cached_property
    def _worked_on(self) -> list[tuple[Window, list[Part]]]:
        return [(window, list(self._present_parts(window))) for window in self._windows]

    def _present_parts(self, window: Window) -> Iterator[Part]:
        """Yield the parts of a window. Their ids can change, so one is found by its connections if need be."""
        ends = window.taken_ends
        taken = set_of(
            number
            for number, connection in enumerate(self._graph.connections)
            if (connection.node, connection.initiator, portal_of(connection.target)) in ends
        )
        for part_id in window.parts:
            part = self._graph.parts.get(part_id)
            if part and (part.through & taken or not taken):
                yield part
                continue
            kind = PartId.parse(part_id).kind
            alike = [other for other in self._graph.parts.values() if other.kind == kind and other.through & taken]
            if alike:
                yield max(alike, key=lambda other: (other.through & taken).bit_count())

    def _described(self, window: Window, names: Names) -> PastOutage:
        clauses = []
        for kind, harm in (("no-path", "had no path"), ("failed-io", "failed I/O")):
            outages = [outage for outage in window.outages if outage.kind == kind]
            luns = {wwid for outage in outages for wwid in outage.luns}
            nodes = in_order({node for outage in outages for node in outage.nodes})
            subject = f"LUN {names.luns(luns)}" if len(luns) == 1 else count(len(luns), "LUN")
            if outages:
                clauses.append(f"{subject} {harm} on {listed(nodes)}")
        also_down = dict.fromkeys(part_id for outage in window.outages for part_id in outage.also_down)
        parts = [self._graph.parts[part_id] for part_id in also_down if part_id in self._graph.parts]
        if parts:
            clauses.append(f"{listed(part_name(part, self._graph, names) for part in parts)} went down too")
        *earlier, last = clauses
        return PastOutage(
            window=window.id,
            subject=window.subject,
            text=f"{', '.join(earlier)}, and {last}" if earlier else last,
            command=f"pathfleet accept {CODE}:window-{window.id} --decommission",
            outages=window.outages,
        )


def _are_alike(part: Part, other: Part, graph: Graph) -> bool:
    """Return whether one round of updates includes both parts."""
    kinds = {part.kind, other.kind}
    if kinds <= {"controller", "array-port"}:  # without ALUA, its ports stand for a controller
        arrays = (array for array in graph.parts.values() if array.kind == "array")
        return any(array.through & part.through and array.through & other.through for array in arrays)
    return kinds <= {"fabric", "switch"}
