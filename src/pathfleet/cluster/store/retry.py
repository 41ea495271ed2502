"""Outlast a restart of the store in the middle of a change."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Final, TypeVar

from pathfleet.errors import StoreUnavailable

T = TypeVar("T")

#: pmxcfs and etcd restart within seconds.
RESTART_SECONDS: Final = 30.0
_AGAIN_SECONDS: Final = 0.5


async def patiently(work: Callable[[], Awaitable[T]], seconds: float = RESTART_SECONDS) -> T:
    """Return the result of work that can run again, and repeat it while the store is away. Raises its last error."""
    clock = asyncio.get_running_loop().time
    end = clock() + seconds
    while True:
        try:
            return await work()
        except StoreUnavailable:
            if clock() >= end:
                raise
        await asyncio.sleep(_AGAIN_SECONDS)
