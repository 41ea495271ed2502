"""Describe the configuration of the cluster without its secrets."""

from __future__ import annotations

import time
from contextlib import suppress

from msgspec.structs import replace

from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Current, trimmed
from pathfleet.cluster.store import losses
from pathfleet.core.config import hidden_keys
from pathfleet.core.config.described_settings import without_key
from pathfleet.core.config.description import Description
from pathfleet.core.config.rollout import applied
from pathfleet.core.fabric.answers import described_notes
from pathfleet.core.report import notes
from pathfleet.core.report.notes import Notes
from pathfleet.core.wire.wire import STALE
from pathfleet.errors import Malformed, Refused
from pathfleet.store import Store
from pathfleet.store.common.extras import values_with


async def read(store: Store) -> tuple[Current, Notes]:
    """Return the configuration files and the admins' notes, such as names, which an exported file describes.

    Raises Lost or Malformed instead of leaving out a part; StoreError.
    """
    await losses.refuse_lost(store, (*losses.CONFIGURATION, notes.FILE))
    file = await store.read(notes.FILE)
    return await config_files.read(store), notes.decode(file.content if file else None)


async def read_to_export(store: Store) -> tuple[Current, Notes]:
    """Return the files and notes for an export, unless a node holds back an edit that another program made.

    That raises Refused, because the edit may have cut a file, and the export would then lack settings.
    """
    files, stored = await read(store)
    for node, value in sorted((await values_with(store, applied.KEY)).items()):
        with suppress(Malformed):  # an invalid report is a problem of its node
            report = applied.decode(value)
            # a stale report, or one from before a revert, is about an earlier edit
            if report.held and time.time() - report.time <= STALE and report.digest != files.wanted_digest:
                raise Refused(f"nothing was exported, because {node} holds back the configuration: {report.error}")
    return files, stored


def described(files: Current, stored: Notes) -> Description:
    """Return the sections of an exported file: the notes, defaults, LUNs and custom text, without reservation keys."""
    return replace(
        described_notes.described(stored),
        defaults=without_key(files.defaults),
        luns={wwid: without_key(values) for wwid, values in files.configuration.wwids.items()},
        custom=hidden_keys.hidden(trimmed(files.custom)),
    )
