"""Restore a backup. A plan has only what differs from the store, so a second run completes an interrupted one."""

from __future__ import annotations

import difflib
from collections.abc import Callable, Iterator, Mapping, Sequence
from time import gmtime, strftime
from typing import Final, TypeVar

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Tell
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config.author import written_by
from pathfleet.cluster.config.effects import Changed, preview
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.cluster.config.writers import writer_of
from pathfleet.cluster.doctor.mute_file import decoded_mutes
from pathfleet.cluster.fabric import notes as fabric_notes
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage import unfinished_work
from pathfleet.cluster.storage.bad_time import BadTime, cautions
from pathfleet.cluster.storage.stranding import combined, find_harm
from pathfleet.cluster.store import losses, removals, store_files, tokens
from pathfleet.cluster.store.backup import Backup
from pathfleet.cluster.view import live
from pathfleet.core.alerts import routes
from pathfleet.core.config import configuration, proxmox, record
from pathfleet.core.doctor import mutes
from pathfleet.core.report import notes
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.wire.losses import BLANK
from pathfleet.core.wire.removals import State
from pathfleet.errors import Busy, Conflict
from pathfleet.store import File, Store, aside_name, checked_content, keep_aside

_CONFIGURATION: Final = (configuration.FILE, configuration.OVERRIDES_FILE)
#: The entries of files whose text has secrets or is hard to read, by a label for the difference.
_ENTRIES: Final[Mapping[str, Callable[[bytes | None], Mapping[str, object]]]] = {
    tokens.FILE: lambda content: {
        f"token {name} ({each.role})": each for name, each in tokens.decode(content).items()
    },
    routes.FILE: lambda content: {
        f"notification target {name} ({each.target})": each for name, each in routes.decode(content).items()
    },
    mutes.FILE: lambda content: {
        f"mute {each.code} ({each.subject or 'all'})": each for each in decoded_mutes(content)
    },
    record.FILE: lambda content: {f"{len(record.decode(content).changes)} recorded changes": None} if content else {},
}
_Entry = TypeVar("_Entry")


class Replacement(Struct, frozen=True):
    """A file of the store and its content in the backup."""

    name: str
    before: File | None
    after: bytes | None

    @property
    def damaged(self) -> bytes | None:
        """The current content if it is damaged."""
        return self.before.content if self.before and store_files.is_damaged(self.name, self.before.content) else None

    @property
    def readable(self) -> bytes | None:
        """The current content unless it is damaged."""
        return self.before.content if self.before and self.damaged is None else None

    @property
    def is_later(self) -> bool:
        """Whether a later release wrote the file of the store or of the backup."""
        contents = (self.before and self.before.content, self.after)
        return any(store_files.is_later(self.name, each) for each in contents if each)

    def diff(self) -> Iterator[str]:
        """Yield the lines of the difference, without secrets."""
        contents = (self.readable, self.after)
        if self.name not in _ENTRIES:
            spread = (msgspec.json.format(each) if each and self.name.endswith(".json") else each for each in contents)
            lines = storagecfg.public_lines if self.name == storagecfg.FILE else str.splitlines
            before, after = (lines((each or b"").decode(errors="replace")) for each in spread)
            yield from difflib.unified_diff(before, after, self.name, self.name, lineterm="")
            return
        old, new = map(_ENTRIES[self.name], contents)
        yield from (f"--- {self.name}", f"+++ {self.name}")
        yield from (f"-{label}" for label, each in old.items() if (label, each) not in new.items())
        yield from (f"+{label}" for label, each in new.items() if (label, each) not in old.items())


class Restoration(Struct, frozen=True):
    """What a restore writes: the configuration and other files. `shown` has the difference and effects of both."""

    time: int
    configuration: Plan
    others: tuple[Replacement, ...]
    shown: Changed

    @property
    def changes(self) -> bool:
        """Whether there is anything to write."""
        return self.configuration.changes or bool(self.others)


