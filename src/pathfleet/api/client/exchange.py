"""Requests to the API of an agent, for other nodes and for the CLI."""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import Callable, Mapping, Sequence
from pathlib import Path
from typing import Any, Final, Generic, TypeVar
from urllib.parse import quote, urlencode

import msgspec
from msgspec import Struct

from pathfleet.api.client.own_agent import check_listener
from pathfleet.errors import Malformed, Unreachable
from pathfleet.network.handshake import closing_trace

T = TypeVar("T")

#: Linux repeats an unanswered SYN four times or more within this time.
_CONNECT_SECONDS: Final = 16.0
#: How Python begins the text of an OSError.
_NUMBER: Final = re.compile(r"\[Errno -?[0-9]+\] ")


class NoAnswerInTime(Unreachable, code="no-answer-in-time", status=504):
    """The agent did not respond before the deadline."""


class Failure(Struct, frozen=True):
    """The error in a response."""

    message: str = ""
    errors: dict[str, str] = {}


class _Reply(Struct, Generic[T]):
    data: T
    warnings: tuple[str, ...] = ()


def transport_errors() -> tuple[type[Exception], ...]:
    """Return the errors of a request that got no response."""
    import httpx2  # noqa: PLC0415 - it takes 2 MiB, and most agents ask no other

    return httpx2.HTTPError, httpx2.InvalidURL, OSError


class Agent(Struct, frozen=True):
    """An agent, by the URL of its API or by its unix socket. `name` and `remedy` are for errors.

    `limit` is the largest response in bytes. `firewall` returns what to do if a firewall blocks the port.
    `if_hangs` is the remedy for an agent that does not respond, if that is another one.
    `warn` gets each warning of a response.
    """

    name: str
    remedy: str
    limit: int
    base: str = "http://agent"
    tls: ssl.SSLContext | bool = False
    socket: Path | None = None
    firewall: Callable[[], str] | None = None
    if_hangs: str = ""
    warn: Callable[[str], object] | None = None

    async def ask(
        self,
        path: tuple[str, ...],
        kind: type[T],
        *,
        deadline_seconds: float,
        content: bytes | None = None,
        headers: Mapping[str, str] = {},
        query: Mapping[str, str | Sequence[str]] = {},
    ) -> tuple[int, T | Failure]:
        """Send a GET request, or POST if there is JSON. Return the status, and the data or the error.

        `path` has the unquoted parts. Raises Unreachable, and Malformed for an invalid response.
        """
        url = self.base + "/api2/json" + "".join("/" + quote(part, safe="") for part in path)
        url += f"?{urlencode(query, doseq=True)}" if query else ""
        firewall, until = self.firewall, asyncio.get_running_loop().time() + deadline_seconds
        first_seconds = min(deadline_seconds, _CONNECT_SECONDS) if firewall else deadline_seconds
        close_if_canceled = closing_trace()

        async def trace(event: str, info: Mapping[str, Any]) -> None:
            nonlocal firewall
            await close_if_canceled(event, info)
            if event == "connection.connect_unix_socket.complete" and self.socket:
                try:
                    check_listener(self.socket, info["return_value"].get_extra_info("socket"))
                except Unreachable:
                    await info["return_value"].aclose()
                    raise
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
                f"{self.name} did not respond within {deadline_seconds:.3g} s; {self.if_hangs or self.remedy}"
            ) from None
        except transport_errors() as error:
            why = _NUMBER.sub("", str(error)) or "the connection broke"
            remedy = f"{self.remedy}; if it does, {firewall()}" if firewall else self.remedy
            raise Unreachable(f"cannot reach {self.name}: {why}; {remedy}") from error
        return status, self._decoded(status, body, kind)

    def _decoded(self, status: int, body: bytes, kind: type[T]) -> T | Failure:
        try:
            if status != 200:
                return msgspec.json.decode(body, type=Failure)
            reply: _Reply[T] = msgspec.json.decode(body, type=_Reply[kind], strict=False)  # type: ignore[valid-type]
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise Malformed(f"{self.name} returned invalid data (status {status}): {error}") from error
        if self.warn:
            for warning in reply.warnings:
                self.warn(warning)
        return reply.data

    async def _exchange(
        self, url: str, content: bytes | None, headers: Mapping[str, str], trace: object
    ) -> tuple[int, bytes]:
        import httpx2  # noqa: PLC0415 - see `transport_errors`

        method = "GET" if content is None else "POST"
        headers = {"Accept-Encoding": "identity", "Content-Type": "application/json", **headers}
        transport = httpx2.AsyncHTTPTransport(uds=str(self.socket) if self.socket else None, verify=self.tls)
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
