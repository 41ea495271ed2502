"""The last users of this node's LUNs, across a failure and across a boot. `core.use.ended` has the rules."""

from __future__ import annotations

import asyncio
import logging
import threading
import time
from collections.abc import Callable, Container, Iterable, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.maps import Map
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import CRASHED, FORMER, GROUP, GUEST, PROGRAM, FileSystem, User, Users
from pathfleet.core.use.ended import (
    Memory,
    raw_programs,
    remembered,
    unusable_luns,
    with_failed,
    with_mounts,
    with_released,
    without_records,
)
from pathfleet.core.use.order import JOURNAL_SECONDS, KEPT_SECONDS, Departure, Exit, Lines, came_first, with_events
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.process.state_file import KeptFile
from pathfleet.system.use.mount_changes import mounted_places, watch_mounts
from pathfleet.system.use.scan import YOUNG_SECONDS

#: A reading of the maps shows the loss of a last path within this time.
_NOTICED_SECONDS: Final = 10.0
#: A program can exit on an I/O error before the kernel tells of the failure, but not by this long.
_OUTLAST_SECONDS: Final = 0.4
#: A further wait, in which a loop that was busy hears the queued uevents.
_QUEUED_SECONDS: Final = 0.1
log = logging.getLogger(__name__)

#: Returns those file systems that are unmounted by now. It blocks.
Ended = Callable[[Iterable[FileSystem]], list[FileSystem]]


class _Content(Struct, frozen=True, rename="kebab"):
    """The id of a boot, its `recent` users, and the `last` ones, which have a LUN open or have ended."""

    boot: str = ""
    recent: tuple[User, ...] = ()
    last: tuple[User, ...] = ()
    version: int = 1
    running_guests: tuple[str, ...] = ()
    last_guests: Mapping[str, str] = {}


class _Overtaken(Struct, frozen=True):
    """The `users` of a device at `seen_at`. A later reading missed them before the uevents of a loss were heard."""

    users: tuple[User, ...]
    seen_at: float
    until: float


