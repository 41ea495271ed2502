"""Requests to the API of the agent on another node.

A query probes a node that is late, and gives it up unless it shows a sign of life. A task waits, because it can be the
check of a change.
"""

from __future__ import annotations

import asyncio
import re
import ssl
import zlib
from collections.abc import AsyncIterator, Callable, Mapping
from contextlib import asynccontextmanager, nullcontext, suppress
from typing import Any, Final, TypeVar

from msgspec import Struct

from pathfleet.api.client.client import Failure, NoAnswerInTime, QueryValue, read_reply, target_of
from pathfleet.errors import Malformed, PathfleetError, Unreachable

T = TypeVar("T")

#: Linux repeats an unanswered SYN four times or more within this time.
_CONNECT_SECONDS: Final = 16.0
#: An agent is silent if it responds neither to a request nor to a probe within this time.
SILENT_SECONDS: Final = 1.9
#: Most requests need no probe. A probe has time for a second SYN, which Linux sends after 1 s.
_UNPROBED_SECONDS: Final = 0.5
_TICK_SECONDS: Final = 0.05
_GZIP: Final = 16 + zlib.MAX_WBITS
#: How Python begins the text of an OSError.
_NUMBER: Final = re.compile(r"\[Errno -?[0-9]+\] ")


class SilentAgent(NoAnswerInTime):
    """The agent has shown no sign of life."""


def transport_errors() -> tuple[type[Exception], ...]:
    """Return the errors of a request that got no response."""
    import httpx2  # noqa: PLC0415 - it takes 2 MiB, and most agents ask no other

    return httpx2.HTTPError, httpx2.InvalidURL, OSError


class Agent(Struct, frozen=True):
    """An agent, by the URL of its API. `name` and `remedy` are for errors.

    `limit` is the largest response in bytes. `firewall` returns what to do if a firewall blocks the port.
    """

    name: str
    remedy: str
    limit: int
    base: str
    tls: ssl.SSLContext | bool
    firewall: Callable[[], str] | None = None

    async def ask(
        self,
        path: tuple[str, ...],
        kind: type[T],
        *,
        deadline_seconds: float,
        content: bytes | None = None,
        headers: Mapping[str, str] = {},
        query: Mapping[str, QueryValue] = {},
        skips_silent: bool = False,
    ) -> tuple[int, T | Failure]:
        """Send a GET request, or POST if there is JSON. Return the status, and the data or the error.

        `path` has the unquoted parts. With `skips_silent`, only an agent that shows a sign of life gets the whole
        deadline. Raises Unreachable, and Malformed for an invalid response.
        """
        url = self.base + target_of(path, query)
        firewall, until = self.firewall, asyncio.get_running_loop().time() + deadline_seconds
        first_seconds = min(deadline_seconds, _CONNECT_SECONDS) if firewall else deadline_seconds

        async def trace(event: str, _info: Mapping[str, Any]) -> None:
            nonlocal firewall
            if event == "connection.connect_tcp.complete" and not limit.expired():
                firewall = None
                limit.reschedule(until)

        try:
            async with (
                self.unless_silent() if skips_silent else nullcontext(),
                asyncio.timeout(first_seconds) as limit,
            ):
                status, body = await self._exchange(url, content, headers, trace)
        except TimeoutError:
            late = NoAnswerInTime if limit.expired() else SilentAgent
            if late is SilentAgent:
                first_seconds = deadline_seconds = SILENT_SECONDS
            if firewall:  # the kernel accepts connections even for an agent that hangs
                raise late(
                    f"{self.name} accepted no connection within {first_seconds:.3g} s; if the node is up, {firewall()}"
                ) from None
            raise late(f"{self.name} did not respond within {deadline_seconds:.3g} s; {self.remedy}") from None
        except transport_errors() as error:
            why = _NUMBER.sub("", str(error)) or "the connection broke"
            remedy = f"{self.remedy}; if it does, {firewall()}" if firewall else self.remedy
            raise Unreachable(f"cannot reach {self.name}: {why}; {remedy}") from error
        return status, self._decoded(status, body, kind)

    @asynccontextmanager
    async def unless_silent(self) -> AsyncIterator[None]:
        """Cancel the body and raise TimeoutError if the agent is silent. One that only works slowly is not."""
        async with asyncio.timeout(None) as limit:
            watch = asyncio.create_task(self._expire_if_silent(limit))
            try:
                yield
            finally:
                watch.cancel()

    async def _expire_if_silent(self, limit: asyncio.Timeout) -> None:
        await asyncio.sleep(_UNPROBED_SECONDS)
        probe = asyncio.create_task(self._probe())
        try:
            # in ticks, so that the time in which this process is busy does not count against the other
            for _ in range(round((SILENT_SECONDS - _UNPROBED_SECONDS) / _TICK_SECONDS)):
                await asyncio.sleep(_TICK_SECONDS)
                if probe.done():
                    return
            limit.reschedule(asyncio.get_running_loop().time())
        finally:
            probe.cancel()

    async def _probe(self) -> None:
        with suppress(PathfleetError):  # the request itself reports an error
            await self.ask(("version",), object, deadline_seconds=_CONNECT_SECONDS)

    def _decoded(self, status: int, body: bytes, kind: type[T]) -> T | Failure:
        reply = read_reply(self.name, status, body, kind)
        return reply if isinstance(reply, Failure) else reply.data

    async def _exchange(
        self, url: str, content: bytes | None, headers: Mapping[str, str], trace: object
    ) -> tuple[int, bytes]:
        import httpx2  # noqa: PLC0415 - see `transport_errors`

        method = "GET" if content is None else "POST"
        headers = {"Accept-Encoding": "gzip", "Content-Type": "application/json", **headers}
        transport = httpx2.AsyncHTTPTransport(verify=self.tls)
        # Ignore the environment: a proxy must not receive a node's secret.
        async with (
            httpx2.AsyncClient(transport=transport, trust_env=False, timeout=None) as client,
            client.stream(method, url, headers=headers, content=content, extensions={"trace": trace}) as response,
        ):
            encoding = response.headers.get("content-encoding")
            if encoding not in (None, "gzip"):
                raise Malformed(f"{self.name} returned an unexpected encoding")
            unpacker = zlib.decompressobj(_GZIP)
            body = bytearray()
            async for piece in response.aiter_raw():
                try:
                    body += unpacker.decompress(piece, self.limit + 1 - len(body)) if encoding else piece
                except zlib.error as error:
                    raise Malformed(f"{self.name} returned invalid gzip: {error}") from error
                if unpacker.unused_data:
                    raise Malformed(f"{self.name} returned data after the end of its gzip")
                if len(body) > self.limit:
                    raise Malformed(f"{self.name} returned more than {self.limit} bytes")
            return response.status_code, bytes(body)
