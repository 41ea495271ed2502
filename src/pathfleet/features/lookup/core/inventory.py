"""The LUNs behind a component, each with its volumes and users. The last report of a silent node counts."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping

from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.matrix import State
from pathfleet.core.report.fabric import numbers_of
from pathfleet.core.report.lun_contents import LUN
from pathfleet.core.report.users import GROUP
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.use.contents import incomplete_nodes, name_of
from pathfleet.core.use.guests.located import Whereabouts
from pathfleet.core.view.view import View
from pathfleet.features.lookup.core.answer import Inventory, InventoryLun, MatchUser
from pathfleet.features.lookup.core.subjects import users_on


def inventory(view: View, luns_by_node: Mapping[str, Collection[str]], now: float) -> Inventory:
    """Return these LUNs, in the order of their labels."""
    columns = [view.matrix.columns[node] for node in in_order(luns_by_node) if node in view.matrix.columns]
    numbers = _numbers(columns)
    volumes = _volumes(columns)
    users = defaultdict[str, list[MatchUser]](list)
    for user, wwids in _users(view, columns):
        for wwid in wwids:
            users[wwid].append(user)
    rows = []
    models = set[str]()
    for wwid in set[str]().union(*luns_by_node.values()):
        lun = view.matrix.lun(wwid, int(now))
        if lun and lun.array:
            models.add(lun.array)
        row = InventoryLun(
            wwid=wwid,
            label=lun.label if lun else wwid,
            state=lun.cluster_state if lun else State.UNKNOWN,
            size=lun.size if lun else None,
            numbers=tuple(sorted(numbers[wwid])),
            storages=lun.storages if lun else (),
            volumes=tuple(in_order(volumes[wwid])),
            users=tuple(users[wwid]),
        )
        rows.append(row)
    rows.sort(key=lambda row: natural(row.label))
    return Inventory(tuple(sorted(models)), tuple(rows), incomplete_nodes(columns))


def _numbers(columns: Collection[Column]) -> defaultdict[str, set[int]]:
    """Return the LUN numbers by WWID. An array can give a LUN another one on each node."""
    numbers = defaultdict[str, set[int]](set)
    for column in columns:
        if report := column.published.fabric:
            for wwid, number in numbers_of(report, column.counted_by(report) or ()):
                numbers[wwid].add(number)
    return numbers


def _volumes(columns: Collection[Column]) -> defaultdict[str, set[str]]:
    """Return the names of the active volumes, partitions and pools by WWID."""
    volumes = defaultdict[str, set[str]](set)
    for column in columns:
        contents = column.published.contents
        for item in contents.objects if contents else ():
            if item.kind != LUN:
                for wwid in item.luns:
                    volumes[wwid].add(name_of(item))
    return volumes


def _users(view: View, columns: Collection[Column]) -> Iterator[tuple[MatchUser, Collection[str]]]:
    """Yield each user with its LUNs, including stopped guests and the users of disks without a map."""
    for column in columns:
        for user in users_on(view, column.node):
            if user.kind != GROUP:
                yield MatchUser(user.kind, user.name, column.node), user.luns
        for disk in view.fabric.host(column.node).bare:
            if disk.wwid:
                name = f"{', '.join(disk.users) or 'a program'} ({disk.device}, without a map)"
                yield MatchUser("disk", name, column.node), (disk.wwid,)
    for guest in Whereabouts(view.matrix.columns, view.fabric.stopped).everywhere():
        if guest.state == "stopped":
            yield MatchUser("stopped-guest", guest.name, guest.node), guest.luns
