"""All files of the store: what they contain, and whether they are damaged."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from contextlib import nullcontext, suppress
from typing import Any, Final, NamedTuple

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.store import losses as lost_files
from pathfleet.cluster.store import tokens
from pathfleet.core.alerts import deliveries, routes
from pathfleet.core.alerts import record as alerts
from pathfleet.core.config import configuration, record, renames
from pathfleet.core.config.rollout import stages
from pathfleet.core.doctor import mutes
from pathfleet.core.fabric import windows
from pathfleet.core.history import actions
from pathfleet.core.report import notes
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.core.storage import storagecfg, unfinished_work
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.wire import losses, removals
from pathfleet.errors import Malformed
from pathfleet.store import File, Store, keep_aside
from pathfleet.store.common.extras import extras
from pathfleet.stored import Form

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
)
#: Every node checks these after each change. The two lists are large, and the next entry replaces a damaged one.
WATCHED: Final = tuple(name for name in ALL if name not in (deliveries.FILE, actions.FILE))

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
}

_AFTER_REPAIR: Final = {
    storage_luns.FILE: "agents find the LUNs of each shared storage again, at the latest when it is in use",
    last_known.FILE: "the guests of forgotten nodes are unknown now; check these nodes before you free a volume",
    windows.FILE: "open maintenance windows are forgotten; start them again before anyone takes out another component",
    notes.FILE: "fabrics may have other letters now, also in open maintenance windows; see `pathfleet fabric list`",
    removals.FILE: "a restore can bring back removed notification targets now",
}


class Repaired(NamedTuple):
    """The new name of each damaged file that was `moved`, and the files that were `replaced` with a copy."""

    moved: Mapping[str, str] = {}
    replaced: tuple[str, ...] = ()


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


async def read(store: Store, names: tuple[str, ...] = ALL) -> dict[str, File]:
    """Return the files that exist. Raises StoreError."""
    return await extras(store).read_each(names)


async def damaged(store: Store, names: tuple[str, ...] = ALL) -> dict[str, File]:
    """Return the damaged files. Raises StoreError."""
    return {name: file for name, file in (await read(store, names)).items() if is_damaged(name, file.content)}


def _plan_repair(damaged_names: Collection[str], lost: Mapping[str, str], copies: Mapping[str, bytes]) -> ChangePlan:
    changes = [f"move {name} aside" for name in damaged_names]
    warnings = []
    without_entries = []
    for name in dict.fromkeys((*damaged_names, *lost)):
        if name in copies and name != tokens.FILE:
            changes.append(f"replace {name} with this node's copy")
        elif name in lost and name not in copies:
            changes.append(f"report the loss of {name} only while a running agent has a copy")
            warnings.append(f"this node has no copy of {name}; run `pathfleet store repair` on {lost[name]}")
        else:
            without_entries.append(name)
    if tokens.FILE in without_entries:
        changes.append("continue without tokens")
    warnings += [_AFTER_REPAIR[name] for name in without_entries if name in _AFTER_REPAIR]
    if gone := [name for name in without_entries if name in LASTING]:
        subjects = ", ".join(SUBJECTS.get(name, name) for name in gone)
        warnings.append(f"only an earlier backup has the lost {subjects}; restore it before you replace it")
    no_change = None if changes else "no file is lost or damaged"
    return ChangePlan(changes=tuple(changes), warnings=tuple(warnings), no_change=no_change)


async def repair(store: Store, consent: Consent, copies: Mapping[str, bytes]) -> Repaired:
    """Replace damaged and lost files with `copies`. Raises StoreError."""
    files = await damaged(store)
    lost = await lost_files.listed(store)
    if not consent.allows(_plan_repair(files, lost, copies)):
        return Repaired()
    moved = {}
    # the record first, because the others add to it
    for name, file in sorted(files.items(), key=lambda each: each[0] != record.FILE):
        async with nullcontext() if name == record.FILE else config_record.noted(store, f"moved damaged {name} aside"):
            moved[name] = await keep_aside(store, name, file.content)
            await store.swap(name, copies.get(name), file.revision)
    await lost_files.put_back(store, lost, copies)
    return Repaired(moved, tuple(sorted({*files, *lost}.intersection(copies) - {tokens.FILE})))
