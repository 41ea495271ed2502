"""Test a cluster store step by step."""

from __future__ import annotations

import asyncio
import os
import socket
import time
from collections.abc import Awaitable, Callable

from msgspec import Struct

from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.store import losses, store_files
from pathfleet.core.config import configuration
from pathfleet.core.report import node
from pathfleet.core.text import typed_names
from pathfleet.core.wire.etcd.expiry import RENEW, expiry
from pathfleet.core.wire.losses import REMEDY
from pathfleet.core.wire.losses import REPAIR as REPAIR_FILES
from pathfleet.errors import StoreError
from pathfleet.store import Store
from pathfleet.store.common.extras import extras
from pathfleet.store.etcd.engine import EtcdStore
from pathfleet.store.etcd.tls import certificate_end

#: The temporary file and lock of the test.
SCRATCH = f"check-{socket.gethostname().partition('.')[0].lower()[:32]}-{os.getpid()}"
_NOTICE_SECONDS = 5.0
#: A node writes its values every minute, and a retention of one hour keeps up to two hours.
_VERSIONS_KEPT = 180
_NO_NODES = "0 of 0 nodes are online; start the service pathfleet-agent on each node"
_NOT_ONLINE = {False: "offline", None: "unknown"}


class Step(Struct, frozen=True):
    """A test and its result. `outcome` is ok, warning, failed or skipped, `took` is in milliseconds."""

    step: str
    outcome: str
    says: str
    took: float | None = None


class _NoNodes(Exception):
    """The store works, but no agent has used it."""


class EtcdChecks(Struct, frozen=True):
    """What is known about the servers behind an etcd store."""

    #: Returns a step for each member that needs attention.
    servers: Callable[[EtcdStore], Awaitable[list[Step]]]
    #: Whether `pathfleet cluster` has set it up, so that agents should run.
    has_nodes_as_members: Callable[[EtcdStore], bool]


async def check(store: Store, etcd: EtcdChecks) -> list[Step]:
    """Open a store, run all tests and close it. A store without a node is only read. Does not raise StoreError."""
    tests = {"members": _members, "read": _read}
    if store.node is not None:
        tests |= {"write": _write, "lock": _lock, "notice": _notice}
    opened = await _tested("open", _open, store, etcd)
    if opened.outcome != "ok":
        return [opened, *(Step(name, "skipped", "the cluster store is not open") for name in tests)]
    found = [opened, *[await _tested(name, test, store, etcd) for name, test in tests.items()]]
    if isinstance(store, EtcdStore):
        found += await _compaction(store) if all(step.outcome != "failed" for step in found) else []
        found += await etcd.servers(store)
        if soon := expiry(certificate_end(store.address), int(time.time())):
            found.append(Step("certificate", "warning", f"{store.address.cert} {soon}; {RENEW}"))
    await store.__aexit__(None, None, None)
    return found


async def _tested(name: str, test: Callable[[Store], Awaitable[str]], store: Store, etcd: EtcdChecks) -> Step:
    began, outcome = time.monotonic(), "ok"
    try:
        says = await test(store)
    except _NoNodes:
        has_nodes_as_members = isinstance(store, EtcdStore) and etcd.has_nodes_as_members(store)
        outcome, says = "warning" if has_nodes_as_members else "ok", _NO_NODES
    except StoreError as error:
        outcome, says = "failed", str(error)
    return Step(name, outcome, says, round((time.monotonic() - began) * 1000, 2))


async def _compaction(store: EtcdStore) -> list[Step]:
    """Return a warning if etcd keeps old values for hours."""
    try:
        online = [name for name, member in (await store.members()).nodes.items() if member.online]
        kept = max([await store.versions_kept(name, node.KEY) for name in online[:3]], default=0)
    except StoreError as error:
        return [Step("compaction", "warning", f"unknown: {error}")]
    says = (
        f"etcd keeps {kept} old versions of a node's value, and rejects all writes when it is full; start its members"
        " with --auto-compaction-mode=periodic --auto-compaction-retention=5m"
    )
    return [Step("compaction", "warning", says)] if kept > _VERSIONS_KEPT else []


