"""The task with which an agent gets the events of its own node's journal. Other nodes cannot send it."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.core.report.log_events import Event
from pathfleet.core.storage.tasks import Task


class NewEvents(Struct, frozen=True, rename="kebab"):
    """The events of the messages up to `cursor`, in their order. `unread`: why the journal is not read now."""

    cursor: str
    events: tuple[Event, ...] = ()
    unread: str | None = None


class ReadLog(Task[NewEvents], frozen=True, tag="log"):
    """Wait for events after the `cursor` of the last reply. Without one, return those of this boot."""

    deadline_seconds = 60.0
    cursor: Annotated[str, Meta(pattern=r"^[A-Za-z0-9=;:_-]{0,256}$(?!\n)")] = ""
