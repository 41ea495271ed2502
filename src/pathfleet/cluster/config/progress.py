"""What the current command or request has changed so far: by tasks on nodes, and by recorded writes to the store."""

from __future__ import annotations

from collections.abc import Awaitable, Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from typing import Final, Literal, TypeVar

from msgspec import Struct

from pathfleet.core.storage import proxmox_tasks, tasks
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.errors import Refused

_R = TypeVar("_R")

#: The tasks whose effect stays.
_EFFECTS: Final[Mapping[type, str]] = {
    tasks.Flush: "flushed the map",
    tasks.DeletePaths: "deleted the paths",
    tasks.KeepRetired: "kept the LUN from getting a map",
    tasks.ResizeMap: "grew the map",
    tasks.ResizeGroupDisk: "grew the physical volume",
    tasks.CreateGroup: "created the volume group",
    tasks.CreateTemporary: "reserved the space in a temporary volume",
    tasks.RenameTemporary: "created the volume",
    tasks.AppendTemporary: "grew the volume",
    tasks.ResizeVolume: "grew the volume",
    tasks.RefreshVolume: "refreshed the volume",
    tasks.RenameVolume: "renamed the volume",
    tasks.ZeroVolume: "overwrote a part of the volume",
    tasks.RemoveVolume: "removed the volume",
    tasks.Activate: "activated the volume",
    tasks.Deactivate: "deactivated the volume",
    proxmox_tasks.HandOver: "removed the files of pathfleet",
}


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
    """Count the body as one effect. After one of the `rejections`, it had none."""
    current().effects.append(effect := Effect(what, node))
    try:
        yield effect
    except rejections:
        effect.state = "none"
        raise
    effect.state = "done"


async def of_task(node: str, task: tasks.Task[_R], reply: Awaitable[_R]) -> _R:
    """Return the reply to a task, and count its effect."""
    if type(task) not in _EFFECTS:
        return await reply
    with step(_EFFECTS[type(task)], (Refused,), node) as effect:
        answer = await reply
    if _was_needless(task, answer):
        effect.state = "none"
    return answer


def _was_needless(task: object, answer: object) -> bool:
    match answer:
        case tasks.Sizes():
            return answer.before == answer.after
        case tasks.MadeGroup():
            return answer.adopted
        case tasks.Paths():
            return isinstance(task, tasks.DeletePaths) and not answer.paths
    return False


def undone(kept: int) -> None:
    """Mark the effects as undone, except for the first `kept` ones."""
    for effect in current().effects[kept:]:
        effect.state = "undone"
