"""The HTTP/1.1 server, based on uvicorn's protocol class, on TCP and unix sockets.

Requests have deadlines, and the open connections of a socket are limited. Authenticated ones stay open. Of the others,
the one with the oldest complete request is closed first, so slow requests cannot block complete ones.
"""

from __future__ import annotations

import asyncio
import contextlib
import errno
import ipaddress
import logging
import socket
import ssl
from asyncio.sslproto import SSLProtocol
from collections import Counter
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from typing import Final, cast

import h11
import msgspec
import uvicorn
from starlette.types import ASGIApp
from uvicorn.protocols.http.h11_impl import H11Protocol, RequestResponseCycle
from uvicorn.server import ServerState

from pathfleet.api.server.envelope import Failure
from pathfleet.errors import SettingsError
from pathfleet.settings import Endpoint
from pathfleet.system.process import unix_socket
from pathfleet.system.process.servers import stop_listening

#: The limit of connections for each socket.
CONNECTIONS: Final = 1000
#: The limit of connections from one address.
CONNECTIONS_OF_CLIENT: Final = 500
#: The deadline for the head of a request, from its first byte or the start of the connection.
HEAD_SECONDS: Final = 10.0
#: The deadline for the body of a request, after its head.
BODY_SECONDS: Final = 30.0
#: An idle connection stays open for this time.
IDLE_SECONDS: Final = 15
#: It includes the time in which either side is busy, such as with a failure.
_HANDSHAKE_SECONDS: Final = 30
#: At shutdown, running requests have this time. Event streams are closed.
_GRACE_SECONDS: Final = 1.0
#: A connection closes if the client does not acknowledge data for this time (TCP_USER_TIMEOUT in tcp(7)).
_UNSENT_MILLISECONDS: Final = 60_000
_BACKLOG: Final = 128
#: The limit of connections is logged once in this time.
_LOG_SECONDS: Final = 60.0
#: An IPv6 client usually owns a whole /64 network.
_IPV6_CLIENT_BITS: Final = 64

log = logging.getLogger(__name__)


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


class Requests(h11.Connection):
    """The requests of a client. A request with two lengths is an error, because a proxy may use the other length."""

    def next_event(self) -> type[h11.NEED_DATA | h11.PAUSED] | h11.Event:
        event = super().next_event()
        if isinstance(event, h11.Request):
            names = {name for name, _ in event.headers}
            if {b"content-length", b"transfer-encoding"} <= names:
                raise h11.RemoteProtocolError("a request must not have both Content-Length and Transfer-Encoding")
        return event


class Connection(H11Protocol):
    """One connection.

    The scope's state has `authenticated`, a function to call after authentication, and on a unix socket `peer-uid`,
    the user of the client.
    """

    _deadline: asyncio.TimerHandle | None = None
    _awaited: float | None = None
    _open: OpenConnection | None = None

    def __init__(self, config: uvicorn.Config, state: ServerState, connections: Connections) -> None:
        super().__init__(config, state, {})
        self.conn = Requests(h11.SERVER)
        self._connections = connections

    def enter(self, transport: asyncio.Transport) -> None:
        """Take a seat for this connection, which may cost another one its own, or this one."""
        peer = transport.get_extra_info("socket")
        if peer.family == socket.AF_UNIX:
            user = unix_socket.peer_user(peer)
            self.app_state["peer-uid"] = user
            client = f"user {user}"
        else:
            client = client_of(transport.get_extra_info("peername")[0])
        self._open = opened = OpenConnection(client, transport)
        self.app_state["authenticated"] = lambda: self._connections.authenticated(opened)
        self._connections.enter(opened)

    def leave(self) -> None:
        """Free the seat."""
        if self._open is not None:
            self._connections.leave(self._open)

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override] # as uvicorn has it
        super().connection_made(transport)
        if self._open is None:
            self.enter(transport)
        self._mind_the_time()

    def connection_lost(self, exc: Exception | None) -> None:
        self._mind(None)
        self.leave()
        super().connection_lost(exc)

    def data_received(self, data: bytes) -> None:
        super().data_received(data)
        self._mind_the_time()

    def on_response_complete(self) -> None:
        super().on_response_complete()
        self._mind_the_time()

    def send_400_response(self, msg: str) -> None:
        """Respond to invalid HTTP with an error in the API's format, if no response was sent yet."""
        if self.conn.our_state in (h11.IDLE, h11.SEND_RESPONSE):
            body = msgspec.json.encode(Failure(message=msg, code="malformed", cause=msg, next_step="correct"))
            headers = [
                ("content-type", "application/json"),
                ("content-length", str(len(body))),
                ("connection", "close"),
            ]
            for event in (h11.Response(status_code=400, headers=headers), h11.Data(body), h11.EndOfMessage()):
                self.transport.write(self.conn.send(event) or b"")
        self.transport.close()

    def _mind_the_time(self) -> None:
        """Set the deadline while the head or the body of a request is incomplete."""
        sends = self.conn.their_state
        first = cast("RequestResponseCycle | None", self.cycle) is None  # uvicorn's type has no None
        if self.transport.is_closing():
            self._mind(None)
        elif sends is h11.SEND_BODY:
            self._mind(BODY_SECONDS)
        elif sends is h11.IDLE and (first or self.conn.trailing_data[0]):
            self._mind(HEAD_SECONDS)
        else:
            self._mind(None)
            if sends is not h11.IDLE and self._open is not None:
                self._connections.progress(self._open)

    def _mind(self, seconds: float | None) -> None:
        """Set a deadline, unless the same one runs already. None removes it."""
        if seconds == self._awaited:
            return
        if self._deadline is not None:
            self._deadline.cancel()
        self._awaited = seconds
        self._deadline = None if seconds is None else self.loop.call_later(seconds, self.transport.abort)


