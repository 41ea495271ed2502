"""Apply a configuration on this node, verify it with multipathd, and roll back if it fails.

multipathd can crash or hang on a file, and it replies `ok` before it reads anything. So every change can be undone,
and counts as applied only after it was verified.
"""

from __future__ import annotations

import asyncio
import contextlib
import logging
from collections.abc import AsyncIterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.atomic_files import DiskTrouble
from pathfleet.core.config.node_setup import DropIns, Setup
from pathfleet.core.config.render import Wanted
from pathfleet.core.config.rollout import map_changes
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.maps.health import Verdict
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.errors import CannotTell, NotInstalled, NotRunning, Refused, StoreError
from pathfleet.executor.config import naming, queued_io, stranded_maps
from pathfleet.executor.config.leftovers import Leftovers
from pathfleet.executor.config.naming import Naming
from pathfleet.executor.config.verify import Failed, Unit, Watch
from pathfleet.executor.storage.retired import Retirements
from pathfleet.system.maps.dropins import Attempt, Files, Journal, Locked, State
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids

log = logging.getLogger(__name__)

NOT_RUNNING = (
    "written; multipathd is not running and reads the files when it starts: `systemctl start multipathd`"
    "; if a map queues I/O and has no disk left, first reconnect one"
)
#: How long and how often to try the lock of the files. `config apply` and the service can apply at the same time.
_LOCK_SECONDS = 10.0
_AGAIN_SECONDS = 0.1


class Outcome(Struct, frozen=True):
    """The result of an apply. `digest`: the node's configuration. `error`: why it differs from the wanted one.

    `stops`: the configuration may be the cause, so no other node may try it. `of_maps`: maps got worse, which a
    fault of the SAN can also cause. `waits`: the node applies it unasked once a fault of the SAN is repaired.
    """

    digest: str | None
    error: str | None = None
    stops: bool = False
    of_maps: bool = False
    waits: bool = False
    #: The node holds the configuration back until an admin decides.
    is_held: bool = False


class Before(Struct, frozen=True):
    """The node before a change. `pid` None: multipathd does not run. `names`: the required map names after it."""

    pid: int | None
    verdicts: Mapping[str, Verdict] = {}
    owned: frozenset[str] = frozenset()
    names: Mapping[str, str] = {}
    version: str | None = None
    #: Why the change would fail queued I/O.
    queueing_risk: str | None = None


