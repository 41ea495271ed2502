"""A simulated host's sysfs as files for other processes. `system.maps.sysfs.Sysfs(root)` reads it.

After a change, `Tree` writes only what differs, because a whole tree takes seconds on a busy disk.
"""

from __future__ import annotations

import contextlib
from pathlib import Path

from pathfleet.errors import SettingsError
from pathfleet.lab.host import devices
from pathfleet.lab.host.connections import LabConnections, access_state, group_of, initiator_of
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.host.startup import Startup
from pathfleet.lab.host.sysfs_ports import (
    Entries,
    remote_of,
    write_port,
    write_remote_ports,
    write_session,
    write_texts,
)

_SECTOR_BYTES = 512


class Tree:
    """The tree of one host in the directory `root`, which belongs to it. Mounts are in `proc` beside it.

    With `startup`, its files are beside it too.
    """

    def __init__(self, kernel: Kernel, root: Path, startup: Startup | None = None) -> None:
        self._startup = startup
        self._kernel = kernel
        self._root = root
        self._written: Entries = {}

    def write(self) -> None:
        """Write what changed since the last call. Raises SettingsError."""
        wanted = _entries(self._kernel)
        if self._startup:
            _write_startup(wanted, self._kernel, self._startup)
        try:
            # backward, because a file can be below a link or directory that came before it
            for name in reversed([name for name in self._written if name not in wanted]):
                self._remove(self._root / name)
            for name, entry in wanted.items():
                # a directory may have become empty, and was removed then
                if entry is None or self._written.get(name) != entry:
                    self._write(self._root / name, entry)
        except OSError as error:
            raise SettingsError(f"cannot write {error.filename or self._root}: {error.strerror}") from error
        self._written = wanted

    def _remove(self, path: Path) -> None:
        """Remove an entry, and the directories that become empty."""
        if path.is_symlink() or not path.is_dir():
            path.unlink(missing_ok=True)
            path = path.parent
        with contextlib.suppress(OSError):  # it is a link or not empty
            while path != self._root:
                path.rmdir()
                path = path.parent

    def _write(self, path: Path, entry: bytes | str | None) -> None:
        """Write an entry. Readers see the previous one until it is complete."""
        if entry is None:
            path.mkdir(parents=True, exist_ok=True)
            return
        path.parent.mkdir(parents=True, exist_ok=True)
        fresh = self._root / ".new"
        if isinstance(entry, str):
            fresh.symlink_to(entry)
        else:
            fresh.write_bytes(entry)
        fresh.replace(path)


def _entries(kernel: Kernel) -> Entries:
    tree: Entries = {"block": None}
    for nexus in kernel.fabric.nexuses[kernel.host]:
        write_port(tree, nexus, initiator_of(kernel.fabric, nexus), kernel.fabric.speed_mbit(nexus))
    for nexus, session in LabConnections(kernel).listed():
        if not nexus.array.native:
            write_session(tree, nexus, session)
    write_remote_ports(tree, kernel)
    for device in kernel.nvme.devices:
        write_texts(tree, device.directory, **device.files)
        tree[device.link] = "../" * device.link.count("/") + device.directory
    for path in kernel.paths.values():
        _write_path(tree, path, kernel)
    if any(lun.mount for lun in kernel.fabric.topology.luns):
        _write_mounts(tree, kernel)
    for map_ in kernel.maps.values():
        _write_map(tree, map_)
    return tree


def _write_startup(tree: Entries, kernel: Kernel, startup: Startup) -> None:
    tree |= {f"../{path}": text.encode() for path, text in startup.files().items()}
    tree |= {f"../{path}": target for path, target in startup.links().items()}
    tree |= {f"../{path}": f"../../{device}" for path, device in startup.devices(kernel).items()}
    _write_mounts(tree, kernel)


