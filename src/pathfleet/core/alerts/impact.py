"""The impact of an outage: the nodes, LUNs and users without I/O. It stays the same while its diagnosis changes."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed, Victims
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED
from pathfleet.core.doctor.rules.failed_io import off_clock_failures, unaccepted
from pathfleet.core.logs.kinds import is_answer
from pathfleet.core.matrix.causes import add_luns
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import guests_among
from pathfleet.core.report.examination import mark
from pathfleet.core.report.failed_io import steady_name
from pathfleet.core.report.users import GROUP
from pathfleet.core.use.reports import UNNAMED
from pathfleet.core.use.states import use_of

#: A new agent has read users, fstab and stopped guests after this time.
_STARTING_SECONDS: Final = 15


class Impact(Struct, frozen=True):
    """The marks of the nodes and LUNs of an outage (`places`), and of all that runs on them (`users`).

    `overdue`: those marks that have waited long enough for a diagnosis. `nodes`, `luns` and `guests` are those in
    use, by name. `without_map`: the nodes that have lost a disk in use that has no map, and so no queue.
    `lost`: by node, the LUNs without I/O, even unused ones. The other nodes and LUNs of its cause still have paths.
    `silent`: further nodes that it probably includes, but that do not report, each with its last known guests.
    `onset`: since when the first of its users has been without I/O, under whichever cause. `Onsets` sets it.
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
    onset: int | None = None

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
        """Note the current reports, and return for each node that has lost a map its last report before that."""
        for node, previous in self._last_seen.items():
            column = columns.get(node)
            if column is previous:
                continue
            missing = set[str]()
            # the earlier users count only while they can still run, which a reboot ends
            if column and not column.doubt and column.published.boot == previous.published.boot:
                missing = column.had.keys() - column.maps.keys()  # the LUNs that it once had, and that lack a map
            if not missing:
                self._before_loss.pop(node, None)
            elif not previous.doubt and any(wwid in previous.maps for wwid in missing):  # it has just lost one
                self._before_loss[node] = previous
        self._last_seen = columns
        return self._before_loss


def impact_of(harmed: Harmed, examined: Examined, earlier: Mapping[str, Column]) -> Impact | None:
    """Return the nodes, LUNs and users that an error leaves without I/O, None if it is no outage.

    Their marks do not depend on the cause, so alerts can tell whether the same outage has paged already. `earlier` has
    the reports that `LastMaps` keeps.
    """
    problem = harmed.problem
    if problem.code == IO_FAILED:
        return _of_failed_io(examined)
    places: set[str] = set()
    lost: dict[str, frozenset[str]] = {}
    # a place is a node or a LUN with its effect, such as "stalled pve1", so that another effect is news
    for effect, victims in ((_effect_on_cut_off(harmed, examined), harmed.cut_off), ("stalled", harmed.stalled)):
        places.update(f"{effect} {name}" for name in set(victims.luns).union(*victims.luns.values()))
        for node, luns in victims.luns.items():
            add_luns(lost, node, luns)
    users = Victims(lost, examined).possible(earlier)
    nodes = frozenset(user.node for user in users)
    user_names = set(nodes)  # a node stands for the users that it cannot name
    user_names.update(f"{user.node} {user.name}" for user in users if user.kind != UNNAMED)
    user_names.update(f"{disk.node} {user}" for disk in harmed.disks for user in disk.users)
    if not user_names and not (places and problem.cause):
        return None  # no user is affected, and no cause has cut off a LUN
    return Impact(
        places=frozenset(map(mark, places)),
        users=frozenset(map(mark, user_names)),
        nodes=nodes,
        guests=frozenset(guest.name for guest in guests_among(users)),
        luns=frozenset[str]().union(*users.values()),
        without_map=frozenset(disk.node for disk in harmed.disks),
        lost=lost,
        silent={} if problem.code == LAST_REPORT_FAILED else _guests_by_node(harmed.silent),
    )


def _effect_on_cut_off(harmed: Harmed, examined: Examined) -> str:
    """Return "no-path" or "stalled", the word in the marks of the LUNs that a problem cuts off.

    The last report of a silent node can show a stall. It needs the marks of that stall, or it would page again.
    """
    if harmed.problem.code != LAST_REPORT_FAILED:
        return "no-path"
    is_stall = all(luns.issubset(examined.columns[node].stalled) for node, luns in harmed.cut_off.luns.items())
    return "stalled" if is_stall else "no-path"


def _guests_by_node(silent: Victims) -> dict[str, tuple[str, ...]]:
    """Return each silent node with the names of its last known guests, even if it had none."""
    by_node: dict[str, tuple[str, ...]] = dict.fromkeys(silent.luns, ())
    for guest in guests_among(silent.last_known):
        by_node[guest.node] += (guest.name,)
    return by_node


def _of_failed_io(examined: Examined) -> Impact:
    """Return the impact of failed I/O. Each unacknowledged user and reason has a mark, so that a new one pages."""
    recent = unaccepted(examined)
    failures = []
    for node, failure in (off_clock_failures(examined) | recent).items():
        failures += [f"{IO_FAILED} {node} {steady_name(user)}" for user in failure.users]
        if failure.cut:  # its list of users was cut, so only their number shows a further one
            failures.append(f"{IO_FAILED} {node} {len(failure.users) + failure.cut} users")
    for node, failure in recent.items():
        # a further reason needs another repair, so it is as urgent as a further user
        failures += [f"{event.kind} {node}" for event in failure.events if is_answer(event)]
    return Impact(places=frozenset(), users=frozenset(map(mark, failures)))


def may_turn_out_unused(harmed: Harmed, examined: Examined) -> bool:
    """Return whether an outage should wait, because a new agent may yet find that its LUNs are unused.

    Until then they count as in use, so the outage would page as an error although it is only a warning.
    """
    infos = (column.published.info for column in examined.columns.values())
    has_new_agent = any(info and 0 <= examined.now - info.start < _STARTING_SECONDS for info in infos)
    if not has_new_agent or not harmed.cut_off.luns:
        return False
    evidence = replace(examined.evidence_of_use, blocking=None)  # that would be a search for each LUN and node
    uses = (use_of(wwid, node, evidence) for node, wwids in harmed.cut_off.luns.items() for wwid in wwids)
    # a volume group alone does not show that a LUN is in use
    return not any(use.needs or any(user.kind != GROUP for user in use.users) for use in uses)
