"""A file with samples in the state directory. They go on in memory while it cannot be written."""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar

from pathfleet.atomic_files import Directory, Disk, DiskTrouble
from pathfleet.errors import CannotTell, Malformed
from pathfleet.system.process.state_file import locked, written

log = logging.getLogger(__name__)

T = TypeVar("T")

#: The usual and the shortest time between two writes.
_WRITE_SECONDS: Final = 900
_PAUSE_SECONDS: Final = 60
#: A disk that hangs delays the agent's exit by this time.
_EXIT_SECONDS: Final = 2


def write_file(file: Path, content: bytes) -> None:
    """Replace a file with samples. Raises DiskTrouble."""
    with locked(file.parent.resolve()) as directory:
        directory.replace_as_owner(file.name, content)


def read_file(file: Path, decode: Callable[[bytes | None], T]) -> T:
    """Return the samples of a file, or those of no content if it is missing or damaged."""
    if not os.path.lexists(file):
        return decode(None)
    try:
        with Directory(file.parent.resolve(), Disk(), access=os.O_PATH) as directory:
            return decode(directory.read(file.name))
    except (DiskTrouble, Malformed) as error:
        log.warning("io-history-not-read file=%s error=%s next=starting-empty", file, error)
        return decode(None)


class SampleFile:
    """Writes the `content` while it `has_news`: regularly, at the exit, and soon after `urgent` is set."""

    def __init__(self, file: Path, content: Callable[[], bytes]) -> None:
        self._file = file
        self._content = content
        self._trouble: str | None = None
        self.has_news = False
        self.urgent = asyncio.Event()

    @property
    def warning(self) -> str | None:
        """Why samples can get lost, None while the file is written."""
        return self._trouble and f"a restart of the agent will lose recent samples, because {self._trouble}"

    async def run(self) -> None:
        """Write the file until cancelled."""
        try:
            while True:
                with suppress(TimeoutError):
                    async with asyncio.timeout(_WRITE_SECONDS - _PAUSE_SECONDS):
                        await self.urgent.wait()
                self.urgent.clear()
                await self.keep()
                await asyncio.sleep(_PAUSE_SECONDS)
        finally:
            with suppress(TimeoutError):
                async with asyncio.timeout(_EXIT_SECONDS):
                    await self.keep()

    async def keep(self) -> None:
        """Write the file if there are new samples. Logs errors."""
        if not (self.has_news or self._trouble):
            return
        self.has_news = False
        try:
            await written(lambda: write_file(self._file, self._content()))
        except (DiskTrouble, CannotTell) as error:
            if self._trouble is None:
                log.warning("io-history-not-kept file=%s error=%s", self._file, error)
            self._trouble = str(error)
        else:
            self._trouble = None
