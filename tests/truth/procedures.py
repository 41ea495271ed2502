"""Two admins follow the procedures of docs/maintenance.md at drawn moments, while other things go wrong."""

from __future__ import annotations

import asyncio
import math
import time
from random import Random

from msgspec.structs import force_setattr

from pathfleet.cluster.fabric import notes
from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.faults import PARTS, inflict
from pathfleet.lab.storage.lvm import Groups, Tools
from tests.fakes import MemoryStore
from tests.truth import hardware
from tests.truth.planned import Judge, Trouble, Work
from tests.truth.shell import Shell

#: Each procedure that is `tried` has one of the last three results. It has `started` once it has opened a window.
COUNTED = ("tried", "started", "finished", "refused", "timed out", "harmed")
#: The nodes of a drawn SAN differ from the start. A node is ready only once an admin has acknowledged that.
_BY_DESIGN = ("luns-only-on-peers", "single-point-of-failure", "luns-below-peers")
#: Seconds from the command of a restart to the outage, and of the outage. The longest outlasts `ctrl_loss_tmo`.
_DELAYS, _OUTAGES = (0, 0, 5, 100, 100, 200), (20, 20, 90, 90, 200, 700)
_BLIP_SECONDS = 4
_JUMPS = (-365 * 86400, -3600, -45, 45, 3 * 3600, 365 * 86400)


class _Site:
    """The lab and what happens to it. Faults and work prefer one host, so that they meet."""

    def __init__(self, cluster, shell, random, outcome):
        self.cluster, self.san, self.shell, self.outcome = cluster, cluster.san, shell, outcome
        self.judge = Judge(self.san, outcome)
        self.has_failed_over = False
        self.favorite = random.choice([*self.san.nodes])
        #: In a sound history nothing breaks. In a sick one, a host has a dead port and a silent agent from the start.
        self.is_sound, self.is_sick = random.choice([(True, False)] * 2 + [(False, False)] * 3 + [(False, True)])
        self._began, self._down, self._groups = time.monotonic(), [], Groups()
        for lun in self.san.topology.luns:
            if lun.in_use and not lun.mount:
                self._groups._add_guests(self.san.topology, lun, lun.name)
        cluster.users = self._users

    def _users(self, host, luns):
        kernel = self.san.nodes[host].kernel
        for head in kernel.nvme.heads.values():  # the lab opens only maps by itself
            head.open = self.san.fabric.lun(head.wwid).lun.in_use
        return Tools(self._groups if host in self.judge.guests else Groups(), kernel).users(luns)

    def say(self, text):
        self.outcome.log.append(f"{time.monotonic() - self._began:6.0f} s  {text}")

    async def types(self, who, *arguments):
        self.say(f"{who}: pathfleet {' '.join(map(str, arguments))}")
        code, output = await self.shell.types(*arguments)
        self.say("\n            | ".join([f"{who}: exit code {code}", *output.splitlines()]))
        assert code in (0, 1, 2, 3, 69), output
        return code

    def host(self, random):
        return random.choice([self.favorite, self.favorite, random.choice([*self.san.nodes])])

    def port(self, random):
        """Return a port of a host, or sometimes of an array."""
        nexus = random.choice(self.san.fabric.nexuses[self.host(random)] or self.nexuses())
        return random.choice((nexus.initiator, nexus.initiator, nexus.initiator, nexus.target)).name

    def nexuses(self):
        return [nexus for of_host in self.san.fabric.nexuses.values() for nexus in of_host]

    def _changed(self):
        self.judge.look()
        self.shell.changed()

    def begin(self, fault, name, value="", *, is_failover=False):
        self.say(f"{'failover' if is_failover else 'fault'}: {fault} {name} {value}")
        self.judge.troubles.append(trouble := Trouble(fault, name, value, time.monotonic(), is_failover=is_failover))
        inflict(self.san, fault, name, value)
        self._changed()
        return trouble

    def end(self, *troubles):
        for trouble in troubles:
            if trouble.end == math.inf:
                self.say(f"over: {trouble.fault} {trouble.name} {trouble.value}")
                trouble.end = time.monotonic()
                self._release(trouble.fault, trouble.name, trouble.value)

    def _release(self, *fault):
        """End a fault in the lab, unless another fault or an outage has the same effect."""
        lasting = [(each.fault, each.name, each.value) for each in self.judge.troubles if each.end == math.inf]
        if fault not in [*lasting, *(("break", name, "") for work in self._down for name in work.names)]:
            hardware.repair(self.san, *fault)
            for other in lasting:  # the lab ends all faults of a LUN at one place together
                if other[:2] == fault[:2]:
                    inflict(self.san, *other)
            self._changed()

    async def outage(self, work, delay, seconds, meanwhile):
        await asyncio.sleep(delay)
        self.say(f"planned: {work} goes down")
        before, work.is_down = hardware.serving(self.san), True
        self._down.append(work)
        for name in sorted(work.names):
            inflict(self.san, "break", name)
        self._changed()
        self.judge.goes_down(work, before)
        await asyncio.sleep(seconds)
        lasting = [each for each in self.judge.troubles if each.end == math.inf]
        meanwhile()
        work.cured = tuple(each for each in lasting if each.end != math.inf)
        self.say(f"planned: {work} returns")
        self._down.remove(work)
        work.is_down, work.is_done = False, True
        for name in sorted(work.names):
            self._release("break", name, "")

    async def lasts(self, seconds, *fault):
        trouble = self.begin(*fault)
        await asyncio.sleep(seconds)
        self.end(trouble)

    async def decoy(self, work, seconds, random):
        """Before a late outage, restart only the agent of its node, or let one cable of its part blip."""
        nexus = random.choice([*filter(work.takes, self.nexuses())] or self.nexuses())
        fault = ("agent", nexus.host) if nexus.host in work.names else ("break", f"cable:{nexus.initiator.name}")
        await asyncio.sleep(seconds + 1)
        await self.lasts(_BLIP_SECONDS, *fault)

    def ids(self, *kinds):
        """Return the lab's components for each part of these kinds, as an admin reads them in `pathfleet fabric`."""
        fabric = self.cluster.live.fabric
        found = hardware.components(self.san, fabric.document(), fabric.parts)
        return {part: frozenset(names) for part, names in sorted(found.items()) if fabric.parts[part].kind in kinds}


