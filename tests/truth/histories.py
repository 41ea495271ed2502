"""Generated histories: a drawn SAN, and a drawn sequence of breaks, repairs, reboots, restarts and waits.

Guests use the LUNs, and routes record the alerts. At the end a LUN leaves, and an admin follows the printed remedies.
In a second chapter, two admins follow the procedures of the manual on a new cluster with the same SAN.
In a third, admins remove disks and nodes, and are interrupted.
Some histories have a chapter in which the store fails and multipathd hangs, or one in which nodes are upgraded.
Others have a case of `deadlines`, `routine` work at an untidy site, or guests whose disks are moved and added.

`python -m tests.truth.histories 2000` runs 2,000 new ones and the pinned ones, and `--seed N` shows one step by step.
"""

from __future__ import annotations

import argparse
import asyncio
import gc
import logging
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from dataclasses import replace
from functools import partial
from multiprocessing import get_context
from pathlib import Path
from random import Random

import msgspec

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.faults import PARTS, inflict
from tests.truth import hardware, procedures, removals, timelapse
from tests.truth.deadlines import cases, report
from tests.truth.disks import MovingGuests, ReaderOfGuests
from tests.truth.excuses import Excuse
from tests.truth.guests import Guests
from tests.truth.invariants import Outcome, Watcher
from tests.truth.messages import Reader
from tests.truth.releases import ReaderOfReleases, Releases
from tests.truth.remedies import Desk
from tests.truth.routine import chapter as routine
from tests.truth.seeds import new_seeds, with_pinned
from tests.truth.shapes import SHAPES, drawn, with_quirks
from tests.truth.stepped import Stepped, stepped
from tests.upgrade import previous, released

#: A history has a chapter if its number is a multiple of this. None shares a factor with the number of shapes.
CHAPTERS = {
    "faults": 1,
    "admins": 1,
    "removals": 1,
    "outages": 7,
    "upgrades": 31,
    "deadlines": 8,
    "disks": 3,
    "routine": 11,
}
#: The share of histories whose view is updated in batches.
_BATCHED = 0.25
_STEPS = 10
#: Pauses between the readings after a step: at once, after the path checkers, and after all grace periods.
_SETTLE = (1, 25, 35)
#: After this further time, warnings and ends are due.
_ALERT_SECONDS = 125
#: The pauses between the readings of a short outage, and from the last one to its end.
_SHORT = ((1, 1), (1, 1, 6), (1, 1, 10, 8), (1, 1, 10, 10, 10, 6))
_WAITS = (120, 700, 3600, 86400, 4 * 86400)
#: A part that came and went is forgotten after two quiet days.
_QUIET_SECONDS = 2 * 86400 + 60
#: As in docs/reference/alerts.md: a failed store is reported after the first time. Each silent node adds the second.
_STORE_SECONDS, _TURN_SECONDS = 120, 30
#: In each of these pauses, the turn to send comes to every node.
_TURNS = (50,) * 5
_MEMORY = Path("/dev/shm")


