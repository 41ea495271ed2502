"""What the history keeps of a problem: all the harm that it did, with the guests of that time."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import SEVERITIES, Examined, Severity
from pathfleet.core.doctor.harm import harmed
from pathfleet.core.doctor.problems import Problem
from pathfleet.core.doctor.rules import RULES
from pathfleet.core.doctor.rules.failed_io import IO_FAILED, failures
from pathfleet.core.fabric.users import incomplete
from pathfleet.core.guests import last_known
from pathfleet.core.matrix.column import reported_users
from pathfleet.core.report.users import GUEST, Users
from pathfleet.core.wire import Time

#: The kinds of harm with their words, the worst first.
HARMS: Final[Mapping[str, tuple[Severity, str]]] = {
    IO_FAILED: ("error", "failed I/O"),
    "no-path": ("error", "no path"),
    "no-map": ("error", "no map"),
    "no-disk": ("error", "lost disk without a map"),
    "stalled": ("error", "stalled I/O"),
    "other-lun": ("error", "paths to another LUN"),
    "one-path": ("error", "used without multipath"),
    "suspended": ("warning", "suspended I/O"),
    "standby": ("warning", "only standby paths"),
    "last": ("warning", "last path"),
    "fewer": ("warning", "fewer paths"),
    "one-part": ("warning", "single point of failure"),
    "unreliable": ("warning", "unreliable paths"),
    "unknown": ("warning", "unknown state"),
}
#: The id of the alert about any failure of the store.
STORE: Final = "store"
_OF_STORE: Final = tuple(rule.code for rule in RULES if rule.cause == STORE)
#: While paths go or return, their LUNs can have a problem without a cause for this time.
_PASSING_SECONDS: Final[Mapping[Severity, int]] = {"error": 10, "warning": 25, "info": 25}
#: A node with a wrong clock can date its failed I/O back by at most this time.
_BACKDATED_SECONDS: Final = 86_400

#: A start and an end.
Span = tuple[Time, Time]


class Hit(Struct, frozen=True):
    """All that had one kind of harm. `end` is None while it lasts. A guest is a name and a node."""

    start: Time
    end: Time | None
    nodes: frozenset[str]
    luns: frozenset[str]
    guests: frozenset[tuple[str, str]]


class Episode(Struct, frozen=True, rename="kebab"):
    """A problem for as long as `status` showed it. `alert`: the id of its alerts, or their code.

    `hits` are by kind of harm. `over`: the end of failed I/O, which is shown for longer. `muted`: all the time.
    `is_near_cause`: a cause began or ended at its time.
    """

    id: str
    is_cause: bool
    title: str
    severity: Severity
    alert: str
    start: Time
    end: Time | None = None
    nodes: frozenset[str] = frozenset()
    luns: frozenset[str] = frozenset()
    hits: dict[str, Hit] = {}
    guests_unknown: frozenset[str] = frozenset()
    muted: bool = False
    over: Time | None = None
    is_end_unseen: bool = False
    is_near_cause: bool = False

    @property
    def is_passing(self) -> bool:
        """Whether it was too short to be an outage of its own."""
        if self.end is None or self.is_cause or self.over or self.is_end_unseen:
            return False
        return (self.is_near_cause or self.severity != "error") and self.end - self.start < _PASSING_SECONDS[
            self.severity
        ]

    def ended(self, time: int) -> Episode:
        """Return it with an end."""
        return replace(self, end=max(time, self.start), hits=_ended(self.hits, time))

    def continued(self, later: Episode) -> Episode:
        """Return it together with a later time of the same problem. It keeps the title of its worst moment."""
        hits = _ended(self.hits, later.start)
        for kind, hit in later.hits.items():
            old = hits.get(kind, hit)
            start = min(old.start, hit.start)
            hits[kind] = Hit(start, hit.end, old.nodes | hit.nodes, old.luns | hit.luns, old.guests | hit.guests)
        worst = min(self, later, key=lambda part: (SEVERITIES.index(part.severity), -len(part.luns), -len(part.nodes)))
        return replace(
            later,
            title=worst.title,
            severity=worst.severity,
            alert=self.alert if later.muted else later.alert,
            start=min(self.start, later.start),
            nodes=self.nodes | later.nodes,
            luns=self.luns | later.luns,
            hits=hits,
            guests_unknown=self.guests_unknown | later.guests_unknown,
            muted=self.muted and later.muted,
        )


def _ended(hits: Mapping[str, Hit], time: int) -> dict[str, Hit]:
    return {kind: replace(hit, end=hit.end or max(time, hit.start)) for kind, hit in hits.items()}


class Episodes:
    """Follows problems. `current` has those that last by id, and `ended` the others until the caller clears it."""

    def __init__(self) -> None:
        self.current: dict[str, Episode] = {}
        self.ended: list[Episode] = []
        self._causes: set[str] = set()
        self._causes_changed = 0

    def look(self, problems: Iterable[Problem], examined: Examined, now: int) -> None:
        """Take all problems of a moment."""
        before, users, current = {**self.current}, _Guests(examined), {}
        for problem in problems:
            if problem.cause or problem.severity != "info":
                new = _of_problem(problem, examined, users, now)
                current[new.id] = before.pop(new.id).continued(new) if new.id in before else new
        self.current = current  # at once, because a late write reads it from another thread
        if (causes := {cause.id for cause in examined.causes}) != self._causes:
            self._causes, self._causes_changed = causes, now
        for gone in before.values():
            # a node that stops reporting takes its problems with it
            is_unseen = not gone.is_cause and any(
                examined.columns[node].doubt for node in gone.nodes if node in examined.columns
            )
            ended = replace(
                gone.ended(now), is_near_cause=gone.start - self._causes_changed <= _PASSING_SECONDS["error"]
            )
            self.ended.append(replace(ended, is_end_unseen=is_unseen and not ended.is_passing))


class _Guests(dict[str, Users]):
    """The users by node. Those of a node that does not report are its last ones."""

    def __init__(self, examined: Examined) -> None:
        super().__init__(reported_users(examined.columns.values()))
        self._columns = examined.columns

    def __missing__(self, node: str) -> Users:
        last = last_known.of_node(self._columns.get(node), None).users
        self[node] = Users(users=last, cut=sum(user.kind == last_known.UNNAMED for user in last))
        return self[node]


def _of_problem(problem: Problem, examined: Examined, users: Mapping[str, Users], now: int) -> Episode:
    start, over, luns = now, None, harmed(problem, examined)
    if problem.code == IO_FAILED and (failed := failures(examined)):
        users = {node: Users(users=io.users, cut=io.cut) for node, io in failed.items()}
        luns = {IO_FAILED: {node: frozenset().union(*(user.luns for user in users[node].users)) for node in users}}
        start = max(min(now, *(io.start for io in failed.values())), now - _BACKDATED_SECONDS)
        over = min(max(start, *(io.end for io in failed.values())), now)
    down = (cause for cause in examined.causes if cause.id == problem.cause and cause.state != "unsteady")
    if disks := [disk for cause in down for disk in cause.disks if disk.users]:
        lost = luns["no-disk"] = {}
        for disk in disks:
            lost[disk.node] = lost.get(disk.node, frozenset()) | {disk.wwid or disk.device}
    hits = {
        kind: Hit(start, over, frozenset(by_node), frozenset().union(*{*by_node.values()}), _guests(by_node, users))
        for kind, by_node in luns.items()
    }
    unknown = incomplete((node for hit in hits.values() for node in hit.nodes), users)
    is_by_lun = problem.cells and not problem.cause and problem.id != f"{problem.code}:{problem.subject}"
    alert = problem.code if is_by_lun and not problem.mute else problem.id
    return Episode(
        problem.id,
        bool(problem.cause),
        problem.title,
        problem.severity,
        STORE if problem.code in _OF_STORE else alert,
        start,
        nodes=frozenset(problem.nodes),
        luns=frozenset(() if problem.cause else problem.luns),
        hits=hits,
        guests_unknown=frozenset((*unknown, *(disk.node for disk in disks))),
        muted=problem.mute is not None,
        over=over,
    )


def _guests(luns: Mapping[str, frozenset[str]], users: Mapping[str, Users]) -> frozenset[tuple[str, str]]:
    return frozenset(
        (user.name, node)
        for node, wwids in luns.items()
        for user in users[node].users
        if user.kind == GUEST and not user.luns.isdisjoint(wwids)
    )
