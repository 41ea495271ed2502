"""The server's sockets: limits, slow and malicious clients, and shutdown."""

from __future__ import annotations

import asyncio
import contextlib
import gc
import json
import logging
import os
import socket
import ssl
import stat
import sys
import tempfile
import time
from collections.abc import AsyncIterator
from pathlib import Path

import pytest
from starlette.responses import Response, StreamingResponse

from pathfleet.api.client import exchange
from pathfleet.api.server import listener
from pathfleet.api.server.listener import network_socket
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.store.tokens import Role
from pathfleet.errors import SettingsError
from pathfleet.settings import Endpoint
from tests.api.site import Site, site
from tests.fakes import open_descriptors
from tests.patience import until


@operation("GET", "/version", needs=None, summary="s", tag="t")
async def version(_: Call) -> str:
    return "1"


@operation("POST", "/version", needs=None, summary="s", tag="t")
async def say(_: Call) -> str:
    return "2"


@operation("GET", "/stream", needs=None, summary="s", tag="t")
async def stream(_: Call) -> Response:
    async def pieces() -> AsyncIterator[bytes]:
        while True:
            yield b"piece\n"
            await asyncio.sleep(0.05)

    return StreamingResponse(pieces())


@operation("GET", "/who", needs=Role.AUDITOR, summary="s", tag="t")
async def who(call: Call) -> str:
    return call.principal.name


OPERATIONS = (version, say, stream, who)


@pytest.fixture
async def here(tmp_path: Path) -> AsyncIterator[Site]:
    async with site(directory=tmp_path, operations=OPERATIONS) as found:
        yield found


async def raw(here: Site, sent: bytes) -> bytes:
    """Send bytes and return the complete response."""
    assert here.server.endpoint is not None
    reader, writer = await asyncio.open_connection(here.server.endpoint.host, here.server.endpoint.port)
    writer.write(sent)
    try:
        return await asyncio.wait_for(reader.read(), 30)
    finally:
        writer.close()
        with contextlib.suppress(ConnectionError):
            await writer.wait_closed()


GET = b"GET /api2/json/version HTTP/1.1\r\nHost: x\r\n"


async def test_the_socket_is_private_and_removed_at_exit(tmp_path: Path) -> None:
    file = tmp_path / "api.sock"
    async with site(directory=tmp_path, operations=OPERATIONS) as here:
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        async with here.local() as local:
            assert (await local.get("/version")).json() == {"data": "1"}
        assert [path.name for path in tmp_path.glob("*sock*")] == ["api.sock"]
    assert not file.exists()


async def test_the_unix_socket_works_if_the_port_is_in_use(tmp_path: Path) -> None:
    with socket.socket() as other:
        other.bind(("127.0.0.1", 0))
        other.listen()
        taken = Endpoint(*other.getsockname())
        async with site(directory=tmp_path, operations=OPERATIONS, api_listen="") as here:
            with pytest.raises(SettingsError, match=rf"api-listen = {taken}.*set another port"):
                network_socket(taken)
            async with here.local() as local:
                assert (await local.get("/version")).status_code == 200


async def test_an_address_of_another_machine_is_an_error() -> None:
    with pytest.raises(SettingsError, match=r"api-listen = 192\.0\.2\.1:1.*cannot listen"):
        network_socket(Endpoint("192.0.2.1", 1))


@pytest.mark.skipif(not Path("/proc/net/if_inet6").exists(), reason="needs IPv6")
async def test_the_server_supports_ipv6(tmp_path: Path) -> None:
    async with (
        site(directory=tmp_path, operations=OPERATIONS, api_listen="[::1]:0") as here,
        here.connected(None) as client,
    ):
        assert here.url.startswith("http://[::1]:")
        assert (await client.get("/version")).status_code == 200


async def test_the_api_reports_a_failed_store(tmp_path: Path) -> None:
    async with site(directory=tmp_path) as here, here.local() as local:
        here.store.memory.lost = True
        assert (await local.get("/version")).status_code == 200
        await asyncio.sleep(0)
        response = await local.get("/cluster/status")
        assert response.status_code == 503
        assert response.json()["message"]
        here.store.memory.regain()


