"""The stopped guests that cannot start while LUNs have no path or no map on their node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping

from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import AffectedUser, Blocked
from pathfleet.core.report.users import GROUP, GUEST, Users
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.lun_file import Learned
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests.configs import Guest, Guests
from pathfleet.core.use.guests.references import NAME, PLUGIN_VOLUME, Mark, Reported, is_of_plugin, marks
from pathfleet.core.use.reports import current_users, last_reported


class Stopped:
    """All guests with what their start needs. It is the reports of nodes that tell which of them run."""

    def __init__(self, guests: Guests, storages: Mapping[str, Storage], learned: Learned | None = None) -> None:
        self.guests, self.storages, self.learned = guests, storages, learned or {}
        self._of_node = defaultdict[str, list[tuple[Guest, set[Mark]]]](list)
        #: The WWIDs and names of maps that guests need, whether they run or not.
        self.lun_names = set[str]()
        for guest in guests.guests:
            needs = {mark for disk in guest.disks if disk.is_needed for mark in marks(disk, storages)}
            self._of_node[guest.node].append((guest, needs))
            self.lun_names.update(name for kind, name in needs if kind == NAME)

    def reported(self, columns: Mapping[str, Column]) -> Reported:
        """Return the marks of LUNs, including those of idle storages."""
        return Reported(columns.values(), self.storages, self.learned)

    def blocked(self, cells: Iterable[tuple[str, Collection[str]]], columns: Mapping[str, Column]) -> Blocked:
        """Return the guests that need these LUNs, each given with a node."""
        lost = defaultdict[str, set[str]](set)
        for node, luns in cells:
            lost[node].update(luns)
        if not any(lost.values()):
            return Blocked()
        reported, known = self.reported(columns), current_users(columns.values())
        gone = {node: reported.marks(node, luns) for node, luns in lost.items() if luns}
        stopped, unsure = [], []
        for node, wanted in gone.items():
            running = running_on(columns.get(node), known.get(node))
            for guest, needs in self._of_node.get(node, ()):
                if not needs.isdisjoint(wanted) and (guest.kind, guest.number) not in (running or ()):
                    if running is None or _may_run_unseen(guest, needs & wanted, known.get(node)):
                        unsure.append(AffectedUser(node, GUEST, guest.title, "no-path"))
                    else:
                        stopped.append(AffectedUser(node, GUEST, guest.title, "no-path"))
        doubts = self._doubts([f"{guest.name} on {guest.node}" for guest in unsure], gone, reported)
        return Blocked(tuple(stopped), tuple(doubts), tuple(unsure))

    def knows_guests(self, node: str) -> bool:
        """Return whether all configurations of a node's guests were read."""
        return not any(path == "nodes" or path.startswith(f"nodes/{node}/") for path in self.guests.unread)

    def needs_at_boot(self, node: str, luns: Collection[str], columns: Mapping[str, Column], seconds_up: int) -> bool:
        """Return whether a guest that a boot starts by now needs one of these LUNs.

        A start attaches the disks of plug-ins, so they do not count.
        """
        wanted = self.reported(columns).marks(node, luns)
        # no report places a volume group that only this node has
        last_users = {user.name for user in last_reported(columns[node]).ended if not user.luns.isdisjoint(luns)}
        for guest, _ in self._of_node.get(node, ()):
            if guest.boot_delay_seconds is None or guest.boot_delay_seconds > max(seconds_up, 0):
                continue
            needed = [disk for disk in guest.disks if disk.is_needed]
            static = [disk for disk in needed if not is_of_plugin(disk, self.storages)]
            if any(not wanted.isdisjoint(marks(disk, self.storages)) for disk in static):
                return True
            if static and static == needed and guest.title in last_users:
                return True
        return False

    def _doubts(self, unsure: list[str], nodes: Collection[str], reported: Reported) -> Iterator[str]:
        if unsure:
            yield f"Stopped or running, {listed(unsure, 4)} need{'' if unsure[1:] else 's'} such a LUN."
        unread, places = self.guests.unread, tuple(f"nodes/{node}/" for node in nodes)
        if files := [path for path in unread if path == "nodes" or path.startswith(places)]:
            yield f"Stopped guests may be missing: {listed(f'/etc/pve/{path} {unread[path]}' for path in files)}."
        needed = {mark for node in nodes for _, needs in self._of_node.get(node, ()) for mark in needs}
        unplaced = (each.id for each in without_luns(self.storages, reported) if (GROUP, each.vgname) in needed)
        if names := listed(unplaced):
            yield f"Stopped guests may be missing: no node reports the LUNs of storage {names}."


def without_luns(storages: Mapping[str, Storage], reported: Reported) -> Iterator[Storage]:
    """Yield the shared volume groups whose LUNs neither a node nor storage.cfg names."""
    for storage in storages.values():
        is_unreported = storage.shared and storage.vgname and storage.vgname not in reported.groups
        if is_unreported and storagecfg.base_lun(storages, storage.base) is None:
            yield storage


def running_on(column: Column | None, report: Users | None) -> set[tuple[str, ...]] | None:
    """Return kind and number of the guests that run on LUNs of a node, None if its report can lack one."""
    if column is None or column.doubt or column.proxmox_reports:
        return None
    if report is None:
        return set()
    if report.unseen or report.cut:
        return None
    return {tuple(user.name.split()[:2]) for user in report.users if user.kind == GUEST}


def _may_run_unseen(guest: Guest, lost: set[Mark], report: Users | None) -> bool:
    """Return whether the report of a node can lack a guest that runs on the LUNs with these marks."""
    if report and report.by_open_devices:
        return False
    return is_hidden(guest) or all(kind == PLUGIN_VOLUME for kind, _ in lost)


def is_hidden(guest: Guest) -> bool:
    """Return whether an agent without open devices misses a guest. It finds containers by their volumes' names."""
    return guest.kind == "CT" and any(disk.is_needed and disk.source.startswith("/") for disk in guest.disks)
