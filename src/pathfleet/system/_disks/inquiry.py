"""Ask disks with INQUIRY which LUN they lead to, and whether it still exists. Needs root, and changes nothing.

A disk can block its thread. So each target port has at most one, and no caller waits beyond its deadline.
"""

from __future__ import annotations

import asyncio
import time
from collections import defaultdict, deque
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from itertools import takewhile
from pathlib import Path
from threading import Event
from typing import Final

from msgspec.structs import replace

from pathfleet.core._facts.node_facts import NodeFacts, Unexamined
from pathfleet.core._maps.dmstatus import wwid_of
from pathfleet.core._problems.reasons import Unread
from pathfleet.core._storage import identity
from pathfleet.errors import CannotTell
from pathfleet.system._disks.scsi import identification, is_denied
from pathfleet.system._maps.sysfs import Sysfs
from pathfleet.system._process.deadlines import begun, waited

WHAT: Final = "the identity of paths"
_DEADLINE_SECONDS: Final = 3.0
_STALE_SECONDS: Final = 1.0
_SAN: Final = ("fc", "iscsi", "sas", "srp")
_THREADS: Final = 16


def with_answers(facts: NodeFacts, answers: Mapping[str, str]) -> NodeFacts:
    """Return the facts with the WWIDs that these devices gave."""
    disks = facts.disks and tuple(replace(disk, answered=answers.get(disk.device)) for disk in facts.disks)
    return replace(facts, disks=disks)


async def with_stale(facts: NodeFacts, sysfs: Sysfs) -> NodeFacts:
    """Return the facts with the SAN disks without a map whose target denies their LUN, as far as time allows."""
    names = [each.device for each in facts.disks or () if not each.map and each.device.startswith("sd")]
    found, end = list[str](), time.monotonic() + _STALE_SECONDS

    def ask_all() -> None:
        for name in takewhile(lambda _: time.monotonic() < end, names):
            port, state = sysfs.port(name), sysfs.text(f"block/{name}/device/state")
            with suppress(OSError):
                if port and port.transport in _SAN and state == "running" and is_denied(Path("/dev", name)):
                    found.append(name)

    if names:
        with suppress(CannotTell):
            await waited("a disk without a map", ask_all, seconds=_STALE_SECONDS)
    return replace(facts, stale=tuple(found))


class Inquirer:
    """Asks the paths of a node again and again. `ask` returns the page of a device."""

    def __init__(
        self, sysfs: Sysfs, ask: Callable[[str], bytes] = identification, seconds: float = _DEADLINE_SECONDS
    ) -> None:
        self._sysfs = sysfs
        self._ask = ask
        self._seconds = seconds
        self._turn = asyncio.Lock()
        #: The target ports for which a thread waits.
        self._busy: set[str] = set()
        #: For each target port, the disk that was asked last if time ran out. The next round begins after it.
        self._stopped_at: dict[str, str] = {}
        #: The last wrong answers by device and map. A path that falls silent has not become right.
        self._wrong: dict[tuple[str, str], str] = {}

    async def asked(self, facts: NodeFacts) -> NodeFacts:
        """Return the facts with the answers of all running SCSI paths. Those that gave none are unexamined."""
        paths = {disk.device: disk.map for disk in facts.disks or () if disk.map and disk.device.startswith("sd")}
        async with self._turn:
            targets = await asyncio.to_thread(self._running, paths)
            found = await self._round(targets, paths, {map_.wwid: map_.device or "" for map_ in facts.maps or ()})
            answers = {device: other for (device, wwid), other in self._wrong.items() if paths.get(device) == wwid}
            answers |= found
            self._wrong = {(device, paths[device]): of for device, of in answers.items() if of != paths[device]}
        silent = sorted(device for devices in targets.values() for device in devices if device not in found)
        why = f"no usable reply to INQUIRY from {', '.join(silent[:3])}{' and others' if silent[3:] else ''}"
        more = [Unexamined(WHAT, why, facts.node, counts=False, kind=Unread.OTHER)] if silent else []
        return replace(with_answers(facts, answers), unexamined=(*facts.unexamined, *more))

    def _running(self, paths: Mapping[str, str]) -> dict[str, list[str]]:
        """Return by target port the devices to ask. The kernel holds or rejects commands to all others."""
        found = defaultdict[str, list[str]](list)
        for device in paths:
            if self._sysfs.text(f"block/{device}/device/state") == "running":
                found[self._sysfs.scsi_target(device) or device].append(device)
        return found

    async def _round(
        self, targets: Mapping[str, list[str]], paths: Mapping[str, str], maps: Mapping[str, str]
    ) -> dict[str, str]:
        found: dict[str, str] = {}
        # those that ran out of time come last, so that they cannot take all threads first
        waiting = deque(sorted(targets.keys() - self._busy, key=self._stopped_at.__contains__))
        is_over = Event()

        def ask_all(target: str) -> None:
            devices, last = targets[target], self._stopped_at.get(target, "")
            for device in sorted(devices, key=lambda name: (name <= last, name)):
                if is_over.is_set():
                    return
                self._stopped_at[target] = device
                if wwid := self._answer(device, paths[device], maps.get(paths[device], "")):
                    found[device] = wwid
            if not is_over.is_set():
                del self._stopped_at[target]

        count = min(len(waiting), _THREADS - len(self._busy))
        threads = [begun(partial(self._work, waiting, ask_all)) for _ in range(count)]
        try:
            if threads:
                await asyncio.wait(threads, timeout=self._seconds)
        finally:
            is_over.set()
            waiting.clear()
        return found.copy()

    def _work(self, waiting: deque[str], ask_all: Callable[[str], None]) -> None:
        while True:
            try:
                target = waiting.popleft()
            except IndexError:
                return
            self._busy.add(target)
            try:
                ask_all(target)
            finally:
                self._busy.discard(target)

    def _answer(self, device: str, wwid: str, dm: str) -> str | None:
        try:
            page = self._ask(device)
        except OSError:
            return None
        earlier = None if identity.type_of(wwid) else self._sysfs.content(f"block/{device}/device/vpd_pg83")
        found = identity.answer(wwid, page, earlier or b"")
        if found == wwid:
            return found
        # the name of a removed disk can belong to another one by now
        is_same_map = wwid_of((self._sysfs.map_uuid(dm) or "").removeprefix("mpath-")) == wwid
        return found if is_same_map and device in (self._sysfs.map_slaves(dm) or ()) else None
