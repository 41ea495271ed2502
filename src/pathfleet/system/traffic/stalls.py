"""Find the LUNs whose I/O stands still right now, before a program reads them. Reads only sysfs.

Such a LUN can answer TEST UNIT READY, and the agent reports a stall much later. An idle LUN shows nothing.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pathfleet.core.traffic import standstill
from pathfleet.system.maps.sysfs import Sysfs

_STEP_SECONDS: Final = 0.1
#: A busy device ends a request within this number of steps.
_STEPS: Final = 30


async def stalled_luns(sysfs: Sysfs, devices: Mapping[str, Collection[str]]) -> list[str]:
    """Return the WWIDs of the LUNs on one of whose `devices` requests are open, and none ends."""
    names = {name for of_lun in devices.values() for name in of_lun}
    waiting = await asyncio.to_thread(_progress_of_busy, sysfs, names)
    for _ in range(_STEPS):
        if not waiting:
            break
        await asyncio.sleep(_STEP_SECONDS)
        later = await asyncio.to_thread(_progress_of_busy, sysfs, waiting)
        waiting = {name: progress for name, progress in later.items() if progress == waiting[name]}
    return [wwid for wwid, of_lun in devices.items() if not waiting.keys().isdisjoint(of_lun)]


def _progress_of_busy(sysfs: Sysfs, names: Iterable[str]) -> dict[str, int]:
    """Return the progress of the devices that have open requests."""
    progress = {}
    for name in names:
        wait = standstill.wait(None, sysfs.content(f"block/{name}/stat"), lambda _: None, now=0)
        if wait:
            progress[name] = wait.progress
    return progress
