"""Whether a fault of the SAN explains the paths that a node lost during an apply, and when that fault is repaired.

No setting of multipath ends a session or a link. A configuration that costs paths without such a loss is harmful.
"""

from __future__ import annotations

from typing import Final

from msgspec import Struct

from pathfleet.core.config.rollout.stages import Repair
from pathfleet.core.report.fabric import FabricReport, Outage, Pair, portal_of
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import STALE

#: multipathd can count a path as usable for this long after it lost its connection.
_NOTICE_SECONDS: Final = 60
#: How long the lost connections must have worked before each automatic retry. A link that flaps slowly needs longer.
QUIET_SECONDS: Final = (60, 600, 3600)


class SanFault(Struct, frozen=True):
    """The `connections` that a node lost `since` a time on its clock, and the same in words."""

    since: int
    text: str
    connections: tuple[Pair, ...]


def fault_during(report: FabricReport, began: float) -> SanFault | None:
    """Return the fault that can have cost paths during an apply that `began` then, and has been rolled back."""
    outages = [outage for outage in report.outages if _can_explain(outage, report, began)]
    if not outages:
        return None
    lost = set()
    for outage in outages:
        for near, far, _ in (report.nexuses[place] for place in outage.over):
            if outage.unlinked:
                lost.add(f"the link of port {port_name(report.initiators[near].name)}")
            else:
                lost.add(f"target port {port_name(portal_of(report.targets[far].name))}")
    connections = tuple(sorted({pair for outage in outages for pair in _connections(outage, report)}))
    return SanFault(min(outage.start for outage in outages), f"the node lost {listed(sorted(lost))}", connections)


def _connections(outage: Outage, report: FabricReport) -> set[Pair]:
    ends = (report.nexuses[place] for place in outage.over)
    return {(report.initiators[near].name, portal_of(report.targets[far].name)) for near, far, _ in ends}


def _can_explain(outage: Outage, report: FabricReport, began: float) -> bool:
    if outage.start < began - _NOTICE_SECONDS:
        return False
    if outage.end is None:
        return True
    # SAS shows a connection only by its paths, which the rollback may have brought back
    ports = (report.initiators[report.nexuses[place][0]] for place in outage.over)
    return outage.end >= began and outage.has_known_start and all(port.transport != "sas" for port in ports)


def is_repaired(report: FabricReport, repair: Repair, now: float) -> bool:
    """Return whether a current report shows that the awaited connections have been back for a while."""
    if abs(now - report.time) > STALE:
        return False
    later = (outage for outage in report.outages if outage.start >= repair.since)
    ends = (outage.end for outage in later if not _connections(outage, report).isdisjoint(repair.connections))
    return all(end is not None and now - end >= repair.quiet_seconds for end in ends)