class _Stopped(Exception):
    """A command failed, which ends a script. The argument is its result."""


class _Admin:
    """An admin with one script. `left_open`: the work whose `end` failed, with the name of its part."""

    def __init__(self, site, name, random, tasks):
        self._site, self._name, self._random, self._tasks = site, name, random, tasks
        self._has_started = False
        self._pair, self.left_open = [], []

    async def prepare(self):
        """Draw the procedure, and name its parts."""
        pairs = {self._switches: self._two_switches(), self._controllers: self._two_controllers()}
        weights = {self._switches: 4, self._controllers: 2, self._reboot: 2, self._adapter: 1, self._cable: 2}
        if self._site.is_sick:
            weights[self._reboot if self._name == "ann" else self._switches] *= 10
        possible = {each: weight for each, weight in weights.items() if pairs.get(each, True)}
        (self._procedure,) = self._random.choices([*possible], [*possible.values()])
        for names, ids in pairs.get(self._procedure, ()):
            # the letter of a fabric can change, but its name stays
            words = [f"{min(names)}-{part.partition(':')[0]}{n}" for n, part in enumerate(ids)]
            for part, word in zip(ids, words, strict=True):
                assert await self._site.types(self._name, "name", "set", part, word) == 0, self._site.outcome.log
            self._pair.append((names, words))
        self._random.shuffle(self._pair)

    def _two_switches(self):
        """Return a switch of each fabric, or both whole fabrics: the components, and the ids for `start`."""
        switches, fabrics, found = self._site.ids("switch"), self._site.ids("fabric"), []
        whole = self._random.random() < 0.3
        for names in sorted({*fabrics.values()}, key=sorted) if self._site.san.topology.switches else ():
            own = [(each, [part]) for part, each in switches.items() if each <= names]
            ids = [part for part, each in fabrics.items() if each == names]
            found.append(self._random.choice(own) if own and not whole else (names, ids))
        return found

    def _two_controllers(self):
        controllers, ports, found = self._site.ids("controller"), self._site.ids("array-port"), []
        for controller in self._random.choice(self._site.san.topology.arrays).controllers:
            ids = [part for part, names in controllers.items() if names == {controller.name}]
            own = {port.name for port in controller.ports}
            if ids := ids or [part for part, names in ports.items() if names <= own]:
                found.append((frozenset({controller.name}), ids))
        return found

    async def run(self):
        """Run the script. After a refusal, try once more, as a colleague may have finished by then."""
        counts = self._site.outcome.procedures
        for pauses in ((0, 0, 10, 40, 150), (60, 400, 1200))[: self._random.choice((1, 2))]:
            await asyncio.sleep(self._random.choice(pauses))
            result, self._has_started = "finished", False
            try:
                await self._procedure()
            except _Stopped as stop:
                (result,) = stop.args
            counts.update(["tried", result, *["started"] * self._has_started])
            if result != "refused":
                return

    async def _switches(self):
        for names, words in self._pair:
            await self._window(names, words)

    async def _controllers(self):
        for names, words in self._pair:
            failover = self._fail_over(*names)
            try:
                await asyncio.sleep(61 * bool(failover))
                await self._window(names, words, "--partner-online")  # unchecked, so the other checks must hold
            finally:
                self._site.end(*failover)
                self._site.has_failed_over &= not failover

    def _fail_over(self, name):
        """Move all LUNs of an active/passive array away from a controller, if the other one can take them."""
        site = self._site
        (array,) = (each for each in site.san.topology.arrays if name in (one.name for one in each.controllers))
        (other,) = (each.name for each in array.controllers if each.name != name)
        if not array.standby or site.has_failed_over or other in site.san.fabric.broken:
            return []
        site.has_failed_over = True
        luns = [lun.name for lun in site.san.topology.luns if lun.array == array.name]
        states = f"{other}=optimized", f"{name}=standby"
        return [site.begin("alua", lun, state, is_failover=True) for lun in luns for state in states]

    async def _reboot(self, host=None, **work):
        site = self._site
        host = host or site.host(self._random)
        # `--no-guests` is for an admin who forgets this, or who thinks that a silent node is off
        moves = host in site.judge.guests and self._random.random() < (0.8 if site.san.nodes[host].agent_runs else 0.3)
        if moves:
            site.say(f"{self._name}: moves the guests away from {host}")
            site.judge.guests.remove(host)
        await self._window(frozenset({host}), [host], "--no-guests", delays=(*_DELAYS, 400, 400), **work)
        if moves and not site.judge.has_work(host):
            site.say(f"{self._name}: moves the guests back to {host}")
            site.judge.guests.add(host)
            site.shell.changed()

    def _port(self):
        """Return the port for a replacement: one whose cable is broken, if there is one."""
        port, broken = self._site.port(self._random), self._site.san.fabric.broken
        ports = (end.name for nexus in self._site.nexuses() for end in (nexus.initiator, nexus.target))
        return next((name for name in ports if f"cable:{name}" in broken), port)

    async def _adapter(self):
        site = self._site
        name = self._port()
        nexus = next(each for each in site.nexuses() if name in each.parts)
        port = nexus.initiator

        def replace():
            self._cure(port.name, port.adapter, f"cable:{port.name}")
            if port.transport == "fc":
                site.say(f"{self._name}: gives {port.name} another WWPN")
                force_setattr(port, "address", identity.wwpn(f"{self._name} {port.name}"))

        await self._reboot(nexus.host, meanwhile=replace)

    async def _cable(self):
        port = self._port()
        await self._site.shell.tick()
        ids = [part for part, names in self._site.ids("host-port", "array-port").items() if names == {port}]
        if not ids:
            raise _Stopped("refused")
        await self._window(
            frozenset({f"cable:{port}"}), ids, meanwhile=lambda: self._cure(f"cable:{port}"), delays=[0]
        )

    def _cure(self, *names):
        """End the faults of replaced components. Sometimes the new one is no better."""
        if self._random.random() < 0.6:
            self._site.end(*(each for each in self._site.judge.troubles if each.name in names))

    async def _window(self, names, words, *options, meanwhile=lambda: None, delays=_DELAYS):
        site, random = self._site, self._random
        await site.shell.tick()
        work, length = Work(names, time.monotonic()), random.choice(("2h", "2h", "30min", "1min"))
        start = "maintenance", "start", *words, "--for", length, "--reason", self._name, "--yes", *options
        site.judge.started(work, code := await site.types(self._name, *start))
        if code:
            raise _Stopped("refused")
        self._has_started = True
        delay = random.choice(delays)
        if delay > _BLIP_SECONDS and not site.is_sound and random.random() < 0.5:
            self._tasks.create_task(site.decoy(work, delay * random.random() / 2, random))
        self._tasks.create_task(site.outage(work, delay + 0.5, random.choice(_OUTAGES), meanwhile))
        if pause := random.choice((0, 0, 0, 30, 400)):
            await asyncio.sleep(pause)
            await site.shell.tick()
        end = "maintenance", "end", words[0], "--timeout", "40min"  # outlasts the work of both
        site.judge.ended(work, code := await site.types(self._name, *end))
        if code == 1:
            raise _Stopped("harmed")
        if code:
            self.left_open.append((work, words[0]))
            raise _Stopped("timed out")


