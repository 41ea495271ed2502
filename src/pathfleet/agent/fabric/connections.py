"""The connections of this node to its arrays, as the agent publishes them.

`CurrentConnections` reads them, `ConnectionMemory` adds the lost ones, and `fabric_value` makes the value of both.
"""

from __future__ import annotations

import operator
import time
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from types import MappingProxyType
from typing import Final, Protocol, runtime_checkable

from msgspec.structs import replace

from pathfleet.agent.fabric.connection_memory import ConnectionMemory
from pathfleet.agent.fabric.current_connections import CurrentConnections, Reader
from pathfleet.agent.fabric.fabric_value import KernelView, LunNumbers, LunReading, fabric_value
from pathfleet.agent.maps.known_maps import Reports
from pathfleet.core.fabric.measured import UNMEASURED, Measured
from pathfleet.core.fabric.observation import Known, Portals, Unmapped
from pathfleet.core.maps.health import Facts, Verdict
from pathfleet.core.report.fabric import Initiator, Pair, portal_of
from pathfleet.core.report.notes import NO_NOTES
from pathfleet.core.wire.wire import Content

_NO_KERNEL_VIEW: Final = KernelView()


@runtime_checkable
class _NvmeReader(Protocol):
    def recall_nvme(self, targets: Iterable[str]) -> None:
        """Record that the node has had NVMe controllers at these target ports."""


