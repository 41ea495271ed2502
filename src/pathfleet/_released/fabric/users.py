"""The released names of `core.fabric.users`."""

from collections.abc import Iterator

from pathfleet.core._fabric.causes.effects import Affected, lun_fates
from pathfleet.core._fabric.causes.users import (
    LISTED,
    AffectedUser,
    Blocked,
    Blocking,
    Destinations,
    Fate,
    GuestState,
    Hit,
    affected_users,
    by_name,
    caveats,
    incomplete,
    named,
    sentences,
    summary,
    used_by,
)
from pathfleet.core._fabric.model.graph import Graph
from pathfleet.core._problems.older import without_users

__all__ = [
    "LISTED",
    "AffectedUser",
    "Blocked",
    "Blocking",
    "Destinations",
    "Fate",
    "GuestState",
    "Hit",
    "affected_users",
    "by_name",
    "caveats",
    "hits_of",
    "incomplete",
    "named",
    "sentences",
    "summary",
    "used_by",
    "without_users",
]


def hits_of(found: Affected, graph: Graph, *, is_unsteady: bool) -> Iterator[Hit]:
    """Yield what a cause does to LUNs."""
    return lun_fates(found, graph, is_unsteady=is_unsteady)
