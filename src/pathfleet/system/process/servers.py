"""Close a server of asyncio without losing a connection that has just arrived."""

from __future__ import annotations

import asyncio
from typing import Final

#: asyncio makes the transport of an accepted connection, tells its protocol and starts its handler in one step each.
_STEPS_TO_HANDLER: Final = 3


async def stop_listening(server: asyncio.Server) -> None:
    """Close a server after each accepted connection has its handler. An earlier close leaves it open for good."""
    for listening in server.sockets:
        server.get_loop().remove_reader(listening.fileno())
    try:
        for _ in range(_STEPS_TO_HANDLER):
            await asyncio.sleep(0)
    finally:
        server.close()
