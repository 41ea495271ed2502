"""The load and the latency of guests and LUNs as the API returns them."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal, get_args

from msgspec import Struct

from pathfleet.features.load.core.flows import Direction, Io

Verdict = Literal["stalled", "path", "node", "lun", "array", "host-queue", "unknown", "usual", "idle"]
Doubt = Literal[
    "no-samples", "failed-io", "full-pool", "no-past", "few-requests", "large-requests", "uneven-paths", "unexplained"
]
#: What the figures of its own node show about a guest or LUN.
Trouble = Literal["stalled", "slow"]
SLOW_VERDICTS: Final[tuple[Verdict, ...]] = ("stalled", "path", "node", "lun", "array", "host-queue")
#: A shorter past may be nothing but the slowdown itself. It can show that something is slow, but not that it is usual.
CONCLUSIVE_SECONDS: Final = 3600


class Figures(Struct, frozen=True, gc=False, rename="kebab"):
    """Requests and bytes per second, and the mean latencies, which are null with too few requests."""

    read_iops: float
    write_iops: float
    read_bytes: float
    write_bytes: float
    read_ms: float | None
    write_ms: float | None
    #: Only for a LUN: how much of the latency is a wait in the host.
    queue_ms: float | None = None

    @property
    def iops(self) -> float:
        """The reads and writes per second."""
        return self.read_iops + self.write_iops


def figures_of(io: Io | None, queue_ms: float | None = None) -> Figures | None:
    """Return I/O in round figures, None if it is unknown."""
    if io is None:
        return None
    read, write = io.read, io.write
    rates = round(read.iops, 2), round(write.iops, 2), round(read.bytes), round(write.bytes)
    queue_ms = round(queue_ms, 3) if queue_ms is not None and io.both.is_measured else None
    return Figures(*rates, read.latency_ms, write.latency_ms, queue_ms)


class LoadShare(Struct, frozen=True, rename="kebab"):
    """A source of load, with its share from 0 to 1 of the time that all requests take.

    `guests`: one guest. If it `is-shared`, it is the rest of the node's I/O, with the guests whose disks are files.
    """

    node: str
    guests: tuple[str, ...]
    share: float
    iops: float
    bytes: float
    is_shared: bool = False


class LoadDiagnosis(Struct, frozen=True, rename="kebab"):
    """Where the time of a guest or LUN goes. `text` says it in words.

    `verdict`: its I/O is `stalled`; it is slow on a `path`, on all paths of its `node`, at its `lun`, at the whole
    `array`, or in the `host-queue`; that is `unknown`, because of a `doubt`; it is as `usual`; or it is `idle`.

    The figures are about the reads or writes of one disk on the LUN `wwid`. Of their `latency-ms`, `san-ms` is in the
    SAN and the array, and `queue-ms` in a full queue of the host. `usual-ms`: the median of `san-ms` over
    `usual-seconds` of the last day.

    `compared-ms`: the latency of the faster paths or nodes, or else the guest's own usual one.
    `slow-ms`: that of the slow paths. `parts`: the ids of their slow components, or of a slow controller.
    `other-luns`: the busy LUNs of the same array, of which `slow-luns` are slow too. `sources`: those of most of the
    load, if that is the cause. `unheard`: the nodes whose load is unknown.
    `also-slow`, `also-stalled`: the WWIDs of the guest's further LUNs that are slow or stalled.
    """

    verdict: Verdict
    node: str
    guest: str | None = None
    text: str = ""
    doubt: Doubt | None = None
    wwid: str | None = None
    #: The disk that is stalled although its LUN is not.
    disk: str | None = None
    direction: Direction | None = None
    latency_ms: float | None = None
    san_ms: float | None = None
    queue_ms: float | None = None
    usual_ms: float | None = None
    usual_seconds: int = 0
    compared_ms: float | None = None
    slow_ms: float | None = None
    parts: tuple[str, ...] = ()
    other_luns: int = 0
    slow_luns: int = 0
    has_one_path: bool = False
    is_shared: bool = False
    sources: tuple[LoadShare, ...] = ()
    unheard: tuple[str, ...] = ()
    also_slow: tuple[str, ...] = ()
    also_stalled: tuple[str, ...] = ()


class DiskLoadRow(Struct, frozen=True, rename="kebab"):
    """A disk with the WWIDs of its LUNs. `shared`: it has no counters, as a file, and has the figures of its LUNs."""

    name: str
    luns: tuple[str, ...]
    figures: Figures | None
    shared: bool


class GuestLoadRow(Struct, frozen=True, rename="kebab"):
    """A running guest with the sum of its disks on LUNs. `shared`: one of them is. Unknown `figures` are null."""

    name: str
    node: str
    figures: Figures | None
    shared: bool
    disks: tuple[DiskLoadRow, ...]
    trouble: Trouble | None = None


class LunLoadRow(Struct, frozen=True, rename="kebab"):
    """A LUN with the sum of the nodes that have figures. `nodes`: those with I/O, and those whose I/O is unknown."""

    wwid: str
    figures: Figures | None
    nodes: Mapping[str, Figures | None]
    trouble: Trouble | None = None


class ClusterLoad(Struct, frozen=True, rename="kebab"):
    """Guests and LUNs in the last `seconds`, the busiest first.

    `subject`: the kind of object that the name stands for. `labels`: those of the LUNs by WWID.
    `silent`: by node, why its I/O is missing.
    """

    seconds: int
    subject: Literal["cluster", "guest", "lun", "storage", "component"]
    diagnoses: tuple[LoadDiagnosis, ...]
    guests: tuple[GuestLoadRow, ...]
    luns: tuple[LunLoadRow, ...]
    labels: Mapping[str, str]
    silent: Mapping[str, str]


def trouble_of(diagnosis: LoadDiagnosis) -> Trouble | None:
    """Return whether a guest or LUN is stalled or slow, None if it is neither."""
    if diagnosis.verdict not in SLOW_VERDICTS:
        return None
    return "stalled" if diagnosis.verdict == "stalled" else "slow"


def urgency(diagnosis: LoadDiagnosis) -> tuple[int, float]:
    """Return a sort key: a stall first, then the slow ones, then those that are unknown. The longest latency leads."""
    verdict: Verdict = diagnosis.verdict
    return get_args(Verdict).index("path" if trouble_of(diagnosis) == "slow" else verdict), -(
        diagnosis.latency_ms or 0
    )
