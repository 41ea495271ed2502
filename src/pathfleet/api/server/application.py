"""The ASGI application: routes, authorization and the headers of every response."""

from __future__ import annotations

import logging
from collections.abc import Iterable
from contextlib import suppress
from email.utils import formatdate
from functools import partial

from starlette.datastructures import MutableHeaders
from starlette.middleware.gzip import GZipMiddleware
from starlette.requests import ClientDisconnect, Request
from starlette.responses import Response
from starlette.routing import Route, Router
from starlette.types import ASGIApp, Message, Receive, Scope, Send

from pathfleet.api.client.client import SETTINGS_HEADER
from pathfleet.api.client.relay import NotHolder, Relay
from pathfleet.api.server import envelope, parameters
from pathfleet.api.server.auth import Authenticator
from pathfleet.api.server.openapi import PREFIX
from pathfleet.api.server.operation import Call, Operation
from pathfleet.api.server.service import Service
from pathfleet.api.view.answers import vouch
from pathfleet.cluster.config.author import name_of_user, written_by
from pathfleet.cluster.store.tokens import USER, Principal
from pathfleet.cluster.view.live import NoView
from pathfleet.errors import Forbidden, NotAllowed, NotFound

log = logging.getLogger(__name__)

#: Default headers. Strict-Transport-Security is not among them, because browsers apply it to all ports of a host, and
#: other programs may serve plain HTTP there (RFC 6797, 8.3).
_HEADERS = {
    "cache-control": "no-store",
    "content-security-policy": "default-src 'none'; frame-ancestors 'none'",
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
}
#: Prometheus asks here by default, so this operation is also served without the prefix.
_METRICS = "/metrics"
_STATUS = "/cluster/multipath/status"
#: A response of this length is compressed if the client accepts that.
_GZIP_BYTES = 4096
_GZIP_LEVEL = 5


class Resource:
    """The operations at one path. `mark` stands for the agent's settings."""

    def __init__(
        self, operations: Iterable[Operation], service: Service, authenticator: Authenticator, mark: str = ""
    ) -> None:
        self._mark = mark
        self._operations: dict[str, Operation] = {operation.method: operation for operation in operations}
        self._service = service
        self._authenticator = authenticator

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Respond to one request."""
        request = Request(scope, receive, send)
        try:
            response = await self._respond(request)
            if request.headers.get(SETTINGS_HEADER) == self._mark:
                response.headers[SETTINGS_HEADER] = self._mark
        except ClientDisconnect:
            return
        except Exception as error:  # noqa: BLE001 - `failure` logs unexpected errors
            response = envelope.failure(error)
        await response(scope, receive, send)

    async def _respond(self, request: Request) -> Response:
        method = "GET" if request.method == "HEAD" else request.method
        operation = self._operations.get(method)
        if operation is None:
            allowed = {*self._operations, *(("HEAD",) if "GET" in self._operations else ())}
            raise NotAllowed(f"{request.url.path} does not support {request.method}", tuple(sorted(allowed)))
        client = None
        if operation.needs is not None:
            identify = self._authenticator.scraper if operation.path == _METRICS else self._authenticator.principal
            client = await identify(request)
            request.state.authenticated()
            if not client.role.includes(operation.needs):
                raise Forbidden(f"{client.name} has role {client.role}; this requires {operation.needs}")
            if asked := request.headers.get(SETTINGS_HEADER):
                await vouch(self._service, self._mark, asked, needs_store=not operation.local)
            if method != "GET":
                log.info("api-asked by=%s method=%s path=%s", client.name, method, request.scope["raw_path"].decode())
        with written_by(_author(client) if client else None, node=client.via if client else None):
            call, relay = Call(self._service, client, request), self._service.relay
            if relay and client and not operation.local and not relay.holders.answers:
                return await self._without_view(relay, operation, call)
            return await operation.respond(call)

    async def _without_view(self, relay: Relay, operation: Operation, call: Call) -> Response:
        """Respond here if that needs only this node, else through a holder, else from the store."""
        client, request = call.principal, call.request
        if client.via:
            raise NotHolder(f"node {self._service.node} does not hold the view")
        if operation.path == _STATUS and self._service.own_status():  # the holders do not get this node's reports
            return await operation.respond(call)
        is_own = request.path_params.get("node") == self._service.node
        if operation.method != "GET":
            if client.is_node or (is_own and operation.tag == "internal"):
                return await operation.respond(call)
        elif is_own or client.is_node:
            with suppress(NoView):
                return await operation.respond(call)
        if not client.is_node:
            check = partial(self._authenticator.principal, request)
            if response := await relay.respond(request, await parameters.read(request), client, check):
                return response
        await relay.holders.borrow()
        return await operation.respond(call)


def _author(client: Principal) -> str:
    return name_of_user(int(client.name.removeprefix(USER))) if client.is_local else client.name


def application(
    service: Service,
    operations: Iterable[Operation],
    authenticator: Authenticator,
    page: ASGIApp | None = None,
    mark: str = "",
) -> ASGIApp:
    """Return the application with these operations below the API's prefix, and `page` at all other paths."""
    at: dict[str, list[Operation]] = {}
    for operation in operations:
        at.setdefault(operation.path, []).append(operation)
    routes = [Route(PREFIX + path, Resource(here, service, authenticator, mark)) for path, here in at.items()]
    if _METRICS in at:
        routes.append(Route(_METRICS, Resource(at[_METRICS], service, authenticator)))

    async def other(scope: Scope, receive: Receive, send: Send) -> None:
        if page is not None and not scope["path"].startswith(PREFIX):
            await page(scope, receive, send)
        else:
            error = NotFound(f"no such path: {scope['path']}; see {PREFIX}/openapi.json")
            await envelope.failure(error)(scope, receive, send)

    router = Router(routes, redirect_slashes=False, default=other)
    return _with_headers(GZipMiddleware(router, minimum_size=_GZIP_BYTES, compresslevel=_GZIP_LEVEL))


def _with_headers(app: ASGIApp) -> ASGIApp:
    """Return `app` with the default headers."""

    async def wrapped(scope: Scope, receive: Receive, send: Send) -> None:
        async def send_with_headers(message: Message) -> None:
            if message["type"] == "http.response.start":
                headers = MutableHeaders(scope=message)
                headers["date"] = formatdate(usegmt=True)
                for name, value in _HEADERS.items():
                    headers.setdefault(name, value)
            await send(message)

        await app(scope, receive, send_with_headers)

    return wrapped
