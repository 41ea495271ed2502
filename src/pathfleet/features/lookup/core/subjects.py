"""Find the objects that have a name in the view of the cluster."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping
from functools import cached_property
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.fabric.answers.lookup import SeveralParts
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.core.report.notes import port_name
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, PROGRAM, User
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests.located import Located, Whereabouts
from pathfleet.core.view.lun_status import wwid_named
from pathfleet.core.view.luns.answer import StorageHealth
from pathfleet.core.view.view import View
from pathfleet.errors import BadRequest, NotFound
from pathfleet.features.lookup.core.answer import UNKNOWN_VOLUME, NodeDevice
from pathfleet.features.lookup.core.names import Name

#: Proxmox VE writes the ID of the guest into the name of a volume.
_GUEST_VOLUME: Final = re.compile(r"(?:.*[/:])?(?:vm|base|subvol)-([0-9]+)-[^-/][^/]*")
_USER_WORDS: Final = {GROUP: "a volume group", POOL: "a ZFS pool", MOUNT: "mounted", PROGRAM: "a program"}
_DEVICE_WORDS: Final = {
    "path": "a path",
    "map": "a multipath map",
    "namespace": "an NVMe namespace",
    "volume": "a volume",
    "disk": "a disk outside of its map",
    "port": "an HBA",
    "connection": "a connection to an array",
}


class Subject(Struct, frozen=True):
    """An object with the WWIDs of its `luns` by node. `parts`: its ports, unless it uses all ports of its LUNs."""

    kind: str
    name: str
    title: str
    luns: Mapping[str, Collection[str]]
    node: str | None = None
    parts: tuple[str, ...] | None = None
    note: str | None = None
    removed: bool = False
    #: The name of its only user, if the other users of its LUNs do not use it.
    owner: str | None = None


class Subjects:
    """The objects of one view."""

    def __init__(self, view: View) -> None:
        self._view = view
        self._fabric = view.fabric
        self._columns = view.matrix.columns

    def in_cluster(self, text: str, node: str | None = None) -> list[Subject]:
        """Return the LUNs, guests, nodes and components with a name. Raises BadRequest for an ambiguous LUN."""
        guests = [_guest(guest) for guest in self._guests if guest.is_called(text) and node in (None, guest.node)]
        try:
            wwids = self._wwids(text, node)
        except BadRequest:
            wwids = self._wwids_containing(text)
            if len(wwids) < 2 and not guests:
                raise
        parts = [part for part in self._parts(text) if node is None or part.node in (None, node)]
        return [*(self._lun(wwid, node) for wwid in wwids), *guests, *map(self._part, parts)]

    def ports(self, device: str, nodes: Collection[str]) -> list[Subject]:
        """Return the HBA ports or NICs of these nodes that the kernel calls so."""
        ports = [self._part(part) for part in self._fabric.with_device(device) if part.node in nodes]
        other_nodes = {*nodes} - {port.node for port in ports}
        for part in self._fabric.parts.values():
            # no connection needs a working member of a bond, so it is no component
            if part.node in other_nodes and device in (self._fabric.port_device(part.id) or "").split("+"):
                title = f"{device} on {part.node} is a NIC in a bond"
                ports.append(replace(self._part(part), kind="nic", name=f"{part.node}/{device}", title=title))
        return ports

    def users(self, name: Name) -> list[Subject]:
        """Return the mounts, volume groups and pools with a name. Those on the same LUNs are one object."""
        nodes_by_user = defaultdict[User, list[str]](list)
        for node in [name.node] if name.node else self._columns:
            for user in users_on(self._view, node):
                if user.kind != GUEST and user.name in (name.text, name.text.rstrip("/"), f"/{name.text}"):
                    nodes_by_user[User(user.kind, user.name, user.luns)].append(node)
        return [
            Subject(
                user.kind,
                f"{nodes[0]}:{user.name}",
                f"{user.name} is {_USER_WORDS.get(user.kind, 'a service')} on {listed(nodes)}",
                dict.fromkeys(nodes, user.luns),
                node=nodes[0] if len(nodes) == 1 else None,
            )
            for user, nodes in nodes_by_user.items()
        ]

    def with_volume_group(self, name: Name) -> Name:
        """Return `VG/LV` for `STORAGE:VOLUME`. A guest can have a `vm-100-disk-0` on each storage."""
        storage_id, _, volume = name.text.partition(":")
        storage = self._view.files.storages.storages.get(storage_id)
        if volume and storage and storage.vgname:
            return replace(name, text=f"{storage.vgname}/{volume}")
        return name

    def owners(self, name: Name) -> list[Subject]:
        """Return the guest, or else the volume group, to which the name of a volume points."""
        volume = name.text
        if "--" in volume:
            volume = volume_of_dm(volume)
        owners = [_guest(guest) for guest in self._guests_in_name(volume)]
        if not owners and (group := volume.rpartition("/")[0]):
            owners = [user for user in self.users(Name(group, name.node)) if user.kind != MOUNT]
        return owners

    def containing(self, text: str) -> Iterator[Subject]:
        """Yield the LUNs, guests and components that have a text in their name."""
        piece = text.casefold()
        yield from (self._lun(wwid, None) for wwid in self._wwids_containing(text))
        yield from (_guest(guest) for guest in self._guests if piece in guest.name.casefold())
        for part in self._fabric.parts.values():
            if part.kind in ("connection", "access"):
                continue
            if piece in self._fabric.title(part).casefold() or piece in port_name(part.name):
                yield self._part(part)

    def problems(self, text: str, now: float) -> list[Subject]:
        """Return the current problem with a short id."""
        short_id = text.strip().lower()
        problems = self._view.findings(now).problems
        return [self._problem(problem) for problem in problems if short_id and problem.short_id == short_id]

    def of_device(self, node: str, device: NodeDevice) -> list[Subject]:
        """Return the objects for a device that a node has reported. A port that carries no storage has none."""
        if device.kind == "port":
            components = self.ports(device.name, {node})
            if components or not device.luns:
                return components
        return [self._device(node, device)]

    def _problem(self, problem: Problem) -> Subject:
        luns = defaultdict[str, set[str]](set)
        for cells in problem.cells:
            for node in cells.nodes:
                luns[node].update(cells.luns)
        if not problem.cells:
            for node in self._columns.keys() & (problem.nodes or self._columns):
                luns[node].update([problem.subject] if problem.kind == "lun" else self._columns[node].maps)
        only_node = next(iter(luns)) if len(luns) == 1 else None
        parts = (CauseId.parse(problem.cause).part_id,) if problem.cause else ()
        title = f"Problem {problem.short_id}: {problem.title}"
        return Subject("problem", problem.short_id, title, dict(luns), only_node, parts)

    def _device(self, node: str, device: NodeDevice) -> Subject:
        label = f"{device.name} ({device.alias})" if device.alias else device.name
        what = _DEVICE_WORDS.get(device.kind, "a device")
        title = f"{label} on {node} is {what}"
        if device.removed_seconds is not None:
            title = f"{label} on {node} was {what}, and was removed {duration_text(device.removed_seconds)} ago"
        elif device.kind == "path":
            title += f": {self._path_state(node, device)}"
        subject = Subject(
            device.kind,
            f"{node}/{device.name}",
            title,
            {node: device.luns},
            node,
            removed=device.removed_seconds is not None,
        )
        if device.kind == "volume":
            return self._with_owner(subject, device)
        if device.kind not in ("path", "disk", "connection"):
            return subject
        ports = (f"host-port:{node}/{device.initiator}", f"array-port:{device.target}")
        if any(port not in self._fabric.parts for port in ports):
            ends = f"{device.initiator or 'an unknown port'} to {device.target or 'an unknown port'}"
            subject = replace(subject, note=f"It leads from {ends}.")
        return replace(subject, parts=ports)

    def _guests_in_name(self, volume: str) -> list[Located]:
        numbered = _GUEST_VOLUME.fullmatch(volume)
        return [guest for guest in self._guests if guest.is_called(numbered[1])] if numbered else []

    def _with_owner(self, subject: Subject, volume: NodeDevice) -> Subject:
        for guest in self._guests_in_name(volume.alias):
            if guest.node == subject.node and guest.state == "running" and not guest.luns.isdisjoint(volume.luns):
                return replace(subject, owner=guest.name)
        return replace(subject, note="The listed users share its LUNs, but may not use this volume.")

    def _path_state(self, node: str, device: NodeDevice) -> str:
        if self._columns[node].doubt:
            return "unknown"
        if device.is_down:  # the view has only the best of several paths between two ports
            return "down"
        for wwid in device.luns:
            for path in self._fabric.paths(wwid).get(node, ()):
                if (path.initiator, path.target) == (device.initiator, device.target):
                    return path.state
        return "unknown"

    def _parts(self, text: str) -> list[Part]:
        try:
            return self._fabric.named(text)
        except SeveralParts as error:
            # each node has its own `host2`
            return [] if self._fabric.with_device(text.strip()) else [*error.parts]
        except NotFound:
            return []

    def _wwids(self, text: str, node: str | None) -> list[str]:
        if node:  # `mpatha` can be another LUN on each node
            column = self._columns[node]
            if mapped := [wwid for wwid in column.maps if column.name_of(wwid) == text]:
                return mapped
        try:
            wwid = wwid_named(self._view, text)
        except NotFound:
            return []
        return [wwid] if wwid in dict(self._view.known_luns()) else []

    def _wwids_containing(self, text: str) -> list[str]:
        piece = text.strip().casefold()
        names = [*self._view.known_luns(), *self._view.matrix.labels.items()]
        return sorted({wwid for wwid, name in names if piece in f"{wwid} {name or ''}".casefold()})

    def _lun(self, wwid: str, node: str | None) -> Subject:
        nodes = [name for name, column in self._columns.items() if wwid in column.maps or wwid in column.had]
        title = f"LUN {self._view.matrix.labels.get(wwid, wwid)}"
        if node:
            return Subject("lun", wwid, f"{title} on {node}", {node: (wwid,)}, node)
        return Subject("lun", wwid, title, dict.fromkeys(nodes or self._columns, (wwid,)))

    def _part(self, part: Part) -> Subject:
        if part.kind == "node":
            column = self._columns.get(part.name)
            wwids = (*column.maps, *column.had) if column else ()
            return Subject("node", part.name, f"Node {part.name}", {part.name: wwids}, part.name)
        _, state = self._fabric.state(part)
        title = f"{self._fabric.title(part)}: {state}"
        ids = [part.id]
        if part.kind in ("interface", "adapter"):
            ids += (f"host-port:{part.node}/{link.initiator}" for link in self._fabric.connections([part]))
        luns = self._fabric.luns_through(part)
        return Subject("component", part.id, title, luns, part.node, tuple(dict.fromkeys(ids)))

    @cached_property
    def _guests(self) -> list[Located]:
        return [*Whereabouts(self._columns, self._fabric.stopped).everywhere()]


def of_storage(storage: StorageHealth) -> Subject:
    """Return a storage with its known LUNs."""
    luns = {node.node: storage.luns for node in storage.nodes if storage.luns}
    return Subject("storage", storage.id, f"Storage {storage.id}", luns)


def unknown_volume(name: str, owner: Subject) -> Subject:
    """Return a volume that no node has reported. The LUNs of its likely owner do not prove its health."""
    return Subject(
        UNKNOWN_VOLUME,
        name,
        f"Volume {name} was not found, so its state is unknown",
        {},
        note=f"It may be inactive, local or absent. Its name points to {owner.name}, which you can look up instead.",
    )


def users_on(view: View, node: str) -> tuple[User, ...]:
    """Return the users in the last report of a node."""
    column = view.matrix.columns.get(node)
    users = column.published.users if column else None
    return users.users if users else ()


def _guest(guest: Located) -> Subject:
    title = f"{guest.name} {'is stopped on' if guest.state == 'stopped' else 'on'} {guest.node}"
    note = "Some of its disks cannot be traced to a LUN." if guest.is_partial or guest.untraced else None
    return Subject(GUEST, guest.name, title, {guest.node: guest.luns}, guest.node, note=note)
