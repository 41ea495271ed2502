"""Causes as the API returns them."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final, Literal, Protocol

from msgspec import Struct

from pathfleet.core.report.cause_users import AffectedUser, UsedDisk
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.wire.wire import Severity

Effect = Literal["no-path", "fewer-paths", "marginal", "unknown", "stalled"]
WITHOUT_IO: Final = ("no-path", "stalled")
LunsByNode = Mapping[str, frozenset[str]]

#: The kinds of causes that are no parts of the SAN: the state of LUNs is unknown. Other findings name them.
OF_UNKNOWN: Final = ("daemon", "report", "store")

# The rules of the doctor share these texts, and `pathfleet status` must not load the code that words causes.
STORE_TITLE: Final = "The cluster store is not available"
RESCAN_EMPTY: Final = "`for size in $(grep -lx 0 /sys/block/sd*/size); do echo 1 > ${size%size}device/rescan; done`"
NO_RETURN: Final = "Failed paths do not return until multipathd works."
#: systemd or the socket starts a killed multipathd again, so a restart would stop the new one. From 0.10 on, it asks
#: each device of device-mapper for its status (`dm_is_mpath`), for which a thin pool first writes its metadata.
KILL_AND_START: Final = (
    "If a map queues I/O and has no disk left, first reconnect one. "
    "If multipathd hangs, run `systemctl kill -s KILL multipathd`, and after its exit `systemctl start multipathd`. "
    "A normal stop or restart fails queued I/O. So does the new multipathd, if no_path_retry runs out without a path. "
    "If it does not exit, it may wait for a thin pool on a map without a path. Find a disk of that map for which "
    "`/lib/udev/scsi_id -gud /dev/DISK` prints the map's WWID, and run "
    "`dmsetup message MAP 0 reinstate_path /dev/DISK`."
)
CHECK_POOL: Final = "check the array's space and pool"
PASSES_CHECK: Final = (
    "The paths pass their check and then fail I/O, which points to the storage behind the LUN. Check the free space, "
    "the pool and the log of the array. If the paths do not return at all, check multipathd and the mapping."
)
#: For a node without pathfleet.
REMOVE_DELETED: Final = (
    "If a LUN was deleted on purpose, stop its guests and mounts, run `multipath -f MAP`, and delete each of its "
    "disks, as with `echo 1 > /sys/block/DISK/device/delete`."
)


class Possible(Struct, frozen=True):
    """A component that would explain the same."""

    id: str
    kind: str
    ports: tuple[str, ...]


class CauseEntry(Struct, frozen=True, rename="kebab"):
    """A cause. `settled`: it will not change without a further break. `since`: epoch seconds, null if not known.

    `severity` is `error` if a LUN that may be in use or needed has no path or is stalled, `info` without any LUN.
    `nodes` and `luns` are all that it concerns.
    `cells` says exactly which LUN on which node is in its state because of it.
    `disks` use the component without a map. `losses`: when a flapping component was lost (epoch seconds).
    `slowness`: the evidence against a component that is slow or lossy. Its state is `unsteady`.
    `maintenance`: the window that explains it, which makes it `info`. `name`: what an admin called its component.
    `users`: up to 200 guests, mounts and volume groups on its LUNs. `users_unknown`: nodes that cannot report all.
    `note`: the reason and author of the window in which its component is. A user typed it.
    `stopped`: up to 200 stopped guests of Proxmox VE that cannot start. `stopped_unknown`: why others may be missing.
    `evidence`: the `effect` before it names a user. `lost`: its clause about LUNs without a path, or empty. `down`:
    the component, if the title only says that it is down, or empty.
    `silence`: why one node does not report, such as `offline`.
    `not_back`: the component of its window has returned, but this has not. `events`: the messages with its reason.
    `reason`: the kind of the event that explains it best, or empty. `action`: its first step, if not the usual one.
    `doubts`: the sentences of its `effect` about storage whose paths are unknown.
    `in_window`: its component is in maintenance, but it is an error.
    `background`: it shares an outage with a cause that came later, or with an unplanned one while it is `in_window`.
    """

    id: str
    kind: str
    state: str
    settled: bool
    severity: Severity
    title: str
    effect: str
    remedy: str
    since: int | None = None
    ports: tuple[str, ...] = ()
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    also_possible: tuple[Possible, ...] = ()
    cells: tuple[Cells, ...] = ()
    disks: tuple[UsedDisk, ...] = ()
    losses: tuple[int, ...] = ()
    maintenance: int | None = None
    name: str | None = None
    users: tuple[AffectedUser, ...] = ()
    slowness: Slowness | None = None
    users_unknown: tuple[str, ...] = ()
    note: str = ""
    stopped: tuple[AffectedUser, ...] = ()
    stopped_unknown: tuple[str, ...] = ()
    evidence: str = ""
    lost: str | None = None
    down: str | None = None
    silence: str | None = None
    not_back: bool = False
    events: tuple[LogEvent, ...] = ()
    reason: str = ""
    action: str = ""
    doubts: str = ""
    background: bool = False
    in_window: bool = False

    @property
    def is_silent(self) -> bool:
        """Whether the cause is a node that does not report, outside of maintenance."""
        return bool(self.silence) and self.maintenance is None


class CausesDocument(Struct, frozen=True, rename="kebab"):
    """What is broken now, the worst first. `unknown`: nodes of which nothing is known now.

    `other-errors`: the titles of the critical problems that are no causes. `io-errors`: the nodes with recent,
    unacknowledged I/O errors on working paths.
    """

    causes: tuple[CauseEntry, ...]
    unknown: tuple[str, ...] = ()
    other_errors: tuple[str, ...] = ()
    io_errors: tuple[str, ...] = ()


class Cells(Struct, frozen=True):
    """Each of these LUNs on each of these nodes, and what a cause explains of its state."""

    effect: Effect
    nodes: tuple[str, ...]
    luns: tuple[str, ...]


class Block(Protocol):
    """Each of some LUNs on each of some nodes."""

    @property
    def nodes(self) -> Collection[str]: ...  # noqa: D102
    @property
    def luns(self) -> Collection[str]: ...  # noqa: D102


def luns_by_node(blocks: Iterable[Block]) -> dict[str, frozenset[str]]:
    """Return the LUNs of each node in some blocks of cells."""
    by_node: dict[str, frozenset[str]] = {}
    for block in blocks:
        luns = frozenset(block.luns)
        for node in block.nodes:
            add_luns(by_node, node, luns)
    return by_node


def add_luns(by_node: dict[str, frozenset[str]], node: str, luns: frozenset[str]) -> None:
    """Add LUNs to those of a node. Nodes without others share the set, because a large cluster has a million cells."""
    by_node[node] = by_node[node] | luns if node in by_node else luns


def overlap(ours: LunsByNode, theirs: LunsByNode) -> bool:
    """Return whether both have the same LUN on the same node."""
    pairs = {(ours[node], theirs[node]) for node in ours.keys() & theirs.keys()}
    return any(not one.isdisjoint(other) for one, other in pairs)


def without_io(cells: Iterable[Cells]) -> dict[str, frozenset[str]]:
    """Return by node the LUNs that have no path, or whose I/O stands still."""
    return luns_by_node(block for block in cells if block.effect in WITHOUT_IO)


class Slowness(Struct, frozen=True):
    """The evidence of `nodes` against a component `since` a time (epoch seconds).

    `factor`: how many times slower than its siblings it is, null if it is not. `counters`: error counters that grow.
    """

    nodes: tuple[str, ...]
    since: int
    factor: int | None = None
    counters: tuple[str, ...] = ()
