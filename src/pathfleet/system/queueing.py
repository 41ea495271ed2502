"""Find the maps in which I/O would wait, before a program opens them.

multipathd notices a lost LUN only at its next check, so the paths are asked themselves. A LUN can still fail a moment
later. That is why only work that someone has asked for opens a map at all.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from threading import Event
from typing import Final

from pathfleet.errors import CannotTell
from pathfleet.system.waiting import waited

_SECONDS: Final = 4.0
_SECONDS_PER_MAP: Final = 0.002


async def may_queue(paths: Mapping[str, Sequence[str]], completes_io: Callable[[str], bool]) -> list[str]:
    """Return the WWIDs of the maps with none of these `paths` ready. Raises CannotTell if a path does not reply."""
    is_over, waits_for = Event(), "a path"

    def is_ready(wwid: str, device: str) -> bool:
        nonlocal waits_for
        waits_for = f"path {device} of LUN {wwid}"
        return is_over.is_set() or completes_io(device)

    def ask() -> list[str]:
        return [wwid for wwid, devices in paths.items() if not any(is_ready(wwid, device) for device in devices)]

    try:
        return await waited("the paths of maps", ask, seconds=_SECONDS + _SECONDS_PER_MAP * len(paths))
    except CannotTell:
        raise CannotTell(f"I/O would hang because {waits_for} does not respond; see `pathfleet maps`") from None
    finally:
        is_over.set()
