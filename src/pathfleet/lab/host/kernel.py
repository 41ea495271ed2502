"""A host's kernel: its block devices, multipath tables, I/O that finds failed paths, and uevents.

It works without a multipathd. A multipathd that runs observes it, as real ones do through uevents and dm events.
"""

from __future__ import annotations

import heapq
import math
from collections.abc import Callable, Iterable, Iterator
from typing import Protocol

from pathfleet.core.maps.dmstatus import KernelPath
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Access, Change, Fabric, LiveLun, Nexus
from pathfleet.lab.host.devices import Map, Path
from pathfleet.lab.host.nvme import Head, NvmeHost
from pathfleet.system.maps.uevents import Uevent

#: I/O finds a failed path that carries it within this time (simulated seconds).
IO_SECONDS = 0.1
#: SAS has no `dev_loss_tmo`: its driver removes the devices of an absent port almost at once.
_SAS_SECONDS = 1.0
#: Hosts have run for this time when a lab starts.
_FIRST_UPTIME_SECONDS = 24 * 3600


class _Numbers:
    """Device numbers; the lowest free one is next, as in the kernel."""

    def __init__(self) -> None:
        self._next = 0
        self._free: list[int] = []

    def take(self) -> int:
        if self._free:
            return heapq.heappop(self._free)
        self._next += 1
        return self._next - 1

    def give_back(self, number: int) -> None:
        heapq.heappush(self._free, number)


class Observer(Protocol):
    """The part of multipathd that receives uevents and dm events."""

    @property
    def works(self) -> bool:
        """Whether it runs and does not hang."""

    def devices_came(self, paths: list[Path]) -> None:
        """Handle devices that the kernel found."""

    def devices_went(self, paths: list[Path]) -> None:
        """Handle devices that the kernel removed."""

    def devices_changed(self, paths: list[Path]) -> None:
        """Schedule checks: I/O on these has another result. Real hosts get no event for this."""

    def path_failed(self, map_: Map, path: Path) -> None:
        """Handle a path that the kernel failed after an I/O error."""


