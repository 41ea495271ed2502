"""Try multipath settings on this node before Proxmox VE applies them on all nodes, and change its configuration.

A trial is a drop-in that multipathd reads last. It can add and change settings, but not remove any.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
import re
import shlex
import time
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Final

from pathfleet.atomic_files import DiskTrouble
from pathfleet.core.config import map_names, proxmox
from pathfleet.core.config.language.effective import merged
from pathfleet.core.config.language.lint import lint
from pathfleet.core.config.node_setup import DropIns
from pathfleet.core.config.rollout import map_changes
from pathfleet.core.maps.health import Verdict
from pathfleet.core.storage.proxmox_tasks import (
    AnyProxmoxTask,
    ChangeProxmox,
    Ended,
    HandOver,
    Notify,
    TrySettings,
    Unlist,
)
from pathfleet.core.storage.tasks import Done
from pathfleet.errors import Busy, CannotTell, NotRunning, Refused, StoreError
from pathfleet.executor.config import queued_io
from pathfleet.executor.config.naming import why_not_reconfigure
from pathfleet.executor.config.verify import Failed, Unit, Watch
from pathfleet.store import PROXMOX_REPORTER
from pathfleet.system.alerts.proxmox import Notifications
from pathfleet.system.maps.dropins import TRIAL, Attempt, Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.process import program
from pathfleet.system.process.program import Runner
from pathfleet.system.services.pvesh import Pvesh
from pathfleet.system.storage.lvm import run_tool

log = logging.getLogger(__name__)

#: Proxmox VE applies its configuration every 10 s, and tries again after 60 s if multipathd failed.
_APPLIED_SECONDS: Final = 45.0
#: pvestatd creates it before it writes a drop-in, and removes it when multipathd has accepted `reconfigure`.
_PENDING: Final = Path("/run/pve-multipath.reconfigure-pending")
_AGAIN_SECONDS: Final = 0.5
_TRIAL_SECONDS: Final = 300.0
_FORGET_SECONDS: Final = 10.0
_BUSY: Final = "another change is tried on this node; try again in some minutes"


async def unavailable(_: AnyProxmoxTask) -> object:
    """Refuse every task."""
    raise Refused("Proxmox VE does not configure multipath on this node")


def _required(maps: Mapping[str, Verdict], renames: Mapping[str, str]) -> dict[str, str]:
    """Return the names that maps must have after a change, by WWID."""
    found = {wwid: renames.get(wwid, verdict.map.name) for wwid, verdict in maps.items()}
    return {wwid: name for wwid, name in found.items() if name != map_names.NEW}


class ProxmoxWork:
    """Runs the tasks of `core.storage.proxmox_tasks` on this node.

    `reporter` exists if Proxmox VE configures multipath here. `applied_seconds`: how long to wait until it applied a
    change. `trial_seconds`: a trial that its caller does not end is removed after this time. `handed_over` is called
    after the drop-ins of pathfleet are gone. `notifications` is None unless the store is that of Proxmox VE.
    """

    def __init__(
        self,
        multipathd: Multipathd,
        unit: Unit,
        files: Files,
        wwids: Wwids,
        *,
        watch: Watch | None = None,
        pvesh: Pvesh | None = None,
        run: Runner = program.ended,
        reporter: Path = PROXMOX_REPORTER,
        pending: Path = _PENDING,
        applied_seconds: float = _APPLIED_SECONDS,
        trial_seconds: float = _TRIAL_SECONDS,
        handed_over: Callable[[], None] = lambda: None,
        sysfs: Sysfs | None = None,
        notifications: Notifications | None = None,
    ) -> None:
        self._notifications = notifications
        self._sysfs = sysfs or Sysfs()
        self._multipathd = multipathd
        self._unit = unit
        self._files = files
        self._wwids = wwids
        self._watch = watch or Watch(multipathd)
        self._pvesh = pvesh or Pvesh()
        self._run = run
        self._reporter = reporter
        self._pending = pending
        self._applied_seconds = applied_seconds
        self._trial_seconds = trial_seconds
        self._handed_over = handed_over
        self._expiry: asyncio.Task[None] | None = None
        #: A reconfigure that waits until it endangers no queued I/O.
        self._postponed: asyncio.Task[None] | None = None
        #: Held while multipathd reads changed files and is checked.
        self._verifying = asyncio.Lock()
        #: What Proxmox VE had applied before the last change. It can return, even if it has errors.
        self._former: frozenset[str] = frozenset()

    @asynccontextmanager
    async def running(self) -> AsyncIterator[None]:
        """Remove a trial that an earlier process left, and one that is left at the end of the body.

        The package may be removed then, and no other program would end the trial.
        """
        with contextlib.suppress(DiskTrouble):
            if (undone := await asyncio.to_thread(self._files.undone_trial)) is not None:
                self._postponed = asyncio.create_task(self._reconfigure_later(undone))
        await self.remove_leftover()
        try:
            yield
        finally:
            await self.remove_leftover("the executor stops")
            if self._postponed is not None and self._postponed.cancel():
                log.warning("not-reconfigured next=run `multipathd reconfigure` when all maps have a path")

    async def do(self, task: AnyProxmoxTask) -> object:
        """Run a task. Raises PathfleetError."""
        if isinstance(task, Notify):
            if self._notifications is None:
                raise Refused(
                    "the cluster store of this node is not that of Proxmox VE; use another notification target"
                )
            return await self._notifications.send(task)
        if not self._reporter.exists():
            return await unavailable(task)
        if isinstance(task, ChangeProxmox):
            await self._change(task)
        elif isinstance(task, TrySettings):
            await self._try(task.text, task.renames)
        elif isinstance(task, Unlist):
            await self._unlist(task)
        elif isinstance(task, HandOver):
            await self._hand_over(task.renames)
        else:
            return Ended(await self._end(waits=task.waits))
        return Done()

    async def _change(self, task: ChangeProxmox) -> None:
        text = task.values.get("overrides")
        if text and text not in self._former:
            await self._refuse_errors(text)
        if task.kind == "overrides":
            applied = await asyncio.to_thread(self._files.of_proxmox)
            self._former = frozenset(each.removeprefix(f"{proxmox.HEADER}\n") for each in applied)
        await self._pvesh.change(task)

    async def _unlist(self, task: Unlist) -> None:
        if not await self._becomes(lambda: not self._configures(task.wwid), self._applied_seconds):
            raise CannotTell(
                f"Proxmox VE still configures LUN {task.wwid} on this node; see `systemctl status pvestatd`"
            )
        if task.forget and task.wwid in await asyncio.to_thread(self._wwids.listed):
            done = await run_tool(self._run, "multipath", "-w", "--", task.wwid, seconds=_FORGET_SECONDS)
            if done.code != 0:
                raise Refused(
                    f"`multipath -w {shlex.quote(task.wwid)}` failed with exit code {done.code}: {done.said}"
                )

    def _configures(self, wwid: str) -> bool:
        line = re.compile(rf'^\s*wwid\s+"?{re.escape(wwid)}"?\s*$', re.MULTILINE)
        return any(line.search(text) for text in self._files.of_proxmox())

    async def _refuse_errors(self, text: str) -> None:
        """Raise Refused for settings that would stop multipathd. Proxmox VE would write them to every node."""
        version = None
        with contextlib.suppress(NotRunning, CannotTell):  # all releases count then
            version = await self._multipathd.version()
        findings = await asyncio.to_thread(lint, text, versions=[version] if version else [], has_defaults=True)
        if errors := [found for found in findings if found.severity == "error"]:
            raise Refused(f"line {errors[0].line}: {errors[0].message}; nothing was changed")

    async def _try(self, text: str, renames: Mapping[str, str]) -> None:
        await self._refuse_errors(text)
        async with self._alone():
            with self._files.locked():
                pid, before = await self._before(DropIns(text), is_trial=True)
                required = _required(before, {**renames, **map_names.given(DropIns(text))})
                if await asyncio.to_thread(self._files.trial) is not None:
                    raise Busy(_BUSY)
                if self._expiry is not None:
                    self._expiry.cancel()
                self._expiry = asyncio.create_task(self._expire())
                await asyncio.to_thread(self._files.write_trial, text)
                await self._verified(pid, before, required, text, lambda: self._files.write_trial(None))

    async def _hand_over(self, renames: Mapping[str, str]) -> None:
        async with self._alone():
            with self._files.locked():
                ours = await asyncio.to_thread(self._files.on_disk)
                if ours != DropIns():
                    pid, before = await self._before(DropIns())
                    required = _required(before, renames)
                    # if this process stops before the end, the next one restores the files
                    await asyncio.to_thread(self._files.note_attempt, Attempt(None, daemon_ran=True))
                    await asyncio.to_thread(self._files.write, None, None)
                    await self._verified(pid, before, required, "", partial(self._take_back, ours))
                await asyncio.to_thread(self._wwids.disown)
                await asyncio.to_thread(self._files.forget)
        self._handed_over()

    def _take_back(self, ours: DropIns) -> None:
        self._files.write(ours.baseline, ours.overrides, ours.names)
        self._files.give_up()

    def _alone(self) -> asyncio.Lock:
        """Return the lock of all checks. Raises Busy during another one, because a deadline could end a second one."""
        if self._verifying.locked():
            raise Busy(_BUSY)
        return self._verifying

    async def _before(self, then: DropIns, *, is_trial: bool = False) -> tuple[int, dict[str, Verdict]]:
        """Return the process of multipathd and its maps by WWID.

        Raises Refused if it does not run, could fail queued I/O, or would not survive its local files with `then`.
        """
        try:
            async with self._watch.looking():
                version = await self._multipathd.version()
                if why := await asyncio.to_thread(why_not_reconfigure, self._files, then, version):
                    raise Refused(f"nothing was changed: {why}")
                pid, maps = await self._watch.pid(), await self._multipathd.maps()
            why = await queued_io.why_not_reread(self._multipathd, self._files, self._sysfs)
            why = why or await queued_io.why_wait(
                self._multipathd, self._files, self._sysfs, maps, then, is_trial=is_trial
            )
            if why:
                raise Refused(f"nothing was changed: {why}")
            return pid, map_changes.verdicts(maps)
        except NotRunning as error:
            raise Refused(f"cannot check the maps of this node, nothing was changed: {error}") from error

    async def _verified(
        self,
        pid: int,
        before: Mapping[str, Verdict],
        required: Mapping[str, str],
        text: str,
        undo: Callable[[], None],
    ) -> None:
        """Make multipathd read its files. If it or a map fails, `undo` the change and raise Refused.

        `required` are the names of the maps by WWID, `text` the settings that must be effective.
        """
        try:
            async with self._watch.trying():
                await self._watch.take_effect(pid, before, (), names=required, drop_ins=DropIns(text))
                await self._refuse_rejected(text)
        except Failed as failure:
            log.warning("change-undone reason=%s", failure)
            await asyncio.to_thread(undo)
            if not (failure.gone or failure.hung) and (why := await self._postpone(text)):
                raise Refused(f"{failure}; restored the files, which multipathd reads later: {why}") from failure
            try:
                left = await self._watch.come_back(self._unit, failure, before, ())
            except (Failed, StoreError) as error:
                raise Refused(f"{failure}; rolled back, but multipathd did not recover: {error}") from error
            more = f", but {map_changes.some(list(left))}; the settings may not be the cause" if left else ""
            raise Refused(f"{failure}; rolled back, and no other node was changed{more}") from failure

    async def _refuse_rejected(self, text: str) -> None:
        if missing := await self._watch.not_applied(DropIns(text)):
            raise Failed(f"multipathd rejected a value: {map_changes.some([*map(str, missing)])}")

    async def _end(self, *, waits: bool) -> bool:
        """Remove the trial. Return whether Proxmox VE has applied the same settings."""
        text = await asyncio.to_thread(self._files.trial)
        try:
            return await self._applied(text or "", self._applied_seconds if waits else 0)
        finally:
            if text is not None:
                await self._remove()

    async def _applied(self, text: str, seconds: float) -> bool:
        wanted = merged((text,)).items()
        return await self._becomes(lambda: wanted <= merged(self._files.of_proxmox()).items(), seconds)

    async def _becomes(self, holds: Callable[[], bool], seconds: float) -> bool:
        """Return whether a condition on Proxmox VE's files holds within some seconds, and multipathd has read them."""
        end = time.monotonic() + seconds
        while not await asyncio.to_thread(holds) or await self._is_reconfiguring():
            if time.monotonic() >= end:
                return False
            await asyncio.sleep(_AGAIN_SECONDS)
        return True

    async def _is_reconfiguring(self) -> bool:
        """Return whether maps can still get other names from the files that Proxmox VE has written."""
        is_pending = self._pending.exists()  # first, because multipathd replies before it reconfigures
        try:
            return not (await self._multipathd.state()).configured or is_pending
        except NotRunning:
            return False
        except CannotTell:
            return True

    async def _remove(self) -> None:
        async with self._verifying:
            with self._files.locked():
                text = await asyncio.to_thread(self._files.trial)
                await asyncio.to_thread(self._files.write_trial, None)
                if await self._postpone(text or ""):
                    return
                try:
                    await self._multipathd.reconfigure()
                except NotRunning:  # it ran when the trial began
                    log.warning("multipathd-starts reason=it stopped during a trial")
                    await self._unit.start()
                except CannotTell as error:
                    log.info("trial-removed multipathd=%s", error)

    async def _postpone(self, undone: str) -> str | None:
        """Return why multipathd must keep the `undone` settings, and then reconfigure it as soon as it can."""
        why = await queued_io.why_not_reread(
            self._multipathd, self._files, self._sysfs, undone=undone, is_rollback=True
        )
        if self._postponed is not None:
            self._postponed.cancel()
        await self._note_undone(undone if why else None)
        if why:
            log.warning("not-reconfigured reason=%s next=trying-again", why)
            self._postponed = asyncio.create_task(self._reconfigure_later(undone))
        return why

    async def _note_undone(self, undone: str | None) -> None:
        """Record a postponed reconfigure for other tasks, and for the next executor."""
        with contextlib.suppress(DiskTrouble):  # a full disk must not prevent the rollback
            await asyncio.to_thread(self._files.note_undone_trial, undone)

    async def _reconfigure_later(self, undone: str) -> None:
        while True:
            await asyncio.sleep(self._applied_seconds)
            with contextlib.suppress(CannotTell):
                async with self._verifying:
                    if await queued_io.why_not_reread(self._multipathd, self._files, self._sysfs, undone=undone):
                        continue
                    with contextlib.suppress(NotRunning):  # it reads the files when it starts
                        await self._multipathd.reconfigure()
                    await self._note_undone(None)
                    return

    async def remove_leftover(self, why: str = "the executor stopped during it") -> None:
        """Remove a trial that no caller ends. If that fails, try again later."""
        try:
            if await asyncio.to_thread(self._files.trial) is not None:
                log.warning("trial-removed reason=%s", why)
                await self._remove()
        except (DiskTrouble, StoreError) as error:
            log.warning("trial-not-removed file=%s reason=%s next=trying-again", TRIAL, error)
            self._expiry = asyncio.create_task(self._expire())

    async def _expire(self) -> None:
        await asyncio.sleep(self._trial_seconds)
        await self.remove_leftover("its caller did not end it")
