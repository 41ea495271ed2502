"""Errors as other releases of etcd send them (api/v3rpc/rpctypes/error.go), and requests that must not be repeated."""

import asyncio
import json
import re
from contextlib import asynccontextmanager, closing

import pytest

from pathfleet.core.wire.etcd.upkeep import Server
from pathfleet.errors import StoreUnavailable
from pathfleet.store import open_store
from pathfleet.store.etcd.admin import Admin
from pathfleet.store.etcd.errors import StaleToken, refusal
from pathfleet.store.etcd.url import parse
from tests.store.etcd_servers import EtcdServers
from tests.store.needs import require_etcd

pytestmark = pytest.mark.system


@asynccontextmanager
async def refusing(status, code, message):
    """Give the endpoint of a member that refuses everything, and its requests."""
    requests, body = [], json.dumps({"code": code, "message": message})

    async def refuse(reader, writer):
        with closing(writer):
            requests.append(head := await reader.readuntil(b"\r\n\r\n"))
            await reader.readexactly(int(re.search(rb"Content-Length: (\d+)", head)[1]))
            writer.write(f"HTTP/1.0 {status} No\r\n\r\n{body}".encode())

    async with await asyncio.start_server(refuse, "127.0.0.1", 0) as server:
        yield f"127.0.0.1:{server.sockets[0].getsockname()[1]}", requests


@pytest.mark.parametrize("why", ["rpc not supported for learner", "not capable"])
async def test_the_next_member_is_asked_if_only_the_first_cannot_serve(tmp_path, why):
    require_etcd()
    with closing(EtcdServers(tmp_path / "etcd", 1)) as servers:
        async with (
            refusing(400, 9, f"etcdserver: {why}") as (first, requests),
            open_store(f"etcd://{first},{servers.endpoints[0]}/x") as store,
        ):
            assert await store.read("file") is None
            assert requests


async def test_a_defragmentation_that_fails_is_not_repeated():
    async with (
        refusing(500, 2, "write db.tmp.1: no space left on device") as (endpoint, requests),
        Admin(parse(f"etcd://{endpoint}/x")) as admin,
    ):
        with pytest.raises(StoreUnavailable, match="no space left"):
            await asyncio.wait_for(admin.defragment(Server("1", endpoint=endpoint)), 10)
    assert len(requests) == 1


@pytest.mark.parametrize("name", ["grpc_code", "code"], ids=["3.5", "3.6"])
def test_the_nested_error_of_a_lease_renewal_is_read(name):
    def read(code, message):
        return refusal(
            parse("etcd://127.0.0.1:1/x"), 401, json.dumps({"error": {name: code, "message": message}}).encode()
        )

    assert isinstance(read(16, "etcdserver: invalid auth token"), StaleToken)
    assert "has no permission" in str(read(7, "etcdserver: permission denied"))
    assert str(read(14, "etcdserver: no leader")) == "'etcdserver: no leader'"
