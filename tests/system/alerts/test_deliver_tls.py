"""Deliveries to servers whose authority is from a plain `openssl req -x509`, which Python 3.13 rejects by default."""

import asyncio
from contextlib import closing, suppress

import pytest
from aiosmtpd.smtp import SMTP

from pathfleet.system.alerts import deliver
from tests.system.receivers import Server, here, server_tls


@pytest.fixture
def tls(tmp_path):
    return server_tls(tmp_path)


async def accept(reader, writer):
    with closing(writer):
        await reader.readuntil(b"}")
        writer.write(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")
    with suppress(ConnectionError):
        await writer.wait_closed()


@pytest.mark.parametrize("scheme", ["mailtos", "jsons"])
async def test_only_the_authority_of_the_site_is_trusted(tls, tmp_path, monkeypatch, scheme):
    if scheme == "jsons":
        server = await asyncio.start_server(accept, "127.0.0.1", 0, ssl=tls)
    else:
        server = await asyncio.get_running_loop().create_server(lambda: SMTP(Server()), "127.0.0.1", 0, ssl=tls)
    async with server:
        url = f"{scheme}://127.0.0.1:{server.sockets[0].getsockname()[1]}?mode=ssl&from=a@example.com&to=b@example.com"
        for trusted in ("ca", "other"):
            for variable in ("SSL_CERT_FILE", "REQUESTS_CA_BUNDLE"):
                monkeypatch.setenv(variable, str(tmp_path / f"{trusted}.pem"))
            error = await here(url)
            assert (error is None) == (trusted == "ca"), error


def test_webhooks_find_the_authorities_without_the_old_links_of_rhel_and_fedora(monkeypatch):
    bundle = "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem"
    with monkeypatch.context() as patch:
        patch.setattr("pathlib.Path.exists", lambda path: str(path) == bundle)
        environment = deliver._environment()
    assert environment["REQUESTS_CA_BUNDLE"] == bundle
