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
    reasons_by_clause = dict((*_open_windows(view), *_troubled_paths(view, wwid)))
    if not reasons_by_clause:
        return BadTime()
    reasons = tuple(chain.from_iterable(reasons_by_clause.values()))
    return BadTime(warnings=("; ".join(reasons_by_clause),), reasons=reasons)


def _open_windows(view: View) -> Iterator[tuple[str, list[str]]]:
    """Yield the clause of the warning about maintenance, with a reason for each window."""
    if view.fabric.windows_trouble:
        doubt = "it is not known whether a maintenance window is open"
        yield f"{doubt}: {view.fabric.windows_trouble}", [doubt]
    elif windows := view.fabric.planned.windows:
        subjects = [f"{window.subject} (window {window.id})" for window in windows]
        yield f"in maintenance: {some(subjects)}", [f"in maintenance: {subject}" for subject in subjects]


def _troubled_paths(view: View, only_wwid: str | None) -> Iterator[tuple[str, list[str]]]:
    """Yield the clauses of the warning about failed and unknown paths, with a reason for each node and LUN."""
    degraded_nodes, degraded_luns, unknown_nodes = set(), set(), set()
    for node, cells in view.noticed.cells.items():
        for wwid, cell in cells.items():
            if only_wwid not in (None, wwid):
                continue
            if _lacks_paths(cell):
                degraded_nodes.add(node)
                degraded_luns.add(view.matrix.labels.get(wwid, wwid))
            # an offline node is no reason here, because the plan of each change names it anyway
            elif cell.state is State.UNKNOWN and view.online.get(node) is not False:
                unknown_nodes.add(node)
    if degraded_nodes:
        nodes = in_order(degraded_nodes)
        luns = in_order(degraded_luns)
        reasons = [f"paths are down on {node}" for node in nodes] + [f"paths are down for {lun}" for lun in luns]
        yield f"paths are down for {some(luns)} on {some(nodes)}", reasons
    if nodes := in_order(unknown_nodes):
        yield f"the paths of {some(nodes)} are not known", [f"the paths of {node} are not known" for node in nodes]


def _lacks_paths(cell: Cell) -> bool:
    """Return whether a LUN has lost some or all paths on a node, or a map that it had before."""
    # a LUN that was just allowed is missing too, but never had a map
    return cell.state in (State.DEGRADED, State.FAILED) or (cell.state is State.MISSING and cell.since is not None)
