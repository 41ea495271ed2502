"""Who acknowledged, muted or decommissioned a problem, and why. The store has the list in `pathfleet-actions.json`.

No decision depends on it. A mute ends with its problem, and this list outlasts both.
"""

from __future__ import annotations

import heapq
from collections.abc import Sequence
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
_WITHDRAWALS: Final = ("withdrawn", "unmuted")

Verb = Literal["acknowledged", "muted", "decommissioned", "withdrawn", "unmuted"]


class AdminAction(Struct, frozen=True, omit_defaults=True):
    """What the `author` did about a `problem` at a `time`, and for which `reason`. Times are epoch seconds.

    `problem` is an id, or the code of a mute, which can have a `subject`. `until`: the date at which it was to end.
    An acknowledgment is `withdrawn`, and a mute is `unmuted`.
    `since`: when failed I/O began. `nodes` and `luns`: those of the problem, if they are few.
    """

    time: Time
    action: Verb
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
        verb = "acknowledgment withdrawn" if self.action == "withdrawn" else self.action
        words = f"{verb} by {self.author}" if self.author else verb
        return f"{words}: {self.reason}" if self.reason else words


class _File(Struct, frozen=True):
    """The `withdrawals` are apart, because a node that cannot read one of the `entries` discards the file."""

    entries: tuple[AdminAction, ...] = ()
    version: int = 1
    withdrawals: tuple[AdminAction, ...] = ()

    @classmethod
    def of(cls, actions: Sequence[AdminAction]) -> _File:
        entries = tuple(action for action in actions if action.action not in _WITHDRAWALS)
        return cls(entries, withdrawals=tuple(action for action in actions if action.action in _WITHDRAWALS))

    @property
    def actions(self) -> tuple[AdminAction, ...]:
        return tuple(heapq.merge(self.entries, self.withdrawals, key=lambda action: action.time))


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "it is unknown who acknowledged past problems", "entries")


def decode(content: bytes | None) -> tuple[AdminAction, ...]:
    """Return the actions, the oldest first. Raises Malformed."""
    return (FORM.read(content) or _File()).actions


def added(content: bytes | None, action: AdminAction) -> bytes:
    """Return the file with a further action, and without the oldest ones if it is full. Raises LaterRelease."""
    entries = (*(FORM.salvage(content) or _File()).actions, action)
    while len(encoded := msgspec.json.encode(_File.of(entries))) > _SIZE_LIMIT:
        entries = entries[1:]
    return encoded
