"""All files of the store: what they contain, and whether they are damaged.

A new file needs a `Form` of `stored.py` and an entry here. If nodes keep copies of it, add it to
`core/wire/losses.py`. If the agent writes it on Proxmox VE, allow that in `executor/platform/store_work.py`.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Any, Final

from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store import tokens
from pathfleet.core.alerts import deliveries, routes
from pathfleet.core.alerts import record as alerts
from pathfleet.core.config import configuration, record, renames
from pathfleet.core.config.rollout import stages
from pathfleet.core.doctor import actions, mutes
from pathfleet.core.fabric import windows
from pathfleet.core.report import notes
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.core.storage import storagecfg, unfinished_work
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.wire import losses, removals
from pathfleet.errors import Malformed
from pathfleet.store import File, Store
from pathfleet.store.common.extras import extras
from pathfleet.stored import HA_FILE, Form

#: What the files that an admin changes are called.
SUBJECTS: Final = {
    configuration.FILE: "configuration",
    configuration.OVERRIDES_FILE: "overrides",
    storagecfg.FILE: "storages",
    tokens.FILE: "tokens",
    routes.FILE: "notification targets",
    mutes.FILE: "mutes",
}
#: The files of a backup.
LASTING: Final = (*SUBJECTS, record.FILE, notes.FILE)
#: Restored later, the others would skip a canary, rename maps, repeat messages or bring back removed tokens.
ALL: Final = (
    *LASTING,
    stages.FILE,
    renames.FILE,
    alerts.FILE,
    windows.FILE,
    forgotten.FILE,
    unfinished_work.FILE,
    last_known.FILE,
    storage_luns.FILE,
    deliveries.FILE,
    actions.FILE,
    removals.FILE,
    losses.FILE,
    losses.OFFERS_FILE,
)
#: All that pathfleet writes. Agents cannot read the last one, so no check covers it.
WRITTEN: Final = (*ALL, HA_FILE)
#: Every node checks these after each change. The two lists are large, and the next entry replaces a damaged one.
#: The record is read first, so that the other files have all of its finished changes.
WATCHED: Final = (record.FILE, *(name for name in ALL if name not in (record.FILE, deliveries.FILE, actions.FILE)))

#: Files that people edit have no form: they can be empty, and have errors by line.
FORMS: Final[Mapping[str, Form[Any]]] = {
    each.FILE: each.FORM
    for each in (
        tokens,
        routes,
        mutes,
        record,
        notes,
        stages,
        renames,
        alerts,
        windows,
        forgotten,
        unfinished_work,
        last_known,
        storage_luns,
        deliveries,
        actions,
        removals,
        losses,
    )
} | {losses.OFFERS_FILE: losses.OFFERS_FORM}


def is_damaged(name: str, content: bytes) -> bool:
    """Return whether no release can decode a file. A text with valid entries has only errors by line."""
    if name == storagecfg.FILE:
        storages = storagecfg.parse(content.decode(errors="replace"))
        return bool(storages.problems) and not storages.storages
    if name == configuration.FILE:
        configured = configuration.parse(content.decode(errors="replace"))
        return bool(configured.problems) and configured.empty
    if name == configuration.OVERRIDES_FILE:  # multipathd ignores unknown text
        return b"\0" in content
    return name in FORMS and FORMS[name].is_damaged(content)


def is_later(name: str, content: bytes) -> bool:
    """Return whether a later release wrote a file."""
    return name in FORMS and FORMS[name].is_later(content)


def has_entries(name: str, content: bytes) -> bool:
    """Return whether the loss of a file that admins fill would matter."""
    with suppress(Malformed):
        if name == windows.FILE:
            return any(window.ended is None for window in windows.decode(content))
        if name in FORMS:
            return FORMS[name].read(content) != FORMS[name].read(losses.BLANK[name])
    return bool(content.strip())


async def is_of_proxmox(store: Store, name: str) -> bool:
    """Return whether Proxmox VE changes a file without a record, and obeys it whatever its age."""
    if name == storagecfg.FILE:
        return platform_of(store).owns_storages
    return name in (configuration.FILE, configuration.OVERRIDES_FILE) and await proxmox.configures(store)


async def own_names(store: Store) -> list[str]:
    """Return the files in the store that only pathfleet uses, with the copies of damaged ones. Raises StoreError."""
    names = [name for name in await store.file_names() if name.partition(".damaged-")[0] in WRITTEN]
    return [name for name in sorted(names) if not await is_of_proxmox(store, name)]


async def read(store: Store, names: tuple[str, ...] = ALL) -> dict[str, File]:
    """Return the files that exist. Raises StoreError."""
    return await extras(store).read_each(names)


async def damaged(store: Store, names: tuple[str, ...] = ALL) -> dict[str, File]:
    """Return the damaged files. Raises StoreError."""
    return {name: file for name, file in (await read(store, names)).items() if is_damaged(name, file.content)}
