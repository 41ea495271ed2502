"""The tasks with which an agent without root writes to pmxcfs, the cluster file system of Proxmox VE.

Only the agent of the same node sends them. The executor checks each name and each content.
"""

from __future__ import annotations

from typing import Annotated, Final, Generic

from msgspec import Meta, Struct

from pathfleet.core.storage.tasks import Done, R, Task
from pathfleet.core.wire.cluster_log import LogLine

#: The largest content in bytes, that of a file of the store.
_CONTENT: Final = 512 * 1024

_Name = Annotated[str, Meta(max_length=256)]
_Token = Annotated[str, Meta(pattern=r"^[0-9a-f]{16}$(?!\n)")]


class Stored(Struct, frozen=True):
    """A file of the store. Both are None if it does not exist."""

    content: bytes | None
    revision: str | None


class StoreTask(Task[R], Generic[R], frozen=True):
    """A task on the cluster store. The agent repeats it after an error."""

    deadline_seconds = 10.0


class SetValue(StoreTask[Done], frozen=True, tag="set-value"):
    """Set a value of this node, or clear it for None."""

    key: _Name
    value: Annotated[bytes, Meta(max_length=_CONTENT)] | None

    def __str__(self) -> str:
        return f"SetValue({self.key})"


class ReadPrivate(StoreTask[Stored], frozen=True, tag="read-private"):
    """Read a file that only root can read: the hashes of the API's tokens, or the routes of alerts."""

    name: _Name


class SwapFile(StoreTask[Stored], frozen=True, tag="swap-file"):
    """Replace a file that still has `revision`, or remove it. The result has no content."""

    name: _Name
    content: Annotated[bytes, Meta(max_length=_CONTENT)] | None
    revision: _Name | None

    def __str__(self) -> str:
        return f"SwapFile({self.name})"


class TakeLock(StoreTask[Done], frozen=True, tag="take-lock"):
    """Take a free lock."""

    name: _Name
    token: _Token


class ReleaseLock(StoreTask[Done], frozen=True, tag="release-lock"):
    """Release a lock if `token` holds it."""

    name: _Name
    token: _Token


class AddToLog(StoreTask[Done], frozen=True, tag="add-to-log"):
    """Add a line to the cluster log. The executor chooses its user and service, and limits its length and rate."""

    line: LogLine


AnyStoreTask = SetValue | ReadPrivate | SwapFile | TakeLock | ReleaseLock | AddToLog
