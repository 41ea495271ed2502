"""Seeded sequences of faults and repairs on the real kernel, judged as in `tests/truth`.

The truth is what the test broke. A direct read of each path confirms it before any output is judged.
"""

import random
import time
from collections import Counter
from collections.abc import Iterator
from types import SimpleNamespace

import msgspec

from pathfleet.cli.view.one_line import CRITICAL, OK
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.lab.fabric.fabric import Fabric
from pathfleet.lab.fabric.topology import Applied, Topology
from tests.truth import hardware, judge, readers
from tests.truth.topology import serving, truth
from tests.vm.san.real import RealSan
from tests.vm.san.sans import HOST, LOSS_SECONDS, fault

Faults = tuple[Applied, ...]

#: So long after the direct reads, all outputs must be right: a command's timeout, a poll, and the settling of causes.
SEEN_SECONDS = 75
_CUTS = ("break", "drop", "logout")
_MOST_FAULTS = 3


def steps(topology: Topology, seed: int, count: int) -> Iterator[Faults]:
    """Yield the faults after each step. A step that changes none waits until the kernel has removed lost disks."""
    chance, faults, has_waited = random.Random(f"{topology.arrays[0].transport} {seed}"), (), False
    for _ in range(count - 1):
        before, kinds, roll = faults, {each.fault for each in faults}, chance.random()
        if "suspend" in kinds:  # multipathd would resume the map at its next reload
            faults = faults[:-1]
        elif "break" in kinds and not has_waited and roll > 0.8:
            pass
        elif len(faults) == _MOST_FAULTS or roll < 0.35 * len(faults):
            ended = chance.choice(faults)
            faults = tuple(each for each in faults if each != ended)
        else:
            drawn = iter(lambda: _any_fault(topology, chance), None)
            faults = (*faults, next(each for each in drawn if _fits(topology, faults, each)))
        has_waited = faults == before
        yield faults
    yield ()


def _any_fault(topology: Topology, chance: random.Random) -> Applied:
    (array,), lun = topology.arrays, chance.choice(topology.luns).name
    nexus = chance.choice(Fabric(topology).nexuses[HOST])
    weights = {
        f"break {chance.choice(nexus.parts)}": 10,
        f"drop {nexus.target.name}": 1,
        f"logout {nexus.target.name}": 2 * (array.transport != "fc"),
        f"alua {lun} {nexus.controller}={chance.choice(('standby', 'unavailable'))}": 3,
        **{f"{name} {lun}": 1 for name in ("unmap", "swap", "unused")},
    }
    if not array.native:
        of_maps = (f"offline {HOST}:{nexus.name}:{lun}", f"suspend {lun} {HOST}", f"dead {HOST}", f"hung {HOST}")
        weights |= dict.fromkeys(of_maps, 1)
    return fault(chance.choices([*weights], [*weights.values()])[0])


def _fits(topology: Topology, faults: Faults, new: Applied) -> bool:
    """Whether a fault can begin, and its effect on the others is certain."""
    kinds = {each.fault for each in (*faults, new)}
    if any((each.fault, each.component) == (new.fault, new.component) for each in faults):
        return False
    if new.fault in ("suspend", "unused"):  # both wait for the open requests
        return not faults
    if new.value.endswith("standby") and Applied("unused", new.component) in faults:
        return topology.arrays[0].native  # whether the last paths of a map fail would depend on a read by udev
    if new.fault == "logout":  # it needs an answer
        return any(way.endswith(new.component) for way, _ in serving(topology, faults, HOST))
    # a disk that the kernel finds again is no longer offline
    return not {"dead", "hung"} <= kinds and not ("offline" in kinds and kinds & {*_CUTS, "unmap"})


