"""Publish the users of this node's LUNs. It is a task of its own, so that it never delays a report."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from pathfleet.core.report import node, users
from pathfleet.core.report.snapshot import Snapshot
from pathfleet.core.report.users import Users
from pathfleet.errors import PathfleetError
from pathfleet.store import Store
from pathfleet.system import waiting

#: Returns the users of LUNs, which it gets by WWID with their devices.
Reader = Callable[[Mapping[str, str]], Users]

READ_SECONDS: Final = 30.0


async def publish_users(store: Store, snapshot: Callable[[], Snapshot | None], read: Reader) -> None:
    """Write the users whenever the store has others, until cancelled."""
    pause = 1.0
    while True:
        await asyncio.sleep(pause)
        pause = min(2 * pause, READ_SECONDS)
        if current := snapshot():
            luns = {each.map.uuid: each.map.sysfs for each in current.luns.verdicts if each.map.sysfs}
            found = await waiting.begun(partial(read, luns))
            with suppress(PathfleetError):  # the publisher of the report logs the errors of the store
                await _publish(store, found)


async def _publish(store: Store, found: Users) -> None:
    stored = await store.values(store.node or "")
    if node.KEY in stored and (found != Users() or users.KEY in stored):
        value = users.encode(found.users, node.decode(stored[node.KEY]).start, found.unseen)
        if value != stored.get(users.KEY):
            await store.put(users.KEY, value)
