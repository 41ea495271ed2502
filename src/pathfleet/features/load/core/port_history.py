"""The I/O of ports over an hour or a day, as the API returns it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from typing import Final, Literal, TypeVar

from msgspec import Struct

from pathfleet.core.fabric.model.parts import Connection
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.traffic.document import Series
from pathfleet.core.traffic.rates import together

T = TypeVar("T")

Span = Literal["hour", "day"]
Side = Literal["initiator", "target"]
#: Whether all, some or none of the connections of a port work.
PortState = Literal["up", "degraded", "down"]


class Scale(Struct, frozen=True):
    """The time axis of a span: a number of `points`, each for `interval` seconds."""

    interval: int
    points: int

    def steps(self, now: float) -> range:
        """Return the numbers of the intervals up to now, counted from the epoch."""
        end = int(now // self.interval) + 1
        return range(end - self.points, end)


#: Samples are a little more than 10 s apart, so a shorter interval would have false gaps.
SCALES: Final[Mapping[Span, Scale]] = {"hour": Scale(20, 180), "day": Scale(300, 288)}


class RecordedPort(Struct, frozen=True):
    """The mean rates and the worst state of a port in each interval, null where they are unknown."""

    side: Side
    address: str
    series: Series
    states: tuple[PortState | None, ...]


class NodeIoHistory(Struct, frozen=True):
    """The I/O of a node's ports from `start`, in epoch seconds. `warning`: why samples are missing or can get lost.

    `simulated`: the samples include the past with which a demo starts.
    """

    start: int
    interval: int
    ports: tuple[RecordedPort, ...]
    warning: str | None = None
    simulated: bool = False


class PortIoHistory(Struct, frozen=True):
    """The mean rates and the worst state of a port in each interval, null where they are unknown.

    An admin gave the `name`. `device`: the SCSI host or the network interfaces of an initiator port.
    `label`: its name within its node or array.
    """

    id: str
    series: Series
    states: tuple[PortState | None, ...]
    name: str | None = None
    device: str | None = None
    label: str | None = None


class IoHistory(Struct, frozen=True):
    """The I/O of ports from `start`, in epoch seconds, with a point every `interval` seconds.

    `silent`: by node, why its I/O is missing. `warnings`: by node, why some samples are missing or can get lost.
    `simulated`: the samples include the past with which a demo starts.
    """

    start: int
    interval: int
    ports: tuple[PortIoHistory, ...]
    silent: Mapping[str, str]
    warnings: Mapping[str, str]
    simulated: bool = False


def last_latency(history: IoHistory, port_id: str) -> tuple[int, float] | None:
    """Return the time and the milliseconds of the last interval in which a port worked and had I/O."""
    port = next((port for port in history.ports if port.id == port_id), None)
    if port is None:
        return None
    for place in reversed(range(len(port.series))):
        rates = port.series[place]
        if rates and rates.latency_ms is not None and port.states[place] != "down":
            return history.start + place * history.interval, rates.latency_ms
    return None


def joint_state(states: Iterable[PortState | None]) -> PortState | None:
    """Return the state of a port from those of its connections, None if none is known."""
    known = {state for state in states if state}
    if len(known) > 1:
        return "degraded"
    return known.pop() if known else None


def port_ids(wanted: Collection[Connection], all_: Iterable[Connection]) -> dict[tuple[str, Side, str], str]:
    """Return by node, side and address the ids of the ports that this node uses only for wanted connections."""
    ids: dict[tuple[str, Side, str], str] = {}
    for connection in wanted:
        node = connection.node
        ids[node, "initiator", connection.initiator] = f"host-port:{node}/{connection.initiator}"
        ids[node, "target", portal_of(connection.target)] = f"array-port:{connection.target}"
    for other in set(all_).difference(wanted):
        ids.pop((other.node, "initiator", other.initiator), None)
        ids.pop((other.node, "target", portal_of(other.target)), None)
    return ids


def merged(
    nodes: Mapping[str, NodeIoHistory], ids: Mapping[tuple[str, Side, str], str], start: int, scale: Scale
) -> list[PortIoHistory]:
    """Return the ports with these ids on one time axis. A target port has the sum of all nodes."""
    series = defaultdict[str, list[Series]](list)
    states = defaultdict[str, list[Sequence[PortState | None]]](list)
    for node, history in nodes.items():
        for port in history.ports:
            if id_ := ids.get((node, port.side, port.address)):
                series[id_].append(aligned(port.series, history.start, start, scale))
                states[id_].append(aligned(port.states, history.start, start, scale))
    ports = []
    for id_ in in_order(series):
        sums = map(together, zip(*series[id_], strict=True))
        joint_states = map(joint_state, zip(*states[id_], strict=True))
        ports.append(PortIoHistory(id_, tuple(sums), tuple(joint_states)))
    return ports


def aligned(values: Sequence[T | None], own_start: int, start: int, scale: Scale) -> tuple[T | None, ...]:
    """Return the points of a node on a time axis from `start`."""
    ahead = (own_start - start) // scale.interval
    if abs(ahead) > 1:  # its clock differs, but its last point is still the present
        ahead = 0
    return tuple(values[place] if 0 <= place < len(values) else None for place in range(-ahead, scale.points - ahead))
