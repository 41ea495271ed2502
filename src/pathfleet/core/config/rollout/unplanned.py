"""Find the part of the cluster configuration that came through no plan since a node last followed it."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.config import record
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.core.wire.losses import Age
from pathfleet.errors import Refused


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
    """Return what a node keeps when it has applied the current files."""
    settled = record.settled(changes, files, 0)
    # an action can still become a change, and an edit that is not recorded yet has no id
    of_files = [change for change in settled.changes[: len(changes.changes)] if not change.is_action]
    age = record.age(Record(tuple(of_files)))
    return Followed(files, replace(age, origin=record.age(changes).origin))


def since(followed: Followed, changes: Record, now: Files) -> Unplanned:
    """Return the files of a node with the planned changes that it has missed. `now` are those of the store.

    A command that runs after an edit has not shown that edit, so it adds only its own difference.
    """
    if record.age(changes).is_before(followed.age):
        return Unplanned(followed.files, is_outdated=True)
    files = followed.files
    edits: list[Change] = []
    # the record has no room for the files of some thousand LUNs
    versions = {**changes.versions, files.digest: files, now.digest: now}
    for change in _missed(followed.age, record.settled(changes, now, followed.age.time + 1)):
        if not change.is_planned:
            edits.append(change)
            continue
        before = versions.get(change.before)
        after = versions.get(change.after)
        if before and after and edits:
            files = _with_change(files, before, after)
        elif after:
            files = after
        if files.digest == change.after:
            edits.clear()
        elif edits and edits[-1].before == change.after:  # a revert
            edits.pop()
    return Unplanned(files, tuple(edit.id for edit in edits))


def _with_change(files: Files, before: Files, after: Files) -> Files:
    """Return the files with the difference of a command. One that repairs an edit, as a restore does, decides all."""
    has_lost_luns = not _is_blank(files.content) and _is_blank(before.content)
    has_lost_overrides = not _is_blank(files.overrides) and _is_blank(before.overrides)
    if has_lost_luns or has_lost_overrides:
        return after
    try:
        return record.undone(files, after, before)
    except Refused:  # it sets what the edit has changed
        return after


def _is_blank(content: bytes) -> bool:
    return not content.strip() or b"\0" in content


def _missed(age: Age, changes: Record) -> list[Change]:
    of_files = [change for change in changes.changes if not change.is_action]
    if age.is_related(record.age(changes)):
        # a store that was restored or has lost its record uses ids again
        return [change for change in of_files if change.id > age.id or change.time > age.time]
    # the node has joined another cluster, whose last plan covers all earlier edits
    last_plan = max((change.id for change in of_files if change.is_planned), default=0)
    return [change for change in of_files if change.id >= last_plan]
