"""Keep the stalls, slow connections and lossy ports of this node across a restart of the agent, which repairs none."""

from __future__ import annotations

import logging
from functools import partial
from pathlib import Path
from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.agent.traffic.standstill import StallEvidence
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.report.fabric import Pair
from pathfleet.core.wire.wire import Count, Time
from pathfleet.errors import SettingsError
from pathfleet.system.process.state_file import StateFile, written

log = logging.getLogger(__name__)


class _Content(Struct, frozen=True):
    """The id of a boot, its `stalls`, and the items of the same fields of `Measured` in it."""

    boot: str | None
    slow: tuple[tuple[Pair, tuple[Time, Count]], ...] = ()
    lossy: tuple[tuple[str, tuple[Time, Annotated[str, Meta(max_length=256)]]], ...] = ()
    even: tuple[Pair, ...] = ()
    stalls: StallEvidence | None = None
    version: int = 1


class ImpairedFile:
    """The verdicts of this boot. Those of an earlier one do not count, because hardware may have been replaced."""

    def __init__(self, directory: Path, boot: str | None) -> None:
        self._file = StateFile(directory, "impaired.json", _Content)
        self._boot = boot
        self._written = _Content(boot)

    def read(self) -> Measured:
        """Return the verdicts from before the restart. An unreadable file is logged, and has none."""
        try:
            stored = self._file.read()
        except SettingsError as error:
            log.warning("slow-ports-unknown error=%s next=measuring-again", error)
            stored = None
        if stored and stored.boot == self._boot:
            self._written = stored
        return Measured(
            slow=dict(self._written.slow), lossy=dict(self._written.lossy), even=frozenset(self._written.even)
        )

    @property
    def stalls(self) -> StallEvidence | None:
        """The evidence of stalls that was last read or written."""
        return self._written.stalls

    async def keep(self, measured: Measured, stalls: StallEvidence | None = None) -> None:
        """Write the verdicts if they have changed. Raises SettingsError, CannotTell."""
        content = _Content(
            self._boot,
            slow=tuple(sorted(measured.confirmed().slow.items())),
            lossy=tuple(sorted(measured.lossy.items())),
            # fast connections clear the parts that they share with a slow one
            even=tuple(sorted(measured.even)) if measured.slow else (),
            stalls=stalls,
        )
        if content != self._written:
            await written(partial(self._file.replace, content))
            self._written = content
