"""Builders of matrices: `lun("data", a=cell("degraded", 2, 4))`."""

from __future__ import annotations

from collections import Counter
from collections.abc import Mapping

from msgspec.structs import asdict

from pathfleet.core.config.rollout.applied import Applied
from pathfleet.core.doctor.diagnosis import problems
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.impacts import impacts
from pathfleet.core.doctor.problems.examined import Noticed
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.matrix.matrix import WORST_FIRST, AgedCell, Cell, Document, Lun, NodeRow, State
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.report import MapReport, Report
from pathfleet.core.view.status import Status


def cell(
    state: str = "optimal",
    active: int | None = 4,
    total: int | None = 4,
    reason: str = "",
    *flags: str,
    since: int | None = None,
) -> AgedCell:
    """A cell. By default, its reason has the number of usable paths."""
    return AgedCell(State(state), active, total, reason or f"{active} of {total} paths usable", flags, since, 3)


def lun(wwid: str, alias: str | None = None, warnings: tuple[str, ...] = (), /, **nodes: AgedCell) -> Lun:
    """A row with the state of its worst cell."""
    worst = next(state for state in WORST_FIRST if any(each.state is state for each in nodes.values()))
    return Lun(wwid, alias, worst, 1 << 40, "fc", (), warnings, None, nodes)


def node(name: str, *, online: bool | None = True, daemon: str = "running", **more: object) -> NodeRow:
    """A healthy node, except for the given fields."""
    fields: dict[str, object] = {"versions": Versions("0.3.0", "0.9.4"), "age": 3, **more}
    is_silent = online is not True or fields["age"] is None or (daemon != "not-installed" and "reason" in more)
    fields.setdefault("maps_known", not is_silent)
    return NodeRow(node=name, online=online, daemon=daemon, **fields)  # type: ignore[arg-type]


def broken_switch(*luns: str, node: str = "a") -> CauseEntry:
    """A cause that leaves these LUNs half their paths on a node."""
    return CauseEntry(
        "switch:A/1", "switch", "down", True, "warning", "Switch 1 of fabric A is down", "They have half their paths.",
        "Check its power.", nodes=(node,), luns=luns, cells=(Cells("fewer-paths", (node,), luns),),
    )  # fmt: skip


def document(*luns: Lun, nodes: list[NodeRow] | None = None, warnings: tuple[str, ...] = ()) -> Document:
    """A matrix. Without `nodes`, it has those of its rows."""
    names = sorted({name for each in luns for name in each.nodes})
    rows = sorted(luns, key=lambda each: (WORST_FIRST.index(each.cluster_state), each.alias or each.wwid))
    return Document(rows, [node(name) for name in names] if nodes is None else nodes, warnings)


def applied(digest: str | None, error: str | None = None) -> Applied:
    """The configuration report of a node."""
    return Applied(0, digest, error)


def status_of(document: Document) -> Status:
    """Return a matrix with its problems. One without them gets those that it shows."""
    if isinstance(document, Status):
        return document
    noticed = Noticed(aliases={lun.wwid: lun.alias for lun in document.luns if lun.alias})
    for row in document.nodes:
        noticed.cells[row.node] = {lun.wwid: lun.nodes[row.node] for lun in document.luns if row.node in lun.nodes}
    columns = {row.node: _shown(row, noticed.cells[row.node]) for row in document.nodes}
    digests = Counter(row.apply.digest for row in document.nodes if row.apply)
    digest = digests.most_common(1)[0][0] if digests else None
    warnings = [f"{row.node}: {text}" for row in document.nodes for text in row.warnings]
    warnings += [f"LUN {lun.label}: {text}" for lun in document.luns for text in lun.warnings]
    examined = Examined(
        0, columns, document.causes, digest=digest, noticed=noticed, warnings=(*warnings, *document.warnings)
    )
    found = problems(examined)
    total = harm(found, examined)
    return Status(**asdict(document), problems=found, harm=total, impacts=impacts(found, total, examined))


def _shown(row: NodeRow, cells: Mapping[str, Cell]) -> Column:
    maps = {wwid: MapReport(cell.state, cell.paths_active or 0, cell.paths_total or 0) for wwid, cell in cells.items()}
    info = PublishedNodeInfo(row.daemon, 0, row.versions, row.reason, time=0)
    doubt = None if row.maps_known or row.by_proxmox else row.reason or "no current report"
    published = Published(Report(maps, 0), info=info, applied=row.apply)
    kind = ("error" if row.online else "offline") if doubt else None
    return Column(row.node, row.online, published, row.daemon, doubt, doubt_kind=kind)
