"""The maps that this node had. A lost map stays expected, even over a restart, until it is accepted or released.

`core.matrix.leaving` decides whether a map that is gone is lost or released.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Collection, Iterable, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps import arrays
from pathfleet.core.maps.health import Health, Verdict, usable
from pathfleet.core.maps.maps import Map, device_names
from pathfleet.core.matrix.leaving import Leaving, fate
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.system.maps.uevents import LOST, Uevent
from pathfleet.system.process.state_file import KeptFile

log = logging.getLogger(__name__)

#: The precision of the time in the file when the maps were last seen.
_REFRESH_SECONDS: Final = 600.0
#: How long the file keeps a removed map, because a shutdown also removes maps while their paths work.
_LEAVING_SECONDS: Final = 15.0
_MOST_FORGOTTEN: Final = 128
_BOOT_ID: Final = Path("/proc/sys/kernel/random/boot_id")

#: Maps by WWID. Those that are gone have `since`.
Reports = Mapping[str, MapReport]
#: Twice the uevents of 2,000 lost maps with 16 paths each. With more, the order counts as unknown.
_UEVENTS_LIMIT: Final = 1 << 16


class _Content(Struct, frozen=True, omit_defaults=True):
    """The file. `seen`: when the node last had these maps. `boot`: the kernel's id of that boot.

    `removed` has maps that were just removed while a path worked. They count only if a reboot follows, because then
    the shutdown removed them. `targets` has their target ports, which tell whether they come on demand.
    `detached`, which counts only in the same boot, and `forgotten` are those of `KnownMaps`.
    """

    boot: str
    seen: int
    maps: dict[str, MapReport]
    removed: dict[str, MapReport] = {}
    version: int = 0
    targets: dict[str, tuple[str, ...]] = {}
    detached: tuple[str, ...] = ()
    forgotten: dict[str, MapReport] = {}


class KnownMaps:
    """The current maps and the lost ones. Without a directory, a restart forgets them."""

    def __init__(
        self,
        directory: Path | None = None,
        *,
        clock: Callable[[], float] = time.time,
        boot_id: Callable[[], str] = lambda: _BOOT_ID.read_text("ascii").strip(),
        of_namespaces: bool = False,
        uptime: Callable[[], float] = lambda: time.clock_gettime(time.CLOCK_BOOTTIME),
    ) -> None:
        name = "namespaces" if of_namespaces else "maps"
        self._file = KeptFile(directory, name, _Content("", 0, {}), if_damaged="leave", subject="maps")
        self._directory = directory
        self._version = 1 if of_namespaces else 0
        #: A node without NVMe gets no file of namespaces.
        self._needs_file = not of_namespaces or self._file.was_read or self._file.damage is not None
        self._clock = clock
        self._boot = boot_id()
        self._uptime = uptime
        self._departures = Departures()
        self._verdicts: tuple[Verdict, ...] = ()
        self._seen = int(clock())
        #: Maps from before this start, until the first reading.
        self._former: Reports = {}
        self._is_new_boot = False
        #: Maps that were removed on purpose, each with the time.
        self._removed: dict[str, tuple[MapReport, float]] = {}
        #: The target ports of those, even after a reboot has made them lost. Their connections are not kept.
        self.targets: dict[str, tuple[str, ...]] = {}
        #: Released maps whose paths the baseline may still expect. Whoever clears it there removes them.
        self.released: set[str] = set()
        #: Maps that the node lost.
        self.lost: Reports = {}
        #: Lost maps that this agent saw leave, until `note_detached`.
        self.just_lost: set[str] = set()
        #: Maps that had no path before the boot, until they return or count as detached.
        self.dead_before_boot: set[str] = set()
        self._detached: frozenset[str] = frozenset()
        #: The last maps that were removed, or detached and released. A script can still retire or accept them.
        self.forgotten: Reports = {}
        self._writing = asyncio.Lock()
        #: All whose change needs a new file, and the time of the last one.
        self._written: tuple[object, float] | None = None
        if self._file.was_read:
            self._resume(self._file.content)
        self._present = frozenset(self._former)

    @property
    def boot(self) -> tuple[str, bool]:
        """The kernel's boot id, and whether the agent before this one had another."""
        return self._boot, self._is_new_boot

    @property
    def unread(self) -> str | None:
        """Why the file cannot be read. It is not written until `give_up_unread`."""
        return self._file.damage

    def give_up_unread(self) -> None:
        """Let the next `keep` replace a file that cannot be read."""
        self._file.damage = None

    def for_namespaces(self) -> KnownMaps:
        """Return the same for NVMe namespaces. They have their own file."""
        return KnownMaps(
            self._directory, clock=self._clock, boot_id=lambda: self._boot, of_namespaces=True, uptime=self._uptime
        )

    def hear(self, event: Uevent) -> None:
        """Add a uevent. It may tell why a map is gone."""
        self._departures.hear(event)

    def begin_reading(self) -> None:
        """Mark the start of a reading of the maps."""
        self._departures.begin_reading()

    @property
    def present(self) -> frozenset[str]:
        """The WWIDs of the maps that the node had when they were last read."""
        return self._present

    @property
    def has_seen_maps(self) -> bool:
        """Whether the last reading since the start had maps."""
        return bool(self._verdicts)

    @property
    def detached(self) -> dict[str, int | None]:
        """The lost maps that neither a boot nor a failed connection took, each with the time."""
        return {wwid: self.lost[wwid].since for wwid in self._detached if wwid in self.lost}

    def note_detached(self, wwids: Iterable[str]) -> None:
        """Record which of the maps were detached that are `just_lost`, or were `dead_before_boot`."""
        detached = (self.just_lost | self.dead_before_boot).intersection(wwids)
        self._detached = frozenset((*self.detached, *detached))
        self.dead_before_boot -= detached
        self.just_lost = set()

    def all(self) -> Reports:
        """Return all maps as they were last seen. They are used while the current ones are unknown."""
        # without a report beside them, only the state tells the lost maps from the others
        lost = {wwid: replace(map_, state=Health.FAILED.value, paths_active=0) for wwid, map_ in self.lost.items()}
        return {**lost, **self.last_seen()}

    def intact(self) -> frozenset[str]:
        """Return the WWIDs of the maps whose paths were all usable at the last reading, and have not failed since."""
        return self._departures.intact(self._verdicts)

    def has(self, wwids: Iterable[str]) -> set[str]:
        """Return those of these maps that are present, lost, or were removed too recently to be sure."""
        return {*wwids} & {*self.present, *self.lost, *self._removed}

    def last_seen(self) -> Reports:
        """Return the maps that were not lost when they were last read."""
        return {**self._former, **_gone(_reports(self._verdicts), self._seen)}

    def update(self, verdicts: tuple[Verdict, ...], running_luns: Callable[[], Collection[str]]) -> None:
        """Update the maps after a reading.

        `running_luns` returns the LUNs with a working disk. Without a uevent, a map that is gone counts as removed on
        purpose if its LUN is among them, unless the node was restarted.
        """
        if self._former or verdicts is not self._verdicts:
            there = frozenset([verdict.map.uuid for verdict in verdicts])
            lost = {wwid: map_ for wwid, map_ in self.lost.items() if wwid not in there}
            if gone := self.present - there:
                lost |= self._lost_of(gone, running_luns)
                self._detached -= gone
                self.just_lost |= gone.intersection(lost).difference(self._former)
            if lost != self.lost:
                self.lost = lost
            self._verdicts, self._former, self._present = verdicts, {}, there
            self.dead_before_boot &= lost.keys()
        self._departures.end_reading(verdict.map for verdict in verdicts)
        self._seen = int(self._clock())

    def _lost_of(self, gone: Collection[str], running_luns: Callable[[], Collection[str]]) -> dict[str, MapReport]:
        had_path = self._departures.had_path(verdict for verdict in self._verdicts if verdict.map.uuid in gone)
        unheard = {*gone} - {*had_path} - {*(self._former if self._is_new_boot else ())}
        with_disks = unheard and unheard & {*running_luns()}
        maps = {wwid: map_ for wwid, map_ in self.all().items() if wwid in gone}
        lost = {w: map_ for w, map_ in maps.items() if fate(Leaving(had_path.get(w), w in with_disks)) == "lost"}
        if self._is_new_boot:  # the time in the file is up to ten minutes before the shutdown
            booted = int(self._clock() - self._uptime())
            lost |= {w: replace(lost[w], since=max(booted, lost[w].since or 0)) for w in lost.keys() & self._former}
        removed = {wwid: (replace(maps[wwid], since=None), self._clock()) for wwid in maps.keys() - lost.keys()}
        self._removed |= removed
        # no path of these is missing, so that accepting one records no loss
        self._forget((wwid, replace(removed[wwid][0], paths_active=0, paths_total=0)) for wwid in sorted(removed))
        log.info("maps-gone lost=%s removed=%s", ",".join(sorted(lost)), ",".join(sorted(removed)))
        return lost

    def _forget(self, maps: Iterable[tuple[str, MapReport]]) -> None:
        self.forgotten = dict([*self.forgotten.items(), *maps][-_MOST_FORGOTTEN:])

    def note_targets(self, targets_of: Callable[[str], Iterable[str]]) -> None:
        """Record the target ports of the maps that the last `update` found removed."""
        kept = {wwid: ports for wwid, ports in self.targets.items() if wwid in self.lost}
        for wwid in self._removed:
            if ports := tuple(sorted({*targets_of(wwid)})) or self.targets.get(wwid):
                kept[wwid] = ports
        self.targets = kept

    def reconsider(self, evidence: Mapping[str, Leaving]) -> None:
        """Decide again on lost maps, with what is now known of their demand and their users."""
        if released := {wwid for wwid, each in evidence.items() if fate(each) == "released"}:
            detached = [
                (wwid, map_) for wwid, map_ in self.lost.items() if wwid in released and evidence[wwid].is_detached
            ]
            self.accept(released)
            self._forget(detached)
            self.released |= released
            log.info("luns-released wwids=%s", ",".join(sorted(released)))

    def accept(self, wwids: Collection[str]) -> None:
        """Stop expecting these maps if they are lost. Those that were just removed do not count after a reboot."""
        self.released |= self._removed.keys() & wwids
        self.forgotten = {wwid: map_ for wwid, map_ in self.forgotten.items() if wwid not in wwids}
        self._removed = {wwid: each for wwid, each in self._removed.items() if wwid not in wwids}
        self.lost = {wwid: map_ for wwid, map_ in self.lost.items() if wwid not in wwids}

    async def keep(self) -> None:
        """Write the file if something changed. Raises SettingsError, CannotTell."""
        async with self._writing:
            now, lost, detached = self._clock(), self.lost, self.detached
            for wwid in [wwid for wwid, (_, at) in self._removed.items() if now - at >= _LEAVING_SECONDS]:
                del self._removed[wwid]
                self.released.add(wwid)
            present, removed = self.present, {wwid: map_ for wwid, (map_, _) in self._removed.items()}
            self._needs_file |= bool(present or lost)
            pathless = {verdict.map.uuid for verdict in self._verdicts if not verdict.active}
            state = present, pathless, removed, lost, detached
            if self._directory is None or not self._needs_file or self.unread or self._is_written(state, now):
                return
            maps = {**self._former, **_reports(self._verdicts), **lost}
            targets = {wwid: ports for wwid, ports in self.targets.items() if wwid in maps or wwid in removed}
            content = _Content(
                self._boot, self._seen, maps, removed, self._version, targets, tuple(detached), dict(self.forgotten)
            )
            await self._file.write(content, also_equal=True)
            self._written = state, now

    def _is_written(self, state: object, now: float) -> bool:
        if self._written is None:
            return False
        before, at = self._written
        return before == state and now - at < _REFRESH_SECONDS

    def _resume(self, content: _Content) -> None:
        """Take the maps from before a restart."""
        self.targets = content.targets
        self.forgotten = content.forgotten
        self._is_new_boot = content.boot != self._boot
        self.lost = {wwid: map_ for wwid, map_ in content.maps.items() if map_.since}
        if self._is_new_boot:
            self.dead_before_boot = {wwid for wwid, map_ in content.maps.items() if not map_.paths_active}
        else:
            self._detached = frozenset(content.detached)
            self._removed = {wwid: (map_, self._clock()) for wwid, map_ in content.removed.items()}
        had = {**(content.removed if self._is_new_boot else {}), **content.maps}
        self._former = _gone({wwid: map_ for wwid, map_ in had.items() if not map_.since}, content.seen)