async def test_invalid_http_gets_an_api_error(here: Site) -> None:
    answer = await raw(here, b"\x16\x03\x01\x00\x05hello\r\n\r\n")
    head, _, body = answer.partition(b"\r\n\r\n")
    assert head.startswith(b"HTTP/1.1 400 ")
    assert json.loads(body)["data"] is None


async def test_a_header_that_is_too_long_is_rejected(here: Site) -> None:
    with contextlib.suppress(ConnectionResetError):  # the answer may be lost: who sends on hears no more
        answer = await raw(here, GET + b"X: " + b"x" * 1_000_000 + b"\r\n\r\n")
        assert answer.startswith(b"HTTP/1.1 400 ")


@pytest.mark.parametrize(
    ("part", "sent"),
    [
        *(("HEAD_SECONDS", sent) for sent in (b"", b"GET /", GET, GET[:-2])),
        ("BODY_SECONDS", b"POST" + GET[3:] + b"Content-Length: 9\r\n\r\nx"),
    ],
)
async def test_a_slow_request_closes_the_connection(
    here: Site, monkeypatch: pytest.MonkeyPatch, part: str, sent: bytes
) -> None:
    monkeypatch.setattr(listener, part, 0.2)
    with contextlib.suppress(ConnectionResetError):
        await raw(here, sent)


async def test_a_slow_second_request_closes_the_connection(here: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "HEAD_SECONDS", 0.2)
    with contextlib.suppress(ConnectionResetError):
        assert (await raw(here, GET + b"\r\nGET /slow")).startswith(b"HTTP/1.1 200")


async def test_a_slow_response_is_complete(here: Site, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(listener, "HEAD_SECONDS", 0.1)
    monkeypatch.setattr(listener, "BODY_SECONDS", 0.1)
    async with here.connected(None) as client, client.stream("GET", "/stream") as response:
        lines = response.aiter_lines()
        assert [await anext(lines) for _ in range(6)] == ["piece"] * 6


async def test_requests_in_one_piece_are_answered_in_order(here: Site) -> None:
    answer = await raw(here, (GET + b"\r\n") * 3 + GET + b"Connection: close\r\n\r\n")
    assert answer.count(b'{"data":"1"}') == 4


async def test_a_response_is_sent_without_delay(here: Site) -> None:
    async with here.connected(None) as client:
        took = []
        for _ in range(25):
            began = time.monotonic()
            await client.get("/version")
            took.append(time.monotonic() - began)
    assert sorted(took)[5] < 0.035  # what waits for one waits 40 ms, but for a connection's first


async def test_a_request_with_two_lengths_is_rejected(here: Site) -> None:
    head = b"POST" + GET[3:] + b"Content-Length: 4\r\nTransfer-Encoding: chunked\r\n\r\n"
    answer = await raw(here, head + b"0\r\n\r\n" + GET + b"\r\n")
    assert answer.startswith(b"HTTP/1.1 400 ")
    assert answer.count(b"HTTP/1.1") == 1


#: Keeps a number of connections with incomplete requests until its input ends, and replaces closed ones.
FLOOD = """
import resource, select, socket, sys
count = int(sys.argv[3])
resource.setrlimit(resource.RLIMIT_NOFILE, (count + 100, resource.getrlimit(resource.RLIMIT_NOFILE)[1]))
held, said = {}, False
while True:
    while len(held) < count:
        one = socket.create_connection((sys.argv[1], int(sys.argv[2])))
        one.sendall(sys.argv[4].encode())
        held[one.fileno()] = one
    if not said:
        said = True
        print("full", flush=True)
    poll = select.poll()
    poll.register(0)
    for number in held:
        poll.register(number, select.POLLIN | select.POLLRDHUP)
    for number, _ in poll.poll():
        if number == 0:
            sys.exit()
        held.pop(number).close()
"""


@contextlib.asynccontextmanager
async def flooded(here: Site, count: int, sent: str = "GET /api2/json/version HTTP/1.1\r\n") -> AsyncIterator[None]:
    """Keep a number of connections with incomplete requests in another process."""
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", FLOOD, here.endpoint.host, str(here.endpoint.port), str(count), sent,
        stdin=asyncio.subprocess.PIPE, stdout=asyncio.subprocess.PIPE,
    )  # fmt: skip
    assert process.stdin is not None
    assert process.stdout is not None
    try:
        assert await asyncio.wait_for(process.stdout.readline(), 30) == b"full\n"
        yield
    finally:
        process.kill()
        await process.wait()