class LastUsers:
    """Follows the readings of users. `wants_reading` is set if the last one may be out of date when that matters."""

    def __init__(self, directory: Path | None, boot: str) -> None:
        self.wants_reading = asyncio.Event()
        self._file = KeptFile(directory, "last-users", _Content(), if_damaged="leave")
        self._boot = boot
        #: Until the first reading, nothing stands for the users that an unreadable file may have.
        self._lacks_former = self._file.damage is not None
        stored = self._file.content
        former = {
            User(CRASHED if user.name in stored.running_guests else FORMER, user.name, user.luns)
            for user in stored.recent
        }
        ended = stored.last if stored.boot == boot else former
        seen_at = dict.fromkeys(stored.recent, time.monotonic())
        self.memory = Memory(Users(ended=tuple(ended)), seen_at, last_guests=stored.last_guests)
        self._kept = self.memory
        self._lock = threading.Lock()
        self._snapshot: NodeReading | None = None
        self._unusable = frozenset[str]()
        #: By device, until when a reading of the maps may lack its failure.
        self._failing_until: dict[str | None, float] = {}
        self._overtaken: dict[str | None, _Overtaken] = {}
        self._exits: dict[User, Exit] = {}
        #: The last reading of the maps, which may not be published yet.
        self._collected: NodeReading | None = None
        #: Whether a disk exists now.
        self.is_alive: Callable[[str], bool] = lambda _: True
        self.order = Order(lambda user: user in self.memory.released, self._release)

    @property
    def failed_programs(self) -> frozenset[User]:
        """The programs that have lately exited after a failed read."""
        return frozenset(user for user, exit_ in self._exits.items() if exit_.follows_failed_read(self.order.lines))

    def _note_exits(self, programs: Iterable[User], snapshot: NodeReading | None, now: float) -> None:
        """Note that programs are gone, unless that is known. The caller has the lock."""
        devices = snapshot.devices if snapshot else {}
        exits = {user: Exit(now, frozenset(filter(None, map(devices.get, user.luns)))) for user in programs}
        self._exits = exits | {user: exit_ for user, exit_ in self._exits.items() if now - exit_.time < KEPT_SECONDS}

    def hear(self, event: Uevent) -> None:
        """Add a uevent."""
        if event.from_kernel and (event.is_close or event.action == "remove"):
            self._hear_leaving(event)
        if event.valid_paths == 0 or (event.of_nvme and event.action == "remove"):
            self._failing_until[event.device] = time.monotonic() + _NOTICED_SECONDS
        elif event.action == "add":
            self._failing_until.pop(event.device, None)
        elif event.action == "change" and not (event.dm_action or event.of_volume or self._is_failing(event.device)):
            self.wants_reading.set()

    def _hear_leaving(self, event: Uevent) -> None:
        """Release the users of a closed or removed device. A failure removes maps and disks, but no volume of LVM."""
        with self._lock:
            users, seen_at = self.memory.users_of(event.device), self.order.read_at
            overtaken = self._overtaken.get(event.device)
        is_gone = False
        if overtaken and time.monotonic() < overtaken.until:
            users, seen_at, is_gone = overtaken.users, overtaken.seen_at, True
        leaving = frozenset(user for user in users if user.kind in (GUEST, PROGRAM))
        if not (event.device and leaving and self._have_working_luns(leaving)):
            return
        if event.is_close:
            with self._lock:
                self._note_exits(leaving & raw_programs(self.memory.last), self._snapshot, time.monotonic())
            self.order.note_close(event.device, leaving, seen_at)
            if not is_gone:  # otherwise only the journal can tell
                later = asyncio.get_running_loop().call_later
                later(_OUTLAST_SECONDS, later, _QUEUED_SECONDS, self._judge_close, event.device, leaving)
        elif any(user.kind == GROUP for user in users):
            self._release(leaving)

    def _judge_close(self, device: str, users: frozenset[User]) -> None:
        if self._have_working_luns(users):
            self.order.forget_close(device)
            self._release(users)

    def _have_working_luns(self, users: Iterable[User]) -> bool:
        snapshot = self._snapshot
        if snapshot is None or snapshot.failing:
            return False
        working = {wwid for wwid, device in snapshot.devices.items() if not self._is_failing(device)} - self._unusable
        return all(user.luns <= working for user in users)

    def _release(self, users: Iterable[User]) -> None:
        """Note that users have left their LUNs in time, and ask for a second look."""
        with self._lock:
            self.memory = with_released(self.memory, set(users) - self.failed_programs, time.monotonic())
        self.wants_reading.set()

    async def wait_for_order(self, snapshot: NodeReading, ended: Ended) -> None:
        """Hold back a new reading of the maps while it is unknown whether users left its lost LUNs in time."""
        before, self._collected = self._collected, snapshot
        if before is None or before is snapshot:
            return
        wwids = unusable_luns(snapshot) - unusable_luns(before)
        if lost := [verdict.map for verdict in before.luns.verdicts if verdict.map.uuid in wwids]:
            self._failing_until |= {lun.sysfs: time.monotonic() + _NOTICED_SECONDS for lun in lost}
            # a program that has just started counts only then
            asyncio.get_running_loop().call_later(YOUNG_SECONDS, self.wants_reading.set)
            await self.order.see_loss(lost, ended)

    def _is_failing(self, device: str | None) -> bool:
        return time.monotonic() < self._failing_until.get(device, 0.0)

    def see(self, snapshot: NodeReading) -> None:
        """Add a reading of the maps."""
        self._snapshot = snapshot
        before, self._unusable = self._unusable, unusable_luns(snapshot)
        if self._unusable - before:
            self.wants_reading.set()

    def see_mounts(self, places: Container[str], snapshot: NodeReading, is_alive: Callable[[str], bool]) -> bool:
        """Add a look at the mount points, and return whether it changes anything. Any thread may call it."""

        def works(wwid: str) -> bool:
            device = snapshot.devices.get(wwid)
            if not device or self._is_failing(device):
                return False
            return is_alive(device) and wwid not in unusable_luns(snapshot)

        with self._lock:
            before, self.memory = self.memory, with_mounts(self.memory, places, works, time.monotonic())
            return self.memory.released != before.released

    def completed(self, users: Users, snapshot: NodeReading, began: float | None = None) -> Users:
        """Add a reading of the users, and return it with those that have ended. Any thread may call it."""
        failing = [wwid for wwid, device in snapshot.devices.items() if self._is_failing(device)]
        last = self.memory.last
        left = {*last.users, *last.ended}.difference(users.users)
        # a reading that overlaps a close and a removal still has the user, but not its device
        left.update(user for _, on_device in {*last.on_devices}.difference(users.on_devices) for user in on_device)
        removed = self._removed_under(left, snapshot)
        with self._lock:
            self._keep_for_uevents(set(removed).difference(failing))
            if self._lacks_former:
                self.memory, self._lacks_former = without_records(snapshot), False
            began = began or time.monotonic()
            running = raw_programs(users)
            self._exits = {
                user: exit_ for user, exit_ in self._exits.items() if user not in running or began < exit_.time
            }
            self._note_exits(raw_programs(last) - running, snapshot, time.monotonic())
            self.memory = remembered(
                with_failed(self.memory, self.failed_programs), users, snapshot, began, failing + removed
            )
            self.order.see_users(users, began)
            return self.memory.last

    def _removed_under(self, left: Iterable[User], snapshot: NodeReading) -> list[str]:
        """Return the LUNs of these users whose disk is gone. A busy agent can read users before it hears that."""
        wwids = {wwid for user in left for wwid in user.luns}.intersection(snapshot.devices)
        return [wwid for wwid in wwids if not self.is_alive(snapshot.devices[wwid])]

    def _keep_for_uevents(self, wwids: set[str]) -> None:
        """Keep the users of the devices on removed LUNs, since a queued uevent can tell that they left in time."""
        for device, users in self.memory.last.on_devices:
            if any(user.luns & wwids for user in users):
                self._overtaken[device] = _Overtaken(users, self.order.read_at, time.monotonic() + _NOTICED_SECONDS)

    async def keep(self) -> None:
        """Write the recent users if they have changed."""
        if self._kept is self.memory:
            return
        self._kept = self.memory
        last = self._kept.last.active + self._kept.last.ended
        guests = tuple(user.name for user in self._kept.last.users if user.kind == GUEST)
        recent, last_guests = tuple(self._kept.seen_at), self._kept.last_guests
        content = _Content(self._boot, recent, last, running_guests=guests, last_guests=last_guests)
        if recent or self._file.content.recent or self._file.content.last_guests:
            await self._file.keep(content)


