"""What tells one failure of I/O from another: its reason and its array."""

from __future__ import annotations

from typing import Final

from pathfleet.core.fabric.model.grouping import DisjointSets
from pathfleet.core.logs.kinds import UNMAPPED, is_answer
from pathfleet.core.maps.health import target_of
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading

#: The one reason that is no kind of message.
LOST_PATHS: Final = "lost-paths"
#: Losses of paths with a longer pause between them can have different causes. The clocks of nodes differ by less.
LOSS_PAUSE_SECONDS: Final = 120


def reason_of(answer: Event) -> str:
    """Return the reason that an answer of the array stands for. An unmapped LUN also loses its paths."""
    return LOST_PATHS if answer.kind == UNMAPPED else answer.kind


def reasons_of(value: FailedIo) -> frozenset[str]:
    """Return the reasons of the recent and the unchecked failures of a value. Errors without an answer have none."""
    reasons = set[str]()
    for failure in value.stages:
        reasons.update(reason_of(event) for event in failure.events if is_answer(event))
        if failure.lost_paths:
            reasons.add(LOST_PATHS)
    return frozenset(reasons)


def arrays_by_lun(snapshot: NodeReading) -> dict[str, str]:
    """Return by WWID a key that the LUNs of one array share, as far as the paths of one node show that."""
    groups = DisjointSets()
    port_by_lun = {}
    for verdict in snapshot.luns.verdicts:
        paths = (path for group in verdict.map.path_groups for path in group.paths)
        targets = filter(None, (target_of(path, snapshot.luns.facts.ports) for path in paths))
        if ports := [portal_of(target) for target in targets]:
            groups.join(ports)
            port_by_lun[verdict.map.uuid] = ports[0]
    return {wwid: groups.root(port) for wwid, port in port_by_lun.items()}