async def test_incomplete_requests_do_not_block_complete_ones(here: Site) -> None:
    async with flooded(here, 1000):
        for _ in range(10):
            assert (await raw(here, GET + b"Connection: close\r\n\r\n")).endswith(b'{"data":"1"}')


@pytest.mark.system
async def test_a_flood_does_not_close_authenticated_connections(here: Site) -> None:
    reader, writer = await asyncio.open_connection(here.endpoint.host, here.endpoint.port)
    asked = GET.replace(b"version", b"who") + b"Authorization: Bearer " + here.tokens[Role.AUDITOR].encode()
    for _ in range(2):
        writer.write(asked + b"\r\n\r\n")
        assert (await reader.readuntil(b"}")).endswith(b'{"data":"auditor-a"}')
        async with flooded(here, 600):
            pass
    writer.close()


@pytest.mark.system
async def test_connections_without_a_handshake_count(tmp_path: Path) -> None:
    told = "pve7.example.org:8440"  # beyond loopback, so it has TLS
    async with site(directory=tmp_path, operations=OPERATIONS, api_address=told) as here:
        before = open_descriptors()
        async with flooded(here, 1000, ""), here.connected(None) as client:
            assert (await client.get("/version", timeout=30)).json() == {"data": "1"}
            assert open_descriptors() - before < 800  # 500, and those accepted a moment ago


