"""Run the real commands on a `Stepped` cluster, several at a time and always in the same order.

A command has a thread, but only it or the loop runs. Its coroutines run in the loop, on the store in memory. Agents
publish only at ticks, so a command begins after a tick, and its pauses last until the next one.
"""

from __future__ import annotations

import asyncio
import contextvars
import io
import sys
import threading
from collections.abc import Coroutine
from contextlib import asynccontextmanager, suppress
from importlib import import_module
from queue import SimpleQueue

import pytest

from pathfleet.cli import main
from pathfleet.cli.client.peers import ClusterNodes
from pathfleet.cluster.fabric.maintenance import end_expired
from pathfleet.core.storage.tasks import AllOpeners, UsersByLun
from pathfleet.errors import PathfleetError
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.fakes import MemoryStore

#: The path checkers have seen a change after this time, whatever happens meanwhile.
_CHECKED_SECONDS = 25
#: The ticks after a change in the lab: at once, after the path checkers, and after the quiet time of `end`.
_AFTER_A_CHANGE = (1, _CHECKED_SECONDS, 60)
#: The longest pause of a command while nothing changes.
_IDLE_SECONDS = 1210

# a module that is imported in simulated time would keep the clock of that run in the defaults of its functions
for _name in (
    "cli.doctor.accept",
    "cli.fabric.fabric",
    "cli.fabric.maintenance_end",
    "cli.fabric.maintenance_plan",
    "cli.fabric.maintenance_start",
    "cli.fabric.windows",
    "cli.store.restore",
    "cluster.store.check",
    "cluster.store.node_removal",
    "cluster.storage.in_use",
):
    import_module(f"pathfleet.{_name}")

_sleep = asyncio.sleep
_command = contextvars.ContextVar("command", default=None)


class _Command:
    """A running command. `asked` gets each of its coroutines, and at last its exit code or its defect."""

    def __init__(self, *, is_service=False):
        self.asked, self.answered, self.output = SimpleQueue(), SimpleQueue(), io.StringIO()
        self.is_service = is_service

    def main(self):
        try:
            main()
        except SystemExit as end:
            self.asked.put(end.code)
        except BaseException as error:  # noqa: BLE001 - the loop raises it
            self.asked.put(error)


def _run(work):
    command = _command.get()
    command.asked.put(work)
    task = command.answered.get()
    if task.cancelled():
        raise KeyboardInterrupt
    return task.result()


def _with_idle_executors(send):
    """Let each executor find no process on its LUNs, because the guests of a `Stepped` cluster are only reports."""

    async def answer(peers, node, task):
        return UsersByLun({}) if isinstance(task, AllOpeners) else await send(peers, node, task)

    return answer


class _Output(io.TextIOBase):
    encoding, errors = "utf-8", "strict"

    def __init__(self, otherwise):
        self._otherwise = otherwise

    def write(self, text):
        return (command.output if (command := _command.get()) else self._otherwise).write(text)


class Shell:
    """The commands of a machine that has the store, but is no host of the SAN."""

    def __init__(self, cluster, directory):
        self._cluster, self._loop = cluster, asyncio.get_running_loop()
        self._due, self._sooner, self._tick = [], asyncio.Event(), asyncio.Event()
        self._waiting, self._latest, self._interrupted = 0, None, None
        self._settings = directory / "desk.toml"
        places = ("state-directory", "api-socket", "executor-socket", "multipathd-socket", "sysfs")
        lines = [f'{name} = "{directory}/desk-{name}"' for name in places]
        self._settings.write_text("\n".join(['node = "desk"', f'store = "sqlite://{directory}/desk.db"', *lines]))

    def changed(self):
        """Let the agents follow a change in the lab."""
        now = self._loop.time()
        self._due = [
            *(due for due in self._due if due <= now + _CHECKED_SECONDS),
            *(now + each for each in _AFTER_A_CHANGE),
        ]
        self._sooner.set()

    async def tick(self):
        """Wait until all agents have published."""
        self._due.append(self._loop.time())
        self._sooner.set()
        await self._tick.wait()

    async def types(self, *arguments):
        """Run a command now. Return its exit code and output."""
        command = _Command()
        token = _command.set(command)
        sys.argv = ["pathfleet", "--config", str(self._settings), *map(str, arguments)]
        threading.Thread(target=contextvars.copy_context().run, args=(command.main,), daemon=True).start()
        while isinstance(asked := command.asked.get(), Coroutine):
            task = self._latest = asyncio.create_task(asked)
            try:
                with suppress(PathfleetError):  # the command gets it; any other error is a defect
                    await task
            except asyncio.CancelledError:
                if task is not self._interrupted:
                    raise
            command.answered.put(task)
        _command.reset(token)
        if isinstance(asked, BaseException):
            raise asked
        return asked, command.output.getvalue()

    def interrupt(self):
        """Press Ctrl-C in the latest command."""
        self._interrupted = self._latest
        self._latest.cancel()

    async def _pause(self, seconds, result=None):
        command = _command.get()
        if command is None or seconds < 1:
            return await _sleep(seconds, result)
        if not command.is_service:
            self._waiting += 1
            self._sooner.set()
        await self._tick.wait()
        self._waiting -= not command.is_service
        return result

    async def _ticks(self):
        last = self._loop.time()
        while True:
            self._sooner.clear()
            due = min([*self._due, *[last + _IDLE_SECONDS] * bool(self._waiting)], default=None)
            if due is None or due > self._loop.time():
                with suppress(TimeoutError):
                    async with asyncio.timeout_at(due):
                        await self._sooner.wait()
                continue
            await self._cluster.after(0, examines=False)
            last = self._loop.time()
            self._due = [due for due in self._due if due > last]
            tick, self._tick = self._tick, asyncio.Event()
            tick.set()

    async def _expiries(self):
        _command.set(_Command(is_service=True))
        async with MemoryStore("desk", self._cluster.store.memory) as store:
            await end_expired(store, self._cluster.live)

    @asynccontextmanager
    async def running(self):
        """Run the ticks, and the agents' task that ends expired windows."""
        memory = self._cluster.store.memory
        with pytest.MonkeyPatch.context() as patch:
            patch.setattr(asyncio, "run", _run)
            patch.setattr(asyncio, "sleep", self._pause)
            patch.setattr(SQLiteStore, "from_url", lambda _, node: MemoryStore(node, memory))
            patch.setattr(ClusterNodes, "_send", _with_idle_executors(ClusterNodes._send))
            patch.setattr(sys, "argv", [])
            for name in ("stdout", "stderr"):
                patch.setattr(sys, name, _Output(getattr(sys, name)))
            async with asyncio.TaskGroup() as tasks:
                beside = [tasks.create_task(self._ticks()), tasks.create_task(self._expiries())]
                yield self
                for task in beside:
                    task.cancel()
