"""Tell a lost file of the store from one that an admin has emptied. Each function raises StoreError."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import suppress
from typing import Final

from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config import rollout_state
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.core.config import configuration, record
from pathfleet.core.config.record import Files, Record
from pathfleet.core.wire import losses
from pathfleet.core.wire.losses import Offer
from pathfleet.errors import Malformed
from pathfleet.store import Store, change_file

CONFIGURATION: Final = (configuration.OVERRIDES_FILE, configuration.FILE)


async def is_gone(store: Store, name: str, content: bytes | None) -> bool:
    """Return whether a file with this content is missing or empty, and no command has left it so."""
    if name not in CONFIGURATION:
        return not content
    if content and content.strip():
        return False
    if await proxmox.configures(store):  # its own commands record nothing
        return False
    if await _has_rollout(store):
        return False
    changes = await changes_of(store)
    intended = (record.last_written(changes), *record.being_written(changes))
    return not any(files and not _has(files, name) for files in intended)


async def _has_rollout(store: Store) -> bool:
    """Return whether the rollout of the current files has begun, as it does after `config clear`."""
    roll, files = await rollout_state.read(store), await config_record.files(store)
    is_empty = configuration.parse(files.content.decode(errors="replace")).empty and not files.overrides.strip()
    return roll is not None and roll.digest == (None if is_empty else files.digest)


async def changes_of(store: Store) -> Record:
    """Return the record of changes. A damaged one has none."""
    with suppress(Malformed):
        return await config_record.read(store)
    return Record()


def _has(files: Files, name: str) -> bool:
    return bool((files.content if name == configuration.FILE else files.overrides).strip())


async def of_configuration(store: Store, files: Files, *, is_applied: bool) -> str | None:
    """Return a file that the configuration `files` have lost. `is_applied`: this node has an earlier configuration."""
    expected = {*await _list(store)}
    if last := record.last_written(await changes_of(store)):
        expected.update(name for name in CONFIGURATION if _has(last, name))
    lacking = [name for name in CONFIGURATION if not _has(files, name)]
    if is_applied and len(lacking) == len(CONFIGURATION):
        expected.add(configuration.FILE)
    for name in reversed(lacking):
        if name in expected and await is_gone(store, name, None):
            return name
    return None


async def _list(store: Store) -> dict[str, str]:
    file = await store.read(losses.FILE)
    return losses.salvage(file.content if file else None)


async def listed(store: Store) -> dict[str, str]:
    """Return the files that agents have found lost or outdated, each with a node that has a copy."""
    return await missing(store) | await outdated(store)


async def missing(store: Store) -> dict[str, str]:
    """Return the files that agents have found lost and that are not back, each with a node that has a copy."""
    lost = {}
    for name, holder in (await _list(store)).items():
        file = await store.read(name) if platform_of(store).can_read(name) else None
        if await is_gone(store, name, file.content if file else None):
            lost[name] = holder
    return lost


async def refuse_lost(store: Store, names: Collection[str]) -> None:
    """Raise Lost if one of these files is lost or outdated. `change_file` does that itself."""
    await refuse_outdated(store, names)
    await refuse_missing(store, names)


async def refuse_missing(store: Store, names: Collection[str]) -> None:
    """Raise Lost if one of these files is lost."""
    for name in await missing(store):
        if name in names:
            raise losses.Lost(name)


async def refuse_outdated(store: Store, names: Collection[str]) -> None:
    """Raise Lost if one of these files is outdated."""
    for name in await outdated(store):
        if name in names:
            raise losses.Lost(name, is_outdated=True)


async def renew(store: Store, found: Mapping[str, str], *, without: Collection[str] = ()) -> None:
    """Add the `found` losses to the list. Remove the files that are back, and those `without`."""
    ended = {*without, *(await _list(store)).keys() - (await missing(store)).keys()}

    def change(content: bytes | None) -> bytes | None:
        lasting = {name: holder for name, holder in losses.salvage(content).items() if name not in ended}
        return losses.encode({**found, **lasting})

    await change_file(store, losses.FILE, change, form=losses.FORM)


async def outdated(store: Store) -> dict[str, str]:
    """Return the files that are older than a node's copy, each with the node that has the newest."""
    offered = {name: offer for name, offer in (await _offers(store)).items() if offer.is_outdated}
    return {name: offer.node for name, offer in (await _current(store, offered)).items()}


async def offers(store: Store) -> dict[str, Offer]:
    """Return the newest copy of each file that is lost, damaged or outdated, or that a repair has written."""
    return await _current(store, await _offers(store))


async def _offers(store: Store) -> dict[str, Offer]:
    file = await store.read(losses.OFFERS_FILE)
    return losses.salvage_offers(file.content if file else None)


async def _current(store: Store, offered: Mapping[str, Offer]) -> dict[str, Offer]:
    """Return the offers whose files have not changed since."""
    current = {}
    for name, offer in offered.items():
        if platform_of(store).can_read(name):
            file = await store.read(name)
            if offer.stored != losses.checksum(file.content if file else None):
                continue
        current[name] = offer
    return current


async def offer(store: Store, own: Mapping[str, Offer]) -> None:
    """List a node's copies, unless another node has newer ones. Remove the offers whose files have changed."""
    earlier = await _offers(store)
    current = await _current(store, earlier)
    ended = {name: offer for name, offer in earlier.items() if name not in current}
    own = await _current(store, own)

    def change(content: bytes | None) -> bytes | None:
        newest = {name: offer for name, offer in losses.salvage_offers(content).items() if offer != ended.get(name)}
        for name, new in own.items():
            if name not in newest or new.used is not None or new.outranks(newest[name]):
                newest[name] = new
        return losses.encode_offers(newest)

    await change_file(store, losses.OFFERS_FILE, change, form=losses.OFFERS_FORM)
