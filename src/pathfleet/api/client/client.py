"""A client for the API of this node's agent, over its unix socket."""

from __future__ import annotations

import os
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import TypeVar

from pathfleet.api.client.own_agent import REPLY_LIMIT
from pathfleet.errors import NotFound, PathfleetError

T = TypeVar("T")

#: The agent may need another node's response, which may need that node's multipathd.
DEADLINE_SECONDS = 20.0
_IF_HANGS = "if that lasts, run `systemctl restart pathfleet-agent`"


class Client:
    """The API of the agent that listens at `socket`."""

    def __init__(self, socket: Path, *, deadline_seconds: float = DEADLINE_SECONDS) -> None:
        self._socket = socket
        self._deadline_seconds = deadline_seconds

    async def get(self, path: tuple[str, ...], kind: type[T], query: Mapping[str, str | Sequence[str]] = {}) -> T:
        """Return the data at a path below the API's prefix. Raises the errors of `post`."""
        return await self.post(path, kind, None, deadline_seconds=self._deadline_seconds, query=query)

    async def post(
        self,
        path: tuple[str, ...],
        kind: type[T],
        content: bytes | None,
        *,
        deadline_seconds: float,
        query: Mapping[str, str | Sequence[str]] = {},
        warn: Callable[[str], object] | None = None,
    ) -> T:
        """Post JSON and return the data of the response. `warn` gets each of its warnings.

        Raises Unreachable without an agent, NotFound or PathfleetError with the agent's own message, Malformed.
        """
        from pathfleet.api.client.exchange import Agent, Failure  # noqa: PLC0415 - the import takes long

        remedy = "run this as root" if self._is_forbidden() else "start it with `systemctl start pathfleet-agent`"
        agent = Agent(
            f"the agent at {self._socket}", remedy, REPLY_LIMIT, socket=self._socket, if_hangs=_IF_HANGS, warn=warn
        )
        status, found = await agent.ask(path, kind, deadline_seconds=deadline_seconds, content=content, query=query)
        if isinstance(found, Failure):
            reasons = "; ".join(each for each in found.errors.values() if each not in found.message)
            message = ": ".join(filter(None, [found.message, reasons]))
            error = NotFound if status == NotFound.status else PathfleetError
            raise error(message or f"{agent.name} returned {status} without a reason")
        return found

    def _is_forbidden(self) -> bool:
        """Return whether this user cannot use the socket."""
        try:
            self._socket.stat()
        except OSError as error:
            return isinstance(error, PermissionError)
        return not os.access(self._socket, os.W_OK, effective_ids=True)
