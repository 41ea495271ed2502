"""Query and control multipathd over its socket.

Requests and replies are a native `size_t` length and a NUL-terminated text. Queries need no privilege, and they never
start the daemon. If systemd owns the socket (multipathd.socket, the default before 0.9.8), a connection would start
it, also one that arrives while the daemon exits. So this module connects only while the process listens.
"""

from __future__ import annotations

import asyncio
import errno
import io
import os
import re
import select
import shutil
import signal
import socket
import struct
import weakref
import zlib
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import ExitStack, asynccontextmanager, suppress
from functools import partial
from itertools import islice
from pathlib import Path

from msgspec import Struct

from pathfleet.core.maps import maps
from pathfleet.core.maps.maps import Map
from pathfleet.errors import CannotTell, NeedsRoot, NotInstalled, NotRunning
from pathfleet.system.process.unix_socket import peer_user

#: The abstract socket exists in all versions, the other one since 0.12.0 (libmpathcmd of multipath-tools).
ADDRESSES = ("/run/multipathd.socket", "@/org/kernel/linux/storage/multipathd")
PID_FILE = Path("/run/multipathd.pid")
PROC = Path("/proc")
#: Where distributions and `make install` put the daemon.
SEARCH_PATH = "/usr/sbin:/sbin:/usr/local/sbin:/usr/bin:/bin"

#: Longer than uxsock_timeout (4 s by default), so that a busy daemon can report its own timeout.
DEADLINE_SECONDS = 6.0
_TRIES = 3
_PAUSE_SECONDS = 0.2
_BUSY_PAUSE_SECONDS = 0.05
_FIRST_PAUSE_SECONDS = 0.001
#: An exiting daemon cancels its threads at once. One that still works after this time belongs to a busy daemon.
_CANCEL_SECONDS = 1.0
#: The listener is among the first threads. Path checkers can add thousands.
_THREADS = 16
_SIGTERM = 1 << (signal.SIGTERM - 1)
#: The limit of libmpathcmd (MAX_REPLY_LEN).
_REPLY_LIMIT = 32 * 1024 * 1024
_LENGTH = struct.Struct("@N")
_PID_LIMIT = 1 << 22
_SHOW_MAPS = "show maps json"
#: A reply of this size is packed after so many repeats, because further changes often follow the first.
_LARGE_BYTES = 1 << 17
_QUIET_REPEATS = 5

#: `pid 120 idle`, since 0.10.0 also `pid 120 configure (pending reconfigure)`.
_STATE = re.compile(r"pid (\d+) (\w+)( \(pending reconfigure\))?")
_BLOCK_BYTES = 1 << 16


class PackedReply:
    """A compressed reply with its maps. Hashes recognize it, because decompressing takes longer.

    It takes little memory while the reply does not change. That of 1,000 maps has 3 MiB.
    """

    def __init__(self, reply: bytes, maps: tuple[Map, ...]) -> None:
        self.maps = maps
        self._length = len(reply)
        self._compressed = zlib.compress(reply, zlib.Z_BEST_SPEED)
        sent = reply + b"\0"
        self._hashes = {start: hash(sent[start : start + _BLOCK_BYTES]) for start in range(0, len(sent), _BLOCK_BYTES)}

    def unpack(self) -> bytes:
        """Return the reply."""
        return zlib.decompress(self._compressed, bufsize=self._length)

    async def read_if_changed(self, read: Callable[[int], Awaitable[bytes]], length: int) -> bytes | None:
        """Read the `length` bytes of a reply and its NUL. Return them, or None if it is this reply again."""
        if length != self._length + 1:
            return await read(length)
        for start, expected in self._hashes.items():
            block = await read(min(_BLOCK_BYTES, length - start))
            if hash(block) != expected:
                rest = await read(length - start - len(block))
                return b"".join((memoryview(self.unpack())[:start], block, rest))
        return None


class DaemonState(Struct, frozen=True):
    """The process id, the state word, and whether multipathd must read its configuration again."""

    pid: int
    word: str
    pending: bool = False

    @property
    def configured(self) -> bool:
        """Whether multipathd uses its current configuration. `running`: it checks paths."""
        return self.word in ("idle", "running") and not self.pending