class History:
    """The steps of one history. After each, `watcher` compares the outputs with the lab."""

    def __init__(self, cluster, random, *, has_quirks=True):
        self._has_quirks = has_quirks
        self.watcher = Watcher(cluster)
        self._cluster, self._san, self._random = cluster, cluster.san, random
        parts = [name for name, kind in self._san.fabric.kinds.items() if kind in PARTS]
        kinds = Counter(self._san.kind(name) for name in parts)
        # each kind is equally likely, and a few parts fail again and again
        self._parts = random.choices(parts, [1 / kinds[self._san.kind(name)] for name in parts], k=4)

    def _steps(self):
        steps = {self._break: 6, self._outage: 3, self._flap: 1, self._other_fault: 3, self._take_out: 1}
        return steps | {self._reboot: 2, self._unseen_break: 2, self._restart: 1, self._wait: 3}

    async def run(self):
        await self._faults()
        await self._quiet_days()

    async def _faults(self):
        await self._settled("start")
        await self._take_steps(_STEPS)
        await self._repair_everything()

    async def _take_steps(self, count):
        steps = self._steps()
        for _ in range(count):
            (step,) = self._random.choices([*steps, self._repair], [*steps.values(), 5 * len(self._san.applied)])
            await step()

    async def _repair_everything(self):
        for fault in self._san.applied[::-1]:
            self._end(fault.fault, fault.component, fault.value)
        await self._settled("repair everything", is_repair=True)

    async def _quiet_days(self):
        await self._cluster.after(_QUIET_SECONDS)
        self.watcher.look("wait two days", is_repair=True, is_quiet=True)

    async def _settled(self, step, *, is_repair=False):
        await self._cluster.after(*_SETTLE)
        await self.watcher.wait_for_boots(step)
        self.watcher.look(step, is_repair=is_repair)

    def _begin(self, fault, *names, value=""):
        before = hardware.connected(self._san)
        for name in names:
            inflict(self._san, fault, name, value)
        if names[0] not in self._san.nodes:
            self.watcher.losses.append((before, hardware.connected(self._san)))

    def _end(self, fault, name, value=""):
        hardware.repair(self._san, fault, name, value)

    def _part(self):
        return self._random.choice(self._parts)

    def _host(self):
        return self._random.choice([*self._san.nodes])

    async def _break(self):
        self._begin("break", part := self._part())
        await self._settled(f"break {part}")
        return part

    async def _outage(self):
        self._end("break", part := await self._break())
        await self._settled(f"repair {part}", is_repair=True)

    async def _flap(self):
        part = self._part()
        for _ in range(4):
            self._begin("break", part)
            await self._cluster.after(1, 24)
            self._end("break", part)
            await self._cluster.after(1, 9)
        self.watcher.has_flapped()
        await self._settled(f"flap {part}", is_repair=True)

    async def _other_fault(self):
        lun = self._random.choice([lun for lun in self._san.topology.luns if not lun.mount])
        array = next(array for array in self._san.topology.arrays if array.name == lun.array)
        where = self._random.choice([array, *array.controllers]).name
        faults = [
            *((fault, self._host(), "") for fault in ("break", "agent", "dead")),
            *((fault, self._part(), "") for fault in ("marginal", "logout")),
            ("unmap", lun.name, self._random.choice(("", *lun.hosts))),
            ("alua", lun.name, f"{where}={self._random.choice(('standby', 'unavailable'))}"),
        ]
        if self._has_quirks and array.transport != "nvme-tcp":
            faults.append(("reuse", lun.name, ""))
        fault, name, value = self._random.choice(faults)
        self._begin(fault, name, value=value)
        await self._settled(f"{fault} {name} {value}".strip())

    async def _take_out(self):
        """Follow an answer of `impact`."""
        if self.watcher.allowed:
            part, names = self._random.choice(sorted(self.watcher.allowed.items()))
            before = hardware.serving(self._san)
            self._begin("break", *sorted(names))
            await self._settled(f"take out {part}: break {' '.join(sorted(names))}")
            self.watcher.keeps(before)

    async def _repair(self):
        fault = self._random.choice(self._san.applied)
        self._end(fault.fault, fault.component, fault.value)
        await self._settled(f"repair {fault.fault} {fault.component} {fault.value}".strip(), is_repair=True)

    async def _reboot(self):
        await self._off_and_on("break", "reboot")

    async def _unseen_break(self):
        """Break a part while a host is off, so that the host never sees it fail."""
        self._begin("break", host := self._host())
        await self._cluster.after(60)
        part = await self._break()
        self._end("break", host)
        await self._settled(f"boot {host}, which was off when {part} broke")

    async def _restart(self):
        await self._off_and_on("agent", "restart the agent of")

    async def _off_and_on(self, fault, step):
        self._begin(fault, host := self._host())
        await self._cluster.after(self._random.choice((2, 200)))
        self._end(fault, host)
        await self._settled(f"{step} {host}")

    async def _wait(self):
        seconds = self._random.choice(_WAITS)
        # a message that waits for its turn must meet a reading before its problem has expired
        await self._cluster.after(*([400, seconds - 400] if seconds > 700 else [seconds]))
        await self._settled(f"wait {seconds} s")


