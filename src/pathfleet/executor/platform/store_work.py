"""Write to pmxcfs for the agent of this node, which can only read it.

pmxcfs has the configuration of the whole Proxmox VE cluster, so the agent must not choose what root writes there. It
can set the values of its own node and change pathfleet's files, with valid content only.
"""

from __future__ import annotations

import asyncio
import re
from collections.abc import Callable, Mapping
from typing import Final

import msgspec

from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.store import tokens
from pathfleet.core.alerts import routes
from pathfleet.core.config import configuration
from pathfleet.core.config.render import wanted
from pathfleet.core.report import (
    boot,
    detail,
    examination,
    fabric,
    failed_io,
    log,
    lun_contents,
    node,
    nvme,
    outages,
    report,
    slow_times,
    users,
)
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage import store_tasks as tasks
from pathfleet.core.storage.store_tasks import AnyStoreTask, Stored
from pathfleet.core.storage.tasks import Done
from pathfleet.errors import Conflict, Refused
from pathfleet.store import LEASE_SECONDS, aside_name
from pathfleet.store.pmxcfs.engine import PmxcfsStore

_REPORTS: Final = (report.KEY, report.OWN_KEY, report.EXPECTED_KEY, nvme.KEY, nvme.EXPECTED_KEY)
#: The other values of a node, with the functions that raise Malformed for an invalid one.
_VALUES: Final[Mapping[str, Callable[[bytes], object]]] = {
    node.KEY: node.decode,
    users.KEY: users.decode,
    lun_contents.KEY: lun_contents.decode,
    failed_io.KEY: failed_io.decode,
    boot.KEY: boot.decode,
    log.KEY: log.decode,
    outages.KEY: outages.decode,
    slow_times.KEY: slow_times.decode,
    examination.KEY: examination.decode,
    detail.KEY: detail.decode,
    fabric.KEY: fabric.decode,
    nvme.DETAIL_KEY: detail.decode,
    nvme.FABRIC_KEY: fabric.decode,
}
#: Proxmox VE has no JSON files in this directory, and none of its locks has such a name.
_JSON: Final = re.compile(r"[a-z]+(-[a-z]+){0,4}\.json")
_LOCK: Final = re.compile(r"[a-z0-9]+(-[a-z0-9]+)*|storage-[A-Za-z0-9._-]+|domain-san-[A-Za-z0-9_.:=-]+")
#: Limits for the space that the agent can use.
_FILES: Final = 24
_LOCKS: Final = 16


