"""Read and change the record of alerts in the store, whichever release wrote it."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection

from pathfleet.core.alerts import record
from pathfleet.core.alerts.record import Record
from pathfleet.migrations.alerts import migrated
from pathfleet.store import Store, change_file


def decode(content: bytes | None, pagers: Collection[str] = ()) -> Record:
    """Return the record in its current form. `pagers`: the routes that get only errors."""
    return migrated(record.decode(content), time.time(), pagers)


async def read(store: Store) -> Record:
    """Return the record, which is empty without a file. Raises StoreError."""
    file = await store.read(record.FILE)
    return decode(file.content if file else None)


async def change_record(store: Store, change: Callable[[Record], Record]) -> tuple[Record | None, Record]:
    """Return the record before and after a change. Raises StoreError."""
    before, after = None, Record()

    def changed(content: bytes | None) -> bytes:
        nonlocal before, after
        before = None if content is None else decode(content)
        after = change(before or Record())
        return record.encode(after)

    await change_file(store, record.FILE, changed, form=record.FORM)
    return before, after