class WatchedHistory(History):
    """A history with guests and with routes for alerts. At its end, an admin follows the remedies."""

    def __init__(self, cluster, random, directory, *, has_quirks=True, reader=Reader, guests=None):
        super().__init__(cluster, random, has_quirks=has_quirks)
        self._guests = self.watcher.guests = guests or Guests(self._san)
        self._reader = reader(cluster, self._guests, self.watcher, random)
        self._desk = Desk(cluster, directory, self._guests, self._reader, self.watcher)
        cluster.users = self._guests.users

    def _steps(self):
        return super()._steps() | {self._short_outage: 3, self._flap_and_stay: 1}

    async def run(self):
        await self._reader.start()
        await self._faults()
        if self._random.random() < 0.3:
            await self._desk.follow_remedies()
        await self._quiet_days()
        if self._random.random() < 0.15:
            await self._plug_in()
        if self._random.random() < 0.4:
            await self._lun_leaves()
        await self._desk.follow_remedies()
        await self._cluster.after(30, 400, examines=False)
        self._reader.look()

    async def _settled(self, step, *, is_repair=False):
        await super()._settled(step, is_repair=is_repair)
        if self._random.random() < 0.7:  # otherwise the next step meets alerts that are not due yet
            await self._cluster.after(_ALERT_SECONDS, examines=False)
        self._reader.look()
        if self._random.random() < 0.1:
            self._reader.chat.fail(self._random.choice((40, 300, 1200)))

    def _begin(self, fault, *names, value=""):
        self._guests.look()
        super()._begin(fault, *names, value=value)
        self._guests.look()

    def _end(self, fault, name, value=""):
        self._guests.look()
        super()._end(fault, name, value)

    async def _short_outage(self):
        """Take all paths for a time around that of `no_path_retry`. Agents read at the uevent and every 10 s."""
        array, pauses = self._random.choice(self._san.topology.arrays).name, self._random.choice(_SHORT)
        self._begin("break", array)
        await self._cluster.after(*pauses[:-1], examines=False)
        await asyncio.sleep(pauses[-1])
        self._end("break", array)
        await self._settled(f"break {array} for {sum(pauses)} s", is_repair=True)

    async def _flap_and_stay(self):
        part, pause = self._part(), self._random.choice((30, 30, 4000))
        for _ in range(3):
            self._begin("break", part)
            await self._cluster.after(1, 19, examines=False)
            self._end("break", part)
            await self._cluster.after(25, pause, examines=False)
        self._begin("break", part)
        await self._settled(step := f"break {part} three times, {pause} s apart, then for good", is_repair=True)
        await self._cluster.after(400, 100, 100, 100, examines=False)
        await self._settled(f"{step}, and wait")

    async def _plug_in(self):
        """Declare that LUNs come on demand. A plug-in detaches one from a host, which may reboot, and attaches it."""
        lun = self._random.choice([lun for lun in self._san.topology.luns if not lun.mount])
        host, desk = self._random.choice(lun.hosts), self._desk
        await desk.follow_remedies()
        await desk.declare()
        self._guests.switch(host, lun, on=False)
        self._begin("detach", lun.name, value=host)
        await desk.settled(f"detach {lun.name} from {host}", is_ok=True)
        if self._random.random() < 0.4:
            await desk.settled(await self._restart_host(host), is_ok=True)
        self._end("detach", lun.name, host)
        await self._cluster.after(5, examines=False)
        self._guests.switch(host, lun, on=True)
        await desk.settled(f"attach {lun.name} to {host}", is_ok=True)

    async def _restart_host(self, host):
        self._begin("break", host)
        await self._cluster.after(2, examines=False)
        self._end("break", host)
        return f"reboot {host}"

    async def _lun_leaves(self):
        """Delete a LUN on the array, for all hosts or some. Other things happen before and after that."""
        random, desk = self._random, self._desk
        lun = random.choice([lun for lun in self._san.topology.luns if not lun.mount])
        hosts = random.choice([lun.hosts, random.sample(lun.hosts, random.randint(1, len(lun.hosts)))])

        def stop_guests():
            self._guests.look()
            for host in hosts:
                self._guests.switch(host, lun, on=False)

        async def delete():
            for host in hosts:
                self._begin("unmap", lun.name, value=host)
                kernel = self._san.nodes[host].kernel  # an NVMe target announces it, and the kernel removes the disks
                kernel.delete([path for path in kernel.by_wwid.get(lun.wwid, ()) if path.name.startswith("nvme")])
            return f"delete {lun.name} for {' '.join(hosts)}"

        reboot = partial(self._restart_host, random.choice(lun.hosts))
        steps = [
            delete,
            *random.sample([reboot, partial(desk.types, "pathfleet storage rescan")], random.randint(0, 2)),
        ]
        random.shuffle(steps)
        is_planned = random.random() < 0.7
        if is_planned:
            stop_guests()
            await self._cluster.after(30, examines=False)
        if is_planned and len(hosts) == len(lun.hosts) and random.random() < 0.6:
            steps.insert(0, partial(desk.retire, lun))
        for step in steps:
            name = await step()
            if desk.retired or desk.is_on_demand:  # the watcher expects each LUN of the topology
                await desk.settled(name)
            else:
                await self._settled(name)
        stop_guests()
        await self._cluster.after(30, examines=False)


