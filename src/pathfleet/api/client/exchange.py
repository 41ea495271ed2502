"""Requests to the API of the agent on another node."""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Callable, Mapping
from typing import Any, Final, TypeVar

from msgspec import Struct

from pathfleet.api.client.client import Failure, NoAnswerInTime, QueryValue, read_reply, target_of
from pathfleet.errors import Malformed, Unreachable
from pathfleet.network.handshake import closing_trace

T = TypeVar("T")

#: Linux repeats an unanswered SYN four times or more within this time.
_CONNECT_SECONDS: Final = 16.0
#: How Python begins the text of an OSError.
_NUMBER: Final = re.compile(r"\[Errno -?[0-9]+\] ")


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
    ) -> tuple[int, T | Failure]:
        """Send a GET request, or POST if there is JSON. Return the status, and the data or the error.

        `path` has the unquoted parts. Raises Unreachable, and Malformed for an invalid response.
        """
        url = self.base + target_of(path, query)
        firewall, until = self.firewall, asyncio.get_running_loop().time() + deadline_seconds
        first_seconds = min(deadline_seconds, _CONNECT_SECONDS) if firewall else deadline_seconds
        close_if_canceled = closing_trace()

        async def trace(event: str, info: Mapping[str, Any]) -> None:
            nonlocal firewall
            await close_if_canceled(event, info)
            if event == "connection.connect_tcp.complete" and not limit.expired():
                firewall = None
                limit.reschedule(until)

        try:
            async with asyncio.timeout(first_seconds) as limit:
                status, body = await self._exchange(url, content, headers, trace)
        except TimeoutError:
            if firewall:  # the kernel accepts connections even for an agent that hangs
                raise NoAnswerInTime(
                    f"{self.name} accepted no connection within {first_seconds:.3g} s; if the node is up, {firewall()}"
                ) from None
            raise NoAnswerInTime(
                f"{self.name} did not respond within {deadline_seconds:.3g} s; {self.remedy}"
            ) from None
        except transport_errors() as error:
            why = _NUMBER.sub("", str(error)) or "the connection broke"
            remedy = f"{self.remedy}; if it does, {firewall()}" if firewall else self.remedy
            raise Unreachable(f"cannot reach {self.name}: {why}; {remedy}") from error
        return status, self._decoded(status, body, kind)

    def _decoded(self, status: int, body: bytes, kind: type[T]) -> T | Failure:
        reply = read_reply(self.name, status, body, kind)
        return reply if isinstance(reply, Failure) else reply.data

    async def _exchange(
        self, url: str, content: bytes | None, headers: Mapping[str, str], trace: object
    ) -> tuple[int, bytes]:
        import httpx2  # noqa: PLC0415 - see `transport_errors`

        method = "GET" if content is None else "POST"
        headers = {"Accept-Encoding": "identity", "Content-Type": "application/json", **headers}
        transport = httpx2.AsyncHTTPTransport(verify=self.tls)
        # Ignore the environment: a proxy must not receive a node's secret.
        async with (
            httpx2.AsyncClient(transport=transport, trust_env=False, timeout=None) as client,
            client.stream(method, url, headers=headers, content=content, extensions={"trace": trace}) as response,
        ):
            if "content-encoding" in response.headers:
                raise Malformed(f"{self.name} returned an unexpected encoding")
            body = bytearray()
            async for piece in response.aiter_raw():
                body += piece
                if len(body) > self.limit:
                    raise Malformed(f"{self.name} returned more than {self.limit} bytes")
            return response.status_code, bytes(body)
