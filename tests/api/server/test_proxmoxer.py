"""proxmoxer, a client for Proxmox VE, works with the API."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterator
from contextlib import asynccontextmanager
from pathlib import Path
from typing import Any

import pytest
from proxmoxer import ProxmoxAPI, ResourceException  # type: ignore[import-untyped] # it has no types

from pathfleet import __version__
from pathfleet.cluster.store.tokens import Role
from pathfleet.store import Member, Members
from pathfleet.system.process import certificates
from tests.api.site import LUN1, LUN2, Speech, site
from tests.fakes import MemoryStore


@asynccontextmanager
async def proxmoxer(directory: Path) -> AsyncIterator[Any]:
    """Give proxmoxer's API object for a node with TLS and a token."""
    certificate, key = directory / "crt", directory / "key"
    await certificates.self_signed(certificate, key, ["127.0.0.1"])
    said = {"a": Speech({LUN1: ("optimal", 2, 2)}), "b": Speech({LUN1: ("failed", 0, 2)})}
    async with site(said, api_certificate=str(certificate), api_key=str(key)) as here:
        yield ProxmoxAPI(
            here.endpoint.host,
            port=here.endpoint.port,
            user="root@pam",
            token_name="auditor-a",
            token_value=here.tokens[Role.AUDITOR],
            verify_ssl=str(certificate),
            timeout=30,
        )


async def test_proxmoxer_reads_the_cluster_with_a_token(tmp_path: Path) -> None:
    async with proxmoxer(tmp_path) as api:
        assert (await asyncio.to_thread(api.version.get))["version"] == __version__
        kinds = [entry["type"] for entry in await asyncio.to_thread(api.cluster.status.get)]
        assert kinds == ["cluster", "node", "node"]
        status = await asyncio.to_thread(api.cluster.multipath.status.get)
        assert status["luns"][0]["cluster-state"] == "failed"
        problems = await asyncio.to_thread(api.cluster.multipath.status.get, problems=1, node="a")
        assert problems["luns"] == []


async def test_proxmoxer_reads_the_members(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    nodes = {"a": Member(online=True, number=1, address="10.0.0.1"), "b": Member(online=False, number=2)}

    async def members(_: MemoryStore) -> Members:
        return Members(nodes, name="prod")

    monkeypatch.setattr(MemoryStore, "members", members)
    async with proxmoxer(tmp_path) as api:
        cluster, *told = await asyncio.to_thread(api.cluster.status.get)
    assert (cluster["name"], cluster["quorate"], type(cluster["quorate"])) == ("prod", 1, int)
    assert [(each["nodeid"], each["ip"], each["online"], each["local"]) for each in told] == [
        (1, "10.0.0.1", 1, 1),
        (2, None, 0, 0),
    ]
    assert {type(each[key]) for each in told for key in ("online", "local")} == {int}


async def test_responses_have_no_booleans(tmp_path: Path) -> None:
    async with proxmoxer(tmp_path) as api:
        for path in ("nodes", "cluster/multipath/properties", "cluster/multipath/status", "nodes/a/disks/multipath"):
            assert not {*_types(await asyncio.to_thread(api(path).get))} & {bool}


def _types(found: Any) -> Iterator[type]:
    yield type(found)
    for each in found.values() if isinstance(found, dict) else found if isinstance(found, list) else ():
        yield from _types(each)


async def test_proxmoxer_reads_the_paths_of_a_node(tmp_path: Path) -> None:
    async with proxmoxer(tmp_path) as api:
        maps = await asyncio.to_thread(api.nodes("a").disks.multipath.get)
        assert [each["alias"] for each in maps] == ["db"]
        one = await asyncio.to_thread(api.nodes("a").disks.multipath(LUN1).get)
        assert one == maps[0]


async def test_proxmoxer_shows_the_reason_of_an_error(tmp_path: Path) -> None:
    async with proxmoxer(tmp_path) as api:
        with pytest.raises(ResourceException) as caught:
            await asyncio.to_thread(api.nodes("a").disks.multipath(LUN2).get)
        assert caught.value.status_code == 404