def _reports(verdicts: Iterable[Verdict]) -> dict[str, MapReport]:
    """Return maps as they are reported, with name and array, which other keys do not have for lost maps."""
    maps = {verdict.map.uuid: verdict.map for verdict in verdicts}
    return {
        wwid: replace(found, name=maps[wwid].alias, array=arrays.array_of_map(maps[wwid]))
        for wwid, found in report.summarise(verdicts).items()
    }


def _gone(maps: Reports, since: int) -> dict[str, MapReport]:
    return {wwid: replace(map_, since=since) for wwid, map_ in maps.items()}


class Departures:
    """The uevents of added and removed paths and devices since the last reading of the maps.

    Their order tells whether a map was removed before or after its last path.
    """

    def __init__(self) -> None:
        self._events: list[Uevent] = []
        #: The listener begins with LOST. Without it, the lack of uevents proves nothing.
        self._is_listening = False
        self._before = 0

    def hear(self, event: Uevent) -> None:
        """Add a uevent of the kernel. udev's copies do not count, because they come later and in another order."""
        self._is_listening |= event == LOST
        if event == LOST or (event.from_kernel and (event.action in ("add", "remove") or event.path)):
            if len(self._events) == _UEVENTS_LIMIT:
                self._events, self._before = [LOST], 0
            self._events.append(event)

    def begin_reading(self) -> None:
        """Mark the start of a reading of the maps."""
        self._before = len(self._events)

    def end_reading(self, maps: Iterable[Map]) -> None:
        """Drop the uevents from before a successful reading.

        The removal of a device is kept as long as multipathd lists that device, because it handles the uevent later.
        """
        before, self._events = self._events[: self._before], self._events[self._before :]
        self._before = 0
        if any(event.action == "remove" for event in before):
            self._events[:0] = _removals(before, device_names([*maps]))

    def intact(self, last_read: Iterable[Verdict]) -> frozenset[str]:
        """Return the WWIDs of the maps that had only usable paths, of which the kernel has failed or removed none."""
        if not self._is_listening or LOST in self._events:
            return frozenset()
        changed = {event.device for event in self._events}
        intact = set()
        for verdict in last_read:
            devices = device_names([verdict.map])
            if 0 < verdict.active == verdict.total and not verdict.unmanaged and changed.isdisjoint(devices):
                intact.add(verdict.map.uuid)
        return frozenset(intact)

    def had_path(self, gone: Iterable[Verdict]) -> dict[str, bool]:
        """Return by WWID whether a map still had a usable path when it was removed.

        `gone` are the removed maps as they were last read. A map is left out if there is no uevent of its removal, or
        if multipathd did not show its paths.
        """
        maps = {verdict.map.sysfs: verdict.map for verdict in gone if not verdict.unmanaged}
        paths = {map_.uuid: [path for group in map_.path_groups for path in group.paths] for map_ in maps.values()}
        down: set[str | None] = {path.dev for each in paths.values() for path in each if not usable(path)}
        found: dict[str, bool] = {}
        for event in self._events:
            if event == LOST:
                break
            if event.path:
                (down.add if event.dm_action == "PATH_FAILED" else down.discard)(event.path)
            elif event.action == "add":
                down.discard(event.device)
            elif event.device in maps:
                wwid = maps.pop(event.device).uuid
                found[wwid] = any(path.dev not in down for path in paths[wwid])
            elif event.device:
                down.add(event.device)
        return found


def _removals(events: Iterable[Uevent], listed: Collection[str]) -> list[Uevent]:
    """Return the removals of listed devices that were not added again."""
    found: dict[str, Uevent] = {}
    for event in events:
        if event.device and event.action == "remove":
            found[event.device] = event
        elif event.device and event.action == "add":
            found.pop(event.device, None)
    return [event for device, event in found.items() if device in listed]
