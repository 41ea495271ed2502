"""The I/O of nodes and ports as the API returns it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from itertools import zip_longest
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.parts import Connection
from pathfleet.core.maps.timers import Stall
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.traffic.rates import Rates, together

#: The seconds between two samples, and the number of them in a series.
INTERVAL: Final = 10
POINTS: Final = 30

Pace = Literal["slow", "lossy", "partly-slow", "even", "not-measured"]
#: The oldest sample first. An unknown one is null.
Series = tuple[Rates | None, ...]


class PathIo(Struct, frozen=True, rename="kebab"):
    """A path with its last rates, null if unknown. `pace` is that of its connection."""

    device: str
    initiator: str | None
    target: str | None
    usable: bool
    rates: Rates | None
    pace: Pace
    initiator_name: str | None = None
    target_name: str | None = None


class LunIo(Struct, frozen=True, rename="kebab"):
    """A LUN on a node, with the I/O of its paths and how long it stalls without them. An admin set `given-name`."""

    node: str
    wwid: str
    name: str
    paths: tuple[PathIo, ...]
    stall: Stall
    given_name: str | None = None
    label: str | None = None


class ConnectionIo(Struct, frozen=True):
    """The I/O between two ports. `pace` compares it with its siblings."""

    initiator: str
    target: str
    pace: Pace
    series: Series


class NodeIo(Struct, frozen=True):
    """The I/O of a node. `errors`: by port, the growth of each counter in ten minutes. Some ports are `lossy`."""

    connections: tuple[ConnectionIo, ...] = ()
    errors: Mapping[str, Mapping[str, int]] = {}
    lossy: tuple[str, ...] = ()
    luns: tuple[LunIo, ...] = ()


class PortIo(Struct, frozen=True):
    """The I/O of a port. `errors`: the growth of each supported counter in ten minutes. `name`: its own one.

    `device`: the SCSI host or the network interfaces of an initiator port.
    `outage`: its state in words, if it is not measured because it is down.
    `label`: its name within its node or `array`.
    """

    id: str
    pace: Pace
    series: Series
    errors: Mapping[str, int]
    name: str | None = None
    device: str | None = None
    outage: str | None = None
    label: str | None = None
    array: str | None = None


class ClusterIo(Struct, frozen=True):
    """The I/O through components, in all and by port. A series has a sample every `interval` seconds, newest last.

    `silent`: by node, why its I/O is missing from the sums.
    """

    interval: int
    series: Series
    ports: tuple[PortIo, ...]
    luns: tuple[LunIo, ...]
    silent: Mapping[str, str]


def combined(
    nodes: Mapping[str, NodeIo], wanted: Iterable[Connection], whole: Collection[str], silent: Mapping[str, str]
) -> ClusterIo:
    """Return the I/O over these connections. Of the `whole` nodes it has all LUNs, also those without named ports."""
    targets = {(each.node, each.initiator, portal_of(each.target)): each.target for each in wanted}
    ports: dict[str, list[tuple[NodeIo, str, ConnectionIo]]] = defaultdict(list)
    series, luns = [], []
    for node in in_order(nodes):
        told = nodes[node]
        for each in told.connections:
            if target := targets.get((node, each.initiator, each.target)):
                ports[f"host-port:{node}/{each.initiator}"].append((told, each.initiator, each))
                ports[f"array-port:{target}"].append((told, each.target, each))
                series.append(each.series)
        for lun in told.luns:
            paths = tuple(path for path in lun.paths if (node, path.initiator, path.target) in targets)
            if paths or node in whole:
                luns.append(lun if node in whole else replace(lun, paths=paths))
    entries = tuple(_port(name, ports[name]) for name in in_order(ports))
    return ClusterIo(INTERVAL, _summed(series), entries, tuple(luns), silent)


def _port(id_: str, over: Sequence[tuple[NodeIo, str, ConnectionIo]]) -> PortIo:
    errors: dict[str, int] = {}
    for told, name, _ in over:  # all nodes get the same notifications about a target port
        errors |= {counter: max(grown, errors.get(counter, 0)) for counter, grown in told.errors.get(name, {}).items()}
    paces = {each.pace for _, _, each in over if each.pace != "even" or _has_io(each.series)} - {"not-measured"}
    pace: Pace = "partly-slow" if len(paces) > 1 else paces.pop() if paces else "not-measured"
    is_lossy = any(name in told.lossy for told, name, _ in over)
    return PortIo(id_, "lossy" if is_lossy else pace, _summed(each.series for _, _, each in over), errors)


def _has_io(series: Series) -> bool:
    """Return whether the last sample has requests. A verdict outlasts the failure of its connection."""
    return any(each and each.iops for each in series[-1:])


def _summed(all_: Iterable[Series]) -> Series:
    return tuple(map(together, zip_longest(*(each[: -POINTS - 1 : -1] for each in all_))))[::-1]