class Kernel:
    """The kernel of one host."""

    def __init__(self, fabric: Fabric, host: str, clock: Clock, emit: Callable[[Uevent], None]) -> None:
        self.host = host
        self.fabric = fabric
        self.clock = clock
        self.paths: dict[str, Path] = {}
        self.maps: dict[str, Map] = {}
        #: The mount point of each mounted disk. It stays when the kernel removes the disk.
        self.mounts: dict[Path, str] = {}
        #: By WWID, where a fault has mounted a map or namespace.
        self.lun_mounts: dict[str, str] = {}
        #: The device numbers of the thin pools without a free block.
        self.full_pools: set[str] = set()
        #: When iscsid was last restarted, by the clock of the lab.
        self.iscsid_started: float | None = None
        self.boots = 0
        #: Whether this boot has ended with a shutdown, and not with a loss of power.
        self.is_shut_down = False
        self.observer: Observer | None = None
        self._emit = emit
        self._by_nexus: dict[Nexus, dict[LiveLun, Path]] = {}
        self.by_minor: dict[int, Map] = {}
        self.by_wwid: dict[str, list[Path]] = {}
        #: The kernel removes the devices of an absent port after this time; multipathd sets it.
        self.dev_loss_seconds = math.inf
        #: Only for sysfs. 0 is `off`.
        self.fast_io_fail_seconds = 0.0
        #: The connections that were found since the boot.
        self.found: set[Nexus] = set()
        self._io: dict[str, None] = {}
        self._away: dict[Nexus, float] = {}
        #: By WWID, whether a new map is opened. For other LUNs, the topology decides.
        self._opens: dict[str, bool] = {}
        self.nvme = NvmeHost(fabric, host, clock, emit)
        self.boot()
        self._booted_at: float = clock.now - _FIRST_UPTIME_SECONDS
        fabric.listen(host, self._changed)

    def uptime(self) -> float:
        """Return the simulated seconds since the boot."""
        self.clock.catch_up()
        return self.clock.now - self._booted_at

    def boot(self) -> None:
        """Start with the reachable devices and without maps."""
        for known in (self.paths, self.maps, self._by_nexus, self.by_minor, self.by_wwid, self._io, self._away):
            known.clear()
        self.mounts.clear()
        self.found.clear()
        self.boots += 1
        self._booted_at = self.clock.now
        self.is_shut_down = False
        self.nvme.boot()
        self._numbers = {"sd": _Numbers(), "nvme": _Numbers(), "dm": _Numbers()}
        for nexus in self.fabric.nexuses[self.host]:
            if self.fabric.reachable(nexus):
                self._find(nexus, self.fabric.luns_over(nexus))

    def carries(self, path: Path) -> bool:
        """Whether a device answers its path checker."""
        fabric, nexus = self.fabric, path.nexus
        return (
            not (path.offline or nexus.timed_out)
            and fabric.reachable(nexus)
            and fabric.visible(nexus, path.lun)
            and fabric.access(nexus, path.lun) is not Access.UNAVAILABLE
        )

    def reads(self, path: Path) -> bool:
        """Whether I/O on a device succeeds. A host cannot activate a standby port."""
        return self.carries(path) and self.fabric.access(path.nexus, path.lun) is not Access.STANDBY

    def is_served(self, path: Path) -> bool | None:
        """Return True if a disk is ready, False if its target denies the LUN, and None otherwise."""
        if path.offline or not self.fabric.reachable(path.nexus):
            return None
        return (self.carries(path) or None) if self.fabric.visible(path.nexus, path.lun) else False

    def listed(self) -> list[Nexus]:
        """Return the connections that the kernel has found and not given up."""
        return [
            nexus
            for nexus in self.fabric.nexuses[self.host]
            if nexus.logged_in and (nexus in self._by_nexus or nexus in self.nvme.controllers)
        ]

    def scan(self, adapter: str) -> None:
        """Find the absent devices behind the SCSI host `hostN`."""
        for nexus in self.fabric.nexuses[self.host]:
            if adapter == f"host{nexus.instance}":
                self._find_again(Change("back", nexus))

    def kernel_paths(self) -> dict[str, tuple[KernelPath, ...]]:
        """Return the state of each map's paths by map name, as `dmsetup status` prints it."""
        return {
            map_.name: tuple([KernelPath(path.dev_t, path.active) for path in map_.paths])
            for map_ in self.maps.values()
        }

    def lun_devices(self) -> dict[str, Map | Head]:
        """Return the maps and namespaces by WWID."""
        heads = {head.wwid: head for head in [*self.nvme.heads.values()]}
        return {**heads, **self.maps}

    def set_open(self, wwid: str, *, is_open: bool) -> None:
        """Open or close the map or namespace of a LUN, now and whenever it returns."""
        self._opens[wwid] = self.nvme.opens[wwid] = is_open
        if device := self.lun_devices().get(wwid):
            was_open, device.open = device.open, is_open
            if was_open and not is_open:  # udev watches for that
                name = f"dm-{device.minor}" if isinstance(device, Map) else device.name
                self._emit(Uevent("change", name, is_close=True))

    def create(self, wwid: str, name: str, groups: list[list[Path]]) -> Map:
        """Create a map."""
        lun = groups[0][0].lun
        is_open = self._opens.get(wwid, lun.lun.in_use)
        map_ = self.maps[wwid] = Map(wwid, name, self._numbers["dm"].take(), is_open)
        self.by_minor[map_.minor] = map_
        self.load(map_, groups, action="add")
        return map_

    def load(self, map_: Map, groups: list[list[Path]], *, action: str = "change") -> None:
        """Load a map's table. The first group with an active path carries the I/O."""
        map_.groups = groups
        map_.size = groups[0][0].lun.size if groups and action == "add" else map_.size
        map_.current = _first_active(groups)
        map_.loads += 1
        map_.changed()
        self._emit(Uevent(action, f"dm-{map_.minor}"))
        self._expect_io(map_)

    def remove(self, map_: Map) -> None:
        """Remove a map."""
        del self.maps[map_.wwid]
        del self.by_minor[map_.minor]
        self._numbers["dm"].give_back(map_.minor)
        self._emit(Uevent("remove", f"dm-{map_.minor}"))

    def rename(self, map_: Map, name: str) -> None:
        """Rename a map."""
        map_.name = name
        self._has_changed(map_)

    def resize(self, map_: Map, size: int) -> None:
        """Change a map's size (bytes)."""
        map_.size = size
        self.load(map_, map_.groups)

    def suspend(self, map_: Map, *, suspended: bool) -> None:
        """Suspend or resume a map."""
        map_.suspended = suspended
        self._has_changed(map_)

    def _has_changed(self, map_: Map) -> None:
        map_.changed()
        self._emit(Uevent("change", f"dm-{map_.minor}"))

    def switch(self, map_: Map, group: int) -> None:
        """Switch to another path group, which raises no uevent."""
        map_.current = group
        map_.changed()
        self._expect_io(map_)

    def fail(self, map_: Map, path: Path) -> None:
        """Fail a path. The next group takes over if it was the last active path of its group."""
        if not path.active:
            return
        path.active = False
        map_.changed()
        if not any(each.active for each in map_.groups[map_.current]):
            map_.current = _first_active(map_.groups, otherwise=map_.current)
        self._emit_path(map_, "PATH_FAILED", path.name)
        if self.observer:
            self.observer.path_failed(map_, path)

    def reinstate(self, map_: Map, path: Path) -> None:
        """Use a path again."""
        if path.active:
            return
        path.active = True
        map_.changed()
        self._emit_path(map_, "PATH_REINSTATED", path.name)
        self._expect_io(map_)

    def _emit_path(self, map_: Map, action: str, disk: str | None) -> None:
        valid_paths = sum(path.active for path in map_.paths)
        self._emit(Uevent("change", f"dm-{map_.minor}", action, disk, valid_paths=valid_paths))

    def _expect_io(self, map_: Map) -> None:
        """Schedule I/O that tests the paths of the current group."""
        if map_.open and not map_.suspended:
            if not self._io:
                self.clock.after(IO_SECONDS, self._do_io)
            self._io[map_.wwid] = None

    def _do_io(self) -> None:
        maps, self._io = self._io, {}
        for wwid in maps:
            map_ = self.maps.get(wwid)
            if map_ is None or not map_.groups or not map_.open or map_.suspended:
                continue
            failed = [path for path in map_.groups[map_.current] if path.active and not self.reads(path)]
            for path in failed:
                if not self._is_blocked(path):
                    self.fail(map_, path)
            if failed:
                self._expect_io(map_)

    def _is_blocked(self, path: Path) -> bool:
        """Whether I/O still waits for an absent port. The lab skips this wait while multipathd can undo a failure."""
        if self.observer is None or self.observer.works or path.nexus not in self._away:
            return False
        return self.clock.now < self._away[path.nexus] + self.fast_io_fail_seconds

    def set_offline(self, path: Path, *, offline: bool) -> None:
        """Change a device's state, as `echo offline > /sys/block/sdX/device/state` does."""
        path.offline = offline
        self._recheck([path])

    def _changed(self, change: Change) -> None:
        if change.nexus is None or change.nexus.array.native:
            self.nvme.changed(change)
        if change.what == "back":
            self._find_again(change)
        elif change.what == "gone":
            self.delete(list(self._paths_of(change)))
            if change.nexus is not None:
                self._by_nexus.pop(change.nexus, None)
        elif change.what == "size":
            for path in self._paths_of(change):
                path.size = path.lun.size
        else:
            self._recheck(list(self._paths_of(change)))
            if change.nexus is not None:
                self._watch_port(change.nexus)

    def _watch_port(self, nexus: Nexus) -> None:
        """Remove the devices of a port that is absent for `dev_loss_tmo`, and find them when it returns.

        An iSCSI session keeps its devices while it tries to log in again.
        """
        if self.fabric.reachable(nexus):
            self._find_again(Change("back", nexus))
        elif nexus not in self._away:
            since = self._away[nexus] = self.clock.now
            seconds = {"iscsi": math.inf, "sas": _SAS_SECONDS}.get(nexus.transport, self.dev_loss_seconds)
            if seconds < math.inf:
                self.clock.after(seconds, lambda: self._port_lost(nexus, since))

    def _port_lost(self, nexus: Nexus, since: float) -> None:
        if self._away.get(nexus) == since:
            self.delete(list(self._by_nexus.get(nexus, {}).values()))
            self._by_nexus.pop(nexus, None)

    def _paths_of(self, change: Change) -> Iterator[Path]:
        if change.nexus is not None:
            yield from self._by_nexus.get(change.nexus, {}).values()
        elif change.lun is not None:
            for by_lun in self._by_nexus.values():
                if change.lun in by_lun:
                    yield by_lun[change.lun]

    def _recheck(self, paths: list[Path]) -> None:
        for path in paths:
            map_ = self.maps.get(path.lun.wwid)
            if map_ is not None:
                map_.changed()
                self._expect_io(map_)
        if self.observer:
            self.observer.devices_changed(paths)

    def _find_again(self, change: Change) -> None:
        found = []
        for nexus in self.fabric.nexuses[self.host]:
            if change.nexus in (None, nexus) and self.fabric.reachable(nexus):
                luns = self.fabric.luns_over(nexus)
                found += self._find(nexus, luns if change.lun is None else [lun for lun in luns if lun is change.lun])
        for path in found:
            self._emit(Uevent("add", path.name))
        if self.observer and found:
            self.observer.devices_came(found)

    def _find(self, nexus: Nexus, luns: Iterable[LiveLun]) -> list[Path]:
        if nexus.array.native:
            return []
        found = []
        self._away.pop(nexus, None)
        self.found.add(nexus)
        known = self._by_nexus.setdefault(nexus, {})
        numbers = self._numbers[_kind(nexus)]
        for lun in luns:
            if lun not in known and self.fabric.visible(nexus, lun):
                path = known[lun] = Path(nexus, lun, numbers.take())
                self.paths[path.name] = path
                self.by_wwid.setdefault(lun.wwid, []).append(path)
                found.append(path)
                if lun.lun.mount:
                    self._mount(path, lun.lun.mount)
        return found

    def _mount(self, path: Path, place: str) -> None:
        """Mount the first disk of a LUN that serves it, and mount it again when that disk returns."""
        before = next((each for each in self.mounts if each.lun is path.lun), None)
        if before is None and self.fabric.access(path.nexus, path.lun) is not Access.STANDBY:
            self.mounts[path] = place
        elif before is not None and before.nexus is path.nexus:
            self.mounts[path] = self.mounts.pop(before)

    def delete(self, paths: list[Path]) -> None:
        """Remove devices."""
        were_active = {path.name for path in paths if path.active}
        for path in paths:
            del self.paths[path.name]
            del self._by_nexus[path.nexus][path.lun]
            self.by_wwid[path.lun.wwid].remove(path)
            path.active = False
            self._emit(Uevent("remove", path.name))
        if self.observer:
            self.observer.devices_went(paths)
        for path in paths:  # an open disk keeps its number, and only multipathd takes a disk out of its map
            map_ = self.maps.get(path.lun.wwid)
            if path not in self.mounts and not (map_ and path in map_.paths):
                self._numbers[_kind(path.nexus)].give_back(path.number)
            elif map_ and map_.open and path in map_.paths and path.name in were_active:
                # I/O fails the path of a removed disk (dm-mpath.c, multipath_clone_and_map)
                self._emit_path(map_, "PATH_FAILED", None)
                map_.current = _first_active(map_.groups, otherwise=map_.current)
                self._expect_io(map_)


def _first_active(groups: list[list[Path]], otherwise: int = 0) -> int:
    return next((n for n, group in enumerate(groups) if any(path.active for path in group)), otherwise)


def _kind(nexus: Nexus) -> str:
    return "nvme" if nexus.transport == "nvme-tcp" else "sd"