class Order:
    """Asks the journal whether users left a LUN before its loss. `core.use.order` has the rules.

    `release` gets the users that have left in time. `is_released` tells whether that is known of a user already.
    """

    def __init__(self, is_released: Callable[[User], bool], release: Callable[[Iterable[User]], None]) -> None:
        self._is_released = is_released
        self._release = release
        #: The start of the last reading of the users.
        self.read_at = 0.0
        #: The recent file systems, each with the start of the last reading that had it.
        self._mounted: dict[FileSystem, float] = {}
        #: By device, the closes that their LUNs have not outlasted yet.
        self._closes: dict[str, Departure] = {}
        self.lines: Lines = {}
        self._undecided: list[Departure] = []
        self._has_news = asyncio.Event()

    def see_users(self, users: Users, began: float) -> None:
        """Add a reading that began at this monotonic time. Any thread may call it."""
        current = {file_system.device for file_system in users.file_systems}
        earlier = {
            file_system: seen_at
            for file_system, seen_at in self._mounted.items()
            if began - seen_at < KEPT_SECONDS and file_system.device not in current
        }
        self._mounted = earlier | dict.fromkeys(users.file_systems, began)
        self.read_at = began

    def note_close(self, device: str, users: frozenset[User], seen_at: float) -> None:
        """Note that a device was closed before any uevent told of a failure of its LUNs."""
        self._closes[device] = Departure(users, device, seen_at, is_unmount=False)

    def forget_close(self, device: str) -> None:
        """Drop a close that is judged."""
        self._closes.pop(device, None)

    def hear(self, events: Iterable[Event]) -> bool:
        """Add events of the journal, and return whether they have released users."""
        now = time.monotonic()
        self.lines = with_events(self.lines, events, time.time() - now, now)
        self._has_news.set()
        return self._decide()

    async def see_loss(self, lost: Sequence[Map], ended: Ended) -> None:
        """Judge the users that have left these LUNs, and wait a little for the lines that tell."""
        noticed_at = time.monotonic()
        unmounts = await self._unmounts({lun.uuid for lun in lost}, ended)
        for departure in (*unmounts, *self._closes.values()):
            wwids = {wwid for user in departure.users for wwid in user.luns}
            names = frozenset(name for lun in lost if lun.uuid in wwids for name in (lun.sysfs, lun.name))
            if names and noticed_at - departure.seen_at < KEPT_SECONDS:
                self._undecided.append(replace(departure, lost=names, noticed_at=noticed_at))
                self.forget_close(departure.device)
        self._decide()
        with suppress(TimeoutError):
            async with asyncio.timeout(JOURNAL_SECONDS):
                while any(departure.noticed_at == noticed_at for departure in self._undecided):
                    self._has_news.clear()
                    await self._has_news.wait()
        self._decide()

    async def _unmounts(self, wwids: set[str], ended: Ended) -> list[Departure]:
        """Return the ended file systems on these LUNs whose users are not released yet."""
        departures = {}
        for file_system, seen_at in self._mounted.items():
            if file_system.is_stopped or wwids.isdisjoint(file_system.luns):
                continue
            users = frozenset(User(kind, name, frozenset(file_system.luns)) for kind, name in file_system.users)
            if not all(map(self._is_released, users)):
                departures[file_system] = Departure(users, file_system.device, seen_at, is_unmount=True)
        if not departures:
            return []
        return [departures[file_system] for file_system in await asyncio.to_thread(ended, departures)]

    def _decide(self) -> bool:
        """Release the users that the lines show to have left first, and return whether there are any."""
        has_released = False
        undecided = []
        for departure in self._undecided:
            is_first = came_first(departure, self.lines, time.monotonic())
            if is_first:
                log.info("left-before-loss device=%s", departure.device)
                self._release(departure.users)
                has_released = True
            elif is_first is None and time.monotonic() - departure.noticed_at < KEPT_SECONDS:
                undecided.append(departure)
        self._undecided = undecided
        return has_released


async def follow_unmounts(last_users: LastUsers, snapshot: Callable[[], NodeReading | None], sysfs: Sysfs) -> None:
    """Tell `last_users` of each change of the mounts on LUNs, until cancelled.

    That tells an admin's unmount from the one with which systemd follows the loss of a disk.
    """
    loop = asyncio.get_running_loop()
    proc = sysfs.root.parent / "proc"

    def is_alive(disk: str) -> bool:
        # The kernel's del_gendisk sets the size to 0 before the first uevent, which is that of a partition.
        return bool(sysfs.size_bytes(disk))

    def look() -> None:
        current = snapshot()
        if current is None or not last_users.memory.mounts:
            return
        places = mounted_places(proc)
        if places is not None and last_users.see_mounts(places, current, is_alive):
            loop.call_soon_threadsafe(last_users.wants_reading.set)

    last_users.is_alive = is_alive
    await watch_mounts(proc, look)
