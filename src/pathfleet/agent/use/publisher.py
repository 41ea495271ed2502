"""Publish the users of this node's LUNs. It is a task of its own, so that it never delays a report."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.use.contents import ContentsPublisher
from pathfleet.core.report import node, users
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import User, Users
from pathfleet.core.use.ended import unusable_luns, with_ended, without_released
from pathfleet.errors import PathfleetError
from pathfleet.store import Store
from pathfleet.system.process import deadlines

#: Returns the users of LUNs, which it gets by WWID with their devices. That of a lost namespace is gone.
Reader = Callable[[Mapping[str, str]], Users]

READ_SECONDS: Final = 30.0
_STEP_SECONDS: Final = 2.0


async def publish_users(
    store: Store,
    snapshot: Callable[[], NodeReading | None],
    read: Reader,
    complete: Callable[[Users, NodeReading], Awaitable[Users]] | None = None,
    wake: asyncio.Event | None = None,
    *,
    contents: ContentsPublisher | None = None,
    released: Callable[[], Iterable[User]] = tuple,
) -> None:
    """Write the users whenever the store has others, until cancelled. `complete` adds to each reading.

    `wake` ends the pause between two readings. `contents` writes what lies on the LUNs. `released` returns the users
    that have left in time, which a slow reading can still have.
    """
    wake = wake or asyncio.Event()
    pause, devices = 1.0, dict[str, str]()
    while True:
        pause = 1.0 if await _namespaces_change(snapshot, pause, wake) else min(2 * pause, READ_SECONDS)
        wake.clear()
        if current := snapshot():
            # the kernel keeps the maps and their users while multipathd does not work
            devices = {**devices, **current.kernel_devices, **current.devices} if current.failing else current.devices
            if contents:
                contents.begin_reading()
            found = await deadlines.begun(partial(read, devices))
            if complete:
                found = await complete(found, current)
            with suppress(PathfleetError):  # the publisher of the report logs the errors of the store
                stored = await store.values(store.node or "")
                await _publish(store, stored, found, unusable_luns(snapshot() or current), released())
                if contents and node.KEY in stored:
                    await contents.publish(store, stored, node.decode(stored[node.KEY]).start, found.contents)


async def read_last_users(snapshot: NodeReading, read: Reader) -> Users:
    """Return the users that are left when the agent stops. Those that the shutdown has ended need no LUN."""
    devices = {**snapshot.kernel_devices, **snapshot.devices}
    return replace(await deadlines.begun(partial(read, devices)), ended=())


async def publish_last_users(store: Store, last_users: Users) -> None:
    """Write the users once. Raises PathfleetError."""
    await _publish(store, await store.values(store.node or ""), last_users)


async def _namespaces_change(snapshot: Callable[[], NodeReading | None], seconds: float, wake: asyncio.Event) -> bool:
    """Wait for this time, or until a namespace comes or goes. Its users cannot be read once it is gone."""

    def namespaces() -> int:
        current = snapshot()
        return hash(frozenset(each.map.uuid for each in current.nvme.verdicts)) if current and current.nvme else 0

    before = namespaces()
    while seconds > 0 and namespaces() == before and not wake.is_set():
        step = min(seconds, _STEP_SECONDS) if before else seconds
        with suppress(TimeoutError):
            async with asyncio.timeout(step):
                await wake.wait()
        seconds -= step
    return namespaces() != before


async def _publish(
    store: Store,
    stored: Mapping[str, bytes],
    found: Users,
    unusable: frozenset[str] = frozenset(),
    released: Iterable[User] = (),
) -> None:
    if unusable:  # the store also has those that ended before a restart of the agent
        found = with_ended(found, users.salvage(stored.get(users.KEY)).ended, unusable)
        found = without_released(found, released, unusable)
    # other nodes can still have a value that this one has cleared, and would wait for a new one
    if node.KEY in stored and (found != Users() or users.KEY in stored or store.clears_return):
        start = node.decode(stored[node.KEY]).start
        found = replace(found, start=start, users=_with_earlier_guests(found, stored))
        value = users.encode_report(_with_stuck_guests(found, stored))
        if value != stored.get(users.KEY):
            await store.put(users.KEY, value)


def _with_stuck_guests(current: Users, stored: Mapping[str, bytes]) -> Users:
    """Add the stuck guests that only the store has on LUNs. A dead disk leads to no LUN once its namespace is back."""
    stuck = {row.guest for row in current.states.stuck} if current.states else set()
    missing = stuck.difference(user.name for user in current.users)
    if not missing:
        return current
    earlier = (user for user in users.salvage(stored.get(users.KEY)).users if user.name in missing)
    return replace(current, users=(*current.users, *earlier))


def _with_earlier_guests(current: Users, stored: Mapping[str, bytes]) -> tuple[User, ...]:
    """Add the guests that still run, and that the store has on a namespace which was lost before the agent started."""
    if not current.possible:
        return current.users
    earlier = {(user.kind, user.name): user for user in users.salvage(stored.get(users.KEY)).users}
    merged = {(user.kind, user.name): user for user in current.users}
    for guest in current.possible:
        key = guest.kind, guest.name
        before = earlier.get(key)
        if before is None or before.instance not in ("", guest.instance):
            continue
        if lost := before.luns & guest.luns:
            user = merged.get(key, replace(guest, luns=lost))
            merged[key] = replace(user, luns=user.luns | lost)
    return tuple(merged.values())
