"""Sign in to the web UI: exchange a token for a session in a cookie that scripts cannot read."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from msgspec import Struct
from starlette.responses import Response

from pathfleet.api.server.auth import secret_of
from pathfleet.api.server.envelope import JSONResponse, envelope
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.session import cookie
from pathfleet.cluster.store.tokens import Role, digest
from pathfleet.errors import BadRequest

_PATH: Final = "/access/session"


class SessionDocument(Struct, frozen=True, rename="kebab"):
    """The client and the node that responds. `csrf` is the `X-Pathfleet-CSRF` header for changes in a session."""

    name: str
    role: Role
    node: str
    csrf: str | None = None


@operation("GET", _PATH, needs=Role.AUDITOR, summary="The client and its role", tag="access", local=True)
async def session(call: Call) -> SessionDocument:
    """Return the name and role of the client."""
    found = call.service.sessions.of(call.request)
    return _document(call, found.csrf if found else None)


@operation("POST", _PATH, needs=Role.AUDITOR, summary="Sign in with a token", tag="access", local=True)
async def sign_in(call: Call) -> Response:
    """Begin a session for the token in `Authorization`. The response sets a cookie that replaces the token.

    The session ends with the token, after an hour without requests, after a week, and when the agent restarts.
    """
    secret = secret_of(call.request.headers.get("authorization", ""))
    if secret is None:
        raise BadRequest({"authorization": "sign in with a token: `Authorization: Bearer SECRET`"})
    id_, found = call.service.sessions.begin(digest(secret))
    response = JSONResponse(envelope(_document(call, found.csrf)))
    return with_cookie(call, response, id_)


@operation("DELETE", _PATH, needs=Role.AUDITOR, summary="Sign out", tag="access", local=True)
async def sign_out(call: Call) -> Response:
    """End the session. Its cookie becomes invalid."""
    call.service.sessions.end(call.request)
    return with_cookie(call, JSONResponse(envelope(None)), None)


@operation(
    "GET", "/access/hash/{peer}", needs=None, summary="The hash of this node's secret for a node", tag="internal"
)
async def node_hash(call: Call, peer: str) -> str:
    """Return the SHA-256 by which another node recognizes requests of this one. This needs no token."""
    return call.service.peers.hash_for(peer)


def _document(call: Call, csrf: str | None) -> SessionDocument:
    return SessionDocument(call.principal.name, call.principal.role, call.service.node, csrf)


def with_cookie(call: Call, response: JSONResponse, value: str | None) -> JSONResponse:
    """Return the response with the session's id in the cookie, or with an expired cookie."""
    secure = call.request.url.scheme == "https"
    response.set_cookie(
        cookie(call.request),
        value or "",
        max_age=None if value else 0,  # None: until the browser closes
        path="/",
        secure=secure,
        httponly=True,
        samesite="strict",
    )
    return response


# These functions return a complete response, so the documentation needs the type of its data.
sign_in, sign_out = replace(sign_in, returns=SessionDocument), replace(sign_out, returns=None)

OPERATIONS = (session, sign_in, sign_out, node_hash)
