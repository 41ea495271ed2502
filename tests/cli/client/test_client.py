from __future__ import annotations

import asyncio
import os
from pathlib import Path

import pytest

from pathfleet.api.client.client import Client
from pathfleet.errors import Malformed, PathfleetError, Unreachable
from tests.cli.api import answering


async def test_the_data_of_a_response_is_returned(tmp_path: Path) -> None:
    async with answering(tmp_path / "api", b'{"data":["a","b"]}') as asked:
        assert await asyncio.to_thread(Client(tmp_path / "api").get, ("nodes", "n 1/x", "disks"), list[str]) == [
            "a",
            "b",
        ]
    assert asked == ["GET /api2/json/nodes/n%201%2Fx/disks HTTP/1.1"]


async def test_an_error_has_the_message_of_the_agent(tmp_path: Path) -> None:
    body = b'{"data":null,"message":"the maps of node b are not known","errors":{"multipathd":"it hangs"}}'
    async with answering(tmp_path / "api", body, status=503):
        with pytest.raises(PathfleetError, match="the maps of node b are not known: it hangs"):
            await asyncio.to_thread(Client(tmp_path / "api").get, ("version",), dict[str, str])


@pytest.mark.parametrize("status", [200, 404])
@pytest.mark.parametrize("body", [b"", b"<html>", b'{"data":7}', b"[" * 10_000, b"\xff", b'{"message":7}'])
async def test_an_invalid_response_is_an_error(tmp_path: Path, body: bytes, status: int) -> None:
    async with answering(tmp_path / "api", body, status=status):
        with pytest.raises((Malformed, PathfleetError)) as raised:
            await asyncio.to_thread(Client(tmp_path / "api").get, ("version",), list[str])
    assert str(tmp_path / "api") in str(raised.value)


async def test_a_missing_agent_is_reported_with_its_socket(tmp_path: Path) -> None:
    with pytest.raises(Unreachable, match=r"cannot reach the agent at .*api.*systemctl start pathfleet-agent"):
        await asyncio.to_thread(Client(tmp_path / "api").get, ("version",), list[str])


@pytest.mark.skipif(os.geteuid() != 0, reason="only root can change its user")
async def test_a_user_without_access_to_the_socket_is_told_to_use_root(tmp_path: Path) -> None:
    async with answering(tmp_path / "api", b""):
        os.seteuid(65534)  # the directory of the test is root's alone
        try:
            with pytest.raises(Unreachable, match=r": Permission denied; run this as root"):
                await asyncio.to_thread(Client(tmp_path / "api").get, ("version",), list[str])
        finally:
            os.seteuid(0)


async def test_an_agent_that_hangs_has_a_deadline(tmp_path: Path) -> None:
    async with answering(tmp_path / "api", b"", hangs=True):
        with pytest.raises(Unreachable, match=r"did not respond within 0\.2 s"):
            await asyncio.to_thread(Client(tmp_path / "api", deadline_seconds=0.2).get, ("version",), list[str])


async def test_a_head_that_trickles_in_has_the_same_deadline(tmp_path: Path) -> None:
    closed = asyncio.Event()

    async def serve(_: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"HTTP/1.1 200 ")
        while not writer.is_closing():
            writer.write(b"x")
            await asyncio.sleep(0.01)
        closed.set()

    async with await asyncio.start_unix_server(serve, tmp_path / "api"):
        with pytest.raises(Unreachable, match=r"did not respond within 0\.2 s"):
            await asyncio.to_thread(Client(tmp_path / "api", deadline_seconds=0.2).get, ("version",), list[str])
        await closed.wait()
