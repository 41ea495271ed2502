"""Add the names that admins gave to LUNs and ports to lists of paths."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TypeVar

from msgspec.structs import replace

from pathfleet.core.maps.listing import MapRow, PathRow
from pathfleet.core.report.notes import Notes
from pathfleet.core.traffic.document import PathIo

P = TypeVar("P", PathRow, PathIo)


def named_path(path: P, node: str, notes: Notes) -> P:
    """Return a path of a node with the names of its ports."""
    near, far = notes.initiator_name(node, path.initiator), notes.target_name(path.target)
    return replace(path, initiator_name=near, target_name=far) if near or far else path


def named_map(row: MapRow, node: str, notes: Notes, labels: Mapping[str, str] = {}) -> MapRow:
    """Return a map of a node with the names of its LUN and its ports."""
    if (label := labels.get(row.wwid)) not in (None, row.wwid, row.alias):
        row = replace(row, label=label)
    if not notes.names:
        return row
    groups = [replace(each, paths=[named_path(path, node, notes) for path in each.paths]) for each in row.path_groups]
    return replace(row, path_groups=groups, name=notes.lun_name(row.wwid))
