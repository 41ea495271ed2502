"""Write or remove a file of the cluster store without checks: `storefile.py write NAME FILE`, `remove NAME`."""

from __future__ import annotations

import asyncio
import sys
from pathlib import Path

from pathfleet.cluster.config import record
from pathfleet.core.config.configuration import OVERRIDES_FILE
from pathfleet.core.config.record import Files
from pathfleet.settings import load
from pathfleet.store import open_store


async def main(name: str, content: bytes | None) -> None:
    settings = load()
    async with open_store(settings.store_url, node=settings.node) as store:
        found = await store.read(name)
        before = await record.files(store)
        after = Files(before.content, content or b"") if name == OVERRIDES_FILE else before
        async with record.recorded(store, before, after):  # otherwise nodes hold a harmful one back
            await store.swap(name, content, found.revision if found else None)


if __name__ == "__main__":
    asyncio.run(main(sys.argv[2], Path(sys.argv[3]).read_bytes() if sys.argv[1] == "write" else None))
