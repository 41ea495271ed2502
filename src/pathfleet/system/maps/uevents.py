"""Receive uevents about multipath maps and NVMe devices from the kernel and udev, over netlink.

A uevent only triggers a new reading of the maps. Exceptions: only uevents show the order in which devices disappear,
whether a user closed its device before that, and without multipathd, that a map has lost its last path.
The kernel's copy arrives first, udev's copy after multipathd could process the change. ALUA and checker states cause
no uevents, so polling is still necessary.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import re
import socket
import struct
from collections.abc import Callable, Mapping, Sequence
from types import TracebackType
from typing import Self

from msgspec import Struct

from pathfleet.system.maps.sysfs import Sysfs

_NETLINK_KOBJECT_UEVENT = 15  # linux/netlink.h
_KERNEL_GROUP, _UDEV_GROUP = 1, 2
_SO_RCVBUFFORCE = 33  # asm-generic/socket.h; absent from the socket module
_RECEIVE_BUFFER_BYTES = 1 << 20
_MESSAGE_LIMIT_BYTES = 1 << 16
_DRAIN_LIMIT = 8192  # more than the buffer holds, but a limit for a flood
_CREDENTIALS = struct.Struct("3i")  # struct ucred: pid, uid, gid

# systemd, src/libsystemd/sd-device/device-monitor.c: prefix, magic (network order), header size, properties offset
# and length (native order), then hashes for filters, then the properties.
_UDEV_PREFIX = b"libudev\0"
_UDEV_MAGIC = 0xFEEDCAFE
_UDEV_HEADER_BYTES = 40

_DM_DEVPATH = re.compile(r"/devices/virtual/block/(dm-[0-9]{1,9})")
_WORD = re.compile(r"[A-Za-z0-9_:.-]{1,64}")
_NVME = re.compile(r"nvme[0-9]{1,9}(n[0-9]{1,9})?")
_VOLUME = re.compile(r"dm-[0-9]{1,9}|nvme[0-9]{1,9}n[0-9]{1,9}p[0-9]{1,9}")
_COUNT = re.compile(r"[0-9]{1,9}")
_PATH_ACTIONS = ("PATH_FAILED", "PATH_REINSTATED")
_SCSI_DEVICE = re.compile(r"([0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}):[0-9]{1,20}")
#: The unit attentions that can follow a new mapping (`scsi_evt_emit` in drivers/scsi/scsi_lib.c). The kernel reports
#: one for each disk that gets it. An array may send the first to only one disk, so an event stands for its target.
_NEW_MAPPING = (
    "REPORTED_LUNS_DATA_HAS_CHANGED",
    "INQUIRY_DATA_HAS_CHANGED",
    "CAPACITY_DATA_HAS_CHANGED",
    "POWER_ON_RESET_OCCURRED",
)


class Uevent(Struct, frozen=True):
    """A reason to look at the maps again, with as much as is worth a line in the log.

    `action` is the kernel's word (`change`, `add`, `remove`), or `lost`: uevents were dropped, anything may have
    happened. `device` is `dm-N`, or a disk (`sda`) that was added or removed. `dm_action` and `path` name the path of
    a map that failed or works again. `from_kernel`: it is not udev's later copy.
    `valid_paths`: how many paths of the map the kernel can use after a `dm_action`.
    `is_close`: it is the change that udev raises when a writer closes the device (`OPTIONS+="watch"`), which
    `udevadm trigger` also does. `of_volume`: that device is neither a map nor a namespace, but may lie on one.
    `changed_target`: the SCSI target, `H:C:T`, whose numbers may lead to other LUNs now. No map has changed.
    """

    action: str
    device: str | None = None
    dm_action: str | None = None
    path: str | None = None
    from_kernel: bool = True
    valid_paths: int | None = None
    is_close: bool = False
    of_volume: bool = False
    changed_target: str | None = None

    @property
    def of_map(self) -> bool:
        """Whether a map may have changed. A removed disk changes one only when multipathd removes the path."""
        return self.device is None or self.device.startswith("dm-")

    @property
    def of_nvme(self) -> bool:
        """Whether an NVMe namespace or controller may have changed."""
        return self.device is None or self.device.startswith("nvme")


LOST = Uevent("lost")


class Uevents:
    """The node's uevents about multipath maps. Entering the context raises OSError without netlink.

    They need no privilege, but the host's network namespace.
    """

    def __init__(self, sysfs: Sysfs | None = None) -> None:
        self._sysfs = sysfs or Sysfs()
        self._socket: socket.socket | None = None

    async def __aenter__(self) -> Self:
        """Start to receive."""
        self._socket = _open()
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop receiving."""
        if self._socket is not None:
            self._socket.close()
            self._socket = None

    async def next(self) -> Uevent:
        """Return the next uevent about multipath maps or their paths, and wait for it without a deadline.

        Queued uevents return immediately. So a caller knows how a map disappeared before multipathd reports it.
        """
        if self._socket is None:
            raise RuntimeError("use uevents inside `async with`")
        while True:
            try:
                event = _received(self._socket, self._sysfs)
            except BlockingIOError:
                await _readable(self._socket)
                continue
            if event is not None:
                return event