async def test_a_handshake_may_take_as_long_as_a_node_waits_for_a_connection(tmp_path, monkeypatch):
    loop, tls = asyncio.get_running_loop(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    async with site(directory=tmp_path, operations=OPERATIONS, api_address="pve7.example.org:8440") as here:
        reader, writer = await asyncio.open_connection(here.endpoint.host, here.endpoint.port)
        with contextlib.closing(writer), monkeypatch.context() as patch:
            async with here.connected(None) as client:
                await client.get("/version")  # so the first connection is accepted too
            patch.setattr(loop, "time", lambda: time.monotonic() + exchange._CONNECT_SECONDS)
            await writer.start_tls(tls)
            writer.write(GET + b"Connection: close\r\n\r\n")
            assert (await reader.read()).endswith(b'{"data":"1"}')


async def test_shutdown_closes_streams(tmp_path: Path, caplog: pytest.LogCaptureFixture) -> None:
    loop = asyncio.get_running_loop()
    caplog.set_level(logging.INFO)
    before = open_descriptors()
    async with contextlib.AsyncExitStack() as stack:
        here = await stack.enter_async_context(site(directory=tmp_path, operations=OPERATIONS))
        reader, writer = await asyncio.open_unix_connection(here.settings.api_socket_file)
        writer.write(b"GET /api2/json/stream HTTP/1.1\r\nHost: x\r\n\r\n")
        await reader.readuntil(b"piece")
        began = loop.time()
    assert loop.time() - began < 20
    await asyncio.wait_for(reader.read(), 30)
    writer.close()
    await until(lambda: open_descriptors() == before)
    assert [record.getMessage() for record in caplog.records if record.levelno > logging.INFO] == []


async def test_shutdown_completes_running_requests(tmp_path: Path) -> None:
    began = asyncio.Event()

    @operation("GET", "/slow", needs=None, summary="s", tag="t")
    async def slow(_: Call) -> str:
        began.set()
        await asyncio.sleep(0.3)
        return "in time"

    async with site(directory=tmp_path, operations=(slow,)) as here:
        reader, writer = await asyncio.open_unix_connection(here.settings.api_socket_file)
        writer.write(b"GET /api2/json/slow HTTP/1.1\r\nHost: x\r\n\r\n")
        await began.wait()
    assert b"in time" in await asyncio.wait_for(reader.read(), 30)
    writer.close()


AS_NOBODY = """
import os, socket, sys
os.setgroups([]); os.setresuid(65534, 65534, 65534)
client = socket.socket(socket.AF_UNIX)
try:
    client.connect(sys.argv[1])
except PermissionError:
    print("refused")
else:
    client.sendall(b"GET /api2/json/who HTTP/1.1\\r\\nHost: x\\r\\nConnection: close\\r\\n\\r\\n")
    print(client.recv(1000).split(b"\\r")[0].decode())
"""


@pytest.mark.skipif(os.geteuid() != 0, reason="needs root, to become another user")
async def test_another_user_cannot_connect_and_would_need_a_token() -> None:
    with tempfile.TemporaryDirectory() as name:
        directory = Path(name)
        directory.chmod(0o755)
        async with site(directory=directory, operations=OPERATIONS) as here:
            assert await said_to_nobody(here.settings.api_socket_file) == "refused"
            here.settings.api_socket_file.chmod(0o666)
            assert await said_to_nobody(here.settings.api_socket_file) == "HTTP/1.1 401 Unauthorized"


async def said_to_nobody(file: Path) -> str:
    process = await asyncio.create_subprocess_exec(
        sys.executable, "-c", AS_NOBODY, str(file), stdout=asyncio.subprocess.PIPE
    )
    out, _ = await asyncio.wait_for(process.communicate(), 30)
    return out.decode().strip()


@pytest.mark.parametrize("steps", range(6))
async def test_a_client_that_connects_while_the_server_stops_is_disconnected(steps):
    listening = socket.create_server(("127.0.0.1", 0))
    with socket.socket() as client:
        async with listener.serving(lambda *_: None, listening, None):
            client.connect(listening.getsockname())
            for _ in range(steps):  # asyncio accepts a connection in several steps of its loop
                await asyncio.sleep(0)
        client.setblocking(False)
        async with asyncio.timeout(10):
            try:
                assert await asyncio.get_running_loop().sock_recv(client, 1) == b""
            except ConnectionResetError:
                assert steps < 2  # it was never accepted
    gc.collect()  # a transport that nobody closed warns


async def _read_until_closed(connection):
    connection.setblocking(False)
    async with asyncio.timeout(10):
        with contextlib.suppress(ConnectionResetError):
            while await asyncio.get_running_loop().sock_recv(connection, 4096):
                pass


async def test_shutdown_closes_a_connection_that_is_in_its_handshake(tmp_path):
    with socket.socket() as silent:
        before = open_descriptors()
        async with site(directory=tmp_path, operations=OPERATIONS, api_address="pve7.example.org:8440") as here:
            silent.connect((here.endpoint.host, here.endpoint.port))
            async with here.connected(None) as client:
                await client.get("/version")  # so the first connection is accepted too
        await _read_until_closed(silent)
        await until(lambda: open_descriptors() <= before)


async def test_a_request_that_is_canceled_in_its_handshake_closes_its_connection():
    loop = asyncio.get_running_loop()
    with socket.create_server(("127.0.0.1", 0)) as hanging:
        hanging.setblocking(False)
        agent = exchange.Agent("node pve7", "", 1000, f"https://127.0.0.1:{hanging.getsockname()[1]}", tls=False)
        request = asyncio.create_task(agent.ask(("version",), str, deadline_seconds=60))
        connection, _ = await loop.sock_accept(hanging)
        with connection:
            assert await loop.sock_recv(connection, 1) == b"\x16"  # a record of the handshake
            request.cancel()
            await _read_until_closed(connection)
        await asyncio.wait([request])
