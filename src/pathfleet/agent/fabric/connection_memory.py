"""The connections that this node has had. A lost one is kept while LUNs lack paths over it."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from pathlib import Path

from msgspec.structs import replace

from pathfleet.agent.fabric.current_connections import CurrentConnections
from pathfleet.agent.fabric.fabric_value import ConnectionRecord, LunReading
from pathfleet.agent.fabric.storage_ports import StoragePorts
from pathfleet.core.fabric import observation
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.fabric.observation import Known, Memory, Observation, Paths, Portals, Session, Unmapped
from pathfleet.core.fabric.outage_log import Log, StallLog
from pathfleet.core.fabric.replaced import Removals, Stages, lacks_only_unusable
from pathfleet.core.maps.health import Verdict
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.reuse import Reused
from pathfleet.core.report.fabric import Initiator, Pair, portal_of
from pathfleet.core.report.notes import Notes
from pathfleet.core.report.report import NO_MAP
from pathfleet.system.process.state_file import KeptFile


class ConnectionMemory:
    """The earlier connections, outages and stalls of this node. Without a directory, a restart forgets them."""

    def __init__(self, directory: Path | None, now: float) -> None:
        self._file = KeptFile(directory, "connections", Memory(), if_damaged="leave")
        stored = self._file.content
        #: The inputs of the file when it was last written.
        self._written: object = None
        #: The disks that were in use without a map before the agent started.
        self.unmapped_at_start = stored.unmapped
        self.storage_ports = StoragePorts(directory)
        self.known = observation.remembered(stored)
        usable_over = {pairs: dict.fromkeys(pairs, "u") for pairs in {*self.known.luns.values()}}
        #: The last letters of each LUN. The file has only its connections, which at best are all usable.
        self.letters: Mapping[str, Mapping[Pair, str]] = {
            wwid: usable_over[pairs] for wwid, pairs in self.known.luns.items()
        }
        #: The portals to which the boot has tried to log in.
        self.tried_portals: frozenset[str] = frozenset()
        #: Counts the calls that have changed which connections are expected.
        self.revision = 0
        #: The known connections that have had a session since the agent started.
        self._opened: set[Pair] = set()
        self._ways = Reused[Verdict, observation.Ways](observation.ways)
        self._stages = Stages(stored.stages)
        self._removals = Removals()
        self._outages = Log(int(now), entries=stored.outages)
        self._stalls = StallLog()

    def portals(self, sessions: Iterable[Session] | None) -> Portals:
        """Return the names under which target ports are published."""
        return Portals((*(session.target.name for session in sessions or ()), *self.known.targets))

    def all_initiators(self) -> Mapping[str, Initiator]:
        """Return by name the ports over which the node has had LUNs."""
        return {**self.storage_ports.initiators, **self.known.initiators}

    def expect(
        self, lacking: Mapping[str, Collection[Pair]], settled: Collection[str], current: CurrentConnections
    ) -> None:
        """Treat connections as if these LUNs had lost them. The `settled` LUNs are no longer new."""
        luns = dict(self.known.luns)
        for wwid, connections in lacking.items():
            luns[wwid] = self._recall(connections, current).union(luns.get(wwid, ()))
        self.known = replace(self.known, luns=luns)
        self.storage_ports.settle(settled)
        self.revision += 1

    async def accept(self, wwids: Collection[str] | None, unlinked: Collection[str]) -> None:
        """Stop expecting of later LUNs the connections that these, or all, lost. Raises SettingsError, CannotTell."""
        self.storage_ports.accept(wwids, unlinked)
        self.revision += 1
        await self.storage_ports.keep()

    async def retire(self, ports: tuple[str, ...]) -> None:
        """Forget the target ports of a retired array. Raises SettingsError, CannotTell."""
        self.storage_ports.retire(ports)
        self.revision += 1
        await self.storage_ports.keep()

    def _recall(self, connections: Collection[Pair], current: CurrentConnections) -> frozenset[Pair]:
        """Make the ports of a layout's connections known again. Return the connections with their published names."""
        stored = self.storage_ports
        portals = self.portals(current.sessions)
        initiators = dict(self.known.initiators)
        targets = dict(self.known.targets)
        pairs = set()
        for near, far in connections:
            if near in stored.initiators and far in stored.targets:
                name = portals.name(stored.targets[far].name)
                initiators.setdefault(near, stored.initiators[near])
                targets.setdefault(name, replace(stored.targets[far], name=name))
                pairs.add((near, name))
        self.known = replace(self.known, initiators=initiators, targets=targets)
        return frozenset(pairs)

    def observe(self, current: CurrentConnections, luns: LunReading, notes: Notes, now: float) -> Observation:
        """Return the current and the lost connections, and remember them for the next reading."""
        # an array with LUNs on demand needs the connections of a port without link for its later LUNs
        without_link = self.storage_ports.through(current.unlinked)
        for_later_luns = self._recall(
            [(near, far) for near, far in without_link if notes.is_on_demand([far])], current
        )
        before = self.known
        portals = self.portals(current.sessions)
        devices = current.devices
        paths = observation.paths_of(luns.verdicts or (), luns.facts.ports, portals, devices.access, self._ways)
        unmapped = [(disk, portals.pair(disk.port.initiator, disk.port.target)) for disk in devices.unmapped]

        letters = {} if luns.verdicts is None else {wwid: {} for wwid in luns.gone} | paths.letters
        unread_luns = {} if luns.complete else self._last_letters_except(letters)
        unread = {pair for pairs in unread_luns.values() for pair in pairs} | for_later_luns
        mapless = [wwid for wwid, map_ in luns.gone.items() if map_.state == NO_MAP]
        unchecked = mapless + [verdict.map.uuid for verdict in luns.verdicts or () if verdict.unmanaged]
        observed = observation.observe(
            self._sessions(current, _device_by_connection(unmapped, paths, luns.facts.ports)),
            letters,
            _expected_connections(luns, unchecked, paths.surplus),
            before,
            devices.idle,
            unmapped=mapless,
            unread=unread,
            closed=self._closed(unread_luns.values(), current.states),
        )

        self._opened = self._opened.union(current.states).intersection(unread.union(observed.states))
        self.letters = {**unread_luns, **observed.luns} if unread_luns else observed.luns
        has_all_paths = luns.complete and not unchecked
        self.known = observed.known if has_all_paths else _merged(before, observed.known)
        self._stages.follow(before.luns, self.known.luns, now)
        replaced = frozenset(self._stages.replaced(observed.luns, observed.known.targets))
        observed = replace(
            observed, unmapped=unmapped, unnamed=paths.unnamed, last=unread_luns, replaced=replaced, alua=paths.alua
        )
        self.storage_ports.learn(observed, before.luns, now)
        return observed

    def _last_letters_except(self, wwids: Collection[str]) -> dict[str, Mapping[Pair, str]]:
        return {wwid: letters for wwid, letters in self.letters.items() if wwid not in wwids}

    def _sessions(self, current: CurrentConnections, devices: Mapping[Pair, tuple[str, Port]]) -> list[Session]:
        """Return the sessions and the connections of these devices, except those to retired arrays."""
        return self.storage_ports.without_retired(current.all_sessions(devices), alive=(*current.working(), *devices))

    def _closed(self, unread_luns: Iterable[Mapping[Pair, str]], listed: Iterable[Pair]) -> set[Pair]:
        """Return the connections of LUNs that cannot be read now, whose absent session counts as a failure."""
        reached = {far for _, far in listed}  # maybe from another address than before the boot
        closed = set()
        for pair, letter in {path for paths in unread_luns for path in paths.items()}:
            was_gone = letter == "g"
            if pair in self._opened:
                has_failed = was_gone
            else:
                has_failed = portal_of(pair[1]) in self.tried_portals and (was_gone or pair[1] not in reached)
            if has_failed:
                closed.add(pair)
        return closed

    def moved_luns(self, observed: Observation, luns: LunReading, lost_by_host: Collection[Pair]) -> dict[str, int]:
        """Return by WWID the remaining number of paths of the LUNs whose replaced paths were removed on purpose."""
        staged = {wwid: observed.luns[wwid] for wwid in self._stages.luns & observed.luns.keys()}
        self._removals.follow(staged, observed.states, lost_by_host)
        if not observed.replaced:
            return {}
        moved = {}
        for verdict in luns.verdicts or ():
            wwid = verdict.map.uuid
            if wwid not in observed.replaced or not self._removals.cover(wwid, observed.luns[wwid]):
                continue
            if lacks_only_unusable(observed.luns[wwid], verdict.total, baseline=luns.facts.baseline.get(wwid, 0)):
                moved[wwid] = verdict.total
        return moved

    def record(
        self,
        observed: Observation,
        measured: Measured,
        lost_links: Collection[str],
        lost_by_host: Mapping[Pair, float] | None,
        now: int,
        *,
        complete: bool,
    ) -> ConnectionRecord:
        """Add a reading to the outages and the stalls, and return it with them."""
        failing = observed.failing()
        unlinked = {pair for pair in observed.states if pair[0] in lost_links}
        self._outages = self._outages.with_link_losses(unlinked, failing, now)
        self._outages = self._outages.after(
            frozenset(observed.states.keys() - failing), failing, now, complete=complete
        )
        if lost_by_host is not None:
            self._outages = self._outages.excused(lost_by_host, now)
        self._stalls = self._stalls.after(measured, failing, now)
        return ConnectionRecord(observed, failing, self._outages, self._stalls, self.storage_ports.decommissioned)

    async def keep(self, unmapped: tuple[Unmapped, ...]) -> None:
        """Write the lost connections if they changed. Raises SettingsError, CannotTell."""
        await self.storage_ports.keep()
        inputs = self.known, self._outages.entries, unmapped, self._stages.recent
        if inputs == self._written:
            return
        memory = observation.memory(self.known, self._outages.entries, unmapped)
        await self._file.write(replace(memory, stages=self._stages.recent))
        self._written = inputs


