"""A simulated multipathd: its view of paths and maps, and how it updates it.

A path is checked only after a change that could affect it, at the time of its next regular check. This gives the
delays of the real checker without regular checks of half a million paths.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterable
from itertools import count

from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Access
from pathfleet.lab.fabric.topology import Version
from pathfleet.lab.host.devices import Map, Path
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.maps.assembly import Assembly, Bindings
from pathfleet.lab.maps.configuration import DEFAULTS, Configuration, Fate
from pathfleet.lab.maps.dialect import Dialect
from pathfleet.lab.maps.queueing import Queueing

#: The time to reconfigure, and the time for each map (measured with 0.9.4).
_RECONFIGURE_SECONDS, _RECONFIGURE_SECONDS_PER_MAP = 0.1, 0.004
#: udev needs this time before multipathd gets a new device.
_UDEV_SECONDS = 0.2
#: The priorities of the prioritizers alua and ana (libmultipath/prioritizers/alua.c).
_PRIORITIES = {Access.OPTIMIZED: 50, Access.NON_OPTIMIZED: 10, Access.STANDBY: 1, Access.UNAVAILABLE: 0}
#: Spreads the checks of neighboring devices over the interval.
_SPREAD = 7
#: These checkers read from the device, which a standby port rejects. The others query its state.
_READING = frozenset(("directio", "readsector0"))


class Daemon:
    """The multipathd of one host. `state` is the word in `show daemon`; `idle` is set while the maps are unlocked.

    `pending`: another reconfigure came during the current one. `on_life_change` is called at each start and stop.
    """

    def __init__(
        self,
        kernel: Kernel,
        version: Version,
        clock: Clock,
        read: Callable[[Dialect], Configuration],
        *,
        bindings: Bindings | None = None,
    ) -> None:
        self.kernel = kernel
        self.dialect = Dialect(version)
        self.clock = clock
        self.alive = self.hung = False
        self.state = "idle"
        self.idle = asyncio.Event()
        self._read = read
        self._pids = count(1000)
        self._bindings = bindings or Bindings()
        self.pending = False
        self.on_life_change: Callable[[], None] = lambda: None
        self.start()

    def start(self) -> None:
        """Start: read the configuration, check every device, and take over existing maps."""
        self.pid = next(self._pids)
        self.alive, self.hung = True, False
        self.kernel.observer = self
        for map_ in self.kernel.maps.values():
            map_.forget()
        self.checker = Checker(self.kernel, self.clock, self.check)
        for path in self.kernel.paths.values():
            path.pinned = False
            self.checker.look(path)
        self._configure(self._read(self.dialect))
        self.on_life_change()

    def stop(self) -> None:
        """Stop, and leave the kernel's maps unchanged."""
        self.alive = False
        self.on_life_change()
        self.checker.forget()

    def hang(self) -> None:
        """Stop working without an exit."""
        self.hung = True
        self.checker.forget()

    @property
    def works(self) -> bool:
        """Whether it runs and does not hang."""
        return self.alive and not self.hung

    def reconfigure(self) -> None:
        """Start to read the configuration, which completes later and can stop the daemon."""
        if self.state == "configure":
            self.pending = True
            return
        self.state = "configure"
        self.idle.clear()
        seconds = _RECONFIGURE_SECONDS + _RECONFIGURE_SECONDS_PER_MAP * len(self.kernel.maps)
        pid = self.pid
        self.clock.after(seconds, lambda: self._configured(pid))

    def _configured(self, pid: int) -> None:
        if not self.works or pid != self.pid:
            return
        for map_ in self.kernel.maps.values():
            map_.forget()
        dev_loss_seconds = self.kernel.dev_loss_seconds
        self._configure(self._read_again())
        if self.configuration.defaults.keys().isdisjoint(("dev_loss_tmo", "no_path_retry")):
            self.kernel.dev_loss_seconds = dev_loss_seconds  # multipathd writes nothing then
        if self.pending:
            self.pending = False
            self.reconfigure()

    def _read_again(self) -> Configuration:
        """Return the configuration after a reconfigure, which turns `fpin` neither on nor off."""
        configuration = self._read(self.dialect)
        running = self.configuration.defaults.get("marginal_pathgroups", "off")
        if "fpin" in (running, configuration.defaults.get("marginal_pathgroups")):
            configuration.defaults["marginal_pathgroups"] = running
        return configuration

    def _configure(self, configuration: Configuration) -> None:
        self.configuration = configuration
        self.checker.configuration = self.configuration
        self.state = "idle"
        self.idle.set()
        self.queueing = Queueing(self.clock, self.configuration)
        self._bindings.read(by_name=self.dialect.sorts_bindings)
        self.assembly = Assembly(self.kernel, self.configuration, self.queueing, self._bindings)
        if self.configuration.fate is Fate.DIES:
            self.stop()
        elif self.configuration.fate is Fate.HANGS:
            self.hang()
        else:
            self.kernel.dev_loss_seconds = self.configuration.dev_loss_seconds
            self.kernel.fast_io_fail_seconds = self.configuration.seconds("fast_io_fail_tmo", 0)
            self.assembly.assemble()
            for map_ in self.kernel.maps.values():
                if not map_.usable:
                    self.queueing.lost_last_path(map_)
            self._check_changed(self.kernel.paths.values())

    def _check_changed(self, paths: Iterable[Path]) -> None:
        self.checker.check_later(path for path in paths if not self.checker.is_up_to_date(path))

    def devices_came(self, paths: list[Path]) -> None:
        """Add devices after udev processed them."""
        self.clock.after(_UDEV_SECONDS, lambda: self._add(paths))

    def _add(self, paths: list[Path]) -> None:
        if not self.works:
            return
        for path in paths:
            self.checker.look(path)
        for wwid in dict.fromkeys(path.lun.wwid for path in paths):
            map_ = self.kernel.maps.get(wwid)
            had_path = map_ is not None and map_.usable > 0
            # the map also takes devices whose uevents follow, and groups them by their priorities
            for path in {*self.kernel.by_wwid.get(wwid, ())}.difference(paths, map_.paths if map_ else ()):
                self.checker.look(path)
            self.assembly.assemble_one(wwid, self.kernel.by_wwid.get(wwid, []))
            if map_ is not None and map_.usable and not had_path:
                self.queueing.regained_path(map_)
                self._check_changed(map_.paths)
        self._check_changed(paths)

    def devices_went(self, paths: list[Path]) -> None:
        """Remove devices from their maps."""
        if not self.works:
            return
        for map_ in dict.fromkeys(self.kernel.maps.get(path.lun.wwid) for path in paths):
            if map_ is not None:
                self._reload(map_, self.assembly.regroup)

    def _reload(self, map_: Map, load: Callable[[Map], None]) -> None:
        had_path = map_.usable > 0
        load(map_)
        if had_path and not map_.usable:
            self.queueing.lost_last_path(map_)

    def devices_changed(self, paths: list[Path]) -> None:
        """Schedule the next check of each."""
        if self.works:
            self.checker.check_later(paths)

    def path_failed(self, map_: Map, path: Path) -> None:
        """Mark a path as failed at once, because a dm event reports the I/O error."""
        if not self.works or not map_.watched:
            return
        map_.path_faults += 1
        was_usable = path.usable
        path.check = "faulty"
        if was_usable and not map_.usable:
            self.queueing.lost_last_path(map_)
        self.checker.check_later([path])

    def check(self, path: Path) -> None:
        """Run the path checker and act on its result."""
        map_ = self.kernel.maps.get(path.lun.wwid)
        if map_ is None or not map_.watched or path.pinned or self.configuration.hides(path.name):
            return
        found = self.checker.found(path)
        path.marginal = self.checker.is_marginal(path)
        map_.changed()
        # a standby path returns, but I/O that has no other path fails it again at once
        if found == "faulty" or (found == "ghost" and map_.open and not map_.usable):
            self._path_lost(map_, path)
        else:
            self._path_regained(map_, path, found)

    def _path_lost(self, map_: Map, path: Path) -> None:
        if path.active:
            self.kernel.fail(map_, path)  # which calls path_failed
        elif path.usable:
            path.check = "faulty"
        if not map_.usable:
            if any(self.checker.found(each) == "ghost" for each in map_.paths):
                self.queueing.regained_path(map_)  # each return of that path restarts the countdown
            elif not map_.exhausted:
                self.queueing.lost_last_path(map_)
        self._fail_back(map_)

    def _path_regained(self, map_: Map, path: Path, found: str) -> None:
        first = not map_.usable
        path.check = found
        self.kernel.reinstate(map_, path)
        if first:
            self.queueing.regained_path(map_)
            self._check_changed(map_.paths)
        priority = self.checker.priority(path)
        changed, path.pri = priority != path.pri, priority
        grouped = self.configuration.of(map_.wwid, "path_grouping_policy") == "group_by_prio"
        if changed and grouped and self.configuration.of(map_.wwid, "failback") == "immediate":
            self.assembly.regroup(map_)
        else:
            self._fail_back(map_)

    def _fail_back(self, map_: Map) -> None:
        """Switch to the best path group at once, after some seconds, or never, as `failback` is set."""
        setting = self.configuration.of(map_.wwid, "failback") or "manual"
        if setting == "immediate":
            self._switch_to_best(map_)
        elif setting.isdigit():
            self.clock.after(int(setting), lambda: self._switch_to_best(map_))

    def _switch_to_best(self, map_: Map) -> None:
        if not map_.groups or not map_.usable or self.kernel.maps.get(map_.wwid) is not map_:
            return
        best = self.assembly.best_group(map_)
        if self.dialect.sorts_groups and not self.assembly.is_sorted(map_):
            self.assembly.regroup(map_)
        elif best != map_.current:
            map_.switches += 1
            self.kernel.switch(map_, best)

    @property
    def maps(self) -> list[Map]:
        """The maps that it lists."""
        return [map_ for map_ in self.kernel.maps.values() if map_.watched or self.dialect.lists_unmanaged_maps]

    def find_map(self, name: str) -> Map | None:
        """Return a map by alias, WWID, `dm-N` or minor number."""
        names = ((map_, (map_.wwid, map_.name, f"dm-{map_.minor}", str(map_.minor))) for map_ in self.maps)
        return next((map_ for map_, known in names if name in known), None)

    def find_path(self, name: str) -> Path | None:
        """Return a path by name or `MAJOR:MINOR`."""
        name = name.removeprefix("/dev/")
        return self.kernel.paths.get(name) or next((p for p in self.kernel.paths.values() if p.dev_t == name), None)

    def make_map(self, wwid: str) -> None:
        """Create the map of a LUN that the wwids file does not list (`add map`)."""
        paths = self.kernel.by_wwid[wwid]
        map_ = self.kernel.create(wwid, self.assembly.name(wwid), self.assembly.groups(wwid, paths))
        self.queueing.restore(map_)

    def drop(self, path: Path) -> None:
        """Remove a path from its map until it is added again (`del path`)."""
        map_ = self.kernel.maps.get(path.lun.wwid)
        if map_ is not None:
            groups = [[each for each in group if each is not path] for group in map_.groups]
            self._reload(map_, lambda map_: self.kernel.load(map_, [group for group in groups if group]))

    def pin(self, path: Path, *, failed: bool) -> None:
        """Fail a path until it is reinstated (`fail path`, `reinstate path`)."""
        path.pinned = failed
        map_ = self.kernel.maps.get(path.lun.wwid)
        if map_ is not None:
            (self.kernel.fail if failed else self.kernel.reinstate)(map_, path)
            self.devices_changed([path])

    def set_marginal(self, path: Path, *, marginal: bool) -> None:
        """Mark a path as marginal or normal, and reload its map."""
        self.checker.mark(path, marginal=marginal)
        map_ = self.kernel.maps.get(path.lun.wwid)
        if map_ is not None:
            self.assembly.regroup(map_)


