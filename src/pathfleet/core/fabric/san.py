"""The SAN from the reports of all nodes: its parts, causes of failures, and the impact of maintenance."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.fabric import components, document, watch
from pathfleet.core.fabric.components import FabricDocument
from pathfleet.core.fabric.document import CauseEntry, CausesDocument, NodeTrouble, StoreTrouble
from pathfleet.core.fabric.graph import Graph, Part, Testimony, build
from pathfleet.core.fabric.impact import Impact, answer, impact
from pathfleet.core.fabric.naming import Names
from pathfleet.core.fabric.report import digest, is_same
from pathfleet.core.fabric.successor import successor
from pathfleet.core.fabric.watch import Seen
from pathfleet.core.matrix.column import Column
from pathfleet.core.paths.maps import Daemon
from pathfleet.core.wire import STALE
from pathfleet.errors import NotFound


class Fabric:
    """The parts of the SAN and their causes of trouble, as of the last `follow`."""

    def __init__(self) -> None:
        self._known: dict[str, Testimony] = {}
        self._columns: Mapping[str, Column] = {}
        self._troubles: tuple[StoreTrouble | NodeTrouble, ...] = ()
        self._graph = build(())
        self._seen: Seen | None = None
        self._arrays: Mapping[str, str] = {}
        self._titles: Mapping[str, str] = {}
        #: When the store failed. No cause settles after that.
        self._lost_at: float | None = None

    def follow(
        self, columns: Mapping[str, Column], now: float, *, is_first: bool = False, is_store_lost: bool = False
    ) -> tuple[tuple[str, ...], tuple[str, ...]]:
        """Update the causes from the current columns. Return the titles of causes that began and that ended.

        `is_first`: not all nodes have been read yet, so it is unknown when a cause began. `is_store_lost`: the columns
        are out of date.
        """
        self._lost_at = (self._lost_at or now) if is_store_lost else None
        known = {name: found for name, column in columns.items() if (found := self._testimony(column, now))}
        troubles = tuple(_troubles(columns.values(), is_store_lost=is_store_lost))
        self._columns = columns
        if self._seen and troubles == self._troubles and _same(known, self._known):
            return (), ()
        self._known, self._troubles, before = known, troubles, self._titles
        self._graph = build(known.values())
        self._seen = watch.follow(
            None if is_first else self._seen, self._graph, now, [trouble.id for trouble in troubles]
        )
        self._titles = {cause.id: cause.title for cause in self.causes(now).causes}
        return _without(self._titles, before), _without(before, self._titles)

    def _testimony(self, column: Column, now: float) -> Testimony | None:
        """Return the published connections of a node, None if it has none.

        Report and connections are two values, written one after the other. Until they fit, the last pair stands.
        """
        found, before = column.published.fabric, self._known.get(column.node)
        if found is None:
            return None
        current = bool(column.online) and not column.is_unheard and abs(now - found.time) <= STALE
        if before and before.wwids is not None and before.current == current and is_same(before.report, found):
            return before
        wwids = tuple(sorted({*column.maps, *column.had})) if found.luns else ()
        if found.of == digest(wwids):  # without multipathd there are ports and sessions only
            return Testimony(column.node, found, wwids, current)
        if before and before.wwids is not None:
            made = Testimony(column.node, before.report, before.wwids, current)
        else:
            made = Testimony(column.node, found, None, current)
        return before if before == made else made

    def causes(self, now: float) -> CausesDocument:
        """Return the current causes, the worst first."""
        seen = self._seen or Seen()
        others = [_entry(trouble, seen.since.get(trouble.id)) for trouble in self._troubles]
        found = document.entries(seen, self._graph, self.names, self._lost_at or now)
        order = ("error", "warning", "info")
        return CausesDocument(
            tuple(sorted((*found, *others), key=lambda cause: order.index(cause.severity))), self.unknown
        )

    def recall(self, followed: Iterable[CauseEntry]) -> None:
        """Take from causes that an agent has followed when each began, and whether they have settled."""
        if self._seen:
            known = {cause.id: cause for cause in followed}
            since = {name: known[name].since if name in known else None for name in self._seen.since}
            is_settled = all(cause.id in known and known[cause.id].settled for cause in self._seen.causes)
            self._seen = replace(self._seen, since=since, changed_at=0.0 if is_settled else self._seen.changed_at)

    def successor(self, former: str) -> str | None:
        """Return the successor of a former cause, as `core.fabric.successor` does."""
        return successor(former, self._seen.causes if self._seen else (), self._graph)

    def document(self, *, with_answers: bool = False) -> FabricDocument:
        """Return all parts with their states, and on request whether each can be taken out alone."""
        seen = self._seen or Seen()
        found = components.fabric(self._graph, seen.causes, self.names, self.unknown)
        if not with_answers:
            return found
        parts = (part for part in self._graph.parts.values() if part.kind not in ("connection", "access"))
        answers = {part.id: answer(self._graph, part, found.unknown) for part in parts}
        return replace(found, answers=answers)

    def impact(self, components: Iterable[str]) -> Impact:
        """Return the effect of taking out these parts. Raises NotFound for an unknown part."""
        parts = [self._part(name) for name in components]
        return impact(self._graph, parts, self._seen.causes if self._seen else (), self.unknown)

    def _part(self, name: str) -> Part:
        """Return a part by its id, or by the name of a port."""
        if name in self._graph.parts:
            return self._graph.parts[name]
        ports = [part for part in self._graph.parts.values() if part.kind in _NAMED and part.name == name]
        if len(ports) == 1:
            return ports[0]
        if ports:
            raise NotFound(f"{name!r} names {len(ports)} parts: use one of {', '.join(part.id for part in ports)}")
        raise NotFound(f"the SAN has no part {name!r}: `pathfleet impact` lists all parts")

    @property
    def parts(self) -> Mapping[str, Part]:
        """All parts by id."""
        return self._graph.parts

    @property
    def unknown(self) -> tuple[str, ...]:
        """The nodes of whose connections nothing is known now."""
        return tuple(sorted(name for name in self._columns if not self._tells(name)))

    def _tells(self, node: str) -> bool:
        found = self._known.get(node)
        return found is not None and found.wwids is not None and self._columns[node].doubt is None

    @property
    def names(self) -> Names:
        """The names of LUNs and arrays."""
        arrays = dict[str, str]()
        for group in self._graph.luns:
            array = _array_of(self._graph, group.paths)
            if array and array not in arrays and (name := self._columns[group.node].array_of(group.luns[0])):
                arrays[array] = name
        self._arrays = {**self._arrays, **arrays}  # an array keeps its name while no node reports it
        return Names(self._name_of, self._arrays)

    def _name_of(self, wwid: str) -> str | None:
        names = (column.name_of(wwid) for column in self._columns.values())
        return next((name for name in names if name), None)


_STOPPED = (Daemon.NOT_RUNNING, Daemon.NOT_RESPONDING, Daemon.NOT_INSTALLED)
_NAMED = ("host-port", "array-port", "node", "array")


def _same(new: Mapping[str, Testimony], old: Mapping[str, Testimony]) -> bool:
    return new.keys() == old.keys() and all(new[name] is old[name] for name in new)


def _without(titles: Mapping[str, str], others: Mapping[str, str]) -> tuple[str, ...]:
    return tuple(title for cause, title in titles.items() if cause not in others)


def _array_of(graph: Graph, paths: int) -> str | None:
    if not paths:
        return None
    return graph.array_of[graph.connections[(paths & -paths).bit_length() - 1].target]


def _troubles(columns: Iterable[Column], *, is_store_lost: bool) -> Iterator[StoreTrouble | NodeTrouble]:
    """Yield why nothing is known now of the LUNs of some nodes."""
    doubtful = [column for column in columns if column.doubt and (column.maps or column.had)]
    unheard = [column for column in doubtful if column.is_unheard]
    if unheard and is_store_lost:
        yield StoreTrouble(tuple(sorted(each.node for each in unheard)), _luns(unheard))
    for column in doubtful:
        if not column.is_unheard:
            stopped = column.online and column.daemon in _STOPPED
            daemon = Daemon(column.daemon) if stopped else None
            yield NodeTrouble(column.node, column.doubt or "", _luns([column]), daemon, is_ahead=column.is_ahead)


def _luns(columns: Iterable[Column]) -> tuple[str, ...]:
    return tuple(sorted({wwid for column in columns for wwid in (*column.maps, *column.had)}))


def _entry(trouble: StoreTrouble | NodeTrouble, since: float | None) -> CauseEntry:
    if isinstance(trouble, StoreTrouble):
        return document.of_store(trouble, since)
    return document.of_node(trouble, since)
