"""The last known users of LUNs on nodes that do not respond.

The store keeps the values of a silent node. Those of a forgotten node go, so its users are copied to `FILE`.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.users import GROUP, GUEST, User, Users
from pathfleet.core.report.users import number_of as number_of  # noqa: PLC0414 - also a name of this module
from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.reports import UNNAMED as UNNAMED  # noqa: PLC0414 - also a name of this module
from pathfleet.core.use.reports import current_users, is_complete, last_reported
from pathfleet.core.wire.wire import Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column

FILE: Final = "pathfleet-last-users.json"

#: An agent has looked for users this long after its start.
_START_SECONDS: Final = 30


class LastKnown(Struct, frozen=True):
    """The users of a node in its report of `time` (epoch seconds), which is None without a report."""

    time: Time | None = None
    users: tuple[User, ...] = ()


class _File(Struct, frozen=True):
    nodes: dict[str, LastKnown]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "the guests of forgotten nodes are unknown", "nodes")


def decode(content: bytes | None) -> dict[str, LastKnown]:
    """Return the users of forgotten nodes. Raises Malformed."""
    found = FORM.read(content)
    return found.nodes if found else {}


def salvage(content: bytes | None) -> dict[str, LastKnown]:
    """Return the users of forgotten nodes. A file that cannot be read has none; a rule reports it."""
    with suppress(Malformed):
        return decode(content)
    return {}


def encode(nodes: Mapping[str, LastKnown]) -> bytes | None:
    """Return the file, None if no node has users."""
    used = {node: last for node, last in nodes.items() if last.users}
    return msgspec.json.encode(_File(used), order="sorted") if used else None


def title(user: User) -> str:
    """Return the name of a user in texts."""
    if user.kind == UNNAMED:
        return "unknown guests and mounts"
    return user.name if user.kind == GUEST else f"{user.kind.replace('-', ' ')} {user.name}"


def of_node(column: Column | None, kept: LastKnown | None) -> LastKnown:
    """Return the users in the last report of a node, with those `kept` from before unless it replaces them."""
    if column is None:
        return kept or LastKnown()
    found = [*kept.users] if kept and not _replaces_kept(column) else []
    found += (replace(user, instance="") for user in last_reported(column).users)
    info = column.published.info
    time = max(info.time, column.spoke_at or 0) if info else kept.time if kept else column.spoke_at
    return LastKnown(time, tuple(dict.fromkeys(found)))


def still_kept(
    kept: Mapping[str, LastKnown], columns: Mapping[str, Column], configured: Guests | None
) -> dict[str, LastKnown]:
    """Return the remaining users of the forgotten nodes that have not reported their users again."""

    def is_back(column: Column | None, last: LastKnown) -> bool:
        if column is None or column.published.info is None:
            return False
        return column.published.info.time > (last.time or 0) and _replaces_kept(column)

    away = {node: last for node, last in kept.items() if not is_back(columns.get(node), last)}
    return remaining(away, (column for node, column in columns.items() if node not in away), configured)


def _replaces_kept(column: Column) -> bool:
    """Return whether the agent of a node has looked for users, and reported them all."""
    info = column.published.info
    has_looked = column.published.users or (info and info.time - info.start > _START_SECONDS)
    return bool(has_looked) and is_complete(column)


def remaining(
    nodes: Mapping[str, LastKnown], columns: Iterable[Column], configured: Guests | None
) -> dict[str, LastKnown]:
    """Return the users without the guests that one of `columns` reports now, or whose configuration is gone.

    `configured` is None unless the cluster has the configurations of all guests. These also cover unnamed guests.
    """
    running = defaultdict[str, set[str]](set)
    # a node reports its guests without multipathd, which does not mean that they have moved
    others = (column for column in columns if not (column.doubt and column.node in nodes))
    for told in current_users(others).values():
        for guest in (user for user in told.users if user.kind == GUEST):
            running[number_of(guest) or guest.name].update(guest.luns)
    existing = {guest.number for guest in configured.guests} if configured and not configured.unread else None

    def stays(user: User) -> bool:
        number = number_of(user)
        if number and (configured is not None or "(" in user.name):  # a name in libvirt can be a number
            return number not in running and (existing is None or number in existing)
        if user.kind == GUEST:  # two hosts of libvirt can have different guests of one name
            return not user.luns <= running.get(number or user.name, set())
        return user.kind != UNNAMED or existing is None

    return {node: replace(last, users=tuple(filter(stays, last.users))) for node, last in nodes.items()}


def of_silent_nodes(columns: Collection[Column]) -> dict[str, Users]:
    """Return the named users of the nodes in an unknown state, without the guests that run on another node now."""
    silent = {column.node: of_node(column, None) for column in columns if column.doubt}
    if not silent:
        return {}
    return {
        node: Users(users=tuple(user for user in last.users if user.kind not in (GROUP, UNNAMED)))
        for node, last in remaining(silent, columns, None).items()
    }


def unexplained_groups(last: LastKnown, configured: Guests | None) -> set[User]:
    """Return the groups with active volumes but no guest or mount. A program such as a database may have them open.

    On Proxmox VE, volumes belong to guests, whose configurations are known.
    """
    if configured is not None:
        return set()
    explained = {wwid for user in last.users if user.kind != GROUP for wwid in user.luns}
    return {user for user in last.users if user.kind == GROUP and not user.luns & explained}


def may_have_volume(user: User, owner: int | None, *, has_configurations: bool) -> bool:
    """Return whether a user of a LUN may use a volume on it, whose name has the guest ID `owner`.

    Reports do not name volumes. Only another ID in the name, or the guest's configuration, rules a guest out.
    """
    number = number_of(user)
    if number and (owner or has_configurations):
        return number == str(owner)
    return user.kind != GROUP
