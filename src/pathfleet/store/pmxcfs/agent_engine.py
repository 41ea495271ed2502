"""The store in pmxcfs for an agent without root: it reads pmxcfs itself, and the executor writes for it.

pmxcfs lets processes with the group `www-data` read, except files in `priv/`. Only root can write.
"""

from __future__ import annotations

from collections.abc import Awaitable
from contextlib import suppress
from pathlib import Path
from typing import Any, Protocol

from pathfleet.core.storage import store_tasks as tasks
from pathfleet.core.storage.tasks import R, Task
from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.errors import PathfleetError, StoreError, StoreUnavailable, Unreachable
from pathfleet.store.common.contract import File, checked_file
from pathfleet.store.pmxcfs.engine import PmxcfsStore

#: The files that only root can read.
_PRIVATE = "priv/"


class Do(Protocol):
    """The executor of this node."""

    def __call__(self, task: Task[R]) -> Awaitable[R]:
        """Run a task and return its result. Raises PathfleetError."""


class PmxcfsAgentStore(PmxcfsStore):
    """The store at `mount`. `do` reaches the executor of this node."""

    #: So the agent can read the tokens and the routes, although it is not root.
    reads_through_executor = True

    def __init__(self, mount: Path, *, do: Do, **options: Any) -> None:  # noqa: ANN401 - those of PmxcfsStore
        super().__init__(mount, **options)
        self._do = do

    async def read(self, name: str) -> File | None:
        """Return a file. The executor reads a private one, whose changes `changes` does not report."""
        if not checked_file(name).startswith(_PRIVATE):
            return await super().read(name)
        found = await self._done(tasks.ReadPrivate(name))
        return None if found.content is None or found.revision is None else File(found.content, found.revision)

    async def take(self, name: str, token: str) -> None:
        """Take a free lock."""
        await self._done(tasks.TakeLock(name, token))

    async def release(self, name: str, token: str) -> None:
        """Release a lock."""
        with suppress(StoreError):  # the executor releases it later
            await self._done(tasks.ReleaseLock(name, token))

    async def _set(self, key: str, value: bytes | None) -> None:
        await self._done(tasks.SetValue(key, value))

    async def _log(self, line: LogLine) -> None:
        await self._done(tasks.AddToLog(line))

    async def _swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        return (await self._done(tasks.SwapFile(name, content, revision))).revision

    async def _done(self, task: Task[R]) -> R:
        try:
            return await self._do(task)
        except StoreError:
            raise
        except Unreachable as error:
            raise StoreUnavailable(f"store pmxcfs: cannot write: {error}") from error
        except PathfleetError as error:
            raise StoreError(f"store pmxcfs: {error}") from error
