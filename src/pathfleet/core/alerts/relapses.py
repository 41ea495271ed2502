"""LUNs that fail again before all their paths were back. Proxmox VE 9.3 notifies only about the first failure.

The record has what is known of them, so that all nodes decide alike, also after a restart.
"""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, is_of_paths
from pathfleet.core.alerts.record import Cells, Item, Record
from pathfleet.core.alerts.situation import Now
from pathfleet.core.report.examination import mark, split

#: A node, and the mark of a LUN.
_Cell = tuple[str, str]


def noted(record: Record, now: Now) -> tuple[Record, Now]:
    """Return the record with the current failures, and conditions that leave no second failure to Proxmox VE."""
    if not (now.notifying and any(route.is_proxmox for route in now.routes.values())):
        return replace(record, failed={}, recovering={}), now
    of_paths = [*filter(is_of_paths, now.conditions)]
    failed = _cells((found for found in of_paths if found.severity == "error"), now)
    recovering = _unpacked(record.recovering) | (_unpacked(record.failed) - failed)
    if recovering:  # an alert outlasts a moment of health, and a node that does not report
        announced = (item for alert in record.alerts.values() for item in alert.items if is_of_paths(item))
        recovering &= _cells((*of_paths, *announced), now)

    def judged(found: Condition) -> Condition:
        is_repeated = found.by_proxmox and found.severity == "error" and _cells([found], now) & recovering
        return replace(found, by_proxmox=False) if is_repeated else found

    return (
        replace(record, failed=_packed(failed - recovering), recovering=_packed(recovering)),
        replace(now, conditions=tuple(map(judged, now.conditions))),
    )


def _cells(problems: Iterable[Condition | Item], now: Now) -> set[_Cell]:
    return {
        (node, lun)
        for problem in problems
        for lun in map(mark, problem.luns)
        for node in problem.nodes
        if node in now.notifying
    }


def _unpacked(cells: Cells) -> set[_Cell]:
    return {(node, lun) for luns, nodes in cells.items() for lun in split(luns) for node in nodes}


def _packed(cells: set[_Cell]) -> Cells:
    by_node: dict[str, list[str]] = {}
    for node, lun in sorted(cells):
        by_node.setdefault(node, []).append(lun)
    packed: Cells = {}
    for node, luns in by_node.items():
        text = "".join(luns)
        packed[text] = (*packed.get(text, ()), node)
    return packed
