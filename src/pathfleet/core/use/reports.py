"""What the report of a node shows about the users of its LUNs. No other module decides which reports count.

| a node that                           | `is_current` | `is_complete` | `last_reported` has            |
|---------------------------------------|--------------|---------------|--------------------------------|
| reports                               | yes          | yes           | its users                      |
| cannot see or list all users          | yes          |               | those, and `UNNAMED`           |
| has just restarted its agent          | yes          |               | the earlier ones and `UNNAMED` |
| reports while multipathd fails        | yes          |               | its users and `UNNAMED`        |
| is offline, stale or has stopped      |              | as it was     | its last users                 |
| has no agent                          |              |               | `UNNAMED`                      |

A *leftover* is a volume group whose volumes on a LUN are active, although nothing has them open. It loses nothing in
an outage, so only `current_users` and `last_reported` have it. Guards use those two.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from pathfleet.core.maps.health import Health
from pathfleet.core.report import users
from pathfleet.core.report.users import STARTING, User, Users

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column

#: The kind of a user that stands for all those that a report lacks. It has every LUN that they may use.
UNNAMED: Final = "unnamed"


def is_current(column: Column) -> bool:
    """Return whether the agent of a node reports its users now."""
    if column.proxmox_reports:
        return False
    # without multipathd, the agent follows the users of the kernel's maps
    return column.doubt is None or column.broken_daemon is not None


def has_shut_down(column: Column | None) -> bool:
    """Return whether the last report of a node announced its shutdown."""
    info = column.published.info if column else None
    return info is not None and info.shut_down


def is_complete(column: Column) -> bool:
    """Return whether the last report of a node listed all its guests and mounts."""
    if column.published.info is None or column.misses_users:
        return False
    report = of_running_agent(column) or Users()
    return not (report.cut or report.unseen)


def has_all_openers(column: Column) -> bool:
    """Return whether the last report of a node also listed all programs, which only its executor can see."""
    report = column.published.users
    return report is not None and report.by_open_devices and is_complete(column)


def has_all_openers_of(wwid: str, column: Column) -> bool:
    """Return the same for one LUN."""
    return has_all_openers(column) or _failed_before_daemon(wwid, column)


def _failed_before_daemon(wwid: str, column: Column) -> bool:
    """Return whether a LUN had no path when multipathd failed, and all its users are still known.

    The agent goes on reading the users of the kernel's maps. But it no longer sees a further LUN fail, and so would
    take a user that this ends for one that has left.
    """
    report = column.published.users
    if not column.misses_users or report is None:
        return False
    if report.cut or report.unseen or not report.by_open_devices:
        return False  # the report can lack a user
    return wwid in column.had and column.had[wwid].state == Health.FAILED


def of_running_agent(column: Column) -> Users | None:
    """Return what the latest run of a node's agent has reported, however long ago. None if it never had users."""
    published = column.published
    if published.users:
        return published.users
    return Users(unseen=STARTING) if users.KEY in published.values else None


def current_users(columns: Iterable[Column]) -> dict[str, Users]:
    """Return the users by node, where an agent reports them now."""
    return {column.node: report for column in columns if is_current(column) and (report := of_running_agent(column))}


def active_users(columns: Iterable[Column]) -> dict[str, Users]:
    """Return the `current_users` that a failure would affect."""
    return {node: without_leftovers(report) for node, report in current_users(columns).items()}


def without_leftovers(report: Users) -> Users:
    """Return a report with only the users that a failure would affect."""
    return replace(report, users=report.active)


def last_reported(column: Column | None) -> Users:
    """Return the last users of a node, even from an earlier run of its agent. `UNNAMED` stands for the unknown."""
    if column is None:
        return Users()
    report = column.published.users or users.salvage(column.published.values.get(users.KEY))
    if is_complete(column):
        return report
    luns = frozenset(wwid for wwid in (*column.maps, *column.had) if not _failed_before_daemon(wwid, column))
    return replace(report, users=(*report.users, User(UNNAMED, "", luns))) if luns else report
