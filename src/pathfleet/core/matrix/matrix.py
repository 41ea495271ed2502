"""The matrix of LUNs and nodes as clients get it. `cells` has the rules for its cells."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from enum import StrEnum

from msgspec import Struct
from msgspec.structs import asdict, force_setattr

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.maps import health
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix import reason
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.disagreement import Aliases, LunFacts, taken, warnings
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report.node import Versions
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.typed_names import in_order


class State(StrEnum):
    """The state of a LUN on a node, or in the cluster, where the worst node counts."""

    OPTIMAL = "optimal"
    DEGRADED = "degraded"
    FAILED = "failed"
    UNKNOWN = "unknown"
    MISSING = "missing"


#: A row has the worst state of its cells.
WORST_FIRST = tuple(map(State, health.WORST_FIRST))

_BY_PROXMOX = "Proxmox VE reports this node, because no agent of pathfleet does"


class Cell(Struct, frozen=True, gc=False, rename="kebab"):
    """A LUN on a node. The path counts are the last reported ones, None without a report.

    `paths_total` includes expected paths that the node no longer lists.
    `since`: when the node last had the map that it lost (epoch seconds).
    """

    state: State
    paths_active: int | None
    paths_total: int | None
    reason: str
    flags: tuple[str, ...] = ()
    since: int | None = None


class AgedCell(Cell, frozen=True, gc=False, rename="kebab"):
    """A cell with the `age` of the node's report in seconds. It is negative if the node's clock is ahead."""

    age: int | None = None


class _Named(Struct, frozen=True, kw_only=True, rename="kebab"):
    """Fields by keyword, so that those of subclasses keep their positions."""

    name: str | None = None
    label: str = ""
    number: int | None = None
    array_label: str | None = None


class LunHead(_Named, frozen=True, rename="kebab"):
    """A row without its cells. `size` is in bytes, `array` is vendor and product, `storages` use the LUN.

    `name`: what an admin called it. No device has that name. `label`: what texts call it. That can change, and
    only commands that read accept it. `number`: its LUN number or namespace ID, null if unknown or nodes differ.
    `array-label`: what an admin called its array.
    """

    wwid: str
    alias: str | None
    cluster_state: State
    size: int | None = None
    transport: str | None = None
    storages: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    array: str | None = None

    def __post_init__(self) -> None:
        """Give a LUN without a label its name."""
        if not self.label:
            force_setattr(self, "label", self.known_as)

    @property
    def known_as(self) -> str:
        """The name for printed commands and the columns in a pipe, which does not depend on the LUN's use."""
        return self.name or self.alias or self.wwid


class Lun(LunHead, frozen=True, rename="kebab"):
    """A row. A node without a cell has no map of the LUN, and none is expected there."""

    nodes: dict[str, AgedCell] = {}


class _Judged(Struct, frozen=True, kw_only=True):
    """Fields by keyword, so that those of subclasses keep their positions."""

    state: State = State.OPTIMAL
    unread: tuple[str, ...] | None = None


class NodeHead(_Judged, frozen=True, rename="kebab"):
    """A node without its age.

    `maps_known`: if false, every LUN without a cell on this node is unknown there, else it is not mapped.
    `reason` says why the maps are not known, why multipathd does not run, or that Proxmox VE reports the node.
    `by_proxmox`: its cells are current and reported by Proxmox VE, because no agent reports the node.
    `state` is optimal if its LUNs are reported, failed if it needs a multipathd that does not run, else unknown.
    `unread`: those `warnings` that are about its state files, null without any warning.
    """

    node: str
    online: bool | None
    daemon: str
    reason: str | None = None
    apply: Applied | None = None
    versions: Versions = Versions()
    warnings: tuple[str, ...] = ()
    maps_known: bool = True
    by_proxmox: bool = False


class NodeRow(NodeHead, frozen=True, rename="kebab"):
    """A node with the `age` of its report in seconds. It is negative if the node's clock is ahead."""

    age: int | None = None


class Document(Struct, frozen=True, rename="kebab"):
    """The matrix: LUNs with the worst first, nodes by name, and warnings about the whole.

    `causes` explain the failures in it.
    """

    luns: list[Lun]
    nodes: list[NodeRow]
    warnings: tuple[str, ...] = ()
    causes: tuple[CauseEntry, ...] = ()


def is_calm(lun: Lun) -> bool:
    """Return whether a LUN is optimal on all its nodes, without flags and warnings."""
    noticed = any(cell.state is not State.OPTIMAL or cell.flags for cell in lun.nodes.values())
    return bool(lun.nodes) and not noticed and not lun.warnings


