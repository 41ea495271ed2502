"""The matrix of all nodes, updated column by column, and the changes of each update."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import repeat
from types import MappingProxyType
from typing import ClassVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.matrix.cells import cells
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.disagreement import LunFacts, lun_facts, meeting
from pathfleet.core.matrix.expectation import Expectations, Expected
from pathfleet.core.matrix.heads import age, document, head, lun, node_head
from pathfleet.core.matrix.labels import Clues, basis, clues_of, labels, map_names
from pathfleet.core.matrix.leaving import plugin_luns
from pathfleet.core.matrix.matrix import Cell, Document, Lun, LunHead, NodeHead, State, worst_state
from pathfleet.core.report.notes import NO_NOTES, Notes


class CellChange(Struct, frozen=True, gc=False, rename="kebab"):
    """A changed cell: `cell` is None if it is gone, `before` None if it is new.

    `cluster_state` is the new state of the row, None if the row is gone.
    """

    kind: ClassVar = "cell"
    wwid: str
    node: str
    cell: Cell | None
    before: State | None
    cluster_state: State | None


class LunChange(Struct, frozen=True, rename="kebab"):
    """A changed row head, None if the row is gone."""

    kind: ClassVar = "lun"
    wwid: str
    lun: LunHead | None


class NodeChange(Struct, frozen=True, rename="kebab"):
    """A changed node head, None if the node is gone. A new age alone is not a change."""

    kind: ClassVar = "node"
    node: str
    head: NodeHead | None


class WarningsChange(Struct, frozen=True, rename="kebab"):
    """All warnings about the whole matrix, after one of them changed."""

    kind: ClassVar = "warnings"
    warnings: tuple[str, ...]


class CausesChange(Struct, frozen=True, rename="kebab"):
    """Titles of causes that began or ended."""

    kind: ClassVar = "causes"
    began: tuple[str, ...]
    ended: tuple[str, ...]


Change = CellChange | LunChange | NodeChange | WarningsChange | CausesChange


class _Row(Struct):
    """A row: its cells by node in the order of names, its aliases, and its last head."""

    cells: dict[str, Cell]
    aliases: frozenset[str] = frozenset()
    head: LunHead | None = None


class _Touched(Struct):
    """What one update touched: cells with their previous values by node and WWID, rows, and nodes.

    Anything in the heads of `rows` may have changed. In other rows, a changed cell can only change the state.
    """

    cells: dict[str, dict[str, Cell | None]]
    rows: set[str]
    nodes: list[NodeChange]
    has_clues: bool = False


class Matrix:
    """The matrix. It changes in place, and each method that does so returns all changes. A `copy` is independent."""

    def __init__(self) -> None:
        self._columns: dict[str, Column] = {}
        self._cells: dict[str, dict[str, Cell]] = {}
        self._rows: dict[str, _Row] = {}
        self._aliases: dict[str, set[str]] = {}
        #: The LUNs of each alias that also have a node in common.
        self._twins: dict[str, set[str]] = {}
        self._expectations: Expectations = {}
        self._names: Mapping[str, str] = {}
        self._described: tuple[Notes, Mapping[str, str]] = NO_NOTES, {}
        self._clues: Mapping[str, Clues] = {}
        #: The LUNs in trouble that keep earlier clues, so that an outage does not change their labels.
        self._held: frozenset[str] = frozenset()
        #: What texts call each LUN, by WWID. A change replaces the mapping.
        self.labels: Mapping[str, str] = {}
        #: The LUNs that have an alias on some nodes, and their WWID as the name on others. No row shows that.
        self.partly_named: set[str] = set()

    @property
    def columns(self) -> Mapping[str, Column]:
        """The columns by node."""
        return MappingProxyType(self._columns)

    @property
    def expectations(self) -> Expectations:
        """Which LUNs are expected on which nodes."""
        return self._expectations

    def formerly_labeled(self, text: str) -> str | None:
        """Return the WWID of the LUN that would have a label such as `PURE#12` if admins had given no names."""
        if "#" not in text:
            return None
        heads = [replace(row.head, name=None) for row in self._rows.values() if row.head]
        _, storage_of = self._described
        unnamed = labels(heads, clues_of(heads, self._columns.values(), NO_NOTES, storage_of))
        return next((wwid for wwid, label in unnamed.items() if label.casefold() == text.strip().casefold()), None)

    def copy(self) -> Matrix:
        """Return a matrix whose changes do not affect this one."""
        other = Matrix()
        other._columns, other._cells, other._expectations = dict(self._columns), dict(self._cells), self._expectations
        other._rows = {wwid: replace(row, cells=dict(row.cells)) for wwid, row in self._rows.items()}
        other._aliases = {alias: {*luns} for alias, luns in self._aliases.items()}
        other._twins, other._names = dict(self._twins), self._names
        other._described, other._clues, other._held = self._described, self._clues, self._held
        other.labels = self.labels
        other.partly_named = {*self.partly_named}
        return other

    def place(self, *columns: Column) -> list[Change]:
        """Add or replace these columns."""
        touched = _Touched({}, set(), [])
        for column in columns:
            self._place(column, touched)
        return self._settled(touched)

    def drop(self, *nodes: str) -> list[Change]:
        """Remove the columns of these nodes."""
        touched = _Touched({}, set(), [])
        for node in nodes:
            if self._columns.pop(node, None) is not None:
                touched.nodes.append(NodeChange(node, None))
                self._fill(node, {}, touched)
                del self._cells[node]
                touched.has_clues = True
        return self._settled(touched)

    def expect(self, expectations: Expectations) -> list[Change]:
        """Set which LUNs are expected on which nodes."""
        old, self._expectations = self._expectations, expectations
        changed = {wwid for wwid in {*old, *expectations} if old.get(wwid) != expectations.get(wwid)}
        touched = _Touched({}, changed, [])
        for column in self._columns.values() if changed else ():
            self._fill(column.node, cells(column, expectations), touched)
        return self._settled(touched)

    def name(self, names: Mapping[str, str]) -> list[Change]:
        """Set the names that admins gave to LUNs, by WWID."""
        old, self._names = self._names, names
        return self._settled(_Touched({}, {wwid for wwid, _ in old.items() ^ names.items()} & self._rows.keys(), []))

    def known_by(self, word: str) -> list[LunHead]:
        """Return the LUNs that have this word as their label, as a storage, or as the use that labels come from."""
        heads, wanted = (row.head for row in self._rows.values() if row.head), word.strip().casefold()
        uses = {wwid: clues.use for wwid, clues in self._clues.items() if clues.use}
        return [
            lun
            for lun in heads
            if wanted in map(str.casefold, (lun.label, uses.get(lun.wwid, lun.label), *lun.storages))
        ]

    def describe(self, notes: Notes, storage_of: Mapping[str, str]) -> list[Change]:
        """Set what labels need of the cluster's files: the names of arrays, and the storage of each volume group."""
        old, self._described = self._described, (notes, storage_of)
        return self._settled(_Touched({}, set(), [], has_clues=old != self._described))

    def known(self) -> list[tuple[str, str | None]]:
        """Return each LUN with each name that its maps have."""
        return [(wwid, alias) for wwid, row in self._rows.items() for alias in row.aliases or [None]]

    def sizes(self) -> dict[str, int | None]:
        """Return the size of each LUN by WWID."""
        return {wwid: row.head.size for wwid, row in self._rows.items() if row.head}

    def document(self, now: int) -> Document:
        """Return the whole matrix with ages at `now`."""
        return document(((row.head, row.cells) for row in self._rows.values() if row.head), self._columns, now)

    def lun(self, wwid: str, now: int) -> Lun | None:
        """Return one row with ages at `now`, None if the matrix does not have it."""
        row = self._rows.get(wwid)
        if row is None or row.head is None:
            return None
        ages = {node: age(self._columns[node], now) for node in row.cells}
        return lun(row.head, row.cells, ages, {node: {} for node in row.cells})

    def has_lun(self, wwid: str) -> bool:
        """Return whether the matrix has a row for a LUN."""
        return wwid in self._rows

    def cell(self, wwid: str, node: str) -> Cell | None:
        """Return a LUN on a node, None if it is neither mapped nor expected there."""
        row = self._rows.get(wwid)
        return row.cells.get(node) if row else None

    def _place(self, column: Column, touched: _Touched) -> None:
        node, old = column.node, self._columns.get(column.node)
        self._columns[node] = column
        touched.has_clues |= old is None or basis(old) != basis(column)
        if old is None or _timeless(node_head(old)) != _timeless(node_head(column)):
            touched.nodes.append(NodeChange(node, node_head(column)))
        if old is None or not _is_refresh(old, column) or _flagged_luns(old) != _flagged_luns(column):
            self._fill(node, cells(column, self._expectations), touched)
            if old and (changed := _luns_with_new_facts(old, column)):
                touched.rows |= changed
                touched.has_clues |= map_names(old) != map_names(column)
        if old is None:
            return
        if bool(old.doubt) != bool(column.doubt):  # the facts of a node in doubt count last
            touched.rows.update(self._cells[node])
        if old.published.has_names != column.published.has_names:
            touched.rows.update(wwid for wwid in self._cells[node] if self._rows[wwid].aliases)

    def _fill(self, node: str, new: dict[str, Cell], touched: _Touched) -> None:
        """Set the cells of a node. Equal cells stay the same objects."""
        old = self._cells.get(node, {})
        rows = self._rows
        changed: dict[str, Cell | None] = {}
        for wwid, cell in new.items():
            before = old.get(wwid)
            if before is not None and before == cell:
                new[wwid] = before
                continue
            if wwid not in rows:
                rows[wwid] = _Row({})
            rows[wwid].cells[node] = cell
            changed[wwid] = before
        for wwid in old.keys() - new.keys():
            changed[wwid] = rows[wwid].cells.pop(node)
        touched.rows |= old.keys() ^ new.keys()
        if node in touched.cells:
            first = changed | touched.cells[node]
            changed = {wwid: before for wwid, before in first.items() if before != new.get(wwid)}
        touched.cells[node] = changed
        self._cells[node] = new

    def _settled(self, touched: _Touched) -> list[Change]:
        """Update the touched rows, then return all changes."""
        wwids = sorted(touched.rows.union(*touched.cells.values()))
        changes: list[Change] = [*touched.nodes, *self._settle_rows(wwids, touched)]
        states = {
            wwid: row.head.cluster_state if (row := self._rows.get(wwid)) and row.head else None for wwid in wwids
        }
        for node, changed in touched.cells.items():
            now = self._cells.get(node, {})
            before = [cell.state if cell else None for cell in changed.values()]
            changes += map(CellChange, changed, repeat(node), map(now.get, changed), before, map(states.get, changed))
        return changes

    def _settle_rows(self, wwids: list[str], touched: _Touched) -> list[LunChange]:
        """Update these rows and the rows that share an alias with them."""
        facts = {wwid: self._facts(wwid) for wwid in sorted(touched.rows)}
        for wwid in self._realiased(facts) - facts.keys():
            facts[wwid] = self._facts(wwid)
        before = {wwid: self._rows[wwid].head for wwid in (*wwids, *facts)}
        for wwid in before:
            if wwid in facts:
                touched.has_clues |= self._rehead(wwid, facts[wwid])
            else:
                touched.has_clues |= self._update_state(wwid)
        if touched.has_clues:
            before |= {wwid: old for wwid, old in self._relabel().items() if wwid not in before}
        heads = {wwid: row.head if (row := self._rows.get(wwid)) else None for wwid in before}
        return [LunChange(wwid, new) for wwid, new in heads.items() if new != before[wwid]]

    def _relabel(self) -> dict[str, LunHead]:
        """Label all rows, because each label depends on the others. Return the former heads of those that changed."""
        heads = [row.head for row in self._rows.values() if row.head]
        found = clues_of(heads, self._columns.values(), *self._described)
        troubled = {old.wwid for old in heads if old.cluster_state is not State.OPTIMAL} & self._clues.keys()
        # a node writes its numbers and its LUNs one after the other, and in between they do not fit
        for wwid, last in self._clues.items():
            if last.numbers and wwid in found and not found[wwid].numbers:
                found[wwid] = replace(found[wwid], array=last.array, numbers=last.numbers)
        clues = self._clues = found | {wwid: found[wwid].or_else(self._clues[wwid]) for wwid in troubled}
        self._held = frozenset(wwid for wwid in troubled if clues[wwid] != found[wwid])
        self.labels, former = labels(heads, clues, self._columns.values()), {}
        notes, _ = self._described
        array_names = {name for part, name in notes.names.items() if part.startswith("array:")}
        disks = plugin_luns(self._columns.values())
        for old in heads:
            clue = clues[old.wwid]
            storages = self._expectations.get(old.wwid, Expected()).storages
            if not storages and old.wwid in disks:
                storages = disks[old.wwid].storages
            array_label = clue.array if clue.array in array_names else None
            label = self.labels[old.wwid]
            new = replace(old, label=label, number=clue.number, array_label=array_label, storages=storages)
            if new != old:
                former[old.wwid], self._rows[old.wwid].head = old, new
        return former

    def _facts(self, wwid: str) -> LunFacts:
        row = self._rows.setdefault(wwid, _Row({}))
        if (nodes := sorted(row.cells)) != [*row.cells]:
            row.cells = {node: row.cells[node] for node in nodes}
        return lun_facts(wwid, row.cells, self._columns)

    def _realiased(self, said: Mapping[str, LunFacts]) -> set[str]:
        """Update the aliases of these rows. Return all rows that began or ceased to conflict over one."""
        moved: set[str] = set()
        for wwid, each in said.items():
            row, new = self._rows[wwid], frozenset(each.names)
            moved |= row.aliases | new
            if new == row.aliases:
                continue
            for alias in row.aliases - new:
                self._aliases[alias].discard(wwid)
            for alias in new - row.aliases:
                self._aliases.setdefault(alias, set()).add(wwid)
            row.aliases = new
        rows: set[str] = set()
        for alias in moved:
            before, luns = self._twins.pop(alias, set()), self._aliases[alias]
            if len(luns) > 1:
                self._twins[alias] = meeting({wwid: self._rows[wwid].cells for wwid in luns})
            if (twins := self._twins.get(alias, set())) != before:
                rows |= (twins | before) & self._rows.keys()
            if not self._aliases[alias]:
                del self._aliases[alias]
        return rows

    def _update_state(self, wwid: str) -> bool:
        """Update only the state in the head of a row. Return whether that can change labels."""
        row = self._rows[wwid]
        state = worst_state(row.cells.values())
        if row.head and row.head.cluster_state is not state:
            row.head = replace(row.head, cluster_state=state)
        return wwid in self._held and state is State.OPTIMAL

    def _rehead(self, wwid: str, said: LunFacts) -> bool:
        """Update or remove a row. Return whether that can change labels."""
        row, expected = self._rows[wwid], self._expectations.get(wwid)
        (self.partly_named.add if said.is_partly_named else self.partly_named.discard)(wwid)
        if not row.cells and not (expected and expected.anywhere):
            del self._rows[wwid]
            return row.head is not None
        before = row.head
        name = self._names.get(wwid)
        row.head = head(wwid, row.cells.values(), said, expected, nodes=self._columns, aliases=self._twins, name=name)
        if before is None or _naming(before) != _naming(row.head):
            return True
        row.head = replace(row.head, label=before.label, number=before.number, array_label=before.array_label)
        return wwid in self._held and row.head.cluster_state is State.OPTIMAL


