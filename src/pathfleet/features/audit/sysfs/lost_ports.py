"""The Fibre Channel target ports that a node has lost since its boot. The kernel keeps their names, but no LUNs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator

from pathfleet.core.doctor.problems.examined import LostPort
from pathfleet.core.fabric.observation import Known, Session
from pathfleet.core.maps.health import ends_of
from pathfleet.core.report.fabric import DOWN, UP, Initiator, Pair
from pathfleet.features.audit.bundle.model import Capture, paths


class LostPorts:
    """What all captures show about the ports that some have lost."""

    def __init__(self, captures: Collection[Capture]) -> None:
        wanted = {each.target.name for capture in captures for each in capture.lost}
        #: By target port: its LUNs, and its sessions with their nodes.
        self._luns = defaultdict[str | None, set[str]](set)
        self._sessions = defaultdict[str, list[tuple[str, Session]]](list)
        for capture in captures if wanted else ():
            for session in capture.sessions:
                self._sessions[session.target.name].append((capture.node, session))
            for map_ in capture.maps:
                for target in wanted.intersection(ends_of(path, capture.ports)[1] for path in paths(map_)):
                    self._luns[target].add(map_.uuid)

    def known(self, capture: Capture) -> Known:
        """Return the lost connections of a node. Assume that each had the LUNs that captures show at its target."""
        luns = defaultdict[str, frozenset[Pair]](frozenset)
        for lost in capture.lost:
            if not any(_are_apart(lost.initiator, each.initiator) for _, each in self._sessions[lost.target.name]):
                for wwid in self._luns[lost.target.name]:
                    luns[wwid] |= {lost.pair}
        return Known({each.initiator.name: each.initiator for each in capture.lost}, {}, dict(luns))

    def of(self, capture: Capture) -> Iterator[LostPort]:
        """Yield the losses of a node, except ports that it reaches again after cables were moved."""
        ports = (*capture.idle, *(each.initiator for each in capture.sessions))
        unlinked = {port.name for port in ports if port.link == DOWN}
        hosts = {port.name: port.host for port in ports}
        for lost in capture.lost:
            near, far = lost.initiator, lost.target.name
            reaching = [(node, each.initiator) for node, each in self._sessions[far] if each.state == UP]
            own = [port for node, port in reaching if node == capture.node]
            if not any(_are_apart(near, port) for port in own):
                name = near.parent if near.parent in unlinked else near.name
                yield LostPort(name, far, name in unlinked, () if own else tuple(dict(reaching)), hosts.get(name))


def _are_apart(near: Initiator, other: Initiator) -> bool:
    """Return whether a target port that `other` reaches is cabled so that `near` cannot reach it."""
    return bool(other.direct or (near.link == UP and near.fabric and other.fabric not in (None, near.fabric)))
