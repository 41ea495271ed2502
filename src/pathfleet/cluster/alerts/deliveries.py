"""Read and extend the list of deliveries. No function raises an error of the store."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Sequence
from functools import partial
from typing import Final

from pathfleet.cluster.alerts import record_file
from pathfleet.core.alerts import deliveries, record, routes
from pathfleet.core.alerts.deliveries import Deliveries, Delivery
from pathfleet.core.alerts.record import Record
from pathfleet.errors import PathfleetError
from pathfleet.store import Store, change_file

log = logging.getLogger(__name__)

#: Less than one step of the alerts, so that the next message does not wait for the list.
_WRITE_SECONDS: Final = 3.0


async def read(store: Store, now: int) -> Deliveries:
    """Return which routes got which messages, including those that still wait.

    If that cannot be read, all time is a gap, so that no output claims that a message was not sent.
    """
    try:
        file = await store.read(deliveries.FILE)
        stored_record = await store.read(record.FILE)
        # nodes cannot write the record of a later release, and then send without adding to the list
        if stored_record and record.FORM.is_later(stored_record.content):
            return Deliveries(gaps=((0, now),))
        known = record_file.decode(stored_record.content) if stored_record else None
        if not stored_record and await store.read(routes.FILE):
            known = Record()  # a backup has the routes, but not what they got
        return deliveries.decode(file.content if file else None, known, now)
    except PathfleetError as error:
        log.debug("deliveries-not-read error=%s", error)
        return Deliveries(gaps=((0, now),))


async def add(store: Store, new: Sequence[Delivery], before: Record | None, after: Record, now: int) -> None:
    """Add the deliveries that led from one record of alerts to another. A failure leaves a gap."""
    await _change(store, partial(deliveries.added, new=new, before=before, after=after, now=now))


async def correct_times(store: Store, correct: Callable[[int], int]) -> None:
    """Correct the deliveries that this node added while its clock was ahead."""
    await _change(store, partial(deliveries.with_corrected_times, correct=correct))


async def _change(store: Store, change: Callable[[bytes | None], bytes | None]) -> None:
    """Change the list in the store. A failure or a slow store is only logged, because no alert may wait for it."""
    try:
        async with asyncio.timeout(_WRITE_SECONDS):
            await change_file(store, deliveries.FILE, change, form=deliveries.FORM)
    except (PathfleetError, TimeoutError) as error:
        log.warning("deliveries-not-recorded error=%s", str(error) or "timeout")
