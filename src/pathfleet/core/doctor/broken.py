"""Every LUN that a node cannot fully use and that no cause explains."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import lru_cache

from msgspec import Struct

from pathfleet.core.fabric.document import CauseEntry
from pathfleet.core.facts import MapFacts, NodeFacts
from pathfleet.core.matrix import reason
from pathfleet.core.matrix.cells import cells
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.paths.health import Flag, health_of
from pathfleet.core.paths.maps import Daemon

#: The findings about flags that are a problem even if all paths work.
_CODES = {
    Flag.SUSPENDED: "luns-suspended",
    Flag.BELOW_EXPECTED: "luns-below-expected",
    Flag.MARGINAL: "luns-marginal",
    Flag.NON_PREFERRED_GROUP: "luns-non-optimal",
}
#: The flags that give a cell its state although its paths work. Each has a finding of its own.
_DECISIVE = frozenset((Flag.SUSPENDED, Flag.DUPLICATE_WWID))
_STOPPING = frozenset(code for flag, code in _CODES.items() if flag in _DECISIVE)
#: The findings that a cause replaces, with the effects that it must have on the cell. Only errors leave no path.
_EFFECTS = {
    "luns-failed": ("no-path",),
    "luns-missing": ("no-path",),
    "luns-degraded": ("no-path", "fewer-paths"),
    "luns-below-expected": ("no-path", "fewer-paths"),
    "luns-marginal": ("no-path", "fewer-paths", "marginal"),
}

#: WWIDs by node.
Effects = Mapping[str, Collection[str]]


class Broken(Struct, frozen=True):
    """A LUN on a node, with the code of its finding. LUNs with one problem have the same `common_reason`.

    `is_failed`: this finding about a flag is why the LUN has failed.
    """

    code: str
    wwid: str
    node: str
    common_reason: str
    reason: str
    since: int | None = None
    is_failed: bool = False


def effects(causes: Sequence[CauseEntry], *kinds: str) -> Effects:
    """Return the cells on which a cause has one of these effects."""
    found: dict[str, set[str]] = {}
    for each in (each for cause in causes for each in cause.cells if each.effect in kinds):
        for node in each.nodes:
            found.setdefault(node, set()).update(each.luns)
    return found


def broken(
    columns: Mapping[str, Column],
    facts: Mapping[str, NodeFacts],
    expectations: Expectations,
    causes: Sequence[CauseEntry] = (),
    known: Mapping[str, Mapping[str, Cell]] | None = None,
) -> Iterator[Broken]:
    """Yield each LUN with a problem, from the reports of nodes or their `known` cells, and from what was examined."""
    explained = {code: effects(causes, *kinds) for code, kinds in _EFFECTS.items()}
    for node in sorted({*columns, *facts}):
        column = columns.get(node)
        found = known.get(node, {}) if known is not None else cells(column, expectations) if column else {}
        newer = {wwid: cell for wwid, cell in _examined(facts.get(node)).items() if _is_news(cell, wwid, column)}
        for wwid, cell in {**found, **newer}.items():
            for code in _codes(cell):
                if code not in explained or wwid not in explained[code].get(node, ()):
                    common = reason.common_reason(cell.reason)
                    is_failed = cell.state is State.FAILED and code in _STOPPING
                    yield Broken(code, wwid, node, common, cell.reason, cell.since, is_failed)


def _is_news(cell: Cell, wwid: str, column: Column | None) -> bool:
    """Return whether an examined map differs from the report. If not, the report counts, because it has more detail."""
    told = column.maps.get(wwid) if column and column.doubt is None else None
    return told is None or told.state != cell.state


@lru_cache(maxsize=256)
def _codes(cell: Cell) -> tuple[str, ...]:
    """Return the findings of a cell. Its state is one only if no flag says it better."""
    if cell.state is not State.OPTIMAL and (cell.state is State.UNKNOWN or not cell.paths_active):
        return (f"luns-{cell.state.value}",)
    is_decided = not _DECISIVE.isdisjoint(cell.flags)
    if cell.state is State.FAILED:
        is_said = is_decided
    else:
        is_said = Flag.BELOW_EXPECTED in cell.flags or (is_decided and cell.paths_active == cell.paths_total)
    own = () if cell.state is State.OPTIMAL or is_said else (f"luns-{cell.state.value}",)
    return (*own, *(code for flag, code in _CODES.items() if flag in cell.flags))


def _examined(facts: NodeFacts | None) -> dict[str, Cell]:
    """Return the cells of the maps that multipathd has on an examined node."""
    if facts is None or facts.daemon != Daemon.RUNNING:
        return {}
    return {map_.wwid: _cell(map_) for map_ in facts.maps or () if map_.listed}


def _cell(map_: MapFacts) -> Cell:
    active, total = map_.paths_active, map_.paths_total
    if Flag.UNMANAGED in map_.flags and not active:  # only root can read the state of its paths
        return Cell(State.UNKNOWN, active, total, reason.of_word(State.UNKNOWN))
    return Cell(State(health_of(active, total)), active, total, reason.of_paths(active, total), map_.flags)
