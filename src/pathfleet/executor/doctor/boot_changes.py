"""Notice that the files for the next boot have changed, so that no work relies on an older prediction."""

from __future__ import annotations

import asyncio
import time
from pathlib import Path

from pathfleet.system.boot import files as boot_files


class BootChanges:
    """The changes below `root`. It looks only when it is called, so an idle node has no further polling."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._contents: int | None = None
        #: When the last change was noticed (epoch seconds).
        self.noticed_at: int | None = None

    async def look(self) -> None:
        """Compare the files with those of the last look."""
        now = int(time.time())
        contents = await asyncio.to_thread(self._read)
        has_changed = self._contents is not None and contents != self._contents
        was_clock_set_back = self.noticed_at is not None and self.noticed_at > time.time()
        if has_changed or was_clock_set_back:
            self.noticed_at = now
        self._contents = contents

    def _read(self) -> int:
        """Return a hash of the contents. Times would mislead, because each iSCSI discovery rewrites equal records."""
        files = boot_files.read(self._root) or boot_files.BootFiles()
        return hash((frozenset(files.texts.items()), frozenset(files.units.items())))
