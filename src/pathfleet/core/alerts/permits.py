"""Limit how many nodes of a large cluster send their own alerts. One switch can cut off 1,000 of them."""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed

#: This many nodes can send at once, and one more after each interval.
BURST: Final = 10
INTERVAL_SECONDS: Final = 300
#: A node that has not asked again within this time no longer waits.
_WAITING_SECONDS: Final = 90
#: A node that first asks this long after all others has a further failure.
_APART_SECONDS: Final = 60
_NODES_NAMED: Final = 20


class Permit(Struct, frozen=True):
    """Whether a node may send its alert now. `note`: a sentence for its message about the nodes that may not."""

    granted: bool = True
    note: str = ""


class Permits:
    """The limits of a holder. Nodes that lose only unused LUNs have their own, to delay no outage."""

    def __init__(self) -> None:
        self._in_use = _Bucket()
        self._unused = _Bucket()

    def request(self, node: str, clock: float, *, is_unused: bool = False) -> Permit:
        """Return the answer to a node at a time of the monotonic clock."""
        bucket = self._unused if is_unused else self._in_use
        return bucket.request(node, clock)


class _Bucket:
    """A token bucket. The first node of a further failure needs no token."""

    def __init__(self) -> None:
        self._tokens = float(BURST)
        self._counted_at = 0.0
        self._refused_at: dict[str, float] = {}
        self._last_arrival = 0.0

    def request(self, node: str, clock: float) -> Permit:
        """Return whether a node may send, which uses up a token. A permit names the nodes that still wait."""
        self._tokens = min(BURST, self._tokens + (clock - self._counted_at) / INTERVAL_SECONDS)
        self._counted_at = clock
        if not self._is_waiting(node, clock):  # it asks for the first time
            if clock - self._last_arrival >= _APART_SECONDS:  # a further failure passes the nodes that wait
                self._tokens = max(self._tokens, 1)
            self._last_arrival = clock
        if self._tokens < 1:
            self._refused_at[node] = clock
            return Permit(granted=False)
        self._tokens -= 1
        self._refused_at.pop(node, None)
        waiting = [name for name in self._refused_at if self._is_waiting(name, clock)]
        if waiting:
            return Permit(note=f"Also affected, without a message so far: {listed(in_order(waiting), _NODES_NAMED)}.")
        if self._tokens < 1:
            return Permit(note=f"Many nodes are affected. One more reports every {INTERVAL_SECONDS // 60} minutes.")
        return Permit()

    def _is_waiting(self, node: str, clock: float) -> bool:
        return node in self._refused_at and clock - self._refused_at[node] <= _WAITING_SECONDS
