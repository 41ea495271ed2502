"""The guests of a lab's host as files in /proc and /sys, from which the real `LunUsers` finds their LUNs.

The lab replaces only the executor's list of descriptors, because device nodes need root.
"""

import shutil
import time
from collections import Counter, defaultdict
from itertools import count

from pathfleet.core.storage.tasks import OpenDevices, OpenDisk, Opener
from pathfleet.lab.host.nvme import Head
from pathfleet.lab.storage.lvm import guest_name
from pathfleet.system.use.users import LunUsers


class Processes:
    """One boot of a host. The process id of a guest is its number. Its command line keeps its first disks."""

    def __init__(self, root, kernel, groups):
        self._root, self._kernel, self._groups = root, kernel, groups
        #: The last device of each LUN. A removed namespace stays open.
        self._devices = {}
        self._volume_minors = defaultdict(count(1000).__next__)
        self._namespace_minors = defaultdict(count().__next__)
        self._commands = {}
        self._written = None

    def reader(self, *, has_executor):
        """Return the reader of an agent that starts."""
        return LunUsers(self._root / "sys", self._open_devices if has_executor else None, clock=time.monotonic)

    def _open_devices(self, _task):
        openers = (Opener(str(guest), "kvm", frozenset(disks)) for guest, disks in self._disks.items())
        return OpenDevices(tuple(openers), is_complete=True, counts=dict(self._counts))

    def update(self):
        """Write the present state."""
        self._files, self._links = {"proc/1/mountinfo": "1 0 0:1 / / rw - tmpfs none rw\n"}, {}
        self._disks, self._counts = defaultdict(dict), Counter()
        present = self._kernel.lun_devices()
        for wwid, device in present.items():
            self._devices[wwid] = f"dm-{device.minor}" if not isinstance(device, Head) else device.name
            self._add_device(self._devices[wwid], wwid, f"mpath-{wwid}")
        for wwid, name in self._devices.items():
            self._add_users(wwid, name, is_present=wwid in present)
        for guest, disks in self._disks.items():
            self._add_process(guest, disks.values())
        if self._files != self._written:
            self._write()

    def _number(self, name):
        return name.replace("dm-", "252:") if name.startswith("dm-") else f"259:{self._namespace_minors[name]}"

    def _add_device(self, name, mapped, uuid):
        self._files[f"sys/block/{name}/dev"] = self._number(name)
        self._links[f"sys/dev/block/{self._number(name)}"] = f"../../block/{name}"
        if name.startswith("dm-"):
            self._files |= {f"sys/block/{name}/dm/name": mapped, f"sys/block/{name}/dm/uuid": uuid}

    def _add_users(self, wwid, lun_device, *, is_present):
        host, group = self._kernel.host, self._groups.on(wwid)
        for guest in () if group else self._groups.guests_on(wwid, host):
            self._open(guest, lun_device, f"/dev/{lun_device}")
        for volume in self._groups.volumes_on(wwid, host):
            name = f"dm-{self._volume_minors[volume]}"
            mapped = "-".join(part.replace("-", "--") for part in (group.name, volume.name))
            self._add_device(name, mapped, f"LVM-{mapped}")
            self._files[f"sys/block/{name}/slaves/{lun_device}"] = ""
            if is_present:
                self._files[f"sys/block/{lun_device}/holders/{name}"] = ""
                self._counts[lun_device] += 1
            if volume.guest:
                self._open(volume.owner, name, f"/dev/{group.name}/{volume.name}")

    def _open(self, guest, name, argument):
        self._disks[guest][OpenDisk(f"/dev/{name}", self._number(name))] = argument
        self._counts[name] += 1

    def _add_process(self, guest, paths):
        drives = "".join(f" -drive file={path}" for path in paths)
        command = self._commands.setdefault(guest, f"kvm -id {guest} -name {guest_name(guest)}{drives}")
        self._files[f"proc/{guest}/comm"] = "kvm\n"
        self._files[f"proc/{guest}/cmdline"] = command.replace(" ", "\0")
        self._files[f"proc/{guest}/stat"] = f"{guest} (kvm) S {'0 ' * 18}{self._kernel.boots}"

    def _write(self):
        shutil.rmtree(self._root, ignore_errors=True)
        for name in (*self._files, *self._links):
            (self._root / name).parent.mkdir(parents=True, exist_ok=True)
        for name, text in self._files.items():
            (self._root / name).write_text(text)
        for name, target in self._links.items():
            (self._root / name).symlink_to(target)
        self._written = self._files
