"""The connections of this node to its arrays. A lost one is kept while LUNs lack paths over it."""

from __future__ import annotations

import math
import time
from collections.abc import Callable, Collection, Iterable, Iterator, KeysView, Mapping, Sequence
from pathlib import Path
from typing import Any, Protocol, runtime_checkable

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.agent.fabric.losses import LinkLosses, LossesByHost, LossReader, RecoveryReader
from pathfleet.agent.fabric.storage_ports import StoragePorts
from pathfleet.agent.maps.known_maps import Reports
from pathfleet.core.fabric import observation
from pathfleet.core.fabric.cut_off import cut_off_luns
from pathfleet.core.fabric.measured import UNMEASURED, Measured
from pathfleet.core.fabric.observation import Known, Memory, Observation, Portals, Session, Unmapped
from pathfleet.core.fabric.outage_log import Log, StallLog
from pathfleet.core.fabric.replaced import Removals, Stages, lacks_only_unusable
from pathfleet.core.maps.health import Facts, Verdict, usable
from pathfleet.core.maps.maps import Map, device_names
from pathfleet.core.maps.nvme import Namespace
from pathfleet.core.maps.ports import Port
from pathfleet.core.maps.reuse import Reused
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import (
    DOWN,
    GONE,
    UNTOLD,
    UP,
    Initiator,
    Pair,
    Target,
    fits,
    numbers_text,
    portal_of,
)
from pathfleet.core.report.notes import NO_NOTES
from pathfleet.core.report.report import NO_MAP
from pathfleet.core.wire.wire import Content
from pathfleet.store import VALUE_LIMIT
from pathfleet.system.process.state_file import KeptFile

#: While maps and sessions stay, ALUA states are read again after one second for this many failed paths, up to a limit.
_FAILED_A_SECOND = 16
_ACCESS_SECONDS = 7


class Reader(Protocol):
    """The source of connections: sysfs or a simulated host."""

    def read(self) -> tuple[Session, ...]:
        """Return the current connections."""

    def forget(self) -> None:
        """Read everything again next time."""

    def port_group(self, device: str) -> int | None:
        """Return the target port group of a path device."""


@runtime_checkable
class DeviceReader(Protocol):
    """A reader that also knows what has no session or no map."""

    def current(self, port: Initiator) -> Initiator:
        """Return what can be read now of a port that has no session."""

    def attachment(self, device: str) -> tuple[str | None, bool | None] | None:
        """Return a device's adapter and whether its cable ends at the array, None if there is no such device."""

    def access_state(self, device: str) -> str | None:
        """Return the ALUA state of a device whose connection works."""

    def unmapped(self, mapped: frozenset[str], before: Iterable[Unmapped] = ()) -> tuple[Unmapped, ...]:
        """Return the SAN disks in use, other than these path devices. `before`: the last reading."""


@runtime_checkable
class _BulkReader(Protocol):
    def access_states(self, devices: Sequence[str]) -> dict[str, str]:
        """Return `access_state` of the devices that have one, faster than one by one."""


@runtime_checkable
class _NvmeReader(Protocol):
    def recall_nvme(self, targets: Iterable[str]) -> None:
        """Record that the node has had NVMe controllers at these target ports."""


class _Devices(Struct, frozen=True):
    """A reading of a `DeviceReader`. `attachments`: those of the unmapped disks, which show that one was removed."""

    idle: tuple[Initiator, ...] = ()
    access: Mapping[str, str | None] = {}
    unmapped: tuple[Unmapped, ...] = ()
    attachments: tuple[object, ...] = ()


