"""Ask other nodes for the gaps in this node's history. Recording never waits for them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import Final

from pathfleet.errors import PathfleetError, StoreError, Unreachable
from pathfleet.features.history import migration as history
from pathfleet.features.history.core.changes import Copy, Source
from pathfleet.features.history.core.merge import MARGIN_SECONDS, Gap

log = logging.getLogger(__name__)


#: The pause before the next attempt grows from the first to the second.
_FIRST_PAUSE_SECONDS: Final = 5.0
_LONGEST_PAUSE_SECONDS: Final = 600.0
#: If this number of peers lack a gap too, the whole cluster was probably down.
_ENOUGH_PEERS: Final = 3
#: Each node saw only itself during a failure of the store. So all are asked for this time after it.
_ASK_ALL_SECONDS: Final = 86_400
#: With a greater difference between the clocks, a peer's entries would not fit between those of this node.
_CLOCK_OFFSET_SECONDS: Final = 30


class GapFiller:
    """Fills gaps from peers. `find` and `fill` are as in `gaps.py`, and `fill` also gets the peer's name.

    `is_waiting`: a peer has changes that this node is about to copy.
    """

    def __init__(
        self,
        find: Callable[[], Awaitable[list[Gap]]],
        fill: Callable[[Gap, Copy, str], Awaitable[bool]],
        clock: Callable[[], int],
    ) -> None:
        self.is_waiting = False
        self._find = find
        self._fill = fill
        self._clock = clock
        self._has_new_gap = asyncio.Event()
        #: The peers that have given all that they have of a gap.
        self._exhausted: dict[Gap, set[str]] = {}

    def wake(self) -> None:
        """Look for gaps now."""
        self._has_new_gap.set()

    async def run(self, peers: Callable[[], Mapping[str, Source]]) -> None:
        """Fill gaps until cancelled. `peers` returns the nodes to ask, the best one first."""
        pause = _LONGEST_PAUSE_SECONDS
        while True:
            try:
                async with asyncio.timeout(pause):
                    await self._has_new_gap.wait()
                pause = _FIRST_PAUSE_SECONDS
            except TimeoutError:
                pause = min(pause * (1.1 if self.is_waiting else 2), _LONGEST_PAUSE_SECONDS)
            self._has_new_gap.clear()
            with suppress(StoreError):  # the recorder reports the errors of the file
                await self._fill_all(dict(peers()))

    async def _fill_all(self, peers: dict[str, Source]) -> None:
        postponed: set[Gap] = set()
        while peers:
            self._exhausted = {gap: self._exhausted.get(gap, set()) for gap in await self._find()}
            request = self._next_request(peers, postponed)
            if request is None:
                break
            gap, node = request
            try:
                copy = await self._last_page(peers[node], gap)
            except PathfleetError as error:
                log.debug("history-not-copied node=%s error=%s", node, error)
                del peers[node]
                continue
            if copy is None or await self._fill(gap, copy, node):
                self._exhausted[gap].add(node)
            else:
                postponed.add(gap)
                self.is_waiting = True
        self.is_waiting = bool(postponed)

    def _next_request(self, peers: Mapping[str, Source], postponed: set[Gap]) -> tuple[Gap, str] | None:
        """Return the first gap that is worth a request, with a peer that may still have something for it."""
        for gap, exhausted in self._exhausted.items():
            if gap in postponed:
                continue
            if len(exhausted) >= _ENOUGH_PEERS and not self._needs_all(gap):
                continue  # the whole cluster was probably down
            for node in peers:
                if node not in exhausted:
                    return gap, node
        return None

    def _needs_all(self, gap: Gap) -> bool:
        return gap.kind == "without-store" and self._clock() - gap.end < _ASK_ALL_SECONDS

    async def _last_page(self, source: Source, gap: Gap) -> Copy | None:
        """Return a page that reaches beyond the end of a gap. The rest of a long gap is then the next one.

        Returns None if the changes around its end do not fit on a page. Raises PathfleetError.
        """
        after = max(gap.start - 2 * MARGIN_SECONDS, 0)
        while after < gap.end - MARGIN_SECONDS:
            asked_at = self._clock()
            copy = history.current_page(await source(after))
            earliest, latest = asked_at - _CLOCK_OFFSET_SECONDS, self._clock() + _CLOCK_OFFSET_SECONDS
            if copy.is_current and not earliest <= copy.until <= latest:
                raise Unreachable("its clock differs from this node's")
            if copy.present is not None or copy.until > gap.end + MARGIN_SECONDS:
                return copy
            page_seconds = copy.until - min((entry.time for entry in copy.entries), default=after)
            after = max(gap.end - page_seconds // 2, (after + gap.end) // 2)
        return None
