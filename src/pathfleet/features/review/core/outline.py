"""The pieces of a report in words. A terminal and the page only lay them out."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from msgspec import Struct


class Table(Struct, frozen=True):
    """Rows of texts."""

    heads: Sequence[str]
    rows: Sequence[Sequence[str]]


class Bars(Struct, frozen=True):
    """A chart with a bar for each day, from zero. None is a day without a figure. `ends` name the first and last."""

    caption: str
    values: Sequence[float | None]
    ends: tuple[str, str]


class Timeline(Struct, frozen=True):
    """A chart with a lane of spans for each label. `ends` name the start and the end of its `range`."""

    range: tuple[int, int]
    lanes: Mapping[str, Sequence[tuple[int, int]]]
    ends: tuple[str, str]


Block = str | Table | Bars | Timeline


class Detail(Struct, frozen=True):
    """A block that a brief report leaves out. It is never the only word of a doubt or an outage."""

    block: Block


class Section(Struct, frozen=True):
    """A heading with its paragraphs, tables and charts."""

    title: str
    blocks: Sequence[Block]


class Outline(Struct, frozen=True):
    """A whole report."""

    title: str
    sections: Sequence[Section]