def _write_mounts(tree: Entries, kernel: Kernel) -> None:
    lines = ""
    for number, (path, place) in enumerate(kernel.mounts.items(), 2):
        escaped = place.replace(" ", r"\040")
        lines += f"{number} 1 {path.dev_t} / {escaped} rw - ext4 /dev/{path.name} rw\n"
        if kernel.paths.get(path.name) is path:
            write_texts(tree, str(tree[f"block/{path.name}"]).removeprefix("../"), dev=path.dev_t)
    tree["../proc/self/mountinfo"] = lines.encode()


def _write_path(tree: Entries, path: devices.Path, kernel: Kernel) -> None:
    nexus = path.nexus
    if nexus.transport == "nvme-tcp":
        _write_nvme(tree, path)
        return
    device = f"{remote_of(nexus)}/target{nexus.instance}:0:{nexus.target_id}/{path.hctl}/block/{path.name}"
    _block(tree, device, path)
    write_texts(tree, f"{device}/device", **device_files(kernel, path))
    tree[f"{device}/device/vpd_pg80"] = _serial(serial_number(path))
    tree[f"{device}/device/vpd_pg83"] = _port_group(group_of(nexus))


def device_files(kernel: Kernel, path: devices.Path) -> dict[str, str]:
    """Return the text files in the directory `device` of a disk."""
    nexus = path.nexus
    if nexus.transport == "nvme-tcp":
        return {"model": nexus.array.product}
    return {
        "state": "offline" if path.offline else "running" if nexus.connected else "transport-offline",
        "access_state": access_state(kernel.fabric, path) or "",
        "wwid": _designator(path.lun.wwid),
        "vendor": nexus.array.vendor,
        "model": nexus.array.product,
        "timeout": "30",
    }


def serial_number(path: devices.Path) -> str:
    """Return the serial number that a disk reports."""
    return path.nexus.controller if path.nexus.array.serial_per_controller else path.lun.lun.wwid[-16:]


def _port_group(group: int | None) -> bytes:
    """Return the page of identification (SPC-4, 7.8.6) with the target port group, if the array has any."""
    designator = b"" if group is None else b"\x01\x15\0\x04\0\0" + group.to_bytes(2, "big")
    return b"\0\x83" + len(designator).to_bytes(2, "big") + designator


def _serial(serial: str) -> bytes:
    """Return the page with the serial number (SPC-4, 7.8.15), which a LUN keeps when its WWID changes."""
    return b"\0\x80" + len(serial).to_bytes(2, "big") + serial.encode()


def _designator(wwid: str) -> str:
    """Return the kernel's name for a WWID of udev, which puts a digit for the type before it."""
    kind = {"3": "naa", "2": "eui"}.get(wwid[:1], "t10")
    return f"{kind}.{wwid[1:]}"


def _write_nvme(tree: Entries, path: devices.Path) -> None:
    controller = remote_of(path.nexus)
    _block(tree, f"{controller}/{path.name}", path)
    write_texts(tree, f"{controller}/{path.name}", wwid=path.lun.wwid)
    write_texts(tree, controller, model=path.nexus.array.product)
    tree[f"{controller}/{path.name}/device"] = f"../../nvme{path.nexus.instance}"


def _block(tree: Entries, device: str, path: devices.Path) -> None:
    write_texts(tree, device, size=str(path.size // _SECTOR_BYTES))
    tree[f"block/{path.name}"] = f"../{device}"


def _write_map(tree: Entries, map_: devices.Map) -> None:
    device = f"devices/virtual/block/dm-{map_.minor}"
    write_texts(tree, device, size=str(map_.size // _SECTOR_BYTES))
    write_texts(tree, f"{device}/dm", uuid=f"mpath-{map_.wwid}", name=map_.name)
    tree[f"{device}/slaves"] = None
    for path in map_.paths:
        tree[f"{device}/slaves/{path.name}"] = f"../../../../../block/{path.name}"
    tree[f"block/dm-{map_.minor}"] = f"../{device}"
