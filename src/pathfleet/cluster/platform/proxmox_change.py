"""Change the multipath configuration of Proxmox VE, which applies it on all nodes within 10 s.

So one node tries the settings first. Then all nodes are watched, and the change is undone if a node suffers. A loss
that an open maintenance window explains does not count.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterator, Mapping
from contextlib import suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import Nodes, Step, Stopped, Tell, ask
from pathfleet.cluster.config import config_files, progress
from pathfleet.cluster.config.author import written_by
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.config.record import recorded
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.store.retry import RESTART_SECONDS, patiently
from pathfleet.cluster.view import live
from pathfleet.cluster.view.live import Live
from pathfleet.core.config import proxmox as files
from pathfleet.core.config import record
from pathfleet.core.config.configuration import Configuration
from pathfleet.core.config.language.effective import merged
from pathfleet.core.config.proxmox_rules import TEXT_LIMIT, writable
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.fabric.evidence import Grounds
from pathfleet.core.fabric.planned_loss import planned_losses
from pathfleet.core.matrix.worse import worse
from pathfleet.core.storage import proxmox_tasks
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, EndTrial, TrySettings
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.core.text.typed_names import in_order
from pathfleet.errors import BadRequest, CannotTell, Conflict, PathfleetError, Refused, StoreError
from pathfleet.store import Store, no_quorum
from pathfleet.system.process.deadlines import finished


class Timing(Struct, frozen=True):
    """How long all nodes are watched, and how long something must be worse to count, in seconds.

    `patience`: how much longer the store or a node may take to come back.
    """

    watched: float = 30.0
    steady: float = 6.0
    pause: float = 1.0
    patience: float = RESTART_SECONDS


TIMING = Timing()


class Unwatched(CannotTell, code="unwatched"):
    """A change was written and stays, but its effect on some nodes is unknown."""


async def write(
    store: Store,
    nodes: Nodes,
    plan: Plan,
    tell: Tell,
    *,
    no_canary: bool = False,
    timing: Timing | None = None,
    renames: Collection[Rename] | None = None,
) -> None:
    """Try a plan on one node, write it, and watch all nodes. With `no_canary`, no node tries it first.

    `renames` are those of the preview. If they are given, the trial renames no other map.

    Undoes the change if it fails, if a node suffers, or if this is cancelled. Raises Refused or Conflict if nothing
    was changed, Stopped if the change was undone, Unwatched if its effect is unknown; StoreError.
    """
    if not (await store.members()).quorate:  # a trial would reconfigure maps for nothing
        raise no_quorum()
    timing, doubts = timing or TIMING, []
    change = _Change(store, nodes, await proxmox.able_node(store), plan, tell, patience=timing.patience)
    is_watched = _for_multipathd(plan.before) != _for_multipathd(plan.after)
    watch = await _Watch.begun(store, nodes, plan, tell) if is_watched else None
    earlier = len(progress.current().effects)
    try:
        if not no_canary:
            await finished(change.try_first(renames))
        await finished(change.write())
        doubts.append(await finished(change.end_trial(waits=True)))
        if watch:
            doubts.append(await watch.run(timing))
    except BaseException:
        try:
            await change.undo()
            progress.undone(earlier)
        finally:
            with suppress(PathfleetError):  # the node ends the trial itself after some minutes
                await change.end_trial()
        raise
    if doubt := "; ".join(filter(None, doubts)):
        raise Unwatched(
            f"the change was written and stays, but its effect is unknown: {doubt}; check `pathfleet status`, and undo"
            " it with `pathfleet config revert` if maps got worse",
            passing=False,
        )


class _Watch:
    """Compares all nodes with their state `before` a change. The `answering` ones also responded to a task then.

    The change removes the LUNs in `gone`, and takes the entries in `left` (node and WWID) from single nodes.
    """

    def __init__(
        self,
        store: Store,
        nodes: Nodes,
        tell: Tell,
        before: Live,
        *,
        answering: Collection[str],
        gone: Collection[str],
        left: Collection[tuple[str, str]],
    ) -> None:
        self._store = store
        self._nodes = nodes
        self._tell = tell
        self._before = before
        self._matrix = before.document()
        self._answering = answering
        self._gone = gone
        self._left = left
        self._sight = Grounds.of(_reporting(before), "no report from")
        self._is_planned = False

    @classmethod
    async def begun(cls, store: Store, nodes: Nodes, plan: Plan, tell: Tell) -> _Watch:
        """Return the watch of a plan that is not written yet. Raises StoreError."""
        before = await live.look(store)
        answers, _ = await ask(nodes, _reporting(before), ReadSetup())
        gone = plan.before.configuration.wwids.keys() - plan.after.configuration.wwids.keys()
        left = {
            (node, wwid)
            for node in before.columns
            for wwid in plan.before.luns(node).wwids.keys() - plan.after.luns(node).wwids.keys()
        }
        return cls(store, nodes, tell, before, answering=[*answers], gone=gone, left=left)

    async def run(self, timing: Timing) -> str | None:
        """Watch all nodes. Return why the result is unknown, if it is. Raises Stopped if something stays worse."""
        if unseen := in_order({row.node for row in self._matrix.nodes} - self._sight.needs.keys()):
            self._tell(Step(None, f"not watched, because they did not report before the change: {some(unseen)}"))
        clock = asyncio.get_running_loop().time
        end, since = clock() + timing.watched, None
        while True:
            try:
                trouble, doubt = await self._look(clock()), None
                since = (since or clock()) if trouble else None
            except StoreError as error:
                self._sight, trouble, doubt = self._sight.seeing(()), [], str(error)
            if since is not None and trouble and clock() - since >= timing.steady:
                self._tell(Step(None, f"worse than before: {some(trouble)}", failed=True))
                raise Stopped(
                    f"the change was undone, because maps got worse after it: {some(trouble)}; if the SAN failed"
                    " meanwhile, repair it and try again"
                )
            if not trouble and clock() >= end:
                doubt = doubt or await self._unseen(clock() - min(timing.steady, timing.watched))
                if doubt is None:
                    but = ", except by planned maintenance" if self._is_planned else ""
                    self._tell(Step(None, f"no map got worse within {timing.watched:g} s{but}"))
                    return None
                if clock() >= end + timing.patience or not self._sight.needs:
                    self._tell(Step(None, f"cannot tell whether maps got worse: {doubt}", failed=True))
                    return doubt
            await asyncio.sleep(timing.pause)

    async def _look(self, time: float) -> list[str]:
        """Return what is worse now, and no window explains. Raises StoreError."""
        now = await live.look(self._store)
        self._sight = self._sight.seeing(_reporting(now), time)
        matrix = now.document()
        found = [*worse(self._matrix, matrix, without=self._gone, planned=self._left)]
        planned = {*self._left, *(planned_losses(self._before.fabric, now.fabric) if found else ())}
        left = [*worse(self._matrix, matrix, without=self._gone, planned=planned, away=now.fabric.planned.nodes)]
        self._is_planned = left != found
        return left

    async def _unseen(self, since: float) -> str | None:
        """Return which nodes were not in sight all the time `since` then."""
        if not self._sight.is_complete(since):
            return self._sight.text(since) if self._sight.needs else "no node reports its maps"
        # the last report of an agent that has stopped counts as current for longer than the watch lasts
        _, errors = await ask(self._nodes, self._answering, ReadSetup())
        return f"no response from {some(in_order(errors))}" if errors else None


def _reporting(seen: Live) -> list[str]:
    return [node for node, column in seen.columns.items() if column.doubt is None]


class _Change:
    """A plan that `node` tries and writes."""

    def __init__(self, store: Store, nodes: Nodes, node: str, plan: Plan, tell: Tell, *, patience: float) -> None:
        self._patience = patience
        self._store = store
        self._nodes = nodes
        self._node = node
        self._plan = plan
        self._tell = tell
        #: The node has a trial that must end.
        self._tried = False
        #: Proxmox VE may have written something.
        self._wrote = False

    async def try_first(self, renames: Collection[Rename] | None) -> None:
        """Try the new settings on the node. A drop-in can add and change settings, but not remove any.

        It outranks all other files, so it has no alias except new ones that take effect.
        """
        old, new = (each.luns(self._node).wwids for each in (self._plan.before, self._plan.after))
        named = {each.wwid: each.after for each in renames or () if each.node == self._node}
        luns = {wwid: dict(values.items() - old.get(wwid, {}).items()) for wwid, values in new.items()}
        for wwid in () if renames is None else luns.keys() - named.keys():
            luns[wwid].pop("alias", None)
        changed = Configuration(wwids={wwid: values for wwid, values in luns.items() if values or wwid not in old})
        after = files.settings_of(changed, self._plan.after.overrides, self._node)
        if merged((after,)).items() <= merged((self._plan.before.drop_ins(None, self._node).baseline,)).items():
            return
        if len(after) > TEXT_LIMIT:
            raise Refused(f"the settings exceed {TEXT_LIMIT} characters and cannot be tried first; use `--no-canary`")
        await self._nodes.do(self._node, TrySettings(after, self._by_trial(named, after)))
        self._tried = True
        self._tell(Step(self._node, "tried the settings: multipathd and all maps work"))

    def _by_trial(self, named: Mapping[str, str], text: str) -> dict[str, str]:
        """Return the renames that the overrides can cause in a trial. An alias that ends lasts until the write."""
        aliased = self._plan.before.luns(self._node).aliases
        return {wwid: name for wwid, name in named.items() if wwid not in aliased and "user_friendly_names" in text}

    async def end_trial(self, *, waits: bool = False) -> str | None:
        """End the trial, if there is one. With `waits`, first wait for Proxmox VE, and return it if that is late."""
        if not self._tried:
            return None
        self._tried = False
        applied = (await patiently(lambda: self._nodes.do(self._node, EndTrial(waits)), self._patience)).applied
        if waits:
            self._tell(Step(self._node, "Proxmox VE applied them" if applied else _LATE, failed=not applied))
        return None if applied else f"Proxmox VE has not applied it on {self._node} yet"

    async def _read(self) -> Current:
        return await patiently(lambda: config_files.read(self._store), self._patience)

    async def write(self) -> None:
        """Write the plan."""
        await self._carry_out(self._plan.before, self._plan.after, self._plan.reverts)
        self._tell(Step(None, "Proxmox VE wrote the settings for all nodes"))

    async def _carry_out(self, current: Current, wanted: Current, reverts: int | None = None) -> bool:
        """Turn the current files into the wanted ones. Return whether they differ.

        Raises Conflict if another program changes them meanwhile.
        """
        changes = [*_changes(current, wanted)]
        if not changes:
            return False
        async with recorded(self._store, current.files, wanted.files, reverts=reverts):
            for change in changes:
                digest = current.overrides_digest if change.kind == "overrides" else current.digest
                had, self._wrote = self._wrote, True
                try:
                    await self._nodes.do(self._node, replace(change, digest=digest))
                except (Refused, Conflict):
                    self._wrote = had
                    raise
                current = await self._read()
        return True

    async def undo(self) -> None:
        """Undo what was written. Changes by others stay. Raises Stopped if that fails."""
        if not self._wrote:
            return
        before, after = self._plan.before, self._plan.after
        try:
            now = await self._read()
            former = record.undone(now.files, before.files, after.files)
            wanted = replace(now, content=former.content, overrides_content=former.overrides)
            if wanted.overrides != now.overrides and not wanted.overrides.isascii():
                with suppress(BadRequest):  # `pvesh` would turn each byte into a replacement character
                    wanted = replace(wanted, overrides_content=writable(wanted.overrides).encode())
            with written_by(comment="undid a change that failed"):
                was_written = await self._carry_out(now, wanted)
        except PathfleetError as error:
            raise Stopped(f"cannot undo the change: {error}; correct it in the web UI of Proxmox VE") from error
        # a `pvesh` that lost its executor can still write
        unsure = "no change was written yet; check `pathfleet config show` in a minute"
        self._tell(Step(None, "undid the change" if was_written else unsure))


_LATE: Final = "Proxmox VE has not applied them yet; see `systemctl status pvestatd`"


def _changes(before: Current, after: Current) -> Iterator[ChangeProxmox]:
    # overrides first: they may hide what an entry allows
    if before.overrides != after.overrides:
        yield ChangeProxmox("overrides", "set", values={"overrides": after.overrides} if after.overrides else {})
    entries = _entries(after)
    changes = [*proxmox_tasks.changes("wwid", _entries(before), entries)]
    if not changes and before.content != after.content:
        # Proxmox VE removes everything else when it writes an entry
        changes = [ChangeProxmox("wwid", "set", wwid, values) for wwid, values in [*entries.items()][:1]]
    yield from changes


def _for_multipathd(current: Current) -> object:
    """Return everything that Proxmox VE tells multipathd, on any node."""
    entries = _entries(current)
    for values in entries.values():
        values.pop("paths-expected", None)
    return entries, current.overrides


def _entries(current: Current) -> dict[str, dict[str, str]]:
    return {wwid: {**values} for wwid, values in current.luns().wwids.items()}