async def _open(store: Store) -> str:
    await store.__aenter__()
    return "connected"


async def _members(store: Store) -> str:
    members = await store.members()
    if not members.quorate:
        raise StoreError(
            "no quorum, so nothing can be written and the state of other nodes is unknown; start a majority of the"
            " cluster store's members"
        )
    if members.refusal:
        raise StoreError("the cluster store accepts no reports, so the state of the nodes is unknown")
    by_state = {
        state: typed_names.in_order(name for name, member in members.nodes.items() if member.online is state)
        for state in (True, False, None)
    }
    if by_state[None] and not by_state[True]:
        raise StoreError(
            "no node sent a heartbeat lately, so it is unknown which nodes are online; start pathfleet-agent, or run"
            " `pathfleet store check --write` to find out why the cluster store rejects heartbeats"
        )
    if not members.nodes:
        raise _NoNodes
    others = [f"; {word}: {', '.join(by_state[state])}" for state, word in _NOT_ONLINE.items() if by_state[state]]
    if seats := await extras(store).seats():
        others.append(f"; holders of the view: {', '.join(seat.node for seat in seats if seat.is_held) or 'none'}")
    return f"{len(by_state[True])} of {len(members.nodes)} nodes are online{''.join(others)}"


async def _read(store: Store) -> str:
    await extras(store).verify()
    values = await store.all_values()
    size = sum(len(value) for of_node in values.values() for value in of_node.values())
    return f"{sum(map(len, values.values()))} values of {len(values)} nodes, {size} bytes; {await _files(store)}"


async def _files(store: Store) -> str:
    names = tuple(filter(platform_of(store).can_read, store_files.ALL))
    files = await store_files.read(store, names)
    if damaged := [name for name, file in files.items() if store_files.is_damaged(name, file.content)]:
        raise StoreError(f"damaged: {', '.join(damaged)}; {REMEDY}")
    if outdated := await losses.outdated(store):
        raise StoreError(f"nodes have newer copies of: {', '.join(outdated)}; {REPAIR_FILES}")
    if lost := await losses.missing(store):
        raise StoreError(f"lost: {', '.join(lost)}; {REMEDY}")
    text = files[configuration.FILE].content.decode(errors="replace") if configuration.FILE in files else ""
    for problem in configuration.parse(text).problems:
        raise StoreError(f"{configuration.FILE}, line {problem.line}: {problem.message}; see `pathfleet config show`")
    later = [name for name, file in files.items() if store_files.is_later(name, file.content)]
    for name in later:
        store_files.FORMS[name].read(files[name].content)
    of_later = f", of a later release: {', '.join(later)}" if later else ""
    return f"files: {len(files)}{of_later}" + (
        "" if len(names) == len(store_files.ALL) else ", without those that only root can read"
    )


async def _write(store: Store) -> str:
    revision = await store.swap(SCRATCH, b"one", None)
    try:
        changed = await store.swap(SCRATCH, b"two", revision)
        file = await store.read(SCRATCH)
        if file is None or (file.content, file.revision) != (b"two", changed):
            raise StoreError(f"the cluster store returned {file!r} for a file that was just written")
        revision = changed
    finally:
        await store.swap(SCRATCH, None, revision)
    return "wrote, changed, read and removed a file"


async def _lock(store: Store) -> str:
    async with store.lock(SCRATCH, wait_seconds=_NOTICE_SECONDS):
        return "took and released a lock"


async def _notice(store: Store) -> str:
    changes = store.changes()
    await anext(changes)
    revision = await store.swap(SCRATCH, b"one", None)
    try:
        async with asyncio.timeout(_NOTICE_SECONDS):
            while SCRATCH not in (await anext(changes)).files:
                pass
    except TimeoutError:
        raise StoreError(f"no notification of a change within {_NOTICE_SECONDS:g} s") from None
    finally:
        await store.swap(SCRATCH, None, revision)
    return "received a notification of a change"
