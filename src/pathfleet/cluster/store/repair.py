"""Replace the lost, damaged and outdated files of the store with a node's copies, if no other node has newer ones."""

from __future__ import annotations

import time
from collections.abc import Mapping
from contextlib import nullcontext
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.store import losses, removals, store_files, tokens
from pathfleet.cluster.store.copies import Copies
from pathfleet.core.alerts import routes
from pathfleet.core.config import configuration, record
from pathfleet.core.fabric import windows
from pathfleet.core.report import notes
from pathfleet.core.storage import lun_file as storage_luns
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.use.guests import last_known
from pathfleet.core.wire.losses import Offer, checksum
from pathfleet.core.wire.removals import FILE as REMOVALS_FILE
from pathfleet.store import File, Store, keep_aside

_AFTER_REPAIR: Final = {
    storage_luns.FILE: "agents find the LUNs of each shared storage again, at the latest when it is in use",
    last_known.FILE: "the guests of forgotten nodes are unknown now; check these nodes before you free a volume",
    windows.FILE: "open maintenance windows are forgotten; start them again before anyone takes out another component",
    notes.FILE: "fabrics may have other letters now, also in open maintenance windows; see `pathfleet fabric list`",
    REMOVALS_FILE: "a restore can bring back removed notification targets now",
}
_TO_ACCEPT: Final = (
    "to use the files of the cluster store instead, first save them with `pathfleet store backup FILE`,"
    " and run `pathfleet store restore FILE` after this repair"
)


class Repaired(NamedTuple):
    """The new name of each damaged file that was `moved`, and the files that were `replaced` with a copy."""

    moved: Mapping[str, str] = {}
    replaced: tuple[str, ...] = ()


class _Faults(Struct, frozen=True):
    """The `files` that need a repair, None for a missing one. `lost` has a node with a copy for each of its files."""

    files: Mapping[str, File | None]
    damaged: tuple[str, ...]
    lost: Mapping[str, str]
    outdated: tuple[str, ...]
    offers: Mapping[str, Offer]

    def content(self, name: str) -> bytes | None:
        """Return what the store has."""
        file = self.files[name]
        return file.content if file else None

    def replacements(self, copies: Copies) -> dict[str, bytes]:
        """Return the new content of the files for which this node has one."""
        names = [name for name in self.files if name in copies.files or name in self.outdated]
        return {name: copies.stand_in(name, self.content(name)) for name in names}


async def _faults(store: Store) -> _Faults:
    # the files first: a write after this reading fails the swap
    stored = await store_files.read(store)
    damaged = tuple(name for name, file in stored.items() if store_files.is_damaged(name, file.content))
    lost = await losses.missing(store)
    offers = await losses.offers(store)
    outdated = tuple(name for name, offer in offers.items() if offer.is_outdated)
    return _Faults({name: stored.get(name) for name in (*damaged, *lost, *outdated)}, damaged, lost, outdated, offers)


def _plan(faults: _Faults, copies: Copies) -> ChangePlan:
    replacements = faults.replacements(copies)
    changes = [f"move {name} aside" for name in faults.damaged]
    warnings = []
    without_entries = []
    for name in faults.files:
        if name == tokens.FILE and name in faults.outdated:
            changes.append("keep only the tokens that both the cluster store and this node have")
        elif name in replacements and name != tokens.FILE:
            changes.append(f"replace {name} with this node's copy")
        elif name in faults.lost and name not in replacements:
            changes.append(f"report the loss of {name} only while a running agent has a copy")
            warnings.append(f"this node has no copy of {name}; run `pathfleet store repair` on {faults.lost[name]}")
        else:
            without_entries.append(name)
    if tokens.FILE in without_entries:
        changes.append("continue without tokens")
    warnings += [_AFTER_REPAIR[name] for name in without_entries if name in _AFTER_REPAIR]
    if gone := [name for name in without_entries if name in store_files.LASTING]:
        subjects = ", ".join(store_files.SUBJECTS.get(name, name) for name in gone)
        warnings.append(f"only an earlier backup has the lost {subjects}; restore it before you replace it")
    if faults.outdated:
        warnings.append(_TO_ACCEPT)
    return ChangePlan(
        changes=tuple(changes),
        warnings=tuple(warnings),
        dangers=_newer_elsewhere(faults, copies),
        question="Replace the files of the cluster store with this node's copies?" if faults.outdated else None,
        no_change=None if changes else "no file is lost or damaged",
        identity=tuple(checksum(faults.content(name)) for name in faults.outdated),
    )