class Multipathd:
    """The multipathd of this node, or the one at `address` (a path, or `@NAME` for an abstract socket).

    `deadline_seconds` applies to queries without their own deadline. All queries raise NotRunning and CannotTell.
    """

    def __init__(
        self,
        address: str = "",
        *,
        pid_file: Path = PID_FILE,
        proc: Path = PROC,
        search_path: str = SEARCH_PATH,
        deadline_seconds: float = DEADLINE_SECONDS,
    ) -> None:
        self.deadline_seconds = deadline_seconds
        self._address = address
        self._replies = maps.Replies()
        self._repeats = 0
        #: While there is one, it replaces `_replies.last`.
        self._packed: PackedReply | None = None
        self._pid_file = pid_file
        self._proc = proc
        self._search_path = search_path
        self._kept: list[socket.socket] = []
        weakref.finalize(self, _close, self._kept)

    async def maps(self, *, deadline_seconds: float | None = None) -> tuple[Map, ...]:
        """Return all maps, as the same tuple while the reply does not change. Retries within the deadline."""
        end = asyncio.get_running_loop().time() + self._seconds(deadline_seconds)
        for tries_left in reversed(range(_TRIES)):
            left = end - asyncio.get_running_loop().time()
            try:
                return await self._read_maps(left)
            except CannotTell as error:
                if not error.passing or not tries_left or left < 2 * _PAUSE_SECONDS:
                    raise
            await asyncio.sleep(_PAUSE_SECONDS)
        raise AssertionError

    async def _read_maps(self, seconds: float) -> tuple[Map, ...]:
        packed = self._packed
        if packed is None:
            return self._decode(await self.ask(_SHOW_MAPS, deadline_seconds=seconds))
        async with self._request(_SHOW_MAPS, seconds) as (connection, reached):
            changed = await packed.read_if_changed(partial(_read, connection, reached=reached), reached.announced)
        return packed.maps if changed is None else self._decode(changed.removesuffix(b"\0"))

    def _decode(self, reply: bytes) -> tuple[Map, ...]:
        """Return the maps of a reply, and pack it if it has stopped changing."""
        if self._packed:
            self._replies.last, self._packed = self._packed.unpack(), None
        self._repeats = self._repeats + 1 if reply == self._replies.last else 0
        listed = self._replies.decode(reply)
        if self._repeats >= _QUIET_REPEATS and len(reply) >= _LARGE_BYTES:
            self._replies.last, self._packed = b"", PackedReply(reply, listed)
        return listed

    def forget(self) -> None:
        """Free the last reply with maps, which takes megabytes. The next one is decoded whole."""
        self._replies, self._packed = maps.Replies(), None

    async def version(self, *, deadline_seconds: float | None = None) -> str | None:
        """Return the version of multipath-tools, None if the reply has none."""
        # an unknown command; before 0.8.8, only root may send one that does not start with `show` or `list`
        return maps.version_in(await self.ask("show help", deadline_seconds=deadline_seconds))

    async def state(self, *, deadline_seconds: float | None = None) -> DaemonState:
        """Return the state of the daemon. It replies even while its maps are locked."""
        reply = await self.ask("show daemon", deadline_seconds=deadline_seconds)
        found = _STATE.match(reply.decode(errors="replace"))
        if found is None:
            raise CannotTell(f"multipathd did not report its state, it replied {reply[:80]!r}")
        return DaemonState(int(found[1]), found[2], pending=found[3] is not None)

    async def reconfigure(self) -> None:
        """Make multipathd read its configuration. Since 0.8.8, it replies before it has done so. Raises NeedsRoot."""
        reply = (await self.ask("reconfigure")).decode(errors="replace").strip()
        if "permission deny" in reply:
            raise NeedsRoot("multipathd accepts `reconfigure` only from root; run this as root", passing=False)
        # older versions reply at the end, with `timeout` if that takes longer than a client may wait
        if reply not in ("ok", "timeout", ""):
            raise CannotTell(f"multipathd rejected `reconfigure`, it replied {reply[:80]!r}")

    async def remove_map(self, name: str) -> bool:
        """Remove a map; return False if it is in use.

        `name` is not the WWID, which this command does not accept for a map with an alias.
        """
        return (await self.ask(f"del map {named(name)}")).startswith(b"ok")

    async def protocols(self) -> dict[str, str]:
        """Return the protocol of each path device, such as `scsi:fcp`. Releases before 0.7.8 report none."""
        reply = (await self.ask('show paths raw format "%d=%P"')).decode(errors="replace")
        return dict(re.findall(r"^(\S+)=(\S+)$", reply, re.MULTILINE))

    async def effective(self, *, deadline_seconds: float | None = None) -> str:
        """Return the effective configuration for the current devices and maps."""
        reply = (await self.ask("show config local", deadline_seconds=deadline_seconds)).decode(errors="replace")
        if "defaults {" not in reply:
            raise CannotTell(f"multipathd did not report its configuration, it replied {reply[:80]!r}")
        return reply

    async def topology(self) -> str:
        """Return the maps as `multipath -ll` prints them."""
        reply = (await self.ask("show topology")).decode(errors="replace")
        if reply.strip() in ("", "ok"):  # it has no maps
            return ""
        if "size=" not in reply:
            raise CannotTell(f"multipathd did not list its maps, it replied {reply[:80]!r}")
        return reply

    async def ask(self, command: str, *, deadline_seconds: float | None = None) -> bytes:
        """Return the reply to a command, without its NUL."""
        async with self._request(command, self._seconds(deadline_seconds)) as (connection, reached):
            reply = await _read(connection, reached.announced - 1, reached, self._replies.last)
            return reply + (await _read(connection, 1, reached)).removesuffix(b"\0")

    @asynccontextmanager
    async def _request(self, command: str, seconds: float) -> AsyncIterator[tuple[socket.socket, _Progress]]:
        """Send a command. The body must read the announced bytes within the same deadline."""
        reached = _Progress()
        try:
            async with asyncio.timeout(max(seconds, 0.001)):
                async with self._connection(reached) as connection:
                    reached.connected = True
                    reached.announced = await _send(connection, command)
                    yield connection, reached
        except TimeoutError:
            raise CannotTell(reached.hung(seconds), passing=False) from None
        except OSError as error:
            raise self._unreachable(error) from error

    @asynccontextmanager
    async def _connection(self, reached: _Progress) -> AsyncIterator[socket.socket]:
        """Lend a connection. One to the node's daemon is kept, because only a new one can start the daemon."""
        connection = self._kept.pop() if self._kept else None
        if connection is not None and not _is_idle(connection):
            connection.close()
            connection = None
        if connection is None:
            addresses = (self._address,) if self._address else await self._addresses()
            reached.listens = True
            connection = await _connected(addresses)
        with ExitStack() as closing:
            closing.enter_context(connection)
            if not self._address:
                _check_owner(connection)
            yield connection
            if not self._address and not self._kept:
                closing.pop_all()
                self._kept.append(connection)

    def _seconds(self, deadline_seconds: float | None) -> float:
        return self.deadline_seconds if deadline_seconds is None else deadline_seconds

    async def _addresses(self) -> tuple[str, ...]:
        """Return where to connect, once the daemon would accept the connection. The caller limits the time."""
        now, pause = asyncio.get_running_loop().time, _FIRST_PAUSE_SECONDS
        began = now()
        while process := _daemon(self._pid_file, self._proc):
            if _listens(process, or_works=now() - began > _CANCEL_SECONDS):
                return ADDRESSES
            await asyncio.sleep(pause)
            pause = min(2 * pause, _BUSY_PAUSE_SECONDS)
        if shutil.which("multipathd", path=self._search_path) is None:
            raise NotInstalled("multipath-tools is not installed on this node; install it and start multipathd")
        raise NotRunning(
            "multipathd is not running; start it with `systemctl start multipathd`"
            "; if a map queues I/O and has no disk left, first reconnect one"
        )

    def _unreachable(self, error: OSError) -> NotRunning | CannotTell:
        where = self._address or "its socket"
        if error.errno in (errno.EACCES, errno.EPERM):
            return CannotTell(f"cannot connect to multipathd at {where}: {error.strerror}", passing=False)
        if error.errno in (errno.ENOENT, errno.ECONNREFUSED):
            if self._address:
                return NotRunning(f"no process listens at {where} ({error.strerror}); is multipathd running?")
            return CannotTell(
                f"multipathd runs, but does not listen at {where}; it is starting or stopping, or it runs in another"
                " network namespace"
            )
        return CannotTell(f"the connection to multipathd at {where} failed: {error.strerror or error}")


