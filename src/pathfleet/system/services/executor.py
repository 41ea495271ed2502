"""Send tasks to this node's executor, which runs as root: one task and one reply for each connection."""

from __future__ import annotations

import asyncio
import io
import os
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, TypeVar, cast

import msgspec

from pathfleet.core.facts import node_facts
from pathfleet.core.storage import messages
from pathfleet.core.storage.messages import Reply
from pathfleet.core.storage.tasks import Task
from pathfleet.errors import Malformed, Unreachable
from pathfleet.system.process.unix_socket import peer_user

R = TypeVar("R")

_REPLY_LIMIT: Final = 32 * 1024 * 1024
#: The time for transfer, on top of the task's deadline.
_PATIENCE_SECONDS: Final = 5.0


class Late(Unreachable):
    """The executor has taken a task, but did not finish it in time."""


class _Unread(msgspec.Struct):
    answer: msgspec.Raw
    error: object = None


def is_enabled(root: Path) -> bool:
    """Return whether systemd starts the executor when the host below `root` boots. It blocks, so use a thread."""
    units, unit = root / "etc/systemd/system", "pathfleet-executor.service"
    try:
        is_masked = (units / unit).is_char_device()
        return (units / "multi-user.target.wants" / unit).is_symlink() and not is_masked
    except OSError:
        return False


def with_executor(facts: node_facts.NodeFacts, socket: str) -> node_facts.NodeFacts:
    """Return the facts of this node with whether it lacks an executor."""
    return msgspec.structs.replace(facts, lacks_executor=not Path(socket).exists())


def instead_of_executor(facts: node_facts.NodeFacts, error: Unreachable) -> node_facts.NodeFacts:
    """Return the facts of a process without root. If the executor runs but was late, its gaps get that reason."""
    if not isinstance(error, Late):
        return facts
    gaps = tuple(msgspec.structs.replace(gap, why=str(error)) for gap in facts.unexamined)
    return msgspec.structs.replace(facts, unexamined=gaps)


class Executor:
    """The executor that listens at `file`."""

    def __init__(self, file: Path, *, deadline_seconds: float | None = None) -> None:
        self._socket = file
        self._deadline_seconds = deadline_seconds

    async def do(self, task: Task[R]) -> R:
        """Return the result of a task. Raises Unreachable, Malformed, and the executor's PathfleetError."""
        document = await self._document(task)
        with suppress(msgspec.DecodeError, UnicodeDecodeError, RecursionError):
            # directly, because the facts of many disks take megabytes as dictionaries
            if (reply := msgspec.json.decode(document, type=_Unread)).error is None:
                if task.result() is node_facts.NodeFacts:
                    return cast("R", node_facts.decode(reply.answer))
                return msgspec.json.decode(reply.answer, type=task.result(), strict=False)
        return messages.answer_in(self._reply(document), task, None)

    def do_in_thread(self, task: Task[R]) -> R:
        """Return the same as `do` in a thread that has no event loop."""
        return asyncio.run(self.do(task))

    async def ask(self, task: Task[Any]) -> Reply:
        """Return the reply to a task. Raises Unreachable, Malformed."""
        return self._reply(await self._document(task))

    async def _document(self, task: Task[Any]) -> bytes:
        seconds = self._deadline_seconds or task.deadline_seconds + _PATIENCE_SECONDS
        try:
            async with asyncio.timeout(seconds):
                return await self._exchange(msgspec.json.encode(task))
        except TimeoutError:
            raise Late(
                f"the executor at {self._socket} did not finish the task within {seconds:g} s; see its log:"
                " `journalctl -u pathfleet-executor`"
            ) from None
        except OSError as error:
            raise Unreachable(
                f"no executor responds at {self._socket} ({error.strerror or error}); start it with `systemctl start"
                " pathfleet-executor`"
            ) from error

    def _reply(self, document: bytes) -> Reply:
        try:
            return msgspec.json.decode(document, type=Reply)
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise Malformed(f"invalid reply from the executor at {self._socket}: {error}") from error

    async def _exchange(self, document: bytes) -> bytes:
        reader, writer = await asyncio.open_unix_connection(str(self._socket))
        try:
            user = peer_user(writer.get_extra_info("socket"))
            if user not in (0, os.geteuid()):
                raise Malformed(f"user {user} listens at {self._socket} instead of root, so it is not the executor")
            writer.write(document)
            writer.write_eof()
            await writer.drain()
            reply = io.BytesIO()  # it returns its megabytes without a copy
            while piece := await reader.read(65536):
                reply.write(piece)
                if reply.tell() > _REPLY_LIMIT:
                    raise Malformed(f"the reply of the executor at {self._socket} exceeds {_REPLY_LIMIT} bytes")
            return reply.getvalue()
        finally:
            writer.close()
