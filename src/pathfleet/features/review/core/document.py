"""The report on the SAN, as the API returns it."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.core.doctor.problems.outputs import Problem, Unchecked
from pathfleet.core.fabric.impact.answer import AfterReboot, Answer, Doubt
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.features.failover.core.document import Failovers
from pathfleet.features.history.core.days.document import Trends
from pathfleet.features.history.core.document import Availability
from pathfleet.features.history.core.incidents.document import Incident
from pathfleet.features.load.core.slow_times import SlowTimes


class OpenItems(Struct, frozen=True):
    """What `status` and `maintenance list` have now for the whole cluster. `windows` is null if unreadable."""

    problems: tuple[Problem, ...]
    advice: tuple[Problem, ...]
    unexamined: tuple[Unchecked, ...]
    windows: tuple[MaintenanceWindow, ...] | None


class PastIncidents(Struct, frozen=True):
    """The incidents that reach into a range, the newest first. `cut`: those that ended by this time are left out.

    `doubts`: why others may be missing. `elsewhere`: in the report of an array, the number of those that left its LUNs
    without I/O and are not attributed to it.
    """

    incidents: tuple[Incident, ...]
    cut: int | None
    doubts: tuple[str, ...]
    elsewhere: int = 0


class SanReport(Struct, frozen=True, kw_only=True, rename="kebab"):
    """A report from `since` to `until`, which the `node` made at a `time`. Times are epoch seconds.

    `cluster`: its given name. `component`: the title of the only one that it covers, with the LUNs that have a path
    through it. `redundancy` and `open` are as of its `time`. `warnings`: why it may be out of date or incomplete.
    `availability`, `past`, `trends`, `slow` and `failovers` are null if they are `unread`, which has each reason.
    `other-guests` run now, and `availability` does not have them. `guests-unknown`: nodes that may run more.
    `lun-names`: by WWID, the labels of the LUNs in `availability`.
    `failovers` also has those before `since`.
    """

    cluster: str | None
    component: str | None
    since: int
    until: int
    time: int
    node: str
    warnings: tuple[str, ...]
    unread: dict[str, str]
    redundancy: Redundancy
    availability: Availability | None
    other_guests: tuple[str, ...]
    guests_unknown: tuple[str, ...]
    lun_names: dict[str, str]
    past: PastIncidents | None
    trends: Trends | None
    slow: SlowTimes | None
    open: OpenItems
    failovers: Failovers | None = None


class PageElement(Struct, frozen=True):
    """An element of HTML or SVG. A string among its `children` is text, and never markup."""

    tag: str
    attributes: dict[str, str]
    children: tuple[PageElement | str, ...]


class ReportPage(Struct, frozen=True):
    """A report as an HTML `file` with a `name`. The web UI may not parse markup, so it gets `body` and `style` too."""

    file: str
    name: str
    body: PageElement
    style: str


class WeakPoint(Struct, frozen=True):
    """A component for which `impact` has the `answer` `no` or `cannot-tell`.

    `includes`: the ids of further components with that answer, all of whose connections need this one too.
    `smallest`: the titles of those of them that include no other.
    """

    id: str
    title: str
    answer: Answer
    reason: str
    includes: tuple[str, ...]
    smallest: tuple[str, ...] = ()


class Redundancy(Struct, frozen=True, rename="kebab"):
    """The components whose failure would or may harm LUNs now, and the ids of those that `can-fail`, each alone.

    Whole arrays and nodes are in neither list. `unknown`: the nodes that do not report. `after-reboot`: what nodes
    lack after their next boot. `after-reboot-unknown`: why they may lack more. `pathless`: the nodes with LUNs that
    have no path now. A component that only these wait for is in neither list.
    """

    weak_points: tuple[WeakPoint, ...]
    can_fail: tuple[str, ...]
    unknown: tuple[str, ...]
    after_reboot: tuple[AfterReboot, ...]
    after_reboot_unknown: tuple[Doubt, ...]
    pathless: tuple[str, ...] = ()