class History:
    """Runs steps. `violations` has each wrong output, and `seen` counts the judged states and answers."""

    def __init__(self, san: RealSan) -> None:
        self.violations: list[str] = []
        self.seen: Counter[str] = Counter()
        self._san, self._topology = san, san.topology
        self._names = {lun.wwid: lun.name for lun in san.topology.luns}
        self._wiring = SimpleNamespace(topology=san.topology, fabric=Fabric(san.topology))
        self._true = self._before = truth(san.topology, ())
        self._paths = serving(san.topology, (), HOST)
        self._losses, self._gains = 0, False
        #: By the cell of a LUN that goes to standby in this step, the last failure of a path before that.
        self._going_to_standby: dict[str, str] = {}

    def run(self, seed: int, count: int) -> None:
        self._san.forget_outages()
        self.step("start", ())
        for number, faults in enumerate(steps(self._topology, seed, count), 1):
            self.step(f"seed {seed}, step {number}", faults)

    def step(self, name: str, faults: Faults) -> None:
        san, began = self._san, time.monotonic()
        name += f" ({', '.join(' '.join(msgspec.structs.astuple(each)).strip() for each in faults)})"
        earliest = began + (2 * LOSS_SECONDS if faults and faults == san.faults else 0)
        self._before, self._true = self._true, truth(self._topology, faults)
        had, self._paths = self._paths, serving(self._topology, faults, HOST)
        self._losses += bool(had - self._paths)
        self._gains = bool(self._paths - had) and all(each.works for each in self._true.values())
        standby = (new.component for new in faults if new not in san.faults and new.value.endswith("standby"))
        self._going_to_standby = {f"{lun} on {HOST}": self._last_path_failure() for lun in standby}
        san.have(faults)
        wrong, status = self._watch(earliest)
        self.violations += [f"{name}: {each}" for each in wrong]
        self.seen.update(lun["cluster-state"] for lun in status["luns"])
        titles = (each["title"] for each in status["problems"])
        took = f"{name}: {time.monotonic() - began:.0f} s"
        print(took, *titles, *(f"WRONG: {each}" for each in wrong), sep="\n    ", flush=True)
        # Else every part would soon come and go, and `impact` would allow nothing. Failed I/O would never end.
        has_failed_io = any(problem["code"] == "io-failed" for problem in status["problems"])
        if not faults and (status["causes"] or has_failed_io):
            san.forget_outages()
            self._losses = 0

    def _watch(self, earliest: float) -> tuple[list[str], dict]:
        """Look until all outputs are right, or time is up. Return what is wrong then, or was never allowed."""
        san, passing = self._san, {}
        while True:
            san.until_readable(self._paths)
            if self._gains:  # multipathd gets a new disk only from udev, which is slow in an emulator
                san.run("udevadm settle --timeout=180 || :")
            deadline = max(earliest, time.monotonic() + SEEN_SECONDS)
            while True:
                status = san.api("status")
                matrix = readers.of_matrix("API", status, [*self._true])
                for lie in judge.at_once(self._before, self._true, matrix, self._names):
                    if self._is_failover(lie):
                        continue
                    passing[str(lie)] = None
                    print(lie, [lun["nodes"] for lun in status["luns"]], san.run("dmesg | tail -n 20"), sep="\n")
                wrong = [*self._of_status(status, matrix)]
                if time.monotonic() > earliest:
                    wrong = wrong or [*self._of_parts(status)] or [*self._of_commands(status, matrix)]
                    if not wrong or time.monotonic() > deadline:
                        break
                time.sleep(2)
            # while SCSI resets a host port, its healthy paths do not answer either
            if not wrong or san.readable() == self._paths:
                return [*passing, *wrong], status

    def _last_path_failure(self) -> str:
        return self._san.run("dmesg | grep 'Failing path' | tail -n 1")

    def _is_failover(self, lie: judge.Lie) -> bool:
        """Whether the kernel has really failed a path that refused a read in standby. The next check reinstates it."""
        if lie.shown != "degraded" or lie.where not in self._going_to_standby:
            return False
        return self._last_path_failure() != self._going_to_standby[lie.where]

    def _of_status(self, status: dict, matrix: readers.Reading) -> Iterator[str]:
        yield from map(str, judge.lies(self._true, [matrix], self._names, is_repaired=False))
        present = [each for each in status["problems"] if not self._is_of_the_past(each)]
        named = {wwid for each in present for cells in each["cells"] for wwid in cells["luns"]}
        for lun in status["luns"]:
            cell, true = lun["nodes"].get(HOST, {}), self._true[HOST, lun["wwid"]]
            counts = cell.get("paths-active"), cell.get("paths-total")
            if true.usable and not true.blind and counts != (true.usable, true.wired):
                yield f"wrong count: {self._names[lun['wwid']]} has {counts}, but {true}"
            if not true.is_healthy and not (present if true.blind else lun["wwid"] in named):
                yield f"no problem names {self._names[lun['wwid']]}"
        if all(each.fault in ("swap", "unused") for each in self._san.faults):
            yield from (f"false alarm: {each['title']}" for each in present)
        yield from (f"not settled: {each['title']}" for each in status["causes"] if not each["settled"])

    def _is_of_the_past(self, problem: dict) -> bool:
        """Whether a problem rightly tells of earlier steps."""
        if problem["code"] == "io-failed":
            return any(each["failed"] for each in self._san.troubled_reads())
        return problem["code"] == "part-unsteady" and self._losses >= 3

    def _of_parts(self, status: dict) -> Iterator[str]:
        fabric = msgspec.convert(self._san.api("fabric?answers=1"), FabricDocument)
        parts = {each.name: {*each.parts} for each in self._san.transport.nexuses}
        blamed = {each["id"].removeprefix("stalled:"): each for each in status["causes"]}
        linked = {port.name for port in self._san.transport.host.ports if self._san.has_link(port)}
        for part, names in hardware.components(self._wiring, fabric).items():
            left, answer = {path for path in self._paths if not parts[path[0]] & names}, fabric.answers[part]
            self.seen[f"impact {answer}"] += 1
            if part in blamed and left != self._paths:
                yield f"working part named: {part}"
            if names <= linked and blamed.get(part, {}).get("title", "").endswith(("is down", "have failed")):
                yield f"wrong blame: {part} has its link"
            if answer in ("yes", "without-spare") and {lun for _, lun in left} != {lun for _, lun in self._paths}:
                yield f"unsafe answer: {part} is '{answer}'"
            if not self._san.faults and not blamed and part.startswith("fabric:") and answer != "without-spare":
                yield f"no definite answer: {part} is '{answer}'"

    def _of_commands(self, status: dict, matrix: readers.Reading) -> Iterator[str]:
        table = readers.of_table(self._san.run("COLUMNS=200 pathfleet status --all"), [*self._true])
        ran = self._san.machine.run("pathfleet status --one-line", check=False)
        line = readers.Reading("status --one-line", None, healthy=ran.code == OK, text=ran.stdout.decode())
        is_repaired = not self._san.faults and not status["problems"]
        yield from map(str, judge.lies(self._true, [matrix, table, line], self._names, is_repaired=is_repaired))
        pathless = {self._names[wwid] for (_, wwid), true in self._true.items() if not true.usable and not true.blind}
        unused = {each.component for each in self._san.faults if each.fault == "unused"}
        if ran.code != CRITICAL and pathless - unused:
            yield f"no error: {line.text}"