async def restore(
    store: Store,
    nodes: Nodes,
    backup: Backup,
    consent: Consent,
    tell: Tell,
    *,
    show: Callable[[Changed], None] = lambda _: None,
    with_tokens: bool = False,
    no_canary: bool = False,
) -> Changed:
    """Restore a backup with consent. `show` gets the difference before the question.

    `with_tokens`: also restore tokens that this store did not issue. Raises what `Consent.allows` and `plan` do.
    """
    planned = await plan(store, nodes, backup, with_tokens=with_tokens)
    show(planned.shown)
    if consent.allows(planned.shown.plan):
        if consent.has_asked:
            consent.check((await plan(store, nodes, backup, with_tokens=with_tokens)).shown.plan)
        with written_by(comment=_described(planned)):
            await _write(store, nodes, planned, tell, no_canary=no_canary)
        return replace(planned.shown, written=True)
    if not (planned.changes or consent.dry_run):
        await unfinished_work.close(store, _work(planned))
    return planned.shown


async def plan(store: Store, nodes: Nodes, backup: Backup, *, with_tokens: bool = False) -> Restoration:
    """Return what a restore would write. Raises Busy, and what `config_files.plan_files` and `preview` do."""
    current = await config_files.read(store)
    files, warnings = _configuration(backup, current)
    planned = (
        Plan(current, current) if files == current.files else await config_files.plan_files(store, current, files)
    )
    marks = await removals.read(store)
    others, damaged = [], backup.damaged
    for name, content in backup.files.items():
        if name not in store_files.LASTING:
            warnings.append(f"{name} is not restored: it needs pathfleet {backup.release}")
            continue
        each = Replacement(name, await store.read(name), checked_content(content))
        if name not in damaged and not each.is_later:
            after, skipped = _restorable(name, each.readable, each.after, marks, with_tokens=with_tokens)
            each = replace(each, after=after or await _without_entries(store, each))
            warnings += skipped
        if name in damaged:
            warnings.append(f"{name} is not restored: it was damaged when the backup was made")
        elif not _is_needed(each):
            continue
        elif each.is_later:
            warnings.append(
                f"{name} is not restored: a later release wrote it; restore it on a node with that release"
            )
        elif name == storagecfg.FILE and platform_of(store).owns_storages:
            warnings += _left_to_proxmox(each)
        else:
            others.append(each)
            if each.damaged is not None:
                warnings.append(
                    f"{name} in the cluster store is damaged; it is kept as {aside_name(name, each.damaged)}"
                )
    left = {*await store_files.damaged(store), *await losses.listed(store)}.difference(store_files.LASTING)
    warnings += (f"{name} stays damaged: no backup has it; run `pathfleet store repair`" for name in sorted(left))
    await _refuse_moving_windows(store, others)
    # the preview of a configuration has the cautions already
    bad_time = await cautions(store) if others and not planned.changes else BadTime()
    warnings += bad_time.warnings
    shown = await preview(store, nodes, planned)
    lines = [*shown.diff, *(line for each in others for line in each.diff())]
    shown = replace(shown, diff=lines, warnings=(*shown.warnings, *warnings))
    change = await _with_stranding(store, nodes, others, _change_plan(shown, others))
    change = replace(change, reasons=change.reasons + bad_time.reasons)
    return Restoration(backup.time, planned, tuple(others), replace(shown, plan=change))


def _change_plan(shown: Changed, others: Sequence[Replacement]) -> ChangePlan:
    """Return the plan of the configuration, extended by the other files."""
    if shown.plan.no_change and not others:
        return ChangePlan(no_change="nothing to restore", warnings=shown.warnings)
    changes = [f"restore {store_files.SUBJECTS.get(each.name, each.name)}" for each in others]
    question = "Restore this backup?"
    if any(
        each.name == routes.FILE and routes.decode(each.readable) and not routes.decode(each.after) for each in others
    ):
        question += " No notification target is left, so pathfleet then sends no alert."
    return replace(
        shown.plan, changes=(*shown.plan.changes, *changes), warnings=shown.warnings, question=question, no_change=None
    )