class Checker:
    """The schedule of one daemon's checks. It calls `check` for each scheduled path at its time.

    It stands for the path checkers and prioritizers of multipathd: the time and the result of each check.
    """

    def __init__(self, kernel: Kernel, clock: Clock, check: Callable[[Path], None]) -> None:
        self.configuration = Configuration(dict(DEFAULTS), {})
        self._kernel = kernel
        self._clock = clock
        self._check = check
        self._due: dict[int, dict[Path, None]] = {}
        self._marked: set[Path] = set()

    def forget(self) -> None:
        """Cancel all checks."""
        self._due.clear()

    def next_check(self, path: Path) -> int:
        """Return the time of a path's next check (whole simulated seconds); healthy paths have longer intervals."""
        settings = self.configuration
        interval = settings.max_polling_interval if path.usable and path.active else settings.polling_interval
        tick = int(self._clock.now) + 1
        return tick + (path.number * _SPREAD - tick) % interval

    def check_later(self, paths: Iterable[Path]) -> None:
        """Schedule the next check of each path."""
        for path in paths:
            tick = self.next_check(path)
            due = self._due.get(tick)
            if due is None:
                due = self._due[tick] = {}
                self._clock.at(tick, lambda tick=tick: self._check_due(tick))  # type: ignore[misc]
            due[path] = None

    def _check_due(self, tick: int) -> None:
        for path in self._due.pop(tick, ()):
            if self._kernel.paths.get(path.name) is path:
                self._check(path)

    def name(self, path: Path) -> str:
        """Return the path's checker. It is `tur` for arrays with ALUA unless `detect_checker` is off."""
        if path.nexus.transport == "nvme-tcp":
            return "none"
        of, wwid = self.configuration.of, path.lun.wwid
        detected = path.nexus.array.alua and of(wwid, "detect_checker") not in ("no", "0")
        return "tur" if detected else of(wwid, "path_checker") or "tur"

    def found(self, path: Path) -> str:
        """Return the checker state that a check would find now."""
        if not self._kernel.carries(path):
            return "faulty"
        if self._kernel.fabric.access(path.nexus, path.lun) is not Access.STANDBY:
            return "ready"
        return "faulty" if self.name(path) in _READING else "ghost"

    def priority(self, path: Path) -> int:
        """Return a path's priority now."""
        return _PRIORITIES[self._kernel.fabric.access(path.nexus, path.lun)] if path.nexus.array.alua else 1

    def is_marginal(self, path: Path) -> bool:
        """Whether a path is marginal because of I/O errors or a command."""
        return path in self._marked or self._kernel.fabric.is_marginal(path.nexus)

    def mark(self, path: Path, *, marginal: bool) -> None:
        """Mark a path as marginal or normal by command."""
        (self._marked.add if marginal else self._marked.discard)(path)
        path.marginal = self.is_marginal(path)

    def is_up_to_date(self, path: Path) -> bool:
        """Whether a check would change nothing."""
        return path.active == path.usable and self.found(path) == path.check

    def look(self, path: Path) -> None:
        """Check a path for the first time."""
        path.check = self.found(path)
        path.marginal = self.is_marginal(path)
        path.pri = self.priority(path) if path.usable else max(path.pri, 0)