class Handshake(SSLProtocol):
    """TLS for a connection, which counts from the start of the handshake, because clients may never complete it."""

    def __init__(self, connection: Connection, tls: ssl.SSLContext) -> None:
        super().__init__(
            connection.loop,
            connection,
            tls,
            None,  # type: ignore[arg-type] # no future waits for the handshake
            server_side=True,
            ssl_handshake_timeout=_HANDSHAKE_SECONDS,
            ssl_shutdown_timeout=_GRACE_SECONDS,
        )
        self._connection = connection

    def connection_made(self, transport: asyncio.Transport) -> None:  # type: ignore[override]
        self._connection.enter(transport)
        super().connection_made(transport)

    def connection_lost(self, exc: BaseException | None) -> None:
        super().connection_lost(exc)
        self._connection.leave()


@asynccontextmanager
async def serving(
    app: ASGIApp, listening: socket.socket, tls: ssl.SSLContext | Callable[[], ssl.SSLContext | None] | None
) -> AsyncIterator[None]:
    """Serve `app` on a bound socket while the body runs, then close the socket.

    If `tls` is a function, it returns the context for each new connection.
    """
    config = uvicorn.Config(
        app,
        http=Connection,
        interface="asgi3",
        ws="none",
        lifespan="off",
        log_config=None,
        log_level="error",  # invalid requests must not fill the log
        access_log=False,
        proxy_headers=False,
        timeout_keep_alive=IDLE_SECONDS,
    )
    config.load()
    state = ServerState()
    connections = Connections(CONNECTIONS, CONNECTIONS_OF_CLIENT)

    def made() -> asyncio.BaseProtocol:
        connection = Connection(config, state, connections)
        context = tls() if callable(tls) else tls
        return connection if context is None else Handshake(connection, context)

    server = await asyncio.get_running_loop().create_server(made, sock=listening, backlog=_BACKLOG)
    try:
        yield
    finally:
        try:
            await stop_listening(server)
            await _emptied(state)
        finally:
            connections.close_all()  # uvicorn does not know those that are in their TLS handshake


async def _emptied(state: ServerState) -> None:
    """Close idle connections immediately, and the others after their response or _GRACE_SECONDS."""
    loop = asyncio.get_running_loop()
    for connection in list(state.connections):
        with contextlib.suppress(h11.LocalProtocolError):  # it already closes
            connection.shutdown()
    until = loop.time() + _GRACE_SECONDS
    while state.connections and loop.time() < until:  # noqa: ASYNC110 - uvicorn has no event for it
        await asyncio.sleep(0.02)
    for connection in list(state.connections):
        connection.transport.abort()  # its request then receives a disconnect
    if state.tasks:
        _, stuck = await asyncio.wait([*state.tasks], timeout=_GRACE_SECONDS)
        for task in stuck:
            task.cancel()


def network_socket(endpoint: Endpoint) -> socket.socket:
    """Return a socket that is bound to an IP address and port. Raises SettingsError."""
    ip = endpoint.ip
    family = socket.AF_INET6 if ip is not None and ip.version == 6 else socket.AF_INET
    # asyncio sets TCP_NODELAY only if the protocol is explicit. Otherwise each response waits 40 ms for an ACK.
    listening = socket.socket(family, socket.SOCK_STREAM, socket.IPPROTO_TCP)
    try:
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        listening.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, 1)
        listening.setsockopt(socket.IPPROTO_TCP, socket.TCP_USER_TIMEOUT, _UNSENT_MILLISECONDS)
        if listening.family == socket.AF_INET6:
            listening.setsockopt(socket.IPPROTO_IPV6, socket.IPV6_V6ONLY, 0)
        listening.bind((endpoint.host, endpoint.port))
    except OSError as error:
        listening.close()
        is_used = error.errno == errno.EADDRINUSE
        remedy = "stop the program that uses the port, or set another port" if is_used else "set another address"
        raise SettingsError(f"api-listen = {endpoint}: cannot listen: {error.strerror}; {remedy}") from error
    return listening
