"""What a typed name stands for, and which nodes have its figures."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from contextlib import suppress
from typing import Literal, NamedTuple

from pathfleet.core.text import typed_names
from pathfleet.core.use.guests.located import Located, Whereabouts
from pathfleet.core.view.lun_status import wwid_named
from pathfleet.core.view.luns.health import storage_health
from pathfleet.core.view.view import View
from pathfleet.errors import NotFound
from pathfleet.features.load.core.node_load import NodeLoad


class Selection(NamedTuple):
    """The `guests` with a name, or some LUNs. `wwids`: None for all. `nodes`: those whose I/O counts, None for all."""

    subject: Literal["cluster", "guest", "lun", "storage", "component"]
    guests: tuple[Located, ...] = ()
    wwids: frozenset[str] | None = None
    nodes: frozenset[str] | None = None

    def has_lun(self, wwid: str) -> bool:
        """Return whether a LUN is selected."""
        return self.wwids is None or wwid in self.wwids


def select(view: View, name: str | None, now: float) -> Selection:
    """Return the storage, guest, component or LUN with a name. Raises NotFound, and BadRequest for several LUNs."""
    if name is None:
        return Selection("cluster")
    if storage := storage_health(view, name, now):
        wwids = frozenset(storage.luns)
        return Selection("lun" if len(wwids) == 1 else "storage", wwids=wwids)
    known = dict(view.known_luns())
    if guests := guests_named(view, name):
        return of_guests(guests)
    if name not in known:  # a failed search among the components is slow
        with suppress(NotFound):
            return _through_components(view, name)
    wwid = wwid_named(view, name)
    if wwid not in known:
        hint = typed_names.lun_hint(name.strip()[:127], [*known.items(), *view.matrix.labels.items()])
        raise NotFound(f"no guest, LUN, storage, node or component is called {name.strip()[:127]!r}{hint}")
    return Selection("lun", wwids=frozenset([wwid]))


def guests_named(view: View, name: str) -> tuple[Located, ...]:
    """Return the guests with a typed name or ID."""
    everyone = Whereabouts(view.matrix.columns, view.fabric.stopped).everywhere()
    return tuple(guest for guest in everyone if guest.is_called(name))


def of_guests(guests: tuple[Located, ...]) -> Selection:
    """Return the selection of some guests with their LUNs."""
    return Selection("guest", guests, frozenset[str]().union(*(guest.luns for guest in guests)))


def nodes_with_unlisted_users(view: View) -> set[str]:
    """Return the nodes whose report had no room for all their guests and other users."""
    reports = {node: column.published.users for node, column in view.matrix.columns.items()}
    return {node for node, report in reports.items() if report and report.cut}


def measured_guests_named(loads: Mapping[str, NodeLoad], name: str) -> tuple[Located, ...]:
    """Return the guests with a typed name or ID among those that nodes measure."""
    everyone = (
        Located(guest.name, node, "running", frozenset(guest.luns))
        for node, load in loads.items()
        for guest in load.guests
    )
    return tuple(guest for guest in everyone if guest.is_called(name))


def _through_components(view: View, name: str) -> Selection:
    parts = view.fabric.named(name)
    if all(part.kind == "node" for part in parts):
        return Selection("component", nodes=frozenset(part.name for part in parts))
    luns_by_node = [view.fabric.luns_through(part) for part in parts]
    wwids = frozenset[str]().union(*(luns for by_node in luns_by_node for luns in by_node.values()))
    return Selection("component", wwids=wwids, nodes=frozenset[str]().union(*luns_by_node))


def nodes_to_ask(view: View, selection: Selection) -> set[str]:
    """Return the nodes of a selection. For a diagnosis, any node that uses the same array can be the cause."""
    if selection.nodes is not None:
        return set(selection.nodes)
    if selection.wwids is None:
        return set(view.matrix.columns)
    arrays = view.fabric.lun_arrays()
    wanted = {arrays[wwid] for wwid in selection.wwids if wwid in arrays}
    wwids = selection.wwids.union(wwid for wwid, array in arrays.items() if array in wanted)
    return nodes_with(view, wwids) | {guest.node for guest in selection.guests if guest.state != "stopped"}


def nodes_with(view: View, wwids: Iterable[str]) -> set[str]:
    """Return the nodes that have one of these LUNs, or whose LUNs are unknown."""
    wanted = frozenset(wwids)
    columns = view.matrix.columns.items()
    return {node for node, column in columns if column.doubt or not wanted.isdisjoint(column.maps)}
