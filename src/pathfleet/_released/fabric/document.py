"""The released names of `core.fabric.document`."""

from pathfleet._released.matrix import Explained
from pathfleet.core._fabric.causes.document import (
    NO_RETURN,
    OF_UNKNOWN,
    STORE_TITLE,
    CauseEntry,
    CausesDocument,
    Possible,
)
from pathfleet.core._fabric.causes.entries import entries
from pathfleet.core._fabric.causes.troubles import NodeTrouble, StoreTrouble, of_node, of_store
from pathfleet.core._store.wire import Severity

__all__ = [
    "NO_RETURN",
    "OF_UNKNOWN",
    "STORE_TITLE",
    "CauseEntry",
    "CausesDocument",
    "Explained",
    "NodeTrouble",
    "Possible",
    "Severity",
    "StoreTrouble",
    "entries",
    "of_node",
    "of_store",
]
