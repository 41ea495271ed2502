"""What a report covers: everything, or a component with its parts and with the LUNs that have a path through it."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import incomplete
from pathfleet.core.report.users import GUEST
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use.reports import active_users
from pathfleet.features.history.core.components import Component


class Scope(Struct, frozen=True):
    """A component with the only WWIDs and nodes that count. None stands for all.

    `whole_node`: the name of the component if it is a node. Its incidents are all that it had, whatever their cause.
    """

    title: str | None = None
    component: Component | None = None
    luns: frozenset[str] | None = None
    nodes: frozenset[str] | None = None
    whole_node: str | None = None

    @classmethod
    def of(cls, part: Part, component: Component, san: Fabric) -> Scope:
        """Return the scope of a part that exists."""
        nodes = frozenset([part.node]) if part.node else None
        luns = component.luns.union(*san.luns_through(part).values())
        return cls(san.title(part), component, luns, nodes, part.node if part.kind == "node" else None)

    def with_luns(self, luns: Iterable[str]) -> Scope:
        """Return the scope of a component with further LUNs, which had a path through it."""
        return replace(self, luns=frozenset(luns).union(self.luns or ()))

    @property
    def parts(self) -> frozenset[str] | None:
        """The ids of the component and its parts."""
        return self.component.parts if self.component else None

    def guests(self, columns: Mapping[str, Column]) -> tuple[dict[str, frozenset[str]], tuple[str, ...]]:
        """Return by node the names of the guests that run on its LUNs now, and the nodes that may have more."""
        nodes = {node for node in columns if self.nodes is None or node in self.nodes}
        reports = active_users(columns[node] for node in nodes)
        names = {}
        for node, report in reports.items():
            guests = (user for user in report.users if user.kind == GUEST)
            names[node] = frozenset(guest.name for guest in guests if self._has(guest.luns))
        unknown = nodes.difference(reports).union(incomplete(nodes, reports))
        return names, tuple(in_order(unknown))

    def _has(self, luns: frozenset[str]) -> bool:
        return self.luns is None or not self.luns.isdisjoint(luns)