async def _without_entries(store: Store, each: Replacement) -> bytes | None:
    """Return the content for a file that the backup lacks. Agents would take a missing one for lost."""
    is_expected = each.before is not None or each.name in await losses.listed(store)
    return BLANK.get(each.name) if is_expected else None


async def _refuse_moving_windows(store: Store, others: Sequence[Replacement]) -> None:
    """Raise Busy if other ids would turn an open window to another part. Damaged ids can only get better."""
    for each in others:
        if each.name == notes.FILE and each.damaged is None:
            for part in fabric_notes.moved((await live.look(store)).fabric, notes.decode(each.after)):
                raise Busy(
                    f"nothing was restored: in the backup, {part} is another component, and it has an open maintenance"
                    " window; end that first: see `pathfleet maintenance list`"
                )


def _is_needed(each: Replacement) -> bool:
    if each.name == record.FILE and each.before and each.damaged is None:
        return False  # a restore must not erase who changed what since the backup
    return each.name not in _CONFIGURATION and each.after != (each.before and each.before.content)


def _storages(each: Replacement) -> list[Mapping[str, storagecfg.Storage]]:
    """Return the storages of the store, and those of the backup."""
    contents = (each.before.content if each.before else b"", each.after or b"")
    return [storagecfg.parse(content.decode(errors="replace")).storages for content in contents]


async def _with_stranding(store: Store, nodes: Nodes, others: Sequence[Replacement], change: ChangePlan) -> ChangePlan:
    """Add the harm to the users of the storages that the backup lacks, or has on fewer nodes."""
    for each in others:
        if each.name == storagecfg.FILE:
            now, saved = _storages(each)
            for name, storage in now.items():
                change = combined(change, await find_harm(store, nodes, storage, saved.get(name)))
    return change


def _left_to_proxmox(each: Replacement) -> Iterator[str]:
    now, saved = _storages(each)
    for name, storage in saved.items():
        if name not in now or _meaning(now[name]) != _meaning(storage):
            properties = "".join(f", {key} {value}" for key, value in storage.public.items())
            properties += ", and further properties in the backup" * (storage.public != storage.properties)
            yield (
                f"storage {name} is not restored, because Proxmox VE owns {each.name}; set it with `pvesm`:"
                f" type {storage.kind}{properties}"
            )


def _meaning(storage: storagecfg.Storage) -> object:
    return storagecfg.meaning(storage.kind, storage.properties)


def _configuration(backup: Backup, current: Current) -> tuple[record.Files, list[str]]:
    """Return the saved configuration in the form of this cluster, with warnings about what that lacks.

    Proxmox VE has the defaults in the overrides.
    """
    text, overrides = ((backup.files.get(name) or b"").decode(errors="surrogateescape") for name in _CONFIGURATION)
    luns, there = configuration.parse(text).wwids, current.configuration.wwids
    lost = [*proxmox.ignored(luns, there)] if current.proxmox_configures and luns != there else []
    text = proxmox.without(text, lost)
    if current.proxmox_configures and not backup.by_proxmox:
        proxmox.refuse_luns(overrides)
        text, overrides = proxmox.edited(text, overrides, lambda same: same)
    elif backup.by_proxmox and not current.proxmox_configures and (defaults := proxmox.defaults_in(overrides)):
        text, overrides = configuration.set_defaults(text, defaults), proxmox.with_defaults(overrides, {}, defaults)
    content = text.encode(errors="surrogateescape")
    if current.proxmox_configures and configuration.parse(text).wwids == current.configuration.wwids:
        content = current.content  # Proxmox VE writes the same LUNs in its own order
    warnings = [f"{each} is not restored, because Proxmox VE does not support it" for each in lost]
    return record.Files(content, overrides.encode(errors="surrogateescape")), warnings


