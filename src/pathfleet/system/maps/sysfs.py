"""Read sysfs: disks and their LUNs, ports, device-mapper devices, the kernel's multipath maps.

Synchronous and up to a few thousand small reads, so call it through `to_thread`. A file that disappears or cannot be
read is None.
"""

from __future__ import annotations

import os
import re
import socket
import sys
import time
from collections import defaultdict
from collections.abc import Callable, Container, Iterable
from contextlib import suppress
from pathlib import Path

from msgspec import Struct

from pathfleet.core.maps.dmstatus import name_of, unmangled, wwid_of
from pathfleet.core.maps.ports import Port
from pathfleet.system.fabric.ports import (
    by_parent,
    completed,
    endpoint,
    host_of,
    ip_address,
    is_complete,
    nvme_fields,
    nvme_port,
    pci_function,
)
from pathfleet.system.process import addresses
from pathfleet.system.process.addresses import Route

_SECTOR_BYTES = 512  # the unit of every `size` in sysfs, independent of the device's sectors
_READING = os.O_RDONLY | os.O_CLOEXEC | os.O_NONBLOCK
_READ_LIMIT = 4096
_TEXT_LIMIT = 256
# sysfs does not report changes. While a device link stays the same, only an iSCSI session's local address changes, and
# missing facts can appear after a login. So ports are read again, incomplete ones sooner.
_KEEP_SECONDS = 300.0
_RETRY_SECONDS = 30.0

_HCTL = re.compile(r"[0-9]+:[0-9]+:[0-9]+:[0-9]+")
_NVME = re.compile(r"nvme[0-9]+(c[0-9]+)?n[0-9]+")
_DEV_T = re.compile(r"[0-9]{1,10}:[0-9]{1,10}")
#: udev's ID_SERIAL for a SCSI disk is the type of its name (3 for NAA, 2 for EUI), then the digits.
_SCSI_WWID = re.compile(r"(naa|eui)\.((?:[0-9a-fA-F]{8}){2,4})")
_NVME_WWID = re.compile(r"(?:eui|nvme|uuid)\.[!-~]{1,120}")
# The kernel prints these for unknown names: a null pointer, or a WWN of only zeros or only ones.
_NOTHING = ("(null)", "<NULL>", "0x0", "0x0000000000000000", "0xffffffffffffffff")
#: The initiator and target port by SCSI host and connection. All disks of a connection share them.
_Ends = dict[tuple[str, str], tuple[str | None, str | None]]


class MapDevice(Struct, frozen=True):
    """The device-mapper device of a multipath map."""

    dm: str
    name: str | None
    slaves: tuple[str, ...] | None


class _Known(Struct, frozen=True, gc=False):
    link_hash: int
    port: Port
    read_again: float
    moves: int


