"""Clusters of which the doctor knows only the reports."""

from __future__ import annotations

from typing import Any

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.matrix.causes import CauseEntry, Cells
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report
from tests.core.examined import NOW, column, healthy

NODES = ("a", "b", "c", "d")


def of(luns: tuple[str, ...], map_report: MapReport, detail: MapDetail | None = None, name: str = "a") -> Column:
    """Return a node with the same report for all these LUNs."""
    details = dict.fromkeys(luns, detail) if detail else {}
    return column(name, report=Report(dict.fromkeys(luns, map_report), NOW - 5), details=details)


def published(*columns: Column, **more: object) -> Examined:
    return healthy(columns={each.node: each for each in columns}, facts={}, **more)


def cause(name: str, *luns: str, nodes: tuple[str, ...] = NODES, **more: Any) -> CauseEntry:
    """Return a part that is down and leaves these LUNs half their paths."""
    fields = {"kind": name.partition(":")[0], "state": "down", "settled": True, "severity": "warning", **more}
    return CauseEntry(
        name, **fields, title="Switch 1 is down", effect="They run on half their paths.", remedy="Check its power.",
        nodes=nodes, luns=luns,
        cells=(Cells("no-path" if fields["severity"] == "error" else "fewer-paths", nodes, luns),),
    )  # fmt: skip
