"""The SAN at one moment, as a value. The functions in `answers` take it, and change nothing."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from pathfleet.core.fabric.causes.troubles import NodeTrouble, StoreTrouble
from pathfleet.core.fabric.causes.watch import Seen
from pathfleet.core.fabric.impact.last_known import LastKnown
from pathfleet.core.fabric.impact.residents import SilentNodeLuns
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.model.graph import Connection, Graph
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.state.inputs import NO_INPUTS, SanInputs
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.fabric.windows import Window
from pathfleet.core.maps.nvme import Association
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.cause_users import Blocking
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.use.severity import severity_of
from pathfleet.core.use.states import UseEvidence

if TYPE_CHECKING:
    from pathfleet.core.use.guests.stopped import Stopped

_STORE_LOST: Final = (
    "the cluster store is not available, so the reports may be out of date; run `pathfleet store check`"
)


class SanState(Struct, frozen=True, kw_only=True, eq=False):
    """The SAN at one moment. It refers neither to an earlier state nor to the `Fabric` that made it."""

    # The results of the last `Fabric.follow`.
    followed_at: float = 0.0
    inputs: SanInputs = NO_INPUTS
    #: When the store failed. No cause settles after that.
    store_lost_at: float | None = None
    nodes: Nodes
    troubles: tuple[StoreTrouble | NodeTrouble, ...] = ()
    graph: Graph
    windows: tuple[Window, ...] = ()
    #: The `windows` placed in the `graph`. It is a new object whenever the graph is rebuilt.
    maintenance: Maintenance
    seen: Seen = Seen()
    #: The connections of the current and the latest former causes, by the id of the cause.
    failed_connections: Mapping[str, tuple[Connection, ...]] = {}
    #: Vendor and product by the id of the array.
    array_names: Mapping[str, str] = {}

    # The inputs that count at once, without a `follow`. `Fabric` describes them.
    notes: Notes = NO_NOTES
    notes_trouble: str | None = None
    windows_trouble: str | None = None
    stopped: Stopped | None = None

    # These never change.
    has_agents: bool = True
    further_causes: tuple[CauseEntry, ...] = ()
    #: The command that lists all parts.
    parts_command: str = ""

    @property
    def is_partial(self) -> bool:
        """Whether the other nodes, or the platform's stopped guests, have not been read."""
        return self.inputs.is_alone or (self.inputs.expects_guests and self.stopped is None)

    @property
    def store_failure(self) -> str | None:
        """In words that the store is lost or its windows cannot be read, else None. Either forbids a "yes"."""
        return self.windows_trouble if self.store_lost_at is None else _STORE_LOST

    def silent_in_maintenance(self) -> SilentNodeLuns:
        """Return the LUNs that may be in use on nodes that are in maintenance and do not report."""
        nodes_in_maintenance = dict.fromkeys(part.name for _window, part in self.graph.held if part.kind == "node")
        silent_hosts = [self.nodes.hosts[node] for node in nodes_in_maintenance if node in self.nodes.unknown]
        return SilentNodeLuns(self.graph, silent_hosts, self.seen.causes)

    def last_known(self) -> LastKnown:
        """Return the last reported paths of the nodes whose reports are stale or incomplete."""
        nodes = []
        for node, reported in self.nodes.reported_connections.items():
            if reported.lacks or not reported.current:
                former_maps = self.nodes.columns[node].had
                nodes.append((reported, self.nodes.hosts[node], former_maps))
        return LastKnown(self.graph, nodes, self.seen.causes, self.followed_at)

    def forgotten_warnings(self) -> tuple[str, ...]:
        """Return a warning for each forgotten node, because every answer leaves it out."""
        nodes = in_order(self.inputs.forgotten)
        return tuple(f"{node} is forgotten, so its paths and guests are not seen" for node in nodes)

    def blocking(self) -> Blocking | None:
        """Return a function that finds the stopped guests which could not start without some LUNs.

        Return None if the configurations of the guests were not read.
        """
        return partial(self.stopped.blocked, columns=self.nodes.columns) if self.stopped else None

    @property
    def names(self) -> Names:
        """The names of LUNs, arrays and users for texts."""
        return Names(
            name_of=self._lun_name,
            arrays=self.array_names,
            own=self.notes.names,
            users=self.nodes.current_users(),
            has_agents=self.has_agents,
            blocking=self.blocking(),
            has_map=self._has_map,
            hangs=self._hangs,
            given_up=self._given_up,
            map_name=self._map_name,
            is_error=self._is_error,
            only_node=self.inputs.only_node,
        )

    def evidence_of_use(self) -> UseEvidence:
        """Return the input of `use_of`."""
        return UseEvidence(
            self.nodes.columns,
            self.inputs.expectations,
            self.notes,
            self.blocking(),
            self.is_partial,
            self.inputs.storages,
        )

    def _is_error(self, cells: Iterable[tuple[str, frozenset[str]]]) -> bool:
        return not self.has_agents or severity_of("outage", cells, self.evidence_of_use()) == "error"

    def _lun_name(self, wwid: str) -> str | None:
        """Return the label of a LUN, or without labels its alias on any node. None if it has only its WWID."""
        if self.inputs.labels:
            label = self.inputs.labels.get(wwid)
            return None if label == wwid else label
        for column in self.nodes.columns.values():
            if name := column.name_of(wwid):
                return name
        return None

    def _has_map(self, node: str, wwid: str) -> bool:
        column = self.nodes.columns.get(node)
        return column is not None and wwid in column.maps

    def _map_name(self, node: str, wwid: str) -> str | None:
        if not self._has_map(node, wwid):
            return None
        return self.nodes.columns[node].name_of(wwid) or wwid

    def _hangs(self, node: str, wwid: str) -> bool:
        column = self.nodes.columns.get(node)
        return column is not None and column.hangs(wwid)

    def _given_up(self, node: str) -> tuple[Association, ...]:
        column = self.nodes.columns.get(node)
        info = column.published.info if column else None
        return info.nvme.given_up if info and info.nvme else ()
