"""How long the I/O of a cell without a path stays queued. The matrix lacks that, because each change is an event."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

from pathfleet.core.maps.health import Flag, Hold
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.examination import SETTINGS, mark, split, values_in

#: A longer countdown is no plausible setting, and its end may not be a valid date.
_MOST_SECONDS: Final = 1 << 31


def hold_of(cell: Cell, column: Column, wwid: str, now: int) -> Hold | None:
    """Return the hold of a failed cell, None if the node does not report whether it queues I/O."""
    is_native = wwid in column.nvme.maps
    is_reported = wwid in column.maps and not (column.nvme if is_native else column.dm).proxmox_reports
    if cell.state is not State.FAILED or not is_reported or {Flag.SUSPENDED, Flag.UNMANAGED}.intersection(cell.flags):
        return None
    detail = column.details.get(wwid, MapDetail())
    if Flag.QUEUEING not in cell.flags:
        report = column.published.nvme if is_native else column.published
        if detail.unsure or report is None or report.torn:
            return None  # the flag may only be missing
        if not report.has_names and wwid not in report.details:
            return None  # its detail may be among those that are missing
        return Hold(0)
    if detail.until and not column.is_clock_wrong:
        return Hold(max(detail.until - now, 0), at_least=is_native)
    return Hold(indefinitely=detail.endless)


def holds_in_outage(
    wwids: Collection[str], cells: Mapping[str, Cell], column: Column, now: int
) -> Iterator[Hold | None]:
    """Yield the hold of each LUN that a node cannot reach, None if unknown. `cells` can lack the healthy ones."""
    by_settings = _holds_by_settings(column)
    for wwid in wwids:
        cell = cells.get(wwid)
        if cell and cell.state is State.FAILED:
            yield hold_of(cell, column, wwid, now)
        elif cell and cell.state is State.MISSING:
            # the queue of a namespace ends with its device, but a map can outlast multipathd
            yield Hold(0) if wwid in column.nvme.had and not column.nvme.proxmox_reports else None
        else:
            yield by_settings.get(mark(wwid)) if by_settings else None


def _holds_by_settings(column: Column) -> dict[str, Hold]:
    """Return by mark the holds of the LUNs that have lost all connections, but whose paths have not failed yet."""
    report = column.published.fabric
    if report is None or column.doubt or column.proxmox_reports:
        return {}
    countdowns = _countdowns(column) if report.will_expire else {}
    return {
        **dict.fromkeys(split(report.will_queue), Hold(indefinitely=True)),
        **{lun: countdowns.get(lun, Hold()) for lun in split(report.will_expire)},
        **dict.fromkeys(split(report.will_fail), Hold(0)),
    }


def _countdowns(column: Column) -> dict[str, Hold]:
    """Return by mark the countdown that multipathd starts when a map loses its last path (`enter_recovery_mode`)."""
    examination = column.published.examination
    countdowns: dict[str, Hold] = {}
    for text, luns in values_in(examination.traits.get(SETTINGS, "") if examination else ""):
        settings = dict(setting.partition("=")[::2] for setting in text.split(";"))
        checks = settings.get("no_path_retry", "")
        interval = settings.get("polling_interval", "")
        if not all(number.isdecimal() and len(number) <= 10 for number in (checks, interval)):
            continue
        seconds = int(checks) * int(interval)
        if 0 < seconds < _MOST_SECONDS:
            countdowns |= dict.fromkeys(luns, Hold(seconds, at_least=True))
    return countdowns