class NodeConnections:
    """The published connections of this node. Without a directory, a restart forgets lost ones."""

    def __init__(
        self, reader: Reader, directory: Path | None = None, *, clock: Callable[[], float] = time.time
    ) -> None:
        self._clock = clock
        self._memory = ConnectionMemory(directory, clock())
        self._current = CurrentConnections(reader, self._memory.unmapped_at_start, clock)
        #: They declare the arrays with LUNs on demand. Only needed while a port is `unlinked`.
        self.notes = NO_NOTES
        #: The inputs of the results below. `content` lists them.
        self._same_objects: tuple[object, ...] = ()
        self._equal_values: tuple[object, ...] = ()
        self._content: Content = {}
        self._numbers = LunNumbers()
        #: The connections that can carry no I/O.
        self.failed: Collection[Pair] = ()
        #: Those that are up, whatever the state of their paths.
        self._connected: frozenset[Pair] = frozenset()
        #: By WWID, the remaining number of paths of the LUNs whose replaced paths were removed on purpose.
        self.moved: Mapping[str, int] = {}
        if isinstance(reader, _NvmeReader):
            targets = self._memory.known.targets.values()
            reader.recall_nvme(port.name for port in targets if (port.node or "").startswith("nqn."))

    @property
    def unmapped(self) -> tuple[Unmapped, ...]:
        """The disks that are in use without a map."""
        return self._current.devices.unmapped

    @property
    def has_looked(self) -> bool:
        """Whether links and sessions have been read."""
        return self._current.sessions is not None

    @property
    def initiators(self) -> tuple[Initiator, ...]:
        """The ports of this node."""
        return tuple(self._memory.known.initiators.values())

    @property
    def unlinked(self) -> set[str]:
        """The names of the known ports of this node that have no link."""
        return self._current.unlinked

    def portals(self) -> Portals:
        """Return the names under which target ports are published."""
        return self._memory.portals(self._current.sessions)

    def targets_of(self, wwid: str) -> Iterator[str]:
        """Yield the target ports at which this node has or had a LUN."""
        return (far for _, far in self._memory.known.luns.get(wwid, ()))

    def unreachable(self, wwids: Iterable[str]) -> set[str]:
        """Return those LUNs whose target ports are known, and have no connection that is up."""
        reached = {portal_of(far) for _, far in self._current.working()}
        known = filter(self._memory.known.luns.get, wwids)
        return {wwid for wwid in known if reached.isdisjoint(map(portal_of, self.targets_of(wwid)))}

    def is_connected(self, wwid: str) -> bool:
        """Return whether a connection over which this node has or had a LUN was up at the last `content`."""
        return not self._connected.isdisjoint(self._memory.known.luns.get(wwid, ()))

    def lacking(self) -> Mapping[str, Collection[Pair]]:
        """Return by WWID the connections that new LUNs lack, although earlier LUNs had them."""
        ports = self._memory.storage_ports
        return ports.lacking(self.unlinked, self._clock()) if ports.arrivals else {}

    def expect(self, lacking: Mapping[str, Collection[Pair]], *, settled: Collection[str]) -> None:
        """Treat connections as if these LUNs had lost them. The `settled` LUNs are no longer new."""
        self._memory.expect(lacking, settled, self._current)

    async def accept(self, wwids: Collection[str] | None) -> None:
        """Stop expecting of later LUNs the connections that these, or all, lost. Raises SettingsError, CannotTell."""
        await self._memory.accept(wwids, self.unlinked)

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Stop publishing the target ports of a retired array. Raises SettingsError, CannotTell."""
        await self._memory.retire(ports)

    def note_logins(self, portals: Iterable[str]) -> None:
        """Record the logins that the boot has tried. A session that never came has then failed, even without maps."""
        self._memory.tried_portals = self._memory.tried_portals.union(portals)

    def assume(self, known: Known) -> None:
        """Begin with these earlier connections, where there is no state file."""
        self._memory.known = known

    def look(self, verdicts: tuple[Verdict, ...] | None = None, mapped: frozenset[str] | None = None) -> bool:
        """Read links and sessions. Return whether they changed. Blocks, so call it in a thread.

        `verdicts` are the last known maps, None before the first reading. `mapped` has their `device_names`, if known.
        """
        return self._current.look(
            verdicts, mapped, self.portals(), self._memory.all_initiators(), self._memory.letters
        )

    def content(
        self,
        verdicts: Sequence[Verdict] | None,
        facts: Facts,
        gone: Reports,
        *,
        complete: bool = True,
        measured: Measured = UNMEASURED,
        paths_expected: Mapping[str, int] = MappingProxyType({}),
        kernel: KernelView = _NO_KERNEL_VIEW,
    ) -> Content:
        """Return the content of `pathfleet-fabric`, which is the same object while its inputs stay.

        `LunReading` describes the arguments.
        """
        complete = complete and verdicts is not None
        current = self._current
        # these are replaced when they change, and most are too large to compare
        same_objects = (
            current.sessions,
            current.returned,
            current.devices,
            verdicts,
            gone,
            facts.baseline,
            measured,
            self.notes,
        )
        equal_values = complete, paths_expected, kernel, self._memory.tried_portals, self._memory.revision
        lost_links = current.take_lost_links()
        is_unchanged = equal_values == self._equal_values and all(map(operator.is_, same_objects, self._same_objects))
        if lost_links or not is_unchanged:
            self._update(LunReading(verdicts, facts, gone, complete, paths_expected, kernel), measured, lost_links)
            self._same_objects = same_objects
            self._equal_values = equal_values
        return self._content

    def _update(self, luns: LunReading, measured: Measured, lost_links: Collection[str]) -> None:
        """Add a reading to the memory, and make all results from it."""
        now = self._clock()
        lost_by_host = self._current.lost_by_host
        observed = self._memory.observe(self._current, luns, self.notes, now)
        observed = replace(observed, measured=measured.confirmed() if luns.complete else measured)
        self.moved = self._memory.moved_luns(observed, luns, lost_by_host or ())
        record = self._memory.record(observed, measured, lost_links, lost_by_host, int(now), complete=luns.complete)
        self.failed = observed.without_usable_path().union(record.failing)
        self._connected = frozenset(observed.states.keys() - record.failing)
        self._numbers = self._numbers.after(observed.luns.keys(), luns.verdicts or (), luns.facts)
        self._content = fabric_value(record, luns, self._current.returned, self._numbers.text)

    async def keep(self) -> None:
        """Write the lost connections if they changed. Raises SettingsError, CannotTell."""
        await self._memory.keep(self.unmapped)
