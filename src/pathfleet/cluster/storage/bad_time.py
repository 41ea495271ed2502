"""Why this is a bad time for a change: open maintenance windows, and LUNs that lack paths."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import chain

from msgspec import Struct

from pathfleet.cluster.view import live
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.view.view import View
from pathfleet.store import Store


class BadTime(Struct, frozen=True):
    """`warnings` has one line or none. `reasons` has each of its facts alone, because any one can begin or end."""

    warnings: tuple[str, ...] = ()
    reasons: tuple[str, ...] = ()


async def cautions(store: Store, wwid: str | None = None) -> BadTime:
    """Return what speaks against a change now. `wwid`: the only LUN that it touches. Raises StoreError."""
    return cautions_in((await live.look(store)).view, wwid)


def cautions_in(view: View, wwid: str | None = None) -> BadTime:
    """Return the same as `cautions` for a view that is read already."""
    clauses = dict((*_windows(view), *_luns(view, wwid)))
    if not clauses:
        return BadTime()
    return BadTime(("; ".join(clauses),), tuple(chain.from_iterable(clauses.values())))


def _windows(view: View) -> Iterator[tuple[str, list[str]]]:
    if view.fabric.windows_trouble:
        doubt = "it is not known whether a maintenance window is open"
        yield f"{doubt}: {view.fabric.windows_trouble}", [doubt]
    elif windows := view.fabric.planned.windows:
        subjects = [f"{window.subject} (window {window.id})" for window in windows]
        yield f"in maintenance: {some(subjects)}", [f"in maintenance: {subject}" for subject in subjects]


def _luns(view: View, only: str | None) -> Iterator[tuple[str, list[str]]]:
    noticed = view.noticed
    cells = [
        (node, wwid, cell)
        for node, of_node in noticed.cells.items()
        for wwid, cell in of_node.items()
        if only in (None, wwid)
    ]
    if lacking := [(node, view.matrix.labels.get(wwid, wwid)) for node, wwid, cell in cells if _lacks_paths(cell)]:
        nodes, luns = (in_order({*names}) for names in zip(*lacking, strict=True))
        reasons = [f"paths are down on {node}" for node in nodes] + [f"paths are down for {lun}" for lun in luns]
        yield f"paths are down for {some(luns)} on {some(nodes)}", reasons
    # each change names the nodes that are offline itself
    unknown = {node for node, _, cell in cells if cell.state is State.UNKNOWN and view.online.get(node) is not False}
    if unknown:
        nodes = in_order(unknown)
        yield f"the paths of {some(nodes)} are not known", [f"the paths of {node} are not known" for node in nodes]


def _lacks_paths(cell: Cell) -> bool:
    # a LUN that was just allowed is missing too, but never had a map
    return cell.state in (State.DEGRADED, State.FAILED) or (cell.state is State.MISSING and cell.since is not None)
