"""Ask the agent on this node for an answer that a command could also work out itself.

This is the quick way: it loads neither asyncio nor an HTTP library. It never fails, but returns None.
"""

from __future__ import annotations

import os
import pwd
import socket
import time
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, TypeVar
from urllib.parse import quote, urlencode

import msgspec
from msgspec import Struct

from pathfleet.errors import Unreachable
from pathfleet.settings import Settings
from pathfleet.system.process.unix_socket import peer_user

T = TypeVar("T")

#: A request with this header names the settings of its command. The agent repeats it if they are its own.
SETTINGS_HEADER: Final = "x-pathfleet-settings"
#: The status of a request whose settings are not those of the agent.
OTHER_SETTINGS: Final = 412
#: A command that can do without the agent waits this long for the start of a response.
AGENT_SECONDS: Final = 3.0
#: An answer that must be current waits for the next update of a large view, and for the executors of nodes.
CURRENT_SECONDS: Final = 20.0
REPLY_LIMIT: Final = 256 * 1024 * 1024

#: The rest of a response may take this long. The matrix of 1,000 nodes has 40 MB.
_BODY_SECONDS: Final = 30.0
_HEAD_LIMIT: Final = 64 * 1024
_PIECE: Final = 256 * 1024
#: The user of the agent's systemd unit.
_SERVICE_USER: Final = "pathfleet"


class _Reply(Struct):
    data: msgspec.Raw


def settings_mark(current: Settings) -> str:
    """Return what an agent and a command have in common if they speak of the same node and store."""
    return _mark(current.node, current.store_url)


def sources_mark(current: Settings) -> str:
    """Return what they have in common if they read the same maps."""
    return _mark(current.multipathd_socket, current.sysfs, current.state_directory)


def _mark(*values: str) -> str:
    return f"{zlib.crc32(ascii(values).encode()):08x}"


def check_listener(file: Path, connection: socket.socket) -> None:
    """Raise Unreachable unless root, this user, the agent's user or the owner of the socket's directory listens."""
    user = peer_user(connection)
    if user in (0, os.geteuid()):
        return
    with suppress(OSError):
        if user == file.parent.stat().st_uid:
            return
    with suppress(KeyError):
        if user == pwd.getpwnam(_SERVICE_USER).pw_uid:
            return
    raise Unreachable(
        f"a process of user {user} listens at {file}, and its directory is not theirs, so it is not taken for the"
        " agent; set api-socket to a file in a directory of the agent's user"
    )


class OwnAgent:
    """The agent that has these settings, if there is one.

    `is_foreign`: an agent listens, but it has another node or store. `waited`: the seconds lost to one that hangs.
    """

    def __init__(self, current: Settings) -> None:
        self._current = current
        self.is_foreign = False
        self.waited = 0.0

    def get(
        self,
        path: Sequence[str],
        kind: type[T],
        query: Mapping[str, str | int | Sequence[str]] = {},
        *,
        more_seconds: float = 0,
    ) -> T | None:
        """Return the data at a path below the API's prefix, None unless the agent vouches for it in time.

        Only an agent that shows a sign of life gets `more_seconds`.
        """
        if more_seconds and self.get(("version",), dict[str, str]) is None:
            return None
        seconds = AGENT_SECONDS + more_seconds
        try:
            target = "/".join(("/api2/json", *(quote(part, safe="") for part in path)))
            if body := self._body(f"{target}?{urlencode(query, doseq=True)}", seconds):
                return msgspec.json.decode(msgspec.json.decode(body, type=_Reply).data, type=kind, strict=False)
        except TimeoutError:
            self.waited += seconds
        except (OSError, ValueError, RecursionError, msgspec.DecodeError, Unreachable):
            pass
        return None

    def _body(self, target: str, seconds: float) -> bytearray | None:
        file, until = self._current.api_socket_file, time.monotonic() + seconds
        header = f"{SETTINGS_HEADER}: {settings_mark(self._current)}".encode()
        with socket.socket(socket.AF_UNIX) as connection:
            connection.settimeout(seconds)
            connection.connect(os.fspath(file))
            check_listener(file, connection)
            # in HTTP/1.0, a body has no chunks, and ends with the connection
            connection.sendall(b"GET %s HTTP/1.0\r\nhost: agent\r\n%s\r\n\r\n" % (target.encode(), header))
            read = bytearray()
            while b"\r\n\r\n" not in read:
                if len(read) > _HEAD_LIMIT or not (piece := _receive(connection, until)):
                    return None
                read += piece
            head, _, body = read.partition(b"\r\n\r\n")
            first, *headers = head.lower().split(b"\r\n")
            status = int(first.partition(b" ")[2][:3])
            self.is_foreign = status == OTHER_SETTINGS
            if status != 200 or header not in headers:  # an older release has not compared the settings
                return None
            until = time.monotonic() + _BODY_SECONDS
            while len(body) <= REPLY_LIMIT:
                if not (piece := _receive(connection, until)):
                    return body
                body += piece
        return None


def _receive(connection: socket.socket, until: float) -> bytes:
    if (seconds := until - time.monotonic()) <= 0:
        raise TimeoutError
    connection.settimeout(seconds)
    return connection.recv(_PIECE)
