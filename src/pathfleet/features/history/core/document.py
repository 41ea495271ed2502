"""The changes, faults and availability of the history, as the API returns them. There, a fault is an `Outage`."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.doctor.problems.outputs import IO_FAILED, PROBABLY_HIT, UNUSED
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FULL
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.report.users import DEAD_DISK, PAUSED
from pathfleet.core.wire.wire import Severity
from pathfleet.features.history.core.incidents.document import Incident
from pathfleet.features.history.core.no_alert import NoAlertReason
from pathfleet.features.history.core.spans import OpenSpan, Span
from pathfleet.features.load.core.slow_times import SlowTime

Told = Literal["sent", "partly", "unconfirmed", "waiting", "given-up", "none", "not-recorded"]
#: The tag of a recorded action that changes no configuration, such as a new token or a freed volume.
ACTION: Final = "action"
Kind = Literal["lun", "node", "cause", "configuration", "gap", "maintenance"]
#: The kinds of harm with their words, the worst first.
HARMS: Final[Mapping[str, tuple[Severity, str]]] = {
    IO_FAILED: ("error", "failed I/O"),
    "no-path": ("error", "no path"),
    "no-map": ("error", "no map"),
    "no-disk": ("error", "lost disk without a map"),
    "stalled": ("error", "stalled I/O"),
    THIN_POOL_FAILED: ("error", "failed thin pool"),
    THIN_POOL_FULL: ("error", "full thin pool"),
    DEAD_DISK: ("error", "dead disk"),
    PAUSED: ("error", "paused after an I/O error"),
    "other-lun": ("error", "paths to another LUN"),
    "one-path": ("error", "used without multipath"),
    PROBABLY_HIT: ("error", "probably no I/O (last known guests)"),
    "suspended": ("warning", "suspended I/O"),
    "standby": ("warning", "only standby paths"),
    "last": ("warning", "last path"),
    "fewer": ("warning", "fewer paths"),
    "one-part": ("warning", "single point of failure"),
    "unreliable": ("warning", "flapping or slow paths"),
    "not-mapped": ("warning", "storage not mapped"),
    UNUSED: ("warning", "unusable, no known user"),
    "unknown": ("warning", "unknown state"),
}
#: The kinds of harm that follow from another fault, and last until an admin acts.
STUCK: Final = (PAUSED, DEAD_DISK)


class HarmIntervals(Struct, frozen=True, rename="kebab"):
    """The `spans` in which these nodes and guests had an impact. The end of one that lasts is null.

    `guests` has no more than the impact lists. `is-upper-bound`: only its first start and last end were recorded.
    """

    spans: tuple[OpenSpan, ...]
    nodes: tuple[str, ...]
    guests: tuple[str, ...]
    is_planned: bool = False
    is_upper_bound: bool = False


class PastHarm(Struct, frozen=True, rename="kebab"):
    """One `kind` of impact, from when it was first seen until it was last over. `text` is the kind in words.

    `luns` and `guests` are the first of those counted. A guest has the node of that time, and only its worst impact.
    `intervals` say who had it when.
    """

    kind: str
    text: str
    severity: Severity
    start: int
    end: int | None
    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    lun_count: int
    guests: tuple[tuple[str, str], ...]
    guest_count: int
    intervals: tuple[HarmIntervals, ...] = ()


class Outage(Struct, frozen=True, rename="kebab"):
    """A fault: a cause or another problem from `start` to `end`, which is null while it lasts, in epoch seconds.

    `severity` is its worst, `info` if it was planned. `harm` has the worst first. Both are null if not recorded.
    `guests-unknown`: nodes that did not report all guests. `unresolved`: as in the history, or `unseen` if it ended
    while nothing was recorded. `alert`: the id of its alerts, or their code. `deliveries`: places in that list.
    `told`: the best outcome of those that announced it. `shown-until`: when it left `status`, or when failed I/O
    was found. `first-over`: when failed I/O ended on the first of its nodes.

    `no-alert-reason`: why `told` is `none`, null without evidence. `alert-delay`: the seconds that it had to last for
    an alert. `part-of`: the id of the cause that it became a part of. `events`: the messages with its reason.
    `simulated`: it is part of the past with which a demo starts. `skipped`: the seconds between its start and its end
    that never passed, because the clock jumped ahead. `elsewhere`: it is no fault of the array that was asked for, and
    `harm` has only the LUNs of that array. `problem-ids`: the ids of failed I/O in `status`, the oldest first.
    """

    id: str
    kind: Literal["cause", "problem"]
    title: str
    start: int
    end: int | None
    nodes: tuple[str, ...]
    alert: str
    shown_until: int | None
    severity: Severity | None = None
    harm: tuple[PastHarm, ...] | None = None
    guests_unknown: tuple[str, ...] = ()
    muted: bool = False
    unresolved: str | None = None
    told: Told = "not-recorded"
    deliveries: tuple[int, ...] = ()
    first_over: int | None = None
    no_alert_reason: NoAlertReason | None = None
    alert_delay: int | None = None
    part_of: str | None = None
    events: tuple[LogEvent, ...] = ()
    simulated: bool = False
    skipped: int = 0
    elsewhere: bool = False
    problem_ids: tuple[str, ...] = ()

    @property
    def is_logged_failure(self) -> bool:
        """Whether it is failed I/O from a log. Its end is then the last known error, which need not be a repair."""
        return bool(self.first_over and self.events)


class Outages(Struct, frozen=True, rename="kebab"):
    """The faults (`outages`) that reach into a range, and the `incidents` that they form. Both have the newest first.

    `events`: windows, reboots and configuration changes.
    Nothing was recorded in the `gaps`. In `only-causes`, no impact and no other problems were recorded.
    Deliveries may be missing in `delivery-gaps`. `cut`: faults that had ended by this time are left out because of
    the limit. `names`: labels of LUNs by WWID. `trouble`, `unknown` and `unseen` are as in the history.
    `slow-times`: those of the guest or LUN that was asked for, the oldest first.
    """

    since: int
    until: int
    outages: tuple[Outage, ...] = ()
    events: tuple[Entry, ...] = ()
    deliveries: tuple[Delivery, ...] = ()
    gaps: tuple[Span, ...] = ()
    only_causes: tuple[Span, ...] = ()
    delivery_gaps: tuple[Span, ...] = ()
    cut: int | None = None
    names: dict[str, str] = {}
    trouble: str | None = None
    unknown: dict[str, str] = {}
    unseen: tuple[str, ...] = ()
    incidents: tuple[Incident, ...] = ()
    slow_times: tuple[SlowTime, ...] = ()


class Change(Struct, frozen=True):
    """A change without its time, LUNs and nodes.

    `before` and `after` are state words, None if the object was or is missing. `text` adds details: the paths of a
    LUN, the changed property of a node, the title of a cause, or who changed the configuration. `cause` is the id of a
    cause. `unresolved`: it ended without a known repair, and is `no-longer-expected` or only `closed`.
    `tag`: `flags` of a LUN changed, the `presence` of a node or its multipathd did, or a cause is `planned`.
    It is `reboot` after a node's boot, `clock` for a jump of the clock, and `simulated` in the past of a demo.
    An entry of the configuration is an `action` if it changed no setting.
    `missed`: the seconds before a gap's entry that were not recorded, null if that is unknown.
    """

    kind: Kind
    text: str = ""
    before: str | None = None
    after: str | None = None
    cause: str | None = None
    unresolved: str | None = None
    tag: str = ""
    missed: int | None = None


class Entry(Change, frozen=True, kw_only=True, rename="kebab"):
    """A change with its `time` (epoch seconds).

    The same change of the same LUNs and nodes is one entry: it happened `times` times since `first`. `luns` has up to
    50 of the `lun_count` LUNs. `seconds`: how long an incident lasted, null if it has not ended or is none.
    """

    time: int
    first: int
    times: int = 1
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    lun_count: int = 0
    seconds: int | None = None

    @property
    def has_flags(self) -> bool:
        """Whether a flag of a LUN changed."""
        return self.tag == "flags"


class History(Struct, frozen=True, kw_only=True, rename="kebab"):
    """The latest changes, the newest first. The list is complete from `since` on (epoch seconds).

    `trouble`: why changes are missing, or are not recorded now. `names`: aliases of the LUNs by WWID.
    `unknown`: a sentence for each parameter whose name neither the cluster nor its history has.
    `unseen`: which changes may be missing although the recording works. `given-names`: those that admins gave.
    `labels`: what texts call the LUNs. `losses`: for a query by cause, the times that count against each flapping
    component, by its id. A brief loss can lack an entry.
    """

    entries: tuple[Entry, ...] = ()
    since: int
    trouble: str | None = None
    names: dict[str, str] = {}
    unknown: dict[str, str] = {}
    unseen: tuple[str, ...] = ()
    given_names: dict[str, str] = {}
    labels: dict[str, str] = {}
    losses: dict[str, tuple[int, ...]] = {}


class Uptime(Struct, frozen=True, rename="kebab"):
    """The figures of a guest, or of a LUN by its WWID. `nodes`: where it was harmed, or its state was unknown.

    A guest is without I/O while any of its LUNs is, and a LUN while it is on any node. `planned-seconds` are a part of
    that time. `available` is the share (0 to 1) of `available-seconds` in the `counted-seconds`, which are those with
    and those without I/O. `coverage` is their share of the range. The rest is unrecorded or in `unknown-seconds`.
    `is-upper-bound`: of an impact, only the first start and last end are known.
    """

    name: str
    nodes: tuple[str, ...]
    without_io_seconds: int
    planned_seconds: int
    failed_io_count: int
    last_path_seconds: int
    unknown_seconds: int
    available_seconds: int
    counted_seconds: int
    available: float | None
    is_upper_bound: bool
    #: None if a holder of the view with the previous release has made the figures.
    coverage: float | None = None


class LunDowntime(Struct, frozen=True, rename="kebab"):
    """The time for which each of these `luns` was without I/O on each of these `nodes`."""

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    without_io_seconds: int
    planned_seconds: int
    is_upper_bound: bool


class Availability(Struct, frozen=True, rename="kebab"):
    """The `guests` and `luns` that had harm or an unknown state in a range, the worst first. Times are epoch seconds.

    All others were available for the `recorded-seconds`, whose share (0 to 1) is `recorded`. In the `unrecorded`
    spans, no agent recorded, the cluster store was away, or a clock skipped the time.
    `incomplete-nodes` had an outage without reporting all their guests. `unobserved-guests` had failed I/O or a
    stopped thin pool while their state was unknown, so their figures can lack a pause. `luns-by-node` has the
    outages of LUNs for each node alone, the longest first.
    """

    since: int
    until: int
    recorded_seconds: int
    recorded: float
    unrecorded: tuple[Span, ...]
    guests: tuple[Uptime, ...] = ()
    luns: tuple[Uptime, ...] = ()
    incomplete_nodes: tuple[str, ...] = ()
    unobserved_guests: tuple[str, ...] = ()
    luns_by_node: tuple[LunDowntime, ...] = ()
