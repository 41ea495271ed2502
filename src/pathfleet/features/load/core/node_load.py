"""What a node has measured of its LUNs and guests. Nodes send this to each other on request, and never store it."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from functools import cached_property

from msgspec import Struct

from pathfleet.core.report.users import GUEST, User, number_of
from pathfleet.features.load.core.flows import Direction, Flow, Io, io_sum, wait_ms


class Usual(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The median latencies of the last day, and the load that only a quarter of it exceeded.

    `read-seconds` and `write-seconds`: how much of the day had enough requests for a latency.
    """

    iops: float = 0.0
    bytes: float = 0.0
    read_ms: float | None = None
    write_ms: float | None = None
    read_seconds: int = 0
    write_seconds: int = 0

    def latency_ms(self, direction: Direction) -> float | None:
        """Return the usual latency of reads or writes."""
        return self.read_ms if direction == "read" else self.write_ms

    def seconds(self, direction: Direction) -> int:
        """Return the time on which that latency rests."""
        return self.read_seconds if direction == "read" else self.write_seconds


class PathLoad(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """The I/O of a LUN between two ports, which are empty if unknown. `is-slow`: as in the cause `slow:PART`."""

    initiator: str
    target: str
    io: Io
    is_slow: bool = False


class LunLoad(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A LUN on a node. `io`: that of its map or namespace, null if unknown. `paths`: those with I/O.

    `volumes`: for a namespace, the I/O of the guests' volumes that lie only on it. `usual`: at its paths.
    `is-stalled`: it has no usable path, it is suspended, or its I/O is stalled.
    """

    wwid: str
    io: Io | None = None
    paths: tuple[PathLoad, ...] = ()
    volumes: Io | None = None
    usual: Usual | None = None
    is_stalled: bool = False

    def at_paths(self, direction: Direction) -> Flow:
        """Return the reads or writes of all paths. Their time is that in the SAN and the array."""
        return io_sum(path.io for path in self.paths).flow(direction)

    def queue_ms(self, direction: Direction) -> float:
        """Return how long a request waits in the host before a path takes it.

        A map counts that time. A namespace does not, so only its volumes show it.
        """
        below = self.at_paths(direction)
        above = (self.volumes or self.io or Io()).flow(direction)
        return wait_ms(above, below) if above.is_measured else 0.0


class DiskLoad(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A disk of a guest with the WWIDs of its LUNs. `io` is null if unknown.

    `is-shared`: it has no counters, as a file, so its I/O is that of its LUNs.
    `is-stalled`: the requests of its volume hang.
    """

    name: str
    luns: tuple[str, ...]
    io: Io | None = None
    is_shared: bool = False
    is_stalled: bool = False


class GuestLoad(Struct, frozen=True, omit_defaults=True):
    """A running guest with its disks on LUNs."""

    name: str
    disks: tuple[DiskLoad, ...]
    usual: Usual | None = None

    @property
    def io(self) -> Io | None:
        """The I/O of all its disks, None if that of one is unknown."""
        return known_sum(disk.io for disk in self.disks)

    @property
    def luns(self) -> set[str]:
        """The WWIDs of the LUNs of all its disks."""
        return {wwid for disk in self.disks for wwid in disk.luns}


class NodeLoad(Struct, frozen=True, dict=True, rename="kebab"):  # cached_property needs `dict`
    """The LUNs and guests of a node in the last 30 seconds.

    `former-guests`: by ID or else name, what was usual for the guests that have stopped or migrated away.
    """

    luns: tuple[LunLoad, ...] = ()
    guests: tuple[GuestLoad, ...] = ()
    former_guests: dict[str, Usual] = {}

    @cached_property
    def by_wwid(self) -> dict[str, LunLoad]:
        """The LUNs by WWID."""
        return {lun.wwid: lun for lun in self.luns}

    def around(self, wwids: Collection[str]) -> NodeLoad:
        """Return only these LUNs, their guests, and the other LUNs of those guests."""
        guests = tuple(guest for guest in self.guests if not guest.luns.isdisjoint(wwids))
        wanted = set(wwids).union(*(guest.luns for guest in guests))
        return NodeLoad(tuple(lun for lun in self.luns if lun.wwid in wanted), guests)

    def guest(self, name: str) -> GuestLoad | None:
        """Return the guest with this name or its ID."""
        key = guest_key(name)
        return next((guest for guest in self.guests if guest_key(guest.name) == key), None)


def guest_key(name: str) -> str:
    """Return what stays the same when a guest migrates or gets another name: its ID, if it has one."""
    return number_of(User(GUEST, name, frozenset())) or name


def known_sum(parts: Iterable[Io | None]) -> Io | None:
    """Return the sum of I/O, None if a part is unknown."""
    known = []
    for part in parts:
        if part is None:
            return None
        known.append(part)
    return io_sum(known)