def _naming(head: LunHead) -> object:
    return head.name, head.alias, head.array, head.storages


def _timeless(head: NodeHead) -> NodeHead:
    """Return the head without the time of its configuration report, which nodes refresh."""
    return head if head.apply is None else replace(head, apply=replace(head.apply, time=0))


def _flagged_luns(column: Column) -> tuple[frozenset[str], ...]:
    return column.misled, column.stalled, column.sizeless


def _is_refresh(old: Column, new: Column) -> bool:
    """Return whether only the time of the column changed, so that all cells stay."""
    missing = [each.published.proxmox and each.published.proxmox.missing for each in (old, new)]
    return (old.sources, old.daemon, _arrays(old), missing[0]) == (new.sources, new.daemon, _arrays(new), missing[1])


def _luns_with_new_facts(old: Column, new: Column) -> set[str]:
    """Return the LUNs that the node lost or regained, or whose size, transport, array or name changed on it."""
    changed = {wwid for wwid, _ in _facts_by_lun(old).items() ^ _facts_by_lun(new).items()}
    may_have_new_array = {*old.had, *new.had}
    if _arrays(old) != _arrays(new):
        may_have_new_array.update(new.maps)
    return changed | {wwid for wwid in may_have_new_array if old.array_of(wwid) != new.array_of(wwid)}


def _facts_by_lun(column: Column) -> dict[str, object]:
    """Return the values that `lun_facts` reads of each map, only to compare them."""
    names = {wwid: detail.name for wwid, detail in column.details.items()}
    lost = {wwid: ("lost", map_.size, map_.transport, map_.name) for wwid, map_ in column.had.items()}
    mapped = {wwid: ("mapped", map_.size, map_.transport, names.get(wwid)) for wwid, map_ in column.maps.items()}
    return {**lost, **mapped}


def _arrays(column: Column) -> dict[str, str]:
    return column.published.info.arrays if column.published.info else {}
