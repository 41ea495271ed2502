"""Keep the I/O of this node's ports for a day, in memory and in a file of the state directory."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.core.report.fabric import Pair
from pathfleet.core.text.words import count
from pathfleet.core.traffic.rates import Rates
from pathfleet.features.load.agent.sample_file import SampleFile, read_file, write_file
from pathfleet.features.load.core.port_history import NodeIoHistory, Span
from pathfleet.features.load.core.port_rings import Rings

NAME: Final = "io-history.bin"


def write_samples(state_directory: Path, rings: Rings) -> None:
    """Write the file that the agent reads at its start. Raises DiskTrouble."""
    write_file(state_directory / NAME, rings.content())


class IoRecorder:
    """The past I/O of this node. It goes on in memory while its file cannot be written."""

    def __init__(self, state_directory: Path, clock: Callable[[], float] = time.time) -> None:
        self._clock = clock
        self._rings = read_file(state_directory / NAME, Rings)
        self._file = SampleFile(state_directory / NAME, self._rings.content)
        self._failed: frozenset[Pair] = frozenset()

    def add(self, load: Mapping[Pair, Rates], failed: Collection[Pair]) -> None:
        """Add the current rates of connections, and those that do not work."""
        self._rings.add(self._clock(), load, failed)
        if load or failed:
            self._file.has_news = True
        if not self._failed.issuperset(failed):
            self._file.urgent.set()
        self._failed = frozenset(failed)

    def history(self, span: Span) -> NodeIoHistory:
        """Return the samples of the last hour or day. It can run in a thread."""
        warnings = []
        if self._rings.left_out:
            warnings.append(f"the I/O history has no room for {count(self._rings.left_out, 'port')}")
        if self._file.warning:
            warnings.append(self._file.warning)
        return replace(self._rings.history(span, self._clock()), warning="; ".join(warnings) or None)

    async def run(self) -> None:
        """Write the file regularly, at the exit, and when a connection fails, because the node may be fenced next."""
        await self._file.run()

    async def keep(self) -> None:
        """Write the file if there are new samples. Logs errors."""
        await self._file.keep()
