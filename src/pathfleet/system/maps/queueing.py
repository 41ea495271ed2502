"""Find the maps in which I/O would wait, before a program opens them.

multipathd notices a lost LUN only at its next check, so the paths are asked themselves. A LUN can still fail a moment
later. That is why only work that someone has asked for opens a map at all.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from typing import Final

from pathfleet.errors import CannotTell
from pathfleet.system.process.deadlines import begun, counted, waited

_SECONDS: Final = 3.0
#: The maps that are asked in parallel. A silent path keeps its thread, so the search ends after as many of those.
_AT_ONCE: Final = 8
#: For this time, one thread asks path after path, because a thread costs more than a path that replies at once.
_IN_TURN_SECONDS: Final = 0.2


async def may_queue(
    paths: Mapping[str, Sequence[str]], completes_io: Callable[[str], bool], seconds: float = _SECONDS
) -> list[str]:
    """Return the WWIDs of the maps with none of these `paths` ready. Raises CannotTell if many do not reply."""
    ready = await _ready_at_once(paths, completes_io)
    ahead = iter(paths.items())
    silent: list[str] = []

    async def ask_next() -> None:
        for wwid, devices in ahead:
            for device in devices:
                if wwid in ready or len(silent) >= _AT_ONCE:
                    break
                try:
                    if await waited(f"LUN {wwid}", partial(completes_io, device), seconds=seconds):
                        ready.add(wwid)
                except CannotTell:
                    silent.append(device)

    await asyncio.gather(*(ask_next() for _ in range(_AT_ONCE - 1)))  # the thread of `_ready_at_once` can still wait
    if len(silent) >= _AT_ONCE:
        raise CannotTell(f"I/O would hang because {silent[0]} and other paths do not respond; see `pathfleet maps`")
    return [wwid for wwid in paths if wwid not in ready]


async def _ready_at_once(paths: Mapping[str, Sequence[str]], completes_io: Callable[[str], bool]) -> set[str]:
    """Return the WWIDs of the maps whose first path is soon found ready. This tells nothing about the others."""
    ready = set[str]()
    end = time.monotonic() + _IN_TURN_SECONDS

    def ask_in_turn() -> None:
        for wwid, devices in paths.items():
            if time.monotonic() > end:
                return
            if not devices:
                continue
            # `may_queue` asks a silent path again, so without `most` each check would leave two commands in it
            if counted(f"LUN {wwid}", partial(completes_io, devices[0]), most=1):
                ready.add(wwid)

    await asyncio.wait((begun(ask_in_turn),), timeout=_IN_TURN_SECONDS)  # an error only ends it early
    return ready.copy()  # a blocked thread can still add to it
