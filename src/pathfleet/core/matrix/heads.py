"""Make the document of the matrix, and the heads of its rows and columns."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from msgspec.structs import asdict

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.maps import health
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.disagreement import Aliases, LunFacts, taken, warnings
from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.matrix.matrix import AgedCell, Cell, Document, Lun, LunHead, NodeHead, NodeRow, State, worst_state
from pathfleet.core.report.node import Versions
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import shortened

_BY_PROXMOX = "Proxmox VE reports this node, because no agent of pathfleet does"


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
    return LunHead(
        wwid,
        _most_reported(said.names, limit=128),
        worst_state(row),
        taken(said.sizes),
        _most_reported(said.transports, limit=40),
        expected.storages if expected else (),
        warnings(wwid, said, expected, nodes, aliases),
        _most_reported(said.arrays, limit=40),
        name=name,
    )


def _most_reported(nodes_by_text: Mapping[str, list[str]], limit: int) -> str | None:
    text = taken(nodes_by_text)
    return text and shortened(text, limit)


def node_head(column: Column) -> NodeHead:
    """Return the head of a column."""
    info = column.published.info
    doubt = column.doubt or column.gap
    warned = (*column.published.warnings, *column.unread_state, *_of_clock(column), *proxmox_warnings(column))
    reason = doubt or _remark(column)
    return NodeHead(
        column.node,
        column.online,
        column.daemon,
        reason=reason,
        apply=_applied(column),
        versions=info.versions if info else Versions(),
        warnings=warned,
        maps_known=doubt is None,
        by_proxmox=column.proxmox_reports and column.doubt is None,
        state=_node_state(column),
        unread=column.unread_state if warned else None,
    )


def _remark(column: Column) -> str | None:
    """Return that Proxmox VE reports a node, or else why the multipathd that it needs does not run."""
    if column.proxmox_reports:
        return _BY_PROXMOX
    info = column.published.info
    if info and info.reason and not column.is_nvme_only:
        return shortened(info.reason)
    return None


def _node_state(column: Column) -> State:
    """Return failed if a node needs a multipathd that does not run, optimal if its LUNs are reported, else unknown."""
    is_daemon_down = column.daemon == Daemon.NOT_RUNNING
    if is_daemon_down and (column.doubt is not None or column.dm.had):
        return State.FAILED if column.online else State.UNKNOWN
    if column.doubt is not None:
        return State.UNKNOWN
    may_have_unreported_luns = column.gap and not column.proxmox_reports
    return State.UNKNOWN if may_have_unreported_luns else State.OPTIMAL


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
    # the last report of pvestatd outlasts a node that goes offline
    if column.proxmox_reports and column.published.info and column.online is not False:
        yield (
            "its agent of pathfleet has stopped reporting; see `systemctl status pathfleet-agent` there, or if it was"
            f" removed, run `pathfleet store forget {argument(column.node, 'NODE')}`"
        )
    if theirs and theirs.published.apply_error and column.proxmox_is_current:
        why = " ".join(theirs.published.apply_error.split())
        yield f"Proxmox VE has not applied its multipath configuration: {shortened(why)}"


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
