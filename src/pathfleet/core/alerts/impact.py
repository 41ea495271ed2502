"""The impact of an outage: the nodes, LUNs and users without I/O. It stays the same while its diagnosis changes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import Problem
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.rules.failed_io import IO_FAILED, off_clock_failures, unaccepted
from pathfleet.core.doctor.silent_guests import LAST_REPORT_FAILED, probably_hit
from pathfleet.core.logs.kinds import is_answer
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.examination import mark
from pathfleet.core.report.failed_io import steady_name
from pathfleet.core.report.users import BEFORE_BOOT, GROUP, GUEST, User
from pathfleet.core.use.reports import UNNAMED, has_all_openers, last_reported
from pathfleet.core.use.states import use_of
from pathfleet.core.use.texts import idle_sentence

_NO_PATH: Final = "no-path"
_STALLED: Final = "stalled"
#: A new agent has read users, fstab and stopped guests after this time.
_STARTING_SECONDS: Final = 15


class Impact(Struct, frozen=True):
    """The marks of the nodes and LUNs of an outage (`places`), and of all that runs on them (`users`).

    `overdue`: those marks that have waited long enough for a diagnosis. `nodes`, `luns` and `guests` are those in
    use, by name. `without_map`: the nodes that have lost a disk in use that has no map, and so no queue.
    `lost`: by node, the LUNs without I/O, even unused ones. The other nodes and LUNs of its cause still have paths.
    `silent`: further nodes that it probably includes, but that do not report, each with its last known guests.
    """

    places: frozenset[str]
    users: frozenset[str] = frozenset()
    overdue: frozenset[str] = frozenset()
    nodes: frozenset[str] = frozenset()
    guests: frozenset[str] = frozenset()
    luns: frozenset[str] = frozenset()
    without_map: frozenset[str] = frozenset()
    lost: Mapping[str, frozenset[str]] = {}
    silent: Mapping[str, tuple[str, ...]] = {}

    @property
    def nodes_without_io(self) -> frozenset[str]:
        """The nodes whose users have lost a LUN, with or without a map."""
        return self.nodes | self.without_map

    @property
    def marks(self) -> frozenset[str]:
        """All its marks."""
        return self.places | self.users


class LastMaps:
    """Keeps the report of each node from just before it lost a map, for as long as that map is missing.

    A node reports no users of a LUN without a map, so only that report has them.
    """

    def __init__(self) -> None:
        #: Both have a column, which is all that a node reports, by node.
        self._last_seen: Mapping[str, Column] = {}
        self._before_loss: dict[str, Column] = {}

    def follow(self, columns: Mapping[str, Column]) -> Mapping[str, Column]:
        """Take the current columns, and return the kept ones."""
        for node, previous in self._last_seen.items():
            column = columns.get(node)
            if column is previous:
                continue
            missing = set[str]()
            if column and not column.doubt and column.published.boot == previous.published.boot:
                missing = column.had.keys() - column.maps.keys()
            if not missing:
                self._before_loss.pop(node, None)
            elif not previous.doubt and not missing.isdisjoint(previous.maps):
                self._before_loss[node] = previous
        self._last_seen = columns
        return self._before_loss


class Impacts:
    """The impacts of the problems of one moment.

    `earlier` has the columns that `LastMaps` keeps.
    """

    def __init__(self, examined: Examined, earlier: Mapping[str, Column]) -> None:
        self._examined = examined
        self._earlier = earlier
        self._users: dict[str, tuple[User, ...]] = {}

    def of(self, problem: Problem, luns: Collection[str]) -> Impact | None:
        """Return the impact of a problem on some of its LUNs, None if it is no outage."""
        if problem.severity != "error":
            return None
        if problem.code == IO_FAILED:
            return self._of_failed_io()
        places, users = set[str](), set[str]()
        nodes, guests, in_use = set[str](), set[str](), set[str]()
        all_lost = defaultdict[str, frozenset[str]](frozenset)
        for effect in (_NO_PATH, _STALLED):
            lost = self._lost(problem, luns, effect)
            places.update(mark(f"{effect} {name}") for name in set(lost).union(*lost.values()))
            for node, wwids in lost.items():
                all_lost[node] |= wwids
                for user in self._users_of(node, wwids):
                    users.add(mark(node))  # stands for those that it cannot name
                    nodes.add(node)
                    in_use |= user.luns & wwids
                    if user.kind != UNNAMED:
                        users.add(mark(f"{node} {user.name}"))
                    if user.kind == GUEST:
                        guests.add(user.name)
        bare_disks = self._bare_disks(problem)
        users.update(mark(f"{disk.node} {user}") for disk in bare_disks for user in disk.users)
        if users or (places and problem.cause):
            names = frozenset(nodes), frozenset(guests), frozenset(in_use)
            without_map = frozenset(disk.node for disk in bare_disks)
            impact = Impact(frozenset(places), frozenset(users), frozenset(), *names, without_map, dict(all_lost))
            return impact if problem.code == LAST_REPORT_FAILED else replace(impact, silent=self._silent(problem))
        return None

    def _silent(self, problem: Problem) -> dict[str, tuple[str, ...]]:
        """Return by silent node its last known guests that a problem probably hits."""
        silent = {}
        for node, luns in probably_hit(problem, self._examined).items():
            users = self._examined.last_users[node].users
            silent[node] = tuple(user.name for user in users if user.kind == GUEST and user.luns & luns)
        return silent

    def awaits_use(self, problem: Problem, luns: Collection[str]) -> bool:
        """Return whether an outage may be an error only because an agent has just started."""
        infos = (column.published.info for column in self._examined.columns.values())
        if not any(info and 0 <= self._examined.now - info.start < _STARTING_SECONDS for info in infos):
            return False
        lost = self._lost(problem, luns, _NO_PATH)
        evidence = replace(self._examined.evidence_of_use, blocking=None)  # which would search for each cell
        uses = (use_of(wwid, node, evidence) for node, wwids in lost.items() for wwid in wwids)
        return bool(lost) and not any(use.needs or any(user.kind != GROUP for user in use.users) for use in uses)

    def guests(self, problem: Problem, luns: Collection[str], *, besides: Collection[str] = ()) -> list[str]:
        """Return the last known guests of an outage, each with its node, `besides` those on some nodes."""
        names = []
        for effect in (_NO_PATH, _STALLED):
            for node, wwids in self._lost(problem, luns, effect).items():
                users = () if node in besides else self._users_of(node, wwids)
                names += [f"{user.name} on {node}" for user in users if user.kind == GUEST]
        return list(dict.fromkeys(names))

    def idle_sentence(self, problem: Problem, luns: Collection[str]) -> str:
        """Return what needs the lost LUNs of a problem if none is in use, else an empty text."""
        if self._lost(problem, luns, _STALLED):  # its guests matter more
            return ""
        lost = self._lost(problem, luns, _NO_PATH)
        return idle_sentence(lost.items(), self._examined.evidence_of_use, self._examined.label)

    def _users_of(self, node: str, luns: Collection[str]) -> list[User]:
        """Return the last known users of LUNs. One without a name stands for those that the node cannot report."""
        if node not in self._users:
            column = self._examined.columns.get(node)
            reports_ended = column is not None and has_all_openers(column)
            earlier = () if reports_ended else last_reported(self._earlier.get(node)).active
            of_missing = (replace(user, luns=user.luns.difference(column.maps)) for user in earlier if column)
            report = last_reported(column)
            ended = (user for user in report.ended if user.kind not in BEFORE_BOOT)
            self._users[node] = (*report.active, *ended, *of_missing)
        return [user for user in self._users[node] if not user.luns.isdisjoint(luns)]

    def _lost(self, problem: Problem, luns: Collection[str], effect: str) -> dict[str, set[str]]:
        """Return by node the LUNs on which a problem has an effect."""
        if problem.code == LAST_REPORT_FAILED and effect == _NO_PATH:
            return {node: set(luns) for node in problem.nodes}
        lost = defaultdict[str, set[str]](set)
        for cells in problem.cells:
            own_effect = _NO_PATH if problem.code in ("luns-failed", "luns-missing") else cells.reason
            if own_effect == effect and (wwids := set(luns).intersection(cells.luns)):
                for node in cells.nodes:
                    lost[node] |= wwids
        return lost

    def _bare_disks(self, problem: Problem) -> list[UsedDisk]:
        """Return the disks in use without a map whose only connection a cause has taken."""
        return [disk for cause in self._examined.causes if cause.id == problem.cause for disk in cause.disks]

    def _of_failed_io(self) -> Impact:
        """Return the users that a message names. Acknowledged ones are news again when their I/O fails again."""
        recent = unaccepted(self._examined)
        news = []
        for node, failure in (off_clock_failures(self._examined) | recent).items():
            news += [f"{IO_FAILED} {node} {steady_name(user)}" for user in failure.users]
            if failure.cut:
                news.append(f"{IO_FAILED} {node} {len(failure.users) + failure.cut} users")
        for node, failure in recent.items():
            # a further reason needs another repair, so it is as urgent as a further user
            news += [f"{event.kind} {node}" for event in failure.events if is_answer(event)]
        return Impact(frozenset(), frozenset(map(mark, news)))
