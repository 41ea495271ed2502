"""Who writes a change of the configuration and brings it to the nodes: pathfleet, or Proxmox VE."""

from __future__ import annotations

from collections.abc import AsyncIterator, Collection, Mapping
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Stopped, Tell
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.config.review import Review
from pathfleet.cluster.fabric import notes
from pathfleet.cluster.platform import proxmox, proxmox_change
from pathfleet.cluster.storage.unfinished_work import tracked
from pathfleet.cluster.view import live
from pathfleet.core.config import effects
from pathfleet.core.config.effects import Configured, Effects
from pathfleet.core.config.node_setup import Setup
from pathfleet.core.config.renames import Confirmed, Rename
from pathfleet.core.config.retired import is_allowed
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.errors import Conflict, LockBusy, Refused
from pathfleet.store import Store

_WITHOUT_PROXMOX: Final = "Proxmox VE does not report there, and needs version 9.3 or later to apply this change"
#: After these errors, the notes of a plan are not written.
_LEAVE_NOTES: Final = (Refused, Conflict, LockBusy, Stopped, proxmox_change.Unwatched)


class Writer:
    """Writes a plan to the store, from where the executors roll it out."""

    #: A map keeps its name until its new one is confirmed. Otherwise even nodes that do not respond rename it.
    can_keep_names = True
    #: The warning about renames that are not confirmed.
    without_confirmation = "maps keep their names, because `renames` does not confirm new ones"

    def __init__(self, plan: Plan) -> None:
        self._plan = plan
        self._work = Work("configure", {"DIGEST": plan.after.files.digest[:12]})

    async def unable_nodes(self, _store: Store) -> dict[str, str]:
        """Return the online nodes that will not apply the change, each with the reason. Raises StoreError."""
        return {}

    def effects(self, setups: Mapping[str, Setup], confirmed: Confirmed, naming: str | None) -> dict[str, Effects]:
        """Return the effects on each node. `confirmed` are earlier renames, `naming` is a LUN that gets its alias."""
        plan = self._plan
        versions = {setup.version for setup in setups.values()}
        before = {version: configured(plan.before, version) for version in versions}
        after = {version: configured(plan.after, version) for version in versions}
        allowed = plan.after.configuration
        added = allowed.wwids.keys() - plan.before.configuration.wwids.keys()
        by_node = {}
        for node, setup in setups.items():
            # the new LUNs whose `nodes` leave this node out
            of_others = frozenset(wwid for wwid in added if not is_allowed(allowed, wwid, node))
            wanted = replace(after[setup.version], of_others=of_others)
            names = confirmed.get(node, {})
            by_node[node] = effects.of(setup, before[setup.version], wanted, confirmed=names, naming=naming)
        return by_node

    def implied_renames(self, _renames: Collection[Rename], _silent: Collection[str]) -> tuple[Rename, ...]:
        """Return those renames that need no confirmation. `silent` are the nodes that did not respond."""
        return ()

    async def write(
        self,
        store: Store,
        _nodes: Nodes,
        _review: Review,
        _tell: Tell,
        *,
        no_canary: bool = False,
        confirmed: Collection[Rename] = (),
    ) -> None:
        """Write the plan, whose effects were reviewed. `confirmed` are the maps that may get another name.

        Raises Conflict if a file has changed since the plan was made; StoreError.
        """
        before, after = self._plan.before.files, self._plan.after.files
        changes_at_most_one_file = before.content == after.content or before.overrides == after.overrides
        # A single write cannot stop halfway, and needs no entry of unfinished work. The notes of a loaded file, such
        # as the names of SAN parts, are a write of their own. With them, a change is atomic only if no file changes.
        is_atomic = before == after if self._plan.notes else changes_at_most_one_file
        async with self._then_notes(store, tracked(store, self._work, is_atomic=is_atomic)):
            await config_files.write(store, self._plan, no_canary=no_canary, confirmed=confirmed)

    @asynccontextmanager
    async def _then_notes(self, store: Store, work: AbstractAsyncContextManager[None]) -> AsyncIterator[None]:
        """Run the body, which writes the files, and then save the names and other notes of a loaded file, if any.

        `work` tracks both as unfinished work. Raises Conflict or Refused before the body if the notes cannot be
        written.
        """
        change = self._plan.notes
        if change is None:
            async with work:
                yield
            return
        seen = await live.look(store)
        await notes.edit_by_admin(store, seen, change.edit, Consent(dry_run=True))  # only to see whether it raises
        # without this entry, the history would call a load finished that was killed before its notes
        entry = noted(store, f"loaded from a file: {some(change.plan.changes)}", rejections=_LEAVE_NOTES)
        async with entry, work:
            yield
            await notes.change(store, seen.fabric, change.edit)


