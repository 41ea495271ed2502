"""Keep multipathd from creating maps of retired LUNs, until the allowlist has them again."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Collection

from pathfleet.core.config import blacklist, retired
from pathfleet.core.config.language import reading
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.executor.config import queued_io
from pathfleet.executor.config.naming import why_not_reconfigure
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.process.deadlines import deadline

log = logging.getLogger(__name__)

_READ_SECONDS = 30.0
_AGAIN_SECONDS = 0.2


class Retirements:
    """The retired LUNs of this node. All methods raise DiskTrouble."""

    def __init__(self, multipathd: Multipathd, files: Files, wwids: Wwids, sysfs: Sysfs | None = None) -> None:
        self._sysfs = sysfs or Sysfs()
        self._multipathd = multipathd
        self._files = files
        self._wwids = wwids

    async def luns(self) -> frozenset[str]:
        """Return the WWIDs of the retired LUNs."""
        return await asyncio.to_thread(self._files.retired)

    async def add(self, wwid: str, *, forget: bool) -> tuple[str, ...]:
        """Blacklist a LUN, and remove it from the wwids file if `forget`. Return why it can still get a map."""
        if forget:
            await asyncio.to_thread(self._wwids.remove, wwid)
        await asyncio.to_thread(self._files.change_retired, lambda known: known | {wwid})
        if why := await self._reconfigure():
            return (f"the LUN can get a map until multipathd reads its files again: {why}",)
        try:
            async with deadline(_READ_SECONDS, CannotTell(f"it was busy for {_READ_SECONDS:g} s")):
                while not (await self._multipathd.state()).configured:  # noqa: ASYNC110 - it sends no event
                    await asyncio.sleep(_AGAIN_SECONDS)
                tree = reading.of_output(await self._multipathd.effective())
        except NotRunning:
            return ()  # it reads the blacklist when it starts
        except CannotTell as error:
            return (f"cannot check whether multipathd has read {retired.FILE}: {error}",)
        if any(hit.sure for hit in blacklist.hidden(tree, [wwid])):
            return ()
        return ("the LUN can get a map again while `blacklist_exceptions` has it; remove it there",)

    async def lift(self, wwids: Collection[str]) -> None:
        """Let these LUNs have maps again."""
        await asyncio.to_thread(self._files.change_retired, lambda known: known.difference(wwids))
        log.info("luns-allowed-again wwids=%s", ",".join(sorted(wwids)))
        if why := await self._reconfigure():
            log.warning("not-reconfigured reason=%s", why)

    async def _reconfigure(self) -> str | None:
        """Make multipathd read its files. Return why it does not."""
        try:
            version = await self._multipathd.version()
            files = self._files
            why = await asyncio.to_thread(lambda: why_not_reconfigure(files, files.on_disk(), version))
            why = why or await queued_io.why_not_reread(self._multipathd, files, self._sysfs)
            if why is None:
                await self._multipathd.reconfigure()
        except NotRunning:  # it reads them when it starts
            return None
        except CannotTell as error:
            return str(error)
        return why
