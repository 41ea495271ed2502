"""TLS of the API: when it is required, its certificates, and their fingerprints."""

from __future__ import annotations

import asyncio
import hashlib
import logging
import os
import shutil
import socket
import ssl
import stat
from pathlib import Path
from typing import Any

import pytest

from pathfleet.api.server import server
from pathfleet.atomic_files import replace_file
from pathfleet.cluster.store.tokens import digest, secret_for
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.errors import SettingsError, StoreError
from pathfleet.settings import Settings
from pathfleet.system.process import certificates
from tests.api.site import SECRET, Site, site
from tests.patience import until

pytestmark = pytest.mark.skipif(shutil.which("openssl") is None, reason="needs openssl (package openssl)")

#: On loopback there is TLS where other nodes are told of the API.
TOLD: dict[str, Any] = {"api_address": "localhost:8440"}


def certificate_of(here: Site, **versions: ssl.TLSVersion) -> bytes:
    """Return the server's certificate for a client with these TLS versions."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    for name, version in versions.items():
        setattr(context, name, version)
    assert here.server.endpoint is not None
    address = (here.server.endpoint.host, here.server.endpoint.port)
    with socket.create_connection(address, 5) as plain, context.wrap_socket(plain) as wrapped:
        found = wrapped.getpeercert(binary_form=True)
    assert found is not None
    return found


async def in_thread(here: Site, **versions: ssl.TLSVersion) -> bytes:

    return await asyncio.to_thread(certificate_of, here, **versions)


async def test_the_certificate_is_created_once_with_a_private_key(tmp_path: Path) -> None:
    async with site(directory=tmp_path, **TOLD) as here:
        first = await in_thread(here)
    assert stat.S_IMODE((tmp_path / "api.key").stat().st_mode) == 0o600
    async with site(directory=tmp_path, **TOLD) as here:
        assert await in_thread(here) == first


async def test_a_client_can_verify_the_certificate(tmp_path: Path) -> None:
    async with site(directory=tmp_path, **TOLD) as here, here.connected() as client:
        assert here.url.startswith("https://")
        response = await client.get("/cluster/status")
    assert response.status_code == 200
    assert "strict-transport-security" not in response.headers


@pytest.mark.parametrize("host", ["localhost", "127.0.0.1", "::1", "pve7.example.org"])
async def test_the_certificate_has_all_names_of_the_node(tmp_path: Path, host: str) -> None:
    async with site(directory=tmp_path, api_address="pve7.example.org:8440") as here:
        context = ssl.create_default_context(cafile=str(tmp_path / "api.crt"))
        context.verify_flags |= ssl.VERIFY_X509_STRICT
        assert here.server.endpoint is not None
        address = (here.server.endpoint.host, here.server.endpoint.port)

        def shake_hands() -> str | None:
            with (
                socket.create_connection(address, 5) as plain,
                context.wrap_socket(plain, server_hostname=host) as wrapped,
            ):
                return wrapped.version()

        assert await asyncio.to_thread(shake_hands) == "TLSv1.3"


async def test_tls_before_1_2_is_rejected(tmp_path: Path) -> None:
    async with site(directory=tmp_path, **TOLD) as here:
        await in_thread(here, maximum_version=ssl.TLSVersion.TLSv1_2)
        with pytest.warns(DeprecationWarning, match="TLSv1"), pytest.raises(ssl.SSLError):
            await in_thread(here, minimum_version=ssl.TLSVersion.TLSv1, maximum_version=ssl.TLSVersion.TLSv1_1)


async def test_a_tls_port_rejects_plain_http(tmp_path: Path) -> None:
    async with site(directory=tmp_path, **TOLD) as here:
        assert here.server.endpoint is not None
        with socket.create_connection((here.server.endpoint.host, here.server.endpoint.port), 5) as plain:
            plain.sendall(b"GET /api2/json/version HTTP/1.1\r\nHost: x\r\n\r\n")
            plain.setblocking(False)

            said = await asyncio.wait_for(asyncio.get_running_loop().sock_recv(plain, 1000), 30)
        assert b"HTTP" not in said


@pytest.mark.parametrize(
    ("settings", "tls"),
    [
        ({"api_listen": "127.0.0.1:8440"}, False),
        ({"api_listen": "127.5.5.5:8440"}, False),
        ({"api_listen": "[::1]:8440"}, False),
        ({"api_listen": "[::1]:8440", "api_address": "[::1]:8440"}, False),
        ({"api_listen": "[::1]:8440", "api_address": "pve7:8440"}, True),
        ({"api_listen": "127.0.0.1:8440", "api_certificate": "/x", "api_key": "/y"}, True),
        ({"api_listen": "0.0.0.0:8440"}, True),
        ({"api_listen": "[::]:8440"}, True),
        ({"api_listen": "192.0.2.1:8440"}, True),
        ({"api_listen": "[::ffff:192.0.2.1]:8440"}, True),
    ],
)
def test_tls_is_required_beyond_loopback(settings: dict[str, Any], tls: bool) -> None:
    assert Settings(**settings).api_has_tls is tls


async def test_a_node_publishes_address_fingerprint_and_secret_hashes(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    async with site(directory=tmp_path, **TOLD) as here:
        info = here.server.introduce(NodeInfo("running", 1, Versions()))
        assert info.api == "https://localhost:8440"
        assert info.api_certificate == hashlib.sha256(await in_thread(here)).hexdigest()
        assert info.api_token_hashes == {"a": digest(secret_for("a", SECRET))}
    assert f"tls-fingerprint={info.api_certificate}" in caplog.text


async def test_a_loopback_address_is_not_published(tmp_path: Path) -> None:
    async with site(directory=tmp_path) as here:
        info = here.server.introduce(NodeInfo("running", 1, Versions()))
    assert (info.api, info.api_certificate) == (None, None)


async def test_a_configured_certificate_is_used(tmp_path: Path) -> None:
    certificate, key = tmp_path / "own.crt", tmp_path / "own.key"
    await certificates.self_signed(certificate, key, ["127.0.0.1"])
    async with site(directory=tmp_path, api_certificate=str(certificate), api_key=str(key)) as here:
        found = hashlib.sha256(await in_thread(here)).hexdigest()
    assert found == certificates.fingerprint(certificate.read_text())
    assert not (tmp_path / "api.crt").exists()


@pytest.mark.parametrize("content", [None, "", "-----BEGIN CERTIFICATE-----\nx", "wrong key"])
async def test_an_invalid_certificate_is_named(tmp_path: Path, content: str | None) -> None:
    certificate, key, other = tmp_path / "own.crt", tmp_path / "own.key", tmp_path / "other.key"
    await certificates.self_signed(certificate, key, ["127.0.0.1"])
    if content == "wrong key":
        await certificates.self_signed(tmp_path / "other.crt", other, ["127.0.0.1"])
        key = other
    elif content is None:
        certificate.unlink()
    else:
        certificate.write_text(content)
    async with site(directory=tmp_path, api_listen="") as here:
        here.server._settings = Settings(
            node="a",
            state_directory=str(tmp_path),
            api_listen="127.0.0.1:0",
            api_certificate=str(certificate),
            api_key=str(key),
        )
        with pytest.raises(SettingsError, match=rf"cannot use api-certificate = {certificate} and api-key = {key}: "):
            await here.server.serve_network()


@pytest.fixture
async def renewable(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> dict[str, Any]:
    """The settings for `own.crt` and `own.key`. The next pair is in `new.crt` and `new.key`."""
    monkeypatch.setattr(server, "RELOAD_SECONDS", 0.01)
    for name in ("own", "new"):
        await certificates.self_signed(tmp_path / f"{name}.crt", tmp_path / f"{name}.key", ["127.0.0.1"])
    return {**TOLD, "api_certificate": str(tmp_path / "own.crt"), "api_key": str(tmp_path / "own.key")}


def renew(directory: Path) -> str:
    """Install the next pair, and return its fingerprint."""
    for suffix in ("crt", "key"):
        shutil.copy(directory / f"new.{suffix}", directory / f"own.{suffix}")
    return certificates.fingerprint((directory / "new.crt").read_text())


async def served(here: Site) -> str:
    """Return the fingerprint at the port, which must be the one that the node publishes."""
    info = here.server.introduce(NodeInfo("running", 1, Versions()))
    assert info.api_certificate == hashlib.sha256(await in_thread(here)).hexdigest()
    assert info.api_certificate_end
    assert not here.server.is_outdated()
    return info.api_certificate


@pytest.mark.parametrize("length", [0, 300, None], ids=["empty", "half-written", "old key"])
async def test_a_renewed_certificate_is_served_once_it_is_complete(
    tmp_path: Path, renewable: dict[str, Any], caplog: pytest.LogCaptureFixture, length: int | None
) -> None:
    async with site(**renewable) as here:
        old = await served(here)
        replace_file(tmp_path / "own.crt", (tmp_path / "new.crt").read_bytes()[:length])
        await until(lambda: "api-certificate-kept" in caplog.text)
        assert await served(here) == old
        assert caplog.text.count("api-certificate-kept") == 1
        new = renew(tmp_path)
        await until(here.server.is_outdated)
        assert await served(here) == new


async def test_a_renewal_waits_until_its_fingerprint_can_be_published(
    tmp_path: Path, renewable: dict[str, Any]
) -> None:
    async with site(**renewable) as cut_off, site(**renewable) as other:
        old = await served(cut_off)
        cut_off.service.live.heartbeat(StoreError("no leader"))
        assert await served(other) == old
        new = renew(tmp_path)
        await until(other.server.is_outdated)
        assert (await served(other), await served(cut_off)) == (new, old)
        cut_off.service.live.heartbeat(None)
        await until(cut_off.server.is_outdated)
        assert await served(cut_off) == new


@pytest.mark.parametrize("name", ["own.crt", "own.key"])
async def test_a_file_that_hangs_stops_neither_the_api_nor_a_start(
    tmp_path: Path, renewable: dict[str, Any], monkeypatch: pytest.MonkeyPatch, name: str
) -> None:
    monkeypatch.setattr(server, "PREPARE_SECONDS", 0.1)
    async with site(**renewable) as here:
        old = await served(here)
        (tmp_path / "new.crt").replace(tmp_path / "own.crt")
        (tmp_path / name).unlink()
        os.mkfifo(tmp_path / name)
        # this succeeds only while a reader waits
        writer = await until(lambda: os.open(tmp_path / name, os.O_WRONLY | os.O_NONBLOCK), ignoring=OSError)
        try:
            await here.server.prepare()
            assert await served(here) == old
        finally:
            (tmp_path / name).unlink()
            os.close(writer)


async def test_a_missing_directory_for_the_certificate_is_named(tmp_path: Path) -> None:
    with pytest.raises(StoreError, match="cannot create a certificate in"):
        await certificates.self_signed(tmp_path / "absent/crt", tmp_path / "absent/key", ["localhost"])


def test_the_fingerprint_of_a_chain_is_that_of_its_first_certificate(tmp_path: Path) -> None:

    async def made() -> None:
        for name in ("one", "two"):
            await certificates.self_signed(tmp_path / f"{name}.crt", tmp_path / f"{name}.key", ["localhost"])

    asyncio.run(made())
    one, two = (tmp_path / "one.crt").read_text(), (tmp_path / "two.crt").read_text()
    assert certificates.fingerprint("a remark\n" + one + two) == certificates.fingerprint(one)
    assert certificates.fingerprint(two) != certificates.fingerprint(one)
