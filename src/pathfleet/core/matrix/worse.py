"""Find what got worse in a cluster between two matrices."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from pathfleet.core.maps.health import rank
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.matrix import Cell, Document, State

_STOPPED = (Daemon.NOT_RUNNING, Daemon.NOT_RESPONDING)


def worse(
    before: Document,
    now: Document,
    *,
    without: Collection[str] = (),
    planned: Collection[tuple[str, str]] = (),
    away: Collection[str] = (),
) -> Iterator[str]:
    """Yield each map and each multipathd that got worse.

    `without`: LUNs that may disappear. Maintenance explains the `planned` cells (node and WWID) and the nodes `away`.
    """
    daemons = {node.node: node.daemon for node in before.nodes if node.node not in away}
    for node in now.nodes:
        if node.online and node.daemon in _STOPPED and daemons.get(node.node) not in (None, *_STOPPED):
            yield f"node {node.node}: multipathd is {node.daemon}"
    known = {lun.wwid: lun.nodes for lun in now.luns}
    reported = {node.node for node in now.nodes if node.state is not State.UNKNOWN}
    for lun in before.luns:
        for name, cell in lun.nodes.items() if lun.wwid not in without else ():
            later = known.get(lun.wwid, {}).get(name)
            is_judged = name not in away and (name, lun.wwid) not in planned and (later or name in reported)
            if is_judged and (why := _worse(cell, later)):
                yield f"node {name}: {lun.label} {why}"


def _worse(before: Cell, now: Cell | None) -> str | None:
    """Return the problem if a map got worse, else None. An unknown map did not, because its node has the reason."""
    state = now.state if now else State.MISSING
    if State.UNKNOWN in (state, before.state):
        return None
    if rank(state) < rank(before.state):
        return f"is {state}"
    paths = [cell.paths_active or 0 for cell in (before, now) if cell]
    # the kernel removes lost paths, and then all of the others can be usable
    return f"has {paths[1]} usable paths instead of {paths[0]}" if len(paths) > 1 and paths[1] < paths[0] else None