def _device_by_connection(
    unmapped: Iterable[tuple[Unmapped, Pair | None]], paths: Paths, ports: Mapping[str, Port]
) -> dict[Pair, tuple[str, Port]]:
    """Return one device over each connection, with its port. A path of a map goes before a disk without one."""
    devices = {pair: (disk.device, disk.port) for disk, pair in unmapped if pair}
    return devices | {pair: (device, ports.get(device, Port())) for pair, device in paths.devices.items()}


def _expected_connections(luns: LunReading, unchecked: Iterable[str], surplus: Mapping[str, int]) -> dict[str, int]:
    """Return by WWID the number of connections below which a LUN has lost some."""
    expected = {**luns.facts.baseline, **luns.paths_expected}
    expected |= {wwid: map_.paths_total for wwid, map_ in luns.gone.items()}
    # the connections of a LUN that only lacks its map, or whose map only the kernel has, have not failed
    expected |= dict.fromkeys(unchecked, 0)
    # several paths over one connection count once
    expected |= {wwid: expected.get(wwid, 0) - paths for wwid, paths in surplus.items()}
    return expected


def _merged(before: Known, now: Known) -> Known:
    """Return the ports and connections of both readings, for when the paths of all LUNs are known again."""
    return Known(
        {**before.initiators, **now.initiators}, {**before.targets, **now.targets}, {**before.luns, **now.luns}
    )
