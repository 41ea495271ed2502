"""Watch the members of etcd, and keep room in an etcd that `pathfleet cluster` set up.

Each node defragments only its own member, because no other node can see the free space of its disk. A full etcd grants
no lock. So all nodes derive the same order from the state of the members, and each waits for its turn.
"""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections import deque
from collections.abc import Callable, Sequence
from contextlib import suppress

from pathfleet.cluster.view.node_values import NodeValues
from pathfleet.core.report import etcd
from pathfleet.core.wire.etcd import upkeep
from pathfleet.core.wire.etcd.upkeep import Server
from pathfleet.core.wire.wire import STALE, Content
from pathfleet.errors import StoreError
from pathfleet.features.etcd_setup.etcd_service import EtcdService
from pathfleet.features.etcd_setup.member_files import Machine, Record
from pathfleet.store.etcd.admin import Admin
from pathfleet.store.etcd.engine import EtcdStore
from pathfleet.store.etcd.url import Address

log = logging.getLogger(__name__)

_BUSY_SECONDS, _CALM_SECONDS = 4.0, 12.0
#: Watches and reads in pages need the values of the last seconds.
_KEPT_SECONDS = 10.0
#: While there is room, this many times as much is kept. A holder that falls behind would have to read all again.
_WITH_ROOM = 6
#: A restart takes less, and so does the first start of a member that was added with a vote.
_RESTART_SECONDS, _JOIN_SECONDS = 45.0, 900.0
#: The time that another node gets for its turn during the alarm.
_TURN_SECONDS = 30.0
#: The pause after a defragmentation that failed, for example on a full disk.
_FAILED_SECONDS = 300.0


def own_record(address: Address) -> Record | None:
    """Return the membership of this node if `pathfleet cluster` wrote the certificates of this address."""
    if address.ca is not None and (machine := Machine(address.ca.parent)).address.cert == address.cert:
        with suppress(StoreError):
            return machine.record()
    return None


def check_disk(record: Record, server: Server, quota: int) -> None:
    """Raise StoreError unless the disk of this node is known to have room for a defragmentation of its member."""
    if needed := upkeep.needed_mib(server, quota, record.free_bytes()):
        raise StoreError(f"member {server.label} needs {needed} MiB of free space at {record.data}; make room there")


