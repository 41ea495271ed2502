"""Wake other processes after a change of a file: the writer touches it, and inotify(7) reports that.

A change itself would be too early, because SQLite completes a commit in shared memory, which raises no event.
"""

from __future__ import annotations

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

# linux/inotify.h: the times or the number of links changed; the file was renamed
_IN_ATTRIB: Final = 0x4
_IN_MOVE_SELF: Final = 0x800


def touch(path: Path) -> None:
    """Wake all who watch the file."""
    with suppress(OSError):  # they also look from time to time
        os.utime(path)


class FileWatch:
    """Calls `woken` in the event loop after each `touch` of the file, and after it was replaced."""

    def __init__(self, path: Path, woken: Callable[[], None]) -> None:
        self._path = path
        self._woken = woken
        self._events: int | None = None

    def open(self) -> None:
        """Start, if the kernel permits another watch. Call `renew` next."""
        import ctypes  # noqa: PLC0415 - most commands do not need it

        if self._events is None:
            self._libc = ctypes.CDLL(None)
            events = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
            if events >= 0:
                self._events = events
                asyncio.get_running_loop().add_reader(events, self._read, events)

    def renew(self) -> bool:
        """Watch the file that is at the path now. Return whether that works. Blocks, so call it in a thread."""
        if self._events is None:
            return False
        watch: int = self._libc.inotify_add_watch(self._events, os.fsencode(self._path), _IN_ATTRIB | _IN_MOVE_SELF)
        return watch >= 0

    def close(self) -> None:
        """Stop."""
        events, self._events = self._events, None
        if events is not None:
            asyncio.get_running_loop().remove_reader(events)
            os.close(events)

    def _read(self, events: int) -> None:
        with suppress(BlockingIOError):
            os.read(events, 4096)
        self._woken()
