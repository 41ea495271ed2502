"""A cluster in simulated time that the tests break and repair."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from pathfleet.core.report.failed_io import SHOWN_SECONDS
from pathfleet.lab.demo.client import Question, ask
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.fabric.topology import Applied
from tests.truth import judge, readers
from tests.truth.faults import Case
from tests.truth.judge import Lie, Truths
from tests.truth.timelapse import beside
from tests.truth.topology import truth

#: After this time all readers are up to date: a path check (20 s), a poll (10 s), a lease (15 s), and retries.
SEEN_SECONDS = 45.0
#: With two faults, a reader can wait for one node while another stops queueing. So that (30 s) must be over too.
_QUEUED_SECONDS = SEEN_SECONDS + 30
#: After an error, tasks wait up to 30 s before they try again.
RECOVERED_SECONDS = 60.0
#: The interval of checks for temporary errors.
LOOK_SECONDS = 5.0


class Rehearsal:
    """A running demo."""

    def __init__(self, demo: Demo, directory: Path) -> None:
        self._demo = demo
        self._control = directory / "control"
        self._topology = demo.san.topology
        self._names = {lun.wwid: lun.name for lun in self._topology.luns}

    async def lies(self, case: Case) -> tuple[list[Lie], list[Lie]]:
        """Begin and end faults. Returns the wrong outputs during the faults and after the repair."""
        healthy = truth(self._topology, ())
        # another fault can remove the device that is to go offline
        named = [self._named(fault) for fault in sorted(case, key=lambda each: each.fault != "offline")]
        for fault, _ in named:
            await self._do("break", fault)
        true = truth(self._topology, [as_true for _, as_true in named])
        broken = await self._watched(healthy, true, _QUEUED_SECONDS if case[1:] else SEEN_SECONDS)
        broken += await self._judged(true, is_repaired=False)
        for fault, _ in reversed(named):
            await self._do("repair", fault)
        repaired = await self._watched(true, healthy, RECOVERED_SECONDS)
        in_use = {lun.wwid for lun in self._topology.luns if lun.in_use}
        had_no_path = any(wwid in in_use and not each.usable for (_, wwid), each in true.items())
        if had_no_path and await readers.shows_failed_io(self._demo):
            await readers.acknowledge_failed_io(self._demo)
            await asyncio.sleep(SHOWN_SECONDS + 40)
        return broken, repaired + await self._judged(healthy, is_repaired=True)

    async def _watched(self, before: Truths, now: Truths, seconds: float) -> list[Lie]:
        """Wait, and return the wrong outputs in the meantime, each once."""
        found: dict[Lie, None] = {}
        for _ in range(int(seconds / LOOK_SECONDS)):
            await asyncio.sleep(LOOK_SECONDS)
            for reading in await readers.at_a_glance(self._demo, list(now)):
                found |= dict.fromkeys(judge.at_once(before, now, reading, self._names))
        return list(found)

    async def _judged(self, truths: Truths, *, is_repaired: bool) -> list[Lie]:
        found = await readers.readings(self._demo, list(truths), asks_nodes=not is_repaired)
        return list(judge.lies(truths, found, self._names, is_repaired=is_repaired))

    def _named(self, fault: Applied) -> tuple[Applied, Applied]:
        """Return a fault with the lab's name of the component, and with that of `truth`.

        For path devices, this is the first one of the host.
        """
        if fault.fault != "offline":
            return fault, fault
        path = next(iter(self._demo.san.node(fault.component).kernel.paths.values()))
        way = f"{fault.component}:{path.nexus.name}:{path.lun.lun.name}"
        return Applied("offline", f"{fault.component}:{path.name}"), Applied("offline", way)

    async def _do(self, what: str, fault: Applied) -> None:
        question = Question(what, fault.component, fault.fault, fault.value)
        await beside(lambda: ask(self._control, question))


@asynccontextmanager
async def rehearsal(directory: Path, san: str) -> AsyncIterator[Rehearsal]:
    """Run a healthy cluster on this SAN. fstab needs its closed LUNs, since a logout removes an unused one."""
    demo = Demo.prepared(san_file.load(san), directory)
    async with demo.running():
        for lun in demo.san.topology.luns:
            for host in () if lun.in_use else lun.hosts:
                inflict(demo.san, "fstab", lun.name, f"{host}=uuid")
        await asyncio.sleep(SEEN_SECONDS)
        yield Rehearsal(demo, directory)
