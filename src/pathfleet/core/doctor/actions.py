"""Who acknowledged, muted or decommissioned a problem, and why. The store has the list in `pathfleet-actions.json`.

No decision depends on it. A mute ends with its problem, and this list outlasts both.
"""

from __future__ import annotations

from typing import Final, Literal

import msgspec
from msgspec import Struct

from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.core.wire.wire import Time
from pathfleet.stored import Form

FILE: Final = "pathfleet-actions.json"
#: An action names its nodes or its LUNs only if it has at most this number.
NAMES_KEPT: Final = 4
#: Nothing expires by its age, because one node with a wrong date would empty the list.
_SIZE_LIMIT: Final = 256 * 1024


class AdminAction(Struct, frozen=True, omit_defaults=True):
    """What the `author` did about a `problem` at a `time`, and for which `reason`. Times are epoch seconds.

    `problem` is an id, or the code of a mute, which can have a `subject`. `until`: the date at which it was to end.
    `since`: when failed I/O began. `nodes` and `luns`: those of the problem, if they are few.
    """

    time: Time
    action: Literal["acknowledged", "muted", "decommissioned"]
    problem: str
    author: str | None = None
    reason: str = ""
    until: Time | None = None
    subject: str | None = None
    since: Time | None = None
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()

    @property
    def part_id(self) -> str:
        """The id of the component whose problem it was. For another problem, no component has this id."""
        return CauseId.parse(self.subject or self.problem).part_id

    @property
    def text(self) -> str:
        """The action in words, such as `acknowledged by ann: ticket 4711`."""
        words = f"{self.action} by {self.author}" if self.author else self.action
        return f"{words}: {self.reason}" if self.reason else words


class _File(Struct, frozen=True):
    entries: tuple[AdminAction, ...] = ()
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "it is unknown who acknowledged past problems", "entries")


def decode(content: bytes | None) -> tuple[AdminAction, ...]:
    """Return the actions, the oldest first. Raises Malformed."""
    return (FORM.read(content) or _File()).entries


def added(content: bytes | None, action: AdminAction) -> bytes:
    """Return the file with a further action, and without the oldest ones if it is full. Raises LaterRelease."""
    entries = (*(FORM.salvage(content) or _File()).entries, action)
    while len(encoded := msgspec.json.encode(_File(entries))) > _SIZE_LIMIT:
        entries = entries[1:]
    return encoded
