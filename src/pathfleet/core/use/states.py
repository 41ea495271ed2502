"""Whether a LUN is in use, needed, unused or of unknown use on a node. No other module decides that.

The first row that fits counts:

| on that node                                                                  | the LUN is |
|-------------------------------------------------------------------------------|------------|
| a guest, mount, pool or program has it, or one of its paths, open             | `in-use`   |
| the report is old or may lack a user                                          | `unknown`  |
| its last user ended while the node could not use it                           | `needed`   |
| it had a user before the boot, and is not back                                | `needed`   |
| a storage, a setting, fstab or a stopped guest expects it                     | `needed`   |
| the node has or had it, another node uses it, and it does not come on demand  | `needed`   |
| fstab, the stopped guests or the users on such another node are not all known | `unknown`  |
| nothing, or only a leftover volume, is on it                                  | `unused`   |
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.expectation import Expectations, by_address
from pathfleet.core.matrix.leaving import Demand, plugin_luns
from pathfleet.core.report.cause_users import Blocked, Blocking
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.report.users import BEFORE_BOOT, FORMER, User, Users
from pathfleet.core.storage.storagecfg import Storages
from pathfleet.core.use import fstab, libvirt, reports

UseState = Literal["in-use", "needed", "unused", "unknown"]
NeedKind = Literal["ended-user", "storage", "setting", "fstab", "stopped-guest", "standby", "former-user"]

#: The use of further cells counts as unknown, which keeps the view of a large cluster quick.
_MOST_CELLS: Final = 4000


class _Sharers(Struct, frozen=True):
    """Of the nodes that have or had a LUN, those that are `using` it, and those whose users are `unknown`."""

    using: tuple[str, ...] = ()
    unknown: tuple[str, ...] = ()


class UseEvidence(Struct, frozen=True, dict=True):  # cached_property needs `dict`
    """What shows the use of LUNs: the reports of nodes and the files of their cluster.

    `blocking` returns the stopped guests that need LUNs. `is_partial`: other nodes or stopped guests were not read.
    """

    columns: Mapping[str, Column]
    expectations: Expectations = {}
    notes: Notes = NO_NOTES
    blocking: Blocking | None = None
    is_partial: bool = False
    storages: Storages = Storages({})

    @cached_property
    def by_address(self) -> Expectations:
        """The LUNs of storages that expect no map."""
        return by_address(self.storages)

    @cached_property
    def demand(self) -> Demand:
        """The LUNs on demand."""
        return Demand(self.notes, self.expectations, plugin_luns(self.columns.values()))

    @cached_property
    def sharers(self) -> dict[str, _Sharers]:
        """A cache by WWID."""
        return {}


class Need(Struct, frozen=True):
    """Why a node must reach a LUN. `name`: the user, storage, mount point, or for `standby` the other node."""

    kind: NeedKind
    name: str = ""


class Use(Struct, frozen=True):
    """The use of a LUN on a node. In every state, `users` are the last reported ones, and `needs` the known ones."""

    state: UseState
    users: tuple[User, ...] = ()
    needs: tuple[Need, ...] = ()

    @property
    def is_protected(self) -> bool:
        """Whether a user, a leftover volume, a storage or a stopped guest stands against its removal from the node."""
        return bool(self.users) or any(need.kind in ("storage", "stopped-guest") for need in self.needs)


def use_of(wwid: str, node: str, evidence: UseEvidence) -> Use:
    """Return the use of a LUN on a node."""
    column = evidence.columns.get(node) or Column(node, online=None)
    report = reports.last_reported(column)
    users = tuple(user for user in report.users if wwid in user.luns and user.kind != reports.UNNAMED)
    stopped = evidence.blocking([(node, [wwid])]) if evidence.blocking else Blocked()
    peers = _peers(wwid, column, evidence)
    needs = (
        *_needs_of_ended_users(wwid, report),
        *_configured_needs(wwid, column, evidence),
        *_needs_of_stopped_guests(wwid, column, stopped, users),
        *(Need("standby", peer) for peer in peers.using if peer != node),
    )
    if not reports.is_current(column):
        return Use("unknown", users, needs)
    if _was_open(wwid, column):
        return Use("in-use", users, needs)
    if not reports.has_all_openers_of(wwid, column):
        return Use("unknown", users, needs)
    if needs:
        return Use("needed", users, needs)
    may_be_needed = evidence.is_partial or stopped.doubts or peers.unknown or _files_may_need(wwid, column)
    return Use("unknown" if may_be_needed else "unused", users)


def is_removed(wwid: str, node: str, evidence: UseEvidence) -> bool:
    """Return whether a node may forget a LUN: it is detached and unused, and may hold no disk of a guest."""
    column = evidence.columns[node]
    if wwid in column.maps or wwid not in column.had or not column.had[wwid].detached:
        return False
    # a leftover volume, which holds its dead disk, would be among the users
    return use_of(wwid, node, evidence) == Use("unused") and not last_guests(wwid, node, evidence)


def last_guests(wwid: str, node: str, evidence: UseEvidence) -> list[str]:
    """Return the stopped guests that used a lost namespace last, unless a plug-in detaches it after its use."""
    column = evidence.columns[node]
    if wwid in column.maps and column.maps[wwid].paths_active:
        return []
    names = [guest.name for guest in reports.last_reported(column).last_guests if wwid in guest.luns]
    return [] if names and evidence.demand.covers(node, wwid, column.targets(wwid)) else names


def may_miss_any(cells: Iterable[tuple[str, Collection[str]]], evidence: UseEvidence) -> bool:
    """Return whether anything on a node may miss one of its LUNs. `cells`: nodes, each with LUNs."""
    without_guests = replace(evidence, blocking=None)  # one search for all cells is far quicker
    idle: list[tuple[str, Collection[str]]] = []
    for node, luns in cells:
        for wwid in luns:
            if len(idle) == _MOST_CELLS or _may_miss(wwid, node, without_guests):
                return True
            idle.append((node, [wwid]))
    return evidence.blocking is not None and evidence.blocking(idle) != Blocked()


def _may_miss(wwid: str, node: str, evidence: UseEvidence) -> bool:
    use, column = use_of(wwid, node, evidence), evidence.columns.get(node)
    if column is None or not reports.is_current(column) or _has_or_had(wwid, column):
        return use.state != "unused"
    # the node never had it, so what the cluster expects is only a plan
    is_awaited = use.state == "in-use" or any(need.kind not in ("storage", "setting") for need in use.needs)
    return is_awaited or evidence.is_partial or _files_may_need(wwid, column)


def _files_may_need(wwid: str, column: Column) -> bool:
    return fstab.may_need(wwid, column) or libvirt.may_need(column)


def _was_open(wwid: str, column: Column) -> bool:
    """Return whether a LUN had a user in the last report of a node, with or without its map."""
    report, connections = column.published.users, column.published.fabric
    if report and wwid in report.used_luns:
        return True
    return connections is not None and any(disk.wwid == wwid for disk in connections.bare)


def _has_ended_user(wwid: str, column: Column) -> bool:
    return any(wwid in user.luns for user in reports.last_reported(column).ended)


def _needs_of_ended_users(wwid: str, report: Users) -> list[Need]:
    ended = (user for user in report.ended if wwid in user.luns)
    return [Need(FORMER if user.kind in BEFORE_BOOT else "ended-user", user.name) for user in ended]


def _needs_of_stopped_guests(wwid: str, column: Column, blocked: Blocked, users: Iterable[User]) -> list[Need]:
    names = [guest.name for guest in blocked.guests]
    running = {user.name for user in users}
    names += (name for name in libvirt.guests(wwid, column) if name not in running)
    return [Need("stopped-guest", name) for name in names]


def _configured_needs(wwid: str, column: Column, evidence: UseEvidence) -> Iterator[Need]:
    expected, storages = evidence.expectations.get(wwid), set[str]()
    for source in filter(None, (expected, evidence.by_address.get(wwid))):
        if source.nodes is None or column.node in source.nodes:
            storages.update(source.storages)
    yield from (Need("storage", storage) for storage in sorted(storages))
    if expected and (expected.everywhere or column.node in expected.named):
        yield Need("setting")
    yield from (Need("fstab", place) for place in fstab.mount_points(wwid, column))


def _peers(wwid: str, column: Column, evidence: UseEvidence) -> _Sharers:
    """Return the nodes from which a node could take over the users of a LUN."""
    if not _has_or_had(wwid, column) or evidence.demand.covers(column.node, wwid, column.targets(wwid)):
        return _Sharers()
    if wwid not in evidence.sharers:
        peers = [peer for peer in evidence.columns.values() if _has_or_had(wwid, peer)]
        using = (peer.node for peer in peers if _was_open(wwid, peer) or _has_ended_user(wwid, peer))
        running = (peer for peer in peers if not peer.is_away)
        unknown = (peer.node for peer in running if _may_hide_user(wwid, peer))
        evidence.sharers[wwid] = _Sharers(tuple(using), tuple(unknown))
    return evidence.sharers[wwid]


def _may_hide_user(wwid: str, peer: Column) -> bool:
    """Return whether another node may use a LUN unseen. It gets no new user without a path."""
    if not reports.has_all_openers_of(wwid, peer):
        return True
    had_path = wwid in peer.maps and peer.maps[wwid].paths_active > 0
    return had_path and not reports.is_current(peer)


def _has_or_had(wwid: str, column: Column) -> bool:
    return wwid in column.maps or wwid in column.had
