"""Describe the configuration of the cluster without its secrets."""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Current, trimmed
from pathfleet.cluster.store import losses
from pathfleet.core.config import hidden_keys
from pathfleet.core.config.described_settings import without_key
from pathfleet.core.config.description import Description
from pathfleet.core.fabric.answers import described_notes
from pathfleet.core.report import notes
from pathfleet.core.report.notes import Notes
from pathfleet.store import Store


async def read(store: Store) -> tuple[Current, Notes]:
    """Return all that the file describes. Raises Lost or Malformed instead of leaving out a part; StoreError."""
    await losses.refuse_lost(store, (*losses.CONFIGURATION, notes.FILE))
    file = await store.read(notes.FILE)
    return await config_files.read(store), notes.decode(file.content if file else None)


def described(files: Current, stored: Notes) -> Description:
    """Return all sections of the file."""
    return replace(
        described_notes.described(stored),
        defaults=without_key(files.defaults),
        luns={wwid: without_key(values) for wwid, values in files.configuration.wwids.items()},
        custom=hidden_keys.hidden(trimmed(files.custom)),
    )
