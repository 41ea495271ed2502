"""Columns of nodes, and the rows that they give."""

from __future__ import annotations

from collections.abc import Iterable, Mapping

from pathfleet.core.matrix import column
from pathfleet.core.matrix.change import Matrix
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.matrix import Document, Lun
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.report import MapReport, Report

NOW = 1_751_546_766
OPTIMAL, DEGRADED, FAILED = MapReport("optimal", 4, 4), MapReport("degraded", 2, 4), MapReport("failed", 0, 4)


def said(
    maps: Mapping[str, MapReport] | None, details: Mapping[str, MapDetail] | None = None, *, age: int = 0
) -> Published:
    return Published(None if maps is None else Report(dict(maps), NOW - age), details=dict(details or {}))


def node(
    name: str,
    maps: Mapping[str, MapReport] | None = None,
    *,
    online: bool | None = True,
    age: int = 0,
    details: Mapping[str, MapDetail] | None = None,
) -> Column:
    return column.judge(name, online, said(maps, details, age=age), NOW)


def matrix(columns: Iterable[Column], expected: Expectations, now: int) -> Document:
    made = Matrix()
    made.expect(expected)
    made.place(*columns)
    return made.document(now)


def rows(*columns: Column, expected: Expectations | None = None) -> dict[str, Lun]:
    return {lun.wwid: lun for lun in matrix(columns, expected or {}, NOW).luns}
