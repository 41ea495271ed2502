"""The ids and mutes that releases 0.3 to 0.5 have for the problems that this one names in another way."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.config.releases import Release
from pathfleet.core.doctor.diagnosis import title
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems.examined import code_of, subject_of
from pathfleet.core.fabric.causes.causes import causes
from pathfleet.core.fabric.causes.entries import entries
from pathfleet.core.fabric.causes.watch import Seen
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.fabric.model.ids import LOGIN, Mode, mode_of
from pathfleet.core.fabric.model.parts import AT_NODE
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.causes import CauseEntry

RELEASES: Final = ((0, 3), (0, 4))
#: It follows alerts as this release does, and only names a few causes in another way.
PREVIOUS: Final = (0, 5)
_CONTROLLER: Final = "nvme-controller-gone"
#: 0.3 has one alert for more LUNs with the same problem.
_LUNS_ALONE: Final = 50
#: 0.3 does not understand the acceptance of these problems.
_NEVER_ACCEPTED: Final = (
    *("duplicate-wwid", "unmanaged-map", "size-differs", "alias-differs", "alias-conflict"),
    *("storage-lun-not-configured", "lun-names-unknown-node"),
)


class Former:
    """How one of the `RELEASES`, or the `PREVIOUS` one, sees the current conditions."""

    def __init__(self, release: Release, conditions: Sequence[Condition], examined: Examined, fabric: Fabric) -> None:
        self.release = release
        self._is_first = release == RELEASES[0]
        self._conditions, self._examined, self._fabric = conditions, examined, fabric

    def twins(self, condition: Condition) -> Iterator[Condition]:
        """Yield a condition with each id, severity and mute that the release has for it. None if it has no other."""
        if condition.cause:
            yield from (self._of_cause(condition, cause) for cause in self._causes.get(condition.id, ()))
        elif self._is_first:
            yield from self._of_finding(condition)
        elif condition.kind == _CONTROLLER and self.release != PREVIOUS:  # 0.4 does not tell NVMe/FC apart
            nodes = tuple(node for alike in self._conditions if alike.kind == _CONTROLLER for node in alike.nodes)
            if nodes[1:] and condition.id != f"{_CONTROLLER}:cluster":
                yield replace(condition, id=f"{_CONTROLLER}:cluster", nodes=nodes)

    def _of_finding(self, condition: Condition) -> Iterator[Condition]:
        """Yield the twins in 0.3."""
        code, columns = condition.kind, self._examined.columns
        if code == _CONTROLLER:
            for node in condition.nodes:
                own = replace(condition, title=title(code, (), [node])) if condition.nodes[1:] else condition
                yield self._of_node(own, f"{code}:{node}", code, node)
        elif code == "luns-non-optimal" and len(condition.luns) <= _LUNS_ALONE:
            by_lun = defaultdict[str, list[str]](list)
            for cell in (cell for cell in self._examined.broken if cell.code == code):
                by_lun[cell.wwid].append(cell.node)
            for wwid in condition.luns:
                nodes = tuple(by_lun[wwid])
                text = title(code, [self._examined.labels.get(wwid, wwid)], nodes)
                yield replace(condition, id=f"{code}:{wwid}", title=text, nodes=nodes, luns=(wwid,))
        elif code in ("luns-without-map", "daemon-not-running"):  # without multipathd, it knows nothing of LUNs
            stopped = [node for node in condition.nodes if node in columns and columns[node].daemon != Daemon.RUNNING]
            for node in (node for node in stopped if columns[node].had):
                warning = replace(condition, severity="warning")
                yield self._of_node(warning, f"daemon:{node}", "daemon-not-running", node)
            if cells := [(wwid, node) for wwid in condition.luns for node in condition.nodes if node not in stopped]:
                mutes = [mute for mute in self._examined.mutes if mute.finding == "luns-missing"]
                is_muted = all(any(mute.covers_lun(*cell) for mute in mutes) for cell in cells)
                yield replace(condition, id=f"luns-missing:{condition.id.partition(':')[2]}", muted=is_muted)
        elif code in _NEVER_ACCEPTED:
            yield condition

    def _of_node(self, condition: Condition, name: str, code: str, node: str) -> Condition:
        covering = (mute for mute in self._examined.mutes if mute.covers(code, node, (node,)))
        is_muted = any(mute.accepts(condition.severity, [node], ()) for mute in covering)
        return replace(condition, id=name, nodes=(node,), muted=is_muted)

    def _of_cause(self, condition: Condition, cause: CauseEntry) -> Condition:
        about = code_of(cause), subject_of(cause), cause.luns, cause.nodes
        covering = (mute for mute in self._examined.mutes if mute.covers_cause(*about))
        is_muted = any(mute.accepts(cause.severity, cause.nodes, cause.luns) for mute in covering)
        twin = replace(condition, id=cause.id, severity=cause.severity, nodes=cause.nodes, muted=is_muted)
        return replace(twin, kind=cause.kind) if self.release == PREVIOUS else twin

    @cached_property
    def _causes(self) -> dict[str, list[CauseEntry]]:
        """By id, the causes that it finds instead."""
        misses_cause = any(map(self._misses, self._conditions))
        may_blame_less = self._fabric.unknown and self._examined.causes_of("part-down")
        if not (misses_cause or may_blame_less or any(map(_may_blame_array, self._conditions))):
            return {}
        graph, now = self._fabric.graph(self._fabric.stored_notes), self._examined.now
        seen = self._as_seen(graph)
        ours, theirs = ({cause.id: cause for cause in causes(of, now)} for of in (graph, seen))
        if not misses_cause and ours.keys() == theirs.keys():
            return {}
        told = {entry.id: entry for entry in entries(Seen(tuple(theirs.values())), seen, self._fabric.names, now)}
        others = [cause for name, cause in theirs.items() if name not in ours and told[name].severity != "info"]
        found = {}
        for name, own in ours.items():
            is_unsteady = own.state == "unsteady"
            if name not in told:
                through = graph.held_up_by(own.through) if own.hangs else own.through
                alike = (old for old in others if (old.state == "unsteady") == is_unsteady)
                found[name] = [told[old.id] for old in alike if old.through & through]
            elif misses_cause and not is_unsteady:  # it can rate the others in another way
                found[name] = [told[name]]
        return found

    def _misses(self, condition: Condition) -> bool:
        """Return whether it lacks this kind of cause. Stalls came with 0.5, and missing logins with 0.4."""
        if self.release == PREVIOUS:
            return False
        return mode_of(condition.id) is Mode.STALLED or (self._is_first and condition.kind == LOGIN)

    def _as_seen(self, graph: Graph) -> Graph:
        seen = replace(graph, stuck=(), knows_own_links=False, uses_last_reports=False)
        if self.release != PREVIOUS:
            seen = replace(seen, stalled=0, silent=0, waiting={})
        if self._is_first:
            seen = replace(seen, left_out={}, luns=tuple(replace(group, untried=0) for group in graph.luns))
        return seen


def _may_blame_array(condition: Condition) -> bool:
    """Return whether releases up to 0.5 may find the cause at an array: for a stuck LUN, or a node's lost links."""
    return condition.kind in AT_NODE or mode_of(condition.id) is Mode.STALLED
