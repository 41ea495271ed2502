"""The NVMe driver of a simulated host, with the kernel's own multipath.

As in the kernel, a lost connection raises no uevent and keeps its ANA states, and after `ctrl_loss_tmo` only a new
connect brings it back. tests/lab/host/test_nvme.py compares it with recordings.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator
from itertools import count

from msgspec import Struct

from pathfleet.core.maps.nvme import SERVING
from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.fabric import Access, Change, Fabric, LiveLun, Nexus, interface_name
from pathfleet.system.maps.uevents import Uevent

_ANA = {Access.STANDBY: "inaccessible", Access.UNAVAILABLE: "persistent-loss"}


class _Controller(Struct, eq=False):
    """A controller with the last ANA state of each namespace. `lost_at` is None while it is live."""

    number: int
    paths: dict[LiveLun, str] = {}
    lost_at: float | None = None


class Head(Struct, eq=False):
    """The disk of a namespace. `size` is in bytes. `open`: it has a user."""

    subsystem: int
    number: int
    wwid: str
    size: int = 0
    open: bool = False

    @property
    def name(self) -> str:
        """The name of the block device."""
        return f"nvme{self.subsystem}n{self.number}"


class Device(Struct, frozen=True):
    """A directory of sysfs with its files, and the link to it."""

    directory: str
    link: str
    files: dict[str, str]


class NvmeHost:
    """The controllers and namespaces of one host. `devices` has their sysfs, and is replaced with each change."""

    def __init__(self, fabric: Fabric, host: str, clock: Clock, emit: Callable[[Uevent], None]) -> None:
        self._fabric = fabric
        self._clock = clock
        self._emit = emit
        self._nexuses = [nexus for nexus in fabric.nexuses[host] if nexus.array.native]
        #: The numbers of controllers under dm-multipath, and of a local disk.
        self._taken = {
            0,
            *(n.instance for n in fabric.nexuses[host] if n.transport == "nvme-tcp" and not n.array.native),
        }
        self._subsystems: dict[str, int] = {}
        self.controllers: dict[Nexus, _Controller] = {}
        self.heads: dict[LiveLun, Head] = {}
        #: The last disks of the namespaces that are gone.
        self._removed: dict[LiveLun, Head] = {}
        #: By WWID, whether a new namespace is opened.
        self.opens: dict[str, bool] = {}
        self.devices: tuple[Device, ...] = ()

    def boot(self) -> None:
        """Start without devices, and connect."""
        self.controllers, self.heads, self._removed, self._subsystems = {}, {}, {}, {}
        self.connect()

    def connect(self, only: Nexus | None = None) -> None:
        """Create the missing controllers, as `nvme connect-all` does. It fails for a port that is out of reach."""
        for nexus in self._nexuses:
            if only in (None, nexus) and nexus not in self.controllers and self._fabric.reachable(nexus):
                number = _free(
                    (*self._taken, *self._subsystems.values(), *(c.number for c in self.controllers.values()))
                )
                self.controllers[nexus] = _Controller(number)
                self._subsystems.setdefault(nexus.array.name, number)
                self._emit(Uevent("add", f"nvme{number}"))
        self._follow()

    def usable(self, lun: LiveLun) -> list[Nexus]:
        """Return the connections over which I/O to a namespace succeeds."""
        return [nexus for nexus, of in self.controllers.items() if of.lost_at is None and of.paths.get(lun) in SERVING]

    def readable(self) -> dict[str, Head]:
        """Return the namespaces with a usable path by WWID."""
        return {head.wwid: head for lun, head in [*self.heads.items()] if self.usable(lun)}

    def changed(self, change: Change) -> None:
        """Handle a change in the SAN."""
        if change.nexus and change.what == "back":
            self.connect(change.nexus)
        elif change.nexus and change.what == "gone":
            self._delete(change.nexus)
        else:
            self._follow()

    def _delete(self, nexus: Nexus) -> None:
        if controller := self.controllers.pop(nexus, None):
            self._emit(Uevent("remove", f"nvme{controller.number}"))
            if not any(other.array is nexus.array for other in self.controllers):
                del self._subsystems[nexus.array.name]
            self._follow()

    def _lose(self, nexus: Nexus, controller: _Controller) -> None:
        since = controller.lost_at = self._clock.now

        def give_up() -> None:
            if self.controllers.get(nexus) is controller and controller.lost_at == since:
                self._delete(nexus)

        if nexus.array.ctrl_loss_tmo >= 0:
            self._clock.after(nexus.array.ctrl_loss_tmo, give_up)

    def _follow(self) -> None:
        for nexus, controller in self.controllers.items():
            if self._fabric.reachable(nexus):
                self._scan(nexus, controller)
            elif controller.lost_at is None:
                self._lose(nexus, controller)
        for lun in [lun for lun in self.heads if not any(lun in of.paths for of in self.controllers.values())]:
            self._removed[lun] = self.heads.pop(lun)
            self._emit(Uevent("remove", self._removed[lun].name))
        self.devices = tuple(self._devices())

    def _scan(self, nexus: Nexus, controller: _Controller) -> None:
        fabric, subsystem = self._fabric, self._subsystems[nexus.array.name]
        if controller.lost_at is not None:
            controller.lost_at = None
            self._emit(Uevent("change", f"nvme{controller.number}"))
        states = {lun: fabric.access(nexus, lun) for lun in fabric.luns_over(nexus) if fabric.visible(nexus, lun)}
        controller.paths = {lun: _ANA.get(state, state.value) for lun, state in states.items()}
        for lun in states:
            if lun not in self.heads:
                self._removed.pop(lun, None)
                number = self._free_number(subsystem)
                self.heads[lun] = Head(subsystem, number, lun.lun.wwid, open=self.opens.get(lun.wwid, False))
            if (head := self.heads[lun]).size != lun.size:
                self._emit(Uevent("change" if head.size else "add", head.name))
                head.size = lun.size

    def _free_number(self, subsystem: int) -> int:
        """Return the number for a new disk. A removed one keeps its own for as long as it is open."""
        held = (head for head in self._removed.values() if self.opens.get(head.wwid, head.open))
        return _free(head.number for head in (*self.heads.values(), *held) if head.subsystem == subsystem)

    def _devices(self) -> Iterator[Device]:
        above = "devices/virtual/nvme-subsystem/nvme-subsys"
        nqns = {nexus.array.name: nexus.node for nexus in self._nexuses}
        for array, number in self._subsystems.items():
            files = {"iopolicy": "numa", "subsysnqn": nqns[array]}
            yield Device(f"{above}{number}", f"class/nvme-subsystem/nvme-subsys{number}", files)
        for lun, head in self.heads.items():
            yield Device(f"{above}{head.subsystem}/{head.name}", f"block/{head.name}", _of_namespace(lun, head))
        for nexus, controller in self.controllers.items():
            directory = f"devices/virtual/nvme-fabrics/ctl/nvme{controller.number}"
            yield Device(directory, f"class/nvme/nvme{controller.number}", _of_controller(nexus, controller))
            for lun, state in controller.paths.items():
                head = self.heads[lun]
                name = f"nvme{head.subsystem}c{controller.number}n{head.number}"
                ana = {"ana_state": state} if nexus.array.alua or lun.access else {}
                yield Device(f"{directory}/{name}", f"block/{name}", _of_namespace(lun, head) | ana)


def directories(devices: Iterable[Device]) -> dict[str, dict[str, str]]:
    """Return the entries of each directory that is reached through the links. Those of directories are empty."""
    found: dict[str, dict[str, str]] = {}
    links: dict[str, str] = {}
    for device in devices:
        links[device.directory] = device.link
        above, _, name = device.directory.rpartition("/")
        for parent in filter(None, (device.link.rpartition("/")[0], links.get(above))):
            found.setdefault(parent, {})[name] = ""
            found[f"{parent}/{name}"] = dict(device.files)
    return found


def _of_namespace(lun: LiveLun, head: Head) -> dict[str, str]:
    return {"wwid": lun.lun.wwid, "size": str(head.size // 512), "nsid": str(lun.lun.number + 1), "ro": "0"}


def _of_controller(nexus: Nexus, controller: _Controller) -> dict[str, str]:
    address, _, port = nexus.target.address.rpartition(":")
    array, is_live = nexus.array, controller.lost_at is None
    source = f",host_iface={interface_name(nexus, nexus.initiator.name)}"
    source += f",src_addr={nexus.initiator.address}" if is_live else ""
    return {
        "transport": "tcp",
        "cntrltype": "io",
        "address": f"traddr={address.strip('[]')},trsvcid={port},host_traddr={nexus.initiator.address}{source}",
        "state": "live" if is_live else "connecting",
        "subsysnqn": nexus.node,
        "hostnqn": identity.nqn(nexus.host),
        "model": f"{array.vendor} {array.product}".ljust(40),
        "ctrl_loss_tmo": "off" if array.ctrl_loss_tmo < 0 else str(array.ctrl_loss_tmo),
        "fast_io_fail_tmo": "off",
    }


def _free(numbers: Iterable[int]) -> int:
    taken = {*numbers}
    return next(number for number in count(1) if number not in taken)
