"""pveproxy, as far as it verifies tickets. `/login/USER` replaces its login form."""

from __future__ import annotations

import asyncio
import base64
import json
import os
import re
import ssl
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing, suppress
from pathlib import Path
from urllib.parse import parse_qs, quote, unquote, urlsplit

from pathfleet.store.common.pveproxy import Pveproxy
from pathfleet.system.process.certificates import self_signed

#: Privileges with their flag `propagate`.
AUDITOR = dict.fromkeys(("Sys.Audit", "VM.Audit", "Datastore.Audit"), 1)
ADMINISTRATOR = AUDITOR | dict.fromkeys(("Sys.Modify", "Datastore.Allocate", "Mapping.Modify"), 1)
LIFE_SECONDS = 7200


class Proxy:
    """`users` has the ACLs of the enabled users by path, and `received` each request."""

    found: Pveproxy
    server: asyncio.Server

    def __init__(self, rejection_seconds: float = 3) -> None:
        self.users = {"admin@pve": {"/": ADMINISTRATOR}, "auditor@pve": {"/": AUDITOR}, "none@pve": {}}
        self.rejection_seconds = rejection_seconds
        self.has_pmxcfs = True
        self.received: list[bytes] = []
        self._issued: set[str] = set()

    def cookie(self, user: str, age: int = 0) -> str:
        """Return a new ticket, quoted as JavaScript's `escape` does."""
        ticket = f"PVE:{user}:{int(time.time()) - age:08X}::{base64.b64encode(os.urandom(256)).decode()}"
        self._issued.add(ticket)
        return quote(ticket, safe="@+/", encoding="latin-1")

    @asynccontextmanager
    async def running(self, directory: Path, host: str = "127.0.0.1") -> AsyncIterator[Proxy]:
        certificate, key = directory / "pve-ssl.pem", directory / "pve-ssl.key"
        await self_signed(certificate, key, [host])
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        tls.load_cert_chain(certificate, key)
        self.server = await asyncio.start_server(self._serve, host, 0, ssl=tls)
        with closing(self.server):
            self.found = Pveproxy((certificate.read_bytes(),), self.server.sockets[0].getsockname()[1])
            yield self

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(OSError):
            if request := await reader.read(8192):
                self.received.append(request)
                head, body = await self._respond(request.decode())
                writer.write(f"HTTP/1.1 {head}\r\nConnection: close\r\n\r\n{body}".encode())

    async def _respond(self, request: str) -> tuple[str, str]:
        url = urlsplit(request.split()[1])
        if url.path.startswith("/login/"):
            cookie = self.cookie(unquote(url.path.removeprefix("/login/")))
            return f"200 OK\r\nSet-Cookie: PVEAuthCookie={cookie}; path=/; secure; SameSite=Lax", "Logged in."
        if url.path != "/api2/json/access/permissions":
            return "501 Not Implemented", ""
        user = self._user(request)
        if user is None or not self.has_pmxcfs:
            await asyncio.sleep(self.rejection_seconds)
            return "401 Authentication failed!" if self.has_pmxcfs else "500 RPCEnvironment init request failed", ""
        [path] = parse_qs(url.query)["path"]
        held: dict[str, int] = {}
        for above, privileges in sorted(self.users[user].items()):
            if above == path or (Path(path).is_relative_to(above) and all(privileges.values())):
                held = privileges
        return "200 OK", json.dumps({"data": {path: held}})

    def _user(self, request: str) -> str | None:
        found = re.search(r"\sPVEAuthCookie=([^;\r]*)", request)
        ticket = unquote(found[1], "latin-1") if found else ""
        if ticket not in self._issued:
            return None
        _, user, issued, *_ = ticket.split(":")
        return user if user in self.users and time.time() - int(issued, 16) < LIFE_SECONDS else None
