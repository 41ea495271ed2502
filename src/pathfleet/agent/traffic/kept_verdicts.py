"""Keep the stalls, slow connections and lossy ports of this node across a restart of the agent, which repairs none."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.agent.traffic.standstill import StallEvidence
from pathfleet.core.fabric.measured import Measured
from pathfleet.core.report.fabric import Pair
from pathfleet.core.wire.wire import Count, Time
from pathfleet.system.process.state_file import KeptFile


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

    def __init__(self, directory: Path | None, boot: str | None) -> None:
        self._file = KeptFile(directory, "impaired", _Content(boot), if_damaged="replace", subject="slow-ports")
        self._boot = boot
        stored = self._file.content if self._file.content.boot == boot else _Content(boot)
        #: The verdicts and the evidence of stalls from before the restart.
        self.measured = Measured(slow=dict(stored.slow), lossy=dict(stored.lossy), even=frozenset(stored.even))
        self.stalls = stored.stalls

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
        await self._file.write(content)
