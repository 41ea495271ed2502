"""Decide whether a cause is only the end of arrays that no node needs."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence

from pathfleet.core.fabric.model.graph import Part, union
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.fabric import UP, portal_of
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed


def arrays_down(cause: CauseEntry, san: Fabric) -> list[Part]:
    """Return the arrays behind a cause, if it stands for all their connections and none works.

    Hosts can blame another component for that, such as the only target port or a network of its own.
    """
    part = san.parts.get(cause.id)
    if part is None or cause.state == "unsteady":
        return []
    arrays = [array for array in san.parts.values() if array.kind == "array" and array.through & part.through]
    is_whole = union(array.through for array in arrays) == part.through
    reported = (connection for connection in san.connections(arrays) if connection.node not in san.unknown)
    return arrays if is_whole and all(connection.session != UP for connection in reported) else []


def ports_by_node(arrays: Sequence[Part], san: Fabric) -> dict[str, tuple[str, ...]]:
    """Return the addresses of the target ports to which each node has a connection."""
    ports = defaultdict[str, set[str]](set)
    for connection in san.connections(arrays):
        ports[connection.node].add(portal_of(connection.target))
    return {node: tuple(sorted(ports[node])) for node in in_order(ports)}


def possible_uses(arrays: Sequence[Part], cause: CauseEntry, san: Fabric) -> Iterator[str]:
    """Yield why a node may still use a LUN of these arrays."""
    for array in arrays:
        if luns := san.luns_through(array):
            wwids = set[str]().union(*luns.values())
            yield (
                f"{san.title(array)} still has LUNs on {listed(in_order(luns))}: {san.names.luns(wwids)};"
                " retire them first with `pathfleet storage retire WWID`"
            )
    if san.unknown:  # a LUN can have come after the last report
        yield f"{listed(san.unknown)} may still use a LUN of it: {'; '.join(san.why_unknown(san.unknown))}"
    if cause.nodes:
        yield f"disks without a map or LUNs with unknown paths on {listed(cause.nodes)} may be on it"
