"""The last labels in the history. They never expire, because one row for each LUN and port is little."""

from __future__ import annotations

from sqlite3 import Connection
from typing import Final

from pathfleet.core.view.view import View
from pathfleet.features.history.core.days.trends import labels_of
from pathfleet.features.history.core.last_labels import LastLabels

_LUN: Final = "lun"
_PART: Final = "part"
_ARRAY: Final = "array"


def of_view(view: View) -> LastLabels:
    """Return the labels to keep. A LUN without a map has none, because it loses its names while it is retired."""
    mapped = set[str]().union(*(column.maps for column in view.matrix.columns.values()))
    present = labels_of(view)
    luns = {wwid: label for wwid, label in present.luns.items() if wwid in mapped and label != wwid}
    arrays = {wwid: array for wwid, (array, _) in view.fabric.lun_arrays().items()}
    return LastLabels(luns, present.parts, arrays)


def put(db: Connection, labels: LastLabels) -> None:
    """Write those labels that have changed."""
    db.executemany("INSERT OR REPLACE INTO label VALUES (?, ?, ?)", _rows(labels) - _rows(find(db)))


def add_missing(db: Connection, labels: LastLabels) -> None:
    """Add the labels of another node for what this one has never seen."""
    db.executemany("INSERT OR IGNORE INTO label VALUES (?, ?, ?)", _rows(labels))


def find(db: Connection) -> LastLabels:
    """Return all labels."""
    query = "SELECT id, text FROM label WHERE kind = ?"
    return LastLabels(*(dict(db.execute(query, (kind,))) for kind in (_LUN, _PART, _ARRAY)))


def _rows(labels: LastLabels) -> set[tuple[str, str, str]]:
    by_kind = {_LUN: labels.luns, _PART: labels.parts, _ARRAY: labels.arrays}
    return {(kind, key, text) for kind, texts in by_kind.items() for key, text in texts.items()}
