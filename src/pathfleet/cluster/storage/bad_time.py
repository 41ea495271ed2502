"""Why this is a bad time for a change: open maintenance windows, and LUNs that lack paths."""

from __future__ import annotations

from collections.abc import Iterator

from pathfleet.cluster.view import live
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.view.view import View
from pathfleet.store import Store


async def cautions(store: Store, wwid: str | None = None) -> tuple[str, ...]:
    """Return one line against a change now, or none. `wwid`: the only LUN that it touches. Raises StoreError."""
    return cautions_in((await live.look(store)).view, wwid)


def cautions_in(view: View, wwid: str | None = None) -> tuple[str, ...]:
    """Return the same as `cautions` for a view that is read already."""
    found = [*_windows(view), *_luns(view, wwid)]
    return ("; ".join(found),) if found else ()


def _windows(view: View) -> Iterator[str]:
    if view.fabric.windows_trouble:
        yield f"it is not known whether a maintenance window is open: {view.fabric.windows_trouble}"
    elif windows := view.fabric.planned.windows:
        yield f"in maintenance: {some([f'{each.subject} (window {each.id})' for each in windows])}"


def _luns(view: View, only: str | None) -> Iterator[str]:
    noticed = view.noticed
    cells = [
        (node, wwid, cell)
        for node, of_node in noticed.cells.items()
        for wwid, cell in of_node.items()
        if only in (None, wwid)
    ]
    if lacking := [(node, view.matrix.labels.get(wwid, wwid)) for node, wwid, cell in cells if _lacks_paths(cell)]:
        nodes, luns = (some(in_order({*each})) for each in zip(*lacking, strict=True))
        yield f"paths are down for {luns} on {nodes}"
    # each change names the nodes that are offline itself
    unknown = {node for node, _, cell in cells if cell.state is State.UNKNOWN and view.online.get(node) is not False}
    if unknown:
        yield f"the paths of {some(in_order(unknown))} are not known"


def _lacks_paths(cell: Cell) -> bool:
    # a LUN that was just allowed is missing too, but never had a map
    return cell.state in (State.DEGRADED, State.FAILED) or (cell.state is State.MISSING and cell.since is not None)
