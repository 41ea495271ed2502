"""Decide whether a node reaches the LUNs of one guest, for the hook that Proxmox VE runs before a start.

A wrong "no" is an outage, so it needs evidence about a LUN that the guest certainly needs.
"""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.fabric.answers import node_lacks
from pathfleet.core.fabric.answers.messages import Lack
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report.report import NO_MAP
from pathfleet.core.use.guests.located import Whereabouts
from pathfleet.core.view.known_node import NodeReadiness
from pathfleet.core.view.view import View


def readiness_for(view: View, node: str, number: str, now: float) -> NodeReadiness:
    """Return whether a node reaches the LUNs of the guest with this ID."""
    san = view.fabric.san_state
    arriving = Whereabouts(view.matrix.columns, view.fabric.stopped).arriving(number, node)
    doubts = node_lacks.doubts(san, node) if arriving else ["Proxmox VE has no guest with this ID"]
    if doubts or arriving is None:
        return NodeReadiness(node, "cannot-tell", tuple(Lack("unknown", text) for text in doubts), guest=number)
    guest, needs = arriving

    lacks = _unusable_luns(view, node, guest.luns | guest.fixed)
    lost = {wwid for wwid in lacks if _is_lost(view, node, wwid)}
    # one LUN of each set is enough
    blocking = {wwid for alternatives in needs if alternatives <= lost for wwid in alternatives}
    if blocking:
        reasons = tuple(lacks[wwid] for wwid in sorted(blocking))
        problems = _problems_about(view, node, blocking, now)
        return NodeReadiness(node, "not-ready", reasons, problems, san.nodes.columns[node].spoke_at, number)
    unsure = [*lacks.values()]
    if guest.is_partial:
        unsure.append(Lack("unknown", "not all its disks can be traced to a LUN"))
    return NodeReadiness(node, "cannot-tell" if unsure else "ready", tuple(unsure), guest=number)


def _unusable_luns(view: View, node: str, wwids: Iterable[str]) -> dict[str, Lack]:
    """Return by WWID why a node is not known to have a usable path to each of these LUNs."""
    lacks = {}
    for wwid in sorted(wwids):
        cell = view.matrix.cell(wwid, node)
        if cell is None or cell.state not in (State.OPTIMAL, State.DEGRADED):
            lun = node_lacks.luns_text(view.fabric.san_state, (wwid,))
            reason = cell.reason if cell else "not mapped"
            lacks[wwid] = Lack("lun", f"{lun}: {reason}", (wwid,))
    return lacks


def _problems_about(view: View, node: str, wwids: set[str], now: float) -> tuple[Problem, ...]:
    """Return the problems that name a node and one of these LUNs."""
    on_node = (problem for problem in view.problems(now) if node in problem.nodes)
    return tuple(problem for problem in on_node if not wwids.isdisjoint(problem.luns))


def _is_lost(view: View, node: str, wwid: str) -> bool:
    """Return whether a LUN has certainly no path on a node, and will not get one by the start of a guest."""
    column, cell = view.matrix.columns[node], view.matrix.cell(wwid, node)
    if cell is None or column.is_booting:
        return False
    if cell.state is not State.MISSING:
        return cell.state is State.FAILED
    storages = view.files.storages.storages.values()
    if any(storage.kind in ("iscsi", "nvmeof") and storage.serves(node) for storage in storages):
        return False  # Proxmox VE logs in and scans only after the hook
    # a guest can run on disks without a map, and reports have those only for a map that the node had
    return wwid in column.had and column.had[wwid].state != NO_MAP
