"""Check that agents still run before their reports allow work. The store notices a killed one only later."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from typing import Final, Literal

from msgspec.structs import replace

from pathfleet.api.client.client import NoAnswerInTime
from pathfleet.api.client.exchange import Agent
from pathfleet.api.client.forward import trusted
from pathfleet.cluster.fabric.window_start import RollCall
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.node import PublishedNodeInfo
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import REFRESH
from pathfleet.errors import PathfleetError
from pathfleet.settings import Endpoint
from pathfleet.store import ONLINE_SECONDS, Store

#: Linux repeats a lost SYN after 1 s.
_CONNECT_SECONDS: Final = 1.5
_RESPONSE_SECONDS: Final = 3.0
#: No further agent is asked after this time.
_START_SECONDS: Final = 1.5
#: A closed port refuses within one round trip, so a question need not wait for firewalls that drop packets.
_REFUSAL_SECONDS: Final = 0.25
#: Few, because the lookup of a name can block a thread long after that time.
_QUICK_AT_ONCE: Final = 2
_AT_ONCE: Final = 64
_RESPONSE_BYTES: Final = 4096
#: An agent repeats its report with the first reading after `REFRESH`.
_REPORT_SECONDS: Final = REFRESH + 20
_PAUSE_SECONDS: Final = 2.0

_Result = Literal["runs", "suspect", "unchecked"]


async def roll_call(store: Store, live: Live, on_wait: Callable[[str], None] = lambda _: None) -> RollCall:
    """Check the agents. This takes long only if there is evidence against one. Raises StoreError."""
    results = await _ask_all(_trusted_agents(live.columns))
    suspects = {node for node, result in results.items() if result == "suspect"}
    unchecked = frozenset(node for node, result in results.items() if result == "unchecked")
    return RollCall(await _silent_among(suspects, store, live, on_wait), unchecked)


async def with_refusing_agents(impact: Impact, san: Fabric) -> Impact:
    """Return a safe answer with a caution about agents whose port is closed.

    The answer itself stays, because only a long wait tells a killed agent from a firewall.
    """
    nodes = await _refusing(_trusted_agents(san.columns)) if impact.is_safe else ()
    if not nodes:
        return impact
    caution = (
        f"The agent on {listed(in_order(nodes))} refuses connections. Unless a firewall does that, the agent has"
        " stopped, and this answer relies on its last report."
    )
    return replace(impact, cautions=(caution, *impact.cautions), limits=(caution, *impact.limits), conditional=True)


async def _refusing(agents: Mapping[str, PublishedNodeInfo]) -> set[str]:
    """Return the nodes that refuse a connection at once."""
    refusing = set()
    addresses = ((node, info.api) for node, info in agents.items() if info.api)

    async def try_remaining() -> None:
        for node, api in addresses:
            try:
                await _try_connection(Endpoint.parse(api.partition("://")[2]))
            except ConnectionRefusedError:
                refusing.add(node)
            except (OSError, ValueError):  # no route or an invalid address
                continue

    with suppress(TimeoutError):
        async with asyncio.timeout(_REFUSAL_SECONDS):
            await asyncio.gather(*(try_remaining() for _ in range(_QUICK_AT_ONCE)))
    return refusing


async def _silent_among(
    suspects: Collection[str], store: Store, live: Live, on_wait: Callable[[str], None]
) -> frozenset[str]:
    """Return the nodes whose agents are gone, although the next reading will not show that.

    A firewall can also refuse connections, so the store decides.
    """
    if not suspects:
        return frozenset()
    has_heartbeats = platform_of(store).has_heartbeats
    seconds = ONLINE_SECONDS + _PAUSE_SECONDS if has_heartbeats else _REPORT_SECONDS
    on_wait(f"no response from the agent on {listed(in_order(suspects))}; checking for up to {seconds:g} s if it runs")
    if not has_heartbeats:
        return await _without_new_report(live, suspects, seconds)
    await asyncio.sleep(seconds)  # the heartbeat of a killed agent expires
    return frozenset()


def _trusted_agents(columns: Mapping[str, Column]) -> dict[str, PublishedNodeInfo]:
    """Return by node the agents whose reports count as current."""
    agents = {}
    for node, column in columns.items():
        if column.published.info and not column.doubt and not column.proxmox_reports:
            agents[node] = column.published.info
    return agents


async def _ask_all(agents: Mapping[str, PublishedNodeInfo]) -> dict[str, _Result]:
    """Return the result for each node that publishes an address. One that listens only on loopback does not."""
    addresses = {node: info.api for node, info in agents.items() if info.api}
    slots = asyncio.Semaphore(_AT_ONCE)
    last_start = time.monotonic() + _START_SECONDS

    async def in_turn(node: str) -> _Result:
        async with slots:
            if time.monotonic() >= last_start:
                return "unchecked"
            return await _ask(node, agents[node], addresses[node])

    return dict(zip(addresses, await asyncio.gather(*map(in_turn, addresses)), strict=True))


async def _ask(node: str, info: PublishedNodeInfo, api: str) -> _Result:
    """Ask one agent. Any response of it is a sign of life, even an error."""
    try:
        base, tls = trusted(node, info, api)
        await _try_connection(Endpoint.parse(base.partition("://")[2]))
        agent = Agent(f"node {node}", "", _RESPONSE_BYTES, base, tls)
        await agent.ask(("version",), object, deadline_seconds=_RESPONSE_SECONDS)
    except (ConnectionRefusedError, NoAnswerInTime):
        return "suspect"
    except (OSError, UnicodeError, PathfleetError):  # dropped packets, no route, a bad name or another certificate
        return "unchecked"
    return "runs"


async def _try_connection(endpoint: Endpoint) -> None:
    """Raise OSError unless the port accepts a connection. The kernel does that even for an agent that hangs."""
    async with asyncio.timeout(_CONNECT_SECONDS):
        _, writer = await asyncio.open_connection(endpoint.host, endpoint.port)
    writer.close()


async def _without_new_report(live: Live, nodes: Collection[str], seconds: float) -> frozenset[str]:
    """Return those nodes that neither report within this time nor become unknown."""
    deadline = time.monotonic() + seconds
    await live.catch_up()
    awaited = {node: info.time for node, info in _trusted_agents(live.columns).items() if node in nodes}
    while awaited and time.monotonic() < deadline:
        await asyncio.sleep(_PAUSE_SECONDS)
        await live.catch_up()
        agents = _trusted_agents(live.columns)
        for node, last_time in tuple(awaited.items()):
            info = agents.get(node)
            if info is None or (info.time != last_time and not info.stopped):
                del awaited[node]
    return frozenset(awaited)