class _Mishaps:
    """What happens beside the work."""

    def __init__(self, site, random, directory):
        self._site, self._random, self._backup = site, random, directory / "backup.json"

    async def before(self):
        """Acknowledge how the nodes differ, make a backup that differs from the store, and break parts for good."""
        site, random = self._site, self._random
        findings = site.cluster.live.view.findings(time.time())
        for problem in (*findings.problems, *findings.advice):
            if problem.code in _BY_DESIGN:
                assert await site.types("other", "accept", problem.id, "--acknowledge", "--yes") == 0
        await site.types("other", "store", "backup", self._backup)
        if random.random() < 0.3:
            await site.types("other", "fabric", "letter", "A", "B")
        faults = [self._cable] * (random.random() < 0.4) + [self._fault] * (random.random() < 0.25)
        faults = [] if site.is_sound else [fault() for fault in faults]
        if site.is_sick:
            port = random.choice(site.san.nodes[site.favorite].host.ports)
            faults = [("break", port.name), ("agent", site.favorite)]
        for fault in random.sample(faults, len(faults)):
            site.begin(*fault)
            await asyncio.sleep(random.choice((2, 61)))

    def during(self):
        """Return the events that run beside the admins."""
        events = {self._jump: 3, self._restore: 2}
        events |= {} if self._site.is_sound else {self._blip: 3, self._restart: 2, self._failure: 3, self._repair: 2}
        drawn = self._random.choices([*events], [*events.values()], k=self._random.randint(0, 3))
        return [self._later(self._random.uniform(0, self._random.choice((60, 400))), event) for event in drawn]

    async def _later(self, seconds, event):
        await asyncio.sleep(seconds)
        await event()

    def _cable(self):
        return "break", f"cable:{self._site.port(self._random)}"

    def _silence(self):
        return "agent", self._site.host(self._random)

    def _fault(self):
        san, random = self._site.san, self._random
        kind = random.choice(sorted({*san.fabric.kinds.values()} & {*PARTS}))
        part = random.choice([name for name, each in san.fabric.kinds.items() if each == kind])
        host, lun = self._site.host(random), random.choice([lun for lun in san.topology.luns if not lun.mount])
        (array,) = (each for each in san.topology.arrays if each.name == lun.array)
        faults = [("break", part), ("break", part), ("logout", part), ("break", host), ("dead", host), self._silence()]
        faults += [("unmap", lun.name, random.choice(lun.hosts))]
        faults += [("alua", lun.name, f"{random.choice(array.controllers).name}=unavailable")] * (not array.standby)
        return random.choice(faults)

    async def _blip(self):
        await self._site.lasts(_BLIP_SECONDS, *self._cable())

    async def _restart(self):
        await self._site.lasts(self._random.choice((3, 3, 200)), *self._silence())

    async def _failure(self):
        await self._site.lasts(self._random.choice((30, 300, 1500)), *self._fault())

    async def _repair(self):
        self._site.end(*[each for each in self._site.judge.troubles if not each.is_failover][:1])

    async def _jump(self):
        """Set all clocks, and sometimes correct them soon."""
        seconds = self._random.choice(_JUMPS)
        for step in (seconds, -seconds)[: self._random.choice((1, 2))]:
            self._site.say(f"the clocks jump by {step} s")
            asyncio.get_running_loop().ahead += step
            self._site.judge.jumped = time.monotonic()
            self._site.shell.changed()
            await asyncio.sleep(self._random.choice((20, 100)))

    async def _restore(self):
        await self._site.shell.tick()
        if self._random.random() < 0.25:
            await self._site.types("other", "store", "backup", self._backup, "--force")
        else:
            await self._site.types("other", "store", "restore", self._backup, "--yes")