class StoreWork:
    """Runs the store tasks of the agent. It opens `store` with the first one."""

    def __init__(self, store: PmxcfsStore) -> None:
        self._store = store
        self._opening = asyncio.Lock()
        self._is_open = False
        self._files: set[str] = set()
        #: The names of the agent's locks by token, and the tasks that release them if the agent does not.
        self._locks: dict[str, str] = {}
        self._expiries: dict[str, asyncio.Task[None]] = {}

    async def do(self, task: AnyStoreTask) -> object:
        """Run a task and return its answer. Raises PathfleetError."""
        async with self._opening:
            if not self._is_open:
                await self._store.__aenter__()
                self._is_open = True
        match task:
            case tasks.SetValue():
                return await self._set_value(task)
            case tasks.ReadPrivate():
                if task.name not in (tokens.FILE, routes.FILE):
                    raise Refused(f"the agent cannot read {task.name!r}")
                file = await self._store.read(task.name)
                return Stored(file.content, file.revision) if file else Stored(None, None)
            case tasks.SwapFile():
                await self._check_file(task)
                return Stored(None, await self._store.swap(task.name, task.content, task.revision))
            case tasks.TakeLock():
                await self._take(task)
            case tasks.ReleaseLock():
                await self._release(task.token)
            case tasks.AddToLog():
                self._store.add_to_log(task.line)
        return Done()

    async def close(self) -> None:
        """Close the store."""
        if self._is_open:
            await self._store.__aexit__(None, None, None)

    async def _set_value(self, task: tasks.SetValue) -> Done:
        if task.key == report.KEY and self._store.has_proxmox_multipath:
            raise Refused(f"Proxmox VE writes the value `{task.key}` of this node itself")
        check_value(task.key, task.value)
        await (self._store.clear(task.key) if task.value is None else self._store.put(task.key, task.value))
        return Done()

    async def _take(self, task: tasks.TakeLock) -> None:
        if not (_LOCK.fullmatch(task.name) or _is_file(task.name)):
            raise Refused(f"the agent cannot lock {task.name!r}")
        if task.token in self._locks or len(self._locks) >= _LOCKS:
            raise Refused(f"the agent holds {len(self._locks)} locks; it needs another token, or has too many")
        self._locks[task.token] = task.name  # now, so that the limit also covers tasks in parallel
        try:
            await self._store.take(task.name, task.token)
        except BaseException:
            self._locks.pop(task.token, None)
            raise
        if task.token in self._locks:
            self._expiries[task.token] = asyncio.create_task(self._expire(task.token))
        else:  # released meanwhile
            await self._store.release(task.name, task.token)

    async def _expire(self, token: str) -> None:
        await asyncio.sleep(LEASE_SECONDS)
        del self._expiries[token]
        await self._release(token)

    async def _release(self, token: str) -> None:
        if (expiry := self._expiries.pop(token, None)) is not None:
            expiry.cancel()
        if (name := self._locks.pop(token, None)) is not None:
            await self._store.release(name, token)

    async def _check_file(self, task: tasks.SwapFile) -> None:
        """Raise PathfleetError unless the agent may write this content."""
        content = task.content or b""
        original = task.name.rpartition(".")[0]
        is_copy = _JSON.fullmatch(original) and task.name == aside_name(original, content)
        if is_copy or _JSON.fullmatch(task.name):
            if len(self._files | {task.name}) > _FILES:
                raise Refused(f"the agent has written {_FILES} files; it cannot write {task.name!r}")
            if task.content is not None and not is_copy:
                _check_json(task.name, content)
            self._files.add(task.name)
            return
        if task.name == routes.FILE:
            routes.decode(task.content)
            return
        if not _is_file(task.name):
            raise Refused(f"the agent cannot write {task.name!r}")
        await proxmox.refuse(self._store)
        # in a thread, because a malicious file takes seconds
        if task.name == configuration.FILE:
            await asyncio.to_thread(wanted, content, b"", version=None)
        elif task.name == configuration.OVERRIDES_FILE:
            await asyncio.to_thread(wanted, b"", content, version=None)
        else:
            await self._check_storages(task, content)

    async def _check_storages(self, task: tasks.SwapFile, content: bytes) -> None:
        file = await self._store.read(task.name)
        if task.revision != (file.revision if file else None):
            raise Conflict(f"file {task.name!r} has changed; read it again, merge your change and retry")
        check_storages(file.content if file else b"", content)


def _is_file(name: str) -> bool:
    return name in (configuration.FILE, configuration.OVERRIDES_FILE, storagecfg.FILE) or bool(_JSON.fullmatch(name))


def check_value(key: str, value: bytes | None) -> None:
    """Raise Refused for a key that the agent does not write, and Malformed for an invalid value."""
    is_report = any(key == of or report.is_chunk(key, of) for of in _REPORTS)
    if not is_report and key not in _VALUES:
        raise Refused(f"the agent cannot write the value {key!r}")
    if value is None:
        return
    if is_report:
        report.check(key, value)
    else:
        _VALUES[key](value)


def _check_json(name: str, content: bytes) -> None:
    try:
        msgspec.json.decode(content)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Refused(f"invalid content for {name!r}: {error}") from error


def check_storages(before: bytes, after: bytes) -> None:
    """Raise Refused if a change of storage.cfg affects storages that pathfleet does not manage."""
    if _foreign(before) != _foreign(after):
        raise Refused(f"the agent can change only storages of the types {' and '.join(storagecfg.KINDS)}")


def _foreign(content: bytes) -> object:
    """Return the foreign lines, and the storages in them that count: the last one with a name replaces the others."""
    text = content.decode(errors="surrogateescape")
    counting = {name for name, each in storagecfg.parse(text).storages.items() if each.kind not in storagecfg.KINDS}
    return storagecfg.foreign_lines(text), counting
