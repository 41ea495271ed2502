"""The files of the web UI, served from memory, with a policy that allows only its own scripts.

All its addresses are relative, so it also works below another path of a proxy.
"""

from __future__ import annotations

import mimetypes
from collections.abc import Mapping
from typing import Final

from msgspec import Struct
from starlette.requests import Request
from starlette.responses import PlainTextResponse, Response
from starlette.types import Receive, Scope, Send

#: Svelte creates its templates with the Trusted Types policy `svelte-trusted-html`.
POLICY: Final = (
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; "
    "form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'; trusted-types svelte-trusted-html"
)
_INDEX: Final = "index.html"
#: The types of the build. `mimetypes` would keep all types of the system in memory.
_MEDIA: Final = {
    "html": "text/html",
    "js": "text/javascript",
    "css": "text/css",
    "svg": "image/svg+xml",
    "txt": "text/plain",
}
_IMMUTABLE: Final = "public, max-age=31536000, immutable"
_NOT_FOUND: Final = "No such page. The web UI is at /, the API at /api2/json, and metrics are at /metrics.\n"
_NOT_BUILT: Final = "The web UI is not built; run `uv sync`. The API is at api2/json.\n"


class _File(Struct, frozen=True):
    content: bytes
    media: str
    headers: dict[str, str]


class Page:
    """An ASGI application that serves the files of the web UI."""

    def __init__(self, files: Mapping[str, bytes]) -> None:
        self._files = {"/" + name: _file(name, content) for name, content in files.items()}
        if index := self._files.pop("/" + _INDEX, None):
            self._files["/"] = index

    async def __call__(self, scope: Scope, receive: Receive, send: Send) -> None:
        """Respond to one request."""
        await self._respond(Request(scope))(scope, receive, send)

    def _respond(self, request: Request) -> Response:
        if request.method not in ("GET", "HEAD"):
            return PlainTextResponse("Use GET.\n", 405, {"allow": "GET, HEAD"})
        file = self._files.get(request.scope["path"])
        if file is None:
            return PlainTextResponse(_NOT_FOUND if "/" in self._files else _NOT_BUILT, 404)
        return Response(file.content, 200, file.headers, file.media)


def _file(name: str, content: bytes) -> _File:
    # The names in assets/ contain a hash of the content.
    headers = {"cache-control": _IMMUTABLE if name.startswith("assets/") else "no-store"}
    if name == _INDEX:
        headers["content-security-policy"] = POLICY
    media = _MEDIA.get(name.rpartition(".")[2]) or mimetypes.guess_type(name)[0] or "application/octet-stream"
    return _File(content, media, headers)
