"""Limits on the open connections of one socket.

Authenticated connections stay open. Of the others, the one with the oldest complete request is closed first, so slow
requests cannot block complete ones.
"""

from __future__ import annotations

import asyncio
import ipaddress
import logging
from collections import Counter
from typing import Final

log = logging.getLogger(__name__)

_LOG_SECONDS: Final = 60.0
#: An IPv6 client usually owns a whole /64 network.
_IPV6_CLIENT_BITS: Final = 64


class OpenConnection:
    """A connection with its client and its transport."""

    def __init__(self, client: str, transport: asyncio.Transport) -> None:
        self.client = client
        self.transport = transport


class Connections:
    """At most `limit` connections, at most `of_client` from one client."""

    def __init__(self, limit: int, of_client: int) -> None:
        self._limit = limit
        self._of_client = of_client
        self._all: set[OpenConnection] = set()
        self._counts: Counter[str] = Counter()
        #: Unauthenticated connections by client, in the order in which they are closed.
        self._unauthenticated: dict[str, dict[OpenConnection, None]] = {}
        self._logged = float("-inf")

    def enter(self, connection: OpenConnection) -> None:
        """Add a connection. Above a limit, close one: this one if all others have authenticated."""
        self._all.add(connection)
        self._counts[connection.client] += 1
        self._unauthenticated.setdefault(connection.client, {})[connection] = None
        if self._counts[connection.client] > self._of_client:
            self._close_one(self._unauthenticated[connection.client])
        elif len(self._all) > self._limit:
            self._close_one(max(self._unauthenticated.values(), key=len))

    def progress(self, connection: OpenConnection) -> None:
        """Record a complete request, so that other connections are closed first."""
        waiting = self._unauthenticated.get(connection.client, {})
        if connection in waiting:
            del waiting[connection]
            waiting[connection] = None

    def authenticated(self, connection: OpenConnection) -> None:
        """Keep a connection open from now on."""
        waiting = self._unauthenticated.get(connection.client, {})
        waiting.pop(connection, None)
        if not waiting:
            self._unauthenticated.pop(connection.client, None)

    def leave(self, connection: OpenConnection) -> None:
        """Remove a connection if it is still counted."""
        if connection in self._all:
            self._all.remove(connection)
            self.authenticated(connection)
            self._counts[connection.client] -= 1
            if not self._counts[connection.client]:
                del self._counts[connection.client]

    def close_all(self) -> None:
        """Close all connections at once."""
        for connection in list(self._all):
            connection.transport.abort()

    def _close_one(self, waiting: dict[OpenConnection, None]) -> None:
        connection = next(iter(waiting))
        now = asyncio.get_running_loop().time()
        if now - self._logged >= _LOG_SECONDS:
            self._logged = now
            log.warning("too-many-connections from=%s; closing unauthenticated connections", connection.client)
        self.leave(connection)
        connection.transport.abort()


def client_of(host: str) -> str:
    """Return the IPv4 address or the IPv6 /64 network that identifies a client."""
    ip = ipaddress.ip_address(host.partition("%")[0])
    if isinstance(ip, ipaddress.IPv4Address):
        return str(ip)
    return str(ip.ipv4_mapped or ipaddress.ip_network((int(ip), _IPV6_CLIENT_BITS), strict=False))
