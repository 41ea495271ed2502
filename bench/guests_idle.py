"""An agent and executor beside 200 guests, against those of release 0.6 in the same run.

`PATHFLEET_BENCH_COMMIT` names a further commit to compare with.
"""

from __future__ import annotations

import asyncio
import itertools
import sys
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import AsyncExitStack
from pathlib import Path

import msgspec

from bench import guests, release
from bench.guests import DISKS_OF_GUEST, GUESTS, Volume
from bench.row import Row, table
from bench.services_idle import TOPOLOGY, Services, sample
from pathfleet.agent.doctor.examination import PERIOD_SECONDS
from pathfleet.core.load.document import ClusterLoad
from pathfleet.core.load.traffic.document import INTERVAL
from pathfleet.core.report import examination, users
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San

_START_SECONDS = 240
_WARM_UP_SECONDS = 120
#: The reads of a busy volume in each interval, and its writes.
_REQUESTS = 1200
#: The highest ratios while the guests are idle.
_TARGETS = {"CPU": 1.1, "mean RSS": 1.1, "writes to the store": 1}


def rows() -> Iterator[Row]:
    yield from guests.rows_of("bench.guests_idle")


class _Host:
    """A simulated host with the services of each source tree."""

    def __init__(
        self, directory: Path, sources: dict[str, Path], volumes: list[Volume], luns: int, *, is_busy: bool = False
    ) -> None:
        self._title, self._is_busy = f"{luns:,} LUNs{', busy guests' if is_busy else ''}", is_busy
        directory.mkdir()
        shape = san_file.load(TOPOLOGY.replace("1000", str(luns)))
        self._san = San(shape, sockets=lambda _: f"{directory}/multipathd.sock", files=directory)
        self.services: dict[str, Services] = {}
        #: The requests of each volume, map and path in one interval.
        self._requests = Counter[Path]()
        for name, source in sources.items():
            self.services[name] = Services(source, directory / name, self._san.node("node1"))
            block = directory / name / "sys/block"
            for volume, maps in guests.add_volumes(block, volumes).items():
                paths = [path.name for map_ in maps for path in (block / map_ / "slaves").iterdir()]
                for layer in ([volume], maps, paths):
                    self._requests.update({block / device: _REQUESTS // len(layer) for device in layer})

    async def start(self, stack: AsyncExitStack) -> None:
        await stack.enter_async_context(self._san.running())
        for services in self.services.values():
            await stack.enter_async_context(services.running())
        for services in self.services.values():
            await asyncio.wait_for(services.published(examination.KEY), _START_SECONDS)
        if self._is_busy:
            stack.callback(asyncio.create_task(self._do_io()).cancel)

    async def _do_io(self) -> None:
        for intervals in itertools.count(10):
            await asyncio.gather(asyncio.to_thread(self._write_counters, intervals), asyncio.sleep(INTERVAL))

    def _write_counters(self, intervals: int) -> None:
        for device, requests in self._requests.items():
            guests.write_counters(device, requests * intervals)

    def check_users(self) -> None:
        for name, services in self.services.items():
            report = users.decode(services.value(users.KEY))
            found = sum(user.kind == users.GUEST for user in report.users)
            has_all = found == GUESTS or report.cut > 0  # with 1,000 LUNs, the value has no room for all
            if not has_all or report.by_open_devices != (name != "0.6"):
                raise RuntimeError(f"{name} reports {found} guests, by open devices: {report.by_open_devices}")

    async def check_top(self) -> None:
        """Check that each volume has figures of its own."""
        load = msgspec.json.decode(await self.services["now"].run("top", "--guests", "-o", "json"), type=ClusterLoad)
        figures = [disk.figures for guest in load.guests for disk in guest.disks if disk.figures and not disk.shared]
        right = sum(bool(each.iops) == self._is_busy for each in figures)
        if (len(load.guests), right) != (GUESTS, GUESTS * DISKS_OF_GUEST):
            raise RuntimeError(f"{self._title}: `top` has {len(load.guests)} guests and {right} right volumes")

    def rows(self) -> Iterator[Row]:
        used = {
            name: each.used() | {"writes to the store": each.write_count()} for name, each in self.services.items()
        }
        now = used.pop("now")
        for what, unit in (("CPU", "% of a core"), ("mean RSS", "MiB"), ("writes to the store", "")):
            yield Row(f"{self._title}: {what}", now[what], unit=unit)
        for rival, figures in used.items():
            for what in (*_TARGETS, "bytes to the store"):
                target = None if self._is_busy else _TARGETS.get(what)
                yield Row(f"{self._title}: {what} over {rival}", now[what] / figures[what], unit="x", at_most=target)


async def _measured(directory: Path, volumes: list[Volume]) -> list[Row]:
    sources = release.sources_with_chosen(directory / "release", "0.6")
    hosts = [
        _Host(directory / "few", sources, volumes, 50),
        _Host(directory / "many", sources, volumes, 1000),
        _Host(directory / "busy", sources, volumes, 1000, is_busy=True),
    ]
    contenders = [services for host in hosts for services in host.services.values()]
    async with AsyncExitStack() as stack:
        for host in hosts:
            await host.start(stack)
        await sample(contenders, _WARM_UP_SECONDS)
        for host in hosts:
            host.check_users()
        for services in contenders:
            services.begin()
        began = time.time()
        await sample(contenders, PERIOD_SECONDS)
        found = [row for host in hosts for row in host.rows()]
        print(*table("before the checks", found), sep="\n", file=sys.stderr)  # they have taken many minutes
        if any(services.examined_at() < began for services in contenders):
            raise RuntimeError("an agent published no examination during the interval")
        for host in hosts:
            host.check_users()
            await host.check_top()  # only now, because an agent that answers is not idle
    return found


if __name__ == "__main__":
    guests.measure(_measured)
