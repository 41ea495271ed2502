"""Find the connections of this node on which I/O stands still, and those that do not answer."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from pathfleet.agent.path_samples import PathSamples, SampledLun, SampledPath
from pathfleet.core.fabric.report import Pair
from pathfleet.core.paths.health import usable
from pathfleet.core.paths.nvme import Namespace
from pathfleet.core.traffic import standstill
from pathfleet.core.traffic.standstill import Commands, Wait

#: The disks of each connection whose commands are counted.
_WITNESSES: Final = 3


def _moves(path: SampledPath) -> bool:
    return bool(path.rates and path.rates.read_bytes + path.rates.write_bytes)


class Standstill:
    """`stalled`: the WWIDs whose I/O waits for each connection. `silent`: the connections that do not answer."""

    def __init__(self, file: Callable[[str, str], bytes | None]) -> None:
        self._file = file
        self._waits: dict[str, Wait] = {}
        self._commands: dict[str, Commands | None] = {}
        self._silent: set[Pair] = set()
        self.stalled: Mapping[Pair, frozenset[str]] = {}
        self.silent: frozenset[Pair] = frozenset()

    def follow(self, paths: PathSamples, pauses: Mapping[Pair, int | None], now: float) -> None:
        """Judge the LUNs that were read `now`. One with open requests is read again next time."""
        self._listen(paths)
        before, self._waits = self._waits, {}
        stalled = defaultdict[Pair, set[str]](set)

        for wwid, lun in paths.luns.items():
            for pair, found, is_sent in self._waits_of(lun, before, now) if lun.at == now else ():
                if found.is_stall(now, pauses.get(pair), may_discard=is_sent and pair not in self.silent):
                    stalled[pair].add(wwid)
        self.stalled = {pair: frozenset(luns) for pair, luns in stalled.items()}

    def _waits_of(self, lun: SampledLun, before: Mapping[str, Wait], now: float) -> list[tuple[Pair, Wait, bool]]:
        """Return the connections for which a LUN waits, and whether their drivers have its requests."""

        def wait(device: str, stat: bytes | None) -> Wait | None:
            if found := standstill.wait(before.get(device), stat, partial(self._file, device), now):
                self._waits[device], lun.is_busy = found, True
            return found

        waits = [
            (each.pair, found) for each in lun.paths if each.pair and (found := wait(each.path.dev, each.content))
        ]
        dm, held = lun.map.sysfs, None
        if not isinstance(lun.map, Namespace) and (waits or dm in before or not any(map(_moves, lun.paths))):
            held = wait(dm, self._file(dm, "stat"))
        if not held or (self._file(dm, "dm/suspended") or b"").strip() == b"1":
            return [(pair, found, True) for pair, found in waits]
        if held.since < now and (changing := self._transitioning(lun)):
            return [(pair, held, False) for pair in changing]
        if any(found.reads or found.writes for _, found in waits):
            # a path also counts the sectors of a request that fails, and the map then tries it on the next
            return [(pair, found._replace(since=min(found.since, held.since)), True) for pair, found in waits]
        holders, held = self._holders(lun, held, [pair for pair, _ in waits])
        return [(pair, held, False) for pair in holders]

    def _transitioning(self, lun: SampledLun) -> list[Pair]:
        """Return the connections whose ALUA state the array is changing, none if the LUN has no usable path.

        Failed paths count too. Otherwise one transition would look like faults of several ports.
        """
        if not any(usable(each.path) for each in lun.paths):
            return []
        running = (each for each in lun.paths if each.path.dev_st == "running")
        states = ((each.pair, self._file(each.path.dev, "device/access_state") or b"") for each in running)
        return [pair for pair, state in states if pair and state.strip() == b"transitioning"]

    def _holders(self, lun: SampledLun, held: Wait, waiting: list[Pair]) -> tuple[list[Pair], Wait]:
        """Return the connections for which a map waits although no driver has its requests, and its wait.

        The map keeps them while a host port recovers, and a path between retries while the array is transitioning.
        """
        paths = {each.pair: each.path.pri for each in lun.paths if each.pair and usable(each.path)}
        if recovering := [pair for pair in self.silent if any(near == pair[0] for near, _ in paths)]:
            return recovering, held._replace(reads=True)
        best = [pair for pair, priority in paths.items() if priority == max(paths.values()) and not lun.is_unknown]
        return waiting or best, held

    def _listen(self, paths: PathSamples) -> None:
        before, self._commands, silent = self._commands, {}, set()
        for pair, over in paths.over.items():
            disks = [each.path.dev for each in over[:_WITNESSES]]
            found = [standstill.commands(partial(self._file, disk)) for disk in disks]
            self._commands.update(zip(disks, found, strict=True))
            moves = map(_moves, over)
            if standstill.is_silent([*map(before.get, disks)], found, was=pair in self._silent) and not any(moves):
                silent.add(pair)
        # one sample longer, in which path checkers find the failed paths usable again
        self.silent, self._silent = frozenset(silent | self._silent), silent
