"""Outages during maintenance windows."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

from pathfleet.core.wire.wire import Time


class WindowOutage(Struct, frozen=True, rename="kebab"):
    """LUNs (WWIDs) that had no path on these nodes during a window, or failed I/O. Times are epoch seconds.

    `end` is null while it lasts. `also-down`: the ids of the components outside of the window that were down with it.
    """

    kind: Literal["no-path", "failed-io"]
    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    start: Time
    end: Time | None = None
    also_down: tuple[str, ...] = ()


def is_outage_expected(parts: Iterable[str], *, forced: bool) -> bool:
    """Return whether an outage is part of the plan of a window, as it is for a whole array."""
    return forced and any(part.startswith("array:") for part in parts)


class PastOutage(Struct, frozen=True):
    """What happened (`text`) during an ended `window` for a `subject`. `command` declares that its cause is gone.

    `outages`: which LUNs it hit on which nodes.
    """

    window: int
    subject: str
    text: str
    command: str
    outages: tuple[WindowOutage, ...] = ()

    @property
    def reason(self) -> str:
        """Why it forbids work, and the next step."""
        outage = f"during window {self.window} for {self.subject}, {self.text}"
        return f"{outage}; this work could repeat that, so first remove the cause, then run `{self.command}`"
