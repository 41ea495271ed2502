"""Read, plan and write the cluster configuration: `multipath.cfg` and `multipath-overrides.conf` in the store.

Each file has its own digest and lock. A plan shows a change and rejects what multipathd cannot use. `write` writes it
unless a file has changed since. A cleared file stays in the store, empty, because a missing one means a lost store.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Mapping
from contextlib import AsyncExitStack

from msgspec.structs import replace

from pathfleet.cluster.config import namespaces, rollout_state
from pathfleet.cluster.config.plan import Current, Edit, Plan, Published, examined
from pathfleet.cluster.config.record import recorded
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.platform.proxmox_files import ProxmoxFiles
from pathfleet.cluster.store import losses
from pathfleet.core.config import configuration, renames
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.core.config.record import Files
from pathfleet.core.config.renames import Rename
from pathfleet.core.report import node
from pathfleet.core.report import proxmox as proxmox_report
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text.typed_names import UnknownLun, lun_hint
from pathfleet.core.text.words import SHORT_DIGEST
from pathfleet.errors import Conflict, Malformed
from pathfleet.store import File, Store
from pathfleet.store.common.extras import extras, values_with


async def read(store: Store) -> Current:
    """Return both files, in the form of the software that applies them. Raises StoreError."""
    file, overrides = await store.read(FILE), await store.read(OVERRIDES_FILE)
    form = ProxmoxFiles if await proxmox.configures(store) else Current
    return form(_content(file), _content(overrides), _revision(file), _revision(overrides))


async def read_to_show(store: Store) -> Current:
    """Return both files, unless one only looks empty. Raises Lost, StoreError."""
    await losses.refuse_lost(store, losses.CONFIGURATION)
    return await read(store)


async def published(store: Store) -> Published:
    """Return the reports of all nodes about themselves, None for an invalid one. Raises StoreError."""
    known: Published = {}
    for name, value in sorted((await values_with(store, node.KEY)).items()):
        try:
            known[name] = node.decode(value)
        except Malformed:
            known[name] = None
    return known


async def plan(store: Store, edit: Edit, *, digest: str | None = None) -> Plan:
    """Return a planned edit of multipath.cfg. `digest` is that of the file that the client has read.

    Raises Conflict if the file has another digest, BadRequest for an alias that the overrides give to another LUN,
    Unread for a property that a member does not support, Refused for one that Proxmox VE does not support, and what
    `edit` raises; StoreError.
    """
    before = await read(store)
    refuse_stale(FILE, before.digest, digest)
    try:
        after = before.edited(edit)
    except UnknownLun as error:
        await _refuse_label(store, error.text)
        raise
    return await _examined(store, before, after)


async def plan_overrides(store: Store, text: str, *, digest: str | None = None) -> Plan:
    """Return a planned change of the overrides, without trailing spaces. Raises BadOverrides, Conflict, StoreError."""
    before = await read(store)
    refuse_stale(OVERRIDES_FILE, before.overrides_digest, digest)
    return await _examined(store, before, before.with_overrides(text), strict=True)


async def plan_both(store: Store, before: Current, text: str, overrides: str) -> Plan:
    """Return a planned change of both files from `before`. Raises BadOverrides, Unread, StoreError."""
    return await _examined(store, before, before.with_both(text, overrides), strict=True)


async def plan_files(store: Store, before: Current, files: Files, *, digest: str | None = None) -> Plan:
    """Return a planned change to earlier files. `digest` is the combined one that the client has read.

    Raises Conflict, BadOverrides, Unread, StoreError.
    """
    refuse_stale("the configuration", before.combined_digest, digest)
    after = before.with_files(files)
    return await _examined(store, before, after, strict=before.overrides_content != files.overrides)


async def _examined(store: Store, before: Current, after: Current, *, strict: bool = False) -> Plan:
    """Return the plan from `before` to `after`, with its warnings and dangers.

    With `strict`, an error in the overrides raises BadOverrides. Otherwise it is a warning.
    """
    await namespaces.refuse_properties(store, before.configuration, after.configuration)
    planned = await asyncio.to_thread(examined, before, after, await published(store), strict=strict)
    return replace(planned, dangers=await dangers_of(store, before, after))


async def plan_removal(store: Store, name: str, *, digest: str | None = None) -> Plan:
    """Return the planned removal of a LUN, given its WWID or alias. Raises NotFound for a label, Conflict."""
    before = await read(store)
    configured = before.configuration
    if configured.wwid_of(name) not in configured.wwids:
        await _refuse_label(store, name)
        hint = lun_hint(name, configured.names)
        return Plan(before, before, no_change=f"the allowlist has no LUN with the WWID or alias {name[:127]!r}{hint}")
    return await plan(store, lambda text: configuration.remove_wwid(text, name), digest=digest)


async def _refuse_label(store: Store, name: str) -> None:
    """Raise NotFound if the name is only the label of a LUN, which does not work for changes."""
    from pathfleet.cluster.view import live  # noqa: PLC0415 - only a name that is not configured needs the view
    from pathfleet.core.fabric.answers.lookup import refuse_label  # noqa: PLC0415

    refuse_label(name, (await live.look(store)).labels)


async def plan_clear(store: Store, *, digest: str | None = None) -> Plan:
    """Return a plan to empty both files. `digest` is the combined one. Raises Conflict, Refused, StoreError."""
    if await proxmox.configures(store):
        raise proxmox.ManagedByProxmox(
            "nothing was changed: the LUNs and the custom configuration belong to Proxmox VE, which also applies them"
            " without pathfleet; to remove one LUN, use `pathfleet config lun remove WWID`"
        )
    before = await read(store)
    refuse_stale("the configuration", before.combined_digest, digest)
    after = replace(before, content=b"", overrides_content=b"")
    dangers = await storages_losing_luns(store, before, after)
    return Plan(
        before,
        after,
        creates=before.revision is None or await losses.is_gone(store, FILE, before.content),
        dangers=dangers,
        always_asks=True,
        no_change="the cluster store has no configuration",
    )


async def dangers_of(store: Store, before: Current, after: Current, kept: Collection[str] = ()) -> tuple[str, ...]:
    """Return the dangers of a new allowlist: a storage loses its LUN, or the disk of a plug-in gets an entry.

    The LUNs in `kept` have maps without an entry, so their removal is harmless. Raises StoreError.
    """
    from pathfleet.cluster.view import live  # noqa: PLC0415 - commands that only read the files need no view

    dangers = await storages_losing_luns(store, before, after, kept)
    if added := after.configuration.wwids.keys() - before.configuration.wwids.keys():
        demand = (await live.look(store)).view.examined(time.time()).demand
        dangers += tuple(
            f"LUN {wwid} is a disk of a storage plug-in; with an entry, it would be missing after its guest moves"
            for wwid in sorted(filter(demand.is_of_plugin, added))
        )
    return dangers


async def storages_losing_luns(
    store: Store, before: Current, after: Current, kept: Collection[str] = ()
) -> tuple[str, ...]:
    """Return the danger for each storage whose LUN a change removes from the allowlist. Raises StoreError."""
    removed = before.configuration.wwids.keys() - after.configuration.wwids.keys() - {*kept}
    used = await users(store) if removed else {}
    return tuple(
        f"storage {', '.join(used[wwid])} uses LUN {wwid}, which would lose its settings or its map;"
        " remove the storage first"
        for wwid in sorted(removed)
        if used.get(wwid)
    )


async def users(store: Store) -> dict[str, list[str]]:
    """Return the storages on each LUN, also those whose volume group Proxmox VE found there. Raises StoreError."""
    by_lun = await consumers(store)
    known = (await storages(store)).values()
    if extras(store).may_have_proxmox:
        for wwid, group in proxmox_report.groups(await store.all_values()):
            names = by_lun.setdefault(wwid, [])
            names += [storage.id for storage in known if storage.vgname == group and storage.id not in names]
    return by_lun


async def consumers(store: Store) -> dict[str, list[str]]:
    """Return the storages that name each LUN as their base, including disabled ones. Raises StoreError."""
    known = await storages(store)
    by_lun: dict[str, list[str]] = {}
    for storage in known.values():
        if wwid := storagecfg.lun_below(known, storage.base):
            by_lun.setdefault(wwid, []).append(storage.id)
    return by_lun


async def storages(store: Store) -> Mapping[str, Storage]:
    """Return the storages by name. Raises StoreError."""
    return storagecfg.parse(_content(await store.read(storagecfg.FILE)).decode(errors="replace")).storages


async def write(store: Store, planned: Plan, *, no_canary: bool = False, confirmed: Collection[Rename] = ()) -> None:
    """Write a plan and start its rollout, without a canary node if `no_canary`.

    `confirmed` are the maps that get their configured names; all others keep the old ones. Raises Conflict if a file
    has changed since the plan was made, and then writes nothing; StoreError.
    """
    await proxmox.refuse(store)
    before, after = planned.before, planned.after
    changed: dict[str, tuple[bytes, str | None]] = {}
    # the overrides first: they may hide what the other file allows
    if before.overrides_content != after.overrides_content:
        changed[OVERRIDES_FILE] = after.overrides_content, before.overrides_revision
    if before.content != after.content or planned.creates:
        changed[FILE] = after.content, before.revision
    async with AsyncExitStack() as locks:
        for name in (*changed, *([renames.FILE] if confirmed else [])):
            await locks.enter_async_context(store.lock(name))
        # the first write detects its own conflict, but the others must not fail after it
        later_files = list(changed) if confirmed else list(changed)[1:]  # confirmed renames are written first
        await _refuse_changed(store, {name: changed[name][1] for name in later_files})
        if confirmed or FILE in changed:  # the confirmations of an alias that changes must end
            await rollout_state.confirm(store, confirmed, after.configuration.aliases)
        async with recorded(store, before.files, after.files, reverts=planned.reverts):
            for name, (content, revision) in changed.items():
                try:
                    await store.swap(name, content, revision)
                except Conflict as error:
                    raise _conflict(name) from error
    if not changed:
        return
    # another client may have written the file that this plan does not change
    if FILE not in changed:
        after = replace(after, content=_content(await store.read(FILE)))
    elif OVERRIDES_FILE not in changed:
        after = replace(after, overrides_content=_content(await store.read(OVERRIDES_FILE)))
    # last, because nodes that find new files without it use a canary node, which is always safe
    await rollout_state.begin(store, after.wanted_digest, no_canary=no_canary)


async def _refuse_changed(store: Store, revisions: Mapping[str, str | None]) -> None:
    """Raise Conflict if one of these files no longer has its revision."""
    for name, revision in revisions.items():
        if _revision(await store.read(name)) != revision:
            raise _conflict(name)


def refuse_stale(name: str, digest: str, expected: str | None) -> None:
    """Raise Conflict if the client has read another digest of `name`."""
    if expected is None:
        return
    if len(expected) == SHORT_DIGEST:
        digest = digest[:SHORT_DIGEST]
    if expected != digest:
        raise _conflict(name, f": its digest is {digest}, not {expected}")


def _conflict(name: str, why: str = "") -> Conflict:
    return Conflict.advising(
        f"{name} has changed since it was read{why}; nothing was written", "read it again, merge and retry"
    )


def _content(file: File | None) -> bytes:
    return file.content if file else b""


def _revision(file: File | None) -> str | None:
    return file.revision if file else None
