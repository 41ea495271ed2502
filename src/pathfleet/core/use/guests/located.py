"""The guests of each node with their LUNs, from the reports of nodes and the configurations of Proxmox VE."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property
from itertools import product
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import GuestState
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, User, Users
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
        parts = _TITLE.fullmatch(title)
        if parts is None:
            return wanted == title
        kind = parts[1]
        names = [name for name in parts.groups()[1:] if name]
        names += [name.partition(".")[0] for name in names]  # a host name without its domain
        starts = "", kind, f"{kind} ", f"{kind}:"
        return wanted == title or wanted in map("".join, product(starts, filter(None, names)))


class _Trace(Struct, frozen=True):
    """The marks of a disk, and the LUNs that share one of them."""

    marks: set[Mark]
    luns: set[str]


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
        report = self._now[node] if is_current else self._last.get(node, last_known.LastKnown())
        users = {last_known.number_of(user) or user.name: user for user in report.users if user.kind == GUEST}
        configured = {number: guest for number, guest in self._configurations.items() if guest.node == node}
        luns_by_mark = self._luns_by_mark(node) if configured else {}
        guests = [self._locate(guest, users.get(number), luns_by_mark) for number, guest in configured.items()]
        for key, user in users.items():
            has_moved = not is_current and key in self._configurations
            if key not in configured and not has_moved:
                guests.append(Located(user.name, node, "running" if is_current else "unknown", user.luns))
        return sorted(guests, key=lambda guest: natural(guest.name))

    def arriving(self, number: str, node: str) -> tuple[Located, list[frozenset[str]]] | None:
        """Return a guest as it would start on a node, and sets of LUNs of which it certainly needs at least one each.

        Its configuration can belong to another node, as in a migration. Return None without a configuration.
        """
        if (guest := self._configurations.get(number)) is None:
            return None
        luns_by_mark = self._luns_by_mark(node)
        in_use = self._luns_in_use(guest)
        needs = []
        for disk in guest.disks:
            if not (disk.is_needed and disk.is_attached) or is_of_plugin(disk, self._storages):
                continue  # a plug-in attaches its LUN after the hook
            trace = self._trace(disk, luns_by_mark)
            kinds = {kind for kind, _ in trace.marks}
            storage = self._storages.get(_storage_of(disk))
            if storage and not storage.shared and kinds & {GROUP, POOL, MOUNT}:
                continue  # a migration can copy the disk to another storage
            if trace.luns:
                needs.append(frozenset(trace.luns))
            if GROUP in kinds:  # only a running guest shows which LUNs of the group have its volumes
                needs += (frozenset([wwid]) for wwid in trace.luns & in_use)
        return self._locate(replace(guest, node=node), None, luns_by_mark), needs

    def _luns_in_use(self, guest: Guest) -> set[str]:
        report = self._now.get(guest.node, Users())
        users = (user for user in report.users if user.kind == GUEST and user.name == guest.title)
        return {wwid for user in users for wwid in user.luns}

    def _trace(self, disk: Disk, luns_by_mark: Mapping[Mark, set[str]]) -> _Trace:
        disk_marks = {*marks(disk, self._storages)}
        return _Trace(disk_marks, {wwid for mark in disk_marks for wwid in luns_by_mark.get(mark, ())})

    def _locate(self, guest: Guest, user: User | None, luns_by_mark: Mapping[Mark, set[str]]) -> Located:
        """Return a guest by its configuration, and by the `user` that stands for it in the report of its node."""
        traces = {disk: self._trace(disk, luns_by_mark) for disk in guest.disks if disk.is_needed}
        fixed = frozenset(wwid for trace in traces.values() for wwid in trace.luns)
        is_unread = any(path.endswith(f"/{guest.number}.conf") for path in (self._guests or Guests()).unread)
        names = _map_names(traces.values(), luns_by_mark)
        nodes = self._storage_nodes(traces)
        located = Located(guest.title, guest.node, "unknown", fixed, fixed, is_unread, names, storage_nodes=nodes)
        if user:
            return self._complete_reported(located, user, traces)
        return self._complete_unreported(located, guest, traces, luns_by_mark.keys())

    def _complete_reported(self, located: Located, user: User, traces: Mapping[Disk, _Trace]) -> Located:
        """Return a guest with the LUNs that its node reports for it."""
        luns = user.luns
        untraced = self._disks_of_unknown_luns(traces)
        is_partial = located.is_partial or bool(untraced)
        if not self._is_by_open_devices(located.node):  # the report lacks the disks that are not in its command line
            luns = luns.union(*(trace.luns for trace in traces.values() if user.luns.isdisjoint(trace.luns)))
            plugin_disks = [disk for disk in traces if is_of_plugin(disk, self._storages)]
            is_partial |= len(user.luns - located.fixed) < len({*map(_storage_of, plugin_disks)})
            untraced += plugin_disks
        state: GuestState = "running" if located.node in self._now else "unknown"
        return replace(located, state=state, luns=luns, is_partial=is_partial, untraced=_places(traces, untraced))

    def _complete_unreported(
        self, located: Located, guest: Guest, traces: Mapping[Disk, _Trace], placed: Iterable[Mark]
    ) -> Located:
        """Return a guest that the report of its node lacks. `placed` has the marks whose LUNs are known."""
        reports_all_guests = running_on(self._columns.get(guest.node), self._now.get(guest.node)) is not None
        unplaced_marks = self._shared_places(with_mounts=not reports_all_guests).difference(placed)
        untraced = self._disks_of_unknown_luns(traces) + self._anywhere(guest)
        untraced += (disk for disk, trace in traces.items() if trace.marks & unplaced_marks)
        if reports_all_guests and self._would_be_reported(guest, traces):
            located = replace(located, state="stopped")
            if self._is_by_open_devices(guest.node):
                attached, detached, untraced = self._trace_plugin_disks(untraced, self._columns[guest.node])
                located = replace(located, luns=located.fixed | attached, detached=detached)
        return replace(located, is_partial=located.is_partial or bool(untraced), untraced=_places(traces, untraced))

    def _would_be_reported(self, guest: Guest, traces: Mapping[Disk, _Trace]) -> bool:
        """Return whether the node of a guest would report it if it ran. Only then does its absence mean a stop."""
        if self._is_by_open_devices(guest.node):
            return any(trace.luns or disk.source in self._reported.plugin_volumes for disk, trace in traces.items())
        is_shown = any(trace.luns and _shows_its_guest(guest, disk, trace.marks) for disk, trace in traces.items())
        return is_shown and not is_hidden(guest)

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

    def _storage_nodes(self, traces: Mapping[Disk, _Trace]) -> frozenset[str] | None:
        """Return the nodes that have the storages of these disks. A migration can copy a local disk to any storage."""
        limits = []
        for disk, trace in traces.items():
            storage = self._storages.get(_storage_of(disk))
            if storage and (trace.luns or storage.shared or storage.is_plugin):
                nodes = nodes_of(storage, self._storages)
                if nodes is not None:
                    limits.append(nodes)
        return limits[0].intersection(*limits) if limits else None

    def _disks_of_unknown_luns(self, traces: Mapping[Disk, _Trace]) -> list[Disk]:
        """Return the disks that name a LUN which no report has."""
        disks = []
        for disk, trace in traces.items():
            is_resolved = disk.source.startswith("/") or _storage_of(disk) in self._storages
            if is_resolved and not trace.luns and any(kind == NAME for kind, _ in trace.marks):
                disks.append(disk)
        return disks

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


def _map_names(traces: Iterable[_Trace], luns_by_mark: Mapping[Mark, set[str]]) -> dict[str, str]:
    """Return by WWID the other names under which disks open maps."""
    names = [name for trace in traces for kind, name in trace.marks if kind == NAME]
    return {wwid: name for name in names for wwid in luns_by_mark.get((NAME, name), ()) if name != wwid}


def _places(disks: Iterable[Disk], wanted: Collection[Disk]) -> tuple[str, ...]:
    return tuple(f"{disk.place} ({disk.source})" for disk in disks if disk in wanted)


def _storage_of(disk: Disk) -> str:
    return disk.source.partition(":")[0]


def _shows_its_guest(guest: Guest, disk: Disk, own: set[Mark]) -> bool:
    """Return whether a report has the running guest of a disk on a LUN, even if it was added after the start."""
    return not disk.source.startswith("/") and (guest.kind == "CT" or any(kind in (GROUP, POOL) for kind, _ in own))
