"""The record of changes of the cluster configuration: who changed what, and how to undo it."""

from __future__ import annotations

import lzma
import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, proxmox
from pathfleet.core.wire import Time
from pathfleet.errors import Refused
from pathfleet.stored import Form

#: The name of the file in the store.
FILE: Final = "multipath-changes.json"
#: The number of kept changes. As many actions are kept besides them.
CHANGES: Final = 200

#: Proxmox VE's file system sends a whole file to all nodes at each change.
_PACKED_BYTES: Final = 64 * 1024
_UNPACKED_BYTES: Final = 2 * 1024 * 1024
_SUMMARIZED: Final = 3
_SUMMARY_LIMIT: Final = 200
_ENTRY: Final = re.compile(rb'\{"id":(?:[^"{}]|"(?:[^"\\]|\\.)*+")*+\}')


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


class Record(Struct, frozen=True):
    """The changes, the oldest first, and the files by digest. Files of old changes can be missing."""

    changes: tuple[Change, ...] = ()
    versions: Mapping[str, Files] = {}

    @property
    def digest(self) -> str | None:
        """The digest that the files must have. An action can happen while a change is still being written."""
        first = self.changes[0].after if self.changes else None
        return next((each.after for each in reversed(self.changes) if not each.is_action), first)


class _Stored(Struct, frozen=True):
    changes: tuple[Change, ...] = ()
    versions: bytes = b""


_stored = msgspec.json.Decoder(_Stored)
_versions = msgspec.msgpack.Decoder(dict[str, Files])


def _decoded(content: bytes) -> Record:
    found = _stored.decode(content)
    unpacked = lzma.LZMADecompressor(lzma.FORMAT_XZ, memlimit=64 << 20).decompress(found.versions, 2 * _UNPACKED_BYTES)
    return Record(found.changes, _versions.decode(unpacked))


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
    return msgspec.json.encode(_Stored(record.changes, packed))


def added(record: Record, change: Change, before: Files, after: Files) -> Record:
    """Return the record with one more change, which gets the next id.

    If the files before it are not those that the last change left, another program changed them. That is a change too.
    """
    number = record.changes[-1].id + 1 if record.changes else 1
    new = [replace(change, id=number, before=before.digest, after=after.digest)]
    if before != after and (expected := record.digest) and expected != before.digest:
        outside = Change(number, change.time, expected, before.digest)
        new = [outside, replace(new[0], id=number + 1)]
    changes = _latest((*record.changes, *new))
    used = {digest for each in changes for digest in (each.before, each.after)}
    versions = {digest: files for digest, files in record.versions.items() if digest in used}
    for files in (before, after):  # the latest ones are the last
        versions.pop(files.digest, None)
        versions[files.digest] = files
    return Record(changes, versions)


def _latest(changes: tuple[Change, ...]) -> tuple[Change, ...]:
    actions = [each for each in changes if each.is_action][-CHANGES:]
    others = [each for each in changes if not each.is_action][-CHANGES:]
    return tuple(sorted((*actions, *others), key=lambda each: each.id))


def summarized(record: Record, change: Change) -> Change:
    """Return a change with a summary. Earlier releases store none."""
    if change.is_action:
        return replace(change, summary=change.comment)
    old, new = (record.versions.get(digest) for digest in (change.before, change.after))
    if change.summary or old is None or new is None:
        return change
    return replace(change, summary=summary(old, new))


def summary(old: Files, new: Files) -> str:
    """Return the difference in one line, such as `no-path-retry 12 -> 24`."""
    found = [*_differences(old, new)] or [f"edited {configuration.FILE}"]
    more = f" and {len(found) - _SUMMARIZED} more" if len(found) > _SUMMARIZED else ""
    return ", ".join(found[:_SUMMARIZED])[:_SUMMARY_LIMIT] + more


def _differences(old: Files, new: Files) -> Iterator[str]:
    before, after = (configuration.parse(each.content.decode(errors="replace")) for each in (old, new))
    yield from changed_values(before.defaults, after.defaults)
    names = {**after.aliases, **before.aliases}
    for wwid in dict.fromkeys((*before.wwids, *after.wwids)):
        lun = f"LUN {names.get(wwid, wwid)}"
        if wwid in before.wwids and wwid in after.wwids:
            yield from (f"{lun}: {each}" for each in changed_values(before.wwids[wwid], after.wwids[wwid]))
        else:
            yield f"{'added' if wwid in after.wwids else 'removed'} {lun}"
    if old.overrides != new.overrides:
        yield "changed the overrides" if new.overrides else "removed the overrides"
        yield from changed_values(
            *(proxmox.defaults_in(each.overrides.decode(errors="replace")) for each in (old, new))
        )


def changed_values(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    """Yield `NAME OLD -> NEW` for each property that differs. Reservation keys stay hidden."""
    for name in _changed(old, new):
        values = "changed" if name == "reservation-key" else f"{old.get(name, 'unset')} -> {new.get(name, 'unset')}"
        yield f"{name} {values}"


def left(record: Record, number: int, files: Files) -> Record:
    """Return the record with the files that a change left, if these are not the planned ones."""
    changes = tuple(replace(each, after=files.digest) if each.id == number else each for each in record.changes)
    return Record(changes, {**record.versions, files.digest: files})


def undone(now: Files, old: Files, new: Files) -> Files:
    """Return the files without the change from `old` to `new`. Later changes stay.

    Raises Refused if a later change concerns the same settings.
    """
    overrides = now.overrides
    if old.overrides != new.overrides:
        if now.overrides not in (old.overrides, new.overrides):
            raise _changed_again("the overrides")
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
    return {name: old[name] for name in changed if name in old}, [name for name in changed if name not in old]


def _changed(old: Mapping[str, str], new: Mapping[str, str]) -> Iterator[str]:
    return (name for name in dict.fromkeys((*old, *new)) if old.get(name) != new.get(name))


def _changed_again(what: str) -> Refused:
    return Refused(f"nothing was changed, because a later change concerns {what} too; revert that one first")
