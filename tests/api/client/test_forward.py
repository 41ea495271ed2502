from __future__ import annotations

import asyncio
import gzip
import socket
import ssl
import time
from asyncio import StreamReader, StreamWriter
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from functools import partial
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest

from pathfleet.api.client import exchange, forward
from pathfleet.api.client.client import Client
from pathfleet.api.client.relay import Relay
from pathfleet.cluster.doctor import diagnosis
from pathfleet.cluster.store.tokens import Principal, Role, secret_for
from pathfleet.cluster.view.live import Live
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.listing import Answer
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node import NodeInfo
from pathfleet.core.storage import messages, tasks
from pathfleet.errors import PathfleetError, Unreachable
from pathfleet.features.history.api.other_nodes import recording_peers
from pathfleet.store import File
from pathfleet.system.process import certificates
from tests.api.site import LUN1, LUN2, SECRET, Site, Speech, answer, info, site
from tests.fakes import Memory, MemoryStore
from tests.patience import until
from tests.replies import group, map_, path

BAD = answer(map_(LUN2, group(path("sdc", "failed", "faulty"), path("sdd")), name="logs"))


class Identity:
    """A certificate for 127.0.0.1, created like that of an agent."""

    def __init__(self, certificate: Path, key: Path) -> None:
        self.settings: dict[str, Any] = {"api_certificate": str(certificate), "api_key": str(key)}
        self.fingerprint = certificates.fingerprint(certificate.read_text())
        self.context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        self.context.load_cert_chain(certificate, key)


@pytest.fixture(scope="module")
def identities(tmp_path_factory: pytest.TempPathFactory) -> list[Identity]:
    directory = tmp_path_factory.mktemp("identities")
    made = []
    for name in ("one", "other"):
        certificate, key = directory / f"{name}.crt", directory / f"{name}.key"
        asyncio.run(certificates.self_signed(certificate, key, ["127.0.0.1"]))
        made.append(Identity(certificate, key))
    return made


@asynccontextmanager
async def asked_of_a_for_b(identity: Identity, found: Answer = BAD, **of_b: Any) -> AsyncIterator[Site]:
    """Give the API of node a in a cluster with node b."""
    memory = Memory()
    await Speech(info=info(secret="secret-of-a")).say(memory, "a")
    async with site({"b": Speech()}, name="b", memory=memory, found=found, **identity.settings, **of_b) as b:
        said = info(api=f"https://{b.endpoint}", certificate=identity.fingerprint)
        await Speech(info=said).say(memory, "b")
        async with site(memory=memory, secret="secret-of-a") as a:
            await until(lambda: b.live.columns["a"].published.info)
            yield a


async def test_any_node_shows_the_maps_of_every_node(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        maps: Any = await here.data("/nodes/b/disks/multipath")
        assert [(each["wwid"], each["health"]) for each in maps] == [(LUN2, "degraded")]
        one: Any = await here.data(f"/nodes/b/disks/multipath/{LUN2}")
        assert one == maps[0]


async def test_an_error_of_the_other_node_is_forwarded(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0], Answer("not-responding", "it hangs", [])) as here:
        refused = await here.get("/nodes/b/disks/multipath")
        assert refused.status_code == 503
        assert refused.json()["errors"] == {"multipathd": "it hangs"}


async def test_a_node_without_an_io_history_gives_the_reason(identities) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        assert "io-sampling is off on b" in (await here.get("/nodes/b/multipath/io/history/day")).json()["message"]
        assert (await here.get("/nodes/c/multipath/io/history/day")).status_code == 404
        assert (await here.get("/nodes/b/multipath/io/history/week")).status_code == 400