def parse(message: bytes) -> dict[str, str] | None:
    """Return the properties of a uevent in the format of the kernel or udev, None for any other message."""
    body = _udev_body(message) if message.startswith(_UDEV_PREFIX) else _kernel_body(message)
    if body is None:
        return None
    pairs = (entry.partition("=") for entry in body.decode(errors="replace").split("\0"))
    properties = {key: value for key, equals, value in pairs if key and equals}
    return properties if "ACTION" in properties and "DEVPATH" in properties else None


def concerns_multipath(properties: Mapping[str, str], uuid_of: Callable[[str], str | None]) -> bool:
    """Check whether a uevent can be about a multipath map.

    `uuid_of` returns the UUID of `dm-N` if the uevent has none. An unknown UUID counts as a map, because an
    unnecessary reading is cheaper than a missed change.
    """
    device = _DM_DEVPATH.fullmatch(properties.get("DEVPATH", ""))
    if device is None:
        return False
    if properties.get("DM_ACTION") in _PATH_ACTIONS:
        return True
    # an empty one is unknown: before Linux 5.15, the uevent precedes the UUID
    uuid = properties.get("DM_UUID") or uuid_of(device[1])
    return not uuid or uuid.startswith("mpath-")


def changed_target(properties: Mapping[str, str]) -> str | None:
    """Return the SCSI target, `H:C:T`, if a uevent says that its numbers may lead to other LUNs now."""
    device = _SCSI_DEVICE.fullmatch(properties["DEVPATH"].rpartition("/")[2])
    return device[1] if device and properties.get("SDEV_UA") in _NEW_MAPPING else None


def _disk(properties: Mapping[str, str]) -> str | None:
    """Return the name of the disk that was added or removed, or of any NVMe device; else None."""
    name = properties["DEVPATH"].rpartition("/")[2]
    if _NVME.fullmatch(name):
        return name
    if properties["ACTION"] not in ("add", "remove"):
        return None
    if (properties.get("SUBSYSTEM"), properties.get("DEVTYPE")) != ("block", "disk"):
        return None
    return None if name.startswith("dm-") else _word(name)


def _udev_body(message: bytes) -> bytes | None:
    if len(message) < _UDEV_HEADER_BYTES:
        return None
    (magic,) = struct.unpack_from(">I", message, 8)
    offset, length = struct.unpack_from("=II", message, 16)
    if magic != _UDEV_MAGIC or offset < _UDEV_HEADER_BYTES or offset + length > len(message):
        return None
    return message[offset : offset + length]


def _kernel_body(message: bytes) -> bytes | None:
    title, _, body = message.partition(b"\0")
    return body if b"@/" in title else None