class Connections:
    """The published connections of this node. Without a directory, a restart forgets lost ones."""

    def __init__(
        self, reader: Reader, directory: Path | None = None, *, clock: Callable[[], float] = time.time
    ) -> None:
        self._reader = reader
        self._device_reader = reader if isinstance(reader, DeviceReader) else None
        self._bulk_reader = reader if isinstance(reader, _BulkReader) else None
        self._link_losses = LinkLosses(reader) if isinstance(reader, LossReader) else None
        self._by_host = LossesByHost(reader) if isinstance(reader, RecoveryReader) else None
        #: The ports that lost their link since the last `content`.
        self._lost_links: frozenset[str] = frozenset()
        self._file = KeptFile(directory, "connections", Memory(), if_damaged="leave")
        stored = self._file.content
        self._clock = clock
        self._storage_ports = StoragePorts(directory)
        #: They declare the arrays with LUNs on demand. Only needed while a port is `unlinked`.
        self.notes = NO_NOTES
        self._sessions: tuple[Session, ...] | None = None
        self._states: Mapping[Pair, str] = {}
        #: The known connections that have had a session since the agent started.
        self._opened: set[Pair] = set()
        self._tried_portals: frozenset[str] = frozenset()
        #: The connections and LUNs that work, None before the maps are known, and when some of them returned.
        self._working: set[Pair | str] | None = None
        self._returned: Mapping[Pair | str, float] = {}
        self._working_of: object = None
        self._diskless: set[Pair] = set()
        self._ways_of = Reused[Verdict, observation.Ways](observation.ways)
        self._groups: dict[str, int | None] = {}
        self._devices = _Devices(unmapped=stored.unmapped)
        #: The maps of the last look, their path devices, and the failed ones.
        self._paths: tuple[object, frozenset[str], list[str]] = ((), frozenset(), [])
        self._access_at = -math.inf
        #: The connections that could carry no I/O at the last `content`.
        self.failed: Collection[Pair] = ()
        #: Those that were up, whatever the state of their paths.
        self._connected: frozenset[Pair] = frozenset()
        self._log = Log(int(clock()), entries=stored.outages)
        self._stalls = StallLog()
        self._made_of: tuple[object, ...] = ()
        self._content: Content = {}
        self._intact: frozenset[str] = frozenset()
        self._unusable: Mapping[str, frozenset[str]] = {}
        self._pathless_disks: Sequence[object] = ()
        self._paths_expected: Mapping[str, int] = {}
        #: The LUN numbers, their text, and the `Facts.devices` for which they hold.
        self._numbers: tuple[Mapping[str, int | None], str, object] = {}, "", None
        self._known = observation.remembered(stored)
        self._kept: object = None
        self._stages = Stages(stored.stages)
        self._removals = Removals()
        #: By WWID, the remaining number of paths of the LUNs whose replaced paths were removed on purpose.
        self.moved: Mapping[str, int] = {}
        if isinstance(reader, _NvmeReader):
            reader.recall_nvme(
                port.name for port in self._known.targets.values() if (port.node or "").startswith("nqn.")
            )
        usable_over = {pairs: dict.fromkeys(pairs, "u") for pairs in {*self._known.luns.values()}}
        #: The last letters of each LUN. The file has only its connections, which at best are all usable.
        self._letters: Mapping[str, Mapping[Pair, str]] = {
            wwid: usable_over[of] for wwid, of in self._known.luns.items()
        }

    @property
    def unmapped(self) -> tuple[Unmapped, ...]:
        """The disks that are in use without a map."""
        return self._devices.unmapped

    @property
    def has_looked(self) -> bool:
        """Whether links and sessions have been read."""
        return self._sessions is not None

    @property
    def initiators(self) -> tuple[Initiator, ...]:
        """The ports of this node."""
        return tuple(self._known.initiators.values())

    @property
    def unlinked(self) -> set[str]:
        """The names of the known ports of this node that have no link."""
        ports = *self._devices.idle, *(session.initiator for session in self._sessions or ())
        return {port.name for port in ports if port.link == DOWN}

    def lacking(self) -> Mapping[str, Collection[Pair]]:
        """Return by WWID the connections that new LUNs lack, although earlier LUNs had them."""
        return self._storage_ports.lacking(self.unlinked, self._clock()) if self._storage_ports.arrivals else {}

    def expect(self, lacking: Mapping[str, Collection[Pair]], *, settled: Collection[str]) -> None:
        """Treat connections as if these LUNs had lost them. The `settled` LUNs are no longer new."""
        luns = dict(self._known.luns)
        for wwid, connections in lacking.items():
            luns[wwid] = self._recall(connections).union(luns.get(wwid, ()))
        self._known = replace(self._known, luns=luns)
        self._storage_ports.settle(settled)
        self._made_of = ()

    async def accept(self, wwids: Collection[str] | None) -> None:
        """Stop expecting of later LUNs the connections that these, or all, lost. Raises SettingsError, CannotTell."""
        self._storage_ports.accept(wwids, self.unlinked)
        self._made_of = ()
        await self._storage_ports.keep()

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Stop publishing the target ports of a retired array. Raises SettingsError, CannotTell."""
        self._storage_ports.retire(ports)
        self._made_of = ()
        await self._storage_ports.keep()

    def _recall(self, connections: Collection[Pair]) -> frozenset[Pair]:
        """Make the ports of a layout's connections known again. Return the connections with their published names."""
        stored, portals = self._storage_ports, self.portals()
        initiators, targets, pairs = dict(self._known.initiators), dict(self._known.targets), set()
        for near, far in connections:
            if near in stored.initiators and far in stored.targets:
                name = portals.name(stored.targets[far].name)
                initiators.setdefault(near, stored.initiators[near])
                targets.setdefault(name, replace(stored.targets[far], name=name))
                pairs.add((near, name))
        self._known = replace(self._known, initiators=initiators, targets=targets)
        return frozenset(pairs)

    def note_logins(self, portals: Iterable[str]) -> None:
        """Record the logins that the boot has tried. A session that never came has then failed, even without maps."""
        tried = self._tried_portals.union(portals)
        if tried != self._tried_portals:
            self._tried_portals = tried

    def assume(self, known: Known) -> None:
        """Begin with these earlier connections, where there is no state file."""
        self._known = known

    def set_intact(self, wwids: frozenset[str]) -> None:
        """Publish that the kernel has failed no path of these maps since multipathd last responded."""
        if wwids != self._intact:
            self._intact, self._made_of = wwids, ()

    def set_unusable(self, wwids_by_field: Mapping[str, frozenset[str]], pathless_disks: Sequence[object]) -> None:
        """Publish the faults of maps that the kernel shows while multipathd does not work."""
        if (wwids_by_field, pathless_disks) != (self._unusable, self._pathless_disks):
            self._unusable, self._made_of = wwids_by_field, ()
            self._pathless_disks = pathless_disks

    def set_paths_expected(self, paths: Mapping[str, int]) -> None:
        """Use these numbers by WWID instead of the baseline. With that many paths, a LUN has lost no connection."""
        if paths != self._paths_expected:
            self._paths_expected, self._made_of = paths, ()

    def targets_of(self, wwid: str) -> Iterator[str]:
        """Yield the target ports at which this node has or had a LUN."""
        return (far for _, far in self._known.luns.get(wwid, ()))

    def unreachable(self, wwids: Iterable[str]) -> set[str]:
        """Return those LUNs whose target ports are known, and have no connection that is up."""
        reached = {portal_of(far) for (_, far), state in self._states.items() if state == UP}
        known = filter(self._known.luns.get, wwids)
        return {wwid for wwid in known if reached.isdisjoint(map(portal_of, self.targets_of(wwid)))}

    def is_connected(self, wwid: str) -> bool:
        """Return whether a connection over which this node has or had a LUN was up at the last `content`."""
        return not self._connected.isdisjoint(self._known.luns.get(wwid, ()))

    def look(self, verdicts: Iterable[Verdict] | None = None, mapped: frozenset[str] | None = None) -> bool:
        """Read links and sessions. Return whether they changed. Blocks, so call it in a thread.

        `verdicts` are the last known maps, None before the first reading. `mapped` has their `device_names`, if known.
        """
        maps = tuple(verdicts or ())
        sessions = self.portals().merged(self._reader.read())
        devices = self._read_devices(sessions, maps, mapped)
        states, now = self._states, self._clock()
        if sessions != self._sessions:
            states = {session.pair: DOWN if session.initiator.link == DOWN else session.state for session in sessions}
        if self._by_host:
            self._by_host.look(sessions, now)
        working = self._working
        if working is None or (states, maps) != self._working_of:
            working = {pair for pair, state in states.items() if state == UP}
            working |= {verdict.map.uuid for verdict in maps if verdict.active}
        self._working_of = states, maps
        before = working if self._working is None else self._working
        diskless = observation.diskless(self._letters.values()) if self._returned else set()
        if scanned := (self._diskless - diskless) & self._returned.keys():  # further disks follow the first
            before = before - scanned
        returned, self._diskless = observation.returned(self._returned, before, working, now, diskless), diskless
        self._states, self._working = states, None if verdicts is None else working
        if self._link_losses:
            lost_links = self._link_losses.look(session.initiator for session in sessions)
            self._lost_links |= lost_links
        if (sessions, returned, devices) == (self._sessions, self._returned, self._devices):
            return bool(self._lost_links)
        self._sessions, self._returned, self._devices = sessions, returned, devices
        return True

    def portals(self) -> Portals:
        """Return the names under which target ports are published."""
        return Portals((*(session.target.name for session in self._sessions or ()), *self._known.targets))

    def _read_devices(
        self, sessions: Iterable[Session], verdicts: tuple[Verdict, ...], mapped: frozenset[str] | None
    ) -> _Devices:
        reader = self._device_reader
        if reader is None:
            return self._devices
        is_new = verdicts is not self._paths[0]
        if is_new:
            failed = [
                path.dev
                for each in verdicts
                if each.active < each.total
                for group in each.map.path_groups
                for path in group.paths
                if (path.dm_st != "active" or (path.chk_st != "ready" and not usable(path)))
                and path.dev_st == "running"
            ]
            self._paths = verdicts, mapped or device_names([each.map for each in verdicts]), failed
        _, mapped, failed = self._paths
        access, now = self._devices.access, self._clock()
        pause = min(len(failed) // _FAILED_A_SECOND, _ACCESS_SECONDS)
        if is_new or sessions != self._sessions or abs(now - self._access_at) >= pause:
            if self._bulk_reader:
                access = self._bulk_reader.access_states(failed)
            else:
                access = {device: state for device in failed if (state := reader.access_state(device))}
            self._access_at = now
        busy = {session.initiator.name for session in sessions}
        ports = {**self._storage_ports.initiators, **self._known.initiators}
        unmapped = reader.unmapped(mapped, self._devices.unmapped)
        return _Devices(
            tuple(reader.current(port) for name, port in ports.items() if name not in busy),
            access,
            unmapped,
            tuple(reader.attachment(disk.device) for disk in unmapped),
        )

    def content(
        self,
        verdicts: Sequence[Verdict] | None,
        facts: Facts,
        gone: Reports,
        *,
        complete: bool = True,
        measured: Measured = UNMEASURED,
    ) -> Content:
        """Return the content of `pathfleet-fabric`. `verdicts` is None while all LUNs are unknown.

        Unless `complete`, either the maps or the NVMe namespaces are unknown.
        """
        complete = complete and verdicts is not None
        made_of = (
            complete,
            self._sessions,
            self._returned,
            self._devices,
            verdicts,
            gone,
            facts.baseline,
            measured,
            self.notes,
            self._tried_portals,
        )
        lost_links, self._lost_links = self._lost_links, frozenset()
        if lost_links:
            self._made_of = ()
        if len(made_of) != len(self._made_of) or any(a is not b for a, b in zip(made_of, self._made_of, strict=True)):
            told = measured.confirmed() if complete else measured
            found = replace(self._observe(verdicts, facts, gone, complete), measured=told)
            self.moved = self._moved(found, verdicts or (), facts.baseline)
            failing, now = found.failing(), int(self._clock())
            self.failed = found.without_usable_path().union(failing)
            self._connected = frozenset(found.states.keys() - failing)
            unlinked = {pair for pair in found.states if pair[0] in lost_links}
            self._log = self._log.with_link_losses(unlinked, failing, now)
            self._log = self._log.after(self._connected, failing, now, complete=complete)
            if self._by_host:
                self._log = self._log.excused(self._by_host.latest, now)
            self._content = found.content(self._returned, limit=VALUE_LIMIT, log=self._log)
            self._add("decommissioned", self._storage_ports.decommissioned)
            for field, wwids in self._unusable.items():
                self._add_marks(field, wwids)
            self._add_marks("intact", self._intact)
            self._add_numbers(found.luns.keys(), verdicts or (), facts)
            self._stalls = self._stalls.after(measured, failing, now)
            self._add_stalls()
            for field, cut_off in cut_off_luns(verdicts or (), facts, found.luns, failing).items():
                self._add_marks(field, cut_off)
            self._add("pathless_disks", self._pathless_disks)
            self._made_of = made_of
        return self._content

    def _moved(self, found: Observation, verdicts: Iterable[Verdict], baseline: Mapping[str, int]) -> dict[str, int]:
        staged = {wwid: found.luns[wwid] for wwid in self._stages.luns & found.luns.keys()}
        self._removals.follow(staged, found.states, self._by_host.latest if self._by_host else ())
        moved = {}
        for verdict in verdicts if found.replaced else ():
            wwid = verdict.map.uuid
            if wwid not in found.replaced or not self._removals.cover(wwid, found.luns[wwid]):
                continue
            if lacks_only_unusable(found.luns[wwid], verdict.total, baseline=baseline.get(wwid, 0)):
                moved[wwid] = verdict.total
        return moved

    def _add_stalls(self) -> None:
        """Add the stalls that have ended to the content, if it has room."""
        if not self._stalls.ended:
            return
        content: Mapping[str, Any] = self._content
        initiators, targets, nexuses = content["initiators"], content["targets"], content["nexuses"]
        places = {(initiators[near].name, targets[far].name): place for place, (near, far, _) in enumerate(nexuses)}
        if fits(more := {**self._content, "stalls": self._stalls.stalls(places)}, VALUE_LIMIT):
            self._content = more

    def _add(self, field: str, value: object) -> None:
        """Add a value to the content, if it is not empty and has room."""
        if value and fits(more := {**self._content, field: value}, VALUE_LIMIT):
            self._content = more

    def _add_marks(self, field: str, wwids: Collection[str]) -> None:
        self._add(field, marks(sorted(wwids)))

    def _add_numbers(self, wwids: KeysView[str], verdicts: Iterable[Verdict], facts: Facts) -> None:
        """Add the LUN numbers to the content, if it has room. A LUN without paths keeps its last one."""
        before, text, devices = self._numbers
        # other ports make a new object, and so does any other device in a map
        if devices is None or devices is not facts.devices or wwids != before.keys():
            numbers = {wwid: before.get(wwid) for wwid in wwids}
            for map_ in (verdict.map for verdict in verdicts if verdict.map.uuid in numbers):
                numbers[map_.uuid] = _number(map_, facts.ports, numbers[map_.uuid])
            text = numbers_text(numbers)
            self._numbers = numbers, text, facts.devices
        if text and fits(more := {**self._content, "numbers": text}, VALUE_LIMIT):
            self._content = more

    def _observe(self, verdicts: Sequence[Verdict] | None, facts: Facts, gone: Reports, complete: bool) -> Observation:
        without_link = self._storage_ports.through(self.unlinked)
        for_later_luns = self._recall([(near, far) for near, far in without_link if self.notes.is_on_demand([far])])
        portals, before, read = self.portals(), self._known, self._devices
        paths = observation.paths_of(verdicts or (), facts.ports, portals, read.access, self._ways_of)
        unmapped = [(disk, portals.pair(disk.port.initiator, disk.port.target)) for disk in read.unmapped]
        devices = {pair: (disk.device, disk.port) for disk, pair in unmapped if pair}
        devices |= {pair: (device, facts.ports.get(device, Port())) for pair, device in paths.devices.items()}
        letters = {} if verdicts is None else {**{wwid: {} for wwid in gone}, **paths.letters}
        expected = {
            **facts.baseline,
            **self._paths_expected,
            **{wwid: map_.paths_total for wwid, map_ in gone.items()},
        }
        # the connections of a LUN that only lacks its map, or whose map only the kernel has, have not failed
        mapless = [wwid for wwid, map_ in gone.items() if map_.state == NO_MAP]
        bare = dict.fromkeys(mapless, 0)
        bare |= {verdict.map.uuid: 0 for verdict in verdicts or () if verdict.unmanaged}
        expected |= bare
        expected |= {wwid: expected.get(wwid, 0) - surplus for wwid, surplus in paths.surplus.items()}
        last = {} if complete else {wwid: paths for wwid, paths in self._letters.items() if wwid not in letters}
        unread = {pair for paths in last.values() for pair in paths} | for_later_luns
        closed = self._closed(last.values())
        working = (pair for pair, state in self._states.items() if state == UP)
        sessions = self._storage_ports.without_retired(self._all_sessions(devices), alive=(*working, *devices))
        found = observation.observe(
            sessions, letters, expected, before, read.idle, unmapped=mapless, unread=unread, closed=closed
        )
        self._opened = self._opened.union(self._states).intersection(unread.union(found.states))
        self._letters = {**last, **found.luns} if last else found.luns
        self._known = now = found.known
        if bare or not complete:  # for when the maps are known again
            self._known = Known(
                {**before.initiators, **now.initiators}, {**before.targets, **now.targets}, {**before.luns, **now.luns}
            )
        self._stages.follow(before.luns, self._known.luns, self._clock())
        replaced = frozenset(self._stages.replaced(found.luns, now.targets))
        observed = replace(
            found, unmapped=unmapped, unnamed=paths.unnamed, last=last, replaced=replaced, alua=paths.alua
        )
        self._storage_ports.learn(observed, before.luns, self._clock())
        return observed

    def _closed(self, unread_luns: Iterable[Mapping[Pair, str]]) -> set[Pair]:
        """Return the connections of LUNs that cannot be read now, whose absent session counts as a failure."""
        reached = {far for _, far in self._states}  # maybe from another address than before the boot
        closed = set()
        for pair, letter in {path for paths in unread_luns for path in paths.items()}:
            was_gone = letter == "g"
            if pair in self._opened:
                has_failed = was_gone
            else:
                has_failed = portal_of(pair[1]) in self._tried_portals and (was_gone or pair[1] not in reached)
            if has_failed:
                closed.add(pair)
        return closed

    def _all_sessions(self, devices: Mapping[Pair, tuple[str, Port]]) -> Iterator[Session]:
        """Yield the sessions and the other connections of these devices, with the port groups of their targets."""
        sessions = {session.pair: session for session in self._sessions or ()}
        ports = {session.initiator.name: session.initiator for session in sessions.values()}
        for (near, far), (device, port) in devices.items():
            if self._groups.get(far) is None:
                self._groups[far] = self._reader.port_group(device)
            if (near, far) not in sessions and self._device_reader and port.transport:
                attachment = self._device_reader.attachment(device)
                adapter, direct = attachment or (None, None)
                initiator = ports.get(near) or Initiator(near, port.transport, adapter=adapter, direct=direct)
                # an iSCSI session that failed before the agent started has no address, and so is not listed
                is_bare = any(disk.port is port for disk in self._devices.unmapped)
                is_there = attachment and not (is_bare and port.transport == "iscsi")
                # a disk that runs while the paths of all maps are gone shows that its cable works
                runs = is_bare and port.transport == "sas" and self._device_reader.access_state(device)
                state = GONE if not is_there else UP if runs else UNTOLD
                sessions[near, far] = Session(initiator, Target(far), state)
        for session in sessions.values():
            yield replace(session, target=replace(session.target, group=self._groups.get(session.target.name)))

    async def keep(self) -> None:
        """Write the lost connections if they changed. Raises SettingsError, CannotTell."""
        await self._storage_ports.keep()
        state = self._known, self._log.entries, self._devices.unmapped, self._stages.recent
        if state == self._kept:
            return
        memory = observation.memory(self._known, self._log.entries, self._devices.unmapped)
        await self._file.write(replace(memory, stages=self._stages.recent))
        self._kept = state


def _number(map_: Map, ports: Mapping[str, Port], last: int | None) -> int | None:
    """Return the LUN number or the ID of a namespace. The `last` one stays while any path has it."""
    if isinstance(map_, Namespace):
        return map_.nsid or last
    numbers = []
    for group in map_.path_groups:
        for path in group.paths:
            port = ports.get(path.dev)
            if port and port.hctl and (text := port.hctl.rpartition(":")[2]).isdecimal():
                # the kernel keeps the bit of flat addressing, so it shows LUN 300 of an array as 16684
                number = int(text) & 0x3FFF if int(text) >> 14 == 1 else int(text)
                if number == last:
                    return last
                numbers.append(number)
    return min(numbers, default=last)
