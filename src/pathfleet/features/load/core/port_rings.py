"""A day of I/O samples for each port of a node, in rings of a fixed size."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

from pathfleet.core.report.fabric import Pair
from pathfleet.core.traffic.rates import Rates, together
from pathfleet.features.load.core.port_history import (
    SCALES,
    NodeIoHistory,
    PortState,
    RecordedPort,
    Side,
    Span,
    joint_state,
)
from pathfleet.features.load.core.ring import RingFile, RingType

#: A port takes 11.7 kB. With these limits, the file and the copy that replaces it fit into 5 MiB.
PORT_LIMITS: Final[Mapping[Side, int]] = {"initiator": 64, "target": 128}
_BEST_FIRST: Final[tuple[PortState | None, ...]] = (None, "up", "degraded", "down")
_Ports = dict[tuple[Side, str], bytearray]


class _Slot(NamedTuple):
    """The sums of the samples in one interval. `state` is a place in `_BEST_FIRST`."""

    state: int = 0
    samples: float = 0
    iops: float = 0
    read_bytes: float = 0
    write_bytes: float = 0
    weighted_ms: float = 0

    def plus(self, rates: Rates | None, state: PortState | None) -> _Slot:
        worst = max(self.state, _BEST_FIRST.index(state))
        if rates is None:
            return self._replace(state=worst)
        return _Slot(
            worst,
            self.samples + 1,
            self.iops + rates.iops,
            self.read_bytes + rates.read_bytes,
            self.write_bytes + rates.write_bytes,
            self.weighted_ms + rates.iops * (rates.latency_ms or 0),
        )

    def mean(self) -> Rates | None:
        if not self.samples:
            return None
        return Rates(
            round(self.iops / self.samples, 3),
            self.read_bytes // self.samples,
            self.write_bytes // self.samples,
            round(self.weighted_ms / self.iops, 3) if self.iops else None,
        )


def _known_slot(state: int = 0, *sums: float) -> _Slot:
    return _Slot(state, *sums) if state < len(_BEST_FIRST) else _Slot()


def _is_whole(ports: _Ports) -> bool:
    return all(len(ring) == _RING.size_bytes for ring in ports.values())


_RING: Final = RingType("B5f", _known_slot)
_FILE: Final = RingFile("pathfleet-io 1", _Ports, _is_whole)


class Rings:
    """The samples of a node, from the `content` of a file if it has one. Raises Malformed.

    `left_out`: the number of ports in the last sample that found no room. `is_simulated`: a demo made them up.
    """

    def __init__(self, content: bytes | None = None) -> None:
        #: The port that was sampled longest ago is first.
        self._ports = {} if content is None else _FILE.decode(content)
        self.left_out = 0
        self.is_simulated = _FILE.is_simulated(content)

    def add(self, now: float, load: Mapping[Pair, Rates], failed: Collection[Pair] = ()) -> None:
        """Add the rates of connections, and those that do not work. Target ports are named without an IQN."""
        connections = defaultdict[tuple[Side, str], list[Pair]](list)
        for pair in sorted({*load, *failed}):
            connections["initiator", pair[0]].append(pair)
            connections["target", pair[1]].append(pair)
        ports = self._with_room_for(connections)
        self._ports, self.left_out = ports, len(connections.keys() - ports.keys())
        for port in connections.keys() & ports.keys():
            rates = together(load.get(pair) for pair in connections[port])
            state = joint_state("down" if pair in failed else "up" for pair in connections[port])
            for span, scale in SCALES.items():
                step = scale.steps(now)[-1]
                slot = _RING.read(ports[port], span, step)
                _RING.write(ports[port], span, step, slot.plus(rates, state))

    def _with_room_for(self, sampled: Collection[tuple[Side, str]]) -> _Ports:
        """Return a new table, because a thread may read the old one. New ports displace only those that are gone."""
        gone = [port for port in self._ports if port not in sampled]
        new = [port for port in sampled if port not in self._ports]
        staying = [port for port in self._ports if port in sampled]
        ports = {}
        for side, limit in PORT_LIMITS.items():
            candidates = [port for port in (*gone, *new, *staying) if port[0] == side]
            for port in candidates[-limit:]:
                ports[port] = self._ports.get(port) or _RING.new()
        return ports

    def history(self, span: Span, now: float) -> NodeIoHistory:
        """Return the ports that have samples in the span up to now."""
        scale = SCALES[span]
        steps = scale.steps(now)
        ports = []
        for (side, address), ring in self._ports.items():
            slots = [_RING.read(ring, span, step) for step in steps]
            states = tuple(_BEST_FIRST[slot.state] for slot in slots)
            if any(states):
                ports.append(RecordedPort(side, address, tuple(slot.mean() for slot in slots), states))
        return NodeIoHistory(steps[0] * scale.interval, scale.interval, tuple(ports), simulated=self.is_simulated)

    def content(self) -> bytes:
        """Return the content of the file."""
        return _FILE.encode(self._ports, is_simulated=self.is_simulated)