def head(
    wwid: str,
    row: Iterable[Cell],
    said: LunFacts,
    expected: Expected | None,
    *,
    nodes: Collection[str],
    aliases: Aliases,
    name: str | None = None,
) -> LunHead:
    """Return the head of a row. A LUN that is expected only on nodes outside of the cluster is unknown."""
    alias, transport, array = taken(said.names), taken(said.transports), taken(said.arrays)
    return LunHead(
        wwid,
        alias and reason.shortened(alias, 128),
        worst_state(row),
        taken(said.sizes),
        transport and reason.shortened(transport, 40),
        expected.storages if expected else (),
        warnings(wwid, said, expected, nodes, aliases),
        array and reason.shortened(array, 40),
        name=name,
    )


def worst_state(row: Iterable[Cell]) -> State:
    """Return the worst state of these cells, unknown without any."""
    states = {cell.state for cell in row}
    for state in WORST_FIRST:
        if state in states:
            return state
    return State.UNKNOWN


def node_head(column: Column) -> NodeHead:
    """Return the head of a column."""
    info = column.published.info
    why_not = info.reason if info and not column.is_nvme_only else None
    doubt = column.doubt or column.gap
    warned = (*column.published.warnings, *column.unread_state, *_of_clock(column), *proxmox_warnings(column))
    return NodeHead(
        column.node,
        column.online,
        column.daemon,
        doubt or (_BY_PROXMOX if column.proxmox_reports else why_not and reason.shortened(why_not)) or None,
        _applied(column),
        info.versions if info else Versions(),
        warned,
        doubt is None,
        column.proxmox_reports and column.doubt is None,
        state=_state_of(column),
        unread=column.unread_state if warned else None,
    )


def _state_of(column: Column) -> State:
    if column.doubt is None and not (column.daemon == Daemon.NOT_RUNNING and column.dm.had):
        return State.UNKNOWN if column.gap and not column.proxmox_reports else State.OPTIMAL
    return State.FAILED if column.online and column.daemon == Daemon.NOT_RUNNING else State.UNKNOWN


def _applied(column: Column) -> Applied | None:
    """Return the configuration by pathfleet on the node, None if only Proxmox VE configures it."""
    applied = column.published.applied
    is_nothing = applied is not None and not (applied.digest or applied.error)
    return None if is_nothing and column.published.proxmox else applied


def _of_clock(column: Column) -> tuple[str, ...]:
    return (column.clock.says,) if column.clock and column.is_clock_wrong else ()


def proxmox_warnings(column: Column) -> Iterator[str]:
    """Yield warnings about a node on which Proxmox VE configures multipath."""
    theirs = column.published.proxmox
    if column.proxmox_reports and column.published.info:
        yield (
            "its agent of pathfleet has stopped reporting; see `systemctl status pathfleet-agent` there, or if it was"
            f" removed, run `pathfleet store forget {argument(column.node, 'NODE')}`"
        )
    if theirs and theirs.published.apply_error and column.proxmox_is_current:
        why = " ".join(theirs.published.apply_error.split())
        yield f"Proxmox VE has not applied its multipath configuration: {reason.shortened(why)}"


def document(rows: Iterable[tuple[LunHead, Mapping[str, Cell]]], columns: Mapping[str, Column], now: int) -> Document:
    """Return rows and columns with their ages at `now`."""
    ages = {name: age(column, now) for name, column in columns.items()}
    made: dict[str, dict[int, AgedCell]] = {name: {} for name in columns}
    luns: list[Lun] = []
    last = None
    for head, row in rows:  # most have the same cells as the one before
        luns.append(Lun(**asdict(head), nodes=luns[-1].nodes.copy()) if row == last else lun(head, row, ages, made))
        last = row
    luns.sort(key=lambda lun: (health.rank(lun.cluster_state), lun.known_as, lun.wwid))
    return Document(luns, [NodeRow(**asdict(node_head(columns[name])), age=ages[name]) for name in in_order(columns)])


def age(column: Column, now: int) -> int | None:
    """Return the seconds since the last report of a node, None without a report."""
    return None if column.spoke_at is None else now - column.spoke_at


def lun(
    head: LunHead, row: Mapping[str, Cell], ages: Mapping[str, int | None], made: Mapping[str, dict[int, AgedCell]]
) -> Lun:
    """Return a row with the ages of its cells.

    `made` has the aged cells of each node by the identity of the cell, because most cells of a node are equal.
    """
    nodes = {}
    for node, cell in row.items():
        known = made[node]
        aged = known.get(id(cell))
        if aged is None:
            aged = known[id(cell)] = AgedCell(**asdict(cell), age=ages[node])
        nodes[node] = aged
    return Lun(**asdict(head), nodes=nodes)
