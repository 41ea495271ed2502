"""An executor for the commands of storages."""

from __future__ import annotations

from pathfleet.core.storage.messages import Accepted
from pathfleet.executor.server.service import Executor
from tests.cluster.hosts import San


class Node(Executor):
    """An executor that does what a node of the SAN does."""

    def __init__(self, san: San) -> None:
        self._san = san

    async def do(self, task: Accepted, *, is_root: bool = True) -> object:  # noqa: ARG002
        return await self._san.do("a", task)  # type: ignore[arg-type]
