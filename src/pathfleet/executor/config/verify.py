"""Make multipathd read a new configuration, and verify that it and the maps still work.

Every wait has a deadline. Together they end before the store lock of the apply expires.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from typing import Protocol

from msgspec import Struct

from pathfleet.core.config import drift, properties
from pathfleet.core.config.drift import Difference
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.rollout import map_changes
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.maps.health import Verdict
from pathfleet.errors import CannotTell, NeedsRoot, NotRunning, PathfleetError
from pathfleet.executor.config.planned_losses import PlannedLosses
from pathfleet.system.maps.multipathd import DaemonState, Multipathd
from pathfleet.system.process.deadlines import deadline

log = logging.getLogger(__name__)


class Failed(PathfleetError, code="apply-failed"):
    """A configuration does not work. `gone`: multipathd exited. `hung`: it runs, but makes no progress.

    `of_maps`: multipathd works, but maps got worse.
    """

    def __init__(self, reason: str, *, gone: bool = False, hung: bool = False, of_maps: bool = False) -> None:
        super().__init__(reason)
        self.of_maps = of_maps
        self.gone = gone
        self.hung = hung


class Unit(Protocol):
    """The service manager's unit of multipathd. Both raise StoreError."""

    async def start(self) -> None:
        """Start multipathd if it does not run."""

    async def kill(self) -> None:
        """Kill multipathd."""


class Timing(Struct, frozen=True):
    """Deadlines in seconds."""

    #: Read the maps before anything changes.
    before: float = 5.0
    #: Apply and verify the new configuration, including the next four.
    forward: float = 27.0
    #: multipathd reads its configuration.
    configured: float = 20.0
    #: It must then stay configured: it replies `ok` before it begins, and some values crash it only at the next path
    #: check, one second later.
    steady: float = 1.5
    #: The maps recover.
    settled: float = 6.0
    #: Unused maps are removed.
    removed: float = 6.0
    #: Roll back.
    back: float = 17.0
    #: One query of multipathd's state.
    ask: float = 2.0
    #: The pause between two queries.
    pause: float = 0.25

    @property
    def longest(self) -> float:
        """The longest time that an apply waits."""
        return self.before + self.forward + self.back


def _may_lack(version: str | None, difference: Difference) -> bool:
    """Return whether multipathd may lack a wanted value, because only some builds of its release have it.

    That does not fail an apply. `config diff` shows the result.
    """
    if (difference.keyword, difference.effective) == ("flush_on_last_del", "always"):
        return False  # a local value has stayed, and it fails queued I/O
    row = properties.BY_NAME.get(difference.keyword.replace("_", "-"))
    if row is None or difference.wanted not in row.newer_words:
        return False
    return properties.may_be_backported(version, row, difference.wanted)


