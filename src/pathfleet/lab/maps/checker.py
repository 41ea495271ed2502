"""The path checkers and prioritizers of a simulated multipathd: the time and the result of each check."""

from __future__ import annotations

from collections.abc import Callable, Iterable

from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Access
from pathfleet.lab.host.devices import Path
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.maps.configuration import DEFAULTS, Configuration

#: The priorities of the prioritizers alua and ana (libmultipath/prioritizers/alua.c).
_PRIORITIES = {Access.OPTIMIZED: 50, Access.NON_OPTIMIZED: 10, Access.STANDBY: 1, Access.UNAVAILABLE: 0}
#: Spreads the checks of neighboring devices over the interval.
_SPREAD = 7
#: These checkers read from the device, which a standby port rejects. The others query its state.
_READING = frozenset(("directio", "readsector0"))


class Checker:
    """The schedule of one daemon's checks. It calls `check` for each scheduled path at its time."""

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
