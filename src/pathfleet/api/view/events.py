"""The changes of the matrix as server-sent events.

All clients share one journal. A client that falls behind it must read the whole status again. Format:
https://html.spec.whatwg.org/multipage/server-sent-events.html
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable, Iterable
from typing import Final
from weakref import WeakKeyDictionary

import msgspec
from msgspec import Struct
from starlette.responses import StreamingResponse
from starlette.types import Receive, Scope, Send

from pathfleet.api.server.envelope import with_numbers
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.cluster.view.recent_changes import Event, Journal
from pathfleet.errors import PathfleetError

#: The maximum number of clients at a time. Browsers reconnect automatically.
LISTENERS_LIMIT: Final = 500
#: The interval of comments, which keep proxies from closing an idle stream.
HEARTBEAT_SECONDS: Final = 15.0
#: The interval at which the token is checked. With a slow store, a stream ends up to 30 s after its token.
CHECK_SECONDS: Final = 20.0

_PIECE_BYTES: Final = 64 * 1024
_HELLO: Final = b"retry: 1000\n\n"
_HEARTBEAT: Final = b":\n\n"


class TooManyListeners(PathfleetError, code="too-many-listeners", status=503):
    """The limit of connected clients is reached."""


class _Seats:
    """The number of connected clients."""

    taken = 0


_seats: WeakKeyDictionary[Live, _Seats] = WeakKeyDictionary()


class EventsQuery(Struct, frozen=True):
    """`after`: the id of the client's last event. The header `Last-Event-ID` has precedence."""

    after: str | None = None


@operation(
    "GET",
    "/cluster/multipath/events",
    needs=Role.AUDITOR,
    summary="Stream the changes of the status as server-sent events",
    tag="cluster",
    media="text/event-stream",
)
async def events(call: Call, query: EventsQuery) -> StreamingResponse:
    """Return the events `cell`, `lun`, `node`, `warnings`, `causes` and `problems` after the given one.

    After the event `reset`, read the status again, and connect again with the event that the status names. A stream
    starts with `reset` if no event is given, or if it is too old. The stream ends with the token.
    """
    live = call.service.live
    ready(live)
    seats = _seats.setdefault(live, _Seats())
    if seats.taken >= LISTENERS_LIMIT:
        raise TooManyListeners(
            f"{LISTENERS_LIMIT} clients follow the events already; use another node, or try again later"
        )
    # a browser that reconnects sends its last event in the header, and its first one in the address
    cursor = call.request.headers.get("last-event-id") or query.after
    return EventStream(follow(live.journal, cursor, lambda: _may_still(call)), seats)


class EventStream(StreamingResponse):
    """A response that writes an event stream piece by piece."""

    media_type = "text/event-stream"

    def __init__(self, pieces: AsyncIterator[bytes], seats: _Seats) -> None:
        super().__init__(pieces, headers={"cache-control": "no-store", "x-accel-buffering": "no"})
        self._listeners = seats

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Write until the client disconnects or the pieces end."""
        self._listeners.taken += 1
        try:
            await super().__call__(scope, receive, send)
        finally:
            self._listeners.taken -= 1


async def follow(
    journal: Journal,
    cursor: str | None,
    may_still: Callable[[], Awaitable[bool]],
    *,
    heartbeat_seconds: float = HEARTBEAT_SECONDS,
    check_seconds: float = CHECK_SECONDS,
) -> AsyncIterator[bytes]:
    """Yield the stream for a client whose last event is `cursor`, as long as `may_still` returns true."""
    now = asyncio.get_running_loop().time
    check_at = now() + check_seconds
    yield _HELLO
    while True:
        if now() >= check_at:
            if not await may_still():
                return
            check_at = now() + check_seconds
        found = journal.since(cursor)
        if found is None:
            cursor = journal.latest
            yield _framed("reset", cursor, msgspec.json.encode({"event": cursor}))
        elif found:
            piece, cursor = _piece(found)
            yield piece
        elif not await journal.wait(cursor, min(heartbeat_seconds, check_at - now())):
            yield _HEARTBEAT


def _piece(events_: Iterable[Event]) -> tuple[bytes, str]:
    """Return the first events as one piece, and the id of its last event."""
    piece, last = bytearray(), ""
    for event in events_:
        piece += _framed(event.change.kind, event.id, event.data)
        last = event.id
        if len(piece) >= _PIECE_BYTES:
            break
    return bytes(piece), last


def _framed(kind: str, id_: str, data: bytes) -> bytes:
    # encoded JSON contains no line break
    return b"id: %s\nevent: %s\ndata: %s\n\n" % (id_.encode(), kind.encode(), with_numbers(data))


async def _may_still(call: Call) -> bool:
    """Return whether the token is still valid, which it is not while the store fails, and the view still held."""
    try:
        await call.service.authenticator().principal(call.request)
    except PathfleetError:
        return False
    return call.service.live.ready


OPERATIONS = (events,)
