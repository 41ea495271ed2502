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
    changes = await _changes(store)
    intended = (record.last_written(changes), *record.being_written(changes))
    return not any(files and not _has(files, name) for files in intended)


async def _has_rollout(store: Store) -> bool:
    """Return whether the rollout of the current files has begun, as it does after `config clear`."""
    roll, files = await rollout_state.read(store), await config_record.files(store)
    is_empty = configuration.parse(files.content.decode(errors="replace")).empty and not files.overrides.strip()
    return roll is not None and roll.digest == (None if is_empty else files.digest)


async def _changes(store: Store) -> Record:
    with suppress(Malformed):
        return await config_record.read(store)
    return Record()


def _has(files: Files, name: str) -> bool:
    return bool((files.content if name == configuration.FILE else files.overrides).strip())


async def of_configuration(store: Store, files: Files, *, is_applied: bool) -> str | None:
    """Return a file that the configuration `files` have lost. `is_applied`: this node has an earlier configuration."""
    expected = {*await _list(store)}
    if last := record.last_written(await _changes(store)):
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
    """Return the files that agents have found lost and that are not back, each with a node that has a copy."""
    lost = {}
    for name, holder in (await _list(store)).items():
        file = await store.read(name) if platform_of(store).can_read(name) else None
        if await is_gone(store, name, file.content if file else None):
            lost[name] = holder
    return lost


async def refuse_lost(store: Store, names: Collection[str]) -> None:
    """Raise Lost if one of these files is lost. `change_file` does that itself."""
    for name in await listed(store):
        if name in names:
            raise losses.Lost(name)


async def renew(store: Store, found: Mapping[str, str], *, without: Collection[str] = ()) -> None:
    """Add the `found` losses to the list. Remove the files that are back, and those `without`."""
    ended = {*without, *(await _list(store)).keys() - (await listed(store)).keys()}

    def change(content: bytes | None) -> bytes | None:
        lasting = {name: holder for name, holder in losses.salvage(content).items() if name not in ended}
        return losses.encode({**found, **lasting})

    await change_file(store, losses.FILE, change, form=losses.FORM)


async def put_back(store: Store, names: Collection[str], copies: Mapping[str, bytes]) -> None:
    """Replace lost files with a node's copies. Other files leave the list until a node with a copy adds them again."""
    for name in filter(copies.__contains__, names):
        file = await store.read(name)
        if await is_gone(store, name, file.content if file else None):
            async with config_record.noted(store, f"replaced lost {name} with the copy of {store.node}"):
                await store.swap(name, copies[name], file.revision if file else None)
    await renew(store, {}, without=names)
