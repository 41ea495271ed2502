"""A network namespace for the benchmark. In it, etcd has its usual ports, and uevents reach only our agents."""

from __future__ import annotations

import ctypes
import os
import socket
import subprocess
from collections.abc import Iterable

from pathfleet.system.maps.uevents import Uevent

_CLONE_NEWNET = 0x40000000  # linux/sched.h
_NETLINK_KOBJECT_UEVENT, _KERNEL_GROUP = 15, 1


class Network:
    """Moves this process into a new namespace. Create it before any thread. Needs root."""

    def __init__(self) -> None:
        if ctypes.CDLL(None, use_errno=True).unshare(_CLONE_NEWNET):
            raise OSError(ctypes.get_errno(), f"no network namespace: {os.strerror(ctypes.get_errno())}")
        subprocess.run(["ip", "link", "set", "lo", "up"], check=True)
        self._count = 0

    def new_address(self) -> str:
        """Return an address of this namespace that is not in 127.0.0.0/8, so that agents use TLS on it."""
        self._count += 1
        address = f"192.0.2.{self._count}"
        subprocess.run(["ip", "address", "add", f"{address}/32", "dev", "lo"], check=True)
        return address

    def send(self, events: Iterable[Uevent]) -> None:
        """Send uevents about maps as the kernel does."""
        with socket.socket(socket.AF_NETLINK, socket.SOCK_RAW, _NETLINK_KOBJECT_UEVENT) as kernel:
            for event in (each for each in events if each.device and each.of_map):
                place = f"/devices/virtual/block/{event.device}"
                known = {"ACTION": event.action, "DEVPATH": place, "DM_ACTION": event.dm_action, "DM_PATH": event.path}
                lines = (f"{name}={value}\0" for name, value in known.items() if value)
                kernel.sendto(f"{event.action}@{place}\0{''.join(lines)}".encode(), (0, _KERNEL_GROUP))
