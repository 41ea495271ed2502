from __future__ import annotations

import asyncio
import base64
import json
import os
import shutil
import socket
import ssl
import subprocess
import time
from collections.abc import Iterator
from pathlib import Path

import msgspec
import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.core.text.plan import Dangerous
from pathfleet.errors import SettingsError, StoreError
from pathfleet.features.etcd_setup import join, leave
from pathfleet.features.etcd_setup.join_token import Token
from pathfleet.store import open_store
from pathfleet.store.etcd.messages import Nothing
from tests.features.etcd_setup.nodes import Node

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(
        not (shutil.which("etcd") and shutil.which("openssl")), reason="needs etcd: apt install etcd-server openssl"
    ),
]


def say(_: str) -> None:
    """Ignore the progress."""


@pytest.fixture
def nodes(tmp_path: Path) -> Iterator[list[Node]]:
    made = [Node(tmp_path, name, number) for number, name in enumerate(("a", "b", "c"), 11)]
    yield made
    for node in made:
        node.end()


async def _init(node: Node) -> None:
    await join.init(node.machine, node.name, node.address, say, Consent())


async def _token(node: Node, new: Node) -> Token:
    return Token.parse((await join.token(node.machine, new.name, new.address, say, Consent())).text())


async def _let_in(node: Node, new: Node) -> None:
    await join.join(new.machine, new.name, await _token(node, new), say, Consent())


def _url(node: Node) -> str:
    record = node.machine.record()
    assert record is not None
    return node.machine.store_url(record.endpoints)


async def test_three_nodes_join_and_one_leaves(nodes: list[Node]) -> None:
    a, b, c = nodes
    await _init(a)
    await _let_in(a, b)
    await _let_in(a, c)
    seen = await join.members(b.machine)
    assert sorted((member.name, member.state, member.healthy) for member in seen) == [
        ("a", "started", True), ("b", "started", True), ("c", "started", True)
    ]  # fmt: skip
    assert [member.leader for member in seen].count(True) == 1
    for node in nodes:
        async with open_store(_url(node), node=node.name) as store:
            await store.put("multipath", node.name.encode())
    for node in nodes:
        async with open_store(_url(node)) as store:
            assert {name: values["multipath"] for name, values in (await store.all_values()).items()} == {
                "a": b"a", "b": b"b", "c": b"c"
            }  # fmt: skip
    kept = await leave.leave(c.machine, say, Consent())
    assert not c.runs
    assert c.asked[-2:] == ["systemctl disable --now etcd", "systemctl daemon-reload"]
    assert [".left-" in path.name and path.is_dir() for path in kept] == [True, True]
    assert [member.name for member in await join.members(a.machine)] == ["a", "b"]
    await _let_in(a, c)
    assert len(await join.members(c.machine)) == 3


async def test_an_unused_token_does_not_affect_the_cluster(nodes: list[Node]) -> None:
    a, b, c = nodes
    await _init(a)
    first = await _token(a, b)
    assert len(first.text()) < 4096  # what a terminal takes as one line, termios(3)
    async with open_store(_url(a), node="a") as store:
        await store.put("multipath", b"x")
    assert [member.state for member in await join.members(a.machine)].count("unstarted") == 1
    with pytest.raises(StoreError, match=r"has not joined yet.*cluster leave"):
        await _token(a, c)
    second = await _token(a, b)
    with pytest.raises(SettingsError, match="no longer valid"):
        await join.join(b.machine, "b", first, say, Consent())
    await join.join(b.machine, "b", second, say, Consent())
    assert len(await join.members(b.machine)) == 2


async def test_init_can_be_tried_again_after_a_failure(nodes: list[Node]) -> None:
    a = nodes[0]
    a.environment.parent.mkdir()
    a.environment.write_text("## comments only\n")
    a.breaks = True
    with pytest.raises(StoreError, match="broken for the test"):
        await _init(a)
    assert a.machine.record() is None
    authority = a.machine.authority.certificate.read_bytes()
    a.breaks = False
    await _init(a)
    assert a.machine.authority.certificate.read_bytes() == authority
    assert (await join.members(a.machine))[0].healthy
    await leave.leave(a.machine, (said := []).append, Consent(force=True))
    assert said == ["a is the last member, so the cluster ends"]
    assert a.environment.read_text() == "## comments only\n"


