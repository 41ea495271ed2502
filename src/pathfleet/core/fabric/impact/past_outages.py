"""The outages during ended maintenance windows, which forbid the same work until an admin clears them.

Such an outage shows a dependency that hosts cannot see, such as one switch below two fabrics.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.impact.dependencies import Dependencies
from pathfleet.core.fabric.model.graph import Graph, Part, set_of
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.model.naming import Names, part_name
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
            if includes_work or any(self._went_down_with(window, part) for part in parts):
                yield window

    def added_to(self, found: Impact, parts: Sequence[Part], names: Names) -> Impact:
        """Return the answer `found`, or a refusal if an outage forbids the work."""
        outages = tuple(self._described(window, names) for window in self.forbidding(parts))
        if not outages:
            return found
        reason = found.reason if found.answer == "no" else outages[-1].reason
        return replace(found, answer="no", reason=reason, returning=False, past_outages=outages)

    def _went_down_with(self, window: Window, part: Part) -> bool:
        """Return whether a part may be the same hardware as those of a window. One that is down needs its repair."""
        is_up = bool(part.through & self._graph.current & ~self._graph.down)
        return is_up and part.kind in _SHARED_KINDS and any(part.id in outage.also_down for outage in window.outages)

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
