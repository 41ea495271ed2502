"""Lock a volume group or a LUN in the whole cluster.

LVM's own locks only cover one node, so locks of the store cover the others. LVM rereads its metadata under them. To
avoid deadlocks, lock the LUN before the group.
"""

from __future__ import annotations

import re
import time
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager, nullcontext
from typing import Final

from pathfleet.cluster.platform.platform import platform_of
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.tasks import TASK_SECONDS
from pathfleet.errors import Conflict, LockBusy
from pathfleet.store import LEASE_SECONDS, Store

#: The maximum wait for a lock: LVM commands of other nodes can take this long.
_TURN_SECONDS: Final = 60.0
_PART_LIMIT: Final = 56


class Held:
    """Locks that the caller holds. The store ends each lock after `LEASE_SECONDS`."""

    def __init__(self) -> None:
        self._since = time.monotonic()

    def begin(self) -> None:
        """Raise LockBusy if a task that starts now could outlast the lock."""
        passed = time.monotonic() - self._since
        if passed > LEASE_SECONDS - TASK_SECONDS:
            raise LockBusy(
                f"the nodes needed {passed:.0f} s to respond, and the lock ends after {LEASE_SECONDS:.0f} s; nothing"
                " was changed: try again when they respond faster"
            )


@asynccontextmanager
async def of_group(store: Store, vgname: str) -> AsyncIterator[Held]:
    """Lock a volume group: hold the lock `storage-ID` of each lvm storage that uses it.

    Proxmox VE's tools take the same locks. A group without a storage is locked by its name. Raises Conflict if its
    storages changed meanwhile, StoreError.
    """
    names = await _names(store, vgname)
    async with AsyncExitStack() as stack:
        held: Held | None = None
        for name in names:
            await stack.enter_async_context(store.lock(name, wait_seconds=_TURN_SECONDS))
            held = held or Held()
        if held is None or await _names(store, vgname) != names:
            raise Conflict(f"{storagecfg.FILE}: the storages of group {vgname} changed meanwhile; try again")
        yield held


@asynccontextmanager
async def of_lun(store: Store, wwid: str) -> AsyncIterator[Held]:
    """Lock a LUN, to create a volume group on it. Raises StoreError.

    It takes the lock of the platform too.
    """
    name = platform_of(store).lun_lock(wwid)
    theirs = store.lock(name, wait_seconds=_TURN_SECONDS) if name else None
    async with theirs or nullcontext():
        held = Held() if theirs else None
        async with store.lock(f"lun-{_part(wwid)}", wait_seconds=_TURN_SECONDS):
            yield held or Held()


async def storages_of(store: Store, vgname: str) -> list[str]:
    """Return the lvm storages that use a volume group, including disabled ones. Raises StoreError."""
    known = await platform_of(store).storages()
    # keep the case: Proxmox VE treats `vms` and `VMs` as two storages
    return [each.id for each in known.values() if each.kind == "lvm" and each.vgname == vgname]


async def _names(store: Store, vgname: str) -> list[str]:
    having = await storages_of(store, vgname)
    return sorted({f"storage-{name}"[:200] for name in having}) or [f"group-{_part(vgname)}"]


def _part(name: str) -> str:
    """Return a valid part of a lock name. If two names give the same part, they share a lock."""
    return re.sub(r"[^a-z0-9]", "-", name.lower())[-_PART_LIMIT:]
