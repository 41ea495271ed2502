"""Check the secret of a node that has published no hash for this one, as nodes of a large cluster do.

The hash comes from that node's API instead, and its published certificate proves where it comes from.
"""

from __future__ import annotations

import asyncio
import hmac
import math
import time
from collections import defaultdict
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Final

from pathfleet.api.client.exchange import Agent
from pathfleet.api.client.forward import trusted
from pathfleet.cluster.view.holders import Holders
from pathfleet.errors import PathfleetError

#: Wrong secrets cause at most one request to a node in this time.
_AGAIN_SECONDS: Final = 1.0
_DEADLINE_SECONDS: Final = 4.0


@dataclass
class _Asked:
    """The hash of the agent that started at `start`."""

    hash: str = ""
    start: int = -1
    at: float = -math.inf
    lock: asyncio.Lock = field(default_factory=asyncio.Lock)


class Proofs:
    """The hashes that other nodes gave this one."""

    def __init__(self, holders: Holders) -> None:
        self.holders = holders
        self._asked = defaultdict[str, _Asked](_Asked)

    async def confirms(self, name: str, given: str) -> bool:
        """Return whether `given` is the hash of the secret that node `name` sends to this node."""
        info, own = await self.holders.info(name, _AGAIN_SECONDS), self.holders.node
        if info is None:
            return False
        if own in info.api_token_hashes or not info.api:
            return _same(given, info.api_token_hashes.get(own, ""))
        asked = self._asked[name]
        async with asked.lock:
            if asked.start != info.start:
                asked.hash, asked.start = "", info.start
            if not _same(given, asked.hash) and time.monotonic() - asked.at >= _AGAIN_SECONDS:
                with suppress(PathfleetError):
                    agent = Agent(name, "", 4096, *trusted(name, info, info.api))
                    _, found = await agent.ask(("access", "hash", own), str, deadline_seconds=_DEADLINE_SECONDS)
                    asked.hash = found if isinstance(found, str) else ""
                asked.at = time.monotonic()
            return _same(given, asked.hash)


def _same(one: str, other: str) -> bool:
    return hmac.compare_digest(one.encode(), other.encode())
