"""What a simulated host starts when it boots, and the files that say so, as on Debian 13.

This shares no code with `core.facts.boot`, so that tests can compare a prediction with a boot.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Iterable, Iterator
from typing import Final

from msgspec import Struct

from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.fabric import Fabric, LiveLun, Nexus, interface_name
from pathfleet.lab.host.kernel import Kernel

#: The target that wants each unit.
UNITS: Final = {"multipathd": "sysinit", "open-iscsi": "sysinit", "nvmf-autoconnect": "default"}
_UNIT_FILES: Final = "usr/lib/systemd/system"
#: The unit that connects at boot, by transport.
CONNECTS: Final = {"iscsi": "open-iscsi", "nvme-tcp": "nvmf-autoconnect"}
#: The options of each kind of line in fstab. `disk` names a path device, and the others the file system's UUID.
LINES: Final = {"disk": "_netdev", "local": "defaults", "nofail": "nofail", "uuid": "_netdev"}
#: In every node record. No output may show it.
SECRET: Final = "chap-secret-of-the-lab"  # noqa: S105 - of no real system


class Line(Struct, frozen=True):
    """A line of fstab for a LUN. `kind` is a key of LINES."""

    kind: str
    source: str
    place: str


class Startup:
    """The settings of one host. Each fault adds to `manual`, `disabled` or `fstab`, and counts `changes`.

    `manual` has the parts of arrays to which the host does not connect.
    """

    def __init__(self, fabric: Fabric, host: str) -> None:
        self.manual: set[str] = set()
        self.disabled: set[str] = set()
        self.fstab: dict[LiveLun, Line] = {}
        self.changes = 0
        self._nexuses = [nexus for nexus in fabric.nexuses[host] if nexus.transport in CONNECTS]

    def started(self) -> Iterator[tuple[Nexus, bool]]:
        """Yield the connections that a program must open, and whether a boot does that."""
        manual = self._manual()
        for nexus in self._nexuses:
            yield nexus, CONNECTS[nexus.transport] not in self.disabled and _entry(nexus) not in manual

    def _manual(self) -> set[tuple[str, str, str]]:
        return {_entry(nexus) for nexus in self._nexuses if not self.manual.isdisjoint(nexus.parts)}

    def files(self) -> dict[str, str]:
        """Return the text of each file by its path below the root."""
        lines = (f"{each.source} {each.place} ext4 {LINES[each.kind]} 0 2\n" for each in self.fstab.values())
        return {
            "etc/fstab": "/dev/pve/root / ext4 errors=remount-ro 0 1\n" + "".join(lines),
            **{f"{_UNIT_FILES}/{unit}.service": f"[Install]\nWantedBy={by}.target\n" for unit, by in UNITS.items()},
            "etc/nvme/discovery.conf": "".join(self._discovery()),
            **dict(self._records()),
        }

    def links(self) -> dict[str, str]:
        """Return the target of each link that enables a unit, by its path below the root."""
        return {
            f"etc/systemd/system/{by}.target.wants/{unit}.service": f"../../../../{_UNIT_FILES}/{unit}.service"
            for unit, by in UNITS.items()
            if unit not in self.disabled
        }

    def devices(self, kernel: Kernel) -> dict[str, str]:
        """Return the device behind each link of udev that fstab names, by its path below the root."""
        found = {}
        for lun in self.fstab:
            map_ = kernel.maps.get(lun.wwid)
            if device := f"dm-{map_.minor}" if map_ else disk_of(kernel, lun):
                found[f"dev/disk/by-uuid/{_uuid_of(lun)}"] = device
        return found

    def _of(self, transport: str) -> Iterable[Nexus]:
        return (nexus for nexus in self._nexuses if nexus.transport == transport)

    def _discovery(self) -> Iterator[str]:
        yield "# Used for extracting default parameters for discovery\n"
        manual = self._manual()
        for nexus in self._of("nvme-tcp"):
            if _entry(nexus) not in manual:
                address, port = portal_of(nexus)
                bound = f"--host-traddr={nexus.initiator.address} --host-iface={iface_of(nexus)}"
                yield f"--transport=tcp --traddr={address} --trsvcid={port} {bound}\n"

    def _records(self) -> Iterator[tuple[str, str]]:
        manual, sessions = self._manual(), Counter(map(_entry, self._of("iscsi")))
        for nexus in self._of("iscsi"):
            entry, (address, port) = _entry(nexus), portal_of(nexus)
            values = {
                "node.name": nexus.node,
                "node.tpgt": 1,
                "node.startup": "manual" if entry in manual else "automatic",
                "iface.iscsi_ifacename": iface_of(nexus),
                "node.session.nr_sessions": sessions[entry],
                "node.session.auth.authmethod": "CHAP",
                "node.session.auth.username": nexus.host,
                "node.session.auth.password": SECRET,
                "node.conn[0].address": address,
                "node.conn[0].port": port,
                "node.conn[0].startup": "manual",
            }
            text = "".join(f"{key} = {value}\n" for key, value in values.items())
            # a topology can have any names, and these become paths
            names = (each.replace("/", "_") for each in (nexus.node, f"{address},{port},1", iface_of(nexus)))
            path = "/".join(each if each.strip(".") else "_" for each in names)
            yield f"var/lib/iscsi/nodes/{path}", f"# BEGIN RECORD 2.1.11\n{text}# END RECORD\n"


def line_of(kind: str, lun: LiveLun, disk: str) -> Line:
    """Return a line of fstab for a LUN with this path device."""
    source = f"/dev/{disk}" if kind == "disk" else f"UUID={_uuid_of(lun)}"
    return Line(kind, source, "/mnt/" + re.sub(r"\s", "_", lun.lun.alias or lun.lun.name))


def disk_of(kernel: Kernel, lun: LiveLun) -> str | None:
    """Return the first path device of a LUN, or the disk of a namespace."""
    disk = next(iter(kernel.by_wwid.get(lun.wwid, ())), None) or kernel.nvme.heads.get(lun)
    return disk.name if disk else None


def _uuid_of(lun: LiveLun) -> str:
    """Return the UUID of the file system on a LUN."""
    return identity.lun_wwid(f"{lun.lun.wwid}/ext4", "nvme").removeprefix("uuid.")


def portal_of(nexus: Nexus) -> tuple[str, str]:
    """Return the address and port that a host is configured to connect to."""
    address, _, port = (nexus.array.group_address or nexus.target.address).rpartition(":")
    return address.strip("[]"), port


def iface_of(nexus: Nexus) -> str:
    """Return the interface to which a connection is bound, which is also the name of open-iscsi's iface."""
    return interface_name(nexus, nexus.initiator.name)


def _entry(nexus: Nexus) -> tuple[str, str, str]:
    """Return what identifies a node record or a line of discovery.conf. One can open several sessions."""
    return nexus.node, nexus.array.group_address or nexus.target.address, nexus.initiator.name
