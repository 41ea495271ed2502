"""The guests of each node with their LUNs, from the reports of nodes and the configurations of Proxmox VE."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping
from functools import cached_property
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.users import GuestState
from pathfleet.core.guests import last_known
from pathfleet.core.guests.configs import Guest, Guests
from pathfleet.core.guests.references import NAME, Mark, Reported, marks, unplaced
from pathfleet.core.guests.stopped import Stopped, is_hidden, running_on, without_luns
from pathfleet.core.matrix.column import Column, reported_users
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, User
from pathfleet.core.storage.plugins import WITHOUT_LUNS
from pathfleet.core.typed import natural

#: Reports have the kind, the ID and the name of a guest in one text, as `users.guest` writes it.
_TITLE: Final = re.compile(r"(vm|ct) (?:([0-9]+) \((.*?)\)?|(.*))", re.DOTALL)


class Located(Struct, frozen=True):
    """A guest on its node, with the `luns` that it uses or would use.

    `needs` also has the other LUNs of its volume groups. `map_names`: by WWID, the name under which its configuration
    opens a map. `is_partial`: it may have further LUNs. `has_more`: only some of its LUNs of a plug-in are known.
    """

    name: str
    node: str
    state: GuestState
    luns: frozenset[str]
    needs: frozenset[str]
    is_partial: bool = False
    map_names: Mapping[str, str] = {}
    has_more: bool = False

    def is_called(self, typed: str) -> bool:
        """Return whether a text such as `103`, `wiki`, `VM 103` or `vm:103` names this guest."""
        wanted, title = (" ".join(text.casefold().split()) for text in (typed, self.name))
        kind, *names = found.groups() if (found := _TITLE.fullmatch(title)) else [""]
        starts = "", kind, f"{kind} ", f"{kind}:"
        return wanted == title or any(wanted == start + name for name in names if name for start in starts)


class Whereabouts:
    """Finds the guests of nodes. Without `configured`, it knows only those that run on a LUN, as with libvirt."""

    def __init__(self, columns: Mapping[str, Column], configured: Stopped | None) -> None:
        self._columns, self._now = columns, reported_users(columns.values())
        self._guests = configured.guests if configured else None
        self._storages = configured.storages if configured else {}
        self.reported = Reported(columns.values() if configured else (), self._storages)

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
            Located(user.name, node, "running" if is_current else "unknown", user.luns, user.luns)
            for key, user in seen.items()
            if key not in own and (is_current or key not in self._configurations)
        )
        return sorted(found, key=lambda guest: natural(guest.name))

    def _configured(self, guest: Guest, seen: User | None, luns: Mapping[Mark, set[str]]) -> Located:
        wanted = {mark for disk in guest.disks if disk.is_needed for mark in marks(disk, self._storages)}
        needs = frozenset(wwid for mark in wanted for wwid in luns.get(mark, ()))
        names = {wwid: name for kind, name in wanted if kind == NAME for wwid in luns.get((kind, name), ())}
        names = {wwid: name for wwid, name in names.items() if name != wwid}
        is_unread = any(path.endswith(f"/{guest.number}.conf") for path in (self._guests or Guests()).unread)
        untraced = self._untraced(guest)
        if seen:
            state: GuestState = "running" if guest.node in self._now else "unknown"
            used, further = seen.luns | self._added(guest, seen, luns), len(seen.luns - needs)
            of_plugins = [name for name in untraced if name in self._storages]
            is_partial, has_more = is_unread or further < len({*of_plugins}), further < len(of_plugins)
            return Located(guest.title, guest.node, state, used, needs | used, is_partial, names, has_more)
        tells_all = running_on(self._columns.get(guest.node), self._now.get(guest.node)) is not None
        places = {(MOUNT, one.properties.get("path", "").rstrip("/")) for one in self._storages.values() if one.shared}
        is_partial = (
            is_unread
            or bool(untraced)
            or any((GROUP, storage.vgname) in wanted for storage in without_luns(self._storages, self.reported))
            or (not tells_all and any(mark not in luns for mark in wanted & places))
        )
        # reports have only the guests that run on a LUN, and find a VM's later disks only in LVM and ZFS
        volumes = (disk for disk in guest.disks if disk.is_needed and not disk.source.startswith("/"))
        would_show = any(
            not luns.keys().isdisjoint(own) and (guest.kind == "CT" or any(kind in (GROUP, POOL) for kind, _ in own))
            for own in ({*marks(disk, self._storages)} for disk in volumes)
        )
        state = "stopped" if would_show and tells_all and not is_hidden(guest) else "unknown"
        return Located(guest.title, guest.node, state, needs, needs, is_partial, names)

    def _added(self, guest: Guest, seen: User, luns: Mapping[Mark, set[str]]) -> set[str]:
        """Return the LUNs of the disks that a report lacks, because they are not in the guest's command line."""
        disks = (disk for disk in guest.disks if disk.is_needed)
        of_disks = ({wwid for mark in marks(disk, self._storages) for wwid in luns.get(mark, ())} for disk in disks)
        return set[str]().union(*filter(seen.luns.isdisjoint, of_disks))

    def _untraced(self, guest: Guest) -> list[str]:
        """Return the storage or the path of each needed disk that may be on any LUN."""
        without = {name for name, storage in self._storages.items() if WITHOUT_LUNS.search(storage.kind)}
        disks = (disk for reference in unplaced(Guests((guest,)), self._storages, ()) for disk in reference.disks)
        return [name for disk in disks if disk.is_needed and (name := disk.source.partition(":")[0]) not in without]

    def _luns_by_mark(self, node: str) -> dict[Mark, set[str]]:
        found = defaultdict[Mark, set[str]](set)
        for mark, luns in self.reported.marked(node, self._all_luns):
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
        silent = (column for column in self._columns.values() if column.doubt or column.by_proxmox)
        last = {column.node: last_known.of_node(column, None) for column in silent}
        return last_known.remaining(last, self._columns.values(), self._guests)
