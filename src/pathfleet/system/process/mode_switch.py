"""A value on which it depends what a task does."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from typing import Generic, TypeVar

T = TypeVar("T")


class Mode(Generic[T]):
    """A `value`, and tasks that start again when it changes."""

    def __init__(self, value: T) -> None:
        self.value = value
        self._changed = asyncio.Event()

    def set(self, value: T) -> None:
        """Change the value."""
        if value != self.value:
            self._changed.set()
            self.value, self._changed = value, asyncio.Event()

    async def runs(self, body: Callable[[T], Awaitable[None]]) -> None:
        """Run `body` with the value, and cancel and run it again with each new one. Its error is raised in a group."""

        async def run(value: T) -> None:
            await body(value)

        while True:
            async with asyncio.TaskGroup() as tasks:
                task = tasks.create_task(run(self.value))
                await self._changed.wait()
                task.cancel()
