"""The record of changes of the cluster configuration: who changed what, and how to undo it."""

from __future__ import annotations

import lzma
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from contextlib import suppress
from itertools import takewhile
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, proxmox
from pathfleet.core.text.words import and_more
from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.core.wire.losses import Age
from pathfleet.core.wire.wire import Time
from pathfleet.errors import Refused
from pathfleet.stored import Form

#: The name of the file in the store.
FILE: Final = "multipath-changes.json"
#: The number of kept changes. As many actions are kept besides them.
CHANGES: Final = 200
#: Begins the summary of an entry until its writer ends it.
UNFINISHED: Final = "not finished: "

#: Proxmox VE's file system sends a whole file to all nodes at each change.
_PACKED_BYTES: Final = 64 * 1024
_UNPACKED_BYTES: Final = 2 * 1024 * 1024
_SUMMARIZED: Final = 3
_SUMMARY_LIMIT: Final = 200
_OVERRIDES_CHANGED: Final = "changed the custom configuration"
_ENTRY: Final = re.compile(rb'\{"id":(?>[^"{}]|"(?>[^"\\]|\\.)*+")*+\}')


class Files(Struct, frozen=True, array_like=True):
    """The content of multipath.cfg and of the overrides."""

    content: bytes = b""
    overrides: bytes = b""

    @property
    def digest(self) -> str:
        """The digest of both files."""
        return configuration.combined_digest(self.content, self.overrides)


class Change(Struct, frozen=True):
    """A change with the digests of the files before and after it.

    `author` is a token or a user. It is None if the files were changed without pathfleet or by an earlier release, and
    then `time` is when that was noticed. `summary` is what changed, if that is known.

    An action, such as freeing a volume, changes neither file. Its `comment` is its summary.
    """

    id: int
    time: Time
    before: str
    after: str
    author: str | None = None
    node: str | None = None
    comment: str | None = None
    summary: str | None = None

    @property
    def is_action(self) -> bool:
        """Whether both files stayed as they were."""
        return self.before == self.after

    @property
    def is_planned(self) -> bool:
        """Whether a command of pathfleet changed the files, or accepted their change."""
        return not self.is_action and bool(self.author or self.summary)


class _Begun(Struct, frozen=True, array_like=True):
    """The digest of the files that a change is about to write, and its comment."""

    after: str
    comment: str | None


class Record(Struct, frozen=True):
    """The changes, the oldest first, and the files by digest. Files of old changes can be missing.

    A change is an action until its files are seen in the store, so that no release shows one that never happened.
    `begun` has the plans of these entries by id. `removed` has the latest removed objects: the WWID of a retired
    LUN, or `kind/name` for anything else.
    """

    changes: tuple[Change, ...] = ()
    versions: Mapping[str, Files] = {}
    begun: Mapping[int, _Begun] = {}
    removed: tuple[str, ...] = ()

    @property
    def digest(self) -> str | None:
        """The digest that the files must have. An action can happen while a change is still being written."""
        first = self.changes[0].after if self.changes else None
        return next((each.after for each in reversed(self.changes) if not each.is_action), first)


class _Stored(Struct, frozen=True):
    changes: tuple[Change, ...] = ()
    versions: bytes = b""
    begun: Mapping[int, _Begun] | msgspec.UnsetType = msgspec.UNSET
    retired: tuple[str, ...] | msgspec.UnsetType = msgspec.UNSET


_stored = msgspec.json.Decoder(_Stored)
_versions = msgspec.msgpack.Decoder(dict[str, Files])


def _decoded(content: bytes) -> Record:
    found = _stored.decode(content)
    unpacked = lzma.LZMADecompressor(lzma.FORMAT_XZ, memlimit=64 << 20).decompress(found.versions, 2 * _UNPACKED_BYTES)
    return Record(found.changes, _versions.decode(unpacked), found.begun or {}, found.retired or ())


FORM: Final = Form(FILE, _decoded, "earlier changes are unknown", "changes")


def decode(content: bytes | None) -> Record:
    """Return the record in the file. Raises Malformed."""
    return FORM.read(content) or Record()


def salvaged(content: bytes) -> Record:
    """Return the changes that are still readable in a damaged file, without their files."""
    found: dict[int, Change] = {}
    for entry in _ENTRY.findall(content):
        with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            change = msgspec.json.decode(entry, type=Change)
            found[change.id] = change
    return Record(tuple(found[number] for number in sorted(found)))


