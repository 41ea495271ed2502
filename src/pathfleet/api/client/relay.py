"""Pass a request as it is to a node that holds the view, with the name and role of its client."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Mapping
from contextlib import AsyncExitStack, nullcontext, suppress
from typing import TYPE_CHECKING, Final
from urllib.parse import quote

from starlette.requests import Request
from starlette.responses import Response, StreamingResponse
from starlette.types import Receive, Scope, Send

from pathfleet.api.client.exchange import Agent, transport_errors
from pathfleet.api.client.forward import ANSWER_LIMIT, CLIENT_HEADER, ROLE_HEADER, Peers, trusted
from pathfleet.api.server.node_proof import Proofs
from pathfleet.cluster.store.tokens import Principal
from pathfleet.cluster.view.holders import Holders
from pathfleet.errors import PathfleetError, Unreachable

if TYPE_CHECKING:
    import httpx2

log = logging.getLogger(__name__)

#: A holder that failed is left out for this time.
AVOID_SECONDS: Final = 5.0
#: A new agent publishes its secret within this time.
_NEW_SECONDS: Final = 30.0
_CONNECT_SECONDS: Final = 5.0
#: Some operations ask all nodes.
_READ_SECONDS: Final = 180.0
_WRITE_SECONDS: Final = 3600.0
#: An event stream has a heartbeat every 15 s. It ends after a longer silence, and with the token of its client.
_SILENCE_SECONDS: Final = 25.0
_CHECK_SECONDS: Final = 5.0
#: The holder did nothing, because it does not know this node's secret or has no view.
_UNTOUCHED: Final = (401, 421, 429)
_ASKED: Final = ("accept", "accept-encoding", "content-type", "if-none-match", "last-event-id")
_OF_CONNECTION: Final = ("connection", "date", "server", "transfer-encoding")


class NotHolder(PathfleetError, code="not-holder", status=421):
    """A node relayed a request to this one, which does not hold the view."""


class Relay:
    """The way from this node to the holders."""

    def __init__(self, holders: Holders, peers: Peers) -> None:
        self.holders = holders
        self.proofs = Proofs(holders)
        self._peers = peers
        self._failed: dict[str, float] = {}
        self._starting: set[str] = set()
        self._began = time.monotonic()

    async def respond(
        self, request: Request, body: bytes, client: Principal, check: Callable[[], Awaitable[object]]
    ) -> Response | None:
        """Return the response of a holder, None if none has the request. A stream ends when `check` raises.

        Raises Unreachable if a change may have reached a holder, because it must not run twice.
        """
        target = request.scope["raw_path"] + b"?" + request.scope["query_string"]
        headers = {name: request.headers[name].encode("latin-1") for name in _ASKED if name in request.headers}
        async with AsyncExitStack() as stack:
            found = await self._first(stack, client, request.method, target, asked=headers, body=body)
            if found is None and not self.holders.on_duty.value and self._starting & {*self.holders.names}:
                # further readers would slow them down
                raise Unreachable(
                    "the nodes that hold the view are still reading the cluster store: try again in a moment"
                )
            return None if found is None else _Relayed(found, stack.pop_all(), check)

    async def get(self, path: str, client: Principal) -> bytes | None:
        """Return the body that a holder has at a path, None if none answers."""
        with suppress(*transport_errors()):
            async with AsyncExitStack() as stack:
                found = await self._first(stack, client, "GET", path.encode())
                return await found.aread() if found and found.is_success else None
        return None

    async def _first(
        self,
        stack: AsyncExitStack,
        client: Principal,
        method: str,
        target: bytes,
        *,
        asked: Mapping[str, bytes] = {},
        body: bytes = b"",
    ) -> httpx2.Response | None:
        """Return the response of the first holder that accepts a request. Raises Unreachable if a change broke off."""
        import httpx2  # noqa: PLC0415 - see `transport_errors`

        reads = method in ("GET", "HEAD")
        timeout = httpx2.Timeout(_READ_SECONDS if reads else _WRITE_SECONDS, connect=_CONNECT_SECONDS)
        names = self._holders_to_try()
        for name in names:
            info = await (self.holders.info(name, 0) if name in self._failed else self.holders.info(name))
            headers = self._headers(name, client, asked)
            self._starting.discard(name)
            why = "no API address"
            try:
                if info and info.api:
                    base, tls = trusted(name, info, info.api)
                    session = httpx2.AsyncClient(verify=tls, trust_env=False, timeout=timeout)
                    await stack.enter_async_context(session)
                    url = base + quote(target, safe="/?&=%+")
                    sent = session.stream(method, url, headers=headers, content=body)
                    holder = Agent(name, "", ANSWER_LIMIT, base, tls)
                    # a large update can keep all holders busy, so the last one gets its time
                    async with holder.unless_silent() if reads and name != names[-1] else nullcontext():
                        response = await stack.enter_async_context(sent)
                    if response.status_code not in _UNTOUCHED:
                        self._failed.pop(name, None)
                        return response
                    why = f"status {response.status_code}"
                    if response.status_code == NotHolder.status or time.monotonic() - self._began < _NEW_SECONDS:
                        self._starting.add(name)
            except (PathfleetError, httpx2.ConnectError, httpx2.ConnectTimeout) as error:
                why = repr(error)
            except transport_errors() as error:
                why = repr(error)
                if not reads:
                    raise Unreachable(
                        f"lost the connection to node {name}, which may have made the change; check the result"
                    ) from error
            self._note_failure(name, why)
        return None

    def _holders_to_try(self) -> list[str]:
        """Return the other holders, first those that have not failed, and then by the time of their failure."""
        failed_at = {name: self._failed.get(name, -math.inf) for name in self.holders.names}
        in_turn = (name for name in sorted(failed_at, key=failed_at.__getitem__) if name != self.holders.node)
        # one that hangs would delay each request
        return [name for name in in_turn if time.monotonic() - failed_at[name] >= AVOID_SECONDS]

    def _headers(self, holder: str, client: Principal, asked: Mapping[str, bytes]) -> list[tuple[bytes, bytes]]:
        """Return the headers that a client has `asked` with, and those that identify it and this node."""
        headers = {
            "accept-encoding": b"identity",
            **asked,
            "authorization": self._peers.identity(holder).encode(),
            ROLE_HEADER: client.role.encode(),
            CLIENT_HEADER: quote(client.name).encode(),
        }
        return [(key.encode(), value) for key, value in headers.items()]

    def _note_failure(self, holder: str, why: str) -> None:
        """Avoid a holder for a while. Only the first of several failures in a row is logged."""
        if holder not in self._failed:
            log.warning("holder-not-reached node=%s error=%s", holder, why)
        self._failed[holder] = time.monotonic()


class _Relayed(StreamingResponse):
    """The response of a holder, piece by piece. If it breaks off, so does the connection to the client."""

    def __init__(self, found: httpx2.Response, stack: AsyncExitStack, check: Callable[[], Awaitable[object]]) -> None:
        headers = {name: value for name, value in found.headers.items() if name not in _OF_CONNECTION}
        super().__init__(self._pieces(found, check), found.status_code, headers)
        self._stack = stack

    @staticmethod
    async def _pieces(found: httpx2.Response, check: Callable[[], Awaitable[object]]) -> AsyncIterator[bytes]:
        pieces, checked = found.aiter_raw(), time.monotonic()
        with suppress(PathfleetError, StopAsyncIteration, *transport_errors()):
            while True:
                async with asyncio.timeout(_SILENCE_SECONDS):
                    piece = await anext(pieces)
                if time.monotonic() - checked > _CHECK_SECONDS:
                    await check()
                    checked = time.monotonic()
                yield piece

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        async with self._stack:
            await super().__call__(scope, receive, send)