def _newer_elsewhere(faults: _Faults, copies: Copies) -> tuple[str, ...]:
    """Return a danger for each node with newer copies than those that the repair would write."""
    names_by_node: dict[str, list[str]] = {}
    for name in faults.replacements(copies):
        if name == tokens.FILE and name not in faults.outdated:
            continue  # no copy brings tokens back
        offer = faults.offers.get(name)
        if offer and copies.is_behind(name, offer):
            names_by_node.setdefault(offer.node, []).append(name)
    return tuple(
        f"node {node} has a newer copy of {', '.join(names)}; run `pathfleet store repair` there"
        for node, names in names_by_node.items()
    )


async def repair(store: Store, consent: Consent, copies: Copies) -> Repaired:
    """Replace the faulty files with `copies`. Raises Conflict, StoreError, and what `Consent.allows` does."""
    faults = await _faults(store)
    if not consent.allows(_plan(faults, copies)):
        return Repaired()
    if consent.has_asked:
        faults = await _faults(store)
        consent.check(_plan(faults, copies))
    moved = {name: await keep_aside(store, name, faults.content(name) or b"") for name in faults.damaged}
    replacements = faults.replacements(copies)
    await _write(store, faults, {**dict.fromkeys(faults.damaged), **replacements})
    # a node that is off can have a newer copy, which it offers when it finds the age of this one
    used = {}
    for name, content in replacements.items():
        offer = copies.offer(store, name, content)
        used[name] = replace(offer, used=int(time.time()), replaced=checksum(faults.content(name)))
    await losses.offer(store, used)
    await losses.renew(store, {}, without=faults.lost)  # a node with a copy lists the others again
    return Repaired(moved, tuple(sorted(replacements.keys() - {tokens.FILE})))


async def _write(store: Store, faults: _Faults, contents: Mapping[str, bytes | None]) -> None:
    async def swap(name: str) -> None:
        file = faults.files[name]
        await store.swap(name, contents[name], file.revision if file else None)

    of_configuration = [name for name in losses.CONFIGURATION if contents.get(name) is not None]
    # the record first, because the others add to it
    for name in sorted(contents.keys() - {*of_configuration}, key=lambda name: (name != record.FILE, name)):
        async with nullcontext() if name == record.FILE else config_record.noted(store, _done(store, faults, name)):
            if name in faults.outdated:
                await _note_removals(store, name, faults.content(name), contents[name])
            await swap(name)
    if of_configuration:  # as one change of a command, so that a node with an older configuration applies it
        before = await config_record.files(store)
        after = record.Files(
            contents.get(configuration.FILE, before.content) or b"",
            contents.get(configuration.OVERRIDES_FILE, before.overrides) or b"",
        )
        text = "; ".join(_done(store, faults, name) for name in of_configuration)
        async with config_record.noted(store, text), config_record.recorded(store, before, after):
            for name in of_configuration:
                await swap(name)


def _done(store: Store, faults: _Faults, name: str) -> str:
    if name in faults.damaged:
        return f"moved damaged {name} aside"
    return f"replaced {'outdated' if name in faults.outdated else 'lost'} {name} with the copy of {store.node}"


async def _note_removals(store: Store, name: str, old: bytes | None, new: bytes | None) -> None:
    """List again the removals that an old store lacks, so that no restore undoes them."""
    for mark in _marks(name, old) - _marks(name, new):
        await removals.note(store, mark, "removed")


def _marks(name: str, content: bytes | None) -> set[str]:
    if name == tokens.FILE:
        return {tokens.mark(*entry) for entry in tokens.decode(content).items()}
    if name == routes.FILE:
        return {routes.mark(*entry) for entry in routes.decode(content).items()}
    return set()
