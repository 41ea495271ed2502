"""What the HA manager of Proxmox VE needs around a maintenance window of a node.

It moves guests back to a preferred node, or to an idle one, without a look at the paths. Its maintenance mode, once
requested, keeps them away even over a reboot.

HA records no owner of that mode. So pathfleet stores a claim before its request, and removes it when the mode is off.
The claim is not a part of the window, which the agent can change.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable, Iterable
from contextlib import AsyncExitStack, asynccontextmanager
from typing import Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view.live import Live, look
from pathfleet.core.fabric.ha.manager import FILES, Manager, command
from pathfleet.core.fabric.ha.plan import Plan
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model.ids import node_id, nodes_among
from pathfleet.core.fabric.san import Fabric
from pathfleet.errors import LockBusy, Refused, StoreError
from pathfleet.store import File, Store, change_file
from pathfleet.stored import HA_FILE, Form
from pathfleet.system.services import ha

#: While pmxcfs replaces a file that another program has open, the file is absent for some milliseconds, even over IPC.
_REPLACING_SECONDS: Final = 0.1


class Claim(Struct, frozen=True):
    """The node whose mode pathfleet has requested, with the number and the start of its window."""

    node: str
    window: int
    start: int
    version: int = 1

    def window_in(self, san: Fabric) -> MaintenanceWindow | None:
        """Return its window, unless the node has a later one."""
        own = (window for window in san.all_windows() if node_id(self.node) in window.components)
        latest = max(own, key=lambda window: window.id, default=None)
        return latest if latest and (latest.id, latest.start) == (self.window, self.start) else None


_FORM: Final = Form(
    HA_FILE, lambda content: msgspec.json.decode(content, type=Claim), "the owner of HA's maintenance mode is unknown"
)


async def manager(store: Store) -> Manager:
    """Return the state of HA. Raises StoreError."""
    names = FILES if platform_of(store).has_ha else ()
    return Manager({name: file.content for name in names if (file := await _read(store, name))})


async def _read(store: Store, name: str) -> File | None:
    if file := await store.read(name):
        return file
    await asyncio.sleep(_REPLACING_SECONDS)
    return await store.read(name)


async def plan(store: Store, live: Live, node: str) -> Plan:
    """Read the store again, and return what the mode means for a node. Raises StoreError."""
    await live.read()
    await live.read_guests()
    return Plan(node, await manager(store), live.fabric, time.time())


async def claim(store: Store) -> Claim | None:
    """Return the claim. A damaged one claims nothing. Raises StoreError, also for another user than root."""
    file = await store.read(HA_FILE) if platform_of(store).has_ha else None
    return _FORM.salvage(file.content if file else None)


@asynccontextmanager
async def locked(store: Store, waits: Callable[[str], None]) -> AsyncIterator[None]:
    """Hold the lock for a check and its request. `waits` receives the reason of a long wait. Raises StoreError."""
    async with AsyncExitStack() as held:
        try:
            await held.enter_async_context(store.lock(HA_FILE, wait_seconds=3))
        except LockBusy:
            waits("another command switches HA's maintenance mode; if it was killed, its lock lasts two minutes")
            await held.enter_async_context(store.lock(HA_FILE, wait_seconds=150))
        yield


async def turn_on(store: Store, new: Claim) -> None:
    """While `locked`, claim and request the mode unless it is requested. Raises Refused, NotDone, StoreError."""
    found = await manager(store)
    if trouble := found.trouble(time.time()):
        raise Refused(trouble)
    if found.is_requested(new.node):
        return
    await change_file(store, HA_FILE, lambda _: msgspec.json.encode(new), form=_FORM)
    try:
        await ha.request(new.node, on=True)
    except Refused:
        await release(store, new)
        raise


async def turn_off(store: Store, own: Claim) -> bool:
    """While `locked`, request the end of the mode if a claim still holds, and return that. Raises as `turn_on`.

    It does so even if the mode seems off, because the master takes a request before it writes its status.
    """
    if holds := await claim(store) == own and own.window_in((await look(store)).fabric) is not None:
        await ha.request(own.node, on=False)
    return holds


async def release(store: Store, own: Claim) -> None:
    """While `locked`, remove a claim unless another one has replaced it. Raises StoreError."""
    await change_file(store, HA_FILE, lambda content: None if _FORM.salvage(content) == own else content, form=_FORM)


async def before_work(store: Store, components: Iterable[str]) -> list[str]:
    """Return a warning for each node among these parts to which HA may move guests. Raises StoreError."""
    return [
        f"HA can move guests back to {node} before its paths work; run `{command('enable', node)}`,"
        " or start the window with `pathfleet maintenance start --ha`"
        for node, is_held in (await _held(store, components)).items()
        if not is_held
    ]


async def after_work(store: Store, components: Iterable[str]) -> list[str]:
    """Return the last step for each node among these parts that HA may keep empty. Raises StoreError."""
    return [
        f"To let HA move guests back to {node} once its paths work, run `{command('disable', node)}`."
        for node, is_held in (await _held(store, components)).items()
        if is_held is not False
    ]


async def with_reminder(store: Store, window: MaintenanceWindow) -> MaintenanceWindow:
    """Return a window with a warning for each node that HA keeps empty, which the API cannot change."""
    step = f"To let its guests return, run `{window.end_command}` as root."
    try:
        nodes = [node for node, is_held in (await _held(store, window.components)).items() if is_held is not False]
        texts = [f"Ending the window here does not turn off HA's maintenance mode of {node}. {step}" for node in nodes]
    except StoreError:
        texts = [f"It is not known whether a node is in HA's maintenance mode. {step}"]
    return replace(window, warnings=(*window.warnings, *texts))


async def _held(store: Store, components: Iterable[str]) -> dict[str, bool | None]:
    """Return by node whether its maintenance mode is requested, None if that is unknown. Empty without HA."""
    nodes = nodes_among(components)
    if not (nodes and (found := await manager(store)).is_used):
        return {}
    return {node: found.is_requested(node) if found.is_readable else None for node in nodes}
