"""The APIs of two nodes, each with an executor."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage.messages import Accepted
from pathfleet.executor.server.service import Executor, TaskSocket
from pathfleet.store import File
from tests.api.site import Site, Speech, info, site
from tests.cluster.hosts import CONFIGURATION, STORAGES, San
from tests.fakes import Memory


class Node(Executor):
    """An executor with the results of a node of the SAN."""

    def __init__(self, san: San, name: str) -> None:
        self._san = san
        self._name = name

    async def do(self, task: Accepted, *, is_root: bool = True) -> object:  # noqa: ARG002
        return await self._san.do(self._name, task)  # type: ignore[arg-type]


@asynccontextmanager
async def served(directory: Path, san: San, role: Role = Role.ADMIN) -> AsyncIterator[Site]:
    """Serve the APIs of `a` and `b`, each with an executor; return that of `a`, with a client of this role."""
    memory = Memory()
    memory.files["storage.cfg"] = File(STORAGES.encode(), "1")
    memory.files["multipath.cfg"] = File(CONFIGURATION.encode(), "1")
    async with AsyncExitStack() as stack:
        for name in san.hosts:
            file = directory / f"{name}.sock"
            await stack.enter_async_context(TaskSocket(Node(san, name), ()).open(file))
        b = await stack.enter_async_context(site(name="b", memory=memory, secret="b's", executor=directory / "b.sock"))
        speech = Speech(info=info(api=f"http://{b.endpoint}", secret="b's"))
        a = await stack.enter_async_context(
            site(
                {"b": speech, "a": Speech(info=info(secret="a's"))},
                memory=memory,
                secret="a's",
                executor=directory / "a.sock",
            )
        )
        a.client.headers.update(a.headers(role))
        yield a
