"""A connection to pmxcfs over libqb's IPC. It has deadlines, and closes after any unexpected response.

It uses the library itself, because its shared memory has no documented protocol. This process needs the network
namespace of pmxcfs for the socket, and /dev/shm for the buffers.
"""

from __future__ import annotations

import errno
import functools
import os
import select
import struct
import time
from ctypes import (
    CDLL,
    POINTER,
    Structure,
    byref,
    c_char_p,
    c_int,
    c_int32,
    c_size_t,
    c_ssize_t,
    c_void_p,
    create_string_buffer,
    get_errno,
    string_at,
)
from pathlib import Path
from typing import Final

from pathfleet.errors import StoreUnavailable

#: The largest message, as in Proxmox VE's own client. A longer reply ends the connection.
BUFFER_BYTES: Final = 1024 * 1024
#: Exists during a planned restart of pmxcfs, so that clients retry.
RESTART_FLAG: Final = Path("/run/pve-cluster/cfs-restart-flag")

_SONAME: Final = "libqb.so.100"
# struct qb_ipc_request_header and qb_ipc_response_header, with members aligned to eight bytes.
_REQUEST: Final = struct.Struct("=i4xi4x")
_REPLY: Final = struct.Struct("=i4xi4xi4x")

_RESTART_POLL_SECONDS: Final = 0.1
_SLICE_MS: Final = 50
#: libqb's errors for a service that closed the connection.
_GONE: Final = frozenset({errno.ENOTCONN, errno.ECONNRESET, errno.EPIPE, errno.ESHUTDOWN, errno.EBADF})
#: Its errors for a service that does not run.
_ABSENT: Final = frozenset({errno.ECONNREFUSED, errno.ENOENT})
# pmxcfs rejects a client with -1, which libqb returns like an errno.
_REFUSED: Final = frozenset({-1, errno.EPERM, errno.EACCES})


class _Vector(Structure):
    """Struct iovec."""

    _fields_ = (("base", c_char_p), ("length", c_size_t))


class _Disconnected(Exception):
    """The service closed the connection or crashed."""


class _Absent(StoreUnavailable):
    """The service does not run."""