class _Chapter(WatchedHistory):
    """A watched history that ends with the repairs."""

    async def run(self):
        asyncio.get_running_loop().ahead -= time.time() % 1  # the same seed rounds times in the same way
        await self._reader.start()
        await self._faults()
        await self._quiet_days()
        await self._cluster.after(30, 400, examines=False)
        self._reader.look()


class Outages(_Chapter):
    """A history in which the store fails and multipathd hangs, while parts break and return."""

    def _steps(self):
        return super()._steps() | {self._store_fails: 12, self._hang: 4, self._hang_for_a_while: 6}

    async def _hang(self):
        self._begin("hung", host := self._host())
        await self._settled(f"hung {host}")
        return host

    async def _hang_for_a_while(self):
        host = await self._hang()
        await self._random.choice((self._break, self._outage, self._short_outage, self._restart, self._wait))()
        self._end("hung", host)
        await self._settled(f"repair hung {host}", is_repair=True)

    async def _store_fails(self):
        """Take the store away. Meanwhile a part may break, and may return before anyone could be told."""
        cluster, told, part = self._cluster, self._reader.mail.told, self._part()
        is_long, changes = self._random.random() < 0.6, self._random.randint(0, 2)
        await cluster.after(65, examines=False)  # the alert about an earlier failure ends
        await self._reader.follow_files()
        cluster.store.memory.lost, before = True, len(told)
        await cluster.after(1, 20)
        self.watcher.look_without_store("the store fails")
        for word, change in (("break", self._begin), ("repair", self._end))[:changes]:
            self.watcher.outcome.log.append(f"{word} {part} without a store")
            change("break", part)
            await cluster.after(1, 9, 10, 10)
        if is_long:
            turns = _STORE_SECONDS // _TURN_SECONDS + len(self._san.nodes)
            await cluster.after(*[_TURN_SECONDS] * turns, self._random.choice((1, 1, 1200)))
        self.watcher.look_without_store("the store still fails")
        sent = [(message.event, item.id) for message in told[before:] for item in message.alerts]
        if sent != ([("begin", "store")] if is_long and cluster.agents else []):
            self.watcher.violated("wrong alerts without a store", str(sent))
        cluster.store.memory.regain()
        await self._settled("the store returns", is_repair=changes == 2)


