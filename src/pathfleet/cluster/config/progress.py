"""What the current command or request has changed so far: by tasks on nodes, and by recorded writes to the store."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Literal

from msgspec import Struct

from pathfleet.core.storage.unfinished_work import Work


class Effect(Struct):
    """A change on a node, or in the store if `node` is None. It is `unknown` without a reply."""

    what: str
    node: str | None
    state: Literal["unknown", "done", "none", "undone"] = "unknown"


class Progress(Struct):
    """The effects in their order, and the `work` that has begun and is not finished."""

    effects: list[Effect] = []
    work: Work | None = None

    @property
    def has_changed(self) -> bool:
        """Whether anything may have changed."""
        return any(effect.state in ("done", "unknown") for effect in self.effects)


_current: ContextVar[Progress | None] = ContextVar("progress", default=None)


def current() -> Progress:
    """Return the progress that is being collected, or else a new one."""
    return _current.get() or Progress()


@contextmanager
def collected(progress: Progress) -> Iterator[None]:
    """Add the effects of the body to `progress`."""
    token = _current.set(progress)
    try:
        yield
    finally:
        _current.reset(token)


@contextmanager
def step(what: str, rejections: tuple[type[Exception], ...], node: str | None = None) -> Iterator[Effect]:
    """Record the body as one effect of the command, so that an error or interruption can show what has changed.

    The errors in `rejections` prove that the body changed nothing. After any other, its effect stays unknown.
    """
    current().effects.append(effect := Effect(what, node))
    try:
        yield effect
    except rejections:
        effect.state = "none"
        raise
    effect.state = "done"


def undone(kept: int) -> None:
    """Mark the effects as undone, except for the first `kept` ones."""
    for effect in current().effects[kept:]:
        effect.state = "undone"
