"""The load of a guest or LUN over an hour or a day. Each node has the samples of the I/O that it did."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from msgspec import Struct

from pathfleet.core.text.typed_names import in_order
from pathfleet.features.load.core.document import Figures, figures_of
from pathfleet.features.load.core.flows import io_sum, wait_ms
from pathfleet.features.load.core.port_history import Scale, aligned
from pathfleet.features.load.core.rings import Kind, Point


class NodeLoadHistory(Struct, frozen=True, rename="kebab"):
    """The points of a guest or LUN on one node from `start`, in epoch seconds. They are null without a sample.

    `has-series`: it has had I/O there. `warning`: why samples are missing or can get lost.
    """

    start: int
    points: tuple[Point | None, ...]
    has_series: bool
    warning: str | None = None
    simulated: bool = False


class LoadHistory(Struct, frozen=True, rename="kebab"):
    """The load of a guest or LUN from `start`, in epoch seconds, with a point every `interval` seconds.

    `series`: the sum of all nodes, null where it is unknown. `nodes`: for each point, the node with the most I/O.
    `silent`: by node, why its I/O is missing. `warnings`: by node, why some samples are missing or can get lost.
    `simulated`: the samples include the past with which a demo starts.
    """

    start: int
    interval: int
    series: tuple[Figures | None, ...]
    nodes: tuple[str | None, ...]
    silent: Mapping[str, str]
    warnings: Mapping[str, str]
    simulated: bool = False


def merged(
    kind: Kind,
    histories: Mapping[str, NodeLoadHistory],
    silent: Mapping[str, str],
    *,
    present_on: Collection[str],
    start: int,
    scale: Scale,
) -> LoadHistory:
    """Return the sum of all nodes. Those that have the guest or LUN now are `present_on`, and count even if idle."""
    counting = {node: past for node, past in histories.items() if past.has_series or node in present_on}
    columns = {node: aligned(past.points, past.start, start, scale) for node, past in counting.items()}
    columns |= {node: (None,) * scale.points for node in silent if node in present_on}
    rows = [{node: points[place] for node, points in columns.items()} for place in range(scale.points)]
    return LoadHistory(
        start,
        scale.interval,
        series=tuple(_sum(kind, [*row.values()]) for row in rows),
        nodes=tuple(map(_busiest_node, rows)),
        silent=silent,
        warnings={node: warning for node in in_order(histories) if (warning := histories[node].warning)},
        simulated=any(past.simulated for past in counting.values()),
    )


def _sum(kind: Kind, points: Sequence[Point | None]) -> Figures | None:
    known = [point for point in points if point]
    io = io_sum(point.io for point in known)
    if not io.both.iops and (not known or len(known) < len(points)):  # all I/O may have been on the unknown node
        return None
    at_paths = io_sum(point.at_paths for point in known)
    return figures_of(io, wait_ms(io.both, at_paths.both) if kind == "lun" else None)


def _busiest_node(points: Mapping[str, Point | None]) -> str | None:
    iops = {node: point.io.both.iops for node, point in points.items() if point and point.io.both.iops}
    return max(iops, key=iops.__getitem__, default=None)
