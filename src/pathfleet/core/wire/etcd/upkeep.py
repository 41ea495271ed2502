"""The state of etcd's members, and what they need to keep room: a compaction, a defragmentation, the end of an alarm.

etcd keeps old values until a compaction. That frees pages in the file of each member, but only a defragmentation
shrinks the file, and the member answers no request meanwhile. A file that reaches the quota raises the alarm NOSPACE.
"""

from __future__ import annotations

import math
from collections.abc import Collection, Sequence
from typing import Final, Literal

from msgspec import Struct

#: `up` and `cut-off`: it answers, with or without a leader. Of the others, a member with a leader says that they are
#: `connected` or `down`.
State = Literal["up", "cut-off", "connected", "down", "unknown"]
STATES: Final = {
    "cut-off": "runs, but has lost the other members",
    "connected": "does not answer this node, but is connected to the other members",
    "down": "does not run, or has no connection to the other members",
    "unknown": "does not answer this node, and no other member tells whether it runs",
}

NOSPACE, CORRUPT = "NOSPACE", "CORRUPT"
DEFAULT_QUOTA: Final = 2 << 30
#: The commands for an etcd that pathfleet does not change.
MAKE_ROOM: Final = (
    "run `etcdctl compact --physical REVISION` with ETCDCTL_COMMAND_TIMEOUT=10m and the revision of `etcdctl endpoint "
    "status -w fields`, `etcdctl defrag` on one member at a time if its disk has room for a copy, and `etcdctl alarm "
    "disarm` if `etcdctl alarm list` shows only NOSPACE"
)
REPAIR: Final = "find the member with other data by `etcdctl alarm list`, replace it, then run `etcdctl alarm disarm`"

#: Parts of the quota: the pages in use from which to compact, the file from which to defragment, the free pages that
#: are worth it then and during an alarm, and the file below which the alarm would not return at once.
_COMPACT, _LARGE, _WORTH, _WORTH_IN_ALARM, _ROOM = 1 / 16, 1 / 2, 1 / 4, 1 / 20, 0.95
_NEARLY_FULL_PERCENT: Final = 80
#: A member that lacks more revisions is behind. From 5,000 entries of the log, it can need a snapshot.
_BEHIND: Final = 1000
#: etcd allocates its log in files of this size.
_LOG_MIB: Final = 64


class Server(Struct, frozen=True):
    """A member of etcd. It has no `name` before its first start. Only one that answers has the fields after `state`.

    `size` is that of its file, of which it needs `used` bytes. etcd has the `named` endpoint of every started member.
    """

    ident: str
    name: str = ""
    votes: bool = True
    state: State = "unknown"
    endpoint: str = ""
    leads: bool = False
    revision: int = 0
    size: int = 0
    used: int = 0
    alarms: frozenset[str] = frozenset()
    named: str = ""

    @property
    def label(self) -> str:
        """Its name, or its id before it starts."""
        return self.name or self.ident


def alarms(servers: Sequence[Server]) -> frozenset[str]:
    """Return the alarms of the cluster."""
    return frozenset[str]().union(*(each.alarms for each in servers))


def nearly_full(servers: Sequence[Server], quota: int | None) -> int:
    """Return the percent of the quota that the largest file has, in steps of 5. It is 0 below 80."""
    percent = min(max((each.size for each in servers if each.votes), default=0) * 20 // quota * 5, 100) if quota else 0
    return percent if percent >= _NEARLY_FULL_PERCENT else 0


def spare(working: int, voters: int) -> str:
    """Return in words how many members work, and whether one more may fail."""
    last = "; the loss of one more stops the cluster store" if working <= voters // 2 + 1 else ""
    return f"{working} of {voters} members work{last}"


def outdated(endpoints: Collection[str], servers: Sequence[Server]) -> str | None:
    """Return in words how the endpoints of a node differ from the members. One without a vote may be missing."""
    started = [server for server in servers if server.named]
    lacking = [server.label for server in started if server.votes and server.named not in endpoints]
    gone = [endpoint for endpoint in endpoints if endpoint not in {server.named for server in servers}]
    parts = [f"lacks the member {name}" for name in lacking] + [f"has {name}, which is no member" for name in gone]
    return ", and ".join(parts) or None


def is_calm(servers: Sequence[Server], quota: int) -> bool:
    """Return whether all members work, and nothing will be due soon."""
    if any(server.state != "up" or server.alarms for server in servers):
        return False
    return all(server.used < quota * _COMPACT / 2 and server.size < quota * _LARGE for server in servers)


def needs_compaction(servers: Sequence[Server], quota: int, *, is_leader: bool) -> bool:
    """Return whether to drop old values. Nodes other than that of the leader wait for twice the size."""
    return any(each.used > quota * _COMPACT * (1 if is_leader else 2) for each in servers)


def has_room(servers: Sequence[Server], quota: int) -> bool:
    """Return whether old values can stay a little longer."""
    return all(each.used < quota * _COMPACT * 3 for each in servers)


def behind(servers: Sequence[Server]) -> list[Server]:
    """Return the voting members that answer, but are still catching up."""
    up = [server for server in servers if server.votes and server.state == "up"]
    return [server for server in up if any(other.revision - server.revision > _BEHIND for other in up)]


def needed_mib(server: Server, quota: int, free_bytes: int) -> int:
    """Return the free MiB that a member needs to shrink its file. It is 0 if it has them, or if the file is small.

    A defragmentation copies the data to pages that are 90% full, while the log grows. A full disk can crash it.
    """
    needed = (math.ceil(server.used / 0.9 / (_LOG_MIB << 20)) + 1) * _LOG_MIB
    return needed if server.size > quota * _LARGE and free_bytes < needed << 20 else 0


def to_defragment(servers: Sequence[Server], quota: int, done: Collection[str] = ()) -> Server | None:
    """Return the member to defragment now, the leader last. None if none needs it, or if the quorum needs it.

    A member that runs and does not answer may be in a defragmentation. One or two members have none to spare, so they
    pause only during the alarm, when etcd takes no writes anyway. Without writes, free pages can count as used, so
    each large file is due once. `done` has the members that had that turn, and these come last. All wait for a member
    that is behind: before etcd 3.4.38 and 3.5.23, a defragmentation can damage the data of one that gets a snapshot.
    """
    voters, found = [each for each in servers if each.votes], alarms(servers)
    up = [each for each in voters if each.state == "up"]
    is_full = NOSPACE in found
    can_pause = len(up) - 1 > len(voters) // 2 or (is_full and len(up) == len(voters))
    is_unsure = any(each.state in ("connected", "unknown") for each in voters)
    if CORRUPT in found or not can_pause or is_unsure or behind(servers):
        return None
    least = quota * (_WORTH_IN_ALARM if is_full else _WORTH)
    large = [server for server in up if server.size > quota * _LARGE]
    due = [server for server in large if server.size - server.used > least]
    if is_full:
        due += (server for server in large if server.ident not in done)
    return min(due, key=lambda server: (server.ident in done, server.leads, server.ident), default=None)


def can_disarm(servers: Sequence[Server], quota: int) -> bool:
    """Return whether to end the alarm NOSPACE. Never beside CORRUPT, which etcd 3.4 would then stop to enforce."""
    return alarms(servers) == {NOSPACE} and all(each.size < quota * _ROOM for each in servers if each.votes)
