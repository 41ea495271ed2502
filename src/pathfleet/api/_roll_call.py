"""Check that agents still run before their reports allow work. The store notices a killed one only later."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Final

from pathfleet.api.exchange import Agent
from pathfleet.api.forward import trusted
from pathfleet.cluster.live import Live
from pathfleet.core.report.node import PublishedNodeInfo
from pathfleet.core.typed import in_order
from pathfleet.core.wire import REFRESH
from pathfleet.core.words import listed
from pathfleet.errors import PathfleetError
from pathfleet.store import ONLINE_SECONDS, Store

#: The time for the responses of all agents, and the number of requests at once.
_ASK_SECONDS: Final = 3.0
_AT_ONCE: Final = 64
_RESPONSE_BYTES: Final = 4096
#: An agent repeats its report with the first reading after `REFRESH`.
_REPORT_SECONDS: Final = REFRESH + 20
_PAUSE_SECONDS: Final = 2.0


async def silent_agents(store: Store, live: Live, on_wait: Callable[[str], None] = lambda _: None) -> frozenset[str]:
    """Return the nodes whose agents are gone, although the next reading will not show that. Raises StoreError.

    A firewall can block the API of a healthy agent, so without a response this waits for evidence in the store.
    """
    suspects = await _without_response(_trusted_agents(live))
    if not suspects:
        return frozenset()
    seconds = _REPORT_SECONDS if store.is_proxmox else ONLINE_SECONDS + _PAUSE_SECONDS
    on_wait(f"no response from the agent on {listed(in_order(suspects))}; checking for up to {seconds:g} s if it runs")
    if store.is_proxmox:  # it has no heartbeats
        return await _without_new_report(live, suspects, seconds)
    await asyncio.sleep(seconds)  # the heartbeat of a killed agent expires
    return frozenset()


def _trusted_agents(live: Live) -> dict[str, PublishedNodeInfo]:
    """Return by node the agents whose reports count as current."""
    agents = {}
    for node, column in live.columns.items():
        if column.published.info and not column.doubt and not column.by_proxmox:
            agents[node] = column.published.info
    return agents


async def _without_response(agents: Mapping[str, PublishedNodeInfo]) -> set[str]:
    """Return the nodes that publish the address of an API, and do not respond there."""
    addresses = {node: info.api for node, info in agents.items() if info.api}
    unanswered = set(addresses)
    slots = asyncio.Semaphore(_AT_ONCE)

    async def ask(node: str) -> None:
        async with slots:
            with suppress(PathfleetError):
                base, tls = trusted(node, agents[node], addresses[node])
                agent = Agent(f"node {node}", "", _RESPONSE_BYTES, base, tls)
                await agent.ask(("version",), object, deadline_seconds=_ASK_SECONDS)
                unanswered.remove(node)

    with suppress(TimeoutError):
        async with asyncio.timeout(_ASK_SECONDS):
            await asyncio.gather(*map(ask, addresses))
    return unanswered


async def _without_new_report(live: Live, nodes: Collection[str], seconds: float) -> frozenset[str]:
    """Return those nodes that neither report within this time nor become unknown."""
    deadline = time.monotonic() + seconds
    await live.catch_up()
    awaited = {node: info.time for node, info in _trusted_agents(live).items() if node in nodes}
    while awaited and time.monotonic() < deadline:
        await asyncio.sleep(_PAUSE_SECONDS)
        await live.catch_up()
        agents = _trusted_agents(live)
        for node, last_time in tuple(awaited.items()):
            info = agents.get(node)
            if info is None or (info.time != last_time and not info.stopped):
                del awaited[node]
    return frozenset(awaited)
