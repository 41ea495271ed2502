"""Query several nodes for their samples at the same time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable
from typing import Final, TypeVar

from pathfleet.core.text.typed_names import in_order
from pathfleet.errors import PathfleetError

T = TypeVar("T")

NODE_SECONDS: Final = 8.0
#: With more requests at a time, this node would be too slow for their deadline.
_AT_ONCE: Final = 64


async def of_nodes(nodes: Iterable[str], ask: Callable[[str], Awaitable[T]]) -> tuple[dict[str, T], dict[str, str]]:
    """Return the responses by node, and why the other nodes gave none."""
    responses, silent = dict[str, T](), dict[str, str]()
    gate = asyncio.Semaphore(_AT_ONCE)

    async def ask_one(node: str) -> None:
        try:
            async with gate:
                responses[node] = await ask(node)
        except PathfleetError as error:
            silent[node] = str(error)

    await asyncio.gather(*map(ask_one, nodes))
    return {node: responses[node] for node in in_order(responses)}, {node: silent[node] for node in in_order(silent)}
