"""The guests of each node with their LUNs, from the reports of nodes and the configurations of Proxmox VE."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import GuestState
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, User
from pathfleet.core.storage.plugins import WITHOUT_LUNS
from pathfleet.core.storage.storagecfg import nodes_of
from pathfleet.core.text.typed_names import natural
from pathfleet.core.use.guests import last_known
from pathfleet.core.use.guests.configs import Disk, Guest, Guests
from pathfleet.core.use.guests.references import NAME, Mark, Reported, is_of_plugin, marks, unplaced
from pathfleet.core.use.guests.stopped import Stopped, is_hidden, running_on, without_luns
from pathfleet.core.use.reports import current_users

#: Reports have the kind, the ID and the name of a guest in one text, as `users.guest` writes it.
_TITLE: Final = re.compile(r"(vm|ct) (?:([0-9]+) \((.*?)\)?|(.*))", re.DOTALL)


class Located(Struct, frozen=True):
    """A guest on its node, with the `luns` that it uses or would use.

    `fixed`: the LUNs that its configuration leads to, with all those of its volume groups. No plug-in attaches these.
    `map_names`: by WWID, the name under which it opens a map. `untraced`: its disks that may be on further LUNs.
    `is_partial`: not even the arrays of these are known. `storage_nodes`: the nodes on which all its storages are
    enabled, None for all. `detached`: the LUNs of a stopped guest that a plug-in attaches only when it starts.
    """

    name: str
    node: str
    state: GuestState
    luns: frozenset[str]
    fixed: frozenset[str] = frozenset()
    is_partial: bool = False
    map_names: Mapping[str, str] = {}
    untraced: tuple[str, ...] = ()
    storage_nodes: frozenset[str] | None = None
    detached: frozenset[str] = frozenset()

    def lacks_storage_on(self, node: str) -> bool:
        """Return whether its configuration names a storage that is not enabled on a node."""
        return self.storage_nodes is not None and node not in self.storage_nodes

    def is_called(self, typed: str) -> bool:
        """Return whether a text such as `103`, `wiki`, `VM 103` or `vm:103` names this guest."""
        wanted, title = (" ".join(text.casefold().split()) for text in (typed, self.name))
        kind, *names = found.groups() if (found := _TITLE.fullmatch(title)) else [""]
        names += [name.partition(".")[0] for name in names if name]  # a host name without its domain
        starts = "", kind, f"{kind} ", f"{kind}:"
        return wanted == title or any(wanted == start + name for name in names if name for start in starts)


class Whereabouts:
    """Finds the guests of nodes. Without `configured`, it knows only those that run on a LUN, as with libvirt."""

    def __init__(self, columns: Mapping[str, Column], configured: Stopped | None) -> None:
        self._columns, self._now = columns, current_users(columns.values())
        self._guests = configured.guests if configured else None
        self._storages = configured.storages if configured else {}
        self._reported = configured.reported(columns) if configured else Reported((), {})

    def everywhere(self) -> Iterator[Located]:
        """Yield the guests of all nodes, including nodes without a report."""
        nodes = {*self._columns, *(guest.node for guest in self._configurations.values())}
        return (guest for node in sorted(nodes, key=natural) for guest in self.on(node))

    def on(self, node: str) -> list[Located]:
        """Return the guests of a node. One that does not report has those of its last report, unless they moved."""
        is_current = node in self._now
        users = self._now[node].users if is_current else self._last[node].users if node in self._last else ()
        seen = {last_known.number_of(user) or user.name: user for user in users if user.kind == GUEST}
        own = {number: guest for number, guest in self._configurations.items() if guest.node == node}
        luns = self._luns_by_mark(node) if own else {}
        found = [self._configured(guest, seen.get(number), luns) for number, guest in own.items()]
        found += (
            Located(user.name, node, "running" if is_current else "unknown", user.luns)
            for key, user in seen.items()
            if key not in own and (is_current or key not in self._configurations)
        )
        return sorted(found, key=lambda guest: natural(guest.name))

    def arriving(self, number: str, node: str) -> tuple[Located, list[frozenset[str]]] | None:
        """Return a guest as it would start on a node, and sets of LUNs of which it certainly needs at least one each.

        Its configuration can belong to another node, as in a migration. Return None without a configuration.
        """
        if (guest := self._configurations.get(number)) is None:
            return None
        luns = self._luns_by_mark(node)
        users = self._now[guest.node].users if guest.node in self._now else ()
        in_use = {wwid for user in users if user.kind == GUEST and user.name == guest.title for wwid in user.luns}
        needs = []
        for disk in guest.disks:
            if not (disk.is_needed and disk.is_attached) or is_of_plugin(disk, self._storages):
                continue  # a plug-in attaches its LUN after the hook
            own = {*marks(disk, self._storages)}
            kinds = {kind for kind, _ in own}
            storage = self._storages.get(_storage_of(disk))
            if storage and not storage.shared and kinds & {GROUP, POOL, MOUNT}:
                continue  # a migration can copy the disk to another storage
            below = frozenset(wwid for mark in own for wwid in luns.get(mark, ()))
            needs.append(below)
            if GROUP in kinds:  # only a running guest shows which LUNs of the group have its volumes
                needs += (frozenset([wwid]) for wwid in below & in_use)
        return self._configured(replace(guest, node=node), None, luns), [need for need in needs if need]

    def _configured(self, guest: Guest, seen: User | None, luns: Mapping[Mark, set[str]]) -> Located:
        disks = {disk: {*marks(disk, self._storages)} for disk in guest.disks if disk.is_needed}
        below = {disk: {wwid for mark in own for wwid in luns.get(mark, ())} for disk, own in disks.items()}
        fixed = frozenset[str]().union(*below.values())
        named = (mark for own in disks.values() for mark in own if mark[0] == NAME)
        names = {wwid: mark[1] for mark in named for wwid in luns.get(mark, ()) if mark[1] != wwid}
        is_partial = any(path.endswith(f"/{guest.number}.conf") for path in (self._guests or Guests()).unread)
        untraced = [disk for disk, own in disks.items() if not below[disk] and self._names_a_lun(disk, own)]
        by_open_devices = self._is_by_open_devices(guest.node)
        detached = frozenset[str]()
        if seen:
            state: GuestState = "running" if guest.node in self._now else "unknown"
            used, is_partial = seen.luns, is_partial or bool(untraced)
            if not by_open_devices:  # the report lacks the disks that are not in the guest's command line
                used = used.union(*filter(used.isdisjoint, below.values()))
                of_plugins = [disk for disk in disks if is_of_plugin(disk, self._storages)]
                is_partial |= len(seen.luns - fixed) < len({*map(_storage_of, of_plugins)})
                untraced += of_plugins
        else:
            tells_all = running_on(self._columns.get(guest.node), self._now.get(guest.node)) is not None
            unseen = self._shared_places(with_mounts=not tells_all) - luns.keys()
            untraced += [*self._anywhere(guest), *(disk for disk, own in disks.items() if own & unseen)]
            if by_open_devices:
                would_show = bool(fixed) or any(disk.source in self._reported.plugin_volumes for disk in disks)
            else:
                shown = (disk for disk, own in disks.items() if below[disk] and _shows_its_guest(guest, disk, own))
                would_show = any(shown) and not is_hidden(guest)
            state = "stopped" if would_show and tells_all else "unknown"
            used = fixed
            if state == "stopped" and by_open_devices:
                attached, detached, untraced = self._trace_plugin_disks(untraced, self._columns[guest.node])
                used |= attached
            is_partial |= bool(untraced)
        places = tuple(f"{disk.place} ({disk.source})" for disk in disks if disk in untraced)
        nodes = self._storage_nodes(below)
        return Located(guest.title, guest.node, state, used, fixed, is_partial, names, places, nodes, detached)

    def _trace_plugin_disks(
        self, disks: list[Disk], column: Column
    ) -> tuple[frozenset[str], frozenset[str], list[Disk]]:
        """Return the LUNs of these disks that a node has or misses, those that are detached, and the other disks."""
        known = self._reported.plugin_volumes
        volumes = {disk.source for disk in disks if disk.source in known}
        luns = frozenset(wwid for volume in volumes for wwid in known[volume])
        attached = frozenset(wwid for wwid in luns if wwid in column.maps or wwid in column.had)
        if len(luns) < len(volumes):  # a LUN is one of several volumes, and the others are unknown
            return attached, luns - attached, disks
        return attached, luns - attached, [disk for disk in disks if disk.source not in volumes]

    def _is_by_open_devices(self, node: str) -> bool:
        report = self._columns[node].published.users if node in self._columns else None
        return report is not None and report.by_open_devices

    def _storage_nodes(self, luns_by_disk: Mapping[Disk, set[str]]) -> frozenset[str] | None:
        """Return the nodes that have the storages of these disks. A migration can copy a local disk to any storage."""
        limits = []
        for disk, luns in luns_by_disk.items():
            storage = self._storages.get(_storage_of(disk))
            if storage and (luns or storage.shared or storage.is_plugin):
                nodes = nodes_of(storage, self._storages)
                if nodes is not None:
                    limits.append(nodes)
        return limits[0].intersection(*limits) if limits else None

    def _names_a_lun(self, disk: Disk, own: set[Mark]) -> bool:
        is_resolved = disk.source.startswith("/") or _storage_of(disk) in self._storages
        return is_resolved and any(kind == NAME for kind, _ in own)

    def _anywhere(self, guest: Guest) -> list[Disk]:
        """Return the needed disks that may be on any LUN."""
        without = {name for name, storage in self._storages.items() if WITHOUT_LUNS.search(storage.kind)}
        disks = (disk for reference in unplaced(Guests((guest,)), self._storages, ()) for disk in reference.disks)
        return [disk for disk in disks if disk.is_needed and _storage_of(disk) not in without]

    def _shared_places(self, *, with_mounts: bool) -> set[Mark]:
        """Return the marks of the shared storages that may be on a LUN without a report saying so."""
        groups = {(GROUP, storage.vgname or "") for storage in without_luns(self._storages, self._reported)}
        shared = (storage for storage in self._storages.values() if storage.shared and with_mounts)
        return groups | {(MOUNT, storage.properties.get("path", "").rstrip("/")) for storage in shared}

    def _luns_by_mark(self, node: str) -> dict[Mark, set[str]]:
        found = defaultdict[Mark, set[str]](set)
        for mark, luns in self._reported.marked(node, self._all_luns):
            found[mark].update(luns)
        return found

    @cached_property
    def _all_luns(self) -> set[str]:
        return {wwid for column in self._columns.values() for wwid in (*column.maps, *column.had)}

    @cached_property
    def _configurations(self) -> dict[str, Guest]:
        return {guest.number: guest for guest in self._guests.guests} if self._guests else {}

    @cached_property
    def _last(self) -> dict[str, last_known.LastKnown]:
        silent = (column for column in self._columns.values() if column.doubt or column.proxmox_reports)
        last = {column.node: last_known.of_node(column, None) for column in silent}
        return last_known.remaining(last, self._columns.values(), self._guests)


def _storage_of(disk: Disk) -> str:
    return disk.source.partition(":")[0]


def _shows_its_guest(guest: Guest, disk: Disk, own: set[Mark]) -> bool:
    """Return whether a report has the running guest of a disk on a LUN, even if it was added after the start."""
    return not disk.source.startswith("/") and (guest.kind == "CT" or any(kind in (GROUP, POOL) for kind, _ in own))
