"""The time from a guest's outage to `status` on another node and to a webhook, alone and beside a flapping link."""

from __future__ import annotations

import asyncio
import itertools
import re
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from concurrent.futures import ProcessPoolExecutor
from contextlib import AsyncExitStack
from functools import partial

from msgspec import Struct

from bench.row import Row
from bench.scale import answers
from bench.scale.cluster import REAL, Cluster, can_run, directories, until
from bench.scale.network import Network
from bench.scale.servers import Message
from pathfleet.cluster.alerts.sender import STEP_SECONDS
from pathfleet.lab.fabric import faults
from pathfleet.lab.host.devices import Map

#: If nothing else is broken, which is stricter than docs/alerts.md, and its guarantee for any case.
_ALONE_SECONDS, _DEADLINE_SECONDS = 25, 60
#: The link is down for half of it. That is longer than `fast_io_fail_tmo`, and too short for a cause to settle.
_PERIOD_SECONDS = 14
_ROUNDS = 4
#: Failed I/O would be a second alert.
_QUEUE = 'no_path_retry = "queue"'


class Outage(Struct, frozen=True):
    """The seconds until it was shown and until it was sent, and the messages about it before that of its end."""

    status_seconds: float
    webhook_seconds: float
    messages: int


def rows() -> Iterator[Row]:
    if not can_run():
        yield Row("from a fault to the alert", skipped="needs etcd-server, journald and root")
        return
    with ProcessPoolExecutor(2) as pool:  # each cluster needs its own network namespace for its uevents
        for result in [pool.submit(_run, has_flaps=has_flaps) for has_flaps in (False, True)]:
            yield from result.result()


def judged(title: str, outages: Sequence[Outage], deadline_seconds: float) -> Iterator[Row]:
    """Yield the rows of some rounds. A single late or repeated message misses a target."""
    shown = [outage.status_seconds for outage in outages]
    sent = [outage.webhook_seconds for outage in outages]
    for what, seconds, limit in (("`status`", shown, None), ("the webhook", sent, deadline_seconds)):
        yield Row(f"{title}: to {what}", min(seconds), statistics.median(seconds), "s")
        yield Row(f"{title}: to {what}, worst round", max(seconds), unit="s", at_most=limit)
    yield Row(f"{title}: messages, worst round", max(outage.messages for outage in outages), at_most=1, at_least=1)


def _run(*, has_flaps: bool) -> list[Row]:
    return asyncio.run(_measured(Network(), has_flaps=has_flaps))


async def _measured(network: Network, *, has_flaps: bool) -> list[Row]:
    async with AsyncExitStack() as stack:
        cluster = Cluster(network, REAL, *directories(stack), defaults=_QUEUE)
        cluster.uevent_sources = cluster.nodes
        await stack.enter_async_context(cluster.stack)
        await cluster.start()
        await cluster.add_route()
        await until(partial(answers.is_well, cluster))
        await answers.one_line(cluster)
        site = _Site(cluster)
        return await (site.beside_flaps() if has_flaps else site.alone())


