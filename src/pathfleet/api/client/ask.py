"""How a command gets an answer about the cluster: from the agent on this node, else from the store.

The answer of an agent needs neither asyncio nor the store, so they are imported late.
"""
# ruff: noqa: PLC0415

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Final, TypeVar

from pathfleet.api.client.client import AGENT_SECONDS, Client, NoAnswerInTime, OtherSettings, QueryValue, settings_mark
from pathfleet.errors import PathfleetError
from pathfleet.settings import Settings

if TYPE_CHECKING:
    from pathfleet.cluster.view.live import Live
    from pathfleet.core.view.status import Status
    from pathfleet.store import Store

_T = TypeVar("_T")
_U = TypeVar("_U")

#: An agent may need `AGENT_SECONDS` for this number of nodes.
_NODES: Final = 100


class Asker:
    """The questions of one command, for routes below `/cluster/multipath`. It remembers an agent that hangs.

    `opens` returns the store, if the command needs another one than that of `open_store`.
    """

    def __init__(self, current: Settings, opens: Callable[[], Store] | None = None) -> None:
        self._current = current
        self._opens = opens
        self._has_asked = False
        #: An agent listens, but it has another node or store.
        self._is_foreign = False
        #: The time that was lost to an agent that hangs.
        self._lost_seconds = 0.0

    def ask(
        self,
        route: str,
        kind: type[_T],
        of_store: Callable[[Store], Awaitable[_U]],
        query: Mapping[str, QueryValue] = {},
        *,
        more_seconds: float = 0,
    ) -> _T | _U:
        """Return the answer of the agent if it vouches for one, else that of `of_store`. Raises StoreError."""
        told = self.of_agent(route, kind, query, more_seconds=more_seconds)
        return self.of_store(of_store) if told is None else told

    def of_store(self, compute: Callable[[Store], Awaitable[_U]]) -> _U:
        """Return an answer from the store. Raises StoreError."""
        import asyncio

        from pathfleet.store import open_store

        async def computed() -> _U:
            async with self._opens() if self._opens else open_store(self._current.store_url) as store:
                return await compute(store)

        return asyncio.run(computed())

    def of_agent(
        self, route: str, kind: type[_T], query: Mapping[str, QueryValue] = {}, *, more_seconds: float = 0
    ) -> _T | None:
        """Return the answer of the agent, None unless it vouches for one in time.

        Only an agent that shows a sign of life gets `more_seconds`.
        """
        if more_seconds and self._vouched(("version",), dict[str, str], {}, AGENT_SECONDS) is None:
            return None
        return self._vouched(_path(route), kind, query, AGENT_SECONDS + more_seconds)

    def _vouched(
        self, path: Sequence[str], kind: type[_T], query: Mapping[str, QueryValue], seconds: float
    ) -> _T | None:
        if self._lost_seconds:
            return None
        self._has_asked = True
        client = Client(self._current.api_socket_file, deadline_seconds=seconds, mark=settings_mark(self._current))
        try:
            return client.get(path, kind, query)
        except NoAnswerInTime:
            self._lost_seconds = seconds
        except OtherSettings:
            self._is_foreign = True
        except (PathfleetError, UnicodeEncodeError):  # a name can have any bytes, which no request carries
            pass
        return None

    async def view(self, store: Store) -> Live:
        """Return all reports from the store, with what only the agent knows. Raises StoreError."""
        from pathfleet.cluster.view import live
        from pathfleet.core.view.status import Status

        found = await live.look(store, node=self._current.node)
        if not found.is_blind:  # the agent may not have noticed that yet
            found.view.followed = await self.unvouched("status", Status, _seconds(len(found.view.online)))
        return found

    async def status(self, store: Store) -> Status:
        """Return the `document` of the status."""
        from pathfleet.core.view.status import Status
        from pathfleet.system.process.deadlines import begun

        if own := await begun(self.own_status):
            await store.members()  # a store that cannot be read stays an error
            return await self.unvouched("status", Status, AGENT_SECONDS) or own
        return await self.document("status", Status, lambda view: view.document(), store)

    def own_status(self) -> Status | None:
        """Return the status of only this node, if its agent has lost LUNs that it cannot report through the store."""
        from pathfleet.core.view.status import Status

        return self.of_agent("own-status", Status)

    async def document(self, route: str, kind: type[_T], of_view: Callable[[Live], _T], store: Store) -> _T:
        """Return the document of a slow agent while the store works, else one from the store. Raises StoreError.

        Only an agent knows since when there is a cause, and whether the store accepts reports.
        """
        from pathfleet.cluster.view import live

        members = await store.members()  # the agent may not have noticed yet that the store fails
        works = members.quorate and not members.refusal
        told = await self.unvouched(route, kind, _seconds(len(members.nodes))) if works else None
        return told or of_view(await live.look(store, node=self._current.node))

    async def unvouched(self, route: str, kind: type[_T], seconds: float) -> _T | None:
        """Return the answer of an agent with our settings, even if it is slow or has lost the store."""
        from pathfleet.system.process.deadlines import begun

        if not self._has_asked:  # the reply shows whether its settings are ours
            await begun(lambda: self.of_agent("summary", dict[str, object]))
        if self._is_foreign or seconds <= self._lost_seconds:
            return None
        client = Client(self._current.api_socket_file, deadline_seconds=seconds)
        with suppress(PathfleetError):
            return await begun(lambda: client.get(_path(route), kind))
        return None


def _path(route: str) -> tuple[str, ...]:
    return ("cluster", "multipath", *route.split("/"))


def _seconds(nodes: int) -> float:
    return AGENT_SECONDS * max(1, nodes / _NODES)