def encode(record: Record) -> bytes:
    """Return the file. The oldest versions are left out if it would be too large."""
    versions = dict(record.versions)
    while sum(len(each.content) + len(each.overrides) for each in versions.values()) > _UNPACKED_BYTES:
        del versions[next(iter(versions))]
    while len(packed := lzma.compress(msgspec.msgpack.encode(versions), preset=1)) > _PACKED_BYTES:
        for digest in [*versions][: len(versions) // 4 + 1]:
            del versions[digest]
    stored = _Stored(record.changes, packed, record.begun or msgspec.UNSET, record.removed or msgspec.UNSET)
    return msgspec.json.encode(stored)


def added(record: Record, change: Change, before: Files, after: Files) -> Record:
    """Return the record with one more change, which gets the next id.

    If the files before it are not those that the last change left, another program changed them. That is a change too.
    """
    number = record.changes[-1].id + 1 if record.changes else 1
    new = [replace(change, id=number, before=before.digest, after=after.digest)]
    if before != after and (expected := record.digest) and expected != before.digest:
        outside = Change(number, change.time, expected, before.digest)
        new = [outside, replace(new[0], id=number + 1)]
    changes = _latest((*record.changes, *new), record.begun)
    plans = {each.id: record.begun[each.id] for each in changes if each.id in record.begun}
    used = {digest for each in changes for digest in (each.before, each.after)} | {
        each.after for each in plans.values()
    }
    versions = {digest: files for digest, files in record.versions.items() if digest in used}
    for files in (before, after):  # the latest ones are the last
        versions.pop(files.digest, None)
        versions[files.digest] = files
    return replace(record, changes=changes, versions=versions, begun=plans)


def with_removed(record: Record, key: str) -> Record:
    """Return the record in which an object is the latest removed one."""
    others = (other for other in record.removed if other != key)
    return replace(record, removed=(*others, key)[-CHANGES:])


def begun(record: Record, change: Change, now: Files, after: Files | None = None) -> Record:
    """Return the record with a last entry that is not finished: an action, or a change that will write `after`."""
    entry = replace(change, comment=f"{UNFINISHED}{change.summary}", summary=None)
    if after is None:
        return added(record, entry, now, now)
    record = added(settled(record, now, change.time), entry, now, now)
    plans = {**record.begun, record.changes[-1].id: _Begun(after.digest, change.comment)}
    return replace(record, versions={**record.versions, after.digest: after}, begun=plans)


def settled(record: Record, now: Files, time: int) -> Record:
    """Return the record with the change that led to the current files: a begun one, or one by another program."""
    if record.digest is None or record.digest == now.digest:
        return record
    for entry in takewhile(lambda each: each.is_action, reversed(record.changes)):
        plan = record.begun.get(entry.id)
        if plan is None:
            continue
        before = record.versions.get(entry.before)
        after = record.versions.get(plan.after)
        if plan.after == now.digest or (before and after and _has_part(now, before, after)):
            written = replace(entry, summary=entry.comment, comment=plan.comment)
            return left(_with(record, entry.id, written), entry.id, now)
    outside = Change(record.changes[-1].id + 1, time, record.digest, now.digest)
    return replace(record, changes=(*record.changes, outside), versions={**record.versions, now.digest: now})


def last_written(record: Record) -> Files | None:
    """Return the files that the last change by pathfleet left, None if they are unknown."""
    for change in reversed(record.changes):
        if change.is_planned:
            return record.versions.get(change.after)
    return None


def age(record: Record, *, only_finished: bool = False) -> Age:
    """Return how far the record has come. An entry that is not finished can still be removed."""
    changes = record.changes
    if only_finished:
        changes = tuple(change for change in changes if not (change.comment or "").startswith(UNFINISHED))
    if not changes:
        return Age()
    origin = changes[0].time if changes[0].id == 1 else 0
    return Age(max(change.time for change in changes), changes[-1].id, origin)


def appended(record: Record, change: Change, before: Files, now: Files) -> Record:
    """Return the record with a change that has led to the current files, also if its last one left other files."""
    change = replace(change, id=age(record).id + 1, before=before.digest, after=now.digest)
    versions = {**record.versions, before.digest: before, now.digest: now}
    return replace(record, changes=_latest((*record.changes, change), record.begun), versions=versions)


def being_written(record: Record) -> list[Files]:
    """Return the files that the begun changes are about to write."""
    return [record.versions[plan.after] for plan in record.begun.values() if plan.after in record.versions]


def done(record: Record, number: int) -> Record:
    """Return the record in which an entry is finished."""
    entry = _entry(record, number)
    if entry is None:
        return record
    field = "comment" if entry.is_action else "summary"
    return _with(record, number, replace(entry, **{field: (getattr(entry, field) or "").removeprefix(UNFINISHED)}))


def without(record: Record, number: int) -> Record:
    """Return the record without an entry, because it changed nothing."""
    return _with(record, number, None)


def written(record: Record, change: Change, before: Files, after: Files, now: Files) -> Record:
    """Return the record in which a begun change has its files. `now` can have concurrent changes too."""
    entry = _entry(record, change.id)
    if entry is not None and not entry.is_action:  # a later writer has settled it
        return _with(record, change.id, replace(entry, summary=change.summary))
    if now != after and not {*_differences(before, now)} <= {*_differences(before, after)}:
        with suppress(Refused):
            before = undone(now, before, after)
    change = replace(change, before=before.digest, after=now.digest)
    if entry is None or any(each.id > change.id and not each.is_action for each in record.changes):
        # the last change must be the one that left the files
        record = added(without(record, change.id), change, now, now)
        change = replace(change, id=record.changes[-1].id)
    versions = {**record.versions, before.digest: before, now.digest: now}
    return replace(_with(record, change.id, change), versions=versions)


def failed(record: Record, change: Change, before: Files, after: Files, now: Files, *, rejected: bool) -> Record:
    """Return the record after a begun change failed. It stays, not finished, if the files have a part of it.

    The part of a `rejected` one can also be from a concurrent writer with the same plan.
    """
    rest = without(record, change.id)
    others = [each for each in settled(rest, now, 0).changes if not each.is_action and each.summary]
    if not _has_part(now, before, after) or (rejected and others and others[-1].after == now.digest):
        return rest
    return written(record, replace(change, summary=f"{UNFINISHED}{change.summary}"), before, after, now)


def _has_part(now: Files, before: Files, after: Files) -> bool:
    """Return whether the files have a part of a change. Proxmox VE writes them in its own form."""
    if now.content == after.content != before.content or now.overrides == after.overrides != before.overrides:
        return True
    return bool({*_differences(before, now)} & {*_differences(before, after)} - {_OVERRIDES_CHANGED})


def _entry(record: Record, number: int) -> Change | None:
    return next((each for each in record.changes if each.id == number), None)


def _with(record: Record, number: int, entry: Change | None) -> Record:
    """Return the record with another entry in the place of one, and without its plan."""
    changes = (entry if each.id == number else each for each in record.changes)
    plans = {each: plan for each, plan in record.begun.items() if each != number}
    return replace(record, changes=tuple(filter(None, changes)), begun=plans)


def _latest(changes: tuple[Change, ...], plans: Mapping[int, _Begun]) -> tuple[Change, ...]:
    actions = [each for each in changes if each.is_action and each.id not in plans][-CHANGES:]
    others = [each for each in changes if not each.is_action or each.id in plans][-CHANGES:]
    return tuple(sorted((*actions, *others), key=lambda each: each.id))


def summarized(record: Record, change: Change) -> Change:
    """Return a change with a summary. A stored one can lack it."""
    if change.is_action:
        return replace(change, summary=change.comment)
    old, new = (record.versions.get(digest) for digest in (change.before, change.after))
    if change.summary or old is None or new is None:
        return change
    return replace(change, summary=summary(old, new))


def log_lines(before: Record, after: Record) -> list[LogLine]:
    """Return a line of the cluster log for each change that only the later record has as finished."""
    # a change can get another id while it is written
    new = Counter(map(_without_id, after.changes)) - Counter(map(_without_id, before.changes))
    lines = []
    for change in new.elements():
        text = summarized(after, change).summary or "edited the configuration"
        if text.startswith(UNFINISHED):
            continue
        if change.comment and not change.is_action:
            text += f" ({change.comment})"
        author = f" by {change.author}" if change.author else ""
        lines.append(LogLine("notice", f"change{author}: {text}"))
    return lines


def _without_id(change: Change) -> Change:
    return replace(change, id=0)


def summary(old: Files, new: Files) -> str:
    """Return the difference in one line, such as `no-path-retry 12 -> 24`."""
    found = [*_differences(old, new)] or [f"edited {configuration.FILE}"]
    return ", ".join(found[:_SUMMARIZED])[:_SUMMARY_LIMIT] + and_more(len(found) - _SUMMARIZED)


def _differences(old: Files, new: Files) -> Iterator[str]:
    before, after = (configuration.parse(each.content.decode(errors="replace")) for each in (old, new))
    old_custom, new_custom = (proxmox.defaults_in(each.overrides.decode(errors="replace")) for each in (old, new))
    moved = dict((before.defaults.items() & new_custom.items()) - after.defaults.items())
    yield from changed_values(before.defaults, {**moved, **after.defaults})
    yield from (f"{name} is now in the custom configuration" for name in sorted(moved.keys() - after.defaults.keys()))
    names = {**after.aliases, **before.aliases}
    for wwid in dict.fromkeys((*before.wwids, *after.wwids)):
        lun = f"LUN {names.get(wwid, wwid)}"
        if wwid in before.wwids and wwid in after.wwids:
            yield from (f"{lun}: {each}" for each in changed_values(before.wwids[wwid], after.wwids[wwid]))
        else:
            yield f"{'added' if wwid in after.wwids else 'removed'} {lun}"
    if old.overrides != new.overrides:
        yield _OVERRIDES_CHANGED if new.overrides else "removed the custom configuration"
        yield from changed_values(old_custom, new_custom)


def changed_values(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    """Yield `NAME OLD -> NEW` for each property that differs. Reservation keys stay hidden."""
    for name in _changed(old, new):
        values = "changed" if name == "reservation-key" else f"{old.get(name, 'unset')} -> {new.get(name, 'unset')}"
        yield f"{name} {values}"


def left(record: Record, number: int, files: Files) -> Record:
    """Return the record with the files that a change left, if these are not the planned ones."""
    changes = tuple(replace(each, after=files.digest) if each.id == number else each for each in record.changes)
    return replace(record, changes=changes, versions={**record.versions, files.digest: files})


def undone(now: Files, old: Files, new: Files) -> Files:
    """Return the files without the change from `old` to `new`. Later changes stay.

    Raises Refused if a later change concerns the same settings.
    """
    overrides = now.overrides
    if old.overrides != new.overrides:
        if now.overrides not in (old.overrides, new.overrides):
            raise _changed_again("the custom configuration")
        overrides = old.overrides
    if now.content == new.content:
        return Files(old.content, overrides)
    text = now.content.decode(errors="surrogateescape")
    before, after = (configuration.parse(each.content.decode(errors="replace")) for each in (old, new))
    if before.defaults != after.defaults:
        values, delete = _back(before.defaults, after.defaults, configuration.parse(text).defaults, "the defaults")
        text = configuration.set_defaults(text, values, delete)
    for wwid in dict.fromkeys((*before.wwids, *after.wwids)):
        text = _lun_undone(text, wwid, before.wwids.get(wwid), after.wwids.get(wwid))
    return Files(text.encode(errors="surrogateescape"), overrides)


def _lun_undone(text: str, wwid: str, old: Mapping[str, str] | None, new: Mapping[str, str] | None) -> str:
    now = configuration.parse(text).wwids.get(wwid)
    if old in (new, now):
        return text
    if old is None or new is None:
        if now != new:
            raise _changed_again(f"LUN {wwid}")
        return configuration.remove_wwid(text, wwid) if old is None else configuration.add_wwid(text, wwid, old)
    if now is None:
        raise _changed_again(f"LUN {wwid}")
    values, delete = _back(old, new, now, f"LUN {wwid}")
    return configuration.set_wwid(text, wwid, values, delete)


def _back(
    old: Mapping[str, str], new: Mapping[str, str], now: Mapping[str, str], where: str
) -> tuple[dict[str, str], list[str]]:
    """Return the properties to set and to unset."""
    changed = [name for name in _changed(old, new) if now.get(name) != old.get(name)]
    if again := [name for name in changed if now.get(name) != new.get(name)]:
        raise _changed_again(f"{again[0]} of {where}")
    to_set = {name: old[name] for name in changed if name in old}
    return to_set, [name for name in changed if name not in old]


def _changed(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    return (name for name in dict.fromkeys((*old, *new)) if old.get(name) != new.get(name))


def _changed_again(what: str) -> Refused:
    return Refused(f"nothing was changed, because a later change concerns {what} too")


def obstacle(record: Record, change: Change, now: Files) -> int | None:
    """Return the id of the later change to revert first, None if its files are no longer kept.

    That is the oldest one that can be reverted. A newer one may itself be a revert, which would lead in a circle.
    """
    own = _touched(record.versions[change.before], record.versions[change.after])
    for later in record.changes:
        old, new = record.versions.get(later.before), record.versions.get(later.after)
        if later.id > change.id and old is not None and new is not None:
            with suppress(Refused):
                theirs = _touched(now, undone(now, old, new))
                if any(one[: len(other)] == other[: len(one)] for one in own for other in theirs):
                    return later.id
    return None


def _touched(old: Files, new: Files) -> list[tuple[str, ...]]:
    """Return what differs: a whole section, or a section with the name of a property."""
    before, after = (configuration.parse(files.content.decode(errors="replace")) for files in (old, new))
    found: list[tuple[str, ...]] = [("overrides",)] if old.overrides != new.overrides else []
    found += [("defaults", name) for name in _changed(before.defaults, after.defaults)]
    found += [(wwid,) for wwid in before.wwids.keys() ^ after.wwids.keys()]
    for wwid in before.wwids.keys() & after.wwids.keys():
        found += [(wwid, name) for name in _changed(before.wwids[wwid], after.wwids[wwid])]
    return found