class _Progress:
    """The progress of an exchange, for the error if it hangs."""

    listens = False
    connected = False
    received = 0
    announced = 0

    def hung(self, seconds: float) -> str:
        what = "did not accept the connection, because its queue is full"
        if self.announced:
            what = f"stopped after {self.received} of {self.announced} bytes of its reply"
        elif self.connected:
            what = "did not reply"
        elif not self.listens:
            what = "neither listened nor exited"
        return (
            f"multipathd hangs: it {what} within {seconds:.3g} s; "
            "see `systemctl status multipathd` and `ps -C multipathd -o stat,wchan`"
        )


def named(name: str) -> str:
    """Return a map's name as a parameter of a command."""
    return f'"{name}"' if " " in name else name


async def _connected(addresses: tuple[str, ...]) -> socket.socket:
    """Connect to the first address that exists. The caller limits the time."""
    for place, address in enumerate(addresses):
        name = "\0" + address[1:] if address.startswith("@") else address
        try:
            return await _connect(name)
        except OSError as error:
            if place == len(addresses) - 1 or error.errno not in (errno.ENOENT, errno.ECONNREFUSED):
                raise
    raise AssertionError


def _is_idle(connection: socket.socket) -> bool:
    """Whether a connection is open and has nothing to read."""
    poll = select.poll()
    poll.register(connection, select.POLLIN)
    return not poll.poll(0)


