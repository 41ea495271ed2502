"""Locks in etcd. Each is bound to a lease, so that it expires if its holder crashes."""

from __future__ import annotations

import asyncio
import math
import os
import random
import secrets
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.errors import LockBusy, StoreError
from pathfleet.store.common.contract import within_lease
from pathfleet.store.common.processes import is_abandoned, scope
from pathfleet.store.etcd.errors import FAILED_PRECONDITION, EtcdRefused
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.messages import (
    Done,
    Kept,
    KeyValue,
    Lease,
    Nothing,
    Range,
    at,
    last_written,
    putting,
    reading,
)

#: `lock` tries again after a random time in this range, so that waiting nodes do not all try at the same time.
LOCK_POLL_SECONDS: Final = (0.05, 0.2)
_REPEAT_SECONDS: Final = 1.0


class _Holder(Struct, frozen=True):
    node: str = "?"
    pid: int = 0
    scope: str = ""


def new_lease() -> int:
    """Return a random lease id. A client that chooses the id can repeat the request if the response is lost."""
    return secrets.randbelow(2**63 - 1) + 1


async def grant(gateway: Gateway, lease: int, seconds: float, until: float) -> None:
    """Create a lease, in whole seconds. Raises StoreUnavailable."""
    try:
        await gateway.ask("lease/grant", {"ID": str(lease), "TTL": str(math.ceil(seconds))}, Lease, until=until)
    except EtcdRefused as error:
        if error.grpc_code != FAILED_PRECONDITION:  # otherwise an earlier attempt created it
            raise


async def renew(gateway: Gateway, lease: int, key: str, until: float) -> bool:
    """Renew a lease. Return False if it expired or `key` is no longer bound to it. Raises StoreUnavailable."""
    return await renewed(gateway, lease, key, until) is not None


async def renewed(gateway: Gateway, lease: int, key: str, until: float) -> bytes | None:
    """Do the same as `renew`, but return the value of `key`, or None."""
    kept = await gateway.ask("lease/keepalive", {"ID": str(lease)}, Kept, until=until)
    if kept.found.result.ttl <= 0:
        return None
    bound = await gateway.ask("kv/range", at(key), Range, until=until)
    return next((kv.value for kv in bound.found.kvs if kv.lease == lease), None)


class Locks:
    """The locks whose keys begin with `prefix`."""

    def __init__(self, gateway: Gateway, prefix: str, *, lease_seconds: float, deadline_seconds: float) -> None:
        self._gateway = gateway
        self._prefix = prefix
        self._lease_seconds = lease_seconds
        self._deadline_seconds = deadline_seconds
        self._releases: set[asyncio.Task[None]] = set()
        self._repeats: set[asyncio.Task[None]] = set()

    @asynccontextmanager
    async def hold(self, name: str, node: str, wait_seconds: float) -> AsyncIterator[None]:
        """Hold a lock for the body. Raises LockBusy, or StoreError if the lease expires before the body ends."""
        leases: list[int] = []
        try:
            ends = await self._acquire(name, node, leases, wait_seconds)
            async with within_lease(name, asyncio.timeout_at(ends)):
                yield
        finally:  # even if the wait was canceled, because etcd may have given the lock anyway
            await self._release(leases)

    async def close(self) -> None:
        """Wait until all locks are released, except those that a failed etcd still has."""
        if self._releases:
            await asyncio.wait(self._releases)
        for each in self._repeats:
            each.cancel()
        if self._repeats:
            await asyncio.wait(self._repeats)

    async def _acquire(self, name: str, node: str, leases: list[int], wait_seconds: float) -> float:
        """Take the lock with one of `leases`, and return the loop time at which the body must end.

        Each attempt uses a new lease, because the previous one already runs.
        """
        now = asyncio.get_running_loop().time
        key, give_up = self._prefix + name, now() + wait_seconds
        while True:
            found = await self._gateway.ask("kv/range", at(key), Range, until=self._until())
            holder = next(iter(found.found.kvs), None)
            if holder and is_abandoned(name, (who := _who(holder)).pid, who.scope):
                await self._revoke(holder.lease)
                holder = None
            if holder is None:
                started = now()
                leases.append(new_lease())
                holder = await self._take(key, node, leases[-1])
                if holder is None:
                    return started + self._lease_seconds * 0.9
            pause = random.uniform(*LOCK_POLL_SECONDS)  # noqa: S311 - not a secret
            if now() + pause > give_up:
                raise LockBusy(f"lock {name!r}: still held by {_named(holder)} after {wait_seconds:g} s; try again")
            await asyncio.sleep(pause)

    async def _take(self, key: str, node: str, lease: int) -> KeyValue | None:
        """Bind the lock to `lease` and return None, or return the holder."""
        until = self._until()
        await grant(self._gateway, lease, self._lease_seconds, until)
        question = {
            "compare": [last_written(key, "EQUAL", 0)],
            "success": [putting(key, msgspec.json.encode(_Holder(node, os.getpid(), scope())), lease=lease)],
            "failure": [reading(at(key))],
        }
        done = (await self._gateway.ask("kv/txn", question, Done, until=until)).found
        holder = next(iter(done.found(0)), None)
        is_ours = done.succeeded or (holder and holder.lease == lease)
        if is_ours:
            return None
        return holder or KeyValue(key.encode())

    async def _release(self, leases: list[int]) -> None:
        if not (leases and self._gateway.is_open):
            return
        # In their own tasks, so that all complete even if this task is canceled.
        releases = [asyncio.create_task(self._give_up(lease)) for lease in leases]
        for release in releases:
            self._releases.add(release)
            release.add_done_callback(self._releases.discard)
        await asyncio.wait(releases)

    async def _give_up(self, lease: int) -> None:
        if not await self._revoke(lease):
            repeat = asyncio.create_task(self._revoke_later(lease))
            self._repeats.add(repeat)
            repeat.add_done_callback(self._repeats.discard)

    async def _revoke_later(self, lease: int) -> None:
        """Revoke a lease when etcd is back. It would give the lease its whole time again, and delay all alerts."""
        while True:
            await asyncio.sleep(_REPEAT_SECONDS)
            if not self._gateway.is_open or await self._revoke(lease):
                return

    async def _revoke(self, lease: int) -> bool:
        """Return whether etcd has answered."""
        try:
            await self._gateway.ask("lease/revoke", {"ID": str(lease)}, Nothing, until=self._until())
        except StoreError as error:
            return isinstance(error, EtcdRefused)  # such as for a lease that has expired
        return True

    def _until(self) -> float:
        return asyncio.get_running_loop().time() + self._deadline_seconds


def _who(holder: KeyValue) -> _Holder:
    try:
        return msgspec.json.decode(holder.value, type=_Holder)
    except ValueError:
        return _Holder()


def _named(holder: KeyValue) -> str:
    who = _who(holder)
    return f"node {who.node!r} (process {who.pid})"
