"""Find the part of the cluster configuration that came through no plan since a node last followed it."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Literal, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import configuration, record
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.core.wire.losses import Age
from pathfleet.errors import Refused

_V = TypeVar("_V")


class Followed(Struct, frozen=True):
    """The files of the store that a node has applied, and the `age` of the last recorded change of them."""

    files: Files
    age: Age = Age()
    version: Literal[1] = 1


class Unplanned(Struct, frozen=True):
    """The `planned` files, which have only the changes of commands, and the ids of the `edits` that they lack."""

    planned: Files
    edits: tuple[int, ...] = ()
    #: The store is older than what the node has.
    is_outdated: bool = False


def following(changes: Record, files: Files) -> Followed:
    """Return what a node saves after an apply: the files, and how far the record of changes went at that time.

    `since` later uses both to find the changes that came afterward.
    """
    settled = record.settled(changes, files, time=0)
    recorded = settled.changes[: len(changes.changes)]  # without an edit that has no entry and no id yet
    of_files = [change for change in recorded if not change.is_action]  # an action can still become a change
    age = record.age(Record(tuple(of_files)))
    return Followed(files, replace(age, origin=record.age(changes).origin))


def since(followed: Followed, changes: Record, now: Files) -> Unplanned:
    """Return the files that the store would have without edits by other programs, and the ids of those edits.

    It replays the changes by commands on the files that the node applied last. `now` are the files of the store. A
    command that runs after an edit has not shown that edit, so it adds only its own difference.
    """
    if record.age(changes).is_before(followed.age):
        return Unplanned(followed.files, is_outdated=True)
    files = followed.files
    edits: list[Change] = []
    # the record has no room for the files of some thousand LUNs
    versions = {**changes.versions, files.digest: files, now.digest: now}
    for change in _missed_changes(followed.age, record.settled(changes, now, followed.age.time + 1)):
        if not change.is_planned:
            edits.append(change)
            continue
        before = versions.get(change.before)
        after = versions.get(change.after)
        if before and after and edits:  # `after` includes the edits, so take only the command's difference
            files = _with_difference(files, before, after)
        elif after:
            files = after
        if files.digest == change.after:  # nothing of the edits is left out
            edits.clear()
        elif edits and edits[-1].before == change.after:  # a revert
            edits.pop()
    return Unplanned(files, tuple(edit.id for edit in edits))


def _with_difference(files: Files, before: Files, after: Files) -> Files:
    """Apply a command's change from `before` to `after` to a node's `files`, without the edits that `before` has.

    If an edit had emptied a file, the command has set the configuration again, so its whole result counts.
    """
    has_lost_luns = not _is_blank(files.content) and _is_blank(before.content)
    has_lost_overrides = not _is_blank(files.overrides) and _is_blank(before.overrides)
    if has_lost_luns or has_lost_overrides:
        return after
    overrides = files.overrides if before.overrides == after.overrides else after.overrides
    if files.content == before.content:
        return Files(after.content, overrides)
    try:
        return Files(_with_settings(files.content, before.content, after.content), overrides)
    except Refused:  # this release does not know a value
        return files


def _with_settings(content: bytes, before: bytes, after: bytes) -> bytes:
    """Return the multipath.cfg `content` with the LUNs and properties that differ from `before` to `after`.

    This is a three-way merge of one command into the file without the edits. Raises Refused.
    """
    text = content.decode(errors="replace")
    own = configuration.parse(text)
    old = configuration.parse(before.decode(errors="replace"))
    new = configuration.parse(after.decode(errors="replace"))
    luns = _merged(own.wwids, old.wwids, new.wwids)
    for wwid in own.wwids.keys() & old.wwids.keys() & new.wwids.keys():
        luns[wwid] = _merged(own.wwids[wwid], old.wwids[wwid], new.wwids[wwid])
    defaults = _merged(own.defaults, old.defaults, new.defaults)
    if luns == new.wwids and defaults == new.defaults:
        return after
    text = configuration.with_wwids(text, luns)
    if defaults != own.defaults:
        changed = dict(defaults.items() - own.defaults.items())
        text = configuration.set_defaults(text, changed, own.defaults.keys() - defaults.keys())
    return text.encode()


def _merged(own: Mapping[str, _V], old: Mapping[str, _V], new: Mapping[str, _V]) -> dict[str, _V]:
    """Return `own` with the difference from `old` to `new`."""
    kept = {name: value for name, value in own.items() if name in new or name not in old}
    return kept | {name: value for name, value in new.items() if value != old.get(name)}


def _is_blank(content: bytes) -> bool:
    """Return whether a file has lost its content: it is empty, or has zeros in place of text."""
    return not content.strip() or b"\0" in content


def _missed_changes(age: Age, changes: Record) -> list[Change]:
    """Return the changes of the files that came after the last one that a node followed, which has this `age`."""
    of_files = [change for change in changes.changes if not change.is_action]
    if age.is_related(record.age(changes)):
        # a store that was restored or has lost its record uses ids again
        return [change for change in of_files if change.id > age.id or change.time > age.time]
    # the node has joined another cluster, whose last plan covers all earlier edits
    last_plan = max((change.id for change in of_files if change.is_planned), default=0)
    return [change for change in of_files if change.id >= last_plan]