class Watch:
    """Watches one multipathd while its configuration changes. Losses that are `planned` do not count."""

    def __init__(
        self, multipathd: Multipathd, timing: Timing | None = None, *, planned: PlannedLosses | None = None
    ) -> None:
        self._multipathd = multipathd
        self._timing = timing or Timing()
        self._planned = planned
        self._logged: tuple[str, ...] = ()

    @asynccontextmanager
    async def looking(self) -> AsyncIterator[None]:
        """Limit the time to read the state before a change. Raises CannotTell."""
        if self._planned:
            await self._planned.begin()
        seconds = self._timing.before
        async with deadline(seconds, CannotTell(f"multipathd did not report its maps within {seconds:g} s")):
            yield

    def trying(self) -> AbstractAsyncContextManager[None]:
        """Limit the time to apply and verify a configuration. Raises Failed."""
        seconds = self._timing.forward
        return deadline(seconds, Failed(f"the maps did not recover within {seconds:g} s"))

    async def alive(self) -> bool:
        """Check whether multipathd runs, even if it does not respond."""
        try:
            await self.pid()
        except NotRunning:
            return False
        except CannotTell:
            pass
        return True

    async def pid(self) -> int:
        """Return multipathd's process id. Raises NotRunning, CannotTell."""
        return (await self._state()).pid

    async def _state(self) -> DaemonState:
        return await self._multipathd.state(deadline_seconds=self._timing.ask)

    async def take_effect(
        self,
        pid: int,
        before: Mapping[str, Verdict],
        may_go: Collection[str],
        *,
        names: Mapping[str, str],
        drop_ins: DropIns | None = None,
    ) -> frozenset[str]:
        """Reconfigure process `pid`, and return when no map is worse than before. Raises Failed.

        `may_go` are LUNs that were removed from the allowlist. Their unused maps are removed first, so that other
        files of this node can bring them back. The result is the LUNs whose maps stay. `names` are the required map
        names by WWID. `drop_ins` are the new files.
        """
        clock = asyncio.get_running_loop().time
        end = clock() + self._timing.configured
        stay = await self.remove_maps(may_go)
        await self._reconfigure()
        await self._wait_until_configured(pid, end - clock())
        if drop_ins and await self._was_delayed(drop_ins, min(end, clock() + self._timing.settled)):
            await self._wait_until_configured(pid, max(end - clock(), 2 * self._timing.steady))
        losses = await self._lasting_losses(before, may_go, names)
        # check once more, because some values crash multipathd late
        await self._wait_until_configured(pid, self._timing.configured / 10, steady=0)
        if losses:
            raise Failed(f"maps got worse: {some(losses)}", of_maps=True)
        return stay

    async def _was_delayed(self, drop_ins: DropIns, end: float) -> bool:
        """Wait until multipathd has the new values, at most until `end`. Return whether it lacked them at first.

        multipathd delays a reconfigure while udev handles a new map, and before 0.10 reports itself idle meanwhile.
        After such a delay, the caller must wait for the reconfigure again.
        """
        is_late = False
        with suppress(Failed):  # the next steps report why it does not answer
            while await self.not_applied(drop_ins) and asyncio.get_running_loop().time() < end:
                is_late = True
                await asyncio.sleep(self._timing.pause)
        return is_late

    async def not_applied(self, drop_ins: DropIns) -> tuple[Difference, ...]:
        """Return the values of the drop-ins that multipathd does not use, although it could. Raises Failed."""
        try:
            differences = drift.not_taken(drop_ins, await self._multipathd.effective())
            missing = [value for value in differences if value.proven and not value.needs_restart]
            version = await self._multipathd.version() if missing else None
        except (NotRunning, CannotTell) as error:
            gone = isinstance(error, NotRunning)
            raise Failed(f"cannot read the effective configuration: {error}", gone=gone) from error
        return tuple(value for value in missing if not _may_lack(version, value))

    async def come_back(
        self, unit: Unit, failure: Failed, before: Mapping[str, Verdict], may_go: Collection[str]
    ) -> tuple[str, ...]:
        """Make multipathd use the previous files; return the maps that are still worse.

        Restarts multipathd if it exited or hangs. Raises Failed, StoreError.
        """
        seconds = self._timing.back
        async with deadline(seconds, Failed(f"it did not recover within {seconds:g} s")):
            if failure.hung:
                await unit.kill()
            if failure.hung or failure.gone:
                await unit.start()
            await self._reconfigure_until_alive(unit, may_go)
            return await self._lasting_losses(before, (), {})

    async def _reconfigure_until_alive(self, unit: Unit, may_go: Collection[str]) -> None:
        """Have multipathd read the restored files, and restart it each time it exits. Raises Failed, StoreError."""
        while True:
            try:
                pid = await self._wait_for_pid()
                await self.remove_maps(may_go)
                await self._reconfigure()
                return await self._wait_until_configured(pid, self._timing.back)
            except Failed as error:
                # systemd may have restarted it with the files that crash it
                if not error.gone:
                    raise
            await unit.start()

    async def remove_maps(self, wwids: Collection[str]) -> frozenset[str]:
        """Remove the unused maps of LUNs; return the LUNs whose maps stay.

        A map without a usable path stays, because its queued I/O would be lost.
        """
        if not wwids:
            return frozenset()
        try:
            maps = {map_.uuid: map_ for map_ in await self._multipathd.maps() if map_.uuid in wwids}
        except (NotRunning, CannotTell) as error:
            self._log(f"reason={error}")  # the next steps report the cause
            return frozenset(wwids)
        pathless = {wwid for wwid, verdict in map_changes.verdicts(maps.values()).items() if not verdict.active}
        refused, why = await self._try_to_remove(
            {wwid: map_.name for wwid, map_ in maps.items() if wwid not in pathless}
        )
        staying_by_reason = {why: refused, "no usable path for their queued I/O; restore a path first": pathless}
        lines = []
        for reason, staying in staying_by_reason.items():
            if staying:
                lines.append(f"names={','.join(sorted(maps[wwid].name for wwid in staying))} reason={reason}")
        self._log(*lines)
        return frozenset(refused | pathless)

    async def _try_to_remove(self, names: Mapping[str, str]) -> tuple[set[str], str]:
        """Remove the maps in `names`, which is by WWID. Return the WWIDs that stay, and why."""
        stay = set(names)
        why = "they are in use"
        try:
            async with asyncio.timeout(self._timing.removed):
                for wwid, name in sorted(names.items(), key=lambda pair: pair[1]):
                    if await self._multipathd.remove_map(name):
                        stay.remove(wwid)
        except TimeoutError:
            why = f"multipathd took more than {self._timing.removed:g} s"
        except (NotRunning, CannotTell) as error:
            why = str(error)
        return stay, why

    def _log(self, *reasons: str) -> None:
        """Log why maps stay, once for each change, because each cycle tries again."""
        if reasons != self._logged:
            self._logged = reasons
            for reason in reasons:
                log.warning("maps-stay %s next=trying-again", reason)

    async def _reconfigure(self) -> None:
        """Request a reconfigure. Later steps show whether multipathd accepted it. Raises Failed."""
        try:
            await self._multipathd.reconfigure()
        except NeedsRoot as error:
            raise Failed(str(error)) from error
        except NotRunning as error:
            raise Failed(f"multipathd exited before it read its configuration: {error}", gone=True) from error
        except CannotTell as error:
            log.debug("reconfigure-unanswered reason=%s", error)

    async def _wait_for_pid(self) -> int:
        """Return multipathd's process id as soon as it responds. The caller sets the deadline."""
        while True:
            try:
                return await self.pid()
            except (NotRunning, CannotTell):
                await asyncio.sleep(self._timing.pause)

    async def _wait_until_configured(self, pid: int, seconds: float, *, steady: float | None = None) -> None:
        """Wait at most `seconds` until the process has been idle for `steady` seconds. Raises Failed otherwise."""
        clock = asyncio.get_running_loop().time
        end = clock() + seconds
        if steady is None:
            steady = self._timing.steady
        idle_since: float | None = None
        while True:
            busy = await self._why_busy(pid)
            idle_since = None if busy else idle_since or clock()
            if idle_since is not None and clock() - idle_since >= steady:
                return
            if clock() > end:
                # a process in an endless loop can still answer this query, which needs no lock
                raise Failed(f"multipathd did not read its configuration within {seconds:.3g} s: {busy}", hung=True)
            await asyncio.sleep(self._timing.pause)

    async def _why_busy(self, pid: int) -> str | None:
        """Return why the process is not configured, None if it is. Raises Failed if it exited."""
        try:
            try:
                state = await self._state()
            except NotRunning:
                await asyncio.sleep(self._timing.pause)  # one failed look does not prove an exit
                state = await self._state()
        except NotRunning as error:
            raise Failed(f"multipathd exited with this configuration: {error}", gone=True) from error
        except CannotTell as error:
            return f"it does not respond: {error}"
        if state.pid != pid:
            raise Failed(f"multipathd exited with this configuration and restarted as process {state.pid}", gone=True)
        return None if state.configured else "it is still busy"

    async def _lasting_losses(
        self, before: Mapping[str, Verdict], may_go: Collection[str], names: Mapping[str, str]
    ) -> tuple[str, ...]:
        """Wait for the maps to recover. Return a phrase for each that stays worse than `before`, or has a wrong name.

        Raises Failed if the maps cannot be read.
        """
        clock = asyncio.get_running_loop().time
        end = clock() + self._timing.settled
        while True:
            losses: tuple[str, ...] = ()
            trouble: Failed | None = None
            try:
                now = map_changes.verdicts(await self._multipathd.maps())
                losses = (*await self._worse(before, now, may_go), *map_changes.renamed(names, now))
            except (NotRunning, CannotTell) as error:
                gone = isinstance(error, NotRunning)
                trouble = Failed(f"cannot read the maps: {error}", gone=gone, hung=not gone)
            if not (trouble or losses) or clock() > end:
                break
            await asyncio.sleep(self._timing.pause)
        if trouble:
            raise trouble
        return losses

    async def _worse(
        self, before: Mapping[str, Verdict], now: Mapping[str, Verdict], may_go: Collection[str]
    ) -> tuple[str, ...]:
        """Return a phrase for each map that is gone or lost paths, unless a maintenance window explains that."""
        losses = map_changes.worse(before, now, may_go=may_go)
        if not (losses and self._planned):
            return losses
        usable = await self._planned.usable()
        # a report that has more paths than multipathd is older than the loss, and so does not explain it
        planned = {wwid for wwid, paths in usable.items() if wwid in now and 0 < paths <= now[wwid].active}
        return map_changes.worse(before, now, may_go={*may_go, *planned})