class Disks(_Chapter):
    """A history in which running guests move and add disks. Often the old or the new LUN is lost a minute later."""

    def __init__(self, cluster, random, directory, *, has_quirks):
        guests = MovingGuests(cluster, directory, random)
        super().__init__(cluster, random, directory, has_quirks=has_quirks, reader=ReaderOfGuests, guests=guests)

    def _steps(self):
        return super()._steps() | {self._change_disk: 20}

    async def _change_disk(self):
        random, workload = self._random, self._guests.workload
        if not (moves := self._guests.possible_moves()):
            return
        host, guest, source, target = random.choice(moves)
        if random.random() < 0.6:
            workload.move_disk(guest, source, target)
            await self._settled(f"move a disk of VM {guest} on {host} from {source} to {target}")
        else:
            workload.add_disk(guest, target)
            await self._settled(f"add a disk on {target} to VM {guest} on {host}")
        if random.random() < 0.7:
            lun = random.choice((source, target))
            self._begin("unmap", lun, value=host)
            await self._settled(f"unmap {lun} {host}")


class Upgrades(_Chapter):
    """A history that begins with an earlier release. Between its faults, one node after the other gets this one."""

    def __init__(self, cluster, random, directory, version, *, has_quirks):
        super().__init__(cluster, random, directory, has_quirks=has_quirks, reader=ReaderOfReleases)
        self._version, cluster.versions = version, dict.fromkeys(self._san.nodes, version)

    def _steps(self):
        return {self._break: 6, self._other_fault: 4, self._reboot: 2, self._unseen_break: 1, self._restart: 1}

    async def _faults(self):
        await self._settled(f"start with {self._version}")
        for host in self._random.sample([*self._san.nodes], len(self._san.nodes)):
            await self._take_steps(self._random.randint(1, 2))
            self._cluster.upgrade(host)
            await self._settled(f"upgrade {host}")
        await self._repair_everything()

    async def _settled(self, step, *, is_repair=False):
        await History._settled(self, step, is_repair=is_repair)
        await self._cluster.after(*_TURNS, examines=False)
        self._reader.look()

    def _begin(self, fault, *names, value=""):
        self._reader.begun.clear()
        super()._begin(fault, *names, value=value)

    def _end(self, fault, name, value=""):
        self._reader.begun.clear()
        super()._end(fault, name, value)


