"""Collect the current maps and NVMe namespaces of this node from multipathd and the kernel."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Protocol

import msgspec

from pathfleet.agent.boot.reboots import Reboots
from pathfleet.agent.fabric.connections import NodeConnections
from pathfleet.agent.fabric.fabric_value import KernelView
from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.agent.maps.baseline import Baseline, Counts, counts
from pathfleet.agent.maps.kernel import SETTLE_SECONDS, Kernel, KernelPaths
from pathfleet.agent.maps.known_maps import KnownMaps, Reports
from pathfleet.agent.maps.namespaces import NvmeSource
from pathfleet.agent.maps.on_demand import OnDemand
from pathfleet.agent.maps.pathless import PathlessMaps
from pathfleet.agent.maps.without_map import WithoutMap
from pathfleet.agent.traffic.kept_verdicts import ImpairedFile
from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.fabric.measured import UNMEASURED, Measured
from pathfleet.core.fabric.observation import Portals
from pathfleet.core.maps import arrays
from pathfleet.core.maps.deadlines import deadlines
from pathfleet.core.maps.health import Verdict, judge_all
from pathfleet.core.maps.maps import Daemon, Map
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.stalls import Stalls
from pathfleet.core.matrix.leaving import Leaving
from pathfleet.core.report import node_luns
from pathfleet.core.report.fabric import Initiator, Pair, portal_of
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import NO_MAP
from pathfleet.core.traffic.rates import IDLE, Rates
from pathfleet.errors import CannotTell, NotInstalled, NotRunning, SettingsError
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.maps import devicemapper
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.process.deadlines import waited
from pathfleet.system.process.state_file import written
from pathfleet.system.use.mount_changes import ended_file_systems

log = logging.getLogger(__name__)

_BASELINE_SECONDS = 1.0
# The version is read again after this time, and after multipathd stopped.
_KEEP_SECONDS = 60.0


class Daemonlike(Protocol):
    """multipathd or a simulation of it."""

    async def maps(self) -> tuple[Map, ...]:
        """Return all maps. Raises NotRunning or CannotTell."""

    async def version(self) -> str | None:
        """Return the version of multipath-tools. Raises NotRunning or CannotTell."""


class Collector:
    """Collects snapshots. Keeps the last one, and the transports of maps for the time when they have no paths."""

    def __init__(
        self,
        multipathd: Daemonlike,
        *,
        sysfs: Sysfs | None = None,
        baseline: Baseline | None = None,
        known: KnownMaps | None = None,
        connections: NodeConnections | None = None,
        kernel_paths: Callable[[], Awaitable[KernelPaths]] = devicemapper.kernel_paths,
        settle_seconds: float = SETTLE_SECONDS,
        traffic: Traffic | None = None,
    ) -> None:
        self.multipathd = multipathd
        self.traffic = traffic
        #: Gets the rates of each sample, and the connections that are down or stalled.
        self.on_sample: Callable[[Mapping[Pair, Rates], Collection[Pair]], None] = lambda _load, _failed: None
        #: Returns the configured number of paths by WWID.
        self.paths_expected: Callable[[], Mapping[str, int]] = dict
        #: Readers only show a detached LUN, because it is soon forgotten. So set this only if a task does that.
        self.publishes_detached = False
        self._sysfs = sysfs or Sysfs()
        self._kernel = Kernel(self._sysfs, kernel_paths=kernel_paths, settle_seconds=settle_seconds)
        self._baseline = baseline
        self._known = known or KnownMaps()
        self.boot = self._known.boot
        self._without_map = WithoutMap(self._sysfs)
        directory = baseline.directory if baseline else None
        self._nvme = NvmeSource(Namespaces(self._sysfs), self._known.for_namespaces(), directory)
        self.reboots = Reboots(directory, self.boot[0])
        self.failures = Failures(directory, self.boot[0])
        self.pathless = PathlessMaps(directory, self.boot[0])
        self._impaired = ImpairedFile(directory, self.boot[0])
        if traffic and directory:
            traffic.resume(self._impaired.measured)
            if self._impaired.stalls:
                traffic.resume_stalls(self._impaired.stalls)
        self._connections = connections
        self._looking = asyncio.Lock()
        self._troubles: dict[str, str] = {}
        self._unread_baseline: str | None = None
        self._stalls = Stalls()
        self._last_accepted: Counts | None = None
        #: The last result, its part from multipathd, its LUNs, and the last known verdicts of any source
        #: with their `Facts.devices`.
        self._whole: NodeReading | None = None
        self._of_maps = self._luns = NodeReading(Daemon.NOT_RESPONDING)
        self._judged: tuple[tuple[Verdict, ...] | None, frozenset[str] | None] = None, None
        #: The last reading in which multipathd responded.
        self._last: NodeReading | None = None
        #: Until a sample has had the maps of multipathd, the samples need those of the kernel.
        self._needs_kernel_maps = traffic is not None
        self._kernel_maps: tuple[list[Map], dict[str, Port]] | None = None
        self._counted: tuple[Verdict, ...] = ()
        self._maps: tuple[Map, ...] = ()
        self._lasting: list[tuple[str, str, str, str | None]] = []
        self._transports: dict[str, str] = {}
        self._version: str | None = None
        self._version_until = -math.inf

    @property
    def sysfs(self) -> Sysfs:
        """Its sysfs, which remembers the addresses of failed sessions."""
        return self._sysfs

    @property
    def initiators(self) -> tuple[Initiator, ...]:
        """The storage ports of this node."""
        return self._connections.initiators if self._connections else ()

    def portals(self) -> Portals:
        """Return the names under which target ports are published."""
        return self._connections.portals() if self._connections else Portals()

    def note_logins(self, portals: Iterable[str]) -> None:
        """Record that this node has tried to log in to these portals since its boot."""
        if self._connections:
            self._connections.note_logins(portals)

    async def collect(self, on_demand: OnDemand | None = None) -> NodeReading:
        """Return the current snapshot. It is the same object as before if nothing changed."""
        await self._expect_usual_paths(on_demand)
        maps = await self._read_maps(on_demand)
        await self._read_kernel_maps(maps)
        unusable = await self._unusable(maps.kernel_devices)
        reading = self._joined(maps, await self._read_namespaces(maps, on_demand))
        if self._connections:
            reading = await self._with_connections(reading, self._connections, unusable, on_demand)
            self._note_detached(self._connections)
        reading = await self._with_detached(reading)
        await self.failures.last_users.wait_for_order(reading, partial(ended_file_systems, self._sysfs))
        self._whole = reading
        if self.traffic:
            self.traffic.reading = reading
        return reading

    async def _read_namespaces(self, maps: NodeReading, on_demand: OnDemand | None) -> NodeReading | None:
        """Return the NVMe namespaces, after the node has stopped expecting the unused ones that come on demand."""
        async with self._looking:
            if self._nvme.needs_look():
                await asyncio.to_thread(self._nvme.look, asyncio.get_running_loop().time())
        self._nvme.configure(self.paths_expected)
        baseline = maps.facts.baseline if maps.daemon is Daemon.RUNNING else await self._accepted_in_time()
        nvme = self._nvme.snapshot(baseline)
        if not (on_demand and nvme) or nvme.reason:
            return nvme
        wwids = await self._on_demand(on_demand, nvme.gone)
        if not wwids:
            return nvme
        devices = msgspec.structs.replace(maps, nvme=nvme).devices
        users = await on_demand.users(devices) if wwids & nvme.dead.keys() else None
        leaving = {wwid: Leaving(is_on_demand=True, is_used=self._nvme.is_used(wwid, users)) for wwid in wwids}
        self._nvme.known.reconsider(leaving)
        return self._nvme.snapshot(baseline)

    def _joined(self, maps: NodeReading, nvme: NodeReading | None) -> NodeReading:
        """Return one reading of maps and namespaces with their deadlines. It is the last one if neither changed."""
        unread = tuple(filter(None, (self._known.unread, self._nvme.known.unread, self._unread_baseline)))
        last = self._whole
        if last is not None and maps == self._of_maps and nvme is last.nvme and unread == last.unread_state:
            return last
        reading = msgspec.structs.replace(maps, nvme=nvme, unread_state=unread)
        self._of_maps = maps
        luns = self._luns = reading.luns
        if luns.daemon is Daemon.RUNNING:
            self._judged = luns.verdicts, luns.facts.devices
        ends = deadlines(luns.verdicts, luns.facts, last.deadlines if last else {}, int(time.time()))
        return msgspec.structs.replace(reading, deadlines=ends) if ends else reading

    async def _with_connections(
        self,
        reading: NodeReading,
        connections: NodeConnections,
        unusable: Mapping[str, frozenset[str]],
        on_demand: OnDemand | None,
    ) -> NodeReading:
        """Return a reading with the current connections. It is the same object if it already has them."""
        # failed paths without the failed connection under them would be a failure of the LUNs
        if reading is not self._whole or not connections.has_looked:
            async with self._looking:
                await asyncio.to_thread(connections.look, *self._judged)
        if on_demand and connections.unlinked and (demand := await on_demand.declared()):
            connections.notes = demand.notes
        luns = self._luns
        measured = await self._measured(reading)
        intact = frozenset() if reading.daemon is Daemon.RUNNING else self._known.intact()
        content = connections.content(
            luns.verdicts if luns.daemon is Daemon.RUNNING else None,
            luns.facts,
            luns.gone,
            complete=not reading.failing,
            measured=measured,
            paths_expected=self._nvme.paths_expected,
            kernel=KernelView(intact, unusable, self.pathless.disks(unusable.get("pathless", ()))),
        )
        return reading if content is reading.connections else msgspec.structs.replace(reading, connections=content)

    def _note_detached(self, connections: NodeConnections) -> None:
        """Record the maps that no failed connection took. A failed iSCSI session keeps its disks until a logout."""
        known = self._known
        if known.just_lost or known.dead_before_boot:
            over_iscsi = (wwid for wwid, map_ in known.lost.items() if map_.transport == "iscsi")
            logged_out = known.just_lost.intersection(over_iscsi)
            known.note_detached(logged_out.union(filter(connections.is_connected, known.lost)))

    async def _with_detached(self, snapshot: NodeReading) -> NodeReading:
        """Return a snapshot with the `detached` LUNs that have no disks left."""
        if not self.publishes_detached:
            return snapshot
        maps = await self._without_map.without_disks(self._known.detached)
        detached = maps.union(self._nvme.known.detached)
        return snapshot if detached == snapshot.detached else msgspec.structs.replace(snapshot, detached=detached)

    def detached(self) -> dict[str, int | None]:
        """Return the lost LUNs that neither a boot nor a failed connection took, each with the time."""
        return self._known.detached | self._nvme.known.detached

    def release(self, wwids: Collection[str]) -> None:
        """Stop expecting these `detached` LUNs. They must be unused, and have no disks."""
        for known in (self._known, self._nvme.known):
            known.reconsider(dict.fromkeys(known.detached.keys() & wwids, Leaving(is_detached=True, is_used=False)))

    async def _measured(self, snapshot: NodeReading) -> Measured:
        """Return the verdicts on I/O. After a restart during a stall, the first report needs a sample."""
        if self.traffic is None:
            return UNMEASURED
        if self._whole is None and self.traffic.stall_evidence:
            await self._sample(snapshot)
        return self.traffic.measured

    async def _unusable(self, devices: Mapping[str, str]) -> dict[str, frozenset[str]]:
        """Return by field of the report the WWIDs with a fault, among the maps that multipathd cannot show."""
        if not devices:
            return {}
        suspended = await asyncio.to_thread(self._kernel.flagged, devices, "dm/suspended")
        return {
            "pathless": self.pathless.among(devices),
            "suspended": self._stalls.lasting_suspensions(suspended, asyncio.get_running_loop().time()),
            "protected": await asyncio.to_thread(self._kernel.flagged, devices, "ro"),
        }

    async def _read_kernel_maps(self, maps: NodeReading) -> None:
        """Read the kernel's maps for the next sample, if multipathd has not worked since the agent started."""
        has_unknown_maps = maps.daemon is Daemon.NOT_RESPONDING or maps.unchecked_maps
        if has_unknown_maps and self._needs_kernel_maps and self._kernel_maps is None:
            self._kernel_maps = await asyncio.to_thread(self._kernel.assumed_maps)

    async def _expect_usual_paths(self, on_demand: OnDemand | None) -> None:
        """Expect of new LUNs on demand the paths that earlier LUNs had. Those that they lack then count as lost."""
        connections = self._connections
        if not (on_demand and connections and self._baseline and (lacking := connections.lacking())):
            return
        if (demand := await on_demand.declared()) is None:
            return
        expected = {}
        for verdict in self._luns.verdicts:
            wwid = verdict.map.uuid
            if lacking.get(wwid) and demand.attaches(wwid, connections.targets_of(wwid)):
                expected[wwid] = verdict.total + len(lacking[wwid])
        if expected and not await self._kept("baseline", written(partial(self._baseline.raise_to, expected))):
            return
        connections.expect({wwid: lacking[wwid] for wwid in expected}, settled=lacking)

    async def _on_demand(self, on_demand: OnDemand, lost: Reports) -> set[str]:
        def targets(wwid: str) -> Iterable[str]:
            yield from self._known.targets.get(wwid, ())
            if self._connections:
                yield from self._connections.targets_of(wwid)

        return await on_demand.among(lost, targets, await self._cut_off(on_demand, lost)) if lost else set()

    async def _cut_off(self, on_demand: OnDemand, lost: Reports) -> set[str]:
        """Return the lost LUNs whose array is out of reach because of a failure."""
        # with iSCSI and NVMe, the lack of sessions proves nothing: a plug-in may log in only when a guest starts
        suspects = []
        for wwid, map_ in lost.items():
            if map_.transport == "fc" or on_demand.has_failed(wwid, map_.since or 0):
                suspects.append(wwid)
        if not (suspects and self._connections):
            return set()
        if not self._connections.has_looked:
            async with self._looking:
                await asyncio.to_thread(self._connections.look, *self._judged)
        return self._connections.unreachable(suspects)

    async def sample(self) -> bool:
        """Sample the I/O of the last known paths. Return whether the verdicts to publish changed."""
        return self._whole is not None and await self._sample(self._whole)

    async def _sample(self, snapshot: NodeReading) -> bool:
        if self.traffic is None or self._connections is None:
            return False
        before, complete = self.traffic.measured, not snapshot.failing
        if snapshot.daemon is Daemon.RUNNING:
            self._needs_kernel_maps, self._kernel_maps = False, None
        elif self._kernel_maps:
            self.traffic.assume(*self._kernel_maps)
            self._kernel_maps = None
        ports, disks = self._connections.initiators, self._connections.unmapped
        await asyncio.to_thread(self.traffic.sample, self._luns, ports, complete=complete, disks=disks)
        measured, load = self.traffic.measured, self.traffic.load
        failed = {(initiator, portal_of(target)) for initiator, target in self._connections.failed}
        # other LUNs may still use the connection of a stalled one
        stalled = {pair for pair in measured.stalled if not load.get(pair, IDLE).iops}
        self.on_sample(load, failed | stalled | measured.silent)
        return measured is not before

    def stall_lasts(self) -> bool:
        """Return whether time alone has changed the state of a map since the last snapshot."""
        return self._stalls.expire(asyncio.get_running_loop().time())

    async def connections_changed(self) -> bool:
        """Read links, sessions and NVMe paths; return whether any changed."""
        async with self._looking:
            return await asyncio.to_thread(self._look, asyncio.get_running_loop().time())

    def _look(self, now: float) -> bool:
        return self._nvme.look(now) | bool(self._connections and self._connections.look(*self._judged))

    async def _kernel_devices(self) -> dict[str, str]:
        maps = await self._kernel.map_devices()
        self.pathless.see_disks(maps)
        return {wwid: device.dm for wwid, device in maps.items()}

    async def _read_maps(self, on_demand: OnDemand | None) -> NodeReading:
        """Return the maps of multipathd and the lost ones, or the reason why multipathd lists none."""
        self._known.begin_reading()
        self.pathless.begin_reading()
        try:
            maps = await self.multipathd.maps()
        except NotRunning as error:
            self._version_until = -math.inf
            return await self._read_without_daemon(error)
        except CannotTell as error:
            devices = await self._kernel_devices()
            gone = self._known.all()
            return NodeReading(
                Daemon.NOT_RESPONDING, str(error), version=self._version, gone=gone, kernel_devices=devices
            )
        self.pathless.end_reading()
        reading = await self._judge(maps)
        self._known.update(reading.verdicts, self._sysfs.running_luns)
        if self._connections:
            self._known.note_targets(self._connections.targets_of)
        gone = await self._lost_maps(on_demand)
        if reading.gone is not gone:
            reading = msgspec.structs.replace(reading, gone=gone)
        self._last = reading
        return reading

    async def _read_without_daemon(self, error: NotRunning) -> NodeReading:
        """Return the reading of a node on which multipathd does not run."""
        daemon = Daemon.NOT_INSTALLED if isinstance(error, NotInstalled) else Daemon.NOT_RUNNING
        devices = await self._kernel_devices()
        reason = str(error)
        gone = self._known.all()
        if devices:
            reason += f"; the kernel has {len(devices)} multipath map(s) whose paths are not checked"
        elif daemon is Daemon.NOT_RUNNING and not self._known.has_seen_maps:  # as after a boot
            marked = await self._without_map.marked({**self._known.lost, **self._known.last_seen()})
            gone = {**gone, **{wwid: map_ for wwid, map_ in marked.items() if map_.state == NO_MAP}}
        return NodeReading(daemon, reason, gone=gone, unchecked_maps=len(devices), kernel_devices=devices)

    async def _judge(self, maps: tuple[Map, ...]) -> NodeReading:
        """Return a reading with the verdicts of these maps. It is the last one if maps, facts and version stay."""
        kernel_facts, forgotten = await self._kernel.look(maps, self._known.present)
        facts = msgspec.structs.replace(
            kernel_facts,
            baseline=await self._accepted_in_time(),
            transports=self._transports,
            brief=self._stalls.brief(maps, asyncio.get_running_loop().time()),
        )
        version = await self._known_version()
        last = self._last
        # a change of `forgotten` also changes `facts.kernel`
        if last is not None and maps is self._maps and (facts, version) == (last.facts, last.version):
            return last
        reusable = last.verdicts if last and last.facts == facts else ()
        verdicts = judge_all((*maps, *forgotten), facts, reusable)
        lun_arrays = last.arrays if last else {}
        # transports and arrays follow from this, and a failed path changes none of it
        lasting = [(lun.map.uuid, lun.map.vend, lun.map.prod, lun.transport) for lun in verdicts]
        if lasting != self._lasting:
            self._transports = {lun.map.uuid: lun.transport for lun in verdicts if lun.transport}
            lun_arrays = arrays.arrays(lun.map for lun in verdicts)
            self._lasting = lasting
        self._maps = maps
        return NodeReading(Daemon.RUNNING, None, verdicts, facts, version, arrays=lun_arrays)

    async def _lost_maps(self, on_demand: OnDemand | None) -> Reports:
        """Return the lost maps, after the node has stopped expecting the unused ones that come on demand."""
        gone = await self._without_map.marked(self._known.lost)
        if not (on_demand and (wwids := await self._on_demand(on_demand, gone))):
            return gone
        # the kernel removes no map that is open, but something may use a disk that still works
        is_used = {wwid: None if gone[wwid].state == NO_MAP else False for wwid in wwids}
        self._known.reconsider({wwid: Leaving(is_on_demand=True, is_used=is_used[wwid]) for wwid in wwids})
        return await self._without_map.marked(self._known.lost)

    def hear(self, event: Uevent) -> None:
        """Add a uevent. The kernel is read again after one about a map, unless only the state of a path changed."""
        self._known.hear(event)
        self.pathless.hear(event)
        if event.dm_action is None:
            self._without_map.expect_change()
        if event.of_map and event.dm_action is None:
            self._kernel.expect_change()
        if event.of_nvme:
            self._nvme.reader.expect_change()

    def expected(self, snapshot: NodeReading) -> tuple[ExpectedLun, ...]:
        """Return the LUNs that are expected on the node because it had them."""
        return node_luns.luns(snapshot.luns.verdicts, {**self._known.lost, **self._nvme.known.lost}, self._accepted())

    async def accept(self, snapshot: NodeReading, wwids: Collection[str] | None) -> tuple[ExpectedLun, ...]:
        """Accept the current maps and paths of these LUNs, or of all. Return what was expected before.

        Skips LUNs that the node never had. Raises SettingsError, CannotTell.
        """
        accepted = tuple(lun for lun in self.expected(snapshot) if wwids is None or lun.wwid in wwids)
        forgotten = {**self._known.forgotten, **self._nvme.known.forgotten}
        unexpected = set(wwids or ()).difference(lun.wwid for lun in accepted)
        accepted += node_luns.luns((), {wwid: forgotten[wwid] for wwid in unexpected & forgotten.keys()}, {})
        if self._connections:  # first, because a reading after the new baseline no longer has the lost connections
            await self._connections.accept(wwids)
        if self._baseline:
            paths = {lun.wwid: lun.paths_total for lun in accepted}
            await written(partial(self._baseline.accept, paths, forget_others=wwids is None))
        for known in (self._known, self._nvme.known):
            known.accept({*(lun.wwid for lun in accepted), *(wwids or ())})
            if wwids is None:
                known.give_up_unread()
            await known.keep()
        log.info("luns-accepted wwids=%s", ",".join(lun.wwid for lun in accepted))
        return accepted

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Stop reporting the target ports of a retired array. Raises SettingsError, CannotTell."""
        if self._connections:
            await self._connections.forget_ports(ports)
        log.info("ports-forgotten ports=%s", ",".join(ports))

    async def keep(self, snapshot: NodeReading) -> None:
        """Write the current maps and their highest path counts to the state directory. Logs errors."""
        await self._kept("failures", self.failures.keep())
        luns = snapshot.luns
        if self._baseline and luns.verdicts and luns.verdicts is not self._counted:
            seen = counts(luns.verdicts, luns.facts.ports)
            if await self._kept("baseline", written(partial(self._baseline.raise_to, seen))):
                self._counted = luns.verdicts
        await self._kept("replaced", self._forget_replaced())
        await self._kept("maps", self._known.keep())
        await self._kept("pathless", self.pathless.keep())
        await self._kept("namespaces", self._nvme.keep())
        await self._forget_released()
        if self._connections:
            await self._kept("connections", self._connections.keep())
        if self.traffic:
            await self._kept("impaired", self._impaired.keep(self.traffic.measured, self.traffic.stall_evidence))

    async def _forget_replaced(self) -> None:
        """Accept the paths of the LUNs that have moved to newer ones. Raises SettingsError, CannotTell."""
        if self._baseline and self._connections and (moved := self._connections.moved):
            await self._connections.accept(moved)
            await written(partial(self._baseline.accept, moved, forget_others=False))
            log.info("paths-replaced wwids=%s", ",".join(moved))

    async def _forget_released(self) -> None:
        """Remove released LUNs from the baseline, unless they are back."""
        sources = self._known, self._nvme.known
        released = {wwid for known in sources for wwid in known.released}
        gone = released and released.difference(*(known.has(released) for known in sources))
        if gone and self._baseline:
            forget = partial(self._baseline.accept, dict.fromkeys(gone, 0), forget_others=False)
            if not await self._kept("baseline", written(forget)):
                return
        for known in sources:
            known.released -= released

    async def _kept(self, what: str, writing: Awaitable[None]) -> bool:
        try:
            await writing
        except (SettingsError, CannotTell) as error:
            self._troubled(what, str(error))
            return False
        self._troubles.pop(what, None)
        return True

    async def _accepted_in_time(self) -> Counts:
        """Return the baseline, or the last one while its disk hangs. That disk may be a LUN."""
        if self._last_accepted is None or self._baseline is None:
            self._last_accepted = self._accepted()
            return self._last_accepted
        with suppress(CannotTell):
            self._last_accepted = await waited("the baseline", self._accepted, seconds=_BASELINE_SECONDS)
        return self._last_accepted

    def _accepted(self) -> Counts:
        try:
            accepted = self._baseline.read() if self._baseline else {}
        except SettingsError as error:
            self._unread_baseline = str(error)
            self._troubled("baseline", str(error))
            return {}
        self._unread_baseline = None
        return accepted

    def _troubled(self, what: str, error: str) -> None:
        """Log a new error."""
        if error != self._troubles.get(what):
            self._troubles[what] = error
            log.warning("%s-not-kept error=%s", what, error)

    async def _known_version(self) -> str | None:
        now = asyncio.get_running_loop().time()
        if now > self._version_until:
            try:
                self._version = await self.multipathd.version()
                self._version_until = now + _KEEP_SECONDS
            except (NotRunning, CannotTell) as error:
                log.debug("version-unknown reason=%s", error)
        return self._version