async def _write(store: Store, nodes: Nodes, planned: Restoration, tell: Tell, *, no_canary: bool) -> None:
    """Write a plan, which confirms its renames of maps. Raises what `Writer.write` does."""
    for each in planned.others:
        if await store.read(each.name) != each.before:
            raise Conflict(f"{each.name} has changed meanwhile, and nothing was restored; run the command again")
    await _refuse_moving_windows(store, planned.others)  # one can have started since the plan
    others = {each.name: each for each in planned.others}
    async with unfinished_work.tracked(store, _work(planned)):
        if record.FILE in others:  # first, because the next steps add to it
            await _replace(store, others.pop(record.FILE))
        if planned.configuration.changes:  # before the rest, because Proxmox VE can still reject it
            review = planned.shown.review
            await writer_of(planned.configuration).write(
                store, nodes, review, tell, no_canary=no_canary, confirmed=review.renames
            )
        if others:  # on Proxmox VE, the end of the entry also makes agents read the private routes again
            subjects = ", ".join(store_files.SUBJECTS.get(name, name) for name in others)
            async with config_record.noted(store, f"{_described(planned)}: {subjects}", rejections=()):
                for each in others.values():
                    await _replace(store, each)


def _work(planned: Restoration) -> Work:
    return Work("restore", {"TIME": strftime("%Y-%m-%dT%H:%MZ", gmtime(planned.time))})


def _described(planned: Restoration) -> str:
    """Return the comment for the record of changes."""
    return strftime("restore of the backup of %Y-%m-%d %H:%M UTC", gmtime(planned.time))


async def _replace(store: Store, each: Replacement) -> None:
    if each.damaged is not None:
        await keep_aside(store, each.name, each.damaged)
    await store.swap(each.name, each.after, each.before.revision if each.before else None)


def _restorable(
    name: str, current: bytes | None, saved: bytes | None, marks: Mapping[str, State], *, with_tokens: bool
) -> tuple[bytes | None, list[str]]:
    """Return what a restore writes to a file, and a warning for what it skips. Both contents must be readable.

    It does not bring back the tokens and notification targets that were removed.
    `with_tokens`: also restore the tokens of which this store cannot tell whether they were removed.
    """
    if name == routes.FILE:
        targets, removed = _without_removed(routes.decode(current), routes.decode(saved), routes.mark, marks)
        warnings = [f"notification target {target} is not restored, because it was removed" for target in removed]
        if not removed:
            return saved, []
        return current if current and targets == routes.decode(current) else routes.encode(targets), warnings
    if name != tokens.FILE:
        return saved, []
    known = tokens.decode(current)
    wanted, removed = _without_removed(known, tokens.decode(saved), tokens.mark, marks)
    warnings = [f"{_title(token)} is not restored, because it was removed" for token in removed]
    foreign = [
        key for key, token in wanted.items() if token != known.get(key) and tokens.mark(key, token) not in marks
    ]
    if foreign and not with_tokens:
        # the tokens of this store stay, because nothing replaces them
        wanted = known | {key: token for key, token in wanted.items() if key not in foreign}
        warnings.append(
            f"not restored: {', '.join(map(_title, foreign))}. This store cannot tell whether they were removed;"
            " if all are still wanted, restore with --tokens"
        )
    if not warnings:
        return saved, []
    return current if current and wanted == known else tokens.encode(wanted), warnings


def _without_removed(
    current: Mapping[str, _Entry],
    saved: Mapping[str, _Entry],
    mark: Callable[[str, _Entry], str],
    marks: Mapping[str, State],
) -> tuple[dict[str, _Entry], list[str]]:
    """Return the entries to write, and the names of the removed ones. A successor with the same name stays."""
    entries = {}
    removed = []
    for name, entry in saved.items():
        if entry == current.get(name) or marks.get(mark(name, entry)) != "removed":
            entries[name] = entry
            continue
        removed.append(name)
        if name in current:
            entries[name] = current[name]
    return entries, removed


def _title(name: str) -> str:
    return "the sign-in with Proxmox VE" if name == tokens.PROXMOX else f"token {name}"
