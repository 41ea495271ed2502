"""Find what the device names in messages stand for on this node."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cached_property
from typing import Final

from msgspec.structs import replace

from pathfleet.core.logs.binding import Device, devices_of
from pathfleet.core.maps.dmstatus import wwid_of
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import Initiator
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.system.fabric.connections import fc_host_of
from pathfleet.system.fabric.nvme import PATH_NAME
from pathfleet.system.fabric.ports import pci_function
from pathfleet.system.maps import udev
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import DEPTH

#: The name of a device that has gone is bound only to messages of this age.
GONE_SECONDS: Final = 10
_PARTITION: Final = re.compile(r"(sd[a-z]+)\d+|((?:nvme\d+n|md)\d+)p\d+")


class Devices:
    """One look at the devices. It blocks, so use it in a thread.

    sysfs comes first, because it is current and needs no multipathd. `earlier` is a snapshot with devices that have
    just gone. `now` and `booted` are epoch seconds.
    """

    def __init__(
        self,
        sysfs: Sysfs,
        snapshot: NodeReading,
        earlier: NodeReading | None = None,
        initiators: tuple[Initiator, ...] = (),
        *,
        now: int,
        booted: float,
    ) -> None:
        self._sysfs = sysfs
        self._snapshot = snapshot
        self._earlier = earlier
        self._initiators = initiators
        self._now = now
        self._booted = booted

    def look_up(self, name: str) -> Device | None:
        """Return what a name stands for, None unless it belongs to a LUN or a storage port."""
        if re.fullmatch(r"session\d+|rport-[\d:-]+", name):
            return self._connections.get(name) or self._connection_without_disk(name)
        if re.fullmatch(r"nvme\d+", name):
            return self._controller(name)
        if name in self._host_ports:
            return Device(initiator=self._host_ports[name])
        return self._block_device(self.block_name(name)) if "/" not in name else None

    def block_name(self, name: str) -> str:
        """Return the kernel's name for a device number, a SCSI address or the name of a map."""
        if re.fullmatch(r"\d+:\d+", name):
            return self._sysfs.device_numbered(name) or name
        if ":" in name and (disks := self._sysfs.names(f"class/scsi_device/{name}/device/block")):
            return disks[0]
        return self._other_names.get(name, name)

    def _block_device(self, name: str) -> Device | None:
        disk = whole_disk(name)
        if not (self._sysfs.map_uuid(disk) or self._sysfs.names(f"block/{disk}")):
            return self._gone(disk)
        luns = tuple(sorted(self._luns_below(disk, DEPTH)))
        if not luns:
            return None
        device = self._reported.get(disk)
        if device is None or device.luns != luns:
            port = self._sysfs.port(disk) if disk.startswith("sd") else None
            device = replace(_of_port(port or Port()), luns=luns, is_in_map=bool(self._wwid_above(disk)))
        # udev does not see the paths of a namespace
        uptime = udev.first_seen(self._sysfs, "block/" + PATH_NAME.sub(r"nvme\1n\2", disk))
        return device if uptime is None else replace(device, since=int(self._booted + uptime))

    def _luns_below(self, name: str, depth: int) -> set[str]:
        if wwid := self._wwid_of_map(name):
            return {wwid}
        if name.startswith(("sd", "nvme")):
            return self._luns_of_disk(name)
        slaves = self._sysfs.names(f"block/{name}/slaves") if depth else None
        return {wwid for slave in slaves or () for wwid in self._luns_below(whole_disk(slave), depth - 1)}

    def _luns_of_disk(self, name: str) -> set[str]:
        if wwid := self._wwid_above(name):
            return {wwid}
        if name.startswith("nvme") and name in self._reported:
            return {*self._reported[name].luns}
        return self._wwids & {self._sysfs.wwid(name)}

    def _wwid_above(self, name: str) -> str | None:
        holders = self._sysfs.names(f"block/{name}/holders") or ()
        return next(filter(None, map(self._wwid_of_map, holders)), None)

    def _wwid_of_map(self, name: str) -> str | None:
        uuid = self._sysfs.map_uuid(name) or ""
        return wwid_of(uuid.removeprefix("mpath-")) if uuid.startswith("mpath-") else None

    def _gone(self, name: str) -> Device | None:
        device = self._reported.get(name) or self._reported_earlier.get(name)
        return device and replace(device, since=self._now - GONE_SECONDS)

    def _controller(self, name: str) -> Device | None:
        port = self._sysfs.nvme_ports(f"class/nvme/{name}")
        if port.transport is None:
            return self._gone(name)
        return None if port.transport == "nvme-pcie" else self._reported.get(name) or _of_port(port)

    def _connection_without_disk(self, name: str) -> Device | None:
        if name.startswith("rport"):
            initiator = self._sysfs.attribute("fc_host", fc_host_of(name), "port_name")
            target = self._sysfs.attribute("fc_remote_ports", name, "port_name")
        else:
            host = re.search(r"/(host\d+)/", self._sysfs.real_path(f"class/iscsi_session/{name}") or "")
            initiator = self._sysfs.iscsi_initiator(host[1], name) if host else None
            target = self._sysfs.iscsi_portal(name)
        if not (initiator or target):
            return None
        return Device((), initiator or "", target or "")

    @cached_property
    def _connections(self) -> Mapping[str, Device]:
        """The sessions and remote ports that have paths."""
        ports = self._snapshot.luns.facts.ports
        one_disk_by_target = {port.hctl.rpartition(":")[0]: disk for disk, port in ports.items() if port.hctl}
        parents = {disk: self._sysfs.parent_of(disk) for disk in one_disk_by_target.values()}
        return {parent[1]: _of_port(ports[disk]) for disk, parent in parents.items() if parent}

    @cached_property
    def _host_ports(self) -> Mapping[str, str]:
        """The name of an initiator port by each `hostN`, PCI function and interface that carries storage traffic."""
        names = dict[str, str]()
        for port in self._initiators:
            names |= {interface.name: port.name for interface in port.physical or ()}
            if port.host:
                names[port.host] = port.name
            is_physical_hba = port.host and not port.parent
            if is_physical_hba and (function := pci_function(self._sysfs.real_path(f"class/fc_host/{port.host}"))):
                names[function] = port.name
        return names

    @cached_property
    def _other_names(self) -> Mapping[str, str]:
        luns = self._snapshot.luns
        aliases = {lun.map.name: lun.map.sysfs for lun in luns.verdicts if lun.map.sysfs}
        return aliases | {port.hctl: disk for disk, port in luns.facts.ports.items() if port.hctl}

    @cached_property
    def _wwids(self) -> set[str]:
        return {*self._snapshot.devices, *self._snapshot.gone, *self._snapshot.luns.gone}

    @cached_property
    def _reported(self) -> Mapping[str, Device]:
        return _devices_in(self._snapshot)

    @cached_property
    def _reported_earlier(self) -> Mapping[str, Device]:
        return _devices_in(self._earlier) if self._earlier else {}


def _devices_in(snapshot: NodeReading) -> dict[str, Device]:
    """Return the devices of a snapshot, with the lost namespaces that still have users."""
    with_users = {name: Device((wwid,)) for wwid, name in snapshot.devices.items()}
    return with_users | devices_of((lun.map for lun in snapshot.luns.verdicts), snapshot.luns.facts.ports)


def _of_port(port: Port) -> Device:
    return Device((), port.initiator or "", port.target or "")


def whole_disk(name: str) -> str:
    """Return the disk of a partition, and any other name as it is."""
    partition = _PARTITION.fullmatch(name)
    return partition[1] or partition[2] if partition else name
