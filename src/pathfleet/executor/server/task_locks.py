"""Locks for tasks that change the same LUN or volume group."""

from __future__ import annotations

from asyncio import Future, Lock
from collections.abc import AsyncIterator, Iterable
from contextlib import asynccontextmanager
from functools import partial
from typing import Any
from weakref import WeakValueDictionary

from pathfleet.errors import Busy
from pathfleet.system.process.deadlines import deadline
from pathfleet.system.process.program import StillRunning


class TaskLocks:
    """The locks of one node, by the name of a LUN or group."""

    def __init__(self) -> None:
        self._locks: WeakValueDictionary[str, Lock] = WeakValueDictionary()
        #: Why a lock outlives its task.
        self._blocked: dict[str, str] = {}

    @asynccontextmanager
    async def hold(self, subjects: Iterable[str], seconds: float) -> AsyncIterator[None]:
        """Hold the locks of all subjects during the body. Raises Busy after `seconds`.

        If the body raises StillRunning, the locks stay until that program exits.
        """
        held: dict[str, Lock] = {}
        try:
            async with deadline(seconds, _busy("another task runs on it")):
                for subject in dict.fromkeys(subjects):
                    held[subject] = await self._acquired(subject)
            yield
        except StillRunning as error:
            self._blocked |= dict.fromkeys(held, str(error))
            error.end.add_done_callback(partial(self._unblock, held))
            held = {}
            raise
        finally:
            _release(held)

    async def _acquired(self, subject: str) -> Lock:
        if reason := self._blocked.get(subject):
            raise _busy(reason)
        lock = self._locks.setdefault(subject, Lock())
        await lock.acquire()
        return lock

    def _unblock(self, held: dict[str, Lock], _: Future[Any]) -> None:
        for subject in held:
            del self._blocked[subject]
        _release(held)


def _release(held: dict[str, Lock]) -> None:
    for lock in held.values():
        lock.release()


def _busy(why: str) -> Busy:
    return Busy(f"{why}; this task did not start and changed nothing, so try again")
