"""The format of responses: `{"data": …}`, or `{"data": null, "errors", "message", "code", …}` with its status."""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from typing import Final

import msgspec
from msgspec import UNSET, Struct, UnsetType
from starlette.responses import Response

from pathfleet.core.text.plan import ChangePlan
from pathfleet.errors import NextStep, NotAllowed, PathfleetError, TooMany, Unauthorized

log = logging.getLogger(__name__)


class Failure(Struct, frozen=True, kw_only=True, rename="kebab"):
    """An error. `errors` has the reason for each invalid parameter.

    `code` is for programs and never changes. It distinguishes errors with the same status. A change that is
    refused as `dangerous` or `plan-changed` has its `plan` and `plan-digest`.
    A form shows `cause`, which is the `message` without parameters and headers,
    and offers the `next-step`.
    """

    data: None = None
    errors: dict[str, str] = {}
    message: str
    code: str
    cause: str
    next_step: NextStep
    plan: ChangePlan | UnsetType = UNSET
    plan_digest: str | UnsetType = UNSET


class _Defect(PathfleetError, code="defect"):
    """Stands for an unexpected error."""


class JSONResponse(Response):
    """A response with encoded JSON."""

    media_type = "application/json"


#: A boolean after its key. A quote after a letter always ends a key, because the quote that begins a string follows no
#: letter, and a quote in a string follows a backslash.
_TRUE: Final = re.compile(rb'true(?<=[a-z0-9]":true)')
_FALSE: Final = re.compile(rb'false(?<=[a-z0-9]":false)')


def with_numbers(document: bytes) -> bytes:
    """Return JSON with 1 and 0 instead of true and false, as clients of Proxmox VE expect."""
    return _FALSE.sub(b"0", _TRUE.sub(b"1", document))


def envelope(data: object, warnings: Sequence[str] = (), plan: ChangePlan | None = None) -> bytes:
    """Return the JSON of a response with `data`, and with `warnings` and the `plan` of a change if there are any."""
    document = {"data": data}
    if warnings:
        document["warnings"] = warnings
    if plan:
        document["plan"] = plan
        document["plan-digest"] = plan.digest
    return with_numbers(msgspec.json.encode(document))


def failure(error: Exception) -> Response:
    """Return the response for an error. An unexpected one is logged, and the client gets no details."""
    if not isinstance(error, PathfleetError):
        log.error("defect in=api", exc_info=error)
        error = _Defect("internal error; see journalctl -u pathfleet-agent on this node")
    headers: dict[str, str] = {}
    match error:
        case Unauthorized():
            headers["www-authenticate"] = 'Bearer realm="pathfleet"'
        case TooMany():
            headers["retry-after"] = str(error.retry_seconds)
        case NotAllowed():
            headers["allow"] = ", ".join(error.allowed)
    plan: ChangePlan | None = getattr(error, "plan", None)
    body = Failure(
        message=str(error),
        errors=getattr(error, "errors", {}),
        code=error.code,
        cause=error.cause,
        next_step=error.next_step,
        plan=plan or UNSET,
        plan_digest=plan.digest if plan else UNSET,
    )
    return JSONResponse(msgspec.json.encode(body), error.status, headers)
