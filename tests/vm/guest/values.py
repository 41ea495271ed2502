"""Read this node's values in the store, or write a file of the store without checks.

`values.py SECONDS CONDITION` prints the values as JSON once a condition holds. The condition is a Python expression.
It can use `values` (text by key), `maps`, `nvme`, `expected`, `detail`, `info` and `applied` (decoded, empty if
missing), and `wanted` (the digest that nodes must apply).
`values.py --write NAME` writes standard input to a file of the store. It records that, as a forced command does.
"""

from __future__ import annotations

import asyncio
import json
import sys
import time
from contextlib import suppress
from pathlib import Path

from pathfleet.cluster.config import config_files, record
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.core.config.record import Files
from pathfleet.errors import StoreUnavailable
from pathfleet.settings import Settings, load
from pathfleet.store import open_store


def decoded(values: dict[str, str], key: str) -> dict[str, object]:
    document: dict[str, object] = json.loads(values[key]) if key in values else {}
    return document


async def stored(settings: Settings) -> tuple[dict[str, str], str | None]:
    try:
        async with open_store(settings.store_url) as store:
            values = {key: value.decode() for key, value in (await store.values(settings.node)).items()}
            return values, (await config_files.read(store)).wanted_digest
    except StoreUnavailable:
        return {}, None  # the store was deleted


def stamps(url: str) -> list[tuple[int, int, int]]:
    """Return what each write to an embedded store changes. Return nothing for other stores."""
    found = []
    if url.startswith("sqlite://"):
        for suffix in ("", "-wal"):
            with suppress(FileNotFoundError):
                status = Path(url.removeprefix("sqlite://") + suffix).stat()
                found.append((status.st_ino, status.st_size, status.st_mtime_ns))
    return found


async def pause(url: str, seen: list[tuple[int, int, int]]) -> None:
    """Wait until the store may have news, for at most 2 s. Each reading takes time from the services."""
    for _ in range(10):
        await asyncio.sleep(0.2)
        if not seen or stamps(url) != seen:
            return


async def main(seconds: float, condition: str) -> int:
    settings = load()
    deadline = time.monotonic() + seconds
    while True:
        seen = stamps(settings.store_url)
        values, wanted = await stored(settings)
        names = {
            "values": values,
            "maps": decoded(values, "multipath").get("maps", {}),
            "expected": decoded(values, "pathfleet-expected").get("maps", {}),
            "detail": decoded(values, "multipath-detail").get("maps", {}),
            "nvme": decoded(values, "pathfleet-nvme").get("maps", {}),
            "fabric": decoded(values, "pathfleet-fabric"),
            "info": decoded(values, "pathfleet"),
            "applied": decoded(values, "multipath-apply"),
            "wanted": wanted,
        }
        try:
            reached = eval(condition, names)
        except KeyError:
            reached = False
        if reached or time.monotonic() > deadline:
            print(json.dumps({"reached": bool(reached), "at": time.time(), "values": values}))
            return 0
        await pause(settings.store_url, seen)


async def write(name: str, content: bytes) -> int:
    settings = load()
    async with open_store(settings.store_url, node=settings.node) as store:
        file = await store.read(name)
        before = await record.files(store)
        after = Files(content, before.overrides) if name == FILE else Files(before.content, content)
        is_configuration = name in (FILE, OVERRIDES_FILE)
        async with record.recorded(store, before, after) if is_configuration else record.noted(store, f"set {name}"):
            await store.swap(name, content, file.revision if file else None)
    return 0


if __name__ == "__main__":
    if sys.argv[1] == "--write":
        sys.exit(asyncio.run(write(sys.argv[2], sys.stdin.buffer.read())))
    sys.exit(asyncio.run(main(float(sys.argv[1]), sys.argv[2])))
