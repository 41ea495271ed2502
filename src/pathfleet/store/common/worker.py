"""A thread for the blocking calls of a store engine."""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Final, TypeVar

from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.store.common.stalls import Stalls

T = TypeVar("T")

#: Extra time in which the call can raise its own error, which is more specific.
_GRACE_SECONDS: Final = 0.25


class Worker:
    """One thread that runs the calls of a store in order. Errors begin with `store` and end with `remedy`."""

    def __init__(self, store: str, *, deadline_seconds: float, remedy: str) -> None:
        self._store = store
        self.deadline_seconds = deadline_seconds
        self._remedy = remedy
        self._thread: ThreadPoolExecutor | None = None
        self._owner = 0

    @property
    def is_open(self) -> bool:
        """Whether it accepts calls."""
        return self._thread is not None

    def open(self) -> None:
        """Accept calls."""
        self._thread = ThreadPoolExecutor(1, thread_name_prefix="store")
        self._owner = os.getpid()

    async def run(self, call: Callable[[], T], *, writes: bool = True) -> T:
        """Return the result of a call. Raises StoreUnavailable at the deadline; the call itself continues."""
        if self._thread is None:
            raise StoreError.of(self._store, "not open")
        if self._owner != os.getpid():
            raise StoreError.of(self._store, "opened by the parent process; open it in this process")
        try:
            async with Stalls().timeout(self.deadline_seconds + _GRACE_SECONDS):
                return await asyncio.get_running_loop().run_in_executor(self._thread, call)
        except TimeoutError as error:
            late = " (a write may still complete)" if writes else ""
            raise StoreUnavailable.of(
                self._store,
                f"no response within {self.deadline_seconds:g} s{late};"
                f" {self._remedy}; an overloaded machine can also cause this",
            ) from error

    async def finish(self, call: Callable[[], object]) -> None:
        """Run a call even if the current task is canceled, and ignore its errors."""
        if self._thread is not None:
            await self._wait(self._thread, call)

    async def close(self, last: Callable[[], object] | None = None) -> None:
        """Accept no more calls, and run `last` after those in the queue."""
        thread, self._thread = self._thread, None
        if thread is None or self._owner != os.getpid():
            return
        try:
            if last is not None:
                await self._wait(thread, last)
        finally:
            thread.shutdown(wait=False)

    async def _wait(self, thread: ThreadPoolExecutor, call: Callable[[], object]) -> None:
        queued = thread.submit(call)
        with suppress(StoreError, OSError):  # TimeoutError is an OSError
            async with asyncio.timeout(self.deadline_seconds):
                await asyncio.shield(asyncio.wrap_future(queued))