class _ProxmoxWriter(Writer):
    """Gives a plan to Proxmox VE, which applies it on all nodes at once."""

    can_keep_names = False
    without_confirmation = "Proxmox VE renames maps without a confirmation"

    async def unable_nodes(self, store: Store) -> dict[str, str]:
        return dict.fromkeys(await proxmox.older_nodes(store), _WITHOUT_PROXMOX)

    def effects(self, setups: Mapping[str, Setup], _confirmed: Confirmed, _naming: str | None) -> dict[str, Effects]:
        before, after = self._plan.before, self._plan.after
        return {
            node: effects.of_proxmox(setup, configured(before, None, node), configured(after, None, node))
            for node, setup in setups.items()
        }

    def implied_renames(self, renames: Collection[Rename], silent: Collection[str]) -> tuple[Rename, ...]:
        """Return the renames that need no confirmation: on silent nodes, and those caused only by new `nodes`."""
        old, new = self._plan.before.luns().wwids, self._plan.after.luns().wwids

        def changes(wwid: str, name: str) -> bool:
            return old.get(wwid, {}).get(name) != new.get(wwid, {}).get(name)

        renamed = {rename.wwid for rename in renames}
        moved = {wwid for wwid in renamed if changes(wwid, "nodes") and not changes(wwid, "alias")}
        return tuple(rename for rename in renames if rename.node in silent or rename.wwid in moved)

    async def write(
        self,
        store: Store,
        nodes: Nodes,
        review: Review,
        tell: Tell,
        *,
        no_canary: bool = False,
        confirmed: Collection[Rename] = (),
    ) -> None:
        """Also raises Refused for a rename that is neither confirmed nor implied, and as `proxmox_change.write`."""
        if missing := unconfirmed(review, (*confirmed, *review.implied)):
            raise Refused(
                f"nothing was changed, because Proxmox VE would rename maps ({listed(missing)}); confirm these renames"
            )
        async with self._then_notes(store, tracked(store, self._work, ends=(proxmox_change.Unwatched,))):
            if self._plan.changes or review.renames:
                await proxmox_change.write(store, nodes, self._plan, tell, no_canary=no_canary, renames=review.renames)


def writer_of(plan: Plan) -> Writer:
    """Return the writer for the form in which the files of a plan were read."""
    return _ProxmoxWriter(plan) if plan.before.proxmox_configures else Writer(plan)


def configured(files: Current, version: str | None, node: str | None = None) -> Configured:
    """Return what these files give a node with this version of multipath-tools."""
    return Configured(files.drop_ins(version, node), frozenset(files.luns(node).wwids))


def unconfirmed(review: Review, confirmed: Collection[Rename]) -> list[Rename]:
    """Return the renames of a review that are not among the confirmed ones."""
    # a confirmation through the API does not repeat the users of the map
    given = {replace(rename, used_by=(), needed_by=()) for rename in confirmed}
    return [rename for rename in review.renames if replace(rename, used_by=(), needed_by=()) not in given]


def listed(renames: Collection[Rename]) -> str:
    """Return the first of these maps with their nodes."""
    return some([f"{rename.before} on {rename.node}" for rename in renames])
