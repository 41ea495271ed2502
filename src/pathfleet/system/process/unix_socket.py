"""Create a unix socket to listen at, and identify the user at the other end of a connection."""

from __future__ import annotations

import errno
import os
import socket
import struct
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final

from pathfleet.errors import SettingsError

_PATH_BYTES: Final = 107  # unix(7), without the closing NUL
_CREDENTIALS: Final = struct.Struct("3i")  # pid, uid, gid: unix(7)


@contextmanager
def bound(setting: str, file: Path, *, group: int | None = None) -> Iterator[socket.socket]:
    """Bind a socket to `file` while the body runs, with mode 0660 for `group`, or 0600 without one.

    Replaces an unused socket. The caller's server closes it. Raises SettingsError with the setting and the file.
    """
    try:
        _check_free(file)
        listening = socket.socket(socket.AF_UNIX)
        try:
            identity = _bind(listening, file, group)
        except OSError:
            listening.close()
            raise
    except OSError as error:
        raise SettingsError(f"{setting} = {file}: cannot listen there ({error.strerror or error})") from error
    except _Taken as error:
        raise SettingsError(f"{setting} = {file}: {error}") from None
    try:
        yield listening
    finally:
        listening.close()
        if file.exists() and file.stat().st_ino == identity:
            file.unlink()


def peer_user(connection: socket.socket) -> int:
    """Return the id of the user at the other end of a unix socket."""
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, _CREDENTIALS.size)
    _, user, _ = _CREDENTIALS.unpack(credentials)
    return int(user)


class _Taken(Exception):
    """The path is in use."""


def _bind(listening: socket.socket, file: Path, group: int | None) -> int:
    """Bind the socket and return its file's inode."""
    import tempfile  # noqa: PLC0415 - clients start faster without it

    # in a private directory, no other user can connect before owner and mode are set
    with tempfile.TemporaryDirectory(prefix=".", dir=file.parent) as private:
        fresh = Path(private) / "s"
        listening.bind(str(fresh))
        if group is not None:
            os.chown(fresh, -1, group)
        fresh.chmod(0o600 if group is None else 0o660)
        identity = fresh.stat().st_ino
        listening.listen()  # otherwise a client that sees the file too early is refused
        fresh.replace(file)
    return identity


def _check_free(file: Path) -> None:
    """Raise _Taken if a process listens or `file` is not a socket, OSError if the path is too long for a socket."""
    if len(os.fsencode(file)) > _PATH_BYTES:
        raise OSError(errno.ENAMETOOLONG, f"the path of a socket can have {_PATH_BYTES} bytes")
    if not os.path.lexists(file):
        return
    if not file.is_socket() or file.is_symlink():
        raise _Taken("this is not a socket; delete it or change the setting")
    with socket.socket(socket.AF_UNIX) as client:
        client.setblocking(False)
        try:
            client.connect(str(file))
        except ConnectionRefusedError:
            return
        except BlockingIOError:  # the listener is busy
            pass
    raise _Taken("another process listens there; stop it or change the setting")
