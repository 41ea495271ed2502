"""Authentication of clients: by a token, a session, a ticket of Proxmox VE, a node's secret, or the unix socket."""

from __future__ import annotations

import hmac
import logging
import os
import re
import time
from collections.abc import Callable, Mapping
from typing import Final
from urllib.parse import unquote

from starlette.requests import Request

from pathfleet.api.client.forward import CLIENT_HEADER, ROLE_HEADER
from pathfleet.api.server.node_proof import Proofs
from pathfleet.api.server.session import CSRF_HEADER, Sessions, proven
from pathfleet.api.server.tickets import TICKET_HEADER, Tickets
from pathfleet.cluster.store.tokens import NODE, USER, Access, Principal, Role, digest
from pathfleet.core.matrix.column import Column
from pathfleet.errors import Forbidden, StoreUnavailable, TooMany, Unauthorized

log = logging.getLogger(__name__)

#: More wrong secrets than this from one address within WINDOW_SECONDS return 429.
FAILURES: Final = 10
WINDOW_SECONDS: Final = 60.0
#: The number of addresses whose failures are counted.
_ADDRESSES: Final = 1024

_BEARER: Final = re.compile(r"Bearer +(?P<secret>[\x21-\x7e]{1,256})", re.IGNORECASE)
_PROXMOX: Final = re.compile(r"PVEAPIToken=[^!=\s]{1,128}!(?P<name>[^!=\s]{1,64})=(?P<secret>[\x21-\x7e]{1,256})")
_NODE: Final = re.compile(r"PathfleetNode +(?P<name>[^:\s]{1,253}):(?P<secret>[\x21-\x7e]{1,256})")
_CLIENT: Final = re.compile(rf"{USER}[0-9]{{1,10}}|(?!{USER})[\x21-\x7e]{{1,64}}")
_REMEDY: Final = "send a token of `pathfleet token add` as `Authorization: Bearer SECRET`"


class _OtherSession(Forbidden):
    """A change lacks the proof of the session, as in a tab that was opened before the last sign-in."""

    next_step = "reload"


def secret_of(header: str) -> str | None:
    """Return the token's secret from an `Authorization` header, or None."""
    found = _BEARER.fullmatch(header) or _PROXMOX.fullmatch(header)
    return found["secret"] if found else None


class Authenticator:
    """Identifies the client of a request.

    Wrong secrets never block a valid one from the same address, because 256 random bits cannot be guessed. Their limit
    keeps the log short.
    """

    def __init__(
        self,
        node: str,
        access: Access,
        columns: Callable[[], Mapping[str, Column]],
        sessions: Sessions | None = None,
        clock: Callable[[], float] = time.monotonic,
        *,
        proofs: Proofs | None = None,
        tickets: Tickets | None = None,
    ) -> None:
        self._tickets = tickets
        self._proofs = proofs
        self._this_node = node
        self._access = access
        self._columns = columns
        self._sessions = sessions or Sessions()
        self._clock = clock
        #: The time of the first wrong secret and their number, by address.
        self._failures: dict[str, tuple[float, int]] = {}

    async def principal(self, request: Request) -> Principal:
        """Return the client. Raises Unauthorized, Forbidden, TooMany, StoreUnavailable, Unreachable."""
        peer = request.scope.get("state", {}).get("peer-uid")
        if peer in (0, os.geteuid()):
            return Principal(f"{USER}{peer}", Role.ADMIN)
        header = request.headers.get("authorization")
        if header is None:
            return await self._signed_in(request)
        found = await self._known(header)
        if found is None:
            raise self._refusal(request.client.host if request.client else "unix")
        asked = request.headers.get(ROLE_HEADER)
        if asked not in list(Role) or not _NODE.fullmatch(header):
            return found
        if self._proofs and _CLIENT.fullmatch(client := unquote(request.headers.get(CLIENT_HEADER, ""))):
            return Principal(client, Role(asked), via=found.name.removeprefix(NODE))
        return Principal(found.name, Role(asked))

    async def scraper(self, request: Request) -> Principal:
        """Return a client that only reads metrics. Its token outlasts a failed store. Raises as `principal`."""
        try:
            return await self.principal(request)
        except StoreUnavailable:
            bearer = _BEARER.fullmatch(request.headers.get("authorization", ""))
            client = self._access.scraper(bearer["secret"]) if bearer else None
            if client is None:
                raise
            return client

    async def _signed_in(self, request: Request) -> Principal:
        if TICKET_HEADER in request.headers:
            if self._tickets is None or not await self._access.admits_proxmox():
                raise Unauthorized.advising("signing in with Proxmox VE is off", _REMEDY)
            return await self._tickets.principal(request)
        session = self._sessions.of(request)
        found = await self._access.holder(session.token) if session is not None else None
        if session is None or found is None:
            raise Unauthorized.advising("authentication required", f"{_REMEDY}, or sign in to the web UI")
        if not proven(request, session):
            raise _OtherSession.advising("the request is not from this session", f"send its {CSRF_HEADER} header")
        return found

    async def _known(self, header: str) -> Principal | None:
        if bearer := _BEARER.fullmatch(header):
            return await self._access.verify(bearer["secret"])
        if proxmox := _PROXMOX.fullmatch(header):
            found = await self._access.verify(proxmox["secret"])
            return found if found is not None and found.name == proxmox["name"] else None
        if node := _NODE.fullmatch(header):
            return await self._node(node["name"], node["secret"])
        return None

    async def _node(self, name: str, secret: str) -> Principal | None:
        """Return the node that sent a secret, or None if it published another hash for this node.

        A node can read, and forwards requests with the role of its client.
        """
        if self._proofs:
            info = await self._proofs.holders.info(name)
        else:
            column = self._columns().get(name)
            info = column.published.info if column is not None else None
        expected = info.api_token_hashes.get(self._this_node, "") if info is not None else ""
        same = hmac.compare_digest(digest(secret).encode(), expected.encode())
        if not same and info is not None and self._proofs:
            same = await self._proofs.confirms(name, digest(secret))
        return Principal(f"{NODE}{name}", Role.AUDITOR) if same else None

    def _refusal(self, address: str) -> Unauthorized | TooMany:
        """Count a wrong secret, and return the error."""
        now = self._clock()
        since, count = self._failures.pop(address, (float("-inf"), 0))
        if now - since >= WINDOW_SECONDS:
            since, count = now, 0
            log.warning("secret-refused address=%s", address)
        self._failures[address] = since, count + 1
        if len(self._failures) > _ADDRESSES:
            del self._failures[next(iter(self._failures))]
        if count >= FAILURES:
            wait = int(since + WINDOW_SECONDS - now) + 1
            return TooMany(f"too many wrong secrets from {address}: try again in {wait} s", wait)
        return Unauthorized.advising("the token is invalid or has expired", _REMEDY)