async def test_join_can_be_tried_again_with_the_same_token(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    token = await _token(a, b)
    b.breaks = True
    with pytest.raises(StoreError, match="broken for the test"):
        await join.join(b.machine, "b", token, say, Consent())
    b.breaks = False
    await join.join(b.machine, "b", token, say, Consent())
    assert {member.healthy for member in await join.members(b.machine)} == {True}


async def test_join_can_be_tried_again_after_etcd_had_joined(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    token = await _token(a, b)
    await join.join(b.machine, "b", token, say, Consent())
    (b.machine.directory / "node.json").unlink()
    with pytest.raises(StoreError, match="may need its vote"):
        await _init(b)
    await join.join(b.machine, "b", msgspec.structs.replace(token, expires=1), say, Consent())
    assert "systemctl disable --now etcd" not in b.asked
    assert len(await join.members(b.machine)) == 2


async def test_join_after_a_failed_init_removes_its_authority(nodes: list[Node]) -> None:
    a, b, c = nodes
    await _init(a)
    b.breaks = True
    with pytest.raises(StoreError, match="broken for the test"):
        await _init(b)
    b.breaks = False
    await _let_in(a, b)
    with pytest.raises(StoreError, match=r"ca\.key is missing"):
        await _token(b, c)
    shutil.copy(a.machine.authority.key, b.machine.authority.key)
    await _let_in(b, c)
    assert len(await join.members(c.machine)) == 3


async def test_a_repeated_request_adds_the_same_learner(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    cluster, peer = a.machine.cluster(a.machine.member()), f"https://{b.address}:2380"
    assert (await cluster.add(peer)).ident == (await cluster.add(peer)).ident


async def test_a_client_whose_promotion_was_interrupted_leaves_as_a_member_even_of_a_full_etcd(nodes) -> None:
    a, b, _ = nodes
    await _init(a)
    token = await join.token(a.machine, "b", b.address, say, Consent(), client=True)
    client = await join.join(b.machine, "b", token, say, Consent())
    member = await join.promote(b.machine, say, Consent())
    b.machine.remember(client)
    alarm = {"action": "ACTIVATE", "memberID": member.ident, "alarm": "NOSPACE"}
    await a.machine.cluster(a.machine.member())._ask("maintenance/alarm", alarm, Nothing)
    await leave.leave(b.machine, say, Consent())
    assert not b.runs
    assert [found.name for found in await join.members(a.machine)] == ["a"]


async def test_a_member_cannot_join_again(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    with pytest.raises(StoreError, match=r"is already a member \(a at "):
        await _init(a)
    token = await _token(a, b)
    await join.join(b.machine, "b", token, say, Consent())
    with pytest.raises(StoreError, match="is already a member"):
        await join.join(b.machine, "b", token, say, Consent())
    assert await join.token(a.machine, "b", b.address, say, Consent()) is None
    with pytest.raises(StoreError, match=r"is already a member \(b\)"):
        await join.token(a.machine, "other", b.address, say, Consent())


async def test_a_member_that_the_quorum_needs_does_not_leave(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    with pytest.raises(Dangerous, match="is the last member"):
        await leave.leave(a.machine, say, Consent())
    await _let_in(a, b)
    b.end()
    with pytest.raises(Dangerous, match=r"without a the cluster has no quorum \(0 of the other 1"):
        await leave.leave(a.machine, say, Consent())
    assert a.machine.record() is not None
    assert a.runs
    said: list[str] = []
    await leave.leave(a.machine, said.append, Consent(force=True))
    assert "run on another member: pathfleet cluster leave a" in said[-1]
    assert not a.runs


async def test_another_member_removes_a_dead_node(nodes: list[Node]) -> None:
    a, b, c = nodes
    await _init(a)
    await _let_in(a, b)
    await _let_in(a, c)
    with pytest.raises(StoreError, match="a is this node"):
        await leave.expel(a.machine, "a", say, Consent(force=True))
    with pytest.raises(Dangerous, match="c is running"):
        await leave.expel(a.machine, "c", say, Consent())
    c.end()
    assert {m.name: m.healthy for m in await join.members(a.machine)} == {"a": True, "b": True, "c": False}
    await leave.expel(a.machine, "c", (said := []).append, consent := Consent())
    assert ["cluster promote" in consent.plan.warnings[0], "store forget c" in said[1]] == [True, True]
    assert len(await join.members(a.machine)) == 2
    await leave.expel(a.machine, "c", say, consent)
    assert "no member 'c'; members: " in consent.plan.no_change


async def test_etcd_rejects_unknown_certificates(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    assert _without_certificate(a) == b""
    await _init(b)
    theirs = await join.token(b.machine, "x", a.address.rpartition(".")[0] + ".44", say, Consent())
    record = a.machine.record()
    assert record is not None
    wrong = msgspec.structs.replace(theirs, endpoints=record.endpoints, address=theirs.address)
    x = Node(a.directory, "x", 44)
    with pytest.raises(StoreError, match="TLS"):
        await join.join(x.machine, "x", wrong, say, Consent())
    assert not (x.machine.directory / "ca.crt").exists()


def _without_certificate(node: Node) -> bytes:
    """Return etcd's response to a client without a certificate."""
    context = ssl.create_default_context(cafile=str(node.machine.authority.certificate))
    try:
        with (
            socket.create_connection((node.address, 2379), 5) as plain,
            context.wrap_socket(plain, server_hostname=node.address) as stranger,
        ):
            stranger.sendall(b"GET /health HTTP/1.0\r\n\r\n")
            return stranger.recv(1)
    except (ssl.SSLError, ConnectionError):
        return b""


async def test_keys_are_private_to_their_users(nodes: list[Node]) -> None:
    a = nodes[0]
    await _init(a)
    for name in ("ca.key", "node.key", "store.key"):
        assert (a.machine.directory / name).stat().st_mode & 0o777 == 0o600
    if os.geteuid() == 0:
        assert (a.machine.directory / "store.key").stat().st_uid != 0
    assert sorted(path.name for path in a.machine.directory.iterdir()) == [
        "ca.crt", "ca.key", "node.crt", "node.json", "node.key", "store.key"
    ]  # fmt: skip
    said = subprocess.run(
        ["openssl", "x509", "-noout", "-text", "-in", str(a.machine.directory / "node.crt")],
        check=True, capture_output=True, text=True,
    ).stdout  # fmt: skip
    assert f"DNS:a, IP Address:{a.address}, IP Address:127.0.0.1" in said
    assert "TLS Web Server Authentication, TLS Web Client Authentication" in said


@pytest.fixture
def token(tmp_path: Path) -> Token:
    address = Node(tmp_path, "t", 11).address
    return Token(
        "b", address, "17", ("127.0.0.1:1",), int(time.time()) + join.TOKEN_SECONDS, "no certificate", "none", "none"
    )


async def test_a_token_for_another_node_is_rejected(nodes: list[Node], token: Token) -> None:
    with pytest.raises(SettingsError, match="for node 'b', but this is 'c'"):
        await join.join(nodes[2].machine, "c", token, say, Consent())


async def test_an_expired_token_is_an_error_with_a_remedy(nodes: list[Node], token: Token) -> None:
    old = msgspec.structs.replace(token, expires=1)
    with pytest.raises(SettingsError, match=r"expired.*pathfleet cluster token b 127"):
        await join.join(nodes[1].machine, "b", old, say, Consent())


async def test_a_member_whose_clock_is_far_behind_is_told_so_before_it_joins(nodes: list[Node], token: Token) -> None:
    early = msgspec.structs.replace(token, expires=token.expires + 630)
    with pytest.raises(SettingsError, match=r"clock is at least 10 min behind.*synchronize"):
        await join.join(nodes[1].machine, "b", early, say, Consent())


async def test_a_node_whose_clock_is_a_little_behind_waits_for_its_certificates(
    nodes: list[Node], token: Token
) -> None:
    early = msgspec.structs.replace(token, expires=token.expires + 2)
    with pytest.raises(StoreError, match="damaged or do not match"):
        await join.join(nodes[1].machine, "b", early, say, Consent())
    assert time.time() >= early.expires - join.TOKEN_SECONDS


async def test_a_damaged_certificate_changes_nothing(nodes: list[Node], token: Token) -> None:
    with pytest.raises(StoreError, match="damaged or do not match"):
        await join.join(nodes[1].machine, "b", token, say, Consent())
    assert not nodes[1].machine.directory.exists()
    assert nodes[1].asked == []


@pytest.mark.parametrize(
    "text",
    ["", "-", "garbage", "é", "A" * 70_000, base64.urlsafe_b64encode(json.dumps({"node": "a"}).encode()).decode()],
)
def test_an_invalid_token_is_an_error(text: str) -> None:
    with pytest.raises(SettingsError, match="token is incomplete"):
        Token.parse(text)


def test_an_incomplete_token_is_an_error(token: Token) -> None:
    assert Token.parse(f" {token.text()}\n") == token
    with pytest.raises(SettingsError, match="token is incomplete"):
        Token.parse(token.text()[:-20])


@pytest.mark.parametrize("missing", ["openssl", "etcd"])
async def test_a_missing_program_is_named_with_its_package(
    nodes: list[Node], tmp_path: Path, monkeypatch: pytest.MonkeyPatch, missing: str
) -> None:
    other = "etcd" if missing == "openssl" else "openssl"
    found = shutil.which(other)
    assert found is not None
    (tmp_path / "bin").mkdir()
    (tmp_path / "bin" / other).symlink_to(found)
    monkeypatch.setenv("PATH", str(tmp_path / "bin"))
    with pytest.raises(StoreError, match=f"program `{missing}` is missing; apt install"):
        await _init(nodes[0])
    assert not nodes[0].machine.directory.exists()


async def test_proxmox_ve_needs_no_etcd_cluster(nodes: list[Node]) -> None:
    (nodes[0].directory / "pve").mkdir()
    with pytest.raises(StoreError, match="Proxmox VE has its own cluster store"):
        await _init(nodes[0])


async def test_an_existing_etcd_configuration_is_not_changed(nodes: list[Node]) -> None:
    nodes[0].environment.parent.mkdir()
    nodes[0].environment.write_text("ETCD_NAME=theirs\n")
    with pytest.raises(StoreError, match="configures another etcd"):
        await _init(nodes[0])
    assert nodes[0].environment.read_text() == "ETCD_NAME=theirs\n"
    assert nodes[0].asked == []


@pytest.mark.parametrize("name", ["default", '"default"'], ids=["RHEL", "SLES"])
async def test_the_defaults_of_the_package_are_replaced_unless_etcd_has_data_for_them(nodes, name):
    node, defaults = nodes[0], f'# [member]\nETCD_NAME={name}\nETCD_DATA_DIR="/var/lib/etcd/default.etcd"\n'
    node.environment.parent.mkdir()
    node.environment.write_text(defaults)
    data = node.machine.service.data_root / "default.etcd"
    data.mkdir(parents=True)
    with pytest.raises(StoreError, match="configures another etcd"):
        await _init(node)
    data.rmdir()
    await _init(node)
    assert 'ETCD_NAME="a"' in node.environment.read_text()
    node.machine.service.unconfigure()
    assert node.environment.read_text() == defaults


@pytest.mark.parametrize("address", ["", "host", "0.0.0.0", "::", "192.0.2.1", "224.0.0.1", "127.0.0.1\n"])
async def test_an_address_must_be_this_nodes(nodes: list[Node], address: str) -> None:
    with pytest.raises(SettingsError, match="address"):
        await join.init(nodes[0].machine, "a", address, say, Consent())


@pytest.mark.parametrize("name", ["", "a,b=c", "a b", "-a", "a\n", "x" * 64, "$(id)", 'a"'])
async def test_an_invalid_node_name_is_rejected(nodes: list[Node], name: str) -> None:
    with pytest.raises(SettingsError, match="use up to 63 letters"):
        await join.init(nodes[0].machine, name, nodes[0].address, say, Consent())


async def test_an_invalid_member_name_in_etcd_is_an_error(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    token = await _token(a, b)
    a.end()
    text = a.environment.read_text()
    a.environment.write_text(text.replace('NAME="a"', "NAME='a\"$(id)'"))
    a.start()
    with pytest.raises(StoreError, match="invalid value"):
        await join.join(b.machine, "b", token, say, Consent())
    assert not b.environment.exists()


async def test_a_closed_port_for_members_is_named_before_anything_changes(nodes: list[Node]) -> None:
    a, b, _ = nodes
    await _init(a)
    token = await _token(a, b)
    cluster, ident = a.machine.cluster(a.machine.member()), a.machine.member().ident
    await cluster._ask("cluster/member/update", {"ID": ident, "peerURLs": [f"https://{a.address}:1"]}, Nothing)
    with pytest.raises(StoreError, match=rf"{a.address}:1: Connection refused; open the TCP ports 2379 and 2380"):
        await join.join(b.machine, "b", token, say, Consent())
    assert not b.environment.exists()


async def test_an_unavailable_cluster_is_an_error(nodes: list[Node]) -> None:
    await _init(nodes[0])
    nodes[0].end()
    with pytest.raises(StoreError, match="no connection"):
        await join.members(nodes[0].machine)


async def test_simultaneous_commands_leave_a_valid_member(nodes: list[Node]) -> None:
    a, b, c = nodes
    await _init(a)
    done = await asyncio.gather(_token(a, b), _token(a, c), return_exceptions=True)
    assert sum(isinstance(one, Token) for one in done) == 1
    assert sum(isinstance(one, StoreError) for one in done) == 1


async def test_further_nodes_join_as_clients_and_change_their_role(nodes, monkeypatch):
    a, b, c = nodes
    monkeypatch.setattr(join, "VOTERS", 1)
    await _init(a)
    await asyncio.gather(_let_in(a, b), _let_in(a, c))
    assert (b.asked, c.asked) == ([], [])
    async with open_store(_url(c), node="c") as store:
        await store.put("multipath", b"x")
        assert await store.voters() == 1
    with pytest.raises(Dangerous, match="a is the last member"):
        await leave.demote(a.machine, say, Consent())

    monkeypatch.setattr(join, "MOST_VOTERS", 1)
    with pytest.raises(Dangerous, match="slows down writes"):
        await join.promote(b.machine, say, Consent())
    b.breaks = True
    with pytest.raises(StoreError, match="broken for the test"):
        await join.promote(b.machine, say, Consent(force=True))
    b.breaks = False
    await join.promote(b.machine, say, Consent(force=True))
    await join.refresh(c.machine)
    assert (await leave.demote(a.machine, say, Consent())).endpoints == (f"{b.address}:2379",)
    assert not a.runs
    assert not a.environment.exists()
    for node in nodes:
        async with open_store(_url(node)) as store:
            assert await store.values("c") == {"multipath": b"x"}

    await leave.leave(c.machine, say, Consent())
    assert (c.machine.record(), c.asked) == (None, [])
    await _let_in(a, c)
    assert [member.name for member in await join.members(c.machine)] == ["b"]


def test_settings_of_an_earlier_release_get_limits_and_keep_edits(nodes):
    file, service = nodes[0].environment, nodes[0].machine.service
    file.parent.mkdir()
    head = '# Written by `pathfleet cluster`\nETCD_NAME="a"\nETCD_AUTO_COMPACTION_MODE="periodic"\n'
    for before, after in (("1h", "5m"), ("20m", "20m")):
        file.write_text(f'{head}ETCD_AUTO_COMPACTION_RETENTION="{before}"\n')
        assert [service.update(), service.update()] == [True, False]
        assert file.read_text() == f'{head}ETCD_AUTO_COMPACTION_RETENTION="{after}"\nETCD_SNAPSHOT_COUNT="1000"\n'
