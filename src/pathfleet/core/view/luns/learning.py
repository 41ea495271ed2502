"""Find the LUNs of shared storages in the reports of nodes.

An active volume or a mount adds a LUN. Their absence proves nothing, so a LUN leaves only on other evidence.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import replace

from pathfleet.core.facts.node_facts import GroupBackup
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import RETIRED, mark, values_in
from pathfleet.core.report.users import GROUP, MOUNT
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.lun_file import Learned, Sighting, StorageLuns
from pathfleet.core.storage.lun_sources import mount_points, shared_directory, shared_group
from pathfleet.core.storage.storagecfg import Storage


def basis(column: Column) -> object:
    """Return the values of a node that can change the result of `learn`."""
    published = column.published
    return column.node, _is_current(column), published.users, published.examination, column.maps, column.had


def learn(stored: Learned, storages: Mapping[str, Storage], columns: Iterable[Column]) -> Learned:
    """Return the stored LUNs of each shared storage, as the reports correct them."""
    sources = {name: shared_group(storage) or shared_directory(storage) for name, storage in storages.items()}
    if not any(sources.values()):
        return {}
    reports = _Reports(columns)
    learned = {}
    for name, source in sources.items():
        if source is None:
            continue
        storage = storages[name]
        before = stored[name] if name in stored and stored[name].source == source else StorageLuns(source)
        # on another node, the same name is that of a local group or directory
        nodes = reports.current.keys() if storage.nodes is None else reports.current.keys() & storage.nodes
        after = _of_group(before, reports, nodes) if shared_group(storage) else _of_directory(before, reports, nodes)
        base = storagecfg.lun_below(storages, storage.base)
        luns = {wwid: seen for wwid, seen in after.luns.items() if wwid != base and reports.may_exist(wwid, seen)}
        # each new volume has a new backup, which must not cause a write
        entry = before if luns == before.luns else replace(after, luns=luns)
        if entry.luns or entry.backup_time:
            learned[name] = entry
    return learned


def _is_current(column: Column) -> bool:
    return not (column.doubt or column.proxmox_reports)


class _Reports:
    """The reports of all nodes. `groups_on`: the groups that have an active volume on a LUN, by WWID."""

    def __init__(self, columns: Iterable[Column]) -> None:
        self._columns = {column.node: column for column in columns}
        self.current = {node: column for node, column in self._columns.items() if _is_current(column)}
        self.groups_on = defaultdict[str, set[str]](set)
        self._luns_by_node = defaultdict[tuple[str, str], dict[str, frozenset[str]]](dict)
        for node in sorted(self.current):
            report = self.current[node].published.users
            for user in report.users if report else ():
                if user.kind in (GROUP, MOUNT):
                    self._luns_by_node[user.kind, user.name][node] = user.luns
        for (kind, name), by_node in self._luns_by_node.items():
            if kind == GROUP:
                for wwid in set[str]().union(*by_node.values()):
                    self.groups_on[wwid].add(name)

    def below(self, kind: str, name: str, nodes: Collection[str]) -> dict[str, Sighting]:
        """Return the LUNs on which these nodes have a group active or a file system mounted."""
        luns: dict[str, Sighting] = {}
        for node, wwids in self._luns_by_node[kind, name].items():
            if node in nodes:
                luns |= dict.fromkeys(wwids.difference(luns), Sighting(node, self.current[node].spoke_at or 0))
        return luns

    def is_mounted_twice(self, place: str) -> bool:
        """Return whether several nodes have mounted the same LUNs at a place."""
        luns = self._luns_by_node[MOUNT, place].values()
        return len(set(luns)) < len(luns)

    def newest_backup(self, group: str, nodes: Collection[str]) -> tuple[str, GroupBackup] | None:
        """Return the newest backup of a group with its node. LVM writes one only where it changes the group."""
        backups = []
        for node in nodes:
            examination = self.current[node].published.examination
            if examination and group in examination.group_backups:
                backups.append((node, examination.group_backups[group]))
        return max(backups, key=lambda pair: (pair[1].time, pair[0]), default=None)

    def may_exist(self, wwid: str, seen: Sighting) -> bool:
        """Return whether a node has a LUN, misses it, or may have it without a current report."""
        if not self.current or any(_has_or_had(column, wwid) for column in self.current.values()):
            return True
        if any(has_retired(column, wwid) for column in self.current.values()):
            return False
        silent = (column for node, column in self._columns.items() if node not in self.current)
        # Proxmox VE keeps no reports over a restart of the cluster
        return any(column.node == seen.node or _has_or_had(column, wwid) for column in silent)


def _has_or_had(column: Column, wwid: str) -> bool:
    return wwid in column.maps or wwid in column.had


def has_retired(column: Column, wwid: str) -> bool:
    """Return whether a node reports that a LUN was retired there."""
    traits = column.published.examination.traits if column.published.examination else {}
    return any(mark(wwid) in marks for _, marks in values_in(traits.get(RETIRED, "")))


def _of_group(before: StorageLuns, reports: _Reports, nodes: Collection[str]) -> StorageLuns:
    group, luns, backup_time = before.source, before.luns, before.backup_time
    if newest := reports.newest_backup(group, nodes):
        node, backup = newest
        if backup.time >= backup_time:
            added_later = {wwid: seen for wwid, seen in luns.items() if seen.time > backup.time}
            luns = dict.fromkeys(backup.luns, Sighting(node, backup.time)) | added_later
            backup_time = backup.time
    # a LUN with an active volume belongs to the group of that volume
    idle = {wwid: seen for wwid, seen in luns.items() if group in reports.groups_on.get(wwid, [group])}
    return StorageLuns(group, _first_seen(reports.below(GROUP, group, nodes) | idle, before), backup_time)


def _of_directory(before: StorageLuns, reports: _Reports, nodes: Collection[str]) -> StorageLuns:
    # A LUN that only one node mounts can be its own. The others may have the directory by NFS, which reports lack.
    for place in filter(reports.is_mounted_twice, mount_points(before.source)):
        if mounted := reports.below(MOUNT, place, nodes):
            return replace(before, luns=_first_seen(mounted, before))
    return before


def _first_seen(luns: Mapping[str, Sighting], before: StorageLuns) -> dict[str, Sighting]:
    return {wwid: before.luns.get(wwid, seen) for wwid, seen in luns.items()}