def outcome(seed, *, has_quirks=True, is_watched=True, chapters=CHAPTERS, release=None):
    """Run the history with this number. Its quirks and its chapters are drawn apart, so that it can run without them.

    Unless it `is_watched`, it has no guests, alerts and remedies, and other steps. `release` runs on all nodes
    during routine work.
    """
    random, shape = Random(seed), [*SHAPES][seed % len(SHAPES)]
    content = drawn(shape, random)
    content = with_quirks(content, Random(f"quirks {seed}")) if has_quirks else content
    is_batched = Random(f"pace {seed}").random() < _BATCHED
    version = previous.VERSION
    found = Outcome(log=[f"history {seed}, {shape}{', in batches' if is_batched else ''}: {content}"])

    async def run(chapter, directory):
        san = removals.with_luns(content) if chapter == "removals" else content
        topology = san_file.expand(msgspec.convert(san, san_file.TopologyFile))
        has_files = is_watched and chapter != "admins"
        kind = Releases if chapter == "upgrades" else Stepped
        async with stepped(topology, directory, has_files=has_files, is_batched=is_batched, kind=kind) as cluster:
            if chapter == "admins":
                await procedures.follow(cluster, directory, f"admins {seed}", found)
            elif chapter == "removals":
                await removals.Removals(cluster, directory, Random(f"removals {seed}"), found).run()
            else:
                draws = random if chapter == "faults" else Random(f"{chapter} {seed}")
                history = {
                    "faults": partial(WatchedHistory, directory=directory) if is_watched else History,
                    "outages": partial(Outages, directory=directory),
                    "disks": partial(Disks, directory=directory),
                    "upgrades": partial(Upgrades, directory=directory, version=version),
                }[chapter](cluster, draws, has_quirks=has_quirks)
                # the copy shares all its collections but the excuses
                history.watcher.outcome = (
                    replace(found, excuses=found.excuses_of_disks) if chapter == "disks" else found
                )
                await history.run()

    for chapter in (name for name in chapters if seed % CHAPTERS[name] == 0):
        if chapter == "deadlines":
            result = cases.run(cases.Case.numbered(seed // CHAPTERS[chapter]))
            found.deadlines.append(result)
            found.log += result.log
            found.violations |= {rule: f"{text} ({result.case})" for rule, text in result.violations.items()}
            continue
        if chapter == "routine":
            result = routine.run(seed, release=release)
            found.log += result.log
            found.violations |= result.violations
            continue
        if chapter == "upgrades":
            released.load(version)
        with tempfile.TemporaryDirectory(dir=_MEMORY if _MEMORY.is_dir() else None) as directory:
            try:
                timelapse.run(run(chapter, Path(directory)))
            except Exception as error:
                error.add_note(f"in history {seed}, {shape}")
                raise
    return found


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("count", type=int, nargs="?", default=100)
    parser.add_argument("--first", type=int, help="repeat the run that printed this seed")
    parser.add_argument("--seed", type=int)
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--only", choices=CHAPTERS)
    parser.add_argument("--release", choices=[previous.VERSION], help="for the chapter routine")
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)
    gc.freeze()  # so that collections skip the modules
    gc.set_threshold(50_000)
    run = partial(outcome, chapters=[options.only] if options.only else CHAPTERS, release=options.release)
    if options.seed is not None:
        found = run(options.seed)
        excuses = found.excuses | found.excuses_of_disks
        print(*found.log, *sorted(f"excused: {excuse}" for excuse in excuses), sep="\n")
        return bool(found.violations)
    new = new_seeds(options.count, options.first)
    repetition = f"first seed {new.start}; repeat with `make truth HISTORIES={options.count} FIRST={new.start}`"
    print(repetition, flush=True)
    seeds = with_pinned(new)
    with ProcessPoolExecutor(options.jobs, get_context("fork")) as pool:
        has_failed = summarize(seeds, pool.map(run, seeds), sample=new)
    print(repetition)
    return has_failed


def summarize(seeds, outcomes, *, sample):
    """Print the violations and the totals. Return whether there is one. An excuse above its ceiling is one too.

    Only the excuses of the seeds in `sample` count, because pinned histories were chosen for their rare events.
    """
    rules, excuses, of_disks, total = Counter(), Counter(), Counter(), Outcome()
    for seed, found in zip(seeds, outcomes, strict=True):
        total.answers += found.answers
        total.procedures += found.procedures
        total.removals += found.removals
        total.deadlines += found.deadlines
        if seed in sample:
            excuses.update(found.excuses)
            of_disks.update(found.excuses_of_disks)
        rules.update(found.violations.keys())
        for rule, text in found.violations.items():
            print(f"{seed} ({[*SHAPES][seed % len(SHAPES)]}): {rule}: {text}", flush=True)
        if (done := seeds.index(seed) + 1) % 100 == 0:
            print(f"{time.strftime('%X')}: {done} of {len(seeds)}", file=sys.stderr)
    kinds = ("histories", excuses, Excuse.allowed_in), ("chapters `disks`", of_disks, Excuse.allowed_with_disks)
    for what, counts, allowed in kinds:
        for excuse, count in counts.most_common():
            ceiling = allowed(excuse, len(sample))
            print(f"{count} {what} (at most {ceiling}) have the excuse {excuse.name}: {excuse}")
            if count > ceiling:
                rules[f"{excuse.name} above its ceiling"] += 1
    print(
        f"{len(seeds)} histories, {rules.total()} violations", *(f"{n} {rule}" for rule, n in rules.items()), sep="; "
    )
    _print_totals(total)
    return bool(rules)


def _print_totals(total):
    if answers := total.answers:
        print(f"answers while all nodes reported: {dict(answers)}")
        print(f"cannot-tell: {answers['cannot-tell'] / answers.total():.1%}")
    if total.procedures["ways out"]:
        print(f"remedies led to OK {total.procedures['ways out']} times")
    if total.procedures["tried"]:
        print("procedures:", ", ".join(f"{total.procedures[each]} {each}" for each in procedures.COUNTED))
    if total.removals:
        print("removals:", ", ".join(f"{total.removals[name]} {name}" for name in removals.COUNTED))
    if total.deadlines:
        print(*report.summary(total.deadlines), sep="\n")


if __name__ == "__main__":
    sys.exit(main())
