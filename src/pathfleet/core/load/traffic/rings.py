"""A day of I/O samples for each port of a node, in rings of a fixed size.

Each slot has the number of its interval. So nothing needs to expire, and a wrong clock costs only the slots that are
written while it is wrong.
"""

from __future__ import annotations

import struct
import zlib
from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final, NamedTuple

import msgspec

from pathfleet.core.load.traffic.history import SCALES, NodeIoHistory, PortState, RecordedPort, Side, Span, joint_state
from pathfleet.core.load.traffic.rates import Rates, together
from pathfleet.core.report.fabric import Pair
from pathfleet.errors import Malformed

#: A port takes 11.7 kB. With these limits, the file and the copy that replaces it fit into 5 MiB.
PORT_LIMITS: Final[Mapping[Side, int]] = {"initiator": 64, "target": 128}
_BYTES_LIMIT: Final = 5 * 2**20 // 2
#: Other scales or slots need a new version.
_HEADER: Final = b"pathfleet-io 1\n"
_SIMULATED_HEADER: Final = b"pathfleet-io 1 simulated\n"
_SLOT: Final = struct.Struct("<iB5f")
_FIRST_SLOT: Final = {"hour": 0, "day": SCALES["hour"].points}
_PORT_BYTES: Final = _SLOT.size * sum(scale.points for scale in SCALES.values())
_BEST_FIRST: Final[tuple[PortState | None, ...]] = (None, "up", "degraded", "down")
_DECODER: Final = msgspec.msgpack.Decoder(dict[tuple[Side, str], bytearray])


class _Slot(NamedTuple):
    """The sums of the samples in one interval. `state` is a place in `_BEST_FIRST`."""

    step: int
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
            self.step,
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


class Rings:
    """The samples of a node, from the `content` of a file if it has one. Raises Malformed.

    `left_out`: the number of ports in the last sample that found no room. `is_simulated`: a demo made them up.
    """

    def __init__(self, content: bytes | None = None) -> None:
        #: The port that was sampled longest ago is first.
        self._ports = {} if content is None else _decode(content)
        self.left_out = 0
        self.is_simulated = content is not None and content.startswith(_SIMULATED_HEADER)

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
                slot = _read(ports[port], span, scale.steps(now)[-1])
                _SLOT.pack_into(ports[port], _offset(span, slot.step), *slot.plus(rates, state))

    def _with_room_for(self, sampled: Collection[tuple[Side, str]]) -> dict[tuple[Side, str], bytearray]:
        """Return a new table, because a thread may read the old one. New ports displace only those that are gone."""
        gone = [port for port in self._ports if port not in sampled]
        new = [port for port in sampled if port not in self._ports]
        staying = [port for port in self._ports if port in sampled]
        ports = {}
        for side, limit in PORT_LIMITS.items():
            candidates = [port for port in (*gone, *new, *staying) if port[0] == side]
            for port in candidates[-limit:]:
                ports[port] = self._ports.get(port) or bytearray(_PORT_BYTES)
        return ports

    def history(self, span: Span, now: float) -> NodeIoHistory:
        """Return the ports that have samples in the span up to now."""
        scale = SCALES[span]
        steps = scale.steps(now)
        ports = []
        for (side, address), ring in self._ports.items():
            slots = [_read(ring, span, step) for step in steps]
            states = tuple(_BEST_FIRST[slot.state] for slot in slots)
            if any(states):
                ports.append(RecordedPort(side, address, tuple(slot.mean() for slot in slots), states))
        return NodeIoHistory(steps[0] * scale.interval, scale.interval, tuple(ports), simulated=self.is_simulated)

    def content(self) -> bytes:
        """Return the content of the file. The compression adds a checksum."""
        header = _SIMULATED_HEADER if self.is_simulated else _HEADER
        return header + zlib.compress(msgspec.msgpack.encode(self._ports), 1)


def _offset(span: Span, step: int) -> int:
    return (_FIRST_SLOT[span] + step % SCALES[span].points) * _SLOT.size


def _read(ring: bytearray, span: Span, step: int) -> _Slot:
    slot = _Slot(*_SLOT.unpack_from(ring, _offset(span, step)))
    return slot if slot.step == step and slot.state < len(_BEST_FIRST) else _Slot(step)


def _decode(content: bytes) -> dict[tuple[Side, str], bytearray]:
    if not content.startswith((_HEADER, _SIMULATED_HEADER)):
        raise Malformed("the file has an unknown format")
    stream = zlib.decompressobj()
    try:
        ports = _DECODER.decode(stream.decompress(content.partition(b"\n")[2], _BYTES_LIMIT))
    except (zlib.error, msgspec.DecodeError, UnicodeDecodeError) as error:
        raise Malformed(f"the file is damaged: {error}") from error
    if not stream.eof or any(len(ring) != _PORT_BYTES for ring in ports.values()):
        raise Malformed("the file is incomplete")
    return ports
