"""Store the LUNs that the view has found below shared storages."""

from __future__ import annotations

import asyncio
import logging
import random
from typing import Final

from pathfleet.cluster.view.live import Live
from pathfleet.core.storage import lun_file as file
from pathfleet.core.storage.lun_file import Learned
from pathfleet.errors import PathfleetError
from pathfleet.store import Store, change_file

log = logging.getLogger(__name__)

_WAIT_SECONDS: Final = 10.0


async def keep_storage_luns(store: Store, live: Live) -> None:
    """Keep saving which LUNs are below shared storages, so that their guests are known while a LUN is unreadable.

    Runs until cancelled, and logs an error only once.
    """
    logged = ""
    while True:
        await asyncio.sleep(_WAIT_SECONDS * random.uniform(1, 2))  # noqa: S311 - no secret
        files = live.files
        is_view_reliable = live.ready and not live.outage and not files.defect
        # `storage_luns` is what the view has learned, and `stored_luns` what the store has
        if not is_view_reliable or files.storage_luns == files.stored_luns:
            continue
        try:
            await _replace(store, files.stored_luns, files.storage_luns)
        except PathfleetError as error:
            if str(error) != logged:
                log.warning("storage-luns-not-stored error=%s", error)
            logged = str(error)


async def _replace(store: Store, before: Learned, after: Learned) -> None:
    def unless_changed(content: bytes | None) -> bytes | None:
        return file.encode(after) if file.decode(content) == before else content

    await change_file(store, file.FILE, unless_changed, form=file.FORM)
