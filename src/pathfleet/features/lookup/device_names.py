"""Find the devices of this node by any of their names, including those that were removed."""

from __future__ import annotations

import re
import time
from collections.abc import Iterator
from functools import partial
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.logs.devices import Devices, whole_disk
from pathfleet.agent.maps.collector import Collector
from pathfleet.core.logs.binding import device_number
from pathfleet.core.maps.health import usable
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.errors import CannotTell
from pathfleet.features.lookup.core.answer import NodeDevice
from pathfleet.features.lookup.core.names import PCI_ADDRESS
from pathfleet.system.fabric.ports import pci_function
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process import deadlines

_KEPT_SECONDS: Final = 24 * 3600
_KEPT_DEVICES: Final = 8192
_READ_SECONDS: Final = 4.0


class DeviceNames:
    """The devices of this node's LUNs."""

    def __init__(self, collector: Collector, hardware: Sysfs | None = None) -> None:
        self._collector = collector
        #: The sysfs with the PCI devices, which the collector of a demo lacks.
        self._hardware = hardware
        #: The last reading that had all LUNs, if there was one.
        self._snapshot: NodeReading | None = None
        #: The monotonic time at which each device left the readings, the oldest first.
        self._removed: dict[NodeDevice, float] = {}

    def see(self, snapshot: NodeReading) -> None:
        """Add a reading of the maps."""
        before = self._snapshot
        if before is snapshot or (before and snapshot.failing and not before.failing):
            return
        self._snapshot = snapshot
        if before and (gone := _released_names(before, snapshot)):
            removed = {device: time.monotonic() for device in _reported(before) if device.name in gone}
            earlier = [(device, at) for device, at in self._removed.items() if device.name not in gone]
            self._removed = dict([*earlier, *removed.items()][-_KEPT_DEVICES:])

    async def look_up(self, name: str) -> list[NodeDevice]:
        """Return the devices with a name, and then another one that had it. Raises CannotTell."""
        if self._snapshot is None:
            raise CannotTell("the agent has not read the maps yet; try again")
        if re.fullmatch(PCI_ADDRESS, name):
            read = partial(_ports_at, self._hardware or self._collector.sysfs, self._snapshot, name)
            return await deadlines.waited("sysfs", read, seconds=_READ_SECONDS)
        read = partial(_current, self._collector.sysfs, self._snapshot, name)
        current = await deadlines.waited("sysfs", read, seconds=_READ_SECONDS)
        places = {_place(device) for device in current}
        former = [device for device in self._former(whole_disk(name)) if _place(device) not in places]
        if former:  # multipathd lists a removed disk for a moment longer, without its ports
            current = [device for device in current if _place(device) != (former[-1].luns, "", "")]
        portals = self._collector.portals()
        return [replace(device, target=portals.name(device.target)) for device in (*current, *former[-1:])]

    def _former(self, name: str) -> Iterator[NodeDevice]:
        for device, removed_at in self._removed.items():
            age = int(time.monotonic() - removed_at)
            number = device_number(device.name) if device.name.startswith("sd") else None
            if age < _KEPT_SECONDS and name in (device.name, device.alias, number):
                yield replace(device, removed_seconds=age)


def _place(device: NodeDevice) -> tuple[object, ...]:
    return device.luns, device.initiator, device.target


def _released_names(before: NodeReading, after: NodeReading) -> set[str]:
    """Return the kernel's names that are gone, or that stand for another device now."""
    old_ports, ports = before.luns.facts.ports, after.luns.facts.ports
    if before.luns.verdicts == after.luns.verdicts and old_ports == ports:
        return set()
    paths = old_ports.keys() - ports.keys()
    for name in old_ports.keys() & ports.keys():
        old_address, address = old_ports[name].hctl, ports[name].hctl
        if old_address and address and old_address != address:
            paths.add(name)
    return paths | {name for _, name in before.devices.items() - after.devices.items()}


