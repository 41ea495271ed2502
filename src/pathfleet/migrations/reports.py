"""The values that a node published with an earlier release. The store keeps them until that node is upgraded."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.config.releases import Release, releases
from pathfleet.core.report import examination, node, users
from pathfleet.core.report.node import Versions
from pathfleet.errors import Malformed
from pathfleet.migrations.bundles import unread_kind

#: The oldest release that works beside this one.
_OLDEST_PEER: Final = (0, 8)
_FIRST_WITH_USERS: Final = (0, 3)
_FIRST_WITH_EXAMINATION: Final = (0, 4)
_FIRST_WITH_KINDS: Final = (0, 5)


class _Head(Struct):
    """The part of the key `pathfleet` that every release writes."""

    start: int
    versions: Versions


def migrated(values: Mapping[str, bytes]) -> Mapping[str, bytes]:
    """Return the values of a node in their current form. A node that is too old for this release is `outdated`."""
    head = _head_of(values)
    release = _release_of(head) if head else None
    if head is None or release is None or release >= _OLDEST_PEER:
        return values
    current = dict(values)
    current[node.KEY] = _with_fields(values[node.KEY], outdated=True)
    if release < _FIRST_WITH_USERS:  # without this value, the node would seem to have no users
        unknown = {"version": users.VERSION, "start": head.start, "luns": [], "users": [], "unseen": users.OLD}
        current[users.KEY] = msgspec.json.encode(unknown)
    if release < _FIRST_WITH_EXAMINATION:  # a downgrade has left it, and nothing renews it
        current.pop(examination.KEY, None)
    elif release < _FIRST_WITH_KINDS and examination.KEY in values:
        current[examination.KEY] = _with_kinds(values[examination.KEY])
    return current


def is_outdated(version: str) -> bool:
    """Return whether a version of pathfleet is too old to work beside this one."""
    release, _ = releases([version])
    return release is not None and release < _OLDEST_PEER


def _head_of(values: Mapping[str, bytes]) -> _Head | None:
    try:
        return msgspec.json.decode(values.get(node.KEY, b""), type=_Head)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError):
        return None  # the reader of the value reports that


def _release_of(head: _Head) -> Release | None:
    release, _ = releases([head.versions.pathfleet or ""])
    return release


def _with_kinds(value: bytes) -> bytes:
    """Return an examination with the kind of each thing that was not examined."""
    try:
        unexamined = examination.decode(value).unexamined
    except Malformed:
        return value
    return _with_fields(value, kinds=[unread_kind(what) for what, _ in unexamined])


def _with_fields(value: bytes, **fields: object) -> bytes:
    stored = msgspec.json.decode(value, type=dict[str, msgspec.Raw])
    return msgspec.json.encode(stored | fields)