class Applier:
    """Applies configurations on one node, within the 60 s of a store lock."""

    def __init__(
        self,
        multipathd: Multipathd,
        unit: Unit,
        files: Files,
        wwids: Wwids,
        sysfs: Sysfs,
        *,
        watch: Watch | None = None,
        queueing_maps: queued_io.QueueingMaps | None = None,
    ) -> None:
        self._queueing_maps = queueing_maps
        self._multipathd = multipathd
        self._unit = unit
        self._files = files
        self._wwids = wwids
        self._sysfs = sysfs
        self._naming = Naming(files, sysfs)
        self._watch = watch or Watch(multipathd)
        self.retired = Retirements(multipathd, files, wwids, sysfs)
        self.leftovers = Leftovers(multipathd, files, sysfs)

    @property
    def files(self) -> Files:
        """The files of the node."""
        return self._files

    async def setup(self) -> Setup:
        """Return what a plan needs to know of the node. Raises DiskTrouble, CannotTell."""
        sources = self._multipathd, self._files, self._wwids, self._sysfs
        return await naming.read_setup(*sources, ReadSetup(), root=self._sysfs.root)

    async def digest(self) -> str | None:
        """Return the digest of the node's configuration, None without one. Raises DiskTrouble."""
        return (await asyncio.to_thread(self._files.journal)).digest

    async def installed(self) -> str | None:
        """Return the digest in the files, which an admin may have removed. Raises DiskTrouble."""
        return (await asyncio.to_thread(self._files.on_disk)).digest

    async def current(self) -> Outcome:
        """Return the node's configuration and its last remark. Raises DiskTrouble."""
        journal = await asyncio.to_thread(self._files.journal)
        waits = journal.attempt.waits if journal.attempt else None
        return Outcome(journal.digest, waits or (journal.applied.remark if journal.applied else None))

    async def kept(self) -> tuple[Kept, ...]:
        """Return the maps whose names differ from the configuration. Raises DiskTrouble."""
        return await asyncio.to_thread(self._naming.kept)

    async def still_queueing(self) -> str | None:
        """Return a remark about the maps that queue I/O without a setting. Raises NotRunning, CannotTell."""
        try:
            return map_changes.still_queueing(await self._multipathd.maps())
        finally:
            self._multipathd.forget()

    async def version(self) -> str | None:
        """Return the version of multipath-tools, or the last known one. Raises DiskTrouble."""
        with contextlib.suppress(NotRunning, CannotTell):
            if (version := await self._multipathd.version()) is not None:
                return version
        return (await asyncio.to_thread(self._files.journal)).version

    async def has(self, wanted: Wanted) -> bool:
        """Check whether the node has this configuration, completely and verified. Raises DiskTrouble."""
        return await asyncio.to_thread(self._has, wanted)

    def _has(self, wanted: Wanted) -> bool:
        """Return whether the journal, the drop-ins, the allowlist and the pinned names all match a configuration."""
        return (
            _is_verified(self._files.journal(), wanted)
            and _have_same_texts(replace(self._files.on_disk(), names=None), wanted.drop_ins)
            and self._wwids.allow(wanted.wwids)
            and self._naming.complete(wanted, self._ours())
        )

    def _ours(self) -> frozenset[str]:
        """Return the LUNs that pathfleet allows, and those that it removed while their maps were in use."""
        return self._wwids.owned() | self._wwids.leaving()

    async def accepted(self, wanted: Wanted) -> bool:
        """Check whether this node verified it before, so that it needs no canary. Raises DiskTrouble."""
        journal = await asyncio.to_thread(self._files.journal)
        return journal.applied is not None and _is_verified(journal, wanted)

    async def why_wait(self, *, is_rollback: bool = False) -> str | None:
        """Return why multipathd must not reconfigure now, None if it can."""
        return await queued_io.why_not_reread(self._multipathd, self._files, self._sysfs, is_rollback=is_rollback)

    @contextlib.asynccontextmanager
    async def _locked(self) -> AsyncIterator[None]:
        """Lock the files, once another process is done with them. Raises DiskTrouble."""
        clock = asyncio.get_running_loop().time
        end = clock() + _LOCK_SECONDS
        with contextlib.ExitStack() as held:
            while True:
                try:
                    held.enter_context(self._files.locked())
                    break
                except Locked:
                    if clock() >= end:
                        raise
                    await asyncio.sleep(_AGAIN_SECONDS)
            yield

    async def recover(self) -> str | None:
        """Undo an interrupted apply, and return the result, None if there was none.

        Raises DiskTrouble, and Refused while that would endanger queued I/O.
        """
        if not (await asyncio.to_thread(self._files.journal)).interrupted:
            return None
        async with self._locked():
            attempt = (await asyncio.to_thread(self._files.journal)).attempt
            if attempt is None or attempt.waits:
                return None  # the apply was still running in another process, and has ended
            if why := await self._postpone_rollback():
                raise Refused(f"a rollback waits: {why}")
            failure = Failed("an apply was interrupted", gone=attempt.daemon_ran and not await self._watch.alive())
            return await self._undo(failure, daemon_ran=attempt.daemon_ran)

    async def remove_leftovers(self, wanted: Wanted) -> None:
        """Try again to remove the maps that were in use when their LUNs left the allowlist, unless these are back."""
        try:
            if not await asyncio.to_thread(self._wwids.leaving):
                return
            async with self._locked():
                leaving = await asyncio.to_thread(lambda: self._wwids.leaving() - self._wwids.listed())
                unwanted = leaving - wanted.wwids
                stay = await self._watch.remove_maps(unwanted)
                await asyncio.to_thread(self._wwids.leave, stay | (leaving & wanted.wwids))
                await asyncio.to_thread(self._forget_names, unwanted - stay)
        except DiskTrouble as error:
            log.warning("maps-stay reason=%s next=trying-again", error)

    def _forget_names(self, gone: frozenset[str]) -> None:
        """Remove the aliases that kept the names of maps which are now gone, so that other LUNs can use them."""
        state = self._files.journal().applied
        if state is None or not gone:
            return
        applied = Wanted(state.digest, DropIns(state.baseline, state.overrides, names=state.names))
        remaining = naming.without(applied, gone)
        if remaining != applied:
            self._files.write(state.baseline, state.overrides, remaining.drop_ins.names)
            self._commit(remaining, state.remark)

    async def apply(self, wanted: Wanted) -> Outcome:
        """Apply a configuration, or leave the node unchanged. Reports every problem of the node in the result."""
        try:
            async with self._locked():
                return await self._apply(wanted)
        except DiskTrouble as error:
            return Outcome(await self._digest_if_known(), f"not applied: {error}")

    async def _apply(self, wanted: Wanted) -> Outcome:
        """Refuse what would harm the node, write the files, and have multipathd read them. Needs the lock."""
        if await self.has(wanted):
            return Outcome(wanted.digest)
        try:
            before = await self._read_node(wanted)
            # add the aliases that keep the current names of the maps
            named = await asyncio.to_thread(lambda: self._naming.named(wanted, self._ours(), before.version))
        except NotInstalled as error:
            return Outcome(None, f"not applied: {error}")
        except CannotTell as error:
            return Outcome(await self.digest(), f"not applied, nothing was changed: {error}")
        # the configuration causes neither of the next two, so other nodes go on
        fatal = await asyncio.to_thread(naming.why_not_reconfigure, self._files, wanted.drop_ins, before.version)
        if fatal and before.pid is not None:
            return Outcome(await self.digest(), f"not applied, nothing was changed: {fatal}")
        if risk := await self._risk_to_queued_io(wanted, before):
            return Outcome(await self.digest(), f"not applied, nothing was changed: {risk}", waits=True)
        wanted = named.wanted
        before = replace(before, names=named.maps)
        attempt = Attempt(wanted.digest, daemon_ran=before.pid is not None)
        try:
            await asyncio.to_thread(self._write, wanted, before, attempt)
        except DiskTrouble as error:
            done = await self._undo(Failed(f"cannot write the files: {error}"), daemon_ran=False)
            return Outcome(await self._digest_if_known(), done)
        if before.pid is None:
            return await asyncio.to_thread(self._leave_to_next_start, wanted)
        return await self._activate(wanted, before, before.pid)

    async def _risk_to_queued_io(self, wanted: Wanted, before: Before) -> str | None:
        """Return why the change must wait: a reconfigure fails the I/O of stranded maps, or the new settings can."""
        maps = (verdict.map for verdict in before.verdicts.values())
        stranded = await asyncio.to_thread(stranded_maps.among, maps, self._sysfs, before.owned - wanted.wwids)
        return map_changes.why_wait(stranded) or before.queueing_risk

    async def _read_node(self, wanted: Wanted) -> Before:
        """Return the node as it is before the change. Raises NotInstalled, CannotTell."""
        owned = await asyncio.to_thread(self._wwids.owned)
        new = wanted.drop_ins
        leaving = owned - wanted.wwids
        try:
            async with self._watch.looking():
                pid, maps = await self._watch.pid(), await self._multipathd.maps()
                version = await self._multipathd.version()
            risk = await queued_io.why_wait(self._multipathd, self._files, self._sysfs, maps, new, leaving=leaving)
        except NotRunning as error:
            if isinstance(error, NotInstalled) and not self._files.root.exists():
                raise
            risk = await queued_io.why_wait_for_start(self._queueing_maps, self._files, self._sysfs, new, leaving)
            return Before(None, owned=owned, queueing_risk=risk)
        return Before(pid, map_changes.verdicts(maps), owned, version=version, queueing_risk=risk)

    def _write(self, wanted: Wanted, before: Before, attempt: Attempt) -> None:
        """Write the drop-ins and the allowlist, after the journal has what a rollback needs."""
        # an earlier apply also found multipathd stopped
        waiting = self._files.journal().waiting and before.pid is None
        if waiting and _have_same_texts(self._files.on_disk(), wanted.drop_ins) and self._wwids.allow(wanted.wwids):
            return  # these files already wait for the start of multipathd
        self._files.begin(attempt, before.owned, version=before.version)
        self._files.write(wanted.drop_ins.baseline, wanted.drop_ins.overrides, wanted.drop_ins.names)
        # the LUNs that leave the allowlist, now or earlier, are noted until their maps are removed
        still_leaving = self._wwids.leaving() - self._wwids.listed()
        self._wwids.leave((still_leaving | before.owned) - wanted.wwids)
        self._wwids.sync(wanted.wwids)

    def _leave_to_next_start(self, wanted: Wanted) -> Outcome:
        """Leave the files to the next start of multipathd, and keep the previous ones for a rollback."""
        if wanted.digest is None:
            self._commit(wanted, None)
            return Outcome(None)
        self._files.note_attempt(Attempt(wanted.digest, waits=NOT_RUNNING))
        return Outcome(wanted.digest, NOT_RUNNING)

    async def _activate(self, wanted: Wanted, before: Before, pid: int) -> Outcome:
        """Have multipathd read the written files. Commit them if it and the maps stay healthy, or else roll back."""
        may_go = await asyncio.to_thread(self._wwids.leaving)  # the LUNs that have left the allowlist
        try:
            async with self._watch.trying():
                stay = await self._watch.take_effect(
                    pid, before.verdicts, may_go, names=before.names, drop_ins=wanted.drop_ins
                )
                remark = await self._check_values(wanted)
        except Failed as failure:
            error = await self._undo(failure, daemon_ran=True, before=before.verdicts)
            return Outcome(await self._digest_if_known(), error, stops=True, of_maps=failure.of_maps)
        await asyncio.to_thread(self._wwids.leave, stay)  # remember the maps in use, to remove them later
        await asyncio.to_thread(self._commit, wanted, remark)
        await asyncio.to_thread(self._forget_names, may_go - stay)
        return Outcome(wanted.digest, remark, stops=remark is not None)

    async def _check_values(self, wanted: Wanted) -> str | None:
        """Verify that multipathd uses the new values. Raises Failed if it rejected one.

        Returns a remark if a later file on this node may override them, and None if it uses all.
        """
        missing = await self._watch.not_applied(wanted.drop_ins)
        if not missing:
            return None
        _, later = await asyncio.to_thread(self._files.others)
        # later files can add to a list, but not remove an entry
        if refused := [str(value) for value in missing if value.listed or not later]:
            raise Failed(f"multipathd rejected a value: {some(refused)}; see `journalctl -u multipathd`")
        return (
            f"applied, but multipathd uses other values: {some([*map(str, missing)])}; "
            f"it reads {some([str(path) for path in later])} after pathfleet's files, see `pathfleet config diff`"
        )

    def _commit(self, wanted: Wanted, remark: str | None) -> None:
        """Record a configuration as applied, or drop the records if pathfleet has no file left on the node."""
        drop_ins = wanted.drop_ins
        if wanted.digest is None and drop_ins.names is None:
            self._wwids.forget()
            self._files.forget()
            return
        owned = tuple(sorted(self._wwids.owned()))
        self._files.commit(State(wanted.digest, drop_ins.baseline, drop_ins.overrides, owned, remark, drop_ins.names))

    async def _undo(self, failure: Failed, *, daemon_ran: bool, before: Mapping[str, Verdict] | None = None) -> str:
        """Restore the previous files; return the failure and the result of the rollback in one sentence."""
        try:
            can_wait = daemon_ran and not (failure.gone or failure.hung)  # a crashed or hung one needs its rollback
            if can_wait and (why := await self._postpone_rollback()):
                return f"{failure}; restored the previous files, which multipathd reads later: {why}"
            gone = await asyncio.to_thread(self._restore)
        except DiskTrouble as error:
            return f"{failure}; cannot restore the previous files, trying again: {error}"
        log.warning("apply-undone reason=%s", failure)
        done = f"{failure}; rolled back"
        if daemon_ran:
            done += await self._come_back(failure, before or {}, gone)
        await asyncio.to_thread(self._files.give_up)
        return done

    async def _postpone_rollback(self) -> str | None:
        """Begin a rollback by restoring the drop-ins. Return why multipathd must not read them yet, None if it can.

        After a reason, `recover` does the rest later.
        """
        with contextlib.suppress(DiskTrouble):  # a full disk must not prevent the rollback
            await asyncio.to_thread(self._note_undone)
        await asyncio.to_thread(self._files.restore)
        if why := await self.why_wait(is_rollback=True):
            await asyncio.to_thread(self._restore)  # the allowlist too, for a restart of multipathd
        return why

    def _note_undone(self) -> None:
        """Save the failed settings in the journal, so that a postponed rollback can tell which maps they broke."""
        attempt = self._files.journal().attempt
        tried = self._files.on_disk()
        if attempt and attempt.undone is None:
            self._files.note_attempt(replace(attempt, undone=f"{tried.baseline or ''}\n{tried.overrides or ''}"))

    async def _come_back(self, failure: Failed, before: Mapping[str, Verdict], gone: frozenset[str]) -> str:
        """Have multipathd use the restored files. Return a clause about what is still wrong, or an empty text."""
        try:
            losses = await self._watch.come_back(self._unit, failure, before, gone)
        except (Failed, StoreError) as error:
            return f", but multipathd did not recover: {error}; see `systemctl status multipathd`"
        if losses:
            return f", but {some(losses)}; the configuration may not be the cause, so check the paths"
        return ""

    def _restore(self) -> frozenset[str]:
        """Restore the files; return the LUNs that are no longer allowed."""
        owned = self._wwids.owned()
        state = self._files.restore()
        if state is None:
            self._wwids.forget()
        else:
            self._wwids.sync(state.wwids)
        return owned - self._wwids.owned()

    async def _digest_if_known(self) -> str | None:
        with contextlib.suppress(DiskTrouble):
            return await self.digest()
        return None


def _is_verified(journal: Journal, wanted: Wanted) -> bool:
    """Return whether the node has applied this configuration without a remark, and has begun no other since."""
    state = journal.applied or State(None)
    return journal.attempt is None and (state.digest, state.remark) == (wanted.digest, None)


def _have_same_texts(one: DropIns, other: DropIns) -> bool:
    return (one.baseline, one.overrides, one.names) == (other.baseline, other.overrides, other.names)
