"""The pieces of a report in words. A terminal and the page only lay them out."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec import Struct


class Table(Struct, frozen=True):
    """Rows of texts."""

    heads: Sequence[str]
    rows: Sequence[Sequence[str]]


class Section(Struct, frozen=True):
    """A heading with its paragraphs, tables and charts."""

    title: str
    blocks: Sequence[str | Table]


class Outline(Struct, frozen=True):
    """A whole report."""

    title: str
    sections: Sequence[Section]
