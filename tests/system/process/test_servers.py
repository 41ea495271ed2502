import asyncio
import socket

import pytest

from pathfleet.system.process.servers import stop_listening


@pytest.mark.parametrize("steps", range(6))
async def test_a_client_that_arrives_at_the_close_is_served_or_reset(tmp_path, steps):
    async def greet(_reader, writer):
        writer.write(b"hello")
        writer.close()

    server = await asyncio.start_unix_server(greet, tmp_path / "s")
    with socket.socket(socket.AF_UNIX) as client:
        client.connect(str(tmp_path / "s"))
        for _ in range(steps):
            await asyncio.sleep(0)
        await stop_listening(server)
        was_reset = client.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR)
        assert was_reset or client.recv(9, socket.MSG_DONTWAIT) == b"hello"
