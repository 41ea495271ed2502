"""The report on the SAN, as the API returns it."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.core.doctor.problems.outputs import Problem, Unchecked
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.review.redundancy import Redundancy


class OpenItems(Struct, frozen=True):
    """What `status` and `maintenance list` have now for the whole cluster. `windows` is null if unreadable."""

    problems: tuple[Problem, ...]
    advice: tuple[Problem, ...]
    unexamined: tuple[Unchecked, ...]
    windows: tuple[MaintenanceWindow, ...] | None


class SanReport(Struct, frozen=True, kw_only=True, rename="kebab"):
    """A report from `since` to `until`, which the `node` made at a `time`. Times are epoch seconds.

    `cluster`: its given name. `component`: the title of the only one that it covers. `redundancy` and `open` are as of
    its `time`. `warnings`: why it may be out of date or incomplete.
    """

    cluster: str | None
    component: str | None
    since: int
    until: int
    time: int
    node: str
    warnings: tuple[str, ...]
    redundancy: Redundancy
    open: OpenItems


class PageElement(Struct, frozen=True):
    """An element of HTML or SVG. A string among its `children` is text, and never markup."""

    tag: str
    attributes: dict[str, str]
    children: tuple[PageElement | str, ...]


class ReportPage(Struct, frozen=True):
    """A report as an HTML `file`. The web UI may not parse markup, so it gets the `body` and the `style` apart."""

    file: str
    body: PageElement
    style: str
