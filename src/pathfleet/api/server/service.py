"""The parts of this node that API operations use."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from typing import Protocol

from pathfleet.api.client.forward import Peers
from pathfleet.api.client.relay import Relay
from pathfleet.api.server.auth import Authenticator
from pathfleet.api.server.session import Sessions
from pathfleet.api.server.tickets import Tickets
from pathfleet.cluster.alerts.node_sender import OwnAlerts
from pathfleet.cluster.alerts.sender import ClusterSender
from pathfleet.cluster.store.tokens import Access
from pathfleet.cluster.view.live import Live
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.fabric.answers.messages import NodePorts
from pathfleet.core.facts.node_facts import Disk, NodeFacts
from pathfleet.core.history.availability import Selection
from pathfleet.core.history.changes import Copy, Query
from pathfleet.core.history.components import RecordedNames
from pathfleet.core.history.days.rows import DayIndex, DayRow, Scope
from pathfleet.core.history.document import Availability, History, Outages
from pathfleet.core.history.faults import Wanted
from pathfleet.core.history.last_labels import LastLabels
from pathfleet.core.load.history import NodeLoadHistory
from pathfleet.core.load.node_load import NodeLoad
from pathfleet.core.load.rings import SeriesKey
from pathfleet.core.load.slow_times import SlowRecord
from pathfleet.core.load.totals import Totals
from pathfleet.core.load.traffic.document import LunIo, NodeIo
from pathfleet.core.load.traffic.history import NodeIoHistory, Span
from pathfleet.core.load.traffic.link_errors import Errors
from pathfleet.core.load.traffic.rates import Stat
from pathfleet.core.lookup.answer import NodeDevice
from pathfleet.core.maps.listing import Answer
from pathfleet.core.report.fabric import Pair
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.view.status import Status
from pathfleet.settings import Settings
from pathfleet.store import Store
from pathfleet.store.common.pveproxy import ProxyStore
from pathfleet.system.services.executor import Executor


class Expected(Protocol):
    """The LUNs that this node is expected to have, because it had them. Methods raise NotRunning and CannotTell."""

    def expected(self) -> tuple[ExpectedLun, ...]:
        """Return the LUNs."""

    async def accept(self, wwids: Collection[str] | None) -> tuple[ExpectedLun, ...]:
        """Accept the current state of these LUNs, or of all, and return their previous state."""

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Stop reporting the target ports of a retired array, until it returns."""


class Records(Protocol):
    """The recorded changes of the cluster."""

    async def find(self, query: Query) -> History:
        """Return changes, the newest first. Raises StoreError."""

    async def outages(self, wanted: Wanted) -> Outages:
        """Return outages, the newest first. Raises StoreError."""

    async def availability(self, selection: Selection) -> Availability:
        """Return the availability of guests and LUNs. Raises StoreError."""

    async def slow_times(self, since: int, until: int, is_wanted: Callable[[str], bool]) -> SlowRecord:
        """Return the slow times of some guests and LUNs in a range. Raises StoreError."""

    async def names(self) -> RecordedNames:
        """Return the WWIDs, nodes, ports and causes that changes concern. Raises StoreError."""

    async def labels(self) -> LastLabels:
        """Return the last labels, also of what is gone. Raises StoreError."""

    async def luns_of(self, causes: Sequence[str], since: int, until: int) -> set[str]:
        """Return the LUNs that some causes had in a range. Raises StoreError."""

    async def copy(self, after: int) -> Copy:
        """Return the first changes after a time, for another node. Raises StoreError."""


class Days(Protocol):
    """The daily figures of LUNs and ports. Methods raise StoreError."""

    async def days(self, days: range) -> tuple[dict[int, DayRow], Mapping[str, str]]:
        """Return the rows of the cluster for those of these days that are over, and by node why some may lack."""

    async def index(self) -> DayIndex:
        """Return the days that this node has."""

    async def row(self, scope: Scope, day: int) -> DayRow:
        """Return the row of a day, or an empty one."""


class Sampled(Protocol):
    """The I/O of this node: `totals` by connection, and `errors` by port."""

    totals: Mapping[Pair, Stat]
    errors: Mapping[str, Errors]

    def document(self) -> NodeIo:
        """Return the I/O of all connections. Raises CannotTell."""

    def luns(self, node: str, polling_interval: int | None, only: str | None = None) -> tuple[LunIo, ...]:
        """Return the I/O and the stalls of all LUNs, or `only` of that with this WWID."""


class Loads(Protocol):
    """The I/O of this node's guests and LUNs. All methods block."""

    def load(self) -> NodeLoad:
        """Return the last figures. Raises CannotTell."""

    def history(self, key: SeriesKey, span: Span) -> NodeLoadHistory:
        """Return the last hour or day of a guest or LUN."""

    def totals(self) -> Totals:
        """Return all I/O since the agent started."""


@dataclass(frozen=True)
class Service:
    """This node.

    `maps` returns its last maps, `examine` the facts for the doctor, `effective` the configuration of its multipathd,
    `disks` its disks with a WWID. `peers` sends requests to other nodes. `under_way` has the running tasks by WWID,
    which continue if the client disconnects. `relay` is None with a store on which every node holds the view.
    `read_maps` reads the maps anew, as a command with these `settings` would.
    """

    node: str
    store: Store
    live: Live
    maps: Callable[[], Answer]
    access: Access
    peers: Peers
    executor: Executor
    examine: Callable[[], Awaitable[NodeFacts]]
    effective: Callable[[], Awaitable[Effective]]
    disks: Callable[..., Awaitable[tuple[Disk, ...]]]
    expected: Expected
    alerts: ClusterSender
    history: Records
    sessions: Sessions = field(default_factory=Sessions)
    under_way: dict[str, asyncio.Task[object]] = field(default_factory=dict)
    traffic: Sampled | None = None
    relay: Relay | None = None
    read_maps: Callable[[], Awaitable[Answer]] | None = None
    settings: Settings | None = None
    examine_without_lvm: Callable[[], Awaitable[NodeFacts]] | None = None
    own_alerts: OwnAlerts | None = None
    io_history: Callable[[Span], NodeIoHistory] | None = None
    read_ports: Callable[[], Awaitable[NodePorts]] | None = None
    devices: Callable[[str], Awaitable[list[NodeDevice]]] | None = None
    loads: Loads | None = None
    days: Days | None = None

    def authenticator(self) -> Authenticator:
        """Return a new authenticator for the clients of this node."""
        proofs = self.relay.proofs if self.relay else None
        return Authenticator(
            self.node, self.access, lambda: self.live.columns, self.sessions, proofs=proofs, tickets=self._tickets
        )

    @cached_property
    def _tickets(self) -> Tickets | None:
        return Tickets(self.store) if isinstance(self.store, ProxyStore) else None

    def own_status(self) -> Status | None:
        """Return the status of only this node, if it has lost LUNs that it cannot report through the store."""
        return self.own_alerts.status() if self.own_alerts else None
