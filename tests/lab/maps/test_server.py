"""The socket of a simulated multipathd: frames, limits and faults, with the real reader and with raw bytes."""

from __future__ import annotations

import asyncio
import os
import struct
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

import pytest

from pathfleet.errors import CannotTell, NotRunning
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.maps.commands import Commands
from pathfleet.system.maps.multipathd import Multipathd

LENGTH = struct.Struct("@N")


def daemon_of(san: San) -> Multipathd:
    return Multipathd(san.node("pve1").multipathd_socket)


@asynccontextmanager
async def connected(san: San) -> AsyncIterator[tuple[asyncio.StreamReader, asyncio.StreamWriter]]:
    reader, writer = await asyncio.open_unix_connection(san.node("pve1").multipathd_socket)
    try:
        yield reader, writer
    finally:
        writer.close()


def framed(command: bytes) -> bytes:
    return LENGTH.pack(len(command) + 1) + command + b"\0"


async def reply(reader: asyncio.StreamReader) -> bytes:
    (length,) = LENGTH.unpack(await reader.readexactly(LENGTH.size))
    return await reader.readexactly(length)


async def test_the_real_reader_reads_it(san: San) -> None:
    multipathd = daemon_of(san)
    assert [len(map_.path_groups) for map_ in await multipathd.maps()] == [2, 2, 2]
    assert await multipathd.version() == "0.9.4"


async def test_a_reply_is_framed_with_its_closing_nul(san: San) -> None:
    async with connected(san) as (reader, writer):
        writer.write(framed(b"show daemon"))
        assert await reply(reader) == b"pid 1000 idle\n\0"


async def test_one_connection_carries_several_commands(san: San) -> None:
    async with connected(san) as (reader, writer):
        writer.write(framed(b"show daemon") * 3)
        assert [await reply(reader) for _ in range(3)] == [b"pid 1000 idle\n\0"] * 3


@pytest.mark.parametrize("length", [0, 513, 2_000_000])
async def test_an_invalid_length_closes_the_connection(san: San, length: int) -> None:
    async with connected(san) as (reader, writer):
        writer.write(LENGTH.pack(length))
        assert await reader.read() == b""


async def test_a_command_can_have_512_bytes_with_its_nul(san: San) -> None:
    async with connected(san) as (reader, writer):
        writer.write(framed(b"show daemon".ljust(511)))
        assert await reply(reader) == b"pid 1000 idle\n\0"


async def test_an_abstract_socket_works(san: San) -> None:
    node = san.node("pve2")
    node.server._close()
    node.server.address = f"@pathfleet-lab-test-{os.getpid()}"
    node.server.follow()
    assert len(await Multipathd(node.multipathd_socket).maps()) == 3


@pytest.mark.parametrize(
    ("fault", "reason"),
    [
        ("busy", "answered `timeout`"),
        ("cuts", "closed the connection after"),
        ("closes", "closed the connection without a reply|Connection reset"),
    ],
)
async def test_a_faulty_daemon_is_an_error_until_it_is_repaired(san: San, fault: str, reason: str) -> None:
    inflict(san, fault, "pve1")
    with pytest.raises(CannotTell, match=reason):
        await daemon_of(san).maps(deadline_seconds=2)
    relieve(san, fault, "pve1")
    assert len(await daemon_of(san).maps()) == 3


async def test_a_hung_daemon_accepts_a_command_and_does_not_reply(san: San) -> None:
    inflict(san, "hung", "pve1")
    with pytest.raises(CannotTell, match="did not reply"):
        await daemon_of(san).maps(deadline_seconds=0.2)
    relieve(san, "hung", "pve1")
    assert len(await daemon_of(san).maps()) == 3


async def test_the_queue_of_a_deaf_daemon_fills_up(san: San) -> None:
    inflict(san, "deaf", "pve1")
    await asyncio.sleep(0)  # the lab stops to accept
    async with asyncio.TaskGroup() as clients:
        readers = [clients.create_task(_error(daemon_of(san))) for _ in range(14)]
    assert any("its queue is full" in reader.result() for reader in readers)


async def _error(multipathd: Multipathd) -> str:
    with pytest.raises(CannotTell) as caught:
        await multipathd.maps(deadline_seconds=0.3)
    return str(caught.value)


async def test_a_slow_daemon_replies_late(san: San) -> None:
    inflict(san, "slow", "pve1")
    san.node("pve1").server.slow_seconds = 0.2
    began = asyncio.get_running_loop().time()
    assert len(await daemon_of(san).maps()) == 3
    assert asyncio.get_running_loop().time() - began >= 0.2


async def test_a_dead_daemon_rejects_connections_until_it_starts(san: San) -> None:
    inflict(san, "dead", "pve1")
    with pytest.raises(NotRunning):
        await daemon_of(san).maps()
    relieve(san, "dead", "pve1")
    assert len(await daemon_of(san).maps()) == 3


async def test_the_shutdown_command_stops_the_daemon(san: San) -> None:
    assert await daemon_of(san).ask("shutdown") == b"ok\n"
    await asyncio.sleep(0)
    with pytest.raises(NotRunning):
        await daemon_of(san).maps()


async def test_reconfigure_replies_at_once_and_later_lists_wait(san: San) -> None:
    multipathd, commands = daemon_of(san), Commands(san.node("pve1").daemon)
    # not over the socket, because it takes only 0.1 s
    assert commands.answer("reconfigure", uid=0) == [b"ok\n"]
    assert commands.answer("show daemon", uid=0) == [b"pid 1000 configure\n"]
    assert len(await multipathd.maps()) == 3
    assert b"idle" in await multipathd.ask("show daemon")


async def test_an_invalid_file_stops_the_daemon_after_its_reply(san: San) -> None:
    node = san.node("pve1")
    assert node.directory is not None
    (node.directory / "multipath.conf").write_text('blacklist {\n devnode "^(sd[a"\n}\n')
    ended, follow = asyncio.Event(), node.daemon.on_life_change

    def follow_and_set() -> None:
        follow()
        ended.set()

    node.daemon.on_life_change = follow_and_set
    assert await daemon_of(san).ask("reconfigure") == b"ok\n"
    async with asyncio.timeout(30):
        await ended.wait()
    with pytest.raises(NotRunning):
        await daemon_of(san).maps()