async def test_a_missing_map_of_the_other_node_is_not_found(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        missing = await here.get(f"/nodes/b/disks/multipath/{LUN1}")
        assert missing.status_code == 404
        assert "node b has no map" in missing.json()["message"]


async def test_volumes_and_storage_status_are_forwarded(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        here.memory.files["storage.cfg"] = File(b"multipath: san\n\tcontent images\n", "1")
        volumes: Any = await here.data("/nodes/b/storage/san/content")
        assert [each["volid"] for each in volumes] == [f"san:{LUN2}"]
        status: Any = await here.data("/nodes/b/storage/san/status")
        assert status["active"] == 1


async def test_a_name_is_quoted_in_the_path(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        for name in ("..%2f..", "%3Fx=1", "x%0d%0ay", "%C3%A4"):
            assert (await here.get(f"/nodes/b/disks/multipath/{name}")).status_code == 404


async def test_a_forwarded_request_is_not_forwarded_again(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0]) as here:
        # as if node c had been told that node b is here
        here.client.headers["authorization"] = f"PathfleetNode a:{secret_for('a', 'secret-of-a')}"
        refused = await here.get("/nodes/b/disks/multipath")
        assert refused.status_code == 503
        assert "this is node a, not b" in refused.json()["message"]
        assert (await here.get("/nodes/a/disks/multipath")).status_code == 200


#: What a peer does with a connection.
Behaviour = Callable[[StreamReader, StreamWriter], Awaitable[None]]


class Peer:
    """A fake API of node b. `heard` has the received data without encryption."""

    def __init__(self, behaviour: Behaviour) -> None:
        self.heard = b""
        self.connections = 0
        self._behaviour = behaviour
        self._writers: list[StreamWriter] = []

    def hang_up(self) -> None:
        for writer in self._writers:
            writer.close()

    async def serve(self, reader: StreamReader, writer: StreamWriter) -> None:
        self.connections += 1
        self._writers.append(writer)
        try:
            self.heard += await reader.readuntil(b"\r\n\r\n")
            await self._behaviour(reader, writer)
        except (OSError, asyncio.IncompleteReadError):
            pass
        finally:
            writer.close()


def says(status: str, body: bytes, *headers: str) -> Behaviour:
    head = "\r\n".join([f"HTTP/1.1 {status}", f"Content-Length: {len(body)}", *headers, "", ""]).encode()

    async def behave(_: StreamReader, writer: StreamWriter) -> None:
        writer.write(head + body)
        await writer.drain()

    return behave


async def hangs(reader: StreamReader, _: StreamWriter) -> None:
    await reader.read()


async def trickles(_: StreamReader, writer: StreamWriter) -> None:
    writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n")
    while True:
        writer.write(b" ")
        await writer.drain()
        await asyncio.sleep(0.01)


async def never_ends(_: StreamReader, writer: StreamWriter) -> None:
    writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
    while True:
        writer.write(b" " * 65536)
        await writer.drain()
        await asyncio.sleep(0)  # under TLS, `drain` neither waits nor fails until the loop has handled a reset


@asynccontextmanager
async def peer(
    behaviour: Behaviour,
    identity: Identity,
    fingerprint: str | None,
    scheme: str = "https",
    *,
    deadline_seconds: float = 5.0,
) -> AsyncIterator[tuple[Site, Peer]]:
    """Give the API of node a and a fake one of node b."""
    there = Peer(behaviour)
    tls = identity.context if scheme == "https" else None
    server = await asyncio.start_server(there.serve, "127.0.0.1", 0, ssl=tls)
    async with server:
        port = server.sockets[0].getsockname()[1]
        said = info(api=f"{scheme}://127.0.0.1:{port}", certificate=fingerprint)
        async with site({"b": Speech(info=said)}, deadline_seconds=deadline_seconds) as here:
            yield here, there


async def test_a_server_with_another_certificate_gets_no_secret(identities: list[Identity]) -> None:
    one, other = identities
    async with peer(says("200 OK", b'{"data":[]}'), one, other.fingerprint) as (here, there):
        refused = await here.get("/nodes/b/disks/multipath")
        assert refused.status_code == 503
        assert "differs from the published one" in refused.json()["message"]
        assert there.heard == b""


async def test_a_fingerprint_can_have_capital_letters(identities: list[Identity]) -> None:
    one = identities[0]
    async with peer(says("200 OK", b'{"data":[]}'), one, one.fingerprint.upper()) as (here, there):
        assert await here.data("/nodes/b/disks/multipath") == []
        assert f"authorization: pathfleetnode a:{secret_for('b', SECRET)}\r\n".encode() in there.heard.lower()


async def test_a_secret_is_valid_for_one_pair_of_nodes(identities: list[Identity]) -> None:
    async with peer(says("200 OK", b'{"data":[]}'), identities[0], None, scheme="http") as (here, there):
        assert await here.data("/nodes/b/disks/multipath") == []
        (sent,) = [line for line in there.heard.decode().splitlines() if line.lower().startswith("authorization")]
        async with site({"a": Speech(info=info())}, name="c") as third:
            await until(lambda: third.live.columns["a"].published.info)
            refused = await third.client.get("/nodes", headers={"authorization": sent.partition(": ")[2]})
            assert refused.status_code == 401


async def test_a_node_without_a_fingerprint_gets_no_request(identities: list[Identity]) -> None:
    async with peer(says("200 OK", b'{"data":[]}'), identities[0], None) as (here, there):
        assert (await here.get("/nodes/b/disks/multipath")).status_code == 503
        assert there.connections == 0


async def test_on_loopback_a_node_needs_no_tls(identities: list[Identity]) -> None:
    async with peer(says("200 OK", b'{"data":[]}'), identities[0], None, scheme="http") as (here, _):
        assert await here.data("/nodes/b/disks/multipath") == []


GARBAGE = {
    "no JSON": says("200 OK", b"<html>"),
    "another shape": says("200 OK", b'{"data":{"maps":[]}}'),
    "no data": says("200 OK", b"{}"),
    "not UTF-8": says("200 OK", b'{"data":"\xff"}'),
    "an encoding that was not asked for": says("200 OK", b'{"data":[]}', "Content-Encoding: br"),
    "no gzip": says("200 OK", b'{"data":[]}', "Content-Encoding: gzip"),
    "data after gzip": says("200 OK", gzip.compress(b'{"data":[]}') + b" ", "Content-Encoding: gzip"),
    "too much in gzip": says("200 OK", gzip.compress(b'{"data":[]}' + b" " * 2**21), "Content-Encoding: gzip"),
    "a redirect": says("302 Found", b"{}", "Location: https://192.0.2.1/"),
    "an error without a shape": says("500 Oops", b"oops"),
    "an error of its own": says("500 Oops", b'{"message":"oops"}'),
    "more than there can be": never_ends,
    "very deep": says("200 OK", b'{"data":' + b"[" * 100_000),
}


@pytest.mark.parametrize("what", GARBAGE)
async def test_invalid_data_is_a_bad_gateway(
    what: str, identities: list[Identity], monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(forward, "ANSWER_LIMIT", 1024 * 1024)
    one = identities[0]
    async with peer(GARBAGE[what], one, one.fingerprint) as (here, _):
        assert (await here.get("/nodes/b/disks/multipath")).status_code == 502
        assert (await here.get("/nodes/a/disks/multipath")).status_code == 200


@pytest.mark.parametrize("behaviour", [hangs, trickles])
async def test_a_late_response_is_a_gateway_timeout(behaviour: Behaviour, identities: list[Identity]) -> None:
    one = identities[0]
    async with peer(behaviour, one, one.fingerprint, deadline_seconds=0.5) as (here, _):
        late = await here.get("/nodes/b/disks/multipath")
        assert late.status_code == 504
        assert "within 0.5 s" in late.json()["message"]
        assert "firewall" not in late.json()["message"]


SILENCE = "did not respond within 1.9 s"


@pytest.mark.parametrize(
    "route",
    [
        "/cluster/multipath/doctor",
        "/cluster/multipath/io",
        "/cluster/multipath/load",
        "/cluster/multipath/lookup?name=sdq",
        "/cluster/multipath/luns",
        "/cluster/multipath/report",
        "/nodes/b/doctor",
    ],
)
async def test_a_query_gives_up_a_silent_node_and_names_it(route: str, identities: list[Identity]) -> None:
    async with peer(hangs, identities[0], None, scheme="http") as (here, there):
        said = (await here.get(route)).text
        assert "node b at http://127.0.0.1" in said
        assert SILENCE in said
        assert there.heard.count(b"/version ") == 1


async def test_the_next_query_of_a_command_does_not_wait_again() -> None:
    with dropping() as port:
        async with site({"b": Speech(info=info(api=f"http://127.0.0.1:{port}"))}) as here:
            first = await here.get("/nodes/b/disks/multipath")
            assert "accepted no connection within 1.9 s; if the node is up, a firewall" in first.text
            with pytest.raises(Unreachable, match=r"1\.9 s"):  # the request itself would get 0.1 s
                await here.service.peers.ask("b", ("version",), object, deadline_seconds=0.1, skips_silent=True)


@pytest.mark.parametrize("task", [tasks.Rescan(LUN1), tasks.Openers(LUN1)], ids=["a change", "its check"])
async def test_a_task_waits_for_a_silent_node(task: tasks.Task[Any], identities: list[Identity]) -> None:
    async with peer(hangs, identities[0], None, scheme="http") as (here, there):

        def send() -> None:
            client = Client(here.settings.api_socket_file)
            client.post(("nodes", "b", "work"), object, messages.request(task))

        change = asyncio.create_task(asyncio.to_thread(send))
        await until(lambda: there.connections)
        assert SILENCE in (await here.get("/nodes/b/disks/multipath")).text
        assert not change.done()
        there.hang_up()
        with pytest.raises(PathfleetError, match="cannot reach node b"):
            await change


async def test_a_query_goes_to_the_next_holder_if_one_is_silent(identities: list[Identity]) -> None:
    async with (
        peer(hangs, identities[0], None, scheme="http") as (here, silent),
        peer(says("200 OK", b"status"), identities[0], None, scheme="http") as (other, _),
    ):

        async def published(name: str, *_: object) -> object:
            return {"silent": here, "working": other}[name].live.columns["b"].published.info

        holders: Any = SimpleNamespace(node="a", names=["silent", "working"], info=published)
        relay = Relay(holders, here.service.peers)
        for _ in range(2):
            assert await relay.get("/status", Principal("token", Role.AUDITOR)) == b"status"
        assert silent.heard.count(b"GET /status ") == 1


async def test_a_slow_node_is_not_silent(identities: list[Identity]) -> None:
    async with asked_of_a_for_b(identities[0], examine_seconds=exchange.SILENT_SECONDS + 0.5) as here:
        examining = asyncio.create_task(here.data("/cluster/multipath/doctor"))
        await asyncio.sleep(0.1)
        time.sleep(exchange.SILENT_SECONDS)  # noqa: ASYNC251 - the asking node is busy, too
        said: Any = await examining
    assert said["examined"] == ["a", "b"]


async def test_the_history_of_an_outdated_node_is_not_copied(identities: list[Identity], monkeypatch) -> None:
    monkeypatch.setattr("pathfleet.api.view.matrix.__version__", "0.7.0")
    async with asked_of_a_for_b(identities[0]) as here:
        sources = recording_peers(here.service.live, here.service.peers, "a", None)
        with pytest.raises(Unreachable, match="too old"):
            await sources["b"](0)


async def test_a_node_that_has_not_read_the_new_secret_is_unreachable(identities: list[Identity]) -> None:
    one = identities[0]
    async with peer(says("401 No", b'{"message":"who are you"}'), one, one.fingerprint) as (here, _):
        refused = await here.get("/nodes/b/disks/multipath")
        assert refused.status_code == 503
        assert "has not yet read this node's new secret" in refused.json()["message"]


async def _refused(said: NodeInfo, *, offline: bool = False) -> tuple[int, str]:
    memory = Memory()
    await Speech(info=said).say(memory, "b")
    if offline:
        memory.seen["b"] -= 60
    async with site(memory=memory) as here:
        refused = await here.get("/nodes/b/disks/multipath")
        return refused.status_code, refused.json()["message"]


async def test_a_node_is_not_absent_before_the_store_was_read() -> None:
    peers = forward.Peers(Live(MemoryStore("a", Memory())), "a", SECRET)
    with pytest.raises(Unreachable, match="still reading the cluster store"):
        await peers.ask("b", ("version",), str)


async def test_an_offline_node_gets_no_request() -> None:
    status, message = await _refused(info(api="https://127.0.0.1:1", certificate="00"), offline=True)
    assert status == 503
    assert "offline" in message


async def test_a_closed_port_is_unreachable() -> None:
    status, message = await _refused(info(api="https://127.0.0.1:1", certificate="00"))
    assert status == 503
    assert "cannot reach node b at https://127.0.0.1:1" in message
    assert "check that pathfleet-agent runs there; if it does, a firewall probably blocks port 1:" in message


@contextmanager
def dropping() -> Iterator[int]:
    """Give a port that ignores connections as a firewall does, because its backlog is full."""
    with socket.create_server(("127.0.0.1", 0), backlog=0) as server, socket.create_connection(server.getsockname()):
        yield server.getsockname()[1]


@pytest.mark.parametrize(
    ("on_proxmox", "other", "rule"),
    [
        (True, "127.0.0.9", "--type in --action ACCEPT --proto tcp --dport PORT --source 127.0.0.0/24 --enable 1`"),
        (True, "127.0.3.9", "--dport PORT --source 127.0.0.0/22 "),
        (True, "127.9.0.1", "--dport PORT --source NETWORK_OF_THE_NODES "),
        (
            False,
            "127.0.0.9",
            "=PORT/tcp && firewall-cmd --permanent --add-port=PORT/tcp` or `ufw allow PORT/tcp` there",
        ),
    ],
)
async def test_a_dropped_connection_names_the_rule(other: str, rule: str, *, on_proxmox: bool) -> None:
    with dropping() as port:
        nodes = {"b": "127.0.0.1", "c": other}
        said = {name: Speech(info=info(api=f"https://{ip}:{port}", certificate="00")) for name, ip in nodes.items()}
        async with site(said, deadline_seconds=0.3) as here:
            here.store.is_proxmox = on_proxmox
            await here.live.refresh()
            late = await here.get("/nodes/b/disks/multipath")
            unexamined = await diagnosis.of_cluster(here.store, partial(_facts, here), time.time, here.live)
    assert late.status_code == 504
    assert (
        f"accepted no connection within 0.3 s; if the node is up, a firewall probably blocks port {port}" in late.text
    )
    assert rule.replace("PORT", str(port)) in late.json()["message"]
    assert [each.why for each in unexamined.unexamined if each.node == "b"] == [late.json()["message"]]


async def _facts(here: Site, node: str) -> NodeFacts:
    if node != "b":
        return NodeFacts(node, int(time.time()), Daemon.RUNNING)
    return await here.service.peers.ask(node, ("nodes", node, "doctor", "facts"), NodeFacts)


async def test_a_node_without_an_api_is_unreachable() -> None:
    status, message = await _refused(info())
    assert status == 503
    assert "no API address" in message


async def test_a_secret_needs_tls_beyond_loopback() -> None:
    for api in ("http://192.0.2.1:8440", "http://localhost:8440", "ftp://192.0.2.1:8440"):
        status, message = await _refused(info(api=api))
        assert status == 503
        assert "must use https" in message


@pytest.mark.parametrize(
    "api",
    [
        "https://192.0.2.1:8440/else",
        "https://192.0.2.1:8440?x",
        "https://user@192.0.2.1:8440",
        "https://192.0.2.1",
        "https://[::1",
        "https://192.0.2.1:99999",
        "https://a\nb:8440",
        "8440",
        "x" * 100_000,
    ],
)
async def test_an_invalid_published_address_is_an_error(api: str) -> None:
    status, message = await _refused(info(api=api[:20_000], certificate="00"))
    assert status == 502
    assert len(message) < 300