def _reported(snapshot: NodeReading) -> Iterator[NodeDevice]:
    """Yield the maps, namespaces and paths of a reading."""
    for verdict in snapshot.luns.verdicts:
        lun, wwids = verdict.map, (verdict.map.uuid,)
        for path in (path for group in lun.path_groups for path in group.paths):
            port = snapshot.luns.facts.ports.get(path.dev, Port())
            ends = port.initiator or "", port.target or ""
            yield NodeDevice("path", path.dev, wwids, *ends, alias=port.hctl or "", is_down=not usable(path))
        kind = "map" if lun.sysfs.startswith("dm-") else "namespace"
        yield NodeDevice(kind, lun.sysfs, wwids, alias="" if lun.name in (lun.uuid, lun.sysfs) else lun.name)


def _current(sysfs: Sysfs, snapshot: NodeReading, name: str) -> list[NodeDevice]:
    """Return the devices that have a name now. It blocks."""
    devices = Devices(sysfs, snapshot, now=0, booted=0)
    reported = {device.name: device for device in _reported(snapshot)}
    if re.fullmatch(r"(host|session|nvme)\d+|rport-[\d:-]+", name):
        return _connections(name, devices, [device for device in reported.values() if device.kind == "path"])
    disk = whole_disk(devices.block_name(name))
    matches = []
    for kernel_name in [disk] if devices.look_up(disk) else _volumes_called(sysfs, name):
        device = devices.look_up(kernel_name)
        if device is None:
            continue
        known = reported.get(kernel_name)
        if known and known.luns == device.luns:
            matches.append(known)
        elif kernel_name.startswith(("sd", "nvme")):
            kind = "path" if device.is_in_map else "disk"
            matches.append(NodeDevice(kind, kernel_name, device.luns, device.initiator, device.target))
        else:
            kind = "map" if (sysfs.map_uuid(kernel_name) or "").startswith("mpath-") else "volume"
            matches.append(NodeDevice(kind, kernel_name, device.luns, alias=_mapped_names(sysfs, kernel_name)[0]))
    return matches


def _ports_at(sysfs: Sysfs, snapshot: NodeReading, address: str) -> list[NodeDevice]:
    """Return the NICs and SCSI hosts at a PCI address, the latter with the LUNs of their paths."""
    paths = [device for device in _reported(snapshot) if device.kind == "path"]
    ports = {}
    for directory in "class/fc_host", "class/scsi_host", "class/net":
        for name in sysfs.names(directory) or ():
            function = pci_function(sysfs.real_path(f"{directory}/{name}"))
            if function and function.startswith(address):
                wwids = {path.luns[0] for path in paths if f"host{path.alias}".startswith(f"{name}:")}
                ports[name] = NodeDevice("port", name, tuple(sorted(wwids)), alias=function)
    return [*ports.values()]


def _connections(name: str, devices: Devices, paths: list[NodeDevice]) -> list[NodeDevice]:
    """Return the connections of a SCSI host, a session, a remote port or an NVMe controller, with their LUNs."""
    if name.startswith("host"):
        address = f"{name.removeprefix('host')}:"
        ends = {(path.initiator, path.target) for path in paths if path.alias.startswith(address)}
    else:
        device = devices.look_up(name)
        ends = {(device.initiator, device.target)} if device else set()
    connections = []
    for pair in sorted(ends):
        wwids = tuple(path.luns[0] for path in paths if (path.initiator, path.target) == pair)
        connections.append(NodeDevice("connection", name, wwids, *pair))
    return connections


def _volumes_called(sysfs: Sysfs, name: str) -> list[str]:
    mapped = (device for device in sysfs.names("block") or () if device.startswith("dm-"))
    return sorted(device for device in mapped if name in _mapped_names(sysfs, device))


def _mapped_names(sysfs: Sysfs, device: str) -> tuple[str, ...]:
    """Return the names of `dm-N`, the usual one first."""
    name = sysfs.text(f"block/{device}/dm/name") or ""
    volume = volume_of_dm(name) if (sysfs.map_uuid(device) or "").startswith("LVM-") else None
    return (volume, volume.partition("/")[2], name) if volume else (name,)
