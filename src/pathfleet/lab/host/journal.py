"""The journal of a simulated host, as `journalctl -o json` prints it."""

from __future__ import annotations

import asyncio
import time
from collections import deque
from collections.abc import AsyncGenerator, Iterable, Mapping, Sequence
from typing import Final

import msgspec

from pathfleet.core.logs.journal import entry_of
from pathfleet.lab.host.kernel import Kernel

_ENTRIES_KEPT: Final = 2000
_KERNEL: Final = {"_TRANSPORT": "kernel", "SYSLOG_IDENTIFIER": "kernel"}
_ISCSID: Final = {"_TRANSPORT": "syslog", "SYSLOG_IDENTIFIER": "iscsid", "_SYSTEMD_UNIT": "iscsid.service"}


class Journal:
    """The latest entries of this boot. The cursor of an entry is its number."""

    drops_info = False

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._entries = deque[tuple[int, bytes]](maxlen=_ENTRIES_KEPT)
        self._last_number = 0
        self._began = int(time.time())
        self._grown = asyncio.Event()

    def of_kernel(self, *texts: str) -> None:
        """Add messages of the kernel."""
        self._add(texts, _KERNEL)

    def of_iscsid(self, *texts: str) -> None:
        """Add messages of iscsid."""
        self._add(texts, _ISCSID)

    def clear(self) -> None:
        """Drop all entries, because the host boots."""
        self._entries.clear()
        self._began = int(time.time())

    def lines(self, after: int = 0) -> list[bytes]:
        """Return the entries after the one with this number."""
        return [line for number, line in self._entries if number > after]

    async def follow(self, cursor: str) -> AsyncGenerator[Sequence[bytes], None]:
        """Yield the entries after a cursor as they come, and an empty batch before each wait."""
        number = int(cursor) if cursor.isdecimal() else 0
        while True:
            grown = self._grown
            lines, number = self.lines(number), self._last_number
            yield lines
            if not lines:
                await grown.wait()

    async def backward(self, since: int, until: int) -> AsyncGenerator[Sequence[bytes], None]:
        """Yield the oldest entry, then those of a range, the newest first."""
        lines = self.lines()
        is_full = len(lines) == _ENTRIES_KEPT
        yield lines[:1] if is_full else [msgspec.json.encode({"__REALTIME_TIMESTAMP": str(self._began * 10**6)})]
        entries = zip(lines, map(entry_of, lines), strict=True)
        yield [line for line, entry in entries if entry and since <= entry.microseconds // 10**6 <= until][::-1]

    def _add(self, texts: Iterable[str], source: Mapping[str, str]) -> None:
        for text in texts:
            self._last_number += 1
            entry = {
                "__CURSOR": str(self._last_number),
                "__REALTIME_TIMESTAMP": str(int(time.time() * 1e6)),
                "__MONOTONIC_TIMESTAMP": str(int(time.monotonic() * 1e6)),
                "_BOOT_ID": f"{self._kernel.boots:032x}",
                "_HOSTNAME": self._kernel.host,
                **source,
                "MESSAGE": text,
            }
            self._entries.append((self._last_number, msgspec.json.encode(entry)))
            self._grown.set()
            self._grown = asyncio.Event()