class _Site:
    """LUNs fail on the first node, a link can flap on the second, and the third runs `status`."""

    def __init__(self, cluster: Cluster) -> None:
        self._cluster = cluster
        self._failing, self._flapping, self._asked = cluster.nodes
        self._received = cluster.webhook.received
        self._maps = [*self._failing.lab.kernel.maps.values()][:_ROUNDS]

    async def alone(self) -> list[Row]:
        await asyncio.sleep(_PERIOD_SECONDS)  # past the work of the start
        outages = [await self._outage(number) for number in range(_ROUNDS)]
        return self._rows("alone", outages, _ALONE_SECONDS, self._received)

    async def beside_flaps(self) -> list[Row]:
        async with asyncio.TaskGroup() as tasks:
            flaps = tasks.create_task(self._flap())
            await until(lambda: self._received)
            (warning,) = self._received[0].alerts
            assert warning.id.startswith(f"unsteady:host-port:{self._flapping.name}/"), warning
            outages = []
            for number in range(_ROUNDS):
                outage = tasks.create_task(self._outage(number))
                await until(self._is_critical)
                await self._see_a_flap()
                outages.append(await outage)
            flaps.cancel()
        return self._rows("beside flaps", outages, _DEADLINE_SECONDS, self._received[1:])

    def _rows(self, title: str, outages: list[Outage], deadline_seconds: float, messages: list[Message]) -> list[Row]:
        print(*(f"{title}: {message.event}: {message.title}" for message in self._received), sep="\n", file=sys.stderr)
        alerts = [alert for message in messages for alert in message.alerts]
        expected = [self._place(map_) for map_ in self._maps]
        others = [alert for alert in alerts if (alert.nodes, alert.luns) not in expected]
        return [*judged(title, outages, deadline_seconds), Row(f"{title}: other alerts", len(others), at_most=0)]

    async def _flap(self) -> None:
        for phase, change in itertools.cycle([(0, faults.inflict), (0.5, faults.relieve)]):
            await _sleep_until(phase)
            change(self._cluster.san, "break", f"{self._flapping.name}-hba0")
            self._flapping.expect_changes()

    async def _see_a_flap(self) -> None:
        """Raise TimeoutError unless the third node sees degraded LUNs, and their number changes."""

        async def degraded() -> int:
            summary = await self._cluster.data("summary")
            return int(re.search(r" degraded=(\d+)", summary["performance"])[1])

        count = await until(degraded, seconds=2 * _PERIOD_SECONDS)
        await until(degraded, lambda later: later != count, seconds=2 * _PERIOD_SECONDS)

    async def _outage(self, number: int) -> Outage:
        """Take a LUN from its guest, and return when the end of the alert has arrived."""
        map_, guest = self._maps[number], self._failing.guest_on(number)
        await _sleep_until(number / _ROUNDS)
        assert not await self._is_critical()
        began = time.monotonic()
        await self._set_lun(map_, is_lost=True)
        await until(self._is_critical)
        ran = await self._asked.run("status")
        status_seconds = time.monotonic() - began
        assert re.search(rf"{self._failing.name} has no path to .*: VM {guest}\n", ran.out), ran
        assert re.findall(r"^\S+ +failed .* (\w+)$", ran.out, re.MULTILINE) == [map_.wwid], ran
        first, *_ = await until(lambda: self._messages(map_))
        assert (first.event, first.alerts[0].severity) == ("begin", "error"), first
        assert re.findall(r"\w+vm\d+", first.title) == [guest], first
        await asyncio.sleep(STEP_SECONDS)  # each node gets a chance to repeat it
        await self._set_lun(map_, is_lost=False)
        messages = await until(lambda: self._messages(map_), lambda messages: messages[-1].event == "end")
        outage = Outage(status_seconds, first.arrived - began, len(messages) - 1)
        print(outage, file=sys.stderr)
        return outage

    async def _set_lun(self, map_: Map, *, is_lost: bool) -> None:
        """The host notices at once, as it does when the guest has I/O."""
        change = faults.inflict if is_lost else faults.relieve
        change(self._cluster.san, "unmap", map_.paths[0].lun.lun.name, self._failing.name)
        for path in map_.paths:
            self._failing.lab.daemon.check(path)
        await self._failing.show_changes()

    async def _is_critical(self) -> bool:
        return (await self._cluster.data("summary"))["state"] == "CRITICAL"

    def _place(self, map_: Map) -> tuple[tuple[str], tuple[str]]:
        """Return the nodes and the LUNs that the alert about a map must have."""
        return (self._failing.name,), (map_.wwid,)

    def _messages(self, map_: Map) -> list[Message]:
        place = self._place(map_)
        return [
            message for message in self._received for alert in message.alerts if (alert.nodes, alert.luns) == place
        ]


async def _sleep_until(phase: float) -> None:
    """Wait for a point in the period of the flaps, from 0 to 1."""
    await asyncio.sleep((phase * _PERIOD_SECONDS - time.monotonic()) % _PERIOD_SECONDS)
