"""Thirteen months of a site. A seed chooses the days, hours and lengths of its events."""

import asyncio
import time
from datetime import UTC, datetime
from functools import partial
from itertools import count

from pathfleet.core.report.lun_contents import Range
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.host.connections import pair_of
from pathfleet.lab.storage.lvm import Volume
from tests.truth.year.chapters import CHAPTERS
from tests.truth.year.site import DAY

HOUR = 3600
_GIB = 1 << 30
#: After this time, the history has a change, and the site is quiet again.
_SETTLE_SECONDS = 50
#: The guest of pve1 that is stopped for a while.
_SOMETIMES = 104
_WORN_PORT = "array1-ct1-p0"


def date(month, day=1):
    """Return a midnight. Month 0 is the first December, and month 12 the second."""
    year, place = divmod(month + 11, 12)
    return int(datetime(2025 + year, place + 1, day, tzinfo=UTC).timestamp())


START = date(0)
END = date(12, 31) + 12 * HOUR
QUARTERS = [(date(month), min(date(month + 3), END)) for month in (1, 4, 7, 10)]


#: The months and days on which no event of the main story can begin or last.
_FREE_DAYS = [(month, day) for month in range(12) for day in (22, 28) if month != 9]


class Story:
    """The events of a site. Those of a chapter get it as their argument, and use its public members."""

    def __init__(self, site, witness, random):
        self.site = site
        self.witness = witness
        self.random = random
        self._windows = count(1)

    def _events(self):
        """Return each event with its start. No port but the worn one drops more than twice in a month."""
        some_time = self._some_time
        events = [
            (some_time(0, 3, 9), partial(self._noisy_neighbor, "vm1", "pve1")),
            (some_time(1, 3, 15), self._two_nodes_in_turn),
            (some_time(2, 3, 9), partial(self._planned, "switch:A/1", "switch-a")),
            (some_time(2, 12, 20), self._planned_outage),
            (date(4) - 30, self._io_fails),
            (some_time(5, 3, 12), self._coming_and_going),
            (some_time(6, 3, 15), self._one_agent_stops),
            (some_time(7, 3, 20), self._clock_steps_ahead),
            (some_time(8, 3, 15), self._all_agents_stop),
            (some_time(9, 3, 20), self._clock_steps_back),
            (some_time(10, 3, 8), self._lun_grows),
            (some_time(10, 10, 14), partial(self._noisy_neighbor, "vm2", "pve3")),
            (some_time(10, 16, 20), self._port_drops),
            (some_time(11, 3, 20), self._patch_day),
        ]
        events += [(some_time(3, day, day + 2), self._planned_port) for day in (5, 11, 17)]
        events += [(some_time(9, day, day + 1), partial(self.interrupt, "pve1-hba0")) for day in (21, 27)]
        events += [(some_time(12, day, day + 2), self._port_drops) for day in (4, 10, 15, 19)]
        events += [(date(12, day) + HOUR, partial(self._link_errors, 10 * day)) for day in range(8, 30, 3)]
        events += [(some_time(month, 24, 26), self._new_disk) for month in range(13)]
        further = [event for chapter in CHAPTERS.values() for event in chapter.EVENTS]
        for (month, day), event in zip(self.random.sample(_FREE_DAYS, len(further)), further, strict=True):
            events.append((some_time(month, day, day), partial(event, self)))
        return sorted(events, key=lambda event: event[0])

    def _some_time(self, month, first_day, last_day):
        return date(month, self.random.randint(first_day, last_day)) + self.random.randint(3 * HOUR, 20 * HOUR)

    async def play(self):
        await self._play(self._events(), END)

    async def play_chapter(self, name):
        """Play only the events of one chapter, one on each day. Return the end of that stretch."""
        events = enumerate(CHAPTERS[name].EVENTS, 2)
        timed = [(self._some_time(0, day, day), partial(event, self)) for day, event in events]
        end = date(0, len(timed) + 2) + 12 * HOUR
        await self._play(timed, end)
        return end

    async def _play(self, events, end):
        for group in self.site.groups.by_name.values():
            del group.volumes["vm-100-disk-0"]  # without Proxmox VE, no node knows a volume that is not active
        self._add_disk(_SOMETIMES, "vm2", "pve1")
        await self.start_agents(*self.site.san.nodes)
        for moment, event in events:
            await self.site.skip_to(moment)
            await event()
        await self.site.skip_to(end)

    async def start_agents(self, *hosts):
        for host in hosts:
            self.site.start_agent(host)
        await self.settle()

    async def stop_agents(self, *hosts):
        await asyncio.gather(*map(self.site.stop_agent, hosts))
        await self.settle()

    async def settle(self):
        await asyncio.sleep(_SETTLE_SECONDS)

    async def later(self):
        await self.site.skip_to(time.time() + self.random.randint(8 * HOUR, DAY))

    async def cut(self, *parts):
        for part in parts:
            inflict(self.site.san, "break", part)
        await self.settle()

    async def repair(self, *parts):
        for part in parts:
            relieve(self.site.san, "break", part)
        await self.settle()

    async def interrupt(self, *parts, seconds=None):
        """Break parts, by default for less time than the maps queue I/O."""
        for part in parts:
            inflict(self.site.san, "break", part)
        await asyncio.sleep(seconds or self.random.uniform(35, 48))
        await self.repair(*parts)

    async def _two_nodes_in_turn(self):
        await self.cut("switch-a")
        for port in ("pve1-hba1", "pve3-hba1"):
            await self.later()
            await self.interrupt(port)
        await self.later()
        await self.repair("switch-a")

    async def _coming_and_going(self):
        """For days, each LUN has one path. One node loses that twice, and a guest of another is stopped meanwhile."""
        await self.cut("switch-b")
        await self.cut("array1-ct0")
        for change in (self.site.workload.stop, self.site.workload.start):
            await self.later()
            change(_SOMETIMES)
            await self.settle()
            await self.later()
            await self.interrupt("pve2-hba0")
        await self.later()
        await self.repair("switch-b", "array1-ct0")

    async def _io_fails(self):
        await self.interrupt("pve2-hba0", "pve2-hba1", seconds=110)
        self.site.workload.stop(102)
        self.site.workload.start(102)
        await self.settle()

    async def _planned(self, component, part):
        await self.site.admin.types(f"maintenance start {component} --for 1h --reason firmware --yes --force")
        await asyncio.sleep(5)
        self.witness.is_planned = True
        await self.interrupt(part)
        self.witness.is_planned = False
        await self.site.admin.types(f"maintenance end {next(self._windows)}", code=None)
        await asyncio.sleep(15)

    async def _planned_outage(self):
        await self._planned(f"array:{self.site.san.fabric.through('array1')[0].array.node}", "array1")

    async def _planned_port(self):
        await self._planned(self._id_of("array1-ct0-p1"), "array1-ct0-p1")

    async def _patch_day(self):
        self.site.workload.stop(102)
        await asyncio.sleep(5)
        await self.site.reboot("pve2", 120)
        await asyncio.sleep(15)
        self.site.workload.start(102)
        await self.settle()

    async def _one_agent_stops(self):
        await self.stop_agents("pve3")
        await self.later()
        await self.interrupt("pve1-hba0", "pve1-hba1")
        await self.later()
        await self.start_agents("pve3")
        await self.settle()

    async def _all_agents_stop(self):
        hosts = list(self.site.san.nodes)
        await self.stop_agents(*hosts)
        await self.later()
        await self.interrupt("array1")
        await self.site.skip_to(time.time() + 2 * DAY)
        await self.start_agents(*hosts)

    def _step_clocks(self, seconds):
        self.witness.look()
        asyncio.get_running_loop().ahead += seconds
        self.witness.look(has_stepped=True)

    async def _clock_steps_ahead(self):
        asyncio.get_running_loop().call_later(25, self._step_clocks, HOUR)
        await self.interrupt("pve3-hba0", "pve3-hba1", seconds=48)
        await self.settle()

    async def _clock_steps_back(self):
        self._step_clocks(-HOUR)
        await self.settle()
        await self.interrupt("pve1-hba0", "pve1-hba1")

    async def _noisy_neighbor(self, lun, host):
        await asyncio.sleep(300)  # a leap leaves no samples of what is usual
        inflict(self.site.san, "noisy", lun, host)
        await asyncio.sleep(self.random.uniform(150, 200))
        relieve(self.site.san, "noisy", lun, host)
        await asyncio.sleep(150)

    def _id_of(self, port):
        return f"array-port:{pair_of(self.site.san.fabric.through(port)[0])[1]}"

    async def _port_drops(self):
        self.witness.truth.worn_port = self._id_of(_WORN_PORT)
        self.witness.truth.drops.append((time.time(), 1))
        await self.interrupt(_WORN_PORT)

    async def _link_errors(self, errors):
        self.witness.truth.link_errors.append((time.time(), errors))
        for counters in self.site.counters.values():
            counters._errors[_WORN_PORT] += errors
        await asyncio.sleep(30)

    async def _new_disk(self):
        self._add_disk(103, "vm1", "pve3")
        await self.settle()

    def _add_disk(self, guest, lun, host):
        volumes = self.site.groups.by_name[lun].volumes
        last = max(part for volume in volumes.values() for part in volume.ranges)
        name = f"vm-{guest}-disk-{len(volumes)}"
        size = self.random.randint(4, 12) * _GIB
        ranges = (Range(last.wwid, last.start + last.sectors, size // 512),)
        volumes[name] = Volume(name, size, (f"pve-vm-{guest}",), {host}, guest=True, ranges=ranges)

    async def _lun_grows(self):
        lun = self.site.san.fabric.lun("vm2")
        self.site.san.fabric.resize("vm2", lun.size + 100 * _GIB)
        for node in self.site.san.nodes.values():
            node.kernel.resize(node.kernel.maps[lun.wwid], lun.size)
        await self.settle()
