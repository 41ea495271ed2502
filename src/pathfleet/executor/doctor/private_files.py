"""Notice changes of the files that only root can see, so that the agent examines the node again."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Final

from pathfleet.system.facts.examine import private_signs
from pathfleet.system.process import deadlines

_SECONDS: Final = 10.0
#: With thousands of node records, it rests this many times as long as it has worked.
_REST: Final = 2000


@asynccontextmanager
async def watching(root: Path, changed: Callable[[], None], seconds: float = _SECONDS) -> AsyncIterator[None]:
    """Call `changed` after each change below `root` while the body runs."""

    def look() -> tuple[object, float]:
        began = time.thread_time()
        return private_signs(root), time.thread_time() - began

    async def run(before: object, worked: float) -> None:
        while True:
            await asyncio.sleep(seconds * max(1, _REST * worked / _SECONDS))
            now, worked = await deadlines.begun(look)
            if now != before:
                before = now
                changed()

    task = asyncio.create_task(run(*await deadlines.begun(look)))
    try:
        yield
    finally:
        task.cancel()