class Sysfs:
    """The sysfs mounted at `root`. Caches ports, so use it from one thread at a time."""

    def __init__(self, root: Path = Path("/sys"), *, clock: Callable[[], float] = time.monotonic) -> None:
        self.root = root
        self._root = str(root)
        self._clock = clock
        self._known: dict[str, _Known] = {}
        #: The last addresses of sessions and controllers by their directory, and how often one changed.
        self._addresses: dict[tuple[str, str], str] = {}
        self._moves = 0
        #: The live controllers and sessions whose local address was taken from a route.
        self._routed: set[tuple[str, str]] = set()

    def ports(self, devices: Iterable[str]) -> dict[str, Port]:
        """Return the port of each path device (`sda`, `nvme0n1`) that exists, and forget all others.

        Repeated calls are cheap, because an unchanged device stays cached for minutes.
        """
        now = self._clock()
        links = {device: self._device_link(device) for device in devices}
        ends: _Ends = {}
        self._known = {
            device: self._current(device, link, now, ends) for device, link in links.items() if link is not None
        }
        return {device: entry.port for device, entry in self._known.items()}

    def port(self, device: str) -> Port | None:
        """Return the port of a block device as it is now, None if there is no such device."""
        link = self._device_link(device)
        return None if link is None else self._port(device, link, {})

    def parent_of(self, device: str) -> tuple[str | None, str] | None:
        """Return the transport of a disk with the directory that tells it, such as `session3`. None: no such disk."""
        link = self._device_link(device)
        return None if link is None else by_parent(link.split("/"))

    def scsi_target(self, device: str) -> str | None:
        """Return the address of a disk's SCSI target, `H:C:T`."""
        found = _HCTL.findall(self._device_link(device) or "")
        return found[-1].rpartition(":")[0] if found else None

    def size_bytes(self, device: str) -> int | None:
        """Return the size of a block device."""
        sectors = self._block(device, "size") or ""
        return int(sectors) * _SECTOR_BYTES if sectors.isascii() and sectors.isdigit() and len(sectors) <= 20 else None

    def map_slaves(self, dm: str) -> tuple[str, ...] | None:
        """Return the names of the devices below `dm-N`."""
        return self.names(f"block/{dm}/slaves") if _is_name(dm) else None

    def map_uuid(self, dm: str) -> str | None:
        """Return the device-mapper UUID of `dm-N`: `mpath-` and the WWID for a multipath map."""
        return self._block(dm, "dm/uuid")

    def device_numbered(self, dev_t: str) -> str | None:
        """Return the name of the block device `MAJOR:MINOR`."""
        link = self._link(f"dev/block/{dev_t}") if _DEV_T.fullmatch(dev_t) else None
        return link and link.rpartition("/")[2]

    def luns(self) -> dict[str, tuple[str, ...]] | None:
        """Return the disks of each LUN by its WWID, with or without a map; None if the disks cannot be listed.

        Omits disks without a WWID in sysfs, such as old SCSI and ATA disks. The WWID differs from multipath's if
        `uid_attribute` is changed.
        """
        disks = self.names("block")
        if disks is None:
            return None
        found: defaultdict[str, list[str]] = defaultdict(list)
        for disk in disks:
            if wwid := self.wwid(disk):
                found[wwid].append(disk)
        return {wwid: tuple(names) for wwid, names in sorted(found.items())}

    def wwid(self, disk: str) -> str | None:
        """Return the WWID of a disk as udev names it."""
        if re.fullmatch(r"nvme[0-9]+n[0-9]+", disk):
            text = self._block(disk, "wwid") or ""
            return text if _NVME_WWID.fullmatch(text) else None
        if not re.fullmatch(r"sd[a-z]+", disk):
            return None
        scsi = _SCSI_WWID.fullmatch(self._block(disk, "device/wwid") or "")
        return f"{3 if scsi[1] == 'naa' else 2}{scsi[2].lower()}" if scsi else None

    def running_luns(self) -> frozenset[str]:
        """Return the WWIDs of the LUNs with a disk that is not offline."""
        luns = self.luns() or {}
        return frozenset(wwid for wwid, names in luns.items() if any(map(self._is_running, names)))

    def _is_running(self, disk: str) -> bool:
        return self._block(disk, "device/state") in ("running", "live")

    def multipath_maps(self) -> dict[str, MapDevice] | None:
        """Return the kernel's multipath maps by WWID, None if the block devices cannot be listed."""
        return self.other_maps(())

    def other_maps(self, wwids: Container[str]) -> dict[str, MapDevice] | None:
        """Return the same as `multipath_maps`, except the maps with these WWIDs."""
        devices = self.names("block")
        if devices is None:
            return None
        maps = {}
        for dm in devices:
            uuid = self.map_uuid(dm) if dm.startswith("dm-") else None
            if uuid is not None and uuid.startswith("mpath-"):
                uuid = uuid.removeprefix("mpath-")
                if (wwid := wwid_of(uuid)) not in wwids:
                    name = self._block(dm, "dm/name")
                    maps[wwid] = MapDevice(dm, name and name_of(name, uuid), self.map_slaves(dm))
        return maps

    def other_mapped_names(self) -> tuple[str, ...]:
        """Return the names of all device-mapper devices except multipath maps."""
        found = (dm for dm in self.names("block") or () if dm.startswith("dm-"))
        names = (self._block(dm, "dm/name") for dm in found if not (self.map_uuid(dm) or "").startswith("mpath-"))
        return tuple(sorted(unmangled(name) for name in names if name))

    def _current(self, device: str, link: str, now: float, ends: _Ends) -> _Known:
        before, moves = self._known.get(device), self._moves
        if before is not None and (before.link_hash, before.moves) == (hash(link), moves) and now < before.read_again:
            return before
        port = self._port(device, link, ends)
        if before is not None and before.link_hash == hash(link):
            port = before.port if port == before.port else completed(port, before.port)
        return _Known(hash(link), port, now + (_KEEP_SECONDS if is_complete(port) else _RETRY_SECONDS), moves)

    def _port(self, device: str, link: str, ends: _Ends) -> Port:
        if _NVME.fullmatch(device):
            return self.nvme_ports(f"block/{device}/device")
        parents = link.split("/")
        hctl = next(filter(_HCTL.fullmatch, reversed(parents)), None)
        host = f"host{hctl.partition(':')[0]}" if hctl else ""
        transport, parent = by_parent(parents)
        initiator = target = None
        if (host, parent) in ends:
            initiator, target = ends[host, parent]
        elif transport == "fc":
            initiator = self.attribute("fc_host", host, "port_name")
            target = self.attribute("fc_remote_ports", parent, "port_name")
        elif transport == "iscsi":
            initiator = self.iscsi_initiator(host, parent)
            target = self.iscsi_portal(parent)
        elif transport == "sas":
            initiator = self._sas_initiator(parents)
            target = self.attribute("sas_device", parent, "sas_address")
        elif device.startswith("loop"):
            transport = "loop"
        elif transport is None and hctl is not None:
            return self._by_attribute(device, host, hctl)
        if transport in ("fc", "iscsi", "sas"):
            ends[host, parent] = initiator, target
        return Port(transport, initiator, target, hctl)

    def _by_attribute(self, device: str, host: str, hctl: str) -> Port:
        if self.names(f"class/srp_host/{host}") is not None:
            initiator = self.attribute("scsi_host", host, "sgid")
            return Port("srp", initiator, self.attribute("scsi_host", host, "dgid"), hctl)
        address = self._block(device, "device/sas_address")  # RAID controllers that hide their end devices
        return Port("sas" if address else None, None, address, hctl)

    def nvme_ports(self, controller: str) -> Port:
        """Return the ports of the NVMe controller in this directory."""
        address = self.text(f"{controller}/address") or ""
        port = nvme_port(self.text(f"{controller}/transport"), address)
        initiator = port.initiator
        if not initiator and port.target and port.transport in ("nvme-rdma", "nvme-tcp"):
            initiator = self._source((controller, port.target), nvme_fields(address))
        return Port(port.transport, self._last(controller, port.target or "", initiator), port.target)

    def _source(self, key: tuple[str, str], fields: dict[str, str]) -> str | None:
        """Return a new local address of a connection that tells none: RDMA, and TCP before Linux 6.1.

        A connection keeps the address that its route had. While it is down, the route may be only the default one.
        """
        is_live = self.text(f"{key[0]}/state") in ("live", "LOGGED_IN")
        if not is_live:
            self._routed.discard(key)
        if key in self._routed or (key in self._addresses and not is_live) or not (target := host_of(key[1])):
            return None
        route = self.route(target, None, fields.get("host_iface"))
        if route and route.source and is_live:
            self._routed.add(key)
        return route.source if route and (is_live or not route.has_gateway) else None

    def route(self, target: str, source: str | None = None, interface: str | None = None) -> Route | None:
        """Return the route to an IP address. None: there is none, or this sysfs is of another network namespace."""
        with suppress(OSError, ValueError):
            found = addresses.route(target, source, interface)
            if found and self.attribute("net", found.interface, "ifindex") == str(
                socket.if_nametoindex(found.interface)
            ):
                return found
        return None

    def is_outward_veth(self, interface: str) -> bool:
        """Return whether the kernel confirms that an interface is a veth into another network namespace."""
        with suppress(OSError, ValueError):
            index = socket.if_nametoindex(interface)
            return self.attribute("net", interface, "ifindex") == str(index) and addresses.is_outward_veth(index)
        return False

    def iscsi_initiator(self, host: str, session: str) -> str | None:
        """Return the initiator port of an iSCSI session: its address, or its interface if the driver has none."""
        directory = f"class/iscsi_host/{host}"
        address = self._last(f"class/iscsi_session/{session}", host, self.attribute("iscsi_host", host, "ipaddress"))
        if address or "ipaddress" in (self.names(directory) or ()):
            return address
        # be2iscsi has only `hwaddress`. iSER has what the admin bound it to, and lies below its RDMA device.
        for attribute in ("netdev", "hwaddress"):
            if (name := self.attribute("iscsi_host", host, attribute)) not in (None, "default"):
                return name
        interfaces = self.names(f"{directory}/../../../net") or ()
        if name := interfaces[0] if len(interfaces) == 1 else pci_function(self._link(directory)):
            return name
        key = f"class/iscsi_session/{session}", self.iscsi_portal(session) or ""
        return self._last(*key, self._source(key, {}))

    def iscsi_portal(self, session: str) -> str | None:
        """Return the target port of an iSCSI session, `IQN@ADDRESS:PORT`, after the array has redirected it."""
        iqn = self.attribute("iscsi_session", session, "targetname")
        connection = f"connection{session.removeprefix('session')}:0"
        asked, asked_port, address, port = (
            self.attribute("iscsi_connection", connection, name)
            for name in ("persistent_address", "persistent_port", "address", "port")
        )
        if not (iqn and asked and asked_port):
            return None
        portal, reached = endpoint(asked, asked_port), None
        if port and (address := ip_address(address)):
            reached = portal if ip_address(asked) in (None, address) else endpoint(address, port)
        return f"{iqn}@{self._last(f'class/iscsi_session/{session}', portal, reached) or portal}"

    def _last(self, directory: str, what: str, address: str | None) -> str | None:
        """Return an address or its last value: the kernel reads it from a socket, which a failed session lacks."""
        before = self._addresses.get((directory, what))
        if address and address != before:
            self._moves += before is not None
            self._addresses[directory, what] = address
        return address or before

    def forget_closed(self) -> None:
        """Forget the addresses of sessions and controllers that no longer exist."""
        for key in [*self._addresses]:
            if not (self.root / key[0]).exists():
                del self._addresses[key]
                self._routed.discard(key)

    def _sas_initiator(self, parents: list[str]) -> str | None:
        # the initiator port is the first port below the host; its phys are next to the attached device
        port = next((depth for depth, part in enumerate(parents) if part.startswith("port-")), None)
        if port is None:
            return None
        beside = self.names(f"block/{'/'.join(parents[: port + 1])}") or ()
        phys = [name for name in beside if name.startswith("phy-")]
        return self.attribute("sas_phy", phys[0], "sas_address") if phys else None

    def _device_link(self, device: str) -> str | None:
        return self._link(f"block/{device}") if _is_name(device) else None

    def _link(self, path: str) -> str | None:
        try:
            return os.readlink(f"{self._root}/{path}")  # noqa: PTH115 - thousands per poll: a Path costs more
        except (OSError, ValueError):
            return None

    def attribute(self, kind: str, name: str, attribute: str) -> str | None:
        """Return `/sys/class/KIND/NAME/ATTRIBUTE`, None if it is unreadable or unknown to the kernel."""
        text = self.text(f"class/{kind}/{name}/{attribute}") if name else None
        return None if text is None or text in _NOTHING else sys.intern(text)  # thousands of paths share a few ports

    def _block(self, device: str, attribute: str) -> str | None:
        return self.text(f"block/{device}/{attribute}") if _is_name(device) else None

    def text(self, path: str) -> str | None:
        """Return the text of a file, None if it cannot be read."""
        content = self.content(path)
        return None if content is None else cleaned(content)

    def content(self, path: str) -> bytes | None:
        """Return the bytes of a file, None if it cannot be read."""
        return _content(f"{self._root}/{path}")

    def contents(self, directory: str, paths: Iterable[str]) -> list[bytes | None]:
        """Return the bytes of many files below a directory, which the kernel then looks up only once."""
        try:
            descriptor = os.open(f"{self._root}/{directory}", os.O_PATH | os.O_DIRECTORY)
        except (OSError, ValueError):  # a subclass without a root has only `content`
            return [self.content(f"{directory}/{path}") for path in paths]
        try:
            return [_content(path, descriptor) for path in paths]
        finally:
            os.close(descriptor)

    def real_path(self, path: str) -> str | None:
        """Return the real path of a directory, None if it does not exist."""
        found = os.path.realpath(f"{self._root}/{path}")
        return found if os.path.isdir(found) else None  # noqa: PTH112 - as above

    def names(self, path: str) -> tuple[str, ...] | None:
        """Return the names in a directory, None if it cannot be listed."""
        try:
            return tuple(sorted(os.listdir(f"{self._root}/{path}")))  # noqa: PTH208 - as above
        except (OSError, ValueError):
            return None


def _content(path: str, directory: int | None = None) -> bytes | None:
    try:
        descriptor = os.open(path, _READING, dir_fd=directory)
    except (OSError, ValueError):
        return None
    try:
        return os.read(descriptor, _READ_LIMIT)
    except OSError:
        return None
    finally:
        os.close(descriptor)


def cleaned(content: bytes) -> str | None:
    """Return printable text, None if it is empty."""
    text = content.decode(errors="replace").strip(" \t\r\n\0")[:_TEXT_LIMIT]
    if not text.isprintable():
        text = "".join(char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in text)
    return text or None


def _is_name(device: str) -> bool:
    return device not in ("", ".", "..") and "/" not in device and "\0" not in device
