"""Operations of the API. The signature of a typed function defines its route, its validation and its documentation.

    @operation("GET", "/nodes/{node}/disks/multipath", needs=Role.AUDITOR, summary="All paths of a node", tag="nodes")
    async def multipath(call: Call, node: str, query: Filter) -> Answer: ...

The names of path parameters appear in the path. `query` and `body` are Structs in kebab-case, and accept JSON and the
formats of Proxmox VE's clients. The result becomes the `data` of the response, unless it is a Response.

An operation that changes something has the parameter `dry-run`, may have `force`, and hands `call.consent` to the
function that makes the change. The response then has that function's `plan`, and the query can have `plan-digest`.

Add a new operation to the `OPERATIONS` of its module, which `routes.py` collects. Then run `tools/write_openapi.py`
and `tools/write_reference.py`.
"""

from __future__ import annotations

import re
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from inspect import signature
from typing import Annotated, Any, Final, Literal, get_type_hints

from msgspec import Meta
from starlette.requests import Request
from starlette.responses import Response, StreamingResponse

from pathfleet.api.server import parameters
from pathfleet.api.server.envelope import JSONResponse, envelope
from pathfleet.api.server.service import Service
from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store.tokens import Principal, Role
from pathfleet.core.text import typed_names
from pathfleet.errors import Unauthorized

Method = Literal["GET", "POST", "PUT", "DELETE"]
Handler = Callable[..., Awaitable[object]]
DryRun = Annotated[bool, Meta(description="Change nothing, and return the `plan`, even of a dangerous change.")]
Force = Annotated[bool, Meta(description="Make the change despite the `dangers` and `unchecked` of its plan.")]

#: The parameter in the query of each planned change that names the plan which the client confirms.
PLAN_DIGEST: Final = "plan-digest"

_IN_PATH: Final = re.compile(r"\{(\w+)\}")


class Unchanged(Exception):
    """The client already has this version of the response."""


@dataclass(frozen=True)
class Call:
    """A request for an operation. `client` is None if the operation requires no role.

    `headers` and `warnings` are those of the response.
    """

    service: Service
    client: Principal | None
    request: Request
    headers: dict[str, str] = field(default_factory=dict)
    warnings: list[str] = field(default_factory=list)
    consent: Consent = field(default_factory=Consent)

    @property
    def principal(self) -> Principal:
        """The client of an operation that requires a role."""
        if self.client is None:
            raise Unauthorized("authentication required")
        return self.client

    @property
    def asked_node(self) -> str:
        """The node to which the client sent the request."""
        return (self.client and self.client.via) or self.service.node

    def version(self, etag: str) -> None:
        """Set the response's version (`W/"…"`). If the client already has it, end the call with 304."""
        self.headers["etag"] = etag
        known = self.request.headers.get("if-none-match", "")
        if known.strip() == "*" or etag.removeprefix("W/") in (
            tag.strip().removeprefix("W/") for tag in known.split(",")
        ):
            raise Unchanged


@dataclass(frozen=True)
class Operation:
    """A function with its route and documentation. `needs` is the required role, or None for public access.

    `returns` is the type of the data, or Response if the function creates one itself. `media` has its content types.
    Unless it is `local`, a node without the view of the cluster relays it to one that has it.
    """

    method: Method
    path: str
    needs: Role | None
    summary: str
    tag: str
    media: tuple[str, ...]
    handler: Handler
    path_types: dict[str, Any]
    query: Any
    body: Any
    returns: Any
    local: bool = False

    @property
    def name(self) -> str:
        """A unique name for generated clients."""
        return "-".join((self.method.lower(), *re.findall(r"[\w-]+", self.path)))

    @property
    def description(self) -> str | None:
        """The function's docstring."""
        return self.handler.__doc__

    @property
    def has_plan(self) -> bool:
        """Whether the operation makes a planned change."""
        return "dry_run" in getattr(self.body or self.query, "__struct_fields__", ())

    async def respond(self, call: Call) -> Response:
        """Parse the parameters, run the function and return the response. Raises PathfleetError."""
        arguments = parameters.of_path(call.request, self.path_types)
        # another node sends the exact name, which proves that it reached the right one
        if arguments.get("node") not in (None, call.service.node) and not (call.client and call.client.is_node):
            arguments["node"] = typed_names.node(
                str(arguments["node"]), (call.service.node, *call.service.live.columns)
            )
        query = parameters.of_query(call.request, self.query, besides=PLAN_DIGEST if self.has_plan else None)
        body = await parameters.of_body(call.request, self.body)
        if self.query is not None:
            arguments["query"] = query
        if self.body is not None:
            arguments["body"] = body
        call.consent.dry_run = getattr(body or query, "dry_run", False)
        call.consent.force = getattr(body or query, "force", False) is True
        call.consent.digest = call.request.query_params.get(PLAN_DIGEST)
        try:
            found = await self.handler(call, **arguments)
        except Unchanged:
            return Response(status_code=304, headers=call.headers)
        if isinstance(found, Response):
            found.headers.update(call.headers)
            # The body of a stream never ends.
            head = call.request.method == "HEAD" and isinstance(found, StreamingResponse)
            return Response(headers=dict(found.headers)) if head else found
        return JSONResponse(envelope(found, call.warnings, call.consent.plan), headers=call.headers)


def operation(
    method: Method,
    path: str,
    *,
    needs: Role | None,
    summary: str,
    tag: str,
    media: str | tuple[str, ...] = parameters.JSON,
    local: bool = False,
) -> Callable[[Handler], Operation]:
    """Decorate a function as an Operation. Raises TypeError for wrong parameters."""

    def decorate(handler: Handler) -> Operation:
        hints = get_type_hints(handler, include_extras=True)
        names = list(signature(handler).parameters)
        in_path = _IN_PATH.findall(path)
        if not {*names} <= {*hints} or hints[names[0]] is not Call or {*names[1:]} - {"query", "body"} != {*in_path}:
            raise TypeError(f"{handler.__qualname__} must take a Call, {in_path}, `query` and `body`, with types")
        query, body = hints.get("query"), hints.get("body")
        if body is not None and not body.__struct_config__.forbid_unknown_fields:
            raise TypeError(f"{handler.__qualname__}: {body.__name__} must forbid unknown fields")
        path_types = {name: hints[name] for name in in_path}
        medias = (media,) if isinstance(media, str) else media
        return Operation(
            method, path, needs, summary, tag, medias, handler, path_types, query, body, hints["return"], local
        )

    return decorate
