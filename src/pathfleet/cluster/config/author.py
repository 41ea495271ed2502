"""The author of the current change: the API and the CLI set it, and what is written to the store has it."""

from __future__ import annotations

import pwd
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar

from msgspec import Struct

#: Longer names and comments are cut.
NAME_LIMIT = 128
COMMENT_LIMIT = 500


class Author(Struct, frozen=True):
    """The token or user that makes a change, None if unknown, and a comment on the change.

    `node` got the request, if it relayed it to this one.
    """

    name: str | None = None
    comment: str | None = None
    node: str | None = None


_UNKNOWN = Author()
_current: ContextVar[Author] = ContextVar("author", default=_UNKNOWN)


def author() -> Author:
    """Return the author of the current change."""
    return _current.get()


def name_of_user(number: int) -> str:
    """Return the name of a user of this node, or `uid-NUMBER` without one."""
    try:
        return pwd.getpwuid(number).pw_name
    except KeyError:
        return f"uid-{number}"


@contextmanager
def written_by(name: str | None = None, *, comment: str | None = None, node: str | None = None) -> Iterator[None]:
    """Set the author or the comment of all changes in the body. A value that is not given stays."""
    before = _current.get()
    new = Author(
        name=(name or "")[:NAME_LIMIT] or before.name,
        comment=(comment or "").strip()[:COMMENT_LIMIT] or before.comment,
        node=node or before.node,
    )
    token = _current.set(new)
    try:
        yield
    finally:
        _current.reset(token)