def _close(connections: list[socket.socket]) -> None:
    for connection in connections:
        connection.close()


def _check_owner(connection: socket.socket) -> None:
    """Raise CannotTell if another user listens: while multipathd does not run, any user can take its abstract name."""
    if (user := peer_user(connection)) not in (0, os.geteuid()):
        raise CannotTell(
            f"a process of user {user} listens at the socket of multipathd; find it with `ss -xlp`", passing=False
        )


async def _connect(name: str) -> socket.socket:
    connection = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
    connection.setblocking(False)
    try:
        while True:
            try:
                connection.connect(name)
            except BlockingIOError:
                # The listener's queue is full, and no event reports when it has room. loop.sock_connect() would treat
                # the socket as connected, because it is writable.
                await asyncio.sleep(_BUSY_PAUSE_SECONDS)
            else:
                return connection
    except BaseException:
        connection.close()
        raise


async def _send(connection: socket.socket, command: str) -> int:
    """Send a command, and return the length of the reply with its NUL."""
    question = command.encode() + b"\0"
    await asyncio.get_running_loop().sock_sendall(connection, _LENGTH.pack(len(question)) + question)
    (length,) = _LENGTH.unpack(await _read(connection, _LENGTH.size, None))
    if not 0 < length <= _REPLY_LIMIT:
        raise CannotTell(
            f"multipathd announced a reply of {length} bytes, but 1 to {_REPLY_LIMIT} are possible; "
            "does another program listen on its socket?"
        )
    return int(length)


async def _read(connection: socket.socket, length: int, reached: _Progress | None, likely: bytes = b"") -> bytes:
    """Return the next bytes. If they are the `likely` ones, their megabytes need no new memory."""
    loop = asyncio.get_running_loop()
    likely = likely if len(likely) == length else b""
    buffer = io.BytesIO(likely or bytes(length))  # it copies them at the first write, and returns them without a copy
    received = 0
    while received < length:
        piece = await loop.sock_recv(connection, min(length - received, 1 << 16))
        if not piece:
            part = reached and f"after {reached.received} of {reached.announced} bytes of its reply"
            raise CannotTell(f"multipathd closed the connection {part or 'without a reply; is it stopping?'}")
        if not likely.startswith(piece, received):
            buffer.seek(received)
            buffer.write(piece)
        received += len(piece)
        if reached:
            reached.received += len(piece)
    return buffer.getvalue()


def _daemon(pid_file: Path, proc: Path) -> Path | None:
    """Return the directory of a multipathd process in /proc."""
    pid = _pid_in(pid_file)
    if pid is None:
        return next(filter(_is_multipathd, proc.glob("[0-9]*")), None)
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return None
    except PermissionError:
        pass  # it exists; with the mount option hidepid, /proc does not list it
    return proc / str(pid) if _is_multipathd(proc / str(pid), unseen=True) else None


def _listens(process: Path, *, or_works: bool) -> bool:
    """Whether the daemon waits for clients, or /proc cannot tell. With `or_works`, a busy second thread also counts.

    All its threads block SIGTERM, except the listener while it sleeps in ppoll() (multipathd/uxlsnr.c, since 0.7).
    """
    try:
        with os.scandir(process / "task") as threads:
            for thread in islice(threads, _THREADS):
                with suppress(FileNotFoundError, ProcessLookupError):  # it ended
                    fields = Path(thread, "stat").read_bytes().rpartition(b")")[2].split()
                    state, blocked, caught = fields[0], int(fields[29]), int(fields[31])  # proc_pid_stat(5)
                    if state == b"S" and not blocked & caught & _SIGTERM:
                        return True
                    if state == b"R" and or_works and thread.name != process.name:
                        return True
    except (FileNotFoundError, ProcessLookupError):
        return not (process.parent / "1").exists()  # hidepid hides init too; otherwise the daemon just exited
    except OSError:
        return True
    return False


def _pid_in(pid_file: Path) -> int | None:
    try:
        pid = int(pid_file.read_text("ascii"))
    except (OSError, ValueError):
        return None
    # kill() treats 0 and below as process groups; PID_MAX_LIMIT is the kernel's largest pid
    return pid if 0 < pid <= _PID_LIMIT else None


def _is_multipathd(process: Path, *, unseen: bool = False) -> bool:
    try:
        return (process / "comm").read_text("utf-8").strip() == "multipathd"
    except OSError:
        return unseen
