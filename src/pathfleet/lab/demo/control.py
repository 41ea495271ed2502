"""The service of a running lab, which answers the questions of `client.py`."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from pathlib import Path

import msgspec

from pathfleet.core.text import typed_names
from pathfleet.errors import PathfleetError, SettingsError
from pathfleet.lab.demo.client import DEADLINE_SECONDS, LINE_LIMIT, Answer, GuestChange, Question
from pathfleet.lab.fabric import timeline
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage.lvm import Groups
from pathfleet.lab.use.workload import Workload
from pathfleet.system.process import unix_socket
from pathfleet.system.process.servers import stop_listening


class Control:
    """The service of a lab. It calls `changed` after each change."""

    def __init__(self, san: San, address: Path, changed: Callable[[], None], workload: Workload | None = None) -> None:
        self._san = san
        self._workload = workload or Workload(san, Groups())
        self._address = address
        self._changed = changed
        self._clients: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def serving(self) -> AsyncIterator[None]:
        """Serve inside this context. Raises SettingsError if the socket is not available."""
        with unix_socket.bound("control socket", self._address) as listener:
            server = await asyncio.start_unix_server(self._serve, sock=listener, limit=LINE_LIMIT)
            try:
                yield
            finally:
                await stop_listening(server)
                for client in self._clients:
                    client.cancel()
                await asyncio.gather(*self._clients, return_exceptions=True)

    async def _serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        this = asyncio.current_task()
        assert this is not None  # noqa: S101 - a coroutine runs in a task
        self._clients.add(this)
        try:
            with contextlib.suppress(OSError, TimeoutError, ValueError):
                async with asyncio.timeout(DEADLINE_SECONDS):
                    answer = self.answer(await reader.readline())
                    writer.write(msgspec.json.encode(answer) + b"\n")
                    await writer.drain()
        finally:
            writer.close()
            self._clients.discard(this)

    def answer(self, line: bytes) -> Answer:
        """Return the answer to a line. An invalid question gets an error, not an exception."""
        try:
            return self.do(msgspec.json.decode(line, type=Question))
        except (PathfleetError, ValueError, RecursionError) as error:
            return Answer(error=str(error))

    def do(self, question: Question) -> Answer:
        """Return the answer to a question. Raises SettingsError or ValueError if it is invalid."""
        if question.do != "show":
            self._change(question)
            self._changed()
            return Answer(self._san.components(), tuple(self._san.applied))
        devices = {
            nexus.initiator.name: f"{host}/host{nexus.instance}"
            for host, nexuses in self._san.fabric.nexuses.items()
            for nexus in nexuses
            if nexus.transport == "fc"
        }
        return Answer(self._san.components(), tuple(self._san.applied), devices=devices)

    def _change(self, question: Question) -> None:
        component = self._meant(question.component)
        match question.do:
            case "break":
                inflict(self._san, question.fault, component, question.value)
            case "repair":
                relieve(self._san, question.fault, component, question.value)
            case "repair-all":
                self._repair_all()
            case "run":
                timeline.load(question.text).start(self._san)
            case "attach":
                self._workload.attach(component, question.value)
            case "detach":
                self._workload.detach(component, question.value)
            case "guest" if question.guest:
                self._change_guest(question.guest)
            case other:
                raise SettingsError(f"unknown request {other!r}")

    def _change_guest(self, change: GuestChange) -> None:
        workload, lun = self._workload, self._meant(change.lun)
        match change.do:
            case "start":
                workload.start(change.guest, change.host)
            case "stop":
                workload.stop(change.guest)
            case "set-status":
                workload.process(change.guest).status = change.status
            case "add-disk":
                workload.add_disk(change.guest, lun, by_plugin=change.by_plugin)
            case "move-disk":
                workload.move_disk(change.guest, self._meant(change.source), lun, by_plugin=change.by_plugin)

    def _meant(self, text: str) -> str:
        """Return the name of a component for another spelling, or for the WWID or alias of a LUN."""
        components = self._san.components()
        if (name := typed_names.name(text, components)) in components:
            return name
        luns = [each.lun for each in self._san.fabric.luns.values()]
        if any(text in (lun.wwid, lun.alias) for lun in luns):
            return text
        return typed_names.lun(text, ((lun.name, each) for lun in luns for each in (lun.wwid, lun.alias)))

    def _repair_all(self) -> None:
        """End the latest fault first because it can hide the component of an earlier one."""
        for each in reversed([*self._san.applied]):
            with contextlib.suppress(SettingsError):  # the device no longer exists, so the fault ended with it
                relieve(self._san, each.fault, each.component, each.value)
        self._san.applied.clear()