def _open() -> socket.socket:
    kind = socket.SOCK_RAW | socket.SOCK_NONBLOCK | socket.SOCK_CLOEXEC
    listener = socket.socket(socket.AF_NETLINK, kind, _NETLINK_KOBJECT_UEVENT)
    try:
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
        listener.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, _RECEIVE_BUFFER_BYTES)
        with contextlib.suppress(PermissionError):  # more than net.core.rmem_max needs CAP_NET_ADMIN
            listener.setsockopt(socket.SOL_SOCKET, _SO_RCVBUFFORCE, _RECEIVE_BUFFER_BYTES)
        listener.bind((0, _KERNEL_GROUP | _UDEV_GROUP))
    except OSError:
        listener.close()
        raise
    return listener


async def _readable(listener: socket.socket) -> None:
    # The reader exists only during the wait. Otherwise each uevent wakes a caller that is busy elsewhere.
    loop = asyncio.get_running_loop()
    woken = asyncio.Event()
    loop.add_reader(listener, woken.set)
    try:
        await woken.wait()
    finally:
        loop.remove_reader(listener)


def _received(listener: socket.socket, sysfs: Sysfs) -> Uevent | None:
    """Return the next queued uevent, None if it is not about maps. Raises BlockingIOError for an empty queue."""
    try:
        message, ancillary, flags, (_, groups) = listener.recvmsg(
            _MESSAGE_LIMIT_BYTES, socket.CMSG_SPACE(_CREDENTIALS.size)
        )
    except OSError as error:
        if error.errno != errno.ENOBUFS:  # netlink(7): the buffer overflowed, messages were dropped
            raise
        _drain(listener)
        return LOST
    # every user can send to this socket directly, but only a privileged sender reaches the groups
    if not groups or _sender_uid(ancillary) != 0:
        return None
    if flags & socket.MSG_TRUNC:
        return LOST
    properties = parse(message)
    if properties is None:
        return None
    from_kernel = groups == _KERNEL_GROUP
    if from_kernel and (disk := _disk(properties)):
        return Uevent(properties["ACTION"], disk, is_close=_is_close(properties))
    if from_kernel and (target := changed_target(properties)):
        return Uevent("change", target, changed_target=target)
    if concerns_multipath(properties, sysfs.map_uuid):
        return _uevent(properties, sysfs, from_kernel)
    return _closed_volume(properties) if from_kernel else None


def _is_close(properties: Mapping[str, str]) -> bool:
    # The kernel marks what is written to `uevent` (kobject_synth_uevent). A reload of a map has no such mark.
    return properties["ACTION"] == "change" and "SYNTH_UUID" in properties


def _closed_volume(properties: Mapping[str, str]) -> Uevent | None:
    name = properties["DEVPATH"].rpartition("/")[2]
    is_closed = _is_close(properties) and _VOLUME.fullmatch(name)
    return Uevent("change", name, is_close=True, of_volume=True) if is_closed else None


def _drain(listener: socket.socket) -> None:
    """Empty the queue: after an overflow, the kernel drops uevents without an error until it is empty."""
    for _ in range(_DRAIN_LIMIT):
        try:
            listener.recv(1)
        except BlockingIOError:
            return
        except OSError as error:
            if error.errno != errno.ENOBUFS:
                raise


def _sender_uid(ancillary: Sequence[tuple[int, int, bytes]]) -> int | None:
    for level, kind, content in ancillary:
        if (level, kind) == (socket.SOL_SOCKET, socket.SCM_CREDENTIALS) and len(content) == _CREDENTIALS.size:
            return int(_CREDENTIALS.unpack(content)[1])
    return None


def _uevent(properties: Mapping[str, str], sysfs: Sysfs, from_kernel: bool) -> Uevent:
    device = _DM_DEVPATH.fullmatch(properties["DEVPATH"])
    valid_paths = properties.get("DM_NR_VALID_PATHS", "")
    return Uevent(
        action=_word(properties["ACTION"]) or "unknown",
        device=device[1] if device else None,
        dm_action=_word(properties.get("DM_ACTION", "")),
        path=sysfs.device_numbered(properties.get("DM_PATH", "")),
        from_kernel=from_kernel,
        valid_paths=int(valid_paths) if _COUNT.fullmatch(valid_paths) else None,
        is_close=from_kernel and _is_close(properties),
    )


def _word(value: str) -> str | None:
    return value if _WORD.fullmatch(value) else None
