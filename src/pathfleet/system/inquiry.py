"""Ask path devices which LUN they lead to, and whether it is served. Needs root, and changes nothing.

A disk can block its thread. So each target port has at most one, and no caller waits beyond its deadline.
"""

from __future__ import annotations

import asyncio
import ctypes
import fcntl
import os
import struct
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

from pathfleet.core.facts import NodeFacts, Unexamined
from pathfleet.core.paths.dmstatus import wwid_of
from pathfleet.core.storage import identity
from pathfleet.errors import CannotTell
from pathfleet.system.sysfs import Sysfs
from pathfleet.system.waiting import begun, waited

WHAT: Final = "the identity of paths"
_DEADLINE_SECONDS: Final = 3.0
_STALE_SECONDS: Final = 1.0
_SAN: Final = ("fc", "iscsi", "sas", "srp")
_THREADS: Final = 16
#: From scsi/sg.h: the request, `struct sg_io_hdr`, and the direction from the device.
_SG_IO: Final = 0x2285
_HEADER: Final = struct.Struct("@iiBBHIPPPIIiPBBBBHHiII0P")
_FROM_DEVICE: Final = -3
_NO_DATA: Final = -1
_TEST_UNIT_READY: Final = bytes(6)
_SENSE_BYTES: Final = 32
_DESCRIPTOR_FORMAT: Final = 0x72
#: A target reports each of its changes once, instead of running a command.
_UNIT_ATTENTION: Final = 6
_TRIES: Final = 4
#: The sense key ILLEGAL REQUEST, and the code LOGICAL UNIT NOT SUPPORTED.
_NOT_SUPPORTED: Final = (5, 0x25)
#: That of multipathd. After it the kernel aborts the command and may reset the target, so it must not be shorter.
_COMMAND_MILLISECONDS: Final = 30_000
#: Old devices reject more than one byte of length, so the first command asks for less.
_FIRST_BYTES: Final = 254
_PAGE_BYTES: Final = 4096


def identification(device: str) -> bytes:
    """Return the page of identification (VPD 0x83) of a disk such as `sda`, empty if it refuses. Raises OSError."""
    # udev probes a disk again only after it was open for writing
    descriptor = os.open(f"/dev/{device}", os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        page = _inquire(descriptor, _FIRST_BYTES)
        length = 4 + int.from_bytes(page[2:4], "big")
        return page if length <= _FIRST_BYTES else _inquire(descriptor, min(length, _PAGE_BYTES))
    finally:
        os.close(descriptor)


def _inquire(descriptor: int, length: int) -> bytes:
    return _send(descriptor, b"\x12\x01\x83" + length.to_bytes(2, "big"), length)[0] or b""


def is_served(node: Path) -> bool | None:
    """Return True if the LUN of a disk is ready, False if its target denies it, and None otherwise. Raises OSError."""
    descriptor = os.open(node, os.O_RDONLY | os.O_NONBLOCK | os.O_CLOEXEC)
    try:
        for _ in range(_TRIES):
            data, sense = _send(descriptor, _TEST_UNIT_READY, 0)
            # SPC: the formats 0x72 and 0x73 have the key and the code at other places
            key, code = (sense[1], sense[2]) if sense[0] & 0x7E == _DESCRIPTOR_FORMAT else (sense[2], sense[12])
            if data is not None or key & 0x0F != _UNIT_ATTENTION:
                return True if data is not None else False if (key & 0x0F, code) == _NOT_SUPPORTED else None
        return None
    finally:
        os.close(descriptor)


def _send(descriptor: int, text: bytes, length: int) -> tuple[bytes | None, bytes]:
    """Send a command of six bytes. Return its data, None if it failed, and the sense buffer."""
    page, sense = ctypes.create_string_buffer(length), ctypes.create_string_buffer(_SENSE_BYTES)
    command = ctypes.create_string_buffer(text, 6)
    sizes = _FROM_DEVICE if length else _NO_DATA, len(command), len(sense), 0, length
    places = ctypes.addressof(page), ctypes.addressof(command), ctypes.addressof(sense)
    header = bytearray(_HEADER.pack(ord("S"), *sizes, *places, _COMMAND_MILLISECONDS, *[0] * 12))
    fcntl.ioctl(descriptor, _SG_IO, header)
    status, _, _, _, host_status, driver_status, missing, _, _ = _HEADER.unpack(header)[13:]
    return None if status or host_status or driver_status else page.raw[: length - max(missing, 0)], sense.raw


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
                if port and port.transport in _SAN and state == "running" and is_served(Path("/dev", name)) is False:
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
        more = [Unexamined(WHAT, why, facts.node, counts=False)] if silent else []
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
