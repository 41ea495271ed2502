"""A report as a page without scripts that loads nothing. The file and the web UI show the same elements."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator
from html import escape
from typing import Final

from pathfleet.features.review.core.document import PageElement, ReportPage, SanReport
from pathfleet.features.review.core.outline import Bars, Block, Table, Timeline
from pathfleet.features.review.core.sections import outline

START: Final = "<!doctype html>\n<!-- pathfleet report -->\n"
_ROWS: Final = 100
#: A chart has this many units in each direction, and is stretched to its place.
_UNITS: Final = 1000
#: The variables are those of the web UI, whose theme then applies.
_STYLE: Final = """
article { max-width: 60rem; margin: auto; padding: 1rem; color: var(--text, #1c2329); overflow-wrap: anywhere;
  font: 0.8125rem/1.45 var(--font, system-ui, sans-serif); }
h1 { margin: 0; font-size: 1.2rem; }
h2 { margin: 1.4rem 0 0.4rem; border-bottom: 2px solid var(--line-strong, #c3cad1); font-size: 1rem; }
p, table, figure { margin: 0.5rem 0; }
table { width: 100%; border-collapse: collapse; font-variant-numeric: tabular-nums; }
th, td { padding: 0.2rem 0.8rem 0.2rem 0; border-bottom: 1px solid var(--line, #dfe3e7); text-align: left;
  vertical-align: baseline; }
th, .ends { color: var(--text-dim, #56616b); font-weight: 500; }
.bars { display: inline-block; box-sizing: border-box; width: 22rem; max-width: 100%; padding-right: 1.5rem; }
.timeline { display: grid; grid-template-columns: auto 1fr; gap: 0.2rem 0.8rem; align-items: center; }
.ends { display: flex; grid-column: 2; justify-content: space-between; gap: 1rem; }
svg { display: block; width: 100%; height: 4rem; border-bottom: 1px solid var(--line-strong, #c3cad1); }
path { fill: var(--accent, #1f5f9e); }
.timeline svg { height: 0.9rem; }
.timeline path { stroke: var(--accent, #1f5f9e); stroke-width: 2px; vector-effect: non-scaling-stroke; }
.unknown { fill: var(--line, #dfe3e7); }
th, .short { white-space: nowrap; }
td:not(.short) { min-width: 9rem; }
@media screen { section { overflow-x: auto; } }
@media screen and (max-width: 720px) {
  thead { display: none; }
  tr { display: flex; flex-wrap: wrap; gap: 0 1rem; padding: 0.3rem 0; border-top: 1px solid var(--line, #dfe3e7); }
  td { padding: 0; border: 0; }
  td::before { content: attr(data-label) " "; color: var(--text-dim, #56616b); }
}
@media print {
  article { max-width: none; padding: 0; color-scheme: light; color: #000; font-size: 9pt; }
  h2 { break-after: avoid; }
  tr, figure { break-inside: avoid; }
  .bars { width: 50%; }
}
"""
#: A cell of this length is not wrapped.
_SHORT: Final = 16


def page(report: SanReport) -> ReportPage:
    """Return the page of a report."""
    worded = outline(report, _ROWS)
    sections = (
        _element("section", _element("h2", section.title), *map(_block, section.blocks)) for section in worded.sections
    )
    body = _element("article", _element("h1", worded.title), *sections)
    file = f"""{START}<html lang="en">
<meta charset="utf-8">
<meta http-equiv="Content-Security-Policy" content="default-src 'none'; style-src 'unsafe-inline'; base-uri 'none'">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{escape(worded.title)}</title>
<style>{_STYLE}</style>
<main>{_markup(body)}</main>
</html>
"""
    words = re.findall(r"\w+", worded.title)
    return ReportPage(file, f"pathfleet-report-{'-'.join(words)}.html", body, _STYLE)


def _element(tag: str, *children: PageElement | str, **attributes: str) -> PageElement:
    """Return an element. `class_` stands for the attribute `class`, and `aria_label` for `aria-label`."""
    named = {name.rstrip("_").replace("_", "-"): value for name, value in attributes.items() if value}
    return PageElement(tag, named, children)


def _markup(content: PageElement | str) -> str:
    if isinstance(content, str):
        return escape(content)
    attributes = "".join(f' {name}="{escape(value)}"' for name, value in content.attributes.items())
    return f"<{content.tag}{attributes}>{''.join(map(_markup, content.children))}</{content.tag}>"


def _block(block: Block) -> PageElement:
    match block:
        case Table():
            return _table(block)
        case Bars():
            return _bars(block)
        case Timeline():
            return _element("figure", *_lanes(block), _ends(block.ends), class_="timeline")
    return _element("p", block)


def _table(table: Table) -> PageElement:
    head = _element("tr", *(_element("th", text, scope="col") for text in table.heads))
    rows = (_element("tr", *map(_cell, table.heads, row)) for row in table.rows)
    return _element("table", _element("thead", head), _element("tbody", *rows))


def _cell(head: str, text: str) -> PageElement:
    return _element("td", text, class_="short" if len(text) <= _SHORT else "", data_label=head)


def _bars(chart: Bars) -> PageElement:
    """Return a chart whose highest bar fills it. A day without a figure is gray, so that it differs from zero."""
    highest = max(filter(None, chart.values), default=1)
    days = len(chart.values)
    known = []
    unknown = []
    for day, value in enumerate(chart.values):
        if value is None:
            unknown.append((day / days, (day + 1) / days, 1.0))
        else:
            known.append((day / days, (day + 1) / days, value / highest))
    picture = _svg(chart.caption, _boxes(unknown, "unknown"), _boxes(known))
    caption = f"{chart.caption} (gray: no figure)" if unknown else chart.caption
    return _element("figure", _element("figcaption", caption), picture, _ends(chart.ends), class_="bars")


def _lanes(chart: Timeline) -> Iterator[PageElement]:
    since, until = chart.range

    def place(time: int) -> float:
        return min(max((time - since) / (until - since), 0), 1)

    for label, spans in chart.lanes.items():
        yield _element("span", label)
        yield _svg(label, _boxes((place(start), place(end), 1.0) for start, end in spans))


def _svg(label: str, *paths: PageElement) -> PageElement:
    view = f"0 0 {_UNITS} {_UNITS}"
    return _element("svg", *paths, viewBox=view, preserveAspectRatio="none", role="img", aria_label=label)


def _boxes(boxes: Iterable[tuple[float, float, float]], style: str = "") -> PageElement:
    """Return a path of boxes on the base line. Each has its left, its right and its height, from 0 to 1."""
    steps = (
        f"M{left * _UNITS:.0f} {_UNITS}v-{height * _UNITS:.0f}H{right * _UNITS:.0f}V{_UNITS}z"
        for left, right, height in boxes
    )
    return _element("path", d="".join(dict.fromkeys(steps)), class_=style)


def _ends(ends: tuple[str, str]) -> PageElement:
    return _element("div", *(_element("span", text) for text in ends), class_="ends")
