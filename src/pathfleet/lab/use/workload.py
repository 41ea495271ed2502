"""Start and stop simulated guests and programs, and change their disks."""

from __future__ import annotations

from itertools import count
from shlex import quote
from typing import Final

from pathfleet.errors import SettingsError
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage.lvm import EXTENT, Group, Groups, Program, Volume, WholeLun
from pathfleet.lab.use import plugin
from pathfleet.lab.use.qemu import Hypervisor, Qemu

_DISK_BYTES: Final = 16 * EXTENT

Disk = Volume | WholeLun


class Workload:
    """The guests and programs of a SAN. A guest is its number, and a LUN its name, alias or WWID.

    Methods raise SettingsError for an impossible change, and then change nothing.
    """

    def __init__(self, san: San, groups: Groups) -> None:
        self._san = san
        self._groups = groups
        self._stopped_on: dict[int, str] = {}
        self.hypervisor = Hypervisor(san, groups)

    def process(self, guest: int) -> Qemu:
        """Return the process of a running guest. Set its status to pause or resume it."""
        return self.hypervisor.process(guest, self._running_host(guest))

    def add_disk(self, guest: int, lun: str, host: str = "", *, by_plugin: bool = False) -> None:
        """Give a running guest a volume of the group on a LUN, or else the whole LUN. A new guest starts on `host`.

        A LUN that comes `by_plugin` is attached only where its guest runs.
        """
        if self._disks(guest) or not host:
            host = self._running_host(guest)
        wwid = self._san.fabric.lun(lun).wwid
        group = self._groups.on(wwid)
        if by_plugin and (group or any(disk.wwid == wwid for disk in self._groups.whole_luns)):
            raise SettingsError(f"LUN {lun} has a volume group or a guest; a plug-in needs a LUN of its own")
        self._require_lun(wwid, host, by_plugin=by_plugin)
        disk: Disk
        if group:
            disk = _new_volume(group, guest)
        else:
            disk = WholeLun(guest, wwid, by_plugin)
            self._groups.whole_luns.append(disk)
        if by_plugin:
            for other in self._hosts_of(wwid) - {host}:
                self.detach(wwid, other)
        self._activate(disk, wwid, host)

    def move_disk(self, guest: int, source: str, target: str, *, by_plugin: bool = False) -> None:
        """Move a disk of a running guest to another LUN. The source stays active or attached, as in Proxmox VE."""
        host = self._running_host(guest)
        source_wwid = self._san.fabric.lun(source).wwid
        disk = next((disk for disk, wwid in self._disks(guest) if wwid == source_wwid), None)
        if disk is None:
            raise SettingsError(
                f"guest {guest} has no disk on LUN {source}; `pathfleet status {quote(str(guest))}` lists its LUNs"
            )
        if self._san.fabric.lun(target).wwid == source_wwid:
            raise SettingsError(f"the disk is already on LUN {target}; name another LUN")
        self.add_disk(guest, target, by_plugin=by_plugin)
        if isinstance(disk, Volume):
            disk.guest = False
        else:
            self._groups.whole_luns.remove(disk)
        self._update_device(source_wwid, host)

    def stop(self, guest: int) -> None:
        """Stop a guest, deactivate its volumes, and detach the LUNs that it has from a plug-in."""
        host = self._stopped_on[guest] = self._running_host(guest)
        for disk, wwid in self._disks(guest):
            disk.active.clear()
            self._update_device(wwid, host)
            if _is_of_plugin(disk):
                self.detach(wwid, host)

    def start(self, guest: int, host: str = "") -> None:
        """Start a stopped guest on a host, by default on its last one."""
        if guest not in self._stopped_on:
            raise SettingsError(f"guest {guest} already runs on {self._running_host(guest)}")
        host = host or self._stopped_on[guest]
        for disk, wwid in self._disks(guest):
            self._require_lun(wwid, host, by_plugin=_is_of_plugin(disk))
        del self._stopped_on[guest]
        self._groups.restarts[guest] += 1
        for disk, wwid in self._disks(guest):
            self._activate(disk, wwid, host)

    def open(self, program: str, lun: str, host: str) -> None:
        """Open a LUN in a program that is no guest."""
        wwid = self._san.fabric.lun(lun).wwid
        self._require_lun(wwid, host, by_plugin=False)
        self._groups.programs.add(Program(program, wwid, host))
        self._update_device(wwid, host)

    def close(self, program: str, lun: str, host: str) -> None:
        """Close a LUN in a program."""
        wwid = self._san.fabric.lun(lun).wwid
        self._groups.programs.discard(Program(program, wwid, host))
        self._update_device(wwid, host)

    def attach(self, lun: str, host: str) -> None:
        """Attach a LUN to a host as a plug-in does."""
        live = self._san.fabric.lun(lun)
        self._require_lun(live.wwid, host, by_plugin=True)
        plugin.attach(self._san.node(host), live)

    def detach(self, lun: str, host: str) -> None:
        """Detach a LUN from a host as a plug-in does: first its map, then its disks, then on the array."""
        node, live = self._san.node(host), self._san.fabric.lun(lun)
        if self._groups.is_held(live.wwid, host):
            raise SettingsError(f"LUN {live.lun.name} is in use on {host}; stop its guests first")
        plugin.detach(node, live)

    def _disks(self, guest: int) -> list[tuple[Disk, str]]:
        """Return the disks of a guest, each with the WWID of its LUN."""
        return [(disk, wwid) for disk, wwid in self._groups.guest_disks() if disk.owner == guest]

    def _running_host(self, guest: int) -> str:
        hosts = [host for disk, _ in self._disks(guest) for host in disk.active]
        if not hosts:
            raise SettingsError(f"guest {guest} does not run in this lab")
        return hosts[0]

    def _hosts_of(self, wwid: str) -> set[str]:
        return set(self._san.fabric.lun(wwid).lun.hosts or self._san.nodes)

    def _require_lun(self, wwid: str, host: str, *, by_plugin: bool) -> None:
        node, name = self._san.node(host), self._san.fabric.lun(wwid).lun.name
        if not node.powered:
            raise SettingsError(f"host {host} is off; mend it first")
        if host not in self._hosts_of(wwid):
            raise SettingsError(f"the topology does not give LUN {name} to host {host}")
        if not by_plugin and wwid not in node.kernel.lun_devices():
            raise SettingsError(f"host {host} has no map or namespace of LUN {name}")

    def _activate(self, disk: Disk, wwid: str, host: str) -> None:
        if _is_of_plugin(disk):
            self.attach(wwid, host)
        disk.active.add(host)
        self._update_device(wwid, host)

    def _update_device(self, wwid: str, host: str) -> None:
        self._san.node(host).kernel.set_open(wwid, is_open=self._groups.is_held(wwid, host))


def _is_of_plugin(disk: Disk) -> bool:
    return isinstance(disk, WholeLun) and disk.by_plugin


def _new_volume(group: Group, guest: int) -> Volume:
    names = (f"vm-{guest}-disk-{number}" for number in count())
    name = next(name for name in names if name not in group.volumes)
    group.volumes[name] = Volume(name, _DISK_BYTES, (f"pve-vm-{guest}",), guest=True)
    return group.volumes[name]
