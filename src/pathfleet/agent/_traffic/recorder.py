"""Keep the I/O of this node's ports for a day, in memory and in a file of the state directory."""

from __future__ import annotations

import asyncio
import logging
import os
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.core._fabric.report import Pair
from pathfleet.core._text.words import count
from pathfleet.core._traffic.history import NodeIoHistory, Span
from pathfleet.core._traffic.rates import Rates
from pathfleet.core._traffic.rings import Rings
from pathfleet.errors import CannotTell, Malformed
from pathfleet.system._process.atomic_files import Directory, Disk, DiskTrouble
from pathfleet.system._process.state_file import locked, written

log = logging.getLogger(__name__)

NAME: Final = "io-history.bin"
#: The usual and the shortest time between two writes.
_WRITE_SECONDS: Final = 900
_PAUSE_SECONDS: Final = 60
#: A disk that hangs delays the agent's exit by this time.
_EXIT_SECONDS: Final = 2


def write_samples(state_directory: Path, rings: Rings) -> None:
    """Write the file that the agent reads at its start. Raises DiskTrouble."""
    content = rings.content()
    with locked(state_directory.resolve()) as directory:
        directory.replace_as_owner(NAME, content)


def _read_samples(state_directory: Path) -> Rings:
    if not os.path.lexists(state_directory / NAME):
        return Rings()
    try:
        with Directory(state_directory.resolve(), Disk(), access=os.O_PATH) as directory:
            return Rings(directory.read(NAME))
    except (DiskTrouble, Malformed) as error:
        log.warning("io-history-not-read file=%s error=%s next=starting-empty", state_directory / NAME, error)
        return Rings()


class IoRecorder:
    """The past I/O of this node. It goes on in memory while its file cannot be written."""

    def __init__(self, state_directory: Path, clock: Callable[[], float] = time.time) -> None:
        self._directory = state_directory
        self._clock = clock
        self._rings = _read_samples(state_directory)
        self._failed: frozenset[Pair] = frozenset()
        self._new_failure = asyncio.Event()
        self._has_news = False
        self._trouble: str | None = None

    def add(self, load: Mapping[Pair, Rates], failed: Collection[Pair]) -> None:
        """Add the current rates of connections, and those that do not work."""
        self._rings.add(self._clock(), load, failed)
        if load or failed:
            self._has_news = True
        if not self._failed.issuperset(failed):
            self._new_failure.set()
        self._failed = frozenset(failed)

    def history(self, span: Span) -> NodeIoHistory:
        """Return the samples of the last hour or day. It can run in a thread."""
        warnings = []
        if self._rings.left_out:
            warnings.append(f"the I/O history has no room for {count(self._rings.left_out, 'port')}")
        if self._trouble:
            warnings.append(f"a restart of the agent will lose recent samples, because {self._trouble}")
        return replace(self._rings.history(span, self._clock()), warning="; ".join(warnings) or None)

    async def run(self) -> None:
        """Write the file regularly, at the exit, and when a connection fails, because the node may be fenced next."""
        try:
            while True:
                with suppress(TimeoutError):
                    async with asyncio.timeout(_WRITE_SECONDS - _PAUSE_SECONDS):
                        await self._new_failure.wait()
                self._new_failure.clear()
                await self.keep()
                await asyncio.sleep(_PAUSE_SECONDS)
        finally:
            with suppress(TimeoutError):
                async with asyncio.timeout(_EXIT_SECONDS):
                    await self.keep()

    async def keep(self) -> None:
        """Write the file if there are new samples. Logs errors."""
        if not (self._has_news or self._trouble):
            return
        self._has_news = False
        try:
            await written(lambda: write_samples(self._directory, self._rings))
        except (DiskTrouble, CannotTell) as error:
            if self._trouble is None:
                log.warning("io-history-not-kept error=%s", error)
            self._trouble = str(error)
        else:
            self._trouble = None
