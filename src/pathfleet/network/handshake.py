"""Close the socket of a TLS handshake that was canceled, as with a server that hangs. httpx2 leaves it open."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Mapping
from typing import Any

Trace = Callable[[str, Mapping[str, Any]], Awaitable[None]]


def closing_trace() -> Trace:
    """Return the extension `trace` for one request."""
    streams = []

    async def trace(event: str, details: Mapping[str, Any]) -> None:
        if event in ("connection.connect_tcp.complete", "connection.connect_unix_socket.complete"):
            streams.append(details["return_value"])
        elif event == "connection.start_tls.failed":
            await streams.pop().aclose()

    return trace
