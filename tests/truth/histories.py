"""Generated histories: a drawn SAN, and a drawn sequence of breaks, repairs, reboots, restarts and waits.

In a second chapter, two admins follow the procedures of the manual on a new cluster with the same SAN.

`python -m tests.truth.histories 2000` runs the first 2,000, and `--seed N` shows one step by step.
"""

from __future__ import annotations

import argparse
import logging
import sys
import tempfile
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from random import Random

import msgspec

from pathfleet.lab import san_file
from pathfleet.lab.faults import PARTS, inflict
from tests.truth import hardware, procedures, timelapse
from tests.truth.invariants import Outcome, Watcher
from tests.truth.shapes import SHAPES, drawn, with_quirks
from tests.truth.stepped import stepped

CHAPTERS = ("faults", "admins")
_STEPS = 10
#: Pauses between the readings after a step: at once, after the path checkers, and after all grace periods.
_SETTLE = (1, 25, 35)
_WAITS = (120, 700, 3600, 86400, 4 * 86400)
#: A part that came and went is forgotten after two quiet days.
_QUIET_SECONDS = 2 * 86400 + 60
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

    async def run(self):
        await self._settled("start")
        steps = {self._break: 6, self._outage: 3, self._flap: 1, self._other_fault: 3, self._take_out: 1}
        steps |= {self._reboot: 2, self._unseen_break: 2, self._restart: 1, self._wait: 3}
        for _ in range(_STEPS):
            (step,) = self._random.choices([*steps, self._repair], [*steps.values(), 5 * len(self._san.applied)])
            await step()
        for fault in self._san.applied[::-1]:
            self._end(fault.fault, fault.component, fault.value)
        await self._settled("repair everything", is_repair=True)
        await self._cluster.after(_QUIET_SECONDS)
        self.watcher.look("wait two days", is_repair=True, is_quiet=True)

    async def _settled(self, step, *, is_repair=False):
        await self._cluster.after(*_SETTLE)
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
        await self._cluster.after(seconds := self._random.choice(_WAITS))
        await self._settled(f"wait {seconds} s")


def outcome(seed, *, has_quirks=True, chapters=CHAPTERS):
    """Run the history with this number. Its quirks and its admins are drawn apart, so that it can run without them."""
    random, shape = Random(seed), [*SHAPES][seed % len(SHAPES)]
    content = drawn(shape, random)
    content = with_quirks(content, Random(f"quirks {seed}")) if has_quirks else content
    found = Outcome(log=[f"history {seed}, {shape}: {content}"])

    async def run(chapter, directory):
        topology = san_file.expand(msgspec.convert(content, san_file.TopologyFile))
        async with stepped(topology, directory) as cluster:
            if chapter == "admins":
                await procedures.follow(cluster, directory, f"admins {seed}", found)
            else:
                history = History(cluster, random, has_quirks=has_quirks)
                history.watcher.outcome = found
                await history.run()

    for chapter in chapters:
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
    parser.add_argument("--first", type=int, default=0)
    parser.add_argument("--seed", type=int)
    parser.add_argument("--jobs", type=int, default=1)
    parser.add_argument("--only", choices=CHAPTERS)
    options = parser.parse_args()
    logging.disable(logging.CRITICAL)
    run = partial(outcome, chapters=[options.only] if options.only else CHAPTERS)
    if options.seed is not None:
        found = run(options.seed)
        print("\n".join(found.log))
        return bool(found.violations)
    seeds, rules, total = range(options.first, options.first + options.count), Counter(), Outcome()
    with ProcessPoolExecutor(options.jobs) as pool:
        for seed, found in zip(seeds, pool.map(run, seeds), strict=True):
            total.answers += found.answers
            total.procedures += found.procedures
            total.excuses += found.excuses
            rules.update(found.violations.keys())
            for rule, text in found.violations.items():
                print(f"{seed} ({[*SHAPES][seed % len(SHAPES)]}): {rule}: {text}", flush=True)
    print(
        f"{len(seeds)} histories, {rules.total()} violations", *(f"{n} {rule}" for rule, n in rules.items()), sep="; "
    )
    if answers := total.answers:
        print(f"answers while all nodes reported: {dict(answers)}")
        print(f"cannot-tell: {answers['cannot-tell'] / answers.total():.1%}")
    if total.procedures:
        print("procedures:", ", ".join(f"{total.procedures[each]} {each}" for each in procedures.COUNTED))
        print(f"excused: {dict(total.excuses)}")
    return bool(rules)


if __name__ == "__main__":
    sys.exit(main())