class Connection:
    """A connection to `service`, opened on first use and again after an error. For one thread.

    A forked child opens its own, because both processes would otherwise write to the same buffers.
    """

    def __init__(self, service: str = "pve2", *, restart_flag: Path = RESTART_FLAG) -> None:
        self._service = service
        self._restart_flag = restart_flag
        self._handle: int | None = None
        self._owner = 0
        self._buffer = create_string_buffer(BUFFER_BYTES)
        #: The number of connections so far. pmxcfs may have restarted between two of them.
        self.openings = 0

    def call(self, message: int, payload: bytes, deadline: float) -> bytes:
        """Return the payload of the reply to one message, before `deadline` (time.monotonic).

        If the connection was closed, the message is sent again over a new one, so pmxcfs may receive it twice. Raises
        OSError with the error of pmxcfs, or StoreUnavailable without a valid reply.
        """
        for _ in range(2):
            handle = self._connected(deadline)
            try:
                reply = self._exchange(handle, message, payload, deadline)
            except _Disconnected:
                continue
            return self._checked(message, reply)
        raise self._trouble(
            "it closed the connection twice, because it restarts or its reply is too long; try again, and see"
            " `journalctl -u pve-cluster`"
        )

    def close(self) -> None:
        """Close the connection. The next call opens another."""
        handle, self._handle = self._handle, None
        if handle is not None and self._owner == os.getpid():
            _library().qb_ipcc_disconnect(handle)

    def _exchange(self, handle: int, message: int, payload: bytes, deadline: float) -> bytes:
        request = _REQUEST.pack(message, _REQUEST.size + len(payload)) + payload
        size = _library().qb_ipcc_sendv(handle, byref(_Vector(request, len(request))), 1)
        if size >= 0:
            size = self._received(handle, deadline)
        if size >= 0:
            return string_at(self._buffer, size)
        # A late reply would otherwise reach the next call.
        self.close()
        if -size in _GONE:
            raise _Disconnected
        if -size == errno.ETIMEDOUT:
            raise self._hung()
        raise self._trouble(f"request failed: {os.strerror(-size)}; see `journalctl -u pve-cluster`")

    def _received(self, handle: int, deadline: float) -> int:
        """Wait for the reply and return its size, or a negative errno.

        Waits in short slices, because libqb detects a closed connection only between them.
        """
        while True:
            wait_ms = min(_milliseconds(deadline), _SLICE_MS)
            size: int = _library().qb_ipcc_recv(handle, self._buffer, BUFFER_BYTES, wait_ms)
            if -size not in (errno.ETIMEDOUT, errno.EAGAIN):
                return size
            if time.monotonic() >= deadline:
                return -errno.ETIMEDOUT

    def _checked(self, message: int, reply: bytes) -> bytes:
        if len(reply) >= _REPLY.size:
            answered, size, error = _REPLY.unpack_from(reply)
            if answered == message and size == len(reply):
                if error < 0:  # for a file, it is the size
                    raise OSError(-error, os.strerror(-error))
                return reply[_REPLY.size :]
        self.close()
        raise self._trouble("invalid reply; try again")

    def _connected(self, deadline: float) -> int:
        if self._owner != os.getpid():
            self._handle = None  # it belongs to the parent process
        while self._handle is None:
            try:
                self._handle = self._connect(deadline)
            except _Absent:
                if not self._restart_flag.exists() or time.monotonic() + _RESTART_POLL_SECONDS > deadline:
                    raise
                time.sleep(_RESTART_POLL_SECONDS)
        return self._handle

    def _connect(self, deadline: float) -> int:
        """Return a new handle. It connects in two steps, because `qb_ipcc_connect` has no timeout."""
        library, descriptor = _library(), c_int(-1)
        handle: int | None = library.qb_ipcc_connect_async(self._service.encode(), BUFFER_BYTES, byref(descriptor))
        if not handle:
            raise self._no_connection(get_errno())
        answered = _readable(descriptor.value, deadline)
        # Also called without a reply, to free the handle.
        failure = library.qb_ipcc_connect_continue(handle)
        if failure:
            raise self._no_connection(failure) if answered else self._hung()
        self._owner = os.getpid()
        self.openings += 1
        return handle

    def _no_connection(self, number: int) -> StoreUnavailable:
        """Return the error for a failed connection. libqb's errno can have either sign."""
        if abs(number) in _ABSENT:
            return _Absent(
                f"store pmxcfs: not running (no IPC service {self._service!r}); run `systemctl start pve-cluster`"
            )
        if number in _REFUSED:
            return self._trouble(
                "access denied; run as user root and group root (no `Group=` in the unit), or with group www-data to"
                " read"
            )
        return self._trouble(f"no connection: {os.strerror(abs(number))}; see `journalctl -u pve-cluster`")

    def _hung(self) -> StoreUnavailable:
        return self._trouble(
            "it does not respond; wait, and if that does not help, see `journalctl -u pve-cluster` and run"
            " `systemctl restart pve-cluster`"
        )

    @staticmethod
    def _trouble(text: str) -> StoreUnavailable:
        return StoreUnavailable(f"store pmxcfs: {text}")


@functools.cache
def _library() -> CDLL:
    """Return libqb. Raises StoreUnavailable if it is missing or older than 2.0.5."""
    try:
        library = CDLL(_SONAME, use_errno=True)
        connect, connected = library.qb_ipcc_connect_async, library.qb_ipcc_connect_continue
    except (OSError, AttributeError) as error:
        raise StoreUnavailable(
            f"store pmxcfs: cannot load libqb ({error}); install the package libqb100, version 2.0.5 or newer"
        ) from error
    connect.argtypes, connect.restype = (c_char_p, c_size_t, POINTER(c_int)), c_void_p
    connected.argtypes, connected.restype = (c_void_p,), c_int
    library.qb_ipcc_disconnect.argtypes, library.qb_ipcc_disconnect.restype = (c_void_p,), None
    send, receive = library.qb_ipcc_sendv, library.qb_ipcc_recv
    send.argtypes, send.restype = (c_void_p, POINTER(_Vector), c_size_t), c_ssize_t
    receive.argtypes, receive.restype = (c_void_p, c_char_p, c_size_t, c_int32), c_ssize_t
    return library


def _milliseconds(deadline: float) -> int:
    return max(1, int((deadline - time.monotonic()) * 1000))


def _readable(descriptor: int, deadline: float) -> bool:
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    return bool(poll.poll(_milliseconds(deadline)))
