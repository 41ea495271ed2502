"""The released names of `core.fabric.watch`."""

from pathfleet.core._fabric.causes.settling import SETTLE_SECONDS, SETTLE_UNTOLD_SECONDS
from pathfleet.core._fabric.causes.watch import Seen, follow
from pathfleet.core._fabric.model.graph import Graph
from pathfleet.core._fabric.report import UNTOLD

__all__ = ["SETTLE_SECONDS", "SETTLE_UNTOLD_SECONDS", "Seen", "follow", "is_settled"]


def is_settled(seen: Seen, graph: Graph, now: float) -> bool:
    """Return whether no cause in the whole SAN has changed lately. `Seen.unsettled` judges single causes."""
    needs_path_checker = any(connection.session == UNTOLD for connection in graph.connections)
    quiet_seconds = SETTLE_UNTOLD_SECONDS if needs_path_checker else SETTLE_SECONDS
    return now - seen.changed_at >= quiet_seconds
