"""A mail server, a webhook, and deliveries without a child process."""

from __future__ import annotations

import asyncio
import json
import re
import ssl
import subprocess
import warnings
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from email import message_from_bytes, policy
from email.message import EmailMessage
from importlib import import_module
from pathlib import Path

from aiosmtpd.smtp import Envelope

from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import Route
from pathfleet.system.alerts.deliver import Letter, Result
from pathfleet.system.alerts.delivery_process import delivered

MESSAGE = Message("<2@x>", "end", "error", 1_800_000_000, "Resolved: Switch\n1", "It wörks.\n", ("ops",), "<1@x>")


class Server:
    """A mail server. `refuses`: its answer to mails."""

    def __init__(self) -> None:
        self.refuses: str | None = None
        self.mails: list[EmailMessage] = []
        self.port = 0
        self.later: dict[str, str] = {}
        self.receivers: list[str] = []
        self.farewell = "221 Bye"

    async def handle_QUIT(self, *_: object) -> str:  # noqa: N802
        return self.farewell

    async def handle_RCPT(self, _: object, __: object, envelope: Envelope, address: str, ___: object) -> str:  # noqa: N802
        if address.startswith("nobody@"):
            return "550 5.1.1 unknown user"
        if address in self.later:
            return self.later.pop(address)
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _: object, __: object, envelope: Envelope) -> str:  # noqa: N802 - aiosmtpd's name
        if self.refuses:
            return self.refuses
        assert isinstance(envelope.content, bytes)
        mail = message_from_bytes(envelope.content, policy=policy.default)
        assert isinstance(mail, EmailMessage)
        self.mails.append(mail)
        self.receivers += envelope.rcpt_tos
        return "250 OK"

    @property
    def route(self) -> Route:
        return Route(f"mailto://127.0.0.1:{self.port}?from=me@example.com&to=you@example.com")


@asynccontextmanager
async def webhook() -> AsyncIterator[tuple[str, list[dict]]]:
    """Give the URL of a route, and the list of the documents that have arrived there."""
    received = []

    async def take(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            head = (await reader.readuntil(b"\r\n\r\n")).decode()
            received.append(json.loads(await reader.readexactly(int(re.search(r"Content-Length: (\d+)", head)[1]))))
            writer.write(b"HTTP/1.0 200 OK\r\n\r\n")

    async with await asyncio.start_server(take, "127.0.0.1", 0) as server:
        yield f"json://127.0.0.1:{server.sockets[0].getsockname()[1]}/", received


async def any_url(_: Route) -> Result:
    """Accept the URL of a route that only a test can deliver to."""
    return Result()


async def here(url: str, message: Message | None = MESSAGE) -> str | None:
    """Deliver without a child process."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # Apprise imports a deprecated module if Python still has it
        import_module("apprise.plugins.email.base")
    return await asyncio.to_thread(delivered, Letter(url, message))


def server_tls(directory: Path) -> ssl.SSLContext:
    """Return the context of a server on loopback. Its authority is in `ca.pem`, and another one in `other.pem`."""
    signed = ("-CA", "ca.pem", "-CAkey", "ca.key", "-addext", "subjectAltName=IP:127.0.0.1")
    for name, more in (("ca", ()), ("other", ()), ("server", signed)):
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:prime256v1", "-nodes", "-keyout", f"{name}.key")
        command = ["openssl", "req", "-x509", *key, "-out", f"{name}.pem", "-subj", f"/CN={name}", *more]
        subprocess.run(command, cwd=directory, check=True, capture_output=True)
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(directory / "server.pem", directory / "server.key")
    return context


def keys(messages: list[dict], event: str) -> set[str]:
    """Return the keys of the alerts that a webhook has received with this event."""
    return {alert["key"] for message in messages if message.get("event") == event for alert in message["alerts"]}