async def follow(cluster, directory, seed, outcome):
    """Run the chapter of the admins on a new cluster, and add its log, counts and violations to `outcome`."""
    asyncio.get_running_loop().ahead -= time.time() % 1  # the same seed rounds times in the same way
    random = Random(seed)
    site = _Site(cluster, Shell(cluster, directory), random, outcome)
    await cluster.after(1, 35)
    async with MemoryStore("desk", cluster.store.memory) as store:
        await notes.change(store, cluster.live.fabric)  # as the agents do after their start
    async with site.shell.running():
        async with asyncio.TaskGroup() as tasks:
            admins = [_Admin(site, name, Random(f"{seed} {name}"), tasks) for name in ("ann", "bob")]
            for admin in admins:
                await admin.prepare()
            mishaps = _Mishaps(site, random, directory)
            await mishaps.before()
            for work in (*(admin.run() for admin in admins), *mishaps.during()):
                tasks.create_task(work)
        if left_open := [each for admin in admins for each in admin.left_open]:
            site.end(*site.judge.troubles)
            await asyncio.sleep(61)
            await site.shell.tick()
            # a node may have to wait for the end of the other window
            for work, word in sorted(left_open, key=lambda each: each[1] in site.san.nodes):
                site.judge.left_open(work, await site.types("other", "maintenance", "end", word, "--no-outage"))