class Upkeep:
    """The part of this node. It looks if it is a member of etcd, or while it `is_on_duty`."""

    def __init__(self, store: EtcdStore, is_on_duty: Callable[[], bool], service: EtcdService) -> None:
        self._store = store
        self._is_on_duty = is_on_duty
        self._service = service
        self._values = NodeValues(store)
        self._record: Record | None = None
        self._stays_down = False
        #: Since when each member has not worked.
        self._since: dict[str, float] = {}
        #: The member whose turn it is during the alarm, None for the end of the alarm, and since when.
        self._turn: tuple[str | None, float] | None = None
        self._failed_at = -math.inf
        self._revisions = deque[tuple[float, int]](maxlen=64)
        self._compacted = 0
        self._done: set[str] = set()
        self._has_told = False

    async def run(self) -> None:
        """Run until cancelled. Raises StoreError at the start."""
        self._record = await asyncio.to_thread(own_record, self._store.address)
        is_member = self._record is not None and not self._record.is_client
        self._stays_down = is_member
        await self._resume()
        while True:
            if is_member or self._is_on_duty():
                async with Admin(self._store.address) as admin:
                    while is_member or self._is_on_duty():
                        pause = await self._round(admin)
                        await asyncio.sleep(pause)
            self._since = {}
            await self._publish(None)
            await asyncio.sleep(_BUSY_SECONDS)

    async def _resume(self) -> None:
        """Go on with what the agent knew before its restart, so that no alert ends and begins again."""
        stored = await self._store.values(self._store.node or "")
        self._has_told = etcd.KEY in stored
        if (told := etcd.salvage(stored.get(etcd.KEY))) and time.time() - told.time < STALE:
            self._since = dict.fromkeys(told.members, -math.inf)

    async def _round(self, admin: Admin) -> float:
        """Look once and do what is due. Return the seconds until the next round."""
        try:
            servers = await admin.servers()
        except StoreError as error:  # the heartbeat logs a failed store
            log.debug("etcd-not-examined error=%s", error)
            return _CALM_SECONDS
        if self._stays_down:
            self._stays_down = await asyncio.to_thread(self._service.stays_down)
        await self._tell(servers, admin.quota)
        if self._record is None:
            return _CALM_SECONDS
        quota = admin.quota or upkeep.DEFAULT_QUOTA
        try:
            await self._make_room(admin, servers, quota, self._record)
            if time.monotonic() - self._failed_at > _FAILED_SECONDS:
                self._values.recovered("upkeep")
        except StoreError as error:
            self._values.troubled("upkeep", error)
        return _CALM_SECONDS if upkeep.is_calm(servers, quota) else _BUSY_SECONDS

    async def _tell(self, servers: Sequence[Server], quota: int | None) -> None:
        now, voters = time.monotonic(), [each for each in servers if each.votes]
        failing = [each for each in voters if each.state not in ("up", "connected")]
        if failing == voters and any(each.state == "cut-off" for each in voters):
            return  # without a quorum, a value could be written only when it is no longer true
        self._since = {each.label: self._since.get(each.label, now) for each in failing}
        lasting = (
            each
            for each in failing
            if now - self._since[each.label] >= (_RESTART_SECONDS if each.name else _JOIN_SECONDS)
        )
        found = etcd.Troubles(
            {each.label: each.state for each in lasting},
            len(voters),
            is_own=self._record is not None,
            percent=upkeep.nearly_full(servers, quota),
            stays_down=self._stays_down,
            needed_mib=await self._needed_mib(servers, quota or upkeep.DEFAULT_QUOTA),
        )
        if not upkeep.alarms(servers):  # etcd takes no values then, which is a problem of its own
            await self._publish(etcd.content(found))

    async def _needed_mib(self, servers: Sequence[Server], quota: int) -> int:
        for server in servers:
            if self._record and server.ident == self._record.ident:
                with suppress(StoreError):  # `_defragment` logs it
                    return upkeep.needed_mib(server, quota, await asyncio.to_thread(self._record.free_bytes))
        return 0

    async def _publish(self, content: Content | None) -> None:
        if content or self._has_told:
            node = self._store.node or ""
            with suppress(StoreError):  # the heartbeat logs it
                self._values.check((await self._store.values_of([node], etcd.KEY))[node])
                self._has_told = not await self._values.write(etcd.KEY, content) or content is not None

    async def _make_room(self, admin: Admin, servers: Sequence[Server], quota: int, record: Record) -> None:
        """Compact the history, defragment this member in its turn, and end the alarm once there is room."""
        alarms = upkeep.alarms(servers)
        if upkeep.CORRUPT in alarms:
            return
        leader = next((server for server in servers if server.leads), None)
        is_leader = leader is not None and leader.ident == record.ident
        now = time.monotonic()
        latest = max((server.revision for server in servers), default=0)  # a busy leader may not answer
        self._revisions.append((now, latest))
        if not alarms:
            self._done.clear()
            self._turn = None
            await self._compact(admin, servers, quota, is_leader=is_leader)
        if leader is None or record.is_client:
            return
        due = upkeep.to_defragment(servers, quota, self._done)
        is_late = bool(alarms) and self._waited_for(due.ident if due else None) > _TURN_SECONDS
        # the leader ends the alarm after the last turn, and any member does if a turn takes too long
        if (is_late or (is_leader and due is None)) and upkeep.can_disarm(servers, quota):
            await admin.disarm()
            log.warning("etcd-alarm-ended alarm=%s size=%s", upkeep.NOSPACE, leader.size)
        elif due is None:
            return
        elif due.ident != record.ident:
            if is_late:  # its file may have stayed large
                self._done.add(due.ident)
        elif now - self._failed_at > _FAILED_SECONDS:
            # The copy would keep the old values that this member has not dropped yet. Revision 1 drops no others.
            await admin.compact(latest if alarms else 1, waits=True, only=due.endpoint)
            await self._defragment(admin, record, quota)

    def _waited_for(self, ident: str | None) -> float:
        """Note whose turn it is, and return for how many seconds it has been."""
        if self._turn is None or self._turn[0] != ident:
            self._turn = ident, time.monotonic()
        return time.monotonic() - self._turn[1]

    async def _compact(self, admin: Admin, servers: Sequence[Server], quota: int, *, is_leader: bool) -> None:
        """Drop the history that watches no longer need, if that is due."""
        if not upkeep.needs_compaction(servers, quota, is_leader=is_leader):
            return
        now, _ = self._revisions[-1]
        kept_seconds = _KEPT_SECONDS * (_WITH_ROOM if upkeep.has_room(servers, quota) else 1)
        revision = max((seen for then, seen in self._revisions if now - then >= kept_seconds), default=0)
        if revision > self._compacted:
            log.debug("etcd-compacts revision=%s", revision)
            await admin.compact(revision)
            self._compacted = revision

    async def _defragment(self, admin: Admin, record: Record, quota: int) -> None:
        """Defragment this node's member if that is still right, because the compaction may have taken a while."""
        due = upkeep.to_defragment(await admin.servers(), quota, self._done)
        if due is None or due.ident != record.ident:
            return
        await asyncio.to_thread(check_disk, record, due, quota)
        log.info("etcd-defragments member=%s size=%s used=%s", due.label, due.size, due.used)
        try:
            await admin.defragment(due)
        except StoreError:
            self._failed_at = time.monotonic()
            raise
        self._done.add(due.ident)
