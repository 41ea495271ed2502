"""How long the I/O of a cell without a path stays queued. The matrix lacks that, because each change is an event."""

from __future__ import annotations

from pathfleet.core._maps.health import Flag, Hold
from pathfleet.core._matrix.column import Column
from pathfleet.core._matrix.matrix import Cell, State
from pathfleet.core._report.detail import MapDetail


def hold_of(cell: Cell, column: Column, wwid: str, now: int) -> Hold | None:
    """Return the hold of a failed cell, None if the node does not report whether it queues I/O."""
    is_native = wwid in column.nvme.maps
    is_reported = wwid in column.maps and not (column.nvme if is_native else column.dm).by_proxmox
    if cell.state is not State.FAILED or not is_reported or {Flag.SUSPENDED, Flag.UNMANAGED}.intersection(cell.flags):
        return None
    detail = column.details.get(wwid, MapDetail())
    if Flag.QUEUEING not in cell.flags:
        report = column.published.nvme if is_native else column.published
        if detail.unsure or not report or report.torn or not (report.has_names or wwid in report.details):
            return None  # the flag may only be missing
        return Hold(0)
    if detail.until and not column.is_clock_wrong:
        return Hold(max(detail.until - now, 0), at_least=is_native)
    return Hold(indefinitely=detail.endless)
