"""Sessions of the web UI, identified by a random id in a cookie.

A session begins with a token. It ends with the token, after IDLE_SECONDS without a request, after LIFE_SECONDS, and
when the agent stops. This process keeps only hashes of the id and the token.
"""

from __future__ import annotations

import hmac
import time
from collections.abc import Callable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace
from starlette.requests import Request

from pathfleet.cluster.store.tokens import digest, new_secret

#: An open web UI sends requests, so its session stays valid.
IDLE_SECONDS: Final = 3600.0
LIFE_SECONDS: Final = 7 * 86_400.0
#: The limit of sessions for one token. A new one replaces the least recently used.
PER_TOKEN: Final = 32
#: This header proves that a change comes from the web UI and not from another site.
CSRF_HEADER: Final = "x-pathfleet-csrf"

_HARMLESS: Final = frozenset(("GET", "HEAD"))


class Session(Struct, frozen=True):
    """A session. `token` is the hash of the token's secret, `csrf` the required header of each change."""

    token: str
    csrf: str
    began: float
    used: float


class Sessions:
    """The sessions of one agent."""

    def __init__(self, clock: Callable[[], float] = time.monotonic) -> None:
        self._clock = clock
        self._by_id: dict[str, Session] = {}

    def begin(self, token: str) -> tuple[str, Session]:
        """Begin a session for the token with this hash. Return its id, which is not stored, and the session."""
        now = self._clock()
        self._by_id = {key: each for key, each in self._by_id.items() if _lasts(each, now)}
        mine = [key for key, each in self._by_id.items() if each.token == token]
        if len(mine) >= PER_TOKEN:
            del self._by_id[min(mine, key=lambda key: self._by_id[key].used)]
        id_, session = new_secret(), Session(token, new_secret(), now, now)
        self._by_id[digest(id_)] = session
        return id_, session

    def of(self, request: Request) -> Session | None:
        """Return the valid session of a request, if it has one, and extend it."""
        key, now = digest(request.cookies.get(cookie(request), "")), self._clock()
        session = self._by_id.get(key)
        if session is None or not _lasts(session, now):
            self._by_id.pop(key, None)
            return None
        self._by_id[key] = replace(session, used=now)
        return session

    def end(self, request: Request) -> None:
        """End the session of a request, if it has one."""
        self._by_id.pop(digest(request.cookies.get(cookie(request), "")), None)


def cookie(request: Request) -> str:
    """Return the cookie's name. It has the port, because browsers send a cookie to all ports of a host."""
    server = request.scope.get("server") or ("", None)
    return f"{'__Host-' if request.url.scheme == 'https' else ''}pathfleet-{server[1] or 0}"


def proven(request: Request, session: Session) -> bool:
    """Return whether the request comes from the web UI, or changes nothing."""
    given = request.headers.get(CSRF_HEADER, "")
    return request.method in _HARMLESS or hmac.compare_digest(given.encode(), session.csrf.encode())


def _lasts(session: Session, now: float) -> bool:
    return now - session.used < IDLE_SECONDS and now - session.began < LIFE_SECONDS
